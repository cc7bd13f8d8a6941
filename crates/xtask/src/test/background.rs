//! Steps that only compute. In a whole run of the short form they work in the time that the unit
//! and end-to-end tests spend waiting.

use std::cell::OnceCell;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, OnceLock};
use std::{env, thread};

use super::idle;
use crate::run;

/// The steps, in their order. The simulator is last because it writes nothing to the disk, and so
/// may run beside more tests than the compiler.
const STEPS: [&str; 3] = ["clippy", LAST_OF_CARGO, SIMULATOR];
pub(super) const LAST_OF_CARGO: &str = "author";
pub(super) const SIMULATOR: &str = "sim";

type Outcome = Result<(), String>;

#[derive(Default)]
pub(super) struct Background {
    outcomes: OnceCell<Arc<[OnceLock<Outcome>; STEPS.len()]>>,
}

impl Background {
    /// Starts the steps. They hold cargo's lock, so whatever else needs cargo comes before.
    pub(super) fn start(&self, root: &Path) {
        let (outcomes, root) = (self.outcomes.get_or_init(Arc::default).clone(), root.to_owned());
        thread::spawn(move || {
            for (step, outcome) in STEPS.iter().zip(outcomes.iter()) {
                outcome.get_or_init(|| idle::enter().and_then(|()| run_step(&root, step)));
            }
        });
    }

    /// Waits for the end of a step. `None` if it does not run in the background.
    pub(super) fn wait(&self, step: &str) -> Option<Outcome> {
        let outcome = &self.outcomes.get()?[STEPS.iter().position(|it| *it == step)?];
        if outcome.get().is_none() {
            println!("waiting for the step `{step}`, which writes to {}", log(step).display());
        }
        Some(outcome.wait().clone())
    }

    /// Waits likewise, and prints what the step has written.
    pub(super) fn report(&self, root: &Path, step: &str) -> Option<Outcome> {
        let outcome = self.wait(step)?;
        println!("it ran beside the tests:");
        let written = fs::read(root.join(log(step))).unwrap_or_default();
        for line in String::from_utf8_lossy(&written).lines().filter(|line| !line.is_empty()) {
            println!("  {line}");
        }
        Some(outcome)
    }
}

fn log(step: &str) -> PathBuf {
    format!("target/{step}.log").into()
}

fn run_step(root: &Path, step: &str) -> Outcome {
    let told = |error: std::io::Error| format!("the step `{step}` did not start: {error}");
    let log = File::create(root.join(log(step))).map_err(told)?;
    let mut command = Command::new(env::current_exe().map_err(told)?);
    command.args(["test", "--only", step]).current_dir(root);
    command.stdout(log.try_clone().map_err(told)?).stderr(log);
    run::finish(command)
}

//! The step `sim`. In a whole run of the short form it works in the idle time of the steps before.

use std::cell::{Cell, OnceCell};
use std::fs::{self, File};
use std::process::Command;
use std::thread::{self, JoinHandle};

use super::{Run, idle, programs};
use crate::run;

/// The short form has the same seeds each time, so that a change is judged by itself.
const SHORT: &[&str] = &["--seeds 1000 --from 10000", "--world wide --seeds 100 --from 10000"];
const FULL: &[&str] = &[
    "--seeds 5000",
    "--scenario every-message --seeds 10 --from 1",
    "--world wide --seeds 1000 --from 10000",
    // Duplicated, reordered and stale deliveries, a million of each seed.
    "--scenario deliveries --seeds 1 --from 0",
];
const BOTH: &[&str] = &[
    "--world mixed --seeds 60 --from 0",
    "--scenario steady --seeds 40 --from 60",
    "--scenario every-message --seeds 1",
    "--scenario flapping --seeds 2 --from 0",
    "--scenario blackout --seeds 20 --from 0",
    "--prove-the-tester",
];
const LOG: &str = "target/sim.log";

/// The simulator while it runs beside other steps.
#[derive(Default)]
pub(super) struct Background {
    running: Cell<Option<JoinHandle<Result<(), String>>>>,
    outcome: OnceCell<Result<(), String>>,
}

impl Background {
    pub(super) fn start(&self, run: &Run) {
        let (commands, log) = (commands(run), run.root.join(LOG));
        self.running.set(Some(thread::spawn(move || {
            let told = |error: std::io::Error| format!("{LOG}: {error}");
            let log = File::create(log).map_err(told)?;
            idle::enter()?;
            commands.into_iter().try_for_each(|mut command| {
                command.stdout(log.try_clone().map_err(told)?);
                command.stderr(log.try_clone().map_err(told)?);
                run::finish(command)
            })
        })));
    }

    /// Waits for its end. `None` if it was not started.
    pub(super) fn wait(&self) -> Option<Result<(), String>> {
        if let Some(thread) = self.running.take() {
            if !thread.is_finished() {
                println!("waiting for the simulator, which writes to {LOG}");
            }
            self.outcome.get_or_init(|| thread.join().expect("it only waits for processes"));
        }
        self.outcome.get().cloned()
    }
}

pub(super) fn step(run: &Run) -> Result<(), String> {
    let Some(outcome) = run.simulator.wait() else {
        return commands(run).into_iter().try_for_each(run::finish);
    };
    println!("it ran beside the steps before:");
    print!("{}", fs::read_to_string(run.root.join(LOG)).unwrap_or_default());
    outcome
}

fn commands(run: &Run) -> Vec<Command> {
    let lines = if run.is_full() { FULL } else { SHORT }.iter().chain(BOTH);
    let command = |line: &&str| {
        let mut command = programs::program(run.root, run.is_full(), "sim");
        command.args(line.split(' '));
        command
    };
    lines.map(command).collect()
}

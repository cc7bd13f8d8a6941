//! Runs the operator's `move` program when the fitness core wants that.
//!
//! Each run has a thread, because starting a program may wait for a disk.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use balancer::fitness::Move;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use node_config::sections::member;

const LOOK_EVERY: Duration = Duration::from_millis(20);
/// A failure whose cause has gone is followed by no further run, so its alarm ends by itself.
const TOLD_FOR: Duration = Duration::from_hours(1);
const FIT: &str = "REHOME_FIT";

pub(super) struct Mover {
    pub(super) section: member::Mover,
    /// Why the last run has failed, and when.
    failure: Option<(String, Instant)>,
    running: Option<Run>,
}

struct Run {
    of: Move,
    thread: JoinHandle<io::Result<()>>,
    /// The thread ends the program when this is dropped.
    _leash: Sender<()>,
}

impl Mover {
    pub(super) fn new(section: member::Mover) -> Self {
        Self { section, failure: None, running: None }
    }

    pub(super) fn failure(&self) -> Option<String> {
        let (why, at) = self.failure.as_ref()?;
        (at.elapsed() < TOLD_FOR).then(|| why.clone())
    }

    /// Has the wanted run go on, and no other. When it has ended, returns whether it succeeded.
    pub(super) fn follow(&mut self, wanted: Option<&Move>) -> Option<bool> {
        if self.running.take_if(|run| Some(&run.of) != wanted).is_some() {
            self.note(Err(io::Error::other("it took too long, or the other hosts fell silent")));
        }
        if self.running.is_none() {
            match self.start(wanted?) {
                Ok(run) => self.running = Some(run),
                Err(error) => return Some(self.note(Err(error))),
            }
        }
        let ended = self.running.take_if(|run| run.thread.is_finished())?.thread.join();
        Some(self.note(ended.unwrap_or_else(|_| Err(io::Error::other("its thread has a defect")))))
    }

    fn start(&self, wanted: &Move) -> io::Result<Run> {
        let program = self.section.program.clone();
        let variables = variables(&self.section, wanted);
        tracing::info!(program, fit = variables[FIT], "the `move` program runs");
        let (leash, held) = channel();
        let thread = std::thread::Builder::new().name("move".into()).spawn(move || {
            run(Command::new(node_base::allowed::move_program(&program)?).envs(variables), &held)
        })?;
        Ok(Run { of: wanted.clone(), thread, _leash: leash })
    }

    fn note(&mut self, result: io::Result<()>) -> bool {
        self.failure = result.err().map(|error| (error.to_string(), Instant::now()));
        match &self.failure {
            Some((why, _)) => tracing::error!(why, "the `move` program has failed"),
            None => tracing::info!("the `move` program has succeeded"),
        }
        self.failure.is_none()
    }
}

/// The section comes from the other hosts, so a variable such as `LD_PRELOAD` is not handed on.
fn variables(section: &member::Mover, wanted: &Move) -> BTreeMap<String, String> {
    let list = |places: &[usize]| {
        let words: Vec<_> =
            places.iter().filter_map(|at| section.edges.get(*at).cloned()).collect();
        words.join(" ")
    };
    let mut all = section.environment.clone();
    all.retain(|name, _| name.starts_with("REHOME_"));
    all.insert(FIT.into(), list(&wanted.fit));
    all.insert("REHOME_UNFIT".into(), list(&wanted.unfit));
    all
}

/// What the program prints goes to the log of this process.
fn run(command: &mut Command, leash: &Receiver<()>) -> io::Result<()> {
    // Interpreters load code from the working directory, and ours has the files that travel.
    command.current_dir("/");
    let mut child = command.stdin(Stdio::null()).stdout(io::stderr()).process_group(0).spawn()?;
    while child.try_wait()?.is_none() {
        if leash.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Disconnected) {
            killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL)?;
            break;
        }
    }
    match child.wait()? {
        status if status.success() => Ok(()),
        status => Err(io::Error::other(format!("it has ended with {status}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(line: &str, leash: &Receiver<()>) -> Result<(), String> {
        run(Command::new("sh").args(["-c", line]), leash).map_err(|error| error.to_string())
    }

    #[test]
    fn the_program_gets_the_edges_and_no_variable_of_another_program() {
        let given = [("REHOME_HOST", "b"), ("LD_PRELOAD", "./attached.so"), ("PATH", ".")];
        let section = member::Mover {
            program: "nsupdate".into(),
            environment: given.map(|(name, value)| (name.into(), value.into())).into(),
            edges: vec!["1,a".into(), "2,b".into()],
            dns_ttl_s: 10,
        };
        let wanted = Move { began_at: vocab::Instant::default(), fit: vec![1], unfit: vec![0] };
        let all = variables(&section, &wanted);
        let all: Vec<_> = all.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(all, ["REHOME_FIT=2,b", "REHOME_HOST=b", "REHOME_UNFIT=1,a"]);
    }

    #[test]
    fn the_program_runs_apart_from_the_files_that_travel_and_ends_with_its_leash() {
        let (leash, held) = channel();
        shell("test \"$(pwd -P)\" = /", &held).unwrap();
        assert!(shell("exit 3", &held).unwrap_err().contains("exit status: 3"));
        drop(leash);
        assert!(shell("kill -STOP $$", &held).unwrap_err().contains("SIGKILL"));
    }
}

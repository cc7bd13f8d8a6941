//! Runs the operator's `move` program when the fitness core wants that.
//!
//! Each run has a thread, because starting a program may wait for a disk.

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
        let member::Mover { program, mut environment, edges } = self.section.clone();
        let list = |places: &[usize]| {
            let words: Vec<_> = places.iter().filter_map(|at| edges.get(*at).cloned()).collect();
            words.join(" ")
        };
        tracing::info!(program, fit = list(&wanted.fit), "the `move` program runs");
        environment.insert("REHOME_FIT".into(), list(&wanted.fit));
        environment.insert("REHOME_UNFIT".into(), list(&wanted.unfit));
        let (leash, held) = channel();
        let thread = std::thread::Builder::new().name("move".into()).spawn(move || {
            run(Command::new(node_base::allowed::move_program(&program)?).envs(environment), &held)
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

/// What the program prints goes to the log of this process.
fn run(command: &mut Command, leash: &Receiver<()>) -> io::Result<()> {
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

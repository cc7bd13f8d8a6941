//! One program that the service keeps running.

use std::ffi::OsString;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;

use crate::{About as _, Outcome};

const RESTART_AFTER: Duration = Duration::from_secs(1);
/// A program that has run for so long has got over its last end.
const STEADY_AFTER: Duration = Duration::from_secs(3);
const STOP_WITHIN_S: u64 = 5;

/// Turns this process into a program that ends with the service, even if that is killed. A relay or
/// a BIRD that stayed behind would hold its ports, and attract calls.
pub fn become_child(words: &[OsString]) -> Outcome {
    let (program, arguments) = words.split_first().ok_or("no program is named")?;
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL).about("signals")?;
    SigSet::empty().thread_set_mask().about("signals")?;
    let error = Command::new(program).args(arguments).exec();
    Err(format!("{} cannot be run: {error}; is it installed?", program.display()))
}

#[derive(Default)]
pub(super) struct Child {
    running: Option<std::process::Child>,
    started_at: Option<Instant>,
    last_line: Arc<Mutex<String>>,
    /// Why it has ended by itself.
    pub(super) problem: Option<String>,
}

impl Child {
    /// Starts it unless it runs, and says whether it has. `own` is this program.
    pub(super) fn keep_running(
        &mut self,
        name: &'static str,
        own: &Path,
        words: &[OsString],
    ) -> bool {
        let age = self.started_at.map_or(Duration::MAX, |at| at.elapsed());
        if let Some(running) = &mut self.running {
            let Ok(Some(status)) = running.try_wait() else {
                self.problem.take_if(|_| age > STEADY_AFTER);
                return false;
            };
            let line = self.last_line.lock().unwrap_or_else(PoisonError::into_inner);
            let said = if status.code().is_some() { line.as_str() } else { "" };
            // The first reason stays, or each further failure would be a change to replicate.
            self.problem
                .get_or_insert_with(|| format!("`{name}` has ended with {status}. {said:.400}"));
            self.running = None;
        }
        if age < RESTART_AFTER {
            return false;
        }
        self.started_at = Some(Instant::now());
        let mut command = Command::new(own);
        command.args(["child", "--"]).args(words).env_remove("NOTIFY_SOCKET");
        match command.stdin(Stdio::null()).stderr(Stdio::piped()).spawn() {
            Ok(child) => {
                let (log, last) =
                    (self.running.insert(child).stderr.take(), self.last_line.clone());
                std::thread::spawn(move || {
                    let lines = log.into_iter().flat_map(|log| BufReader::new(log).split(b'\n'));
                    for line in lines.map_while(Result::ok) {
                        let line = String::from_utf8_lossy(&line);
                        drop(std::io::stderr().write_all(format!("{name}: {line}\n").as_bytes()));
                        *last.lock().unwrap_or_else(PoisonError::into_inner) = line.into();
                    }
                });
            }
            Err(error) => self.problem = Some(format!("`{name}` cannot be started: {error}")),
        }
        true
    }

    /// For how long it has run.
    pub(super) fn age(&self) -> Duration {
        self.running.as_ref().and(self.started_at).map(|at| at.elapsed()).unwrap_or_default()
    }

    pub(super) fn signal(&self, signal: Signal) {
        if let Some(running) = &self.running {
            // It may have just ended.
            let _ended = kill(Pid::from_raw(running.id().cast_signed()), signal);
        }
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.signal(Signal::SIGTERM);
        let Some(running) = &mut self.running else { return };
        let has_ended = || running.try_wait().ok().flatten().ok_or_else(String::new);
        if crate::within(STOP_WITHIN_S, has_ended).is_err() {
            drop(running.kill().and_then(|()| running.wait()));
        }
    }
}

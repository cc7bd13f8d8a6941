//! One process of a program that the service runs.
//!
//! Starting it needs the disk, and probing it needs its answer. So both happen on a thread of the
//! child, and no method waits.

use std::ffi::OsString;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{ChildStderr, Command, Stdio};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;
use node_base::log::output::Stderr;
use supervision::{Answer, Bgp, Input, Program, Progress, Route, Stopping};

use super::probe::Probe;
use crate::{About as _, Outcome};

/// A process that has just been started would die of SIGHUP, or miss it.
const HEARS_SIGNALS_AFTER: Duration = Duration::from_secs(2);
/// The log of a process ends with it, unless a process of its own has inherited the pipe.
const LAST_LINE_WITHIN: Duration = Duration::from_millis(300);

/// Turns this process into a program that ends with the service, even if that is killed. A relay or
/// a BIRD that stayed behind would hold its ports, and attract calls.
pub fn become_child(words: &[OsString]) -> Outcome {
    let (program, arguments) = words.split_first().ok_or("no program is named")?;
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL).about("signals")?;
    SigSet::empty().thread_set_mask().about("signals")?;
    // The service does without huge pages, but they make the programs that carry calls faster.
    let _is_only_an_economy = nix::sys::prctl::set_thp_disable(false);
    // rtpengine needs a file for each port, and raises its limit only to a power of two.
    node_base::usage::raise_files_max().about("the limit of open files")?;
    let error = Command::new(program).args(arguments).exec();
    Err(format!("{} cannot be run: {error}; is it installed?", program.display()))
}

/// What the thread of a child is to ask.
pub(super) enum Question {
    Probe(Option<Bgp>, Route),
    Drain,
    HandOver(Stopping),
}

/// What the threads of a child report.
enum Report {
    Started(io::Result<std::process::Child>),
    Probed(Answer),
    Drained(Progress),
    HandedOver(Progress),
    LastLine(String),
}

#[derive(Clone)]
struct Reporter {
    reports: Sender<Report>,
    supervisor: Thread,
}

impl Reporter {
    fn send(&self, report: Report) {
        // Nobody cares for the reports of a process that has ended.
        drop(self.reports.send(report));
        self.supervisor.unpark();
    }
}

pub(super) struct Child {
    program: Program,
    /// The process and the time of its start, once it exists.
    process: Option<(std::process::Child, Instant)>,
    questions: Sender<Question>,
    reports: Receiver<Report>,
    /// A signal that ends the process, and has yet to be sent.
    ending: Option<Signal>,
    must_reload: bool,
    last_line: Option<String>,
    ended_at: Option<Instant>,
}

impl Child {
    /// The calling thread is unparked whenever [`Self::poll`] may have news.
    pub(super) fn start(program: Program, mut command: Command, probe: Probe) -> Self {
        let (questions, orders) = mpsc::channel();
        let (sender, reports) = mpsc::channel();
        let reporter = Reporter { reports: sender.clone(), supervisor: thread::current() };
        command.env_remove("NOTIFY_SOCKET").stderr(Stdio::piped());
        let attend = move || attend(program, command, &probe, orders, &reporter);
        if let Err(error) = thread::Builder::new().spawn(attend) {
            drop(sender.send(Report::Started(Err(error))));
        }
        Self {
            program,
            process: None,
            questions,
            reports,
            ending: None,
            must_reload: false,
            last_line: None,
            ended_at: None,
        }
    }

    pub(super) fn ask(&self, question: Question) {
        // The thread is gone only after a failed start, which it has reported.
        let _failed = self.questions.send(question);
    }

    pub(super) fn end(&mut self, signal: Signal) {
        self.ending = Some(signal);
    }

    pub(super) fn reload(&mut self) {
        self.must_reload = true;
    }

    /// Sends the signals that are due, and returns the next news of the process.
    pub(super) fn poll(&mut self) -> Option<Input> {
        let program = self.program;
        while let Ok(report) = self.reports.try_recv() {
            match report {
                Report::Started(Ok(process)) => self.process = Some((process, Instant::now())),
                Report::Started(Err(error)) => {
                    let cause = format!("cannot be started: {error}");
                    return Some(Input::Ended { program, cause });
                }
                Report::Probed(answer) => return Some(Input::Probed { program, answer }),
                Report::Drained(progress) => return Some(Input::Drained(progress)),
                Report::HandedOver(progress) => return Some(Input::HandedOver(progress)),
                Report::LastLine(line) => self.last_line = Some(line),
            }
        }
        let (process, started_at) = self.process.as_mut()?;
        if let Ok(Some(status)) = process.try_wait() {
            let since = self.ended_at.get_or_insert_with(Instant::now).elapsed();
            let cause = match (status.code(), &self.last_line) {
                (Some(_), Some(line)) => format!("has ended with {status}. {line:.400}"),
                (Some(_), None) if since < LAST_LINE_WITHIN => return None,
                _ => format!("has ended with {status}"),
            };
            return Some(Input::Ended { program, cause });
        }
        // The id is still that of this process, because only this function reaps it.
        let pid = Pid::from_raw(process.id().cast_signed());
        if let Some(signal) = self.ending.take() {
            let _ended = kill(pid, signal);
        } else if self.must_reload && started_at.elapsed() > HEARS_SIGNALS_AFTER {
            self.must_reload = false;
            let _ended = kill(pid, Signal::SIGHUP);
        }
        None
    }
}

/// Starts the process, and probes it on order. The kernel kills the process when this thread ends.
fn attend(
    program: Program,
    mut command: Command,
    probe: &Probe,
    orders: Receiver<Question>,
    reporter: &Reporter,
) {
    probe.prepare();
    let mut process = match command.spawn() {
        Ok(process) => process,
        Err(error) => return reporter.send(Report::Started(Err(error))),
    };
    let pid = process.id();
    let log = process.stderr.take().expect("the log is piped");
    reporter.send(Report::Started(Ok(process)));
    let of_log = reporter.clone();
    thread::spawn(move || of_log.send(Report::LastLine(copy_log(program, log))));
    for question in orders {
        reporter.send(match question {
            Question::Probe(bgp, route) => Report::Probed(probe.ask(pid, bgp, route)),
            Question::Drain => Report::Drained(probe.drain()),
            Question::HandOver(stopping) => Report::HandedOver(probe.hand_over(stopping)),
        });
    }
}

/// Keeps the pipe empty, also while the service's own log hangs. Returns the last line.
fn copy_log(program: Program, log: ChildStderr) -> String {
    let mut last = String::new();
    for line in BufReader::new(log).split(b'\n').map_while(Result::ok) {
        last = String::from_utf8_lossy(&line).into_owned();
        drop(Stderr.write_all(format!("{}: {last}\n", program.name()).as_bytes()));
    }
    last
}

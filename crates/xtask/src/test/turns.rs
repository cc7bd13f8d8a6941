//! End-to-end tests side by side: each is a process of its own in a network of its own, so that no
//! two of them share a port, and takes as many places of the machine as its load needs.
//!
//! What a test prints comes when it is over, in one piece. Lacks a second try: a test that fails
//! has failed.

use std::ffi::OsString;
use std::fs::File;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use nix::sched::{CloneFlags, unshare};

use super::choice::{SHARD, Shard};
use super::programs::Test;
use super::times::{self, Took};
use super::{Run, background, lists, panics};
use crate::{run, wan};

/// What the test harness says of one test that passed.
const FRAME: &[&str] = &["running 1 test", "test result: ok."];

/// How tests run.
pub(super) struct Turns {
    /// Places of the machine.
    pub(super) places: usize,
    pub(super) environment: Vec<(&'static str, OsString)>,
    /// Where the output of a test is.
    pub(super) logs: PathBuf,
    /// How long one test may run.
    pub(super) limit: std::time::Duration,
}

struct Job<'a> {
    program: &'a Test,
    name: String,
    places: usize,
    turn: Turn,
}

/// When a test begins. The numbers are positions in the lists of these names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    First(usize),
    Between,
    Late(usize),
    Last(usize),
}

impl Turn {
    /// The step in the background that must have ended before.
    fn awaits(self) -> Option<&'static str> {
        match self {
            Self::First(_) | Self::Between => None,
            Self::Late(_) => Some(background::LAST_OF_CARGO),
            Self::Last(_) => Some(background::SIMULATOR),
        }
    }
}

/// The machine, and what has ended on it.
struct Board {
    free: usize,
    took: Vec<Took>,
    failed: Vec<String>,
}

impl Turns {
    /// Runs every test of these programs, all of them even after a failure; prints how long they
    /// took.
    pub(super) fn run(&self, run: &Run, programs: &[Test]) -> Result<(), String> {
        std::fs::create_dir_all(&self.logs)
            .map_err(|error| format!("{}: {error}", self.logs.display()))?;
        let mut jobs = self.jobs(run, programs)?;
        let began = Instant::now();
        let board = Board { free: self.places, took: Vec::new(), failed: Vec::new() };
        let (board, ended) = (Mutex::new(board), Condvar::new());
        std::thread::scope(|scope| {
            while !jobs.is_empty() {
                let awaited = jobs[0].turn.awaits();
                let due = jobs.iter().take_while(|job| job.turn.awaits() == awaited).count();
                if let Some(step) = awaited {
                    // That step reports its outcome itself.
                    run.background.wait(step);
                }
                let mut now = lock(&board);
                let Some(next) = jobs[..due].iter().position(|job| job.places <= now.free) else {
                    drop(ended.wait(now));
                    continue;
                };
                let job = jobs.remove(next);
                now.free -= job.places;
                drop(now);
                let (board, ended) = (&board, &ended);
                scope.spawn(move || {
                    let outcome = self.run_one(&job);
                    let mut now = lock(board);
                    now.free += job.places;
                    match outcome {
                        Ok((took, problem)) => {
                            now.took.push(took);
                            now.failed.extend(problem);
                        }
                        Err(problem) => now.failed.push(problem),
                    }
                    ended.notify_one();
                });
            }
        });
        let Board { took, failed, .. } = board.into_inner().unwrap_or_else(PoisonError::into_inner);
        print!("{}", times::table(took, began.elapsed()));
        if failed.is_empty() { Ok(()) } else { Err(failed.join("\nerror: ")) }
    }

    /// All tests, in the order in which they begin.
    fn jobs<'a>(&self, run: &Run, programs: &'a [Test]) -> Result<Vec<Job<'a>>, String> {
        let mut jobs = Vec::new();
        for program in programs {
            for case in program.cases()?.into_iter().filter(|case| run.takes(case)) {
                let find = |list: &[(&str, usize)], turn: fn(usize) -> Turn| {
                    let at = list.iter().position(|(entry, _)| case.is(entry))?;
                    Some((turn(at), list[at].1.min(self.places)))
                };
                let listed = find(lists::LAST, Turn::Last)
                    .or(find(lists::LATE, Turn::Late))
                    .or(find(lists::FIRST, Turn::First));
                let (turn, places) = listed.unwrap_or((Turn::Between, 1));
                jobs.push(Job { program, name: case.name, places, turn });
            }
        }
        jobs.sort_by_key(|job| job.turn);
        let all = jobs.len();
        let jobs = Shard::from_environment()?.select(jobs);
        if jobs.len() < all {
            run.leave_out("end-to-end tests of other shards", SHARD);
        }
        Ok(jobs)
    }

    /// Runs a test on this thread, whose network it has. What it took, and what is wrong with it.
    fn run_one(&self, job: &Job) -> Result<(Took, Option<String>), String> {
        let Job { program, name, .. } = job;
        let told = |error: std::io::Error| format!("{name}: {error}");
        if self.places > 1 {
            own_network().map_err(|error| format!("{name}: {error}"))?;
        }
        let log = format!("{}-{}.log", program.name(), name.replace("::", "-"));
        let log = self.logs.join(log);
        let output = File::create(&log).map_err(told)?;
        let mut command = program.command();
        command
            .args(["--include-ignored", "--exact", name, "--nocapture", "--quiet"])
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(output.try_clone().map_err(told)?)
            .stderr(output);
        let (took, status) = times::run(name, command, self.limit)?;
        let said = std::fs::read(&log).map_err(told)?;
        let said = String::from_utf8_lossy(&said);
        let seconds = took.time.as_secs_f64();
        if status.success() {
            print!("{name}: {seconds:.1} s\n{}", without_frame(&said));
            return Ok((took, None));
        }
        println!("{name}: FAILED after {seconds:.1} s\n{said}");
        let why = panics::excerpt(&said);
        let problem = format!("{name} failed; what it printed is in {}{why}", log.display());
        Ok((took, Some(problem)))
    }
}

fn lock(board: &Mutex<Board>) -> MutexGuard<'_, Board> {
    board.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What the test itself said, each line set in.
fn without_frame(said: &str) -> String {
    let is_frame = |line: &str| FRAME.iter().any(|frame| line.starts_with(frame));
    let own = said.lines().filter(|line| !["", "."].contains(line) && !is_frame(line));
    own.map(|line| format!("  {line}\n")).collect()
}

/// Gives this thread, and what it starts, a network that has nothing but a loopback.
fn own_network() -> Result<(), String> {
    unshare(CloneFlags::CLONE_NEWNET)
        .map_err(|error| format!("a network of its own, which takes root: {error}"))?;
    let mut up = Command::new(wan::find_ip().ok_or("no program `ip`")?);
    up.args(["link", "set", "dev", "lo", "up"]);
    run::finish(up)
}

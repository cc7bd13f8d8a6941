//! The step `unit`: all tests but the end-to-end ones.
//!
//! Programs whose tests wait run one after the other. Those that only compute get the time that is
//! left meanwhile.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use super::choice::{self, Case};
use super::programs::Test;
use super::times::{self, Took};
use super::{Form, PROFILE, Run, idle, lists, panics};
use crate::run;

/// Property tests draw the same cases in each short run, and fresh ones in the full form.
const PROPERTY_SEED: &str = "10000";

/// A program with some of its tests, and what to call that.
type Job = (String, Command);

pub(super) fn step(run: &Run) -> Result<(), String> {
    let tests = run.tests()?;
    let began = Instant::now();
    let is_shared = !run.is_full() && idle::is_free();
    let mut waiting = Vec::new();
    let mut computing = Vec::new();
    let mut all = Vec::new();
    for test in &tests {
        let cases = test.cases()?;
        let chosen = cases.iter().filter(|case| !test.is_end_to_end() && run.takes(case));
        let chosen: Vec<_> = chosen.collect();
        let computes = is_shared && lists::COMPUTING.contains(&test.package());
        if computes { &mut computing } else { &mut waiting }.extend(job(run, test, &chosen));
        all.extend(cases);
    }
    let (logs, limit) = (run.root.join("target/unit"), run.limit());
    let mut ended = Vec::new();
    let mut problems = choice::mistakes(&all);
    let documented = ["test", "--profile", PROFILE, "--quiet", "--workspace", "--doc", "--locked"];
    problems.extend(run::cargo(run.root, &documented, &[]).err());
    if is_shared && run.form == Form::Short && run.is_whole {
        run.background.start(run.root);
    }
    std::thread::scope(|scope| {
        let compute = || idle::enter().and_then(|()| in_turn(computing, &logs, limit));
        let beside = is_shared.then(|| scope.spawn(compute));
        ended.extend(in_turn(waiting, &logs, limit)?);
        if let Some(beside) = beside {
            ended.extend(beside.join().expect("it only waits for processes")?);
        }
        Ok::<(), String>(())
    })?;
    for (took, status) in ended.iter().filter(|(_, status)| !status.success()) {
        let log = fs::read(logs.join(format!("{}.log", took.name))).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let tests = failed_tests(&log);
        let why = panics::excerpt(&log);
        problems.push(format!("{} failed: {status}{tests}{why}", took.name));
    }
    print!("{}", times::table(ended.into_iter().map(|it| it.0).collect(), began.elapsed()));
    if problems.is_empty() { Ok(()) } else { Err(problems.join("\nerror: ")) }
}

/// The names that a test program lists at the end of its output, each on a new line.
fn failed_tests(log: &str) -> String {
    let Some((_, end)) = log.rsplit_once("\nfailures:") else { return String::new() };
    end.split("\n\n").next().unwrap_or_default().to_owned()
}

/// `None` without cases, because a program that is given no names runs all its tests.
fn job(run: &Run, test: &Test, cases: &[&Case]) -> Option<Job> {
    let mut command = test.command();
    command.args(["--include-ignored", "--exact"]).args(cases.iter().map(|case| &case.name));
    command.env("REHOME_TEST_SIZE", run.size());
    if !run.is_full() {
        command.env("PROPTEST_RNG_SEED", PROPERTY_SEED);
    }
    (!cases.is_empty()).then(|| (test.name(), command))
}

/// Runs the jobs one after the other. What each prints comes at its end, in one piece.
fn in_turn(
    jobs: Vec<Job>,
    logs: &Path,
    limit: Duration,
) -> Result<Vec<(Took, ExitStatus)>, String> {
    let told = |error: std::io::Error| format!("{}: {error}", logs.display());
    fs::create_dir_all(logs).map_err(told)?;
    let one = |(name, mut command): Job| {
        let log = logs.join(format!("{name}.log"));
        let output = File::create(&log).map_err(told)?;
        command.stdout(output.try_clone().map_err(told)?).stderr(output);
        let ended = times::run(&name, command, limit)?;
        print!("{name}:{}", String::from_utf8_lossy(&fs::read(&log).map_err(told)?));
        Ok(ended)
    };
    jobs.into_iter().map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_failed_tests_are_named_without_their_output() {
        let log = "\nfailures:\n\n---- a stdout ----\n\nfailures:\n    a\n    b\n\ntest result";
        assert_eq!(failed_tests(log), "\n    a\n    b");
        assert_eq!(failed_tests("running 2 tests\n"), "");
    }
}

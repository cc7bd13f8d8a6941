//! How long tests take: by the clock, and of the processors.

use std::process::{Command, ExitStatus};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;

/// Linux counts the CPU time of processes in hundredths of a second (`USER_HZ`).
const TICK: Duration = Duration::from_millis(10);
/// Fields of `/proc/PID/stat` behind the name: the time of the process and of the children that it
/// waited for, in user mode and in the kernel.
const CPU_FIELDS: std::ops::Range<usize> = 11..15;

/// Tests that a table shows.
const SHOWN: usize = 25;

/// What a test took.
#[derive(Clone, Debug)]
pub(super) struct Took {
    pub(super) name: String,
    pub(super) time: Duration,
    /// Of the test and of all processes that it started and waited for.
    pub(super) cpu: Duration,
}

/// Runs a test to its end. One that hangs is killed after `limit`, so that the run names it.
pub(super) fn run(
    name: &str,
    mut command: Command,
    limit: Duration,
) -> Result<(Took, ExitStatus), String> {
    let began = Instant::now();
    let told = |error: std::io::Error| format!("{name}: {error}");
    let mut child = command.spawn().map_err(told)?;
    let pid = Pid::from_raw(child.id().cast_signed());
    // It has ended then, and is still there to be looked at.
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
    let (running, ended) = mpsc::channel::<()>();
    let waited = std::thread::scope(|scope| {
        scope.spawn(move || {
            if ended.recv_timeout(limit) == Err(RecvTimeoutError::Timeout)
                && kill(pid, Signal::SIGKILL).is_ok()
            {
                println!("error: {name} has not ended within {} s", limit.as_secs());
            }
        });
        // The sender is dropped when the wait is over, which ends the watchdog thread.
        let _running = running;
        waitid(Id::Pid(pid), flags)
    });
    waited.map_err(|error| told(error.into()))?;
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"));
    let cpu = stat.ok().and_then(|stat| cpu_of(&stat)).unwrap_or_default();
    let status = child.wait().map_err(told)?;
    Ok((Took { name: name.to_owned(), time: began.elapsed(), cpu }, status))
}

/// The CPU time in a line of `/proc/PID/stat`, whose second field is a name in parentheses.
fn cpu_of(stat: &str) -> Option<Duration> {
    let (_, fields) = stat.rsplit_once(") ")?;
    let fields: Vec<&str> = fields.split(' ').collect();
    let ticks = fields.get(CPU_FIELDS)?.iter().map(|field| field.parse::<u32>());
    Some(TICK * ticks.sum::<Result<u32, _>>().ok()?)
}

/// The slowest tests, and all of them together. `passed`: since the first one began.
pub(super) fn table(mut all: Vec<Took>, passed: Duration) -> String {
    let sum = |of: fn(&Took) -> Duration| all.iter().map(of).sum::<Duration>().as_secs_f64();
    let total = format!(
        "{:>7.1}  {:>7.1}  {} of them in {:.1} s\n",
        sum(|took| took.time),
        sum(|took| took.cpu),
        all.len(),
        passed.as_secs_f64()
    );
    all.sort_by_key(|took| std::cmp::Reverse(took.time));
    let mut table = String::from("\nseconds   of CPU  test\n");
    for Took { name, time, cpu } in all.iter().take(SHOWN) {
        let [time, cpu] = [time, cpu].map(Duration::as_secs_f64);
        table.push_str(&format!("{time:>7.1}  {cpu:>7.1}  {name}\n"));
    }
    if all.len() > SHOWN {
        table.push_str(&format!("{:>7}  {:>7}  {} that took less\n", "", "", all.len() - SHOWN));
    }
    table + &total
}

#[cfg(test)]
mod tests {
    use super::*;

    fn took(name: &str, seconds: u64) -> Took {
        let time = Duration::from_secs(seconds);
        Took { name: name.into(), time, cpu: time / 2 }
    }

    #[test]
    fn a_test_that_hangs_is_killed_and_fails() {
        let mut hanging = Command::new("sleep");
        hanging.arg("60");
        let (_, status) = run("sleep", hanging, Duration::from_millis(10)).unwrap();
        assert!(!status.success());
    }

    #[test]
    fn cpu_time_is_that_of_the_process_and_its_children() {
        let stat = "42 (a) b) S 1 42 42 0 -1 4194560 100 0 0 0 150 50 300 100 20 0 1 0 1";
        assert_eq!(cpu_of(stat), Some(Duration::from_secs(6)));
        assert_eq!(cpu_of("42 (a) S 1"), None);
        assert_eq!(cpu_of(""), None);
    }

    #[test]
    fn the_slowest_test_is_told_first_and_all_are_counted() {
        let all = (1..=30).map(|seconds| took(&format!("t{seconds}"), seconds)).collect();
        let table = table(all, Duration::from_secs(100));
        let lines: Vec<&str> = table.lines().collect();
        assert_eq!(lines[2], "   30.0     15.0  t30");
        assert_eq!(lines[2 + SHOWN], "                  5 that took less");
        assert_eq!(lines[3 + SHOWN], "  465.0    232.5  30 of them in 100.0 s");
    }
}

//! A server under load: started in a process group of its own, its CPU time read, ended by id.
//!
//! No process outlives the bench, however that ends: start a server as a [`Server`], and [`tie`]
//! every other command.

mod reaper;

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use crate::run;

/// Has the process of `command`, and all that it forks, killed when this program ends.
pub fn tie(command: &mut Command) -> &mut Command {
    match reaper::group() {
        Ok(group) => command.process_group(group),
        // Without a reaper no server starts either, and that tells the reason.
        Err(_) => command,
    }
}

/// Nanoseconds of CPU that each thread of a server had used at some moment, by its id.
pub struct Threads(BTreeMap<String, u64>);

impl Threads {
    /// Reads the CPU times of the threads of the process with this id.
    pub fn of(process: &str) -> Result<Self, String> {
        threads_of(process).map(Self)
    }

    /// What the threads have used since then. One that has ended meanwhile does not count.
    pub fn ns_since(&self, earlier: &Self) -> u64 {
        let used = |(id, ns): (&String, &u64)| ns.saturating_sub(*earlier.0.get(id).unwrap_or(&0));
        self.0.iter().map(used).sum()
    }
}

/// A server and all processes that it forked.
pub struct Server {
    child: Child,
    /// What it is called in tables.
    pub name: &'static str,
}

impl Server {
    /// Starts `command` in its own process group, quietly.
    pub fn start(name: &'static str, mut command: Command) -> Result<Self, String> {
        command.process_group(0).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        Self::spawn(name, command)
    }

    /// The same, with what it says on stderr and stdout in a file.
    pub fn start_logged(
        name: &'static str,
        mut command: Command,
        log: &Path,
    ) -> Result<Self, String> {
        let failed = |error: std::io::Error| format!("{}: {error}", log.display());
        let file = File::create(log).map_err(failed)?;
        command.process_group(0).stdin(Stdio::null());
        command.stdout(file.try_clone().map_err(failed)?).stderr(file);
        Self::spawn(name, command)
    }

    fn spawn(name: &'static str, mut command: Command) -> Result<Self, String> {
        // The reaper is there first, so that it hears of the server at once.
        reaper::group()?;
        let child = command.spawn().map_err(|error| format!("{name} did not start: {error}"))?;
        let server = Self { child, name };
        reaper::watch(server.id())?;
        Ok(server)
    }

    /// The id of its first process.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Kills all its processes at once.
    pub fn kill(&self) {
        // A group that is gone already is what is wanted.
        let _ = killpg(Pid::from_raw(self.id().cast_signed()), Signal::SIGKILL);
    }

    /// Whether it still runs.
    pub fn is_alive(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// CPU seconds that the whole process group has used.
    pub fn cpu_seconds(&self) -> Result<f64, String> {
        let group = self.child.id();
        let mut ticks = 0_u64;
        let entries = std::fs::read_dir("/proc").map_err(|error| format!("/proc: {error}"))?;
        for entry in entries.flatten() {
            let name = entry.file_name();
            if !name.to_string_lossy().bytes().all(|byte| byte.is_ascii_digit()) {
                continue;
            }
            // A process may end while we read.
            let Ok(stat) = std::fs::read_to_string(entry.path().join("stat")) else { continue };
            ticks += ticks_of(&stat, group).unwrap_or(0);
        }
        Ok(ticks as f64 / ticks_per_second()?)
    }

    /// CPU time of its threads that live, in nanoseconds: finer than ticks, for a server that does
    /// not fork.
    pub fn cpu_ns(&self) -> Result<u64, String> {
        cpu_ns(&self.child.id().to_string())
    }

    /// CPU time of the first thread, which in a process of Rehome carries SIP.
    pub fn main_thread_ns(&self) -> Result<u64, String> {
        let id = self.child.id().to_string();
        threads_of(&id)?.remove(&id).ok_or_else(|| format!("the process {id} has ended"))
    }

    /// The ids of all processes of its group.
    pub fn members(&self) -> Result<Vec<String>, String> {
        let of_member = |entry: std::fs::DirEntry| {
            ticks_of(&std::fs::read_to_string(entry.path().join("stat")).ok()?, self.id())?;
            entry.file_name().into_string().ok()
        };
        let entries = std::fs::read_dir("/proc").map_err(|error| format!("/proc: {error}"))?;
        Ok(entries.flatten().filter_map(of_member).collect())
    }

    /// CPU time of each thread of the whole process group.
    pub fn threads(&self) -> Result<Threads, String> {
        let mut all = BTreeMap::new();
        for member in self.members()? {
            all.append(&mut threads_of(&member)?);
        }
        Ok(Threads(all))
    }

    /// Memory of the whole process group that is in RAM, in bytes, without that of files. A page
    /// that its processes share counts once.
    pub fn pss_bytes(&self) -> Result<u64, String> {
        let sum =
            self.members()?.iter().filter_map(|id| own_bytes(id)).reduce(|sum, one| sum + one);
        sum.ok_or_else(|| format!("/proc does not tell the memory of {}", self.name))
    }

    /// Memory of the process that is in RAM, in bytes.
    pub fn rss_bytes(&self) -> Result<u64, String> {
        let file = format!("/proc/{}/status", self.child.id());
        let status = std::fs::read_to_string(&file).map_err(|error| format!("{file}: {error}"))?;
        rss_of(&status).ok_or_else(|| format!("{file} has no VmRSS"))
    }
}

/// CPU time of a process's threads that live, in nanoseconds; `self` is this process.
pub fn cpu_ns(process: &str) -> Result<u64, String> {
    Ok(threads_of(process)?.values().sum())
}

/// Memory of a process that is in RAM, without that of files, and with its part of shared pages.
pub fn own_bytes(process: &str) -> Option<u64> {
    let sums = std::fs::read_to_string(format!("/proc/{process}/smaps_rollup")).ok()?;
    Some(bytes_of(&sums, "Pss_Anon:")? + bytes_of(&sums, "Pss_Shmem:")?)
}

fn threads_of(process: &str) -> Result<BTreeMap<String, u64>, String> {
    let folder = format!("/proc/{process}/task");
    let threads = std::fs::read_dir(&folder).map_err(|error| format!("{folder}: {error}"))?;
    let mut all = BTreeMap::new();
    for thread in threads.flatten() {
        // A thread may end while we read.
        let Ok(text) = std::fs::read_to_string(thread.path().join("schedstat")) else { continue };
        let on_cpu = text.split(' ').next().and_then(|number| number.parse::<u64>().ok());
        let on_cpu = on_cpu.ok_or_else(|| format!("{folder}: a schedstat without numbers"))?;
        all.insert(thread.file_name().to_string_lossy().into_owned(), on_cpu);
    }
    Ok(all)
}

fn rss_of(status: &str) -> Option<u64> {
    bytes_of(status, "VmRSS:")
}

fn bytes_of(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    let kib: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kib * 1024)
}

impl Drop for Server {
    fn drop(&mut self) {
        let group = Pid::from_raw(self.id().cast_signed());
        // The second signal also ends the forks that outlive the first process.
        for signal in [Signal::SIGTERM, Signal::SIGKILL] {
            // A group that is gone already is what is wanted.
            let _ = killpg(group, signal);
            let deadline = Instant::now() + Duration::from_secs(3);
            while self.is_alive() && Instant::now() < deadline {
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        let _ = reaper::forget(self.id());
    }
}

/// `utime + stime` of a process of the group; fields are counted after the name, which may hold
/// spaces.
fn ticks_of(stat: &str, group: u32) -> Option<u64> {
    let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
    if fields.get(2)?.parse::<u32>().ok()? != group {
        return None;
    }
    let number = |index: usize| fields.get(index)?.parse::<u64>().ok();
    Some(number(11)? + number(12)?)
}

fn ticks_per_second() -> Result<f64, String> {
    let mut command = Command::new("getconf");
    command.arg("CLK_TCK");
    let text = run::capture(command)?;
    text.trim().parse().map_err(|error| format!("getconf CLK_TCK: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resident_memory_is_read() {
        assert_eq!(rss_of("Name:\tx\nVmRSS:\t    12 kB\nThreads:\t1\n"), Some(12 * 1024));
        assert_eq!(rss_of("Name:\tx\n"), None);
    }

    #[test]
    fn a_thread_that_lives_has_used_the_cpu() {
        assert!(cpu_ns("self").is_ok_and(|used| used > 0));
    }

    #[test]
    fn ticks_are_read_behind_any_name() {
        let stat = "77 (a b) c) S 1 77 77 0 -1 4194560 100 0 0 0 12 30 0 0 20 0 1 0 5 6 7";
        assert_eq!(ticks_of(stat, 77), Some(42));
        assert_eq!(ticks_of(stat, 78), None);
        assert_eq!(ticks_of("", 1), None);
    }
}

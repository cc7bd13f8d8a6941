//! What Linux says of this process and its machine: CPU time, memory and files. What cannot be read
//! is 0.

use std::fs;
use std::hash::{Hash, Hasher};
use std::time::Duration;

use nix::sys::resource::{Resource, UsageWho, getrlimit, getrusage, setrlimit};
use nix::sys::time::TimeValLike;

/// The numbers of this moment, for a status.
pub fn status() -> Option<admin_api::Process> {
    Some(admin_api::Process {
        cpu_seconds: cpu_time()?.as_secs_f64(),
        resident_bytes: resident_bytes(),
        open_files: open_files(),
        files_max: getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(soft, _)| soft),
    })
}

/// Raises the limit of open files as far as a process may, and returns it.
pub fn raise_files_max() -> std::io::Result<usize> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    let files = setrlimit(Resource::RLIMIT_NOFILE, hard, hard).map_or(soft, |()| hard);
    Ok(usize::try_from(files).unwrap_or(usize::MAX))
}

/// Of all threads, in user and kernel mode.
pub fn cpu_time() -> Option<Duration> {
    let usage = getrusage(UsageWho::RUSAGE_SELF).ok()?;
    let us = usage.user_time().num_microseconds() + usage.system_time().num_microseconds();
    u64::try_from(us).ok().map(Duration::from_micros)
}

/// The CPU time of the thread that has used most.
pub fn busiest_thread_time() -> Option<Duration> {
    let of = |task: fs::DirEntry| {
        fs::read_to_string(task.path().join("schedstat")).ok()?.split(' ').next()?.parse().ok()
    };
    fs::read_dir("/proc/self/task").ok()?.flatten().filter_map(of).max().map(Duration::from_nanos)
}

/// The resident set of this process.
pub fn resident_bytes() -> u64 {
    bytes_of(&text("/proc/self/status"), "VmRSS:").unwrap_or(0)
}

fn open_files() -> u64 {
    // Since Linux 6.2 the size of the folder is their number, which spares a walk over all of them.
    match fs::metadata("/proc/self/fd").map_or(0, |folder| folder.len()) {
        // The walk has the folder open itself.
        0 => fs::read_dir("/proc/self/fd").map_or(0, |files| files.skip(1).count() as u64),
        files => files,
    }
}

/// What does not change while the process runs.
#[derive(Clone, Copy, Debug)]
pub struct Machine {
    /// Equal for the processes of one machine, or of one container.
    pub id: u64,
    /// Those that this process may use.
    pub cores: u64,
    /// The lowest bound of its control group and of the groups above it.
    memory_max: Option<u64>,
}

impl Machine {
    /// Reads the figures from `/proc`.
    pub fn read() -> Self {
        let mut id = siphasher::sip::SipHasher24::new();
        ["/proc/sys/kernel/random/boot_id", "/proc/sys/kernel/hostname"].map(text).hash(&mut id);
        let groups = text("/proc/self/cgroup");
        let group = groups.lines().find_map(|line| line.strip_prefix("0::")).unwrap_or("/");
        let bounds = std::path::Path::new(group).ancestors().filter_map(|group| {
            text(&format!("/sys/fs/cgroup{}/memory.max", group.display())).trim().parse().ok()
        });
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
        Self { id: id.finish(), cores, memory_max: bounds.min() }
    }

    /// The memory that a process of this size could still get.
    pub fn free_bytes(&self, resident_bytes: u64) -> u64 {
        let free = bytes_of(&text("/proc/meminfo"), "MemAvailable:").unwrap_or(0);
        self.memory_max.map_or(free, |max| free.min(max.saturating_sub(resident_bytes)))
    }
}

fn text(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// The value of a line like `VmRSS:    1234 kB`.
fn bytes_of(text: &str, name: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    value.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

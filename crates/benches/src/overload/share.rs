//! A part of one core for the servers of a bench: a control group of its own, of version 1 or 2.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Far shorter than any time that is measured, so that the server is slow and does not stutter.
const PERIOD_US: u32 = 10_000;
const PREFIX: &str = "rehome-bench-";

/// The group. It is removed when this is dropped.
pub(super) struct Share(PathBuf);

impl Share {
    pub(super) fn new(percent: u32) -> Result<Self, String> {
        Self::make(percent, 0, false)
    }

    /// A second group, beside that of [`Self::new`].
    pub(super) fn for_host(percent: u32) -> Result<Self, String> {
        Self::make(percent, 1, false)
    }

    /// One of several groups among which the threads of a process are divided.
    pub(super) fn for_thread(percent: u32, nth: usize) -> Result<Self, String> {
        Self::make(percent, nth, true)
    }

    /// Moves one thread here.
    pub(super) fn take(&self, thread: &str) -> Result<(), String> {
        let file = Some(self.0.join("tasks")).filter(|it| it.exists());
        let file = file.unwrap_or_else(|| self.0.join("cgroup.threads"));
        std::fs::write(&file, thread).map_err(|error| format!("{}: {error}", file.display()))
    }

    /// Moves a process here, with all its threads.
    pub(super) fn take_process(&self, process: &str) -> Result<(), String> {
        let file = self.0.join("cgroup.procs");
        std::fs::write(&file, process).map_err(|error| format!("{}: {error}", file.display()))
    }

    fn make(percent: u32, nth: usize, is_threaded: bool) -> Result<Self, String> {
        let (quota, all) = (PERIOD_US * percent / 100, Path::new("/sys/fs/cgroup"));
        let (parent, settings) = match all.join("cgroup.controllers").exists() {
            true => {
                let kind = is_threaded.then(|| ("cgroup.type", "threaded".to_owned()));
                (
                    all.to_owned(),
                    kind.into_iter().chain([("cpu.max", format!("{quota} {PERIOD_US}"))]).collect(),
                )
            }
            false => {
                let files = [("cpu.cfs_period_us", PERIOD_US), ("cpu.cfs_quota_us", quota)];
                (all.join("cpu"), files.map(|(file, us)| (file, us.to_string())).to_vec())
            }
        };
        remove_left_over(&parent);
        let group = parent.join(format!("{PREFIX}{}-{nth}", std::process::id()));
        let failed = |path: &Path, error: std::io::Error| {
            format!(
                "{}: {error}\nThis bench limits its servers by a control group. It needs root \
                 (`sudo -E cargo xtask bench overload`), and the controller `cpu`.",
                path.display()
            )
        };
        std::fs::create_dir(&group).map_err(|error| failed(&group, error))?;
        let share = Self(group);
        for (file, value) in settings {
            let file = share.0.join(file);
            std::fs::write(&file, value).map_err(|error| failed(&file, error))?;
        }
        Ok(share)
    }

    /// A command that enters the group, and then becomes `program`.
    pub(super) fn command(&self, program: &Path) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", "echo $$ > \"$0\" && exec \"$@\""]);
        command.arg(self.0.join("cgroup.procs")).arg(program);
        command
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        // The workers of a server may end a moment after their first process.
        for _ in 0..100 {
            if std::fs::remove_dir(&self.0).is_ok() {
                return;
            }
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        eprintln!("{} is left; the next run removes it", self.0.display());
    }
}

/// Removes the groups of runs that were interrupted.
fn remove_left_over(parent: &Path) {
    for group in std::fs::read_dir(parent).into_iter().flatten().flatten() {
        let name = group.file_name();
        let owner = name
            .to_str()
            .and_then(|name| name.strip_prefix(PREFIX)?.split('-').next()?.parse::<u32>().ok());
        if owner.is_some_and(|id| !Path::new(&format!("/proc/{id}")).exists()) {
            // The kernel keeps one that still has a process.
            let _ = std::fs::remove_dir(group.path());
        }
    }
}

//! Ends what a bench has started, however the bench itself ends: also by SIGKILL, after which none
//! of its own code runs.
//!
//! The reaper is a shell in a process group of its own, so Ctrl-C does not reach it. It reads from
//! a pipe that only this process writes to, and the kernel closes that pipe when this process ends.
//! It removes no files.

use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::{LazyLock, Mutex, PoisonError};

/// Each line lists the process groups of all servers. At the end of its input the shell kills those
/// of the last line, and then its own group.
const SCRIPT: &str = r#"trap '' HUP INT TERM
groups=
while read -r line; do groups=$line; done
for group in $groups; do kill -s KILL -- "-$group"; done
kill -s KILL 0"#;

static REAPER: LazyLock<Result<Mutex<Reaper>, String>> = LazyLock::new(start);

struct Reaper {
    shell: Child,
    groups: BTreeSet<u32>,
}

fn start() -> Result<Mutex<Reaper>, String> {
    let mut command = Command::new("sh");
    command.args(["-c", SCRIPT]).process_group(0);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let shell = command.spawn().map_err(|error| format!("sh did not start: {error}"))?;
    Ok(Mutex::new(Reaper { shell, groups: BTreeSet::new() }))
}

/// The reaper's own process group, which is killed last. The first call starts the reaper.
pub(super) fn group() -> Result<i32, String> {
    Ok(REAPER.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner).shell.id().cast_signed())
}

/// Has this process group killed at the end.
pub(super) fn watch(group: u32) -> Result<(), String> {
    tell(|groups| groups.insert(group))
}

/// Takes [`watch`] back, because the id of a group that has ended may be given to a stranger.
pub(super) fn forget(group: u32) -> Result<(), String> {
    tell(|groups| groups.remove(&group))
}

fn tell(change: impl FnOnce(&mut BTreeSet<u32>) -> bool) -> Result<(), String> {
    let mut reaper = REAPER.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner);
    change(&mut reaper.groups);
    let groups: Vec<String> = reaper.groups.iter().map(u32::to_string).collect();
    let pipe = reaper.shell.stdin.as_mut().expect("it is piped");
    pipe.write_all((groups.join(" ") + "\n").as_bytes())
        .map_err(|error| format!("the shell that ends the servers of a bench is gone: {error}"))
}

#[cfg(test)]
mod tests;

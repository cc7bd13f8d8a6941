//! Work that takes only the processor time which other tests leave.
//!
//! Linux takes the processor from a thread of `SCHED_IDLE` as soon as another thread wakes. A nice
//! value does not do that.

use std::process::Command;

use nix::sched::{CpuSet, sched_getaffinity};
use nix::unistd::{Pid, gettid};

use crate::run;

/// Whether idle work costs the others nothing. Under a container's CPU quota it would use up their
/// share.
pub(super) fn is_free() -> bool {
    let Ok(cpus) = sched_getaffinity(Pid::from_raw(0)) else { return false };
    let cpus = (0..CpuSet::count()).filter(|cpu| cpus.is_set(*cpu) == Ok(true)).count();
    std::thread::available_parallelism().is_ok_and(|granted| granted.get() == cpus)
        && std::thread::spawn(enter).join().is_ok_and(|entered| entered.is_ok())
}

/// Gives this thread, and all that it starts, the idle priority for good.
pub(super) fn enter() -> Result<(), String> {
    let mut command = Command::new("chrt");
    command.args(["--idle", "--pid", "0"]).arg(gettid().to_string());
    run::capture(command).map(drop)
}

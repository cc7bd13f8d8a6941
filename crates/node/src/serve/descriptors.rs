//! Enlarges the table of file descriptors before the process serves.
//!
//! Linux doubles that table when it is full. In a process with threads it then waits until every
//! processor has passed a quiescent state, which takes tens of milliseconds, and far longer on a
//! busy machine. A takeover opens many sockets, and must not stand still for that.

use nix::fcntl::{FcntlArg, fcntl};

/// A table of this size takes half a MiB of the kernel's memory.
const RESERVED: usize = 65_536;

/// The table never shrinks, so one descriptor with a high number is opened and closed.
pub(super) fn reserve() -> std::io::Result<()> {
    let allowed = node_base::usage::raise_files_max()?;
    let highest = allowed.min(RESERVED) as i32 - 1;
    let descriptor = fcntl(std::io::stderr(), FcntlArg::F_DUPFD_CLOEXEC(highest))?;
    Ok(nix::unistd::close(descriptor)?)
}

//! Release 0.5 marks the last start that has read the log of the persistent records, because
//! release 0.4 changes their tables and passes the log over.

use std::io;

use super::Folder;
use crate::lasting::{KEPT_AT, LOG};

pub(super) const LOG_KEPT_AT: &str = "lasting.log-start";

/// Removes the mark. If release 0.4 has run since, the log would undo its changes, and is emptied.
pub(super) fn convert(folder: &mut Folder) -> io::Result<()> {
    let Some(log_kept_at) = folder.number(LOG_KEPT_AT)? else { return Ok(()) };
    let is_outdated = folder.number(KEPT_AT)?.is_some_and(|kept_at| log_kept_at < kept_at);
    if is_outdated && folder.read(LOG)?.is_some_and(|log| !log.is_empty()) {
        folder.replace(LOG, b"")?;
    }
    folder.remove(LOG_KEPT_AT)
}

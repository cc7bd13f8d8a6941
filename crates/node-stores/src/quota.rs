//! Recognises that a disk quota is used up.
//!
//! SQLite reports a full disk as such, but a used-up quota as a disk that fails. So after such an
//! error, a small file is written beside that of SQLite to find out which of the two it is.

use std::fs;
use std::io::{self, Write as _};
use std::path::Path;

use rusqlite::ffi::SQLITE_IOERR_WRITE;

/// More than is left where a page could not be written.
const PROBE_BYTES: usize = 64 << 10;

/// What a write beside `file` meets, if `error` is of a write and that is a lack of room. Nothing
/// was written then, and the file is as good as it was.
pub(crate) fn lack_of_room(error: &rusqlite::Error, file: &Path) -> Option<io::Error> {
    let rusqlite::Error::SqliteFailure(failure, _) = error else { return None };
    if failure.extended_code != SQLITE_IOERR_WRITE {
        return None;
    }
    let probe = file.with_extension("probe");
    let write = || -> io::Result<()> {
        let mut file = node_base::files::private::create(&probe)?;
        file.write_all(&[0; PROBE_BYTES])?;
        file.sync_data()
    };
    let outcome = write();
    // Where it was not made, there is nothing to be removed.
    drop(fs::remove_file(&probe));
    let is_lack = |error: &io::Error| {
        matches!(error.kind(), io::ErrorKind::QuotaExceeded | io::ErrorKind::StorageFull)
    };
    outcome.err().filter(is_lack)
}

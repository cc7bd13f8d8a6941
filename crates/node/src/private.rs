//! Makes files and folders that only the server's user can read, whatever its umask is. They hold
//! phone numbers, recordings and the state of calls. What exists keeps its mode.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

/// Like [`File::options`].
pub(crate) fn options() -> OpenOptions {
    let mut options = File::options();
    options.mode(0o600);
    options
}

/// Like [`File::create`].
pub(crate) fn create(path: &Path) -> io::Result<File> {
    options().write(true).create(true).truncate(true).open(path)
}

/// Makes a folder, and those above it that are missing.
pub(crate) fn create_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Like [`rusqlite::Connection::open`]. SQLite gives its journals the mode of the database.
pub(crate) fn open_sqlite(path: &Path) -> rusqlite::Result<rusqlite::Connection> {
    // If the file cannot be made, SQLite meets the same error and reports it in its own terms.
    drop(options().write(true).create_new(true).open(path));
    rusqlite::Connection::open(path)
}

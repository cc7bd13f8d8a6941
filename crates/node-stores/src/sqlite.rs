//! Opens SQLite files that only the server's user can read.

use std::path::Path;

use node_base::files::private::options;

/// Like [`rusqlite::Connection::open`]. SQLite gives its journals the mode of the database.
pub(crate) fn open(path: &Path) -> rusqlite::Result<rusqlite::Connection> {
    // If the file cannot be made, SQLite meets the same error and reports it in its own terms.
    drop(options().write(true).create_new(true).open(path));
    rusqlite::Connection::open(path)
}

//! Opens and copies SQLite files that only the server's user can read.

use std::path::Path;

use node_base::files::private::options;

/// Like [`rusqlite::Connection::open`]. SQLite gives its journals the mode of the database.
pub(crate) fn open(path: &Path) -> rusqlite::Result<rusqlite::Connection> {
    // If the file cannot be made, SQLite meets the same error and reports it in its own terms.
    drop(options().write(true).create_new(true).open(path));
    rusqlite::Connection::open(path)
}

/// Writes one state of a database into a new file, while its owner goes on changing it.
pub fn copy(from: &Path, to: &Path) -> Result<(), String> {
    let failed = |error: rusqlite::Error| format!("{}: {error}", from.display());
    let target = to.to_str().ok_or_else(|| format!("{} is no name in UTF-8", to.display()))?;
    node_base::files::private::create(to).map_err(|error| format!("{target}: {error}"))?;
    let source = open_to_read(from).map_err(failed)?;
    source.execute("VACUUM INTO ?", [target]).map(drop).map_err(failed)
}

/// Opens a database that exists, and that another process may be writing.
pub(crate) fn open_to_read(path: &Path) -> rusqlite::Result<rusqlite::Connection> {
    // A connection that may not write would leave the journals behind if it is the last one.
    let flags = rusqlite::OpenFlags::SQLITE_OPEN_READ_WRITE;
    let connection = rusqlite::Connection::open_with_flags(path, flags)?;
    connection.busy_timeout(std::time::Duration::from_secs(30))?;
    Ok(connection)
}

//! Brings a data folder of any earlier release to the format of this one.
//!
//! The file `format` has the one number of the folder's format. A folder without it is new, or was
//! written by release 0.5 or an earlier one. Release 0.5 can still read a converted folder, and
//! then writes its own forms again. So each step looks for its input at every start, and changes
//! nothing if there is none.
//!
//! A step first copies each file that it replaces into `migrated`, and then changes one file at a
//! time, atomically. After a crash at any point, the next start completes the work.

mod lasting_log;
mod start_file;

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs, io};

use node_base::files::{atomic, private};

use crate::start_count;

/// The format that this release writes.
const FORMAT: u32 = 1;
const FORMAT_FILE: &str = "format";
/// The folder with the copies of replaced files.
const COPIES: &str = "migrated";
const COPIES_KEPT_FOR: Duration = Duration::from_hours(30 * 24);

/// Why a data folder cannot be used.
#[derive(Debug)]
pub enum MigrateError {
    /// A later release has converted the folder to this format.
    NewerFormat(u32),
    /// A file cannot be read or written.
    Io(io::Error),
}

impl fmt::Display for MigrateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NewerFormat(format) => write!(
                f,
                "a later release has converted it to format {format}, and this one reads up to \
                 {FORMAT}: run that release, or restore a backup"
            ),
            Self::Io(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for MigrateError {}

impl From<io::Error> for MigrateError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// Converts a data folder. It must run before anything else reads the folder.
pub fn data_folder(data_dir: &Path) -> Result<(), MigrateError> {
    run(&mut Folder { path: data_dir.into(), changes_left: usize::MAX })
}

/// Whether an earlier release has used this folder, and this one has not converted it yet.
#[must_use]
pub fn is_pending(data_dir: &Path) -> bool {
    data_dir.join(start_count::FILE).exists() && !data_dir.join(FORMAT_FILE).exists()
}

/// Whether an earlier release has used this folder. That is known for as long as the copies stay.
pub(crate) fn is_from_earlier_release(data_dir: &Path) -> bool {
    is_pending(data_dir) || data_dir.join(COPIES).exists()
}

fn run(folder: &mut Folder) -> Result<(), MigrateError> {
    if !folder.path.is_dir() {
        return Ok(());
    }
    let format = folder.number(FORMAT_FILE)?;
    if let Some(newer) = format.filter(|format| *format > u64::from(FORMAT)) {
        return Err(MigrateError::NewerFormat(newer.try_into().unwrap_or(u32::MAX)));
    }
    folder.remove_old_copies()?;
    start_file::convert(folder)?;
    lasting_log::convert(folder)?;
    if format.is_none() {
        folder.write(FORMAT_FILE, format!("{FORMAT}\n").as_bytes())?;
    }
    Ok(())
}

/// The files of a data folder, as a step may change them.
struct Folder {
    path: PathBuf,
    /// How many further changes of files succeed. Tests lower it to stop at each point.
    changes_left: usize,
}

impl Folder {
    /// The content of a file; `None` if there is no such file.
    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        match fs::read(self.path.join(name)) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The number that a file holds; `None` if the file is absent or holds something else.
    fn number(&self, name: &str) -> io::Result<Option<u64>> {
        let bytes = self.read(name)?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&bytes).trim().parse().ok())
    }

    fn replace(&mut self, name: &str, content: &[u8]) -> io::Result<()> {
        self.keep_copy(name)?;
        self.write(name, content)
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.keep_copy(name)?;
        self.count_change()?;
        fs::remove_file(self.path.join(name))
    }

    fn keep_copy(&mut self, name: &str) -> io::Result<()> {
        let Some(content) = self.read(name)? else { return Ok(()) };
        private::create_folder(&self.path.join(COPIES))?;
        self.write(&format!("{COPIES}/{name}"), &content)
    }

    fn write(&mut self, name: &str, content: &[u8]) -> io::Result<()> {
        self.count_change()?;
        atomic::write(&self.path.join(name), content)
    }

    fn count_change(&mut self) -> io::Result<()> {
        self.changes_left = self.changes_left.checked_sub(1).ok_or(io::ErrorKind::Interrupted)?;
        Ok(())
    }

    fn remove_old_copies(&self) -> io::Result<()> {
        let copies = self.path.join(COPIES);
        let Ok(changed_at) = copies.metadata().and_then(|it| it.modified()) else { return Ok(()) };
        if changed_at.elapsed().is_ok_and(|age| age > COPIES_KEPT_FOR) {
            fs::remove_dir_all(copies)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;

//! Makes files and folders that only the server's user can read, whatever its umask is. They hold
//! phone numbers, recordings and the state of calls. What exists keeps its mode.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::Path;

/// Like [`File::options`].
pub fn options() -> OpenOptions {
    let mut options = File::options();
    options.mode(0o600);
    options
}

/// Like [`File::create`].
pub fn create(path: &Path) -> io::Result<File> {
    options().write(true).create(true).truncate(true).open(path)
}

/// Makes a folder, and those above it that are missing.
pub fn create_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Makes a new file that only its owner can read. If root makes it, it goes to the owner of its
/// folder, who is most likely the one that the server runs as.
pub fn create_for_owner(path: &Path) -> io::Result<File> {
    let file = options().write(true).create_new(true).open(path)?;
    give_to_owner_of_folder(&file, path)?;
    Ok(file)
}

pub(super) fn give_to_owner_of_folder(file: &File, path: &Path) -> io::Result<()> {
    if let Some(Ok(folder)) = std::path::absolute(path)?.parent().map(Path::metadata) {
        drop(fchown(file, Some(folder.uid()), None));
    }
    Ok(())
}

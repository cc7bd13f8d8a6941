//! Replaces a file atomically: a reader, and a start after a loss of power, find the old content or
//! the new one, whole. A draft is written and synced, then renamed, and then the folder is synced.

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use super::private;

/// Replaces or makes a file that only the server's user can read.
pub fn write(path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    let draft = Draft::beside(path);
    draft.stage(|file| file.write_all(content.as_ref()))?;
    draft.commit()
}

/// Replaces or makes a file that operators edit too, and keeps its owner and its group's rights.
/// Says whether everybody could read it before.
pub fn write_keeping_owner(path: &Path, text: &str) -> io::Result<bool> {
    let (draft, old) = (Draft::beside(path), path.metadata().ok());
    let was_public = old.as_ref().is_some_and(|old| old.mode() & 0o007 != 0);
    draft.stage(|file| {
        match &old {
            Some(old) => {
                fchown(&*file, Some(old.uid()), Some(old.gid()))?;
                // A mode such as 0640 was chosen on purpose: the server reads through its group.
                let mode = if was_public { 0o600 } else { old.mode() & 0o660 };
                file.set_permissions(Permissions::from_mode(mode))?;
            }
            None => private::give_to_owner_of_folder(file, path)?,
        }
        file.write_all(text.as_bytes())
    })?;
    draft.commit().map(|()| was_public)
}

/// Makes the name of `path`, or its removal, durable.
pub fn sync_folder_of(path: &Path) -> io::Result<()> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    File::open(folder.unwrap_or(Path::new(".")))?.sync_all()
}

/// The steps of [`write()`], for a writer that has work to do between them. A file has one writer
/// at a time.
pub struct Draft<'a> {
    path: PathBuf,
    target: &'a Path,
}

impl<'a> Draft<'a> {
    /// A draft in the folder of its target.
    #[must_use]
    pub fn beside(target: &'a Path) -> Self {
        Self::at(target.with_added_extension("rehome-new"), target)
    }

    /// A draft anywhere in the file system of its target.
    #[must_use]
    pub fn at(path: PathBuf, target: &'a Path) -> Self {
        Self { path, target }
    }

    /// Lets `fill` write the draft, and syncs it. After an error no draft is left.
    pub fn stage(&self, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<File> {
        // A writer that was killed may have left a draft, with another owner or mode.
        self.discard();
        let mut file = private::options().write(true).create_new(true).open(&self.path)?;
        fill(&mut file).and_then(|()| file.sync_all()).inspect_err(|_| self.discard())?;
        Ok(file)
    }

    /// Puts the draft in the place of its target, durably.
    pub fn commit(&self) -> io::Result<()> {
        self.rename()?;
        sync_folder_of(self.target)
    }

    /// Like [`Self::commit`], but waits for no disk: a loss of power may bring the old file back.
    pub fn rename(&self) -> io::Result<()> {
        fs::rename(&self.path, self.target).inspect_err(|_| self.discard())
    }

    /// Removes the draft. One that cannot be removed is never read.
    pub fn discard(&self) {
        drop(fs::remove_file(&self.path));
    }
}

#[cfg(test)]
mod tests;

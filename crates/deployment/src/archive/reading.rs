//! Checks an archive, and takes entries out of it. No entry replaces a file that exists.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, Read, Seek as _};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use cli::progress::Progress;
use nix::unistd::{Group, User};
use ring::digest::{Context, SHA256};

use super::{FORMAT, HEAD, Head, hex};
use crate::{About as _, Outcome, attachments};

const BLOCK_BYTES: u64 = 512;
/// The sum has a header and a block, and two empty blocks end the archive.
const TAIL_BYTES: u64 = 4 * BLOCK_BYTES;
const MIB: usize = 1 << 20;

/// An archive that is whole.
pub(crate) struct Archive {
    file: File,
    pub(crate) path: PathBuf,
    pub(crate) head: Head,
}

pub(crate) struct Entry<'a>(tar::Entry<'a, &'a File>);

impl Archive {
    /// Whether a file begins as an archive does.
    pub(crate) fn is_one(path: &Path) -> bool {
        let mut name = [0; HEAD.len()];
        // Reading from a pipe would take away what an export needs.
        path.is_file()
            && File::open(path).and_then(|mut file| file.read_exact(&mut name)).is_ok()
            && name == HEAD.as_bytes()
    }

    /// Reads all of it once, and refuses it if a single bit differs from what was written.
    pub(crate) fn open(path: &Path, progress: &mut Progress) -> Outcome<Self> {
        let name = path.display();
        let file = File::open(path).about(&name)?;
        progress.begin("checking the archive");
        if !is_whole(&file, progress).about(&name)? {
            return Err(format!(
                "{name} is cut short or damaged\n  remedy: copy it again, or take another backup"
            ));
        }
        let head = read_head(&file).about(&name)?;
        if head["rehome_backup"] != FORMAT {
            return Err(format!("{name} is of a newer release of Rehome: {}", head["release"]));
        }
        let head = serde_json::from_value(head).about(&name)?;
        Ok(Self { file, path: std::path::absolute(path).about(&name)?, head })
    }

    /// Gives `take` each entry whose name begins with `prefix`, with the rest of that name.
    pub(crate) fn for_each(
        &self,
        prefix: &str,
        progress: &Progress,
        mut take: impl FnMut(&Path, &mut Entry<'_>) -> Outcome,
    ) -> Outcome {
        let name = self.path.display();
        let length = self.file.metadata().about(&name)?.len();
        (&self.file).rewind().about(&name)?;
        let mut tar = tar::Archive::new(&self.file);
        for entry in tar.entries_with_seek().about(&name)? {
            let entry = entry.about(&name)?;
            let path = entry.path().about(&name)?.into_owned();
            let Ok(rest) = path.strip_prefix(prefix) else { continue };
            attachments::check_path(&path.to_string_lossy())
                .map_err(|_| format!("{name}: {} leads out of its folder", path.display()))?;
            progress.count(entry.raw_file_position() as usize / MIB, length as usize / MIB);
            take(rest, &mut Entry(entry))?;
        }
        Ok(())
    }
}

fn is_whole(mut file: &File, progress: &Progress) -> io::Result<bool> {
    let Some(length) = file.metadata()?.len().checked_sub(TAIL_BYTES) else { return Ok(false) };
    let mut sum = Context::new(&SHA256);
    let mut buffer = vec![0; MIB];
    let mut done = 0;
    while done < length as usize {
        let part = &mut buffer[..MIB.min(length as usize - done)];
        file.read_exact(part)?;
        sum.update(part);
        done += part.len();
        progress.count(done / MIB, length as usize / MIB);
    }
    let mut tail = [0; TAIL_BYTES as usize];
    file.read_exact_at(&mut tail, length)?;
    let (header, rest) = tail.split_at(BLOCK_BYTES as usize);
    let mut expected = format!("{}\n", hex(sum.finish().as_ref())).into_bytes();
    expected.resize(rest.len(), 0);
    // A reader of entries checks this header last, when it has changed things already.
    let header = tar::Header::from_byte_slice(header);
    let mut sound = header.clone();
    sound.set_cksum();
    Ok(rest == expected && sound.as_bytes() == header.as_bytes())
}

fn read_head(mut file: &File) -> io::Result<serde_json::Value> {
    file.rewind()?;
    let mut tar = tar::Archive::new(file);
    let first = tar.entries()?.next().ok_or(io::ErrorKind::InvalidData)??;
    Ok(serde_json::from_reader(io::BufReader::new(first))?)
}

impl Entry<'_> {
    pub(crate) fn bytes(&mut self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.0.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Makes a file of it, which is not synced. Says `false` if `target` exists.
    pub(crate) fn unpack(&mut self, target: &Path) -> io::Result<bool> {
        if target.symlink_metadata().is_ok() {
            return Ok(false);
        }
        self.make_folder(target.parent().unwrap_or(target))?;
        // A restore that breaks off must leave no part of a file, which the next one would keep.
        let draft = target.with_file_name(".restoring");
        drop(fs::remove_file(&draft));
        let mut file =
            node_base::files::private::options().write(true).create_new(true).open(&draft)?;
        io::copy(&mut self.0, &mut file)?;
        file.set_modified(UNIX_EPOCH + Duration::from_secs(self.0.header().mtime()?))?;
        self.hand_over(&draft);
        file.set_permissions(Permissions::from_mode(self.mode()))?;
        fs::rename(draft, target).map(|()| true)
    }

    /// Makes the missing folders of a path, for those who may read the entry.
    pub(crate) fn make_folder(&self, folder: &Path) -> io::Result<()> {
        if folder.is_dir() {
            return Ok(());
        }
        self.make_folder(folder.parent().ok_or(io::ErrorKind::NotFound)?)?;
        let readers = self.mode() & 0o044;
        DirBuilder::new().mode(0o700 | readers | readers >> 2).create(folder)?;
        self.hand_over(folder);
        Ok(())
    }

    /// Gives a file to the account that had the original. Only root can, and only root needs to.
    pub(crate) fn hand_over(&self, path: &Path) {
        let header = self.0.header();
        let user = header.username().ok().flatten().and_then(|name| User::from_name(name).ok()?);
        let group =
            header.groupname().ok().flatten().and_then(|name| Group::from_name(name).ok()?);
        drop(chown(path, user.map(|it| it.uid.as_raw()), group.map(|it| it.gid.as_raw())));
    }

    fn mode(&self) -> u32 {
        self.0.header().mode().unwrap_or(0o600) & 0o777
    }
}

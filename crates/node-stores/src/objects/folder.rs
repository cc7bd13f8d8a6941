//! Objects as plain files below a folder, with an index in memory that is read at the start.
//!
//! The time at which a file was modified is the version of its object. A deletion leaves an empty
//! file in `.deleted`, so that a mirror that missed it does not bring the object back. Later only a
//! hash of its key is [kept](super::forgotten).

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use admin_api::StorageStatus;
use node_base::files::atomic::Draft;
use node_base::files::lock::FileLock;
use serde::{Deserialize, Serialize};

use super::body::Body;
use super::forgotten::{self, Forgotten};
use super::object::{OBJECT_BYTES_MAX, Object, PAGE_MAX, Page, check_key, is_piece};

const DELETED: &str = ".deleted";

/// One state of an object. Where two meet, the greater one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Version {
    pub(super) ms: u64,
    pub(super) is_deleted: bool,
    pub(super) bytes: u64,
}

/// The methods that return an `io::Result` wait for the disk, and only one may run at a time.
pub(super) struct Folder {
    root: PathBuf,
    has_mirror: bool,
    index: Mutex<Index>,
    files_of_forgotten: forgotten::Files,
    _lock: FileLock,
}

#[derive(Default)]
struct Index {
    versions: BTreeMap<String, Version>,
    /// The keys whose versions are deletions.
    deleted: BTreeSet<String>,
    /// The keys whose versions the mirror is not known to have.
    at_risk: BTreeSet<String>,
    bytes: u64,
    bytes_of_pieces: u64,
    forgotten: Forgotten,
}

impl Folder {
    pub(super) fn open(root: &Path, has_mirror: bool, objects_max: u64) -> io::Result<Self> {
        node_base::files::private::create_folder(&root.join(DELETED))?;
        let file = node_base::files::private::create(&root.join(".lock"))?;
        let lock = FileLock::try_take(file).map_err(|error| match error {
            TryLockError::WouldBlock => io::Error::other(
                "another process keeps it: name the `listen` of that one in `storage.servers` here",
            ),
            TryLockError::Error(error) => error,
        })?;
        let files_of_forgotten = forgotten::Files::new(root, objects_max);
        let index = Mutex::new(Index { forgotten: files_of_forgotten.read()?, ..Index::default() });
        let folder = Self { root: root.into(), has_mirror, index, files_of_forgotten, _lock: lock };
        folder.scan(root, "", false)?;
        folder.scan(&root.join(DELETED), "", true)?;
        Ok(folder)
    }

    /// Links, and files that cannot be objects, are left alone.
    fn scan(&self, path: &Path, prefix: &str, is_deleted: bool) -> io::Result<()> {
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let key = if is_deleted { name.replace(',', "/") } else { format!("{prefix}{name}") };
            // The root of a file system has `lost+found`, which only the superuser may read.
            if check_key(&key).is_err() || key == "lost+found" {
                continue;
            }
            let meta = entry.metadata()?;
            if meta.is_dir() {
                self.scan(&entry.path(), &format!("{key}/"), is_deleted)?;
            } else if meta.is_file() && meta.len() <= OBJECT_BYTES_MAX as u64 {
                let since = meta.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
                let ms = u64::try_from(since.as_millis()).unwrap_or_default();
                let found = Version { ms, is_deleted, bytes: meta.len() };
                let other = self.version(&key);
                // A crash in the middle of `write` leaves both the object and its deletion.
                if let Some(other) = other {
                    self.remove(&key, found.min(other))?;
                }
                self.note(&key, other.map_or(found, |other| found.max(other)));
            }
        }
        Ok(())
    }

    /// Returns when the version would survive a loss of power.
    pub(super) fn write(&self, key: &str, version: Version, content: &Body) -> io::Result<()> {
        let path = self.path(key, version);
        let draft = Draft::at(self.root.join(".fresh"), &path);
        draft.stage(|file| {
            content.write_to(file)?;
            file.set_modified(UNIX_EPOCH + Duration::from_millis(version.ms))
        })?;
        node_base::files::private::create_folder(path.parent().unwrap_or(&self.root))?;
        draft.rename()?;
        // Any of the folders above may be new.
        for parent in path.ancestors().skip(1).take_while(|it| it.starts_with(&self.root)) {
            File::open(parent)?.sync_all()?;
        }
        match self.note(key, version) {
            Some(before) if before.is_deleted != version.is_deleted => self.remove(key, before),
            Some(_) | None => Ok(()),
        }
    }

    /// A deletion is read as its version without content.
    pub(super) fn read(&self, key: &str) -> io::Result<Option<(Version, Body)>> {
        let Some(version) = self.version(key) else { return Ok(None) };
        match File::open(self.path(key, version)).and_then(Body::of) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.forget(key);
                Ok(None)
            }
            read => Ok(Some((version, read?))),
        }
    }

    /// Reads an object beside any other work. `None` says nothing, because that work may be
    /// changing the object.
    pub(super) fn peek(&self, key: &str) -> Option<Body> {
        let version = self.version(key).filter(|version| !version.is_deleted)?;
        File::open(self.path(key, version)).and_then(Body::of).ok()
    }

    /// An empty file without a name, which vanishes when it is closed.
    pub(super) fn nameless_file(&self) -> io::Result<File> {
        let path = self.root.join(".arriving");
        let mut options = node_base::files::private::options();
        let file = options.read(true).write(true).create(true).truncate(true).open(&path)?;
        fs::remove_file(path)?;
        Ok(file)
    }

    /// Forgets the deletions from before `ms` that the mirror has.
    pub(super) fn forget_deletions(&self, ms: u64) -> io::Result<()> {
        let old: Vec<_> = {
            let index = self.index();
            let known = index.deleted.difference(&index.at_risk);
            let old = known.filter(|key| index.versions[*key].ms < ms).take(PAGE_MAX);
            old.map(|key| (key.clone(), index.versions[key])).collect()
        };
        // Pieces are many, and one that comes back is swept.
        let lasting = old.iter().filter(|(key, _)| self.has_mirror && !is_piece(key));
        let records: Vec<_> = lasting.map(|(key, it)| (forgotten::hash(key), it.ms)).collect();
        if !records.is_empty() {
            let has_begun_file = self.files_of_forgotten.append(&records)?;
            self.index().forgotten.add(&records, has_begun_file);
        }
        for (key, version) in old {
            self.remove(&key, version)?;
            self.forget(&key);
        }
        Ok(())
    }

    pub(super) fn version(&self, key: &str) -> Option<Version> {
        self.index().versions.get(key).copied()
    }

    /// The last deletion of a key that has no version any more.
    pub(super) fn forgotten_deletion(&self, key: &str) -> Option<Version> {
        let index = self.index();
        if index.versions.contains_key(key) {
            return None;
        }
        let ms = index.forgotten.deleted_ms(key)?;
        Some(Version { ms, is_deleted: true, bytes: 0 })
    }

    pub(super) fn list(&self, prefix: &str, after: &str) -> Page {
        let index = self.index();
        let from = if after < prefix { Bound::Included(prefix) } else { Bound::Excluded(after) };
        let mut found = (index.versions.range::<str, _>((from, Bound::Unbounded)))
            .take_while(|(key, _)| key.starts_with(prefix))
            .filter(|(_, version)| !version.is_deleted)
            .map(|(key, version)| Object {
                key: key.clone(),
                bytes: version.bytes,
                at_risk: index.at_risk.contains(key),
                stored_ms: Some(version.ms),
            });
        let objects = found.by_ref().take(PAGE_MAX).collect();
        Page { objects, has_more: found.next().is_some(), is_full: false }
    }

    /// A page of the versions that the mirror is not known to have.
    pub(super) fn at_risk(&self, after: &str) -> Vec<(String, Version)> {
        let index = self.index();
        let keys = index.at_risk.range::<str, _>((Bound::Excluded(after), Bound::Unbounded));
        keys.take(PAGE_MAX).map(|key| (key.clone(), index.versions[key])).collect()
    }

    /// Notes that the mirror has this version, or a greater one.
    pub(super) fn confirm(&self, key: &str, version: Version) {
        let mut index = self.index();
        if index.versions.get(key) == Some(&version) {
            index.at_risk.remove(key);
        }
    }

    /// Notes that the mirror may have lost anything.
    pub(super) fn doubt_all(&self) {
        let mut index = self.index();
        index.at_risk = index.versions.keys().cloned().collect();
    }

    pub(super) fn bytes_of_pieces(&self) -> u64 {
        self.index().bytes_of_pieces
    }

    /// The figures of a status.
    pub(super) fn status(&self) -> StorageStatus {
        let index = self.index();
        StorageStatus {
            objects: (index.versions.len() - index.deleted.len()) as u64,
            deletions: index.deleted.len() as u64,
            bytes: index.bytes,
            at_risk: index.at_risk.len() as u64,
            ..StorageStatus::default()
        }
    }

    fn path(&self, key: &str, version: Version) -> PathBuf {
        match version.is_deleted {
            true => self.root.join(DELETED).join(key.replace('/', ",")),
            false => self.root.join(key),
        }
    }

    /// Removes a file, and the folders that it leaves empty.
    fn remove(&self, key: &str, version: Version) -> io::Result<()> {
        let path = self.path(key, version);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        for parent in path.ancestors().skip(1) {
            if parent == self.root || fs::remove_dir(parent).is_err() {
                break;
            }
        }
        Ok(())
    }

    /// Gives the version that it replaces.
    fn note(&self, key: &str, version: Version) -> Option<Version> {
        let mut index = self.index();
        let before = index.remove(key);
        index.versions.insert(key.into(), version);
        index.bytes += version.bytes;
        if is_piece(key) {
            index.bytes_of_pieces += version.bytes;
        }
        index.deleted.extend(version.is_deleted.then(|| key.into()));
        index.at_risk.extend(self.has_mirror.then(|| key.into()));
        before
    }

    fn forget(&self, key: &str) {
        self.index().remove(key);
    }

    fn index(&self) -> MutexGuard<'_, Index> {
        self.index.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Index {
    fn remove(&mut self, key: &str) -> Option<Version> {
        self.deleted.remove(key);
        self.at_risk.remove(key);
        let version = self.versions.remove(key)?;
        self.bytes -= version.bytes;
        if is_piece(key) {
            self.bytes_of_pieces -= version.bytes;
        }
        Some(version)
    }
}

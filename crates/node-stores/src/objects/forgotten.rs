//! The deletions that a folder has forgotten, as hashes of their keys with their times.
//!
//! A mirror whose disk has gone back to a snapshot offers deleted objects again, and these records
//! tell them from new ones. They have no names, because a voicemail's name says who has called.

use std::collections::HashMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use siphasher::sip::SipHasher13;

/// When the newer file is full, it takes the place of the older one.
const FILES: [&str; 2] = [".forgotten.older", ".forgotten"];
const RECORD_BYTES: usize = 16;

/// The hash of a key, and the time of its deletion.
pub(super) type Record = (u64, u64);

/// The records of both files, by their hashes.
#[derive(Default)]
pub(super) struct Forgotten([HashMap<u64, u64>; 2]);

/// The files of one folder. Its methods wait for the disk.
pub(super) struct Files {
    paths: [PathBuf; 2],
    records_max: u64,
}

pub(super) fn hash(key: &str) -> u64 {
    SipHasher13::new().hash(key.as_bytes())
}

impl Forgotten {
    /// When a key was last deleted.
    pub(super) fn deleted_ms(&self, key: &str) -> Option<u64> {
        let hash = hash(key);
        self.0.iter().filter_map(|records| records.get(&hash)).max().copied()
    }

    /// Takes what [`Files::append`] has written and answered.
    pub(super) fn add(&mut self, records: &[Record], has_begun_file: bool) {
        if has_begun_file {
            self.0[0] = std::mem::take(&mut self.0[1]);
        }
        self.0[1].extend(records.iter().copied());
    }
}

impl Files {
    /// The newest `records_max` deletions are kept, and at most twice as many.
    pub(super) fn new(root: &Path, records_max: u64) -> Self {
        Self { paths: FILES.map(|name| root.join(name)), records_max }
    }

    pub(super) fn read(&self) -> io::Result<Forgotten> {
        let mut forgotten = Forgotten::default();
        for (path, records) in self.paths.iter().zip(&mut forgotten.0) {
            let bytes = match fs::read(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                bytes => bytes?,
            };
            for record in bytes.as_chunks::<RECORD_BYTES>().0 {
                let record = u128::from_be_bytes(*record);
                records.insert((record >> 64) as u64, record as u64);
            }
        }
        Ok(forgotten)
    }

    /// Stores records durably, and says whether they have begun a new file.
    pub(super) fn append(&self, records: &[Record]) -> io::Result<bool> {
        let [older, newer] = &self.paths;
        let mut stored = newer.metadata().map_or(0, |file| file.len()) / RECORD_BYTES as u64;
        let is_full = stored >= self.records_max;
        if is_full {
            fs::rename(newer, older)?;
            stored = 0;
        }
        let mut bytes = Vec::new();
        for (hash, ms) in records {
            bytes.extend(hash.to_be_bytes());
            bytes.extend(ms.to_be_bytes());
        }
        let file = node_base::files::private::options().write(true).create(true).open(newer)?;
        // This overwrites the half of a record that a loss of power may have left.
        file.write_all_at(&bytes, stored * RECORD_BYTES as u64)?;
        file.sync_all()?;
        node_base::files::atomic::sync_folder_of(newer)?;
        Ok(is_full)
    }
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;

    #[test]
    fn the_newest_deletions_outlast_a_start_and_a_torn_record() {
        let scratch = Scratch::in_memory("storage-forgotten");
        let files = Files::new(scratch.path(), 2);
        scratch.write(FILES[1], "torn");
        let mut running = files.read().unwrap();
        for (ms, key) in (1..).zip(["a", "b", "c", "a", "d"]) {
            let records = [(hash(key), ms)];
            running.add(&records, files.append(&records).unwrap());
        }
        for forgotten in [running, files.read().unwrap()] {
            let times = ["a", "b", "c", "d"].map(|key| forgotten.deleted_ms(key));
            assert_eq!(times, [Some(4), None, Some(3), Some(5)]);
        }
    }
}

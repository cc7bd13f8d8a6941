//! `lasting.sqlite-log`, which takes the writes until they are folded into the tables.
//!
//! The smallest commit of SQLite writes five pages, and most rows are replaced within seconds. Here
//! a write is one compressed *entry*, which usually fits into one block of the disk:
//!
//! ```text
//! checksum (8) | round (4) | length (4) | zstd: written_ms (8), ends_for_ms (8), rows | zeros
//! ```
//! No write touches the block of an earlier entry, so a torn write harms only itself. The file is
//! used again from its start after each fold. The tables count these *rounds* in the commit of the
//! fold, so each entry is folded once.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes};
use vocab::TokenSecret;

use super::row::Row;

const BLOCK: usize = 4_096;
const HEAD: usize = 16;
/// The log is folded when it has so many bytes or rows. The longer it is, the fewer pages of the
/// tables are written for each row, but writes wait while it is folded.
const BYTES_MAX: u64 = 16 << 20;
const ROWS_MAX: usize = 65_536;
/// After the loss of the other site, the log may grow to so many times these bounds for so long. A
/// takeover rewrites every row, some of them twice, and its new calls must not wait for a fold.
const TAKEOVER_FACTOR: usize = 4;
const TAKEOVER_MS: u64 = 60_000;
/// A quiet log is folded after this time.
const AGE_MAX_MS: u64 = 600_000;

/// The rows of one write of the replica, as the log keeps them.
pub(super) struct Entry {
    pub(super) written_ms: i64,
    pub(super) ends_for: Duration,
    pub(super) rows: Vec<Row>,
}

/// Where an entry is in the file.
#[derive(Clone, Copy)]
pub(super) struct Place {
    offset: u64,
    round: i32,
    length: usize,
}

pub(super) struct Log {
    file: File,
    secret: TokenSecret,
    compressor: zstd::bulk::Compressor<'static>,
    round: i32,
    /// The entries of this round, the oldest first.
    places: Vec<Place>,
    next_offset: u64,
    rows: usize,
    first_written_ms: Option<i64>,
    takeover_began_ms: Option<i64>,
    was_damaged: bool,
}

impl Log {
    /// Opens the file, and finds the entries of this round. Round 0 has none.
    pub(super) fn open(path: &Path, secret: TokenSecret, round: i32) -> io::Result<Self> {
        let was_removed = round != 0 && !path.exists();
        let mut options = node_base::files::private::options();
        let file = options.read(true).write(true).create(true).truncate(round == 0).open(path)?;
        // New tables count the rounds from 1 again, so the entries of older ones must stay gone.
        file.sync_all()?;
        node_base::files::atomic::sync_folder_of(path)?;
        let compressor = zstd::bulk::Compressor::new(1)?;
        let mut log = Self {
            file,
            secret,
            compressor,
            round,
            places: Vec::new(),
            next_offset: 0,
            rows: 0,
            first_written_ms: None,
            takeover_began_ms: None,
            was_damaged: was_removed,
        };
        log.find_entries()?;
        Ok(log)
    }

    /// Looks at every block, so that a damaged entry costs none of the later ones.
    fn find_entries(&mut self) -> io::Result<()> {
        let size = self.file.metadata()?.len();
        let mut offset = 0;
        while offset + BLOCK as u64 <= size {
            let mut head = [0; HEAD];
            self.file.read_exact_at(&mut head, offset)?;
            let mut fields = &head[8..];
            let place =
                Place { offset, round: fields.get_i32(), length: fields.get_u32() as usize };
            if place.end() > size || self.read_packed(place)?.is_none() {
                // Each round begins at the first block, so that is never the rest of an old entry.
                self.was_damaged |= offset == 0;
                offset += BLOCK as u64;
                continue;
            }
            if place.round == self.round {
                self.was_damaged |= offset != self.next_offset;
                self.places.push(place);
                self.next_offset = place.end();
            }
            offset = place.end();
        }
        Ok(())
    }

    /// Whether entries were found to be missing when the file was opened.
    pub(super) fn was_damaged(&self) -> bool {
        self.was_damaged
    }

    pub(super) fn round(&self) -> i32 {
        self.round
    }

    pub(super) fn places(&self) -> &[Place] {
        &self.places
    }

    /// Puts the next fold off, because a takeover may begin.
    pub(super) fn expect_takeover(&mut self, now_ms: i64) {
        self.takeover_began_ms = Some(now_ms);
    }

    pub(super) fn is_to_fold(&self, now_ms: i64) -> bool {
        if self.takeover_began_ms.is_some_and(|ms| ms.abs_diff(now_ms) < TAKEOVER_MS) {
            return self.is_longer_than(TAKEOVER_FACTOR);
        }
        let is_old = self.first_written_ms.is_some_and(|ms| ms.abs_diff(now_ms) >= AGE_MAX_MS);
        is_old || self.is_longer_than(1)
    }

    fn is_longer_than(&self, times_the_bounds: usize) -> bool {
        self.next_offset >= BYTES_MAX * times_the_bounds as u64
            || self.rows >= ROWS_MAX * times_the_bounds
    }

    /// The tables have all entries, and have counted the next round.
    pub(super) fn begin_round(&mut self, round: i32) {
        self.round = round;
        self.places.clear();
        self.next_offset = 0;
        self.rows = 0;
        self.first_written_ms = None;
    }

    /// Writes an entry, and has the disk keep it.
    pub(super) fn append(&mut self, entry: &Entry) -> io::Result<()> {
        let mut plain = Vec::new();
        plain.put_i64(entry.written_ms);
        plain.put_u64(entry.ends_for.as_millis() as u64);
        for row in &entry.rows {
            row.encode(&mut plain);
        }
        let packed = self.compressor.compress(&plain)?;
        let place = Place { offset: self.next_offset, round: self.round, length: packed.len() };
        let mut blocks = Vec::new();
        blocks.put_u64(self.checksum(place, &packed));
        blocks.put_i32(place.round);
        blocks.put_u32(u32::try_from(packed.len()).map_err(io::Error::other)?);
        blocks.put_slice(&packed);
        blocks.resize(blocks.len().next_multiple_of(BLOCK), 0);
        self.file.write_all_at(&blocks, place.offset)?;
        self.file.sync_data()?;
        self.places.push(place);
        self.next_offset = place.end();
        self.rows += entry.rows.len();
        self.first_written_ms.get_or_insert(entry.written_ms);
        Ok(())
    }

    /// Reads an entry; `None` if the disk has damaged it since it was written.
    pub(super) fn read(&self, place: Place) -> io::Result<Option<Entry>> {
        let Some(packed) = self.read_packed(place)? else { return Ok(None) };
        let mut plain = Bytes::from(zstd::decode_all(&packed[..])?);
        let written_ms = plain.try_get_i64()?;
        let ends_for = Duration::from_millis(plain.try_get_u64()?);
        let rows = std::iter::from_fn(|| Row::decode(&mut plain)).collect();
        Ok(Some(Entry { written_ms, ends_for, rows }))
    }

    fn read_packed(&self, place: Place) -> io::Result<Option<Vec<u8>>> {
        let mut head = vec![0; HEAD + place.length];
        self.file.read_exact_at(&mut head, place.offset)?;
        let packed = head.split_off(HEAD);
        let is_intact = (&head[..]).get_u64() == self.checksum(place, &packed);
        Ok(is_intact.then_some(packed))
    }

    /// The checksum is keyed, like that of a row.
    fn checksum(&self, place: Place, packed: &[u8]) -> u64 {
        let round = place.round.to_be_bytes();
        self.secret.authenticate(&[b"lasting log", &round, &place.offset.to_be_bytes(), packed])
    }
}

impl Entry {
    /// Ends that were written before this time may be removed.
    pub(super) fn ends_expired_before(&self) -> i64 {
        self.written_ms - self.ends_for.as_millis() as i64
    }
}

impl Place {
    /// The start of the block after the entry.
    fn end(self) -> u64 {
        self.offset + (HEAD + self.length).next_multiple_of(BLOCK) as u64
    }
}

//! The tables of `lasting.sqlite`. A row holds an encoded record, or the stamp of an end.
//!
//! Most writes go to the [`Log`], and reach the tables together with thousands of others.

use std::collections::HashSet;
use std::path::Path;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use replica::disk::Holder;
use replica::{DiskAsk, DiskMessage, Saved};
use rusqlite::{Connection, Result, params};
use tier_protocol::{Record, Tombstone};
use vocab::{CallKey, SiteId, TokenSecret, WallTime};

use super::log::{Entry, Log};
use super::row::{Kind, Row};
use crate::database::row::stamp_of;

/// A fold changes a few bytes in each of many pages, and SQLite writes whole pages. Still smaller
/// ones would split most records. A file keeps the page size with which it was made.
const SET_UP: &str = "
    PRAGMA page_size = 2048;
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    PRAGMA wal_autocheckpoint = 2000;
    PRAGMA journal_size_limit = 16777216;
    BEGIN;
    CREATE TABLE IF NOT EXISTS saved (
        key BLOB NOT NULL UNIQUE, is_end INTEGER NOT NULL, written_ms INTEGER NOT NULL,
        checksum INTEGER NOT NULL, body BLOB NOT NULL);
    CREATE INDEX IF NOT EXISTS ends ON saved (written_ms) WHERE is_end;
    CREATE TABLE IF NOT EXISTS holders (
        site INTEGER PRIMARY KEY, start INTEGER NOT NULL, boot INTEGER NOT NULL);
    COMMIT;";
const READ: &str =
    "SELECT key, is_end, written_ms, checksum, body FROM saved WHERE key > ? ORDER BY key LIMIT ?";
const WRITE: &str = "INSERT INTO saved VALUES (?1, ?2, ?3, ?4, ?5)
    ON CONFLICT (key) DO UPDATE SET is_end = ?2, written_ms = ?3, checksum = ?4, body = ?5";
/// An end gets a new row, because SQLite merges pages only when it deletes from them. In the place
/// of its record, each end would keep a page to itself until it expires.
const WRITE_END: &str = "INSERT OR REPLACE INTO saved VALUES (?1, ?2, ?3, ?4, ?5)";

/// Why a request has failed.
#[derive(Debug)]
pub(super) enum FileError {
    Tables(rusqlite::Error),
    Log(io::Error),
}

impl fmt::Display for FileError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tables(error) => error.fmt(out),
            Self::Log(error) => write!(out, "its log: {error}"),
        }
    }
}

impl From<rusqlite::Error> for FileError {
    fn from(error: rusqlite::Error) -> Self {
        Self::Tables(error)
    }
}

impl From<io::Error> for FileError {
    fn from(error: io::Error) -> Self {
        Self::Log(error)
    }
}

pub(super) struct File {
    connection: Connection,
    log: Log,
    secret: TokenSecret,
    holders: Vec<Holder>,
}

/// A write that goes straight into the tables, in the commit that folds the log.
struct Further<'a> {
    entry: Entry,
    begins_anew: bool,
    holders: &'a [Holder],
}

impl File {
    pub(super) fn open(path: &Path, secret: TokenSecret) -> Result<Self, FileError> {
        let connection = crate::sqlite::open(path)?;
        connection.execute_batch(SET_UP)?;
        let holders = connection
            .prepare("SELECT site, start, boot FROM holders ORDER BY site")?
            .query_map([], |row| {
                let number = |column| row.get(column).map(i64::cast_unsigned);
                Ok((SiteId(row.get(0)?), number(1)?, number(2)?))
            })?
            .collect::<Result<_>>()?;
        let round = connection.pragma_query_value(None, "user_version", |row| row.get(0))?;
        let log = Log::open(&path.with_file_name(super::LOG), secret.clone(), round)?;
        if log.was_damaged() {
            tell_of_damaged_log();
        }
        let mut file = Self { connection, log, secret, holders };
        // After a failed sync, the log may show an entry that the disk does not have.
        file.fold()?;
        Ok(file)
    }

    pub(super) fn carry_out(
        &mut self,
        request: &DiskAsk,
        now: WallTime,
    ) -> Result<DiskMessage, FileError> {
        let now = now.0.cast_signed();
        match request {
            DiskAsk::Read { ask, after, rows_max } => {
                self.fold()?;
                let rows = self.read(*after, *rows_max, now)?;
                Ok(DiskMessage::Page { ask: *ask, holders: self.holders.clone(), rows })
            }
            DiskAsk::Write { ask, begins_anew, holders, ends_for, rows } => {
                let rows = rows.iter().map(Row::of).collect();
                let entry = Entry { written_ms: now, ends_for: *ends_for, rows };
                if holders.is_empty() && !self.holders.is_empty() {
                    self.log.expect_takeover(now);
                }
                if *begins_anew || self.log.round() == 0 || self.log.is_to_fold(now) {
                    self.commit(Some(Further { entry, begins_anew: *begins_anew, holders }))?;
                } else {
                    self.commit_holders(holders)?;
                    self.log.append(&entry)?;
                }
                self.holders.clone_from(holders);
                Ok(DiskMessage::Written { ask: *ask })
            }
        }
    }

    /// Stores new holders without a fold. They change when a takeover begins, and a fold would then
    /// hold up its first writes for rows that it is about to replace.
    fn commit_holders(&self, holders: &[Holder]) -> Result<()> {
        if holders == self.holders {
            return Ok(());
        }
        let all = self.connection.unchecked_transaction()?;
        self.write_holders(holders)?;
        all.commit()
    }

    /// Moves all that the log has into the tables.
    pub(super) fn fold(&mut self) -> Result<(), FileError> {
        if self.log.places().is_empty() {
            return Ok(());
        }
        self.commit(None)
    }

    /// Folds the log, and begins its next round.
    fn commit(&mut self, further: Option<Further<'_>>) -> Result<(), FileError> {
        let all = self.connection.unchecked_transaction()?;
        // The entries are read from the newest on, so only the last change of each key is written.
        let mut written = HashSet::new();
        let mut expired_before = None;
        for place in self.log.places().iter().rev() {
            let Some(entry) = self.log.read(*place)? else {
                tell_of_damaged_log();
                continue;
            };
            expired_before.get_or_insert(entry.ends_expired_before());
            for row in entry.rows.iter().rev() {
                if written.insert(row.key) {
                    self.write(row, entry.written_ms)?;
                }
            }
        }
        if let Some(further) = further {
            expired_before = Some(further.entry.ends_expired_before());
            self.write_further(&further)?;
        }
        all.prepare_cached("DELETE FROM saved WHERE is_end AND written_ms < ?")?
            .execute([expired_before])?;
        let round = self.log.round().checked_add(1).unwrap_or(1);
        all.pragma_update(None, "user_version", round)?;
        all.commit()?;
        self.log.begin_round(round);
        Ok(())
    }

    fn write_further(&self, further: &Further<'_>) -> Result<()> {
        if further.begins_anew {
            self.connection.execute("DELETE FROM saved WHERE NOT is_end", [])?;
        }
        for row in &further.entry.rows {
            self.write(row, further.entry.written_ms)?;
        }
        if further.holders != self.holders {
            self.write_holders(further.holders)?;
        }
        Ok(())
    }

    fn write_holders(&self, holders: &[Holder]) -> Result<()> {
        self.connection.execute("DELETE FROM holders", [])?;
        for (site, start, boot) in holders {
            let values = params![site.0, start.cast_signed(), boot.cast_signed()];
            self.connection.execute("INSERT INTO holders VALUES (?, ?, ?)", values)?;
        }
        Ok(())
    }

    fn write(&self, row: &Row, written_ms: i64) -> Result<()> {
        if row.kind == Kind::Removal {
            let mut delete = self.connection.prepare_cached("DELETE FROM saved WHERE key = ?")?;
            return delete.execute([row.key.0]).map(drop);
        }
        let is_end = row.kind == Kind::End;
        let mut checksum = self.checksum(row.key, is_end, written_ms, &row.body);
        // The inverted checksum marks the record of a billed call.
        if row.kind == Kind::BilledRecord {
            checksum = !checksum;
        }
        let values = params![row.key.0, is_end, written_ms, checksum, &row.body[..]];
        let statement = if is_end { WRITE_END } else { WRITE };
        self.connection.prepare_cached(statement)?.execute(values).map(drop)
    }

    fn read(&self, after: Option<CallKey>, rows_max: usize, now: i64) -> Result<Vec<Saved>> {
        let after = after.as_ref().map_or(&[][..], |key| &key.0);
        let mut select = self.connection.prepare_cached(READ)?;
        let rows = select.query_map(params![after, rows_max as i64], |row| {
            let Ok(key) = row.get(0).map(CallKey) else { return Ok(None) };
            Ok(Some(self.saved(key, row, now).unwrap_or(Saved::Nothing(key))))
        })?;
        let rows: Vec<Saved> = rows.filter_map(Result::transpose).collect::<Result<_>>()?;
        let damaged = rows.iter().filter(|row| matches!(row, Saved::Nothing(_))).count();
        if damaged > 0 {
            tracing::warn!(
                damaged,
                "saved records are damaged, or were written with another secret"
            );
        }
        Ok(rows)
    }

    fn saved(&self, key: CallKey, row: &rusqlite::Row<'_>, now: i64) -> Option<Saved> {
        let (is_end, written) = (row.get(1).ok()?, row.get(2).ok()?);
        let body: Vec<u8> = row.get(4).ok()?;
        let checksum = self.checksum(key, is_end, written, &body);
        row.get(3).ok().filter(|sum: &i64| [checksum, !checksum].contains(sum))?;
        if is_end {
            return Some(Saved::End(Tombstone { key, stamp: stamp_of(&body)? }));
        }
        let mut record = Record::decode(Bytes::from(body)).ok()?;
        // A clock that was set back makes nothing last longer than it was granted.
        record.header.age += Duration::from_millis((now - written).try_into().unwrap_or(0));
        Some(Saved::Record(record))
    }

    /// The checksum is keyed, because under another secret nobody would find the records' keys.
    fn checksum(&self, key: CallKey, is_end: bool, written: i64, body: &[u8]) -> i64 {
        let parts = [b"lasting", &key.0[..], &[is_end.into()], &written.to_be_bytes(), body];
        self.secret.authenticate(&parts).cast_signed()
    }
}

fn tell_of_damaged_log() {
    tracing::error!(
        file = super::LOG,
        "saved changes are damaged or gone, so some restored records may be up to ten minutes old"
    );
}

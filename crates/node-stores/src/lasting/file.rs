//! The tables of `lasting.sqlite`. A row holds an encoded record, or the stamp of an end.

use std::path::Path;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use replica::disk::Holder;
use replica::{DiskAsk, DiskMessage, Saved};
use rusqlite::{Connection, Result, params};
use tier_protocol::{Record, Tombstone};
use vocab::{CallKey, SiteId, TokenSecret, WallTime};

use crate::database::row::{stamp_bytes, stamp_of};

/// A write changes a few bytes in each of about ten pages, and the log takes whole pages. Still
/// smaller ones would split most records. A file keeps the page size with which it was made.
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

pub(super) struct File {
    connection: Connection,
    secret: TokenSecret,
    holders: Vec<Holder>,
}

impl File {
    pub(super) fn open(path: &Path, secret: TokenSecret) -> Result<Self> {
        let connection = crate::sqlite::open(path)?;
        connection.execute_batch(SET_UP)?;
        let holders = connection
            .prepare("SELECT site, start, boot FROM holders ORDER BY site")?
            .query_map([], |row| {
                let number = |column| row.get(column).map(i64::cast_unsigned);
                Ok((SiteId(row.get(0)?), number(1)?, number(2)?))
            })?
            .collect::<Result<_>>()?;
        Ok(Self { connection, secret, holders })
    }

    pub(super) fn carry_out(&mut self, request: &DiskAsk, now: WallTime) -> Result<DiskMessage> {
        let now = now.0.cast_signed();
        match request {
            DiskAsk::Read { ask, after, rows_max } => {
                let rows = self.read(*after, *rows_max, now)?;
                Ok(DiskMessage::Page { ask: *ask, holders: self.holders.clone(), rows })
            }
            DiskAsk::Write { ask, begins_anew, holders, ends_for, rows } => {
                let all = self.connection.unchecked_transaction()?;
                if *begins_anew {
                    all.execute("DELETE FROM saved WHERE NOT is_end", [])?;
                }
                all.prepare_cached("DELETE FROM saved WHERE is_end AND written_ms < ?")?
                    .execute([now - ends_for.as_millis() as i64])?;
                rows.iter().try_for_each(|row| self.write(row, now))?;
                if *holders != self.holders {
                    all.execute("DELETE FROM holders", [])?;
                    for (site, start, boot) in holders {
                        let values = params![site.0, start.cast_signed(), boot.cast_signed()];
                        all.execute("INSERT INTO holders VALUES (?, ?, ?)", values)?;
                    }
                }
                all.commit()?;
                self.holders.clone_from(holders);
                Ok(DiskMessage::Written { ask: *ask })
            }
        }
    }

    fn write(&self, row: &Saved, now: i64) -> Result<()> {
        let (key, is_end, mut body) = (row.key(), matches!(row, Saved::End(_)), BytesMut::new());
        match row {
            Saved::Record(record) => record.encode(&mut body),
            Saved::End(end) => body.extend_from_slice(&stamp_bytes(&end.stamp)),
            Saved::Nothing(_) => {
                let mut delete =
                    self.connection.prepare_cached("DELETE FROM saved WHERE key = ?")?;
                return delete.execute([key.0]).map(drop);
            }
        }
        let mut checksum = self.checksum(key, is_end, now, &body);
        // Release 0.3 would wake a billed call, which may have ended. This makes it skip the row.
        if matches!(row, Saved::Record(record) if record.header.is_billed()) {
            checksum = !checksum;
        }
        let values = params![key.0, is_end, now, checksum, &body[..]];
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

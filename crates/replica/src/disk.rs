//! The messages between a replica and the file in which it saves its lasting records.
//!
//! The code that keeps the file promises this:
//!
//! - A key has one row. Requests are carried out in their order, and each is answered once.
//! - A write is durable when it is answered. Its rows are stored all together, and never before its
//!   holders.
//! - A record that is read has aged by the wall clock since it was written.

use std::time::Duration;

use tier_protocol::{Record, Tombstone};
use vocab::{CallKey, SiteId};

/// What both sites hold in memory waits until so long after the last write of its file, and shares
/// the next sync. With that write, it is on the disk within 0.2 s.
pub const SHARED_FOR: Duration = Duration::from_millis(180);

/// What is saved of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Saved {
    /// Its record, without the local section. That makes `deadline` needless, so a billed call has
    /// there the age at which it was saved.
    Record(Record),
    /// It has ended. The disk of another site may still have its record.
    End(Tombstone),
    /// Nothing. In a page this stands for a row that is damaged or has expired.
    Nothing(CallKey),
}

impl Saved {
    /// The key of the row.
    #[must_use]
    pub fn key(&self) -> CallKey {
        match self {
            Self::Record(record) => record.header.key,
            Self::End(Tombstone { key, stamp: _ }) | Self::Nothing(key) => *key,
        }
    }
}

/// Another site in one of its lives: the site, its start count and its boot number. While all
/// *holders* of a file live on, their memory has all that the file has, or something newer.
pub type Holder = (SiteId, u64, u64);

/// What a replica asks of its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskAsk {
    /// Reads rows by rising key.
    Read {
        /// The number of the request, which comes back.
        ask: u64,
        /// The last key of the previous page.
        after: Option<CallKey>,
        /// The most rows that the page may have.
        rows_max: usize,
    },
    /// Replaces rows.
    Write {
        /// The number of the request, which comes back.
        ask: u64,
        /// All earlier records are removed first. Their ends stay.
        begins_anew: bool,
        /// The holders from now on.
        holders: Vec<Holder>,
        /// Ends that were written longer ago than this may be removed.
        ends_for: Duration,
        /// The rows.
        rows: Vec<Saved>,
    },
}

/// What the disk answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskMessage {
    /// The answer to `Read`.
    Page {
        /// The number of the request.
        ask: u64,
        /// The holders of the last write.
        holders: Vec<Holder>,
        /// The rows; none after the last page.
        rows: Vec<Saved>,
    },
    /// The answer to `Write`.
    Written {
        /// The number of the request.
        ask: u64,
    },
    /// The request was not carried out, and may be repeated.
    Failed {
        /// The number of the request.
        ask: u64,
    },
    /// The request met damage, and the file was replaced by an empty one.
    Emptied {
        /// The number of the request.
        ask: u64,
    },
}

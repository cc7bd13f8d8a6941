//! The messages between a replica and the database of long-lived call state.
//!
//! The code that speaks with the database promises this:
//!
//! - A key has one row. `Store` keeps the newer of the existing row and the given one, by stamp,
//!   and `Stored` means that one of the two is durable.
//! - Writes of one key are carried out in the order in which they were requested. A read sees every
//!   write that was answered before the read was requested.
//! - Each row of a `Store`, and each other request, is answered once, by a message or by
//!   [`Refused`]; a `Remove` that was carried out needs no answer. After a refusal it is unknown
//!   whether the request was carried out. Every request may be repeated.
//! - `Fetched` without a row means that there is no row, or none that can be read. A database that
//!   cannot answer at the moment gives a refusal instead.
//! - A row keeps the view of the replica that wrote it, the highest if several did. `Remove` and
//!   `Clear` leave rows of later views alone, because a request from an earlier life of the
//!   partition may arrive late.
//!
//! That code also deals with wall-clock times; these messages hold only durations.

use std::time::Duration;

use bytes::Bytes;
use tier_protocol::SlotSet;
use vocab::{CallKey, Stamp, ViewNumber};

/// A record on its way to its row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpillRow {
    /// The call.
    pub key: CallKey,
    /// The record's stamp.
    pub stamp: Stamp,
    /// The encoded record.
    pub record: Bytes,
    /// Time since the put, as of the request.
    pub age: Duration,
    /// From the put to the record's earliest deadline, for people and for statistics.
    pub deadline: Option<Duration>,
}

/// A row as it was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundRow {
    /// The record's stamp.
    pub stamp: Stamp,
    /// The encoded record.
    pub record: Bytes,
    /// Time since the put.
    pub age: Duration,
}

/// What a replica asks of the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseAsk {
    /// Writes rows.
    Store {
        /// The view of the writer.
        view: ViewNumber,
        /// The rows.
        rows: Vec<SpillRow>,
    },
    /// Reads a row.
    Fetch {
        /// The call.
        key: CallKey,
        /// The stamp that is awaited; an older row is as good as none.
        stamp: Stamp,
    },
    /// Removes rows that are not newer than these stamps, nor of a later view.
    Remove {
        /// The view of the asker.
        view: ViewNumber,
        /// The calls.
        rows: Vec<(CallKey, Stamp)>,
    },
    /// Removes the rows of these slots that were written before this view: the partition begins
    /// anew, and nobody knows their calls.
    Clear {
        /// The slots.
        slots: SlotSet,
        /// The first view of the partition's new life.
        view: ViewNumber,
    },
}

/// What the database says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatabaseMessage {
    /// Each of these records, or a newer one of its key, is durable.
    Stored {
        /// The calls, as they were asked for.
        rows: Vec<(CallKey, Stamp)>,
    },
    /// Answer to `Fetch`.
    Fetched {
        /// The call.
        key: CallKey,
        /// The stamp in the request, which may have been given up meanwhile.
        asked: Stamp,
        /// The row, if there is one.
        row: Option<FoundRow>,
    },
    /// Answer to `Clear`.
    Cleared {
        /// The view in the request.
        view: ViewNumber,
    },
    /// A request was not carried out, as far as is known.
    Refused(Refused),
    /// The database cannot be used: nothing is asked until it is `Back`.
    Away,
    /// It can be used again.
    Back,
}

/// What was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refused {
    /// Rows of a `Store`.
    Store {
        /// Their calls.
        keys: Vec<CallKey>,
    },
    /// A `Fetch`.
    Fetch {
        /// Its call.
        key: CallKey,
    },
    /// A `Remove`, or a part of one: the rows stay until their partition begins anew.
    Remove,
    /// A `Clear`.
    Clear,
}

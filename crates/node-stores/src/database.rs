//! The database of calls that are steady for long: their records leave memory for it.
//!
//! It decides nothing: it carries out the orders of the state tier's owner, and sends each answer
//! as an event. The owner never waits. An order that finds no room is refused at once, by
//! [`Database::order`] itself. An order that finds the database away is refused as soon as that is
//! known. With PostgreSQL, a statement without an answer is given up after `database.timeout_ms`.
//!
//! ```text
//! order ─► writes ─► one writer: what waits together is one transaction ─► Stored, Removed
//!      │                                                                   Cleared
//!      └─► reads ──► readers ────────────────────────────────────────────► Fetched
//! ```
//!
//! - **Only a newer stamp replaces a row.** SQL makes the comparison, so any number of replicas may
//!   write the same rows in any order and as often as they like. The columns are in `row`.
//! - Writes about one key are carried out in the order in which they were given. A read does not
//!   wait for writes that had no answer when the read was ordered, and sees all that had one.
//! - A row keeps the highest view of its writers, and removals leave rows of later views alone. So
//!   a late removal by a replica that is no member any more does no harm.
//! - After a refusal, nobody knows whether the order was carried out. Repeating it is harmless.
//! - A removal does not keep older rows from being written again. The replica prevents that with
//!   its tombstones.

pub mod postgres;
pub(crate) mod row;
mod sqlite;
mod work;

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use node_config::Config;
use node_config::sections::database::DatabaseUrl;
use tier_protocol::SlotSet;
use tokio::sync::mpsc;
use vocab::{CallKey, SiteId, Stamp, ViewNumber, WallTime};

use work::{Load, Room, Write};

/// Bytes that may wait for the database in orders. An order that would exceed it is refused.
pub(crate) const WAITING_BYTES_MAX: usize = 64 << 20;
/// Rows that one transaction of a `Clear` removes.
const CLEAR_ROWS: i64 = 2_000;
/// What the tables look like; written into them.
const SCHEMA_VERSION: i32 = 1;

/// One record, as it lies in the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The call.
    pub key: CallKey,
    /// The version of its record.
    pub stamp: Stamp,
    /// Of its writer, the highest if there were several. Numbers above 2^63 - 1 are taken as that.
    pub view: ViewNumber,
    /// The encoded record; opaque.
    pub body: Bytes,
    /// When the record was put. Later moments than 2^63 - 1 ms are taken as that.
    pub put_at: WallTime,
    /// The record's earliest deadline.
    pub deadline: Option<WallTime>,
}

/// What the owner wants of the database.
#[derive(Clone, Debug)]
pub enum Command {
    /// Writes rows.
    Store {
        /// One for each call.
        rows: Vec<Row>,
    },
    /// The stamp comes back with the answer, and means nothing here.
    Fetch {
        /// The call.
        key: CallKey,
        /// The version that the replica expects.
        stamp: Stamp,
    },
    /// Removes the rows that are neither newer than these stamps nor of a later view.
    Remove {
        /// The view of the replica that asks.
        view: ViewNumber,
        /// Each call with the version of its record.
        rows: Vec<(CallKey, Stamp)>,
    },
    /// Removes the rows of these slots that are of an earlier view.
    Clear {
        /// The slots whose rows go.
        slots: SlotSet,
        /// The view of the replica that asks.
        view: ViewNumber,
    },
}

/// What the database says. Each key of an order is answered once: here or with a refusal. The
/// room that the order took is free by then.
#[derive(Debug, PartialEq, Eq)]
pub enum Answer {
    /// Each of these rows, or a newer one of its key, is on disk.
    Stored(Vec<(CallKey, Stamp)>),
    /// `None`: there is no row.
    Fetched {
        /// The call.
        key: CallKey,
        /// The version that was asked for.
        asked: Stamp,
        /// `None` if the database has no such row.
        row: Option<Row>,
    },
    /// No row that these were about is left.
    Removed(Vec<(CallKey, Stamp)>),
    /// Answers [`Command::Clear`].
    Cleared {
        /// The view that the command named.
        view: ViewNumber,
    },
    /// A row's checksum is wrong: it is set aside and never served. It answers a fetch.
    Corrupt {
        /// The call.
        key: CallKey,
        /// The version that was asked for.
        asked: Stamp,
    },
    /// A command was not carried out.
    Refused(Refusal),
    /// The database cannot be used since then; told once, until it is `Back`.
    Away {
        /// When the outage began.
        since: WallTime,
    },
    /// The database answers again.
    Back,
}

/// An order, or a part of one, that was not carried out as far as is known.
#[derive(Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The command that was refused.
    pub what: Refused,
    pub(crate) why: Why,
}

/// What was refused.
#[derive(Debug, PartialEq, Eq)]
pub enum Refused {
    /// These rows were not written.
    Store(Vec<(CallKey, Stamp)>),
    /// This row was not read.
    Fetch {
        /// The call.
        key: CallKey,
    },
    /// These rows were not removed.
    Remove(Vec<(CallKey, Stamp)>),
    /// The slots were not cleared.
    Clear,
}

/// Why it was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Why {
    /// Too much waits already.
    Full,
    /// The database cannot be reached, or did not answer in time.
    Away,
    /// The database answered, and did not do it; the log says why.
    Failed,
}

/// Which database, and how to use it.
#[derive(Clone, Debug)]
pub struct Settings {
    pub(crate) site: SiteId,
    pub(crate) place: Location,
    /// Connections of this process.
    pub(crate) pool: usize,
    /// For one statement.
    pub(crate) timeout: Duration,
}

/// Where the tables are.
#[derive(Clone, Debug)]
pub(crate) enum Location {
    /// A file of this process alone.
    Sqlite(PathBuf),
    /// Servers of which one, that all replicas of the site share, takes writes. The password is
    /// read again from its file before each log-in.
    Postgres { url: Box<tokio_postgres::Config>, password_file: Option<PathBuf> },
}

impl Settings {
    /// What the configuration says; `None` without a `[database]` section.
    pub fn of(config: &Config) -> Option<Self> {
        let database = config.database.as_ref()?;
        let place = match database.url().ok()? {
            DatabaseUrl::Sqlite => {
                let data_dir = config.site.data_dir.as_ref()?;
                Location::Sqlite(data_dir.join("calls.sqlite"))
            }
            DatabaseUrl::Postgres(mut url) => {
                if let Some(password) = &database.password {
                    url.password(&password.0);
                }
                Location::Postgres { url, password_file: database.password_file.clone() }
            }
        };
        Some(Self {
            site: SiteId(config.site.id),
            place,
            pool: database.pool,
            timeout: Duration::from_millis(database.timeout_ms),
        })
    }
}

/// Why a database is not used at all. One that is merely away is no such reason.
#[derive(Debug)]
pub enum OpenError {
    /// A newer program wrote the tables.
    Newer {
        /// The version of the tables.
        found: i32,
    },
    /// The file, the server or its rights do not allow it.
    Refused(String),
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Newer { found } => write!(
                f,
                "the database has schema version {found}, and this program knows up to \
                 {SCHEMA_VERSION}; run the newer program, or give this one a database of its own"
            ),
            Self::Refused(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for OpenError {}

/// Steps from the schema version that was found to the one that is known.
fn migrations<'a>(found: i32, all: &[&'a str]) -> Result<Vec<&'a str>, OpenError> {
    let done = usize::try_from(found).unwrap_or(usize::MAX);
    all.get(done..).map(<[&str]>::to_vec).ok_or(OpenError::Newer { found })
}

/// The way to the database.
#[derive(Debug)]
pub struct Database {
    backend: Backend,
    room: Room,
}

#[derive(Debug)]
enum Backend {
    Sqlite(sqlite::Orders),
    Postgres(postgres::Orders),
}

impl Database {
    /// Opens the database, makes or migrates its tables, and starts the thread that uses it.
    /// Blocks for `settings.timeout` at most when a server does not answer; it is `Away` then, and
    /// is tried again until it is there.
    ///
    /// The thread ends when this is dropped and what was ordered is answered.
    pub fn open<E>(settings: &Settings, answers: mpsc::Sender<E>) -> Result<Self, OpenError>
    where
        E: From<Answer> + Send + 'static,
    {
        let backend = match &settings.place {
            Location::Sqlite(file) => {
                Backend::Sqlite(sqlite::open(file, settings.timeout, answers)?)
            }
            Location::Postgres { url, password_file } => {
                Backend::Postgres(postgres::open(url, password_file.clone(), settings, answers)?)
            }
        };
        Ok(Self { backend, room: Room::new(WAITING_BYTES_MAX) })
    }

    /// Takes an order, or refuses it at once; it never waits. An order alone that is larger than
    /// `WAITING_BYTES_MAX` is always refused.
    pub fn order(&self, order: Command) -> Result<(), Refusal> {
        let Some(taken) = self.room.take(order.bytes()) else {
            return Err(order.refused(Why::Full));
        };
        let load = match order {
            Command::Store { rows } => Load::Write(Write::Store(rows)),
            Command::Remove { view, rows } => Load::Write(Write::Remove(view, rows)),
            Command::Clear { slots, view } => Load::Write(Write::Clear(Box::new(slots), view)),
            Command::Fetch { key, stamp } => Load::Read(key, stamp),
        };
        let back = match &self.backend {
            Backend::Sqlite(orders) => orders.send((load, taken)),
            Backend::Postgres(orders) => orders.send((load, taken)),
        };
        // The thread is gone only if it panicked.
        back.map_err(|load| load.refused(Why::Away))
    }
}

impl Command {
    fn bytes(&self) -> usize {
        match self {
            Self::Store { rows } => rows.iter().map(work::row_bytes).sum(),
            Self::Remove { rows, .. } => work::ORDER_BYTES * rows.len(),
            Self::Fetch { .. } | Self::Clear { .. } => work::ORDER_BYTES,
        }
    }

    fn refused(self, why: Why) -> Refusal {
        let what = match self {
            Self::Store { rows } => Refused::Store(work::names(&rows)),
            Self::Fetch { key, .. } => Refused::Fetch { key },
            Self::Remove { view: _, rows } => Refused::Remove(rows),
            Self::Clear { .. } => Refused::Clear,
        };
        Refusal { what, why }
    }
}

#[cfg(test)]
mod tests;

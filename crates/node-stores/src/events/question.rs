//! What a store can be asked, by its own process or over the admin API.
//!
//! Answers are bytes, which the reading thread makes, so the loop that carries SIP only passes
//! them on.

use admin_api::feed::{self, Cursor, FiguresQuery, Logs, Search, Span};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::database::Database;
use super::view::{Filter, Filtered, Viewer};
use super::{StoreError, chunk, search, sums};

/// Events or chunks in one answer.
const LIMIT_MAX: usize = 1_000;
/// The chunks of one answer, which share the link between the sites with the calls.
const CHUNK_BYTES_MAX: usize = 256 << 10;

/// A question to a store. All answers but that to `Chunks` are JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    /// What it holds, as [`Held`].
    Held,
    /// The chunks after a cursor, for [`super::EventStore::extend`].
    Chunks(Cursor),
    /// At most so many events after a cursor, as a list of [`feed::Run`].
    Events(Filter, Cursor, usize),
    /// The events of the conversations that match, as a list.
    Search(Viewer, Search),
    /// The events of the conversations with these ids, as a list.
    Conversations(Viewer, Vec<String>),
    /// A list of [`feed::Figures`], without what was before the time in ms.
    Figures(FiguresQuery, u64),
}

/// What a store holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// The name of the store's first log, which identifies the store.
    pub log: String,
    /// The end of each of its logs.
    pub cursor: Cursor,
    /// Whether it is on a disk. A store in memory has a new log at each start, which no other
    /// store copies, or cursors would grow without end.
    pub is_durable: bool,
    /// Whether it lacks events that wait for its disk.
    pub is_failing: bool,
}

impl Question {
    pub(super) fn answer(
        &self,
        database: &Database,
        is_failing: bool,
    ) -> Result<Bytes, StoreError> {
        let bytes = match self {
            Self::Held => {
                let spans = database.spans()?;
                let log = spans[0].log.clone();
                let cursor = Cursor::through(&spans);
                let is_durable = database.is_durable;
                serde_json::to_vec(&Held { log, cursor, is_durable, is_failing })?
            }
            Self::Chunks(cursor) => chunks(database, cursor)?,
            Self::Events(filter, cursor, limit) => {
                let logs = Filtered { database, filter };
                serde_json::to_vec(&feed::read(&logs, cursor, LIMIT_MAX.min(*limit))?)?
            }
            Self::Search(viewer, wanted) => {
                serde_json::to_vec(&search::search(database, viewer, wanted)?)?
            }
            Self::Conversations(viewer, ids) => {
                serde_json::to_vec(&search::conversations(database, viewer, ids)?)?
            }
            Self::Figures(query, since_ms) => {
                serde_json::to_vec(&sums::read(database, query, *since_ms)?)?
            }
        };
        Ok(bytes.into())
    }
}

pub(super) fn chunks(database: &Database, cursor: &Cursor) -> Result<Vec<u8>, StoreError> {
    let mut limit = LIMIT_MAX;
    loop {
        let bytes = chunk::encode(feed::read(&Chunks(database), cursor, limit)?)?;
        if bytes.len() <= CHUNK_BYTES_MAX || limit == 1 {
            return Ok(bytes);
        }
        limit = (limit / (bytes.len() / CHUNK_BYTES_MAX + 1)).max(1);
    }
}

/// The logs with whole chunks in the place of events.
struct Chunks<'a>(&'a Database);

impl Logs for Chunks<'_> {
    type Event = Vec<u8>;
    type Error = StoreError;

    fn spans(&self) -> Result<Vec<Span>, StoreError> {
        self.0.spans()
    }

    fn events(&self, span: &Span, limit: usize) -> Result<Vec<(u64, Vec<u8>)>, StoreError> {
        let mut scan = self.0.scan_of(span)?;
        let mut chunks = Vec::new();
        while chunks.len() < limit
            && let Some(row) = self.0.next(&mut scan)?
        {
            chunks.push((super::database::position_of(row), self.0.body(row)?));
        }
        Ok(chunks)
    }
}

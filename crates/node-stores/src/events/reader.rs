//! Follows the feed from within the process. Its methods wait for the disk, so it needs a thread.

use std::time::{Duration, Instant};

use admin_api::call_event::CallEvent;
use admin_api::feed::{self, Cursor};
use node_base::clock::wall_time;
use rusqlite::OptionalExtension as _;
use serde::{Deserialize, Serialize};

use super::view::{Filter, Filtered};
use super::{EventStore, StoreError};

const LOOK_EVERY: Duration = Duration::from_millis(250);
const AT_ONCE_MAX: usize = 100;

/// Gets the events of one type from all sites, each at least once.
pub struct Reader {
    store: EventStore,
    name: String,
    of_type: String,
    place: Place,
    /// Whether the store has been asked for an earlier place.
    is_resumed: bool,
}

#[derive(Serialize, Deserialize)]
struct Place {
    /// When the reader was new. The past that a replaced host fetches is no news.
    from_ms: u64,
    cursor: Cursor,
}

impl Reader {
    pub(super) fn new(store: EventStore, name: &str, of_type: &str) -> Self {
        let place = Place { from_ms: wall_time().0, cursor: Cursor::default() };
        Self { store, name: name.into(), of_type: of_type.into(), place, is_resumed: false }
    }

    /// The next events. It waits so long for the first of them, and skips what has been deleted.
    pub fn next(&mut self, within: Duration) -> Result<Vec<CallEvent>, StoreError> {
        self.resume()?;
        let deadline = Instant::now() + within;
        let types = vec![self.of_type.clone()];
        let filter = &Filter { types, from_ms: Some(self.place.from_ms), ..Filter::default() };
        loop {
            let runs = self.store.shared.read(|database| {
                feed::read(&Filtered { database, filter }, &self.place.cursor, AT_ONCE_MAX)
            })?;
            let mut events = Vec::new();
            for run in runs {
                self.place.cursor.advance(&run.span.log, run.span.through);
                events.extend(run.events.into_iter().map(|(_, event)| event));
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if !events.is_empty() || left.is_zero() {
                return Ok(events);
            }
            std::thread::sleep(left.min(LOOK_EVERY));
        }
    }

    /// Stores that all events so far have been dealt with. After a restart, it goes on from here.
    pub fn commit(&mut self) -> Result<(), StoreError> {
        self.resume()?;
        self.save()
    }

    fn save(&self) -> Result<(), StoreError> {
        let values = (&self.name, serde_json::to_string(&self.place)?);
        let sql = "INSERT INTO readers VALUES (?1, ?2)
            ON CONFLICT (name) DO UPDATE SET place = ?2 WHERE place != ?2";
        self.store.shared.write(|database| database.execute(sql, values)).map(drop)
    }

    fn resume(&mut self) -> Result<(), StoreError> {
        if self.is_resumed {
            return Ok(());
        }
        let stored: Option<String> = self.store.shared.read(|database| {
            let sql = "SELECT place FROM readers WHERE name = ?";
            Ok(database.sql.query_row(sql, [&self.name], |row| row.get(0)).optional()?)
        })?;
        match stored {
            Some(place) => self.place = serde_json::from_str(&place)?,
            None => self.save()?,
        }
        self.is_resumed = true;
        Ok(())
    }
}

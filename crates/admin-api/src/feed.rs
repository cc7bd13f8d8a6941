//! The feed of events: logs, the cursor, and how the answers of several stores become one page.
//!
//! Each store appends to one *log* of its own, and holds copies of all other logs with the same
//! positions. A [`Cursor`] has a position for each log, so it means the same at every store.
//!
//! A disk may have gone back to a snapshot, and then the others have more of its log than it has.
//! So after a start a store goes on with its log only once they have shown that it has all of that.
//! If it has to append before, it begins a new log, and fetches the rest of the old one later.
//!
//! A store answers a cursor with [`read`]. A [`Reading`] puts that question to one store after the
//! other. A store that lags is brought up to date with the same answers, by [`Span::extend`].
//! None of these looks into an event.

mod cursor;
pub mod figures;
mod memory;
mod query;
mod reading;

use serde::{Deserialize, Serialize};

pub use cursor::{Cursor, NoCursor};
pub use figures::{Figures, FiguresQuery};
pub use memory::MemoryLogs;
pub use query::{FeedQuery, Found, Search, TYPES, conversations, show_to_tenant, type_of};
pub use reading::{OutOfReach, Page, Reading, TooLate};

/// The copy of an event that has crossed with its call waits so long for the log of its origin.
/// After that the store appends it to its own log, because the origin may have died with it.
pub const ADOPTED_AFTER_MS: u64 = 5_000;

/// The part of a log that a store holds: all positions above `after`, up to and with `through`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The log: the number of its site, a hyphen, and letters and digits.
    pub log: String,
    /// Where the part begins.
    pub after: u64,
    /// Where it ends.
    pub through: u64,
}

/// All events that were asked for in a part of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run<E> {
    /// The part.
    pub span: Span,
    /// The events with their positions, which rise and are not dense.
    pub events: Vec<(u64, E)>,
    /// Whether the store holds more of this log.
    pub more: bool,
}

/// What [`read`] needs of a store.
pub trait Logs {
    /// An event.
    type Event;
    /// Why the store cannot be read.
    type Error;

    /// What it holds of each log that it has ever held.
    fn spans(&self) -> Result<Vec<Span>, Self::Error>;

    /// The first `limit` events of a part of a log.
    fn events(&self, span: &Span, limit: usize) -> Result<Vec<(u64, Self::Event)>, Self::Error>;
}

/// The oldest `limit` events after the cursor, as one run for each log.
pub fn read<L: Logs>(
    logs: &L,
    cursor: &Cursor,
    limit: usize,
) -> Result<Vec<Run<L::Event>>, L::Error> {
    let mut runs = Vec::new();
    let mut order = Vec::new();
    for mut span in logs.spans()? {
        span.after = span.after.max(cursor.position(&span.log)).min(span.through);
        let mut events = Vec::new();
        if span.after < span.through {
            events = logs.events(&span, limit + 1)?;
        }
        order.extend(events.iter().map(|(position, _)| (*position, runs.len())));
        runs.push(Run { span, events, more: false });
    }
    order.sort_unstable();
    for (_, index) in order.into_iter().skip(limit) {
        let run = &mut runs[index];
        run.events.pop();
        run.more = true;
        run.span.through = run.events.last().map_or(run.span.after, |(position, _)| *position);
    }
    Ok(runs)
}

impl Span {
    /// Gives the next position of a store's own log.
    ///
    /// Positions follow the clock, so the logs interleave by time.
    pub fn append(&mut self, now_ms: u64) -> u64 {
        self.through = (self.through + 1).max(now_ms * 1_000);
        self.through
    }

    /// Whether none of the stores that hold these cursors has more of the log.
    #[must_use]
    pub fn is_confirmed_by(&self, others: &[Cursor]) -> bool {
        others.iter().all(|other| other.position(&self.log) <= self.through)
    }

    /// Takes a run that another store has read, and returns the events that are new here.
    pub fn extend<E>(&mut self, mut run: Run<E>) -> Vec<(u64, E)> {
        run.events.retain(|(position, _)| *position > self.through);
        if run.span.after > self.through {
            // The other store has deleted what lies between, and readers must be told of that.
            self.after = run.span.after;
        }
        self.through = self.through.max(run.span.through);
        run.events
    }
}

/// The site at which a log was written.
#[must_use]
pub fn site_of(log: &str) -> Option<u16> {
    log.split_once('-')?.0.parse().ok()
}

#[cfg(test)]
mod tests;

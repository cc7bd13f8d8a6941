//! What the writer remembers of the newest events, so that it need not ask the disk about them.

use std::collections::HashSet;
use std::time::Duration;

use super::database::TIMELY_MS;
use super::item::Content;
use super::terms::Term;

/// A step may have waited, and a record's age lacks the time that its copies were on their way.
const MARGIN_MS: u64 = 2 * TIMELY_MS;

/// A set that holds at least its newest `max` members, and at most twice as many.
pub(super) struct Recent {
    newer: HashSet<u64>,
    older: HashSet<u64>,
    max: usize,
}

impl Recent {
    pub(super) fn new(max: usize) -> Self {
        Self { newer: HashSet::new(), older: HashSet::new(), max }
    }

    pub(super) fn contains(&self, member: u64) -> bool {
        self.newer.contains(&member) || self.older.contains(&member)
    }

    /// Says whether the older half was forgotten to make room.
    pub(super) fn insert(&mut self, member: u64) -> bool {
        let is_full = self.newer.len() >= self.max;
        if is_full {
            std::mem::swap(&mut self.newer, &mut self.older);
            self.newer.clear();
        }
        self.newer.insert(member);
        is_full
    }
}

/// The ids of the newest events that are in the figures.
///
/// An event is rarely stored twice, and to ask the index for its id costs more than to store it.
/// That is not needed if its record began after all that is forgotten here was stored.
pub(super) struct Counted {
    ids: Recent,
    now_ms: u64,
    uptime: Duration,
    /// The uptime before which ids are missing here; `None` while none is.
    complete_since: Option<Duration>,
    /// The same for the newer half of the ids alone.
    newer_since: Option<Duration>,
}

impl Counted {
    pub(super) fn new(max: usize) -> Self {
        let uptime = Duration::ZERO;
        let since = Some(uptime);
        Self { ids: Recent::new(max), now_ms: 0, uptime, complete_since: since, newer_since: since }
    }

    pub(super) fn set_time(&mut self, now_ms: u64, uptime: Duration) {
        self.now_ms = now_ms;
        self.uptime = uptime;
    }

    /// The store has never held an event.
    pub(super) fn note_empty_store(&mut self) {
        self.complete_since = None;
        self.newer_since = None;
    }

    /// Notes the id of an event of this item, and says whether the store may have it already.
    pub(super) fn note(&mut self, id: Term, item: &Content) -> bool {
        let may_be_stored = self.ids.contains(id.number()) || !self.covers(item);
        if self.ids.insert(id.number()) {
            self.complete_since = self.newer_since.replace(self.uptime);
        }
        may_be_stored
    }

    /// Whether the ids of all stored events of the item's record are here.
    fn covers(&self, item: &Content) -> bool {
        let Content::Step(events, _) = item else { return false };
        let age = Duration::from_millis(events.age_ms.saturating_add(MARGIN_MS));
        self.now_ms.abs_diff(events.at_ms) < TIMELY_MS
            && self.complete_since.is_none_or(|since| age < self.uptime.saturating_sub(since))
    }
}

//! The changes of lasting records that the disk does not have yet: the newest one of each key.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;

use vocab::{CallKey, Instant};

use crate::disk::Saved;

/// Changes that are not urgent wait until so long after the last write, and share the next one.
const GATHERED_FOR: Duration = Duration::from_millis(50);

/// Each change has the instant as of which its record's age counts.
#[derive(Debug, Default)]
pub(crate) struct Unsaved {
    changes: BTreeMap<CallKey, (Instant, Saved)>,
    /// Writes go round the keys, so that busy records cannot keep others from the disk.
    taken_last: Option<CallKey>,
    /// When the next write is due.
    due_at: Instant,
}

impl Unsaved {
    pub(crate) fn len(&self) -> usize {
        self.changes.len()
    }

    /// Notes a change, unless `max` others wait. An end has twice the room, because a record whose
    /// end is not saved would return.
    pub(crate) fn note(&mut self, now: Instant, change: Saved, max: usize) -> bool {
        let max = if matches!(change, Saved::Record(_)) { max } else { max.saturating_mul(2) };
        let has_room = self.len() < max || self.changes.contains_key(&change.key());
        if has_room {
            self.changes.insert(change.key(), (now, change));
        }
        has_room
    }

    /// Has all that waits written at once.
    pub(crate) fn hurry(&mut self) {
        self.due_at = Instant(0);
    }

    pub(crate) fn due_at(&self) -> Instant {
        if self.changes.is_empty() { Instant::NEVER } else { self.due_at }
    }

    pub(crate) fn forget(&mut self, key: CallKey) {
        self.changes.remove(&key);
    }

    /// Takes the changes for one write.
    pub(crate) fn take(&mut self, now: Instant, max: usize) -> Vec<Saved> {
        let from = self.taken_last.map_or(Bound::Unbounded, Bound::Excluded);
        let round = self.changes.range((from, Bound::Unbounded)).chain(&self.changes);
        let keys: Vec<CallKey> = round.take(max.min(self.len())).map(|(key, _)| *key).collect();
        self.taken_last = keys.last().copied();
        if keys.len() == self.len() {
            self.due_at = now + GATHERED_FOR;
        }
        let aged = |(at, mut change): (Instant, Saved)| {
            if let Saved::Record(record) = &mut change {
                record.header.age = record.header.age.saturating_add(now.since(at));
            }
            change
        };
        keys.iter().filter_map(|key| self.changes.remove(key)).map(aged).collect()
    }

    /// Puts back the changes of a write that failed, unless newer ones have come.
    pub(crate) fn put_back(&mut self, taken_at: Instant, changes: Vec<Saved>) {
        self.hurry();
        for change in changes {
            self.changes.entry(change.key()).or_insert((taken_at, change));
        }
    }
}

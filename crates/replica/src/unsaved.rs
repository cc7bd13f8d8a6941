//! The changes of lasting records that the disk does not have yet: the newest one of each key.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use vocab::{CallKey, Instant};

use crate::disk::{SHARED_FOR, Saved};

/// Changes that are not urgent wait until so long after the last write, and share the next one.
const GATHERED_FOR: Duration = Duration::from_millis(50);
/// The row of a billed call outlasts its call by this time, in which the CDR and the events are
/// synced. A power failure then leaves one or the other.
const BILL_SYNCED_WITHIN: Duration = Duration::from_millis(400);

/// Each change has the instant as of which its record's age counts.
#[derive(Debug, Default)]
pub(crate) struct Unsaved {
    changes: BTreeMap<CallKey, (Instant, Saved)>,
    /// Writes go round the keys, so that busy records cannot keep others from the disk.
    taken_last: Option<CallKey>,
    /// When the next write is due.
    due_at: Instant,
    /// The keys whose change is an end that waits for nothing, unless a record replaces it first.
    urgent_ends: BTreeSet<CallKey>,
    /// The last changes of billed calls, each with the time from which it may be written.
    ends_of_bills: BTreeMap<CallKey, (Instant, Saved)>,
    /// When the ends of bills are next looked through.
    ends_due_at: Instant,
    /// The backup site acknowledges each change in time.
    is_protected: bool,
}

impl Unsaved {
    pub(crate) fn len(&self) -> usize {
        self.changes.len() + self.ends_of_bills.len()
    }

    pub(crate) fn is_protected(&self) -> bool {
        self.is_protected
    }

    /// Notes whether the backup site acknowledges each change in time. When it ceases to, nothing
    /// waits for a shared write any more.
    pub(crate) fn set_protected(&mut self, is_protected: bool) {
        if self.is_protected && !is_protected {
            self.hurry();
        }
        self.is_protected = is_protected;
    }

    /// Notes a change, unless `max` others wait. An end has twice the room, because a record whose
    /// end is not saved would return.
    pub(crate) fn note(&mut self, now: Instant, change: Saved, max: usize) -> bool {
        let max = if matches!(change, Saved::Record(_)) { max } else { max.saturating_mul(2) };
        self.ends_of_bills.remove(&change.key());
        self.urgent_ends.remove(&change.key());
        let has_room = self.len() < max || self.changes.contains_key(&change.key());
        if has_room {
            self.changes.insert(change.key(), (now, change));
        }
        has_room
    }

    /// Notes the end or the removal of a billed call, which is written after its bill. It is bound
    /// like any end.
    pub(crate) fn note_end_of_bill(&mut self, now: Instant, end: Saved, max: usize) -> bool {
        if self.len() >= max.saturating_mul(2) {
            return self.note(now, end, max);
        }
        let written_from = now + BILL_SYNCED_WITHIN;
        if self.ends_of_bills.is_empty() {
            self.ends_due_at = written_from;
        }
        self.ends_of_bills.insert(end.key(), (written_from, end));
        true
    }

    /// Takes the ends of the billed calls whose bills are synced.
    pub(crate) fn take_ends_of_bills(&mut self, now: Instant) -> Vec<Saved> {
        let mut taken = Vec::new();
        for (key, (_, end)) in self.ends_of_bills.extract_if(.., |_, (at, _)| *at <= now) {
            // An earlier change that did not fit into this write must not follow the end.
            self.changes.remove(&key);
            taken.push(end);
        }
        let first_at = self.ends_of_bills.values().map(|(at, _)| *at).min();
        self.ends_due_at = first_at.unwrap_or(now).max(now + SHARED_FOR);
        taken
    }

    /// Has all that waits written at once.
    pub(crate) fn hurry(&mut self) {
        self.due_at = Instant(0);
    }

    /// Has the end that was just noted written at once.
    pub(crate) fn hurry_end(&mut self, key: CallKey) {
        if self.changes.contains_key(&key) {
            self.urgent_ends.insert(key);
        }
    }

    pub(crate) fn due_at(&self) -> Instant {
        if !self.urgent_ends.is_empty() {
            return Instant(0);
        }
        let changes_at = if self.changes.is_empty() { Instant::NEVER } else { self.due_at };
        if self.ends_of_bills.is_empty() { changes_at } else { changes_at.min(self.ends_due_at) }
    }

    pub(crate) fn forget(&mut self, key: CallKey) {
        self.changes.remove(&key);
        self.urgent_ends.remove(&key);
        self.ends_of_bills.remove(&key);
    }

    /// Takes the changes for one write.
    pub(crate) fn take(&mut self, now: Instant, max: usize) -> Vec<Saved> {
        let from = self.taken_last.map_or(Bound::Unbounded, Bound::Excluded);
        let round = self.changes.range((from, Bound::Unbounded)).chain(&self.changes);
        let keys: Vec<CallKey> =
            round.take(max.min(self.changes.len())).map(|(key, _)| *key).collect();
        self.taken_last = keys.last().copied();
        self.urgent_ends.clear();
        if keys.len() == self.changes.len() {
            self.due_at = now + if self.is_protected { SHARED_FOR } else { GATHERED_FOR };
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

//! The changes of lasting records that the disk does not have yet: the newest one of each key.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use vocab::{CallKey, Instant};

use crate::disk::{SHARED_FOR, Saved};

/// Changes that are not urgent wait until so long after the last write, and share the next one.
const GATHERED_FOR: Duration = Duration::from_millis(50);
/// The row of a billed call outlasts the end of a leg by this time, in which the CDR and the events
/// are synced. A power failure then leaves one or the other.
const BILL_SYNCED_WITHIN: Duration = Duration::from_millis(400);

/// The newest change of a billed call, which must not reach the disk before a bill does.
#[derive(Debug)]
struct Withheld {
    noted_at: Instant,
    change: Saved,
    until: Instant,
    /// The row on the disk has a bill that was handed out, so later changes are withheld too.
    keeps_row: bool,
}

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
    withheld: BTreeMap<CallKey, Withheld>,
    /// When the withheld changes are next looked through.
    withheld_due_at: Instant,
    /// The backup site acknowledges each change in time.
    is_protected: bool,
}

impl Unsaved {
    pub(crate) fn len(&self) -> usize {
        self.changes.len() + self.withheld.len()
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
        if let Some(withheld) = self.withheld.get_mut(&change.key())
            && withheld.keeps_row
        {
            withheld.noted_at = now;
            withheld.change = change;
            return true;
        }
        let max = if matches!(change, Saved::Record(_)) { max } else { max.saturating_mul(2) };
        self.withheld.remove(&change.key());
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
        let keeps_row = self.withheld.get(&end.key()).is_some_and(|it| it.keeps_row);
        if !keeps_row && self.len() >= max.saturating_mul(2) {
            return self.note(now, end, max);
        }
        let until = now + BILL_SYNCED_WITHIN;
        self.withhold(Withheld { noted_at: now, change: end, until, keeps_row });
        true
    }

    /// Withholds the change that was just noted, and all that follow it until a bill is synced. A
    /// leg leaves the record when it ends, so only the row on the disk could bill it again.
    pub(crate) fn keep_row_for_bill(&mut self, now: Instant, key: CallKey) {
        let newest = match self.withheld.remove(&key) {
            Some(withheld) => Some((withheld.noted_at, withheld.change)),
            None => self.changes.remove(&key),
        };
        let Some((noted_at, change)) = newest else { return };
        self.urgent_ends.remove(&key);
        let until = now + BILL_SYNCED_WITHIN;
        self.withhold(Withheld { noted_at, change, until, keeps_row: true });
    }

    fn withhold(&mut self, withheld: Withheld) {
        if self.withheld.is_empty() {
            self.withheld_due_at = withheld.until;
        }
        self.withheld.insert(withheld.change.key(), withheld);
    }

    /// Takes the changes of the billed calls whose bills are synced.
    pub(crate) fn take_withheld(&mut self, now: Instant) -> Vec<Saved> {
        let mut taken = Vec::new();
        for (key, withheld) in self.withheld.extract_if(.., |_, it| it.until <= now) {
            // An earlier change that did not fit into this write must not follow this one.
            self.changes.remove(&key);
            taken.push(aged(withheld.change, now.since(withheld.noted_at)));
        }
        let first_at = self.withheld.values().map(|it| it.until).min();
        self.withheld_due_at = first_at.unwrap_or(now).max(now + SHARED_FOR);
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
        if self.withheld.is_empty() { changes_at } else { changes_at.min(self.withheld_due_at) }
    }

    pub(crate) fn forget(&mut self, key: CallKey) {
        self.changes.remove(&key);
        self.urgent_ends.remove(&key);
        self.withheld.remove(&key);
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
        let changes = keys.iter().filter_map(|key| self.changes.remove(key));
        changes.map(|(noted_at, change)| aged(change, now.since(noted_at))).collect()
    }

    /// Puts back the changes of a write that failed, unless newer ones have come.
    pub(crate) fn put_back(&mut self, taken_at: Instant, changes: Vec<Saved>) {
        self.hurry();
        for change in changes {
            self.changes.entry(change.key()).or_insert((taken_at, change));
        }
    }
}

fn aged(mut change: Saved, waited: Duration) -> Saved {
    if let Saved::Record(record) = &mut change {
        record.header.age = record.header.age.saturating_add(waited);
    }
    change
}

//! Remembers removed calls, so that late messages about them are refused.
//!
//! A call that other sites may know leaves a tombstone. For any other call it is enough to give a
//! repeated `Delete` the same answer, and to refuse a later put under a broken lock.
//!
//! A joiner copies the primary's calls in the order of their keys, while puts reach it too. It
//! remembers the removal of a call until that call's page has come, because an old copy on the page
//! would otherwise bring the call back.

use std::collections::{BTreeMap, BTreeSet};

use tier_protocol::Tombstone;
use vocab::{CallKey, LockToken, Stamp};

use crate::calls::tombs::Tombs;
use crate::context::Context;

/// How many removals are remembered of calls that no other site knows. Late messages about such a
/// call come within the lease of its lock, or before a silent link is dropped.
const REPEATS_MAX: usize = 65_536;

/// What a joiner has of the primary's calls.
#[derive(Debug, Default)]
struct Joining {
    /// It has the calls up to this key.
    cursor: Option<CallKey>,
    is_done: bool,
    /// Removals of calls after the cursor.
    removed: BTreeMap<CallKey, Stamp>,
    floor: Option<LockToken>,
}

impl Joining {
    fn has(&self, key: CallKey) -> bool {
        self.is_done || self.cursor.is_some_and(|cursor| key <= cursor)
    }
}

/// The removals that are remembered.
#[derive(Debug)]
pub(crate) struct Removals {
    tombs: Tombs,
    /// The calls of `tombs`, for the pages that a joiner copies.
    buried: BTreeSet<CallKey>,
    repeats: Tombs,
    /// If the copy that this replica joined with lacked a call, every lock of that call with a
    /// token below this one has ended.
    floor: LockToken,
    joining: Option<Joining>,
}

impl Removals {
    pub(super) fn new(tombstones_max: usize) -> Self {
        let (tombs, repeats) = (Tombs::new(tombstones_max), Tombs::new(REPEATS_MAX));
        Self { tombs, buried: BTreeSet::new(), repeats, floor: LockToken::default(), joining: None }
    }

    /// The stamp of the call's tombstone.
    pub(crate) fn tombstone(&self, key: CallKey) -> Option<Stamp> {
        self.tombs.stamp(key)
    }

    /// The removal of a record of this key that other sites may know: its tombstone, or that of a
    /// copy which has expired in doubt.
    pub(crate) fn floor_of(&self, key: CallKey) -> Option<Stamp> {
        let is_of_copy = |stamp: &Stamp| Tombstone { key, stamp: *stamp }.is_of_copy();
        self.tombstone(key).max(self.repeats.stamp(key).filter(is_of_copy))
    }

    pub(crate) fn tombstones_len(&self) -> usize {
        self.tombs.len()
    }

    /// The tombstones that were kept last, at most `count`.
    pub(crate) fn newest(&self, count: usize) -> Vec<Tombstone> {
        self.tombs.newest(count)
    }

    /// Calls after `cursor` that have a tombstone, by rising key.
    pub(crate) fn keys_after(&self, cursor: Option<CallKey>) -> impl Iterator<Item = CallKey> {
        super::after(&self.buried, cursor)
    }

    /// Keeps a tombstone. Returns the call whose tombstone left for lack of room.
    pub(crate) fn bury(&mut self, tombstone: Tombstone) -> Option<CallKey> {
        self.buried.insert(tombstone.key);
        let lost = self.tombs.insert(tombstone)?;
        self.buried.remove(&lost);
        Some(lost)
    }

    /// Keeps the removal of a call of which no other site has heard.
    pub(crate) fn keep(&mut self, tombstone: Tombstone) {
        self.repeats.insert(tombstone);
    }

    /// Notes that a new call begins under a key, as when a challenged INVITE comes again. Returns
    /// whether the key's tombstone is at least as new as the call, so that other sites will refuse
    /// the call's copies.
    pub(super) fn begin_again(&mut self, key: CallKey, stamp: Stamp) -> bool {
        match self.tombs.stamp(key) {
            None => false,
            Some(removed) if removed < stamp => {
                self.tombs.remove(key);
                self.buried.remove(&key);
                false
            }
            Some(_) => true,
        }
    }

    /// Whether the call was removed with this very stamp.
    pub(crate) fn is_of(&self, Tombstone { key, stamp }: Tombstone) -> bool {
        [&self.tombs, &self.repeats].iter().any(|tombs| tombs.stamp(key) == Some(stamp))
    }

    /// The stamp under which an earlier record of the key was removed, as far as is remembered.
    pub(crate) fn removed_at(&self, key: CallKey) -> Option<Stamp> {
        let kept = [&self.tombs, &self.repeats].into_iter().filter_map(|tombs| tombs.stamp(key));
        let joining = self.joining.as_ref().and_then(|joining| joining.removed.get(&key).copied());
        kept.chain(joining).max()
    }

    /// Whether this lock of a call that is not held here had ended before this replica copied its
    /// calls. If so, the call was removed before the copy, and no tombstone shows it.
    pub(crate) fn ended_before_copy(&self, key: CallKey, token: LockToken) -> bool {
        match &self.joining {
            None => token < self.floor,
            Some(joining) if joining.has(key) => token < joining.floor.unwrap_or_default(),
            Some(_) => false,
        }
    }

    /// Of a joiner: the last call of the newest page that it has.
    pub(crate) fn copied_to(&self) -> Option<CallKey> {
        self.joining.as_ref()?.cursor
    }

    /// The replica joins: nothing is copied yet.
    pub(crate) fn join(&mut self) {
        self.joining = Some(Joining::default());
    }

    /// Remembers at a joiner the removal of a call whose page has not come yet. Returns whether
    /// there are too many such removals, so that the copy must begin again.
    pub(crate) fn note_while_joining(&mut self, cx: &Context, tombstone: Tombstone) -> bool {
        let Tombstone { key, stamp } = tombstone;
        let Some(joining) = self.joining.as_mut().filter(|joining| !joining.has(key)) else {
            return false;
        };
        joining.removed.insert(key, stamp);
        joining.removed.len() > cx.config.limits.calls_max
    }

    /// Forgets the removals of keys up to `to` that `is_late` selects. They came before their page,
    /// under locks that had ended, so the primary has refused them.
    pub(crate) fn forget_late(
        &mut self,
        to: Option<CallKey>,
        is_late: impl Fn(CallKey, Stamp) -> bool,
    ) {
        let removed = self.joining.iter().flat_map(|joining| &joining.removed);
        let removed = removed.filter(|(key, _)| to.is_none_or(|to| **key <= to));
        for (key, _) in removed.filter(|(key, stamp)| is_late(**key, **stamp)) {
            self.repeats.remove(*key);
        }
    }

    /// Notes that the calls up to `next` are copied; all of them if it is `None`. Of the calls that
    /// the page lacked, none is locked with a token below `floor`.
    pub(crate) fn note_copied(&mut self, next: Option<CallKey>, floor: LockToken) {
        let Some(joining) = &mut self.joining else { return };
        joining.floor = Some(joining.floor.map_or(floor, |before| before.min(floor)));
        match next {
            Some(cursor) => {
                joining.cursor = Some(cursor);
                // What is behind the cursor cannot come back.
                joining.removed = joining.removed.split_off(&cursor);
            }
            None => {
                joining.is_done = true;
                joining.removed.clear();
            }
        }
    }

    /// The replica is a complete member, or is one no more.
    pub(crate) fn end_joining(&mut self) {
        if let Some(joining) = self.joining.take() {
            self.floor = joining.floor.unwrap_or_default();
        }
    }
}

#[cfg(test)]
mod tests {
    use vocab::{Epoch, SiteId, Version};

    use super::*;

    fn tombstone(number: u8, version: u64) -> Tombstone {
        let (epoch, token) = (Epoch::of_start(SiteId(1), 1), LockToken::default());
        let stamp = Stamp { epoch, token, version: Version(version) };
        Tombstone { key: CallKey([number; 16]), stamp }
    }

    #[test]
    fn a_joiner_is_told_of_the_tombstones_that_are_kept_and_of_no_others() {
        let mut removals = Removals::new(3);
        let listed = |it: &Removals| it.keys_after(None).map(|key| key.0[0]).collect::<Vec<_>>();
        for number in [9, 4, 7, 4] {
            assert_eq!(removals.bury(tombstone(number, 2)), None);
        }
        assert_eq!(listed(&removals), [4, 7, 9]);
        assert_eq!(removals.bury(tombstone(1, 2)), Some(CallKey([9; 16])), "the oldest goes");
        for Tombstone { key, stamp } in [tombstone(4, 1), tombstone(7, 3)] {
            removals.begin_again(key, stamp);
        }
        assert_eq!(listed(&removals), [1, 4], "only a newer call ends a tombstone");
        assert_eq!(removals.tombstones_len(), 2);
    }
}

//! Tombstones: removals that forbid every older record of their call.
//!
//! A record can arrive after its own removal, from a queue's redelivery, a refill or a sweep. It is
//! refused as long as the tombstone is kept. The number of tombstones is bounded, and the oldest
//! goes first. They do not expire by time, because a batch can be as late as a link was down.

use tier_protocol::Tombstone;
use vocab::{CallKey, Stamp};

use crate::oldest_out::OldestOut;

/// The tombstones kept.
#[derive(Debug)]
pub(super) struct Tombs(OldestOut<Stamp>);

impl Tombs {
    pub(super) fn new(max: usize) -> Self {
        Self(OldestOut::new(max))
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn stamp(&self, key: CallKey) -> Option<Stamp> {
        self.0.get(key).copied()
    }

    /// Keeps `tombstone` unless a newer one is kept. Returns the key that left for lack of room.
    pub(super) fn insert(&mut self, tombstone: Tombstone) -> Option<CallKey> {
        let key = tombstone.key;
        if self.stamp(key).is_some_and(|kept| kept >= tombstone.stamp) {
            return None;
        }
        self.0.insert(key, tombstone.stamp)
    }

    /// The tombstones that were kept last, at most `count`.
    pub(super) fn newest(&self, count: usize) -> Vec<Tombstone> {
        let keys = self.0.keys().rev().take(count);
        keys.filter_map(|key| Some(Tombstone { key, stamp: self.stamp(key)? })).collect()
    }

    pub(super) fn remove(&mut self, key: CallKey) {
        self.0.remove(key);
    }
}

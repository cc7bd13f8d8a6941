//! The requests that the database has not answered yet, by call and by time.

use std::collections::{BTreeMap, BTreeSet};

use vocab::{CallKey, Instant};

#[derive(Debug, Default)]
pub(super) struct InFlight {
    by_key: BTreeMap<CallKey, Instant>,
    by_time: BTreeSet<(Instant, CallKey)>,
}

impl InFlight {
    pub(super) fn len(&self) -> usize {
        self.by_key.len()
    }

    pub(super) fn contains(&self, key: CallKey) -> bool {
        self.by_key.contains_key(&key)
    }

    pub(super) fn insert(&mut self, now: Instant, key: CallKey) {
        self.remove(key);
        self.by_key.insert(key, now);
        self.by_time.insert((now, key));
    }

    pub(super) fn remove(&mut self, key: CallKey) -> bool {
        let at = self.by_key.remove(&key);
        at.is_some_and(|at| self.by_time.remove(&(at, key)))
    }

    /// The oldest ask.
    pub(super) fn first(&self) -> Option<(Instant, CallKey)> {
        self.by_time.first().copied()
    }
}

//! A set of hashes that forgets.

use std::time::Duration;

use hashbrown::HashSet;
use vocab::Instant;

/// Hashes of one generation. A full generation ends early, so a flood shortens the memory.
const GENERATION_MAX: usize = 800_000;

/// Keeps a hash for at least one period, and for less than three.
#[derive(Debug)]
pub(crate) struct Recent {
    period: Duration,
    young_since: Instant,
    young: HashSet<u64>,
    old: HashSet<u64>,
}

impl Recent {
    pub(crate) fn new(period: Duration) -> Self {
        Self { period, young_since: Instant(0), young: HashSet::new(), old: HashSet::new() }
    }

    /// Says whether the hash is new.
    pub(crate) fn insert(&mut self, now: Instant, hash: u64) -> bool {
        self.age(now);
        self.young.insert(hash) && !self.old.contains(&hash)
    }

    pub(crate) fn contains(&mut self, now: Instant, hash: u64) -> bool {
        self.age(now);
        self.young.contains(&hash) || self.old.contains(&hash)
    }

    pub(crate) fn remove(&mut self, hash: u64) {
        self.young.remove(&hash);
        self.old.remove(&hash);
    }

    fn age(&mut self, now: Instant) {
        let age = now.since(self.young_since);
        if age >= self.period || self.young.len() >= GENERATION_MAX {
            let young = std::mem::take(&mut self.young);
            self.old = if age < 2 * self.period { young } else { HashSet::new() };
            self.young_since = now;
        }
    }
}

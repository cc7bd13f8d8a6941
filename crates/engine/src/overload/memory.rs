//! Remembers keyed hashes for a time, in two tables of a fixed size.
//!
//! New hashes go into the young table. When that table is half full or old enough, it replaces the
//! old table. So a hash is kept for the whole time, unless 65,536 newer ones come first. An unknown
//! hash is mistaken for a known one about once in a billion times.

use std::time::Duration;

use vocab::Instant;

const SLOTS: usize = 1 << 17;
const EMPTY: u32 = 0;

pub(super) struct Memory {
    /// Each has no slots until it is needed.
    young: Vec<u32>,
    old: Vec<u32>,
    young_len: usize,
    young_until: Instant,
    /// From then on all that it has is older than `life`.
    over_at: Instant,
    life: Duration,
}

impl Memory {
    pub(super) fn new(life: Duration) -> Self {
        let (young, old, start) = (Vec::new(), Vec::new(), Instant::default());
        Self { young, old, young_len: 0, young_until: start, over_at: start, life }
    }

    /// Forgets everything if the newest hash is too old, and says so.
    pub(super) fn is_empty(&mut self, now: Instant) -> bool {
        if now >= self.over_at && !self.young.is_empty() {
            *self = Self::new(self.life);
        }
        self.young.is_empty()
    }

    pub(super) fn has(&self, hash: u64) -> bool {
        let is_in = |table: &[u32]| !table.is_empty() && table[slot(table, hash)] != EMPTY;
        is_in(&self.young) || is_in(&self.old)
    }

    pub(super) fn note(&mut self, now: Instant, hash: u64) {
        if now >= self.young_until || self.young_len >= SLOTS / 2 {
            std::mem::swap(&mut self.young, &mut self.old);
            self.young.clear();
            self.young.resize(SLOTS, EMPTY);
            (self.young_len, self.young_until) = (0, now + self.life);
        }
        let at = slot(&self.young, hash);
        self.young_len += usize::from(self.young[at] == EMPTY);
        self.young[at] = mark(hash);
        self.over_at = now + self.life;
    }
}

fn mark(hash: u64) -> u32 {
    ((hash >> SLOTS.ilog2()) as u32).max(1)
}

/// The slot that has the hash, or the empty one where it belongs. Half of the slots are empty.
fn slot(table: &[u32], hash: u64) -> usize {
    let mut at = hash as usize % SLOTS;
    while table[at] != EMPTY && table[at] != mark(hash) {
        at = (at + 1) % SLOTS;
    }
    at
}

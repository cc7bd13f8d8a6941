//! Remembers for a while, and for a limited number of requests, which address each one went to, so
//! that its repetitions go there too.

use std::collections::BTreeMap;
use std::time::Duration;

use vocab::Instant;

use crate::place::Place;

/// A request is remembered for this long at least, and twice as long at most: 64*T1, after which no
/// repetition of it comes. The CANCEL of one that rings for longer goes to all addresses.
const REMEMBERED_FOR: Duration = Duration::from_secs(32);
/// Requests of each half of the memory.
const REQUESTS_MAX: usize = 65_536;

/// One attempt of a call to reach a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Try {
    pub(super) attempt: u8,
    /// `None`: there was no address left for it.
    pub(super) to: Option<Place>,
    pub(super) at: Instant,
}

/// The attempts by request. The older half is forgotten when the newer one is full or old.
#[derive(Debug)]
pub(super) struct Tried {
    newer: BTreeMap<u64, Vec<Try>>,
    older: BTreeMap<u64, Vec<Try>>,
    turns_at: Instant,
}

impl Tried {
    pub(super) fn new(now: Instant) -> Self {
        let (newer, older) = (BTreeMap::new(), BTreeMap::new());
        Self { newer, older, turns_at: now + REMEMBERED_FOR }
    }

    /// The attempts of a request so far.
    pub(super) fn of(&mut self, now: Instant, request: u64) -> Vec<Try> {
        if now >= self.turns_at {
            self.turn(now);
        }
        if let Some(tries) = self.older.remove(&request) {
            self.newer.insert(request, tries);
        }
        self.newer.get(&request).cloned().unwrap_or_default()
    }

    /// Remembers one more; says how many requests were forgotten before their time.
    pub(super) fn note(&mut self, now: Instant, request: u64, made: Try) -> u64 {
        let mut forgotten = 0;
        if self.newer.len() >= REQUESTS_MAX && !self.newer.contains_key(&request) {
            forgotten = self.older.len() as u64;
            self.turn(now);
        }
        self.newer.entry(request).or_default().push(made);
        forgotten
    }

    fn turn(&mut self, now: Instant) {
        self.older = std::mem::take(&mut self.newer);
        self.turns_at = now + REMEMBERED_FOR;
    }
}

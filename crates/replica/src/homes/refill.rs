//! Refill: a site that has returned fetches its calls that another site holds dormant, at a limited
//! rate.
//!
//! The list of these calls holds only keys, and has the same bound as the calls themselves. If a
//! SIP message of a call arrives before the refill reaches it, the engine pulls the call, and the
//! refill skips it.
//!
//! A call that is in the other site's database takes two requests: the first one makes that site
//! fetch it. The second one does not wait for the end of a long list, because the call would be in
//! the database again by then.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vocab::{CallKey, Instant};

use crate::config::{Limits, Pace};
use crate::pace::Pacer;

/// A call is given up after this many pulls without a result, because the site that listed it has
/// fallen silent. It is tried again when a site serves anew, and a SIP message of it can pull it.
const ATTEMPTS_MAX: u32 = 30;

/// After this many pulls in a row without a result, a call moves to the end of the queue.
pub(crate) const IN_A_ROW: u32 = 4;

/// An answer that takes longer counts as lost on the way to or from the gatekeeper.
const ANSWER_WAIT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
enum Ask {
    Waits(Instant),
    Open(Instant),
}

#[derive(Clone, Copy, Debug)]
struct Item {
    attempts: u32,
    ask: Ask,
}

/// The calls to be fetched.
#[derive(Debug)]
pub(super) struct Refill {
    items: BTreeMap<CallKey, Item>,
    queue: BTreeSet<(Instant, CallKey)>,
    /// Those that go before the queue when their time has come.
    ahead: BTreeSet<(Instant, CallKey)>,
    /// Questions without an answer, by when they were asked.
    open: BTreeSet<(Instant, CallKey)>,
    /// The calls that were given up. Their copies run no timers, and may still sleep behind a cut.
    missed: BTreeSet<CallKey>,
    open_max: usize,
    items_max: usize,
    retry_after: Duration,
    pacer: Pacer,
}

impl Refill {
    pub(super) fn new(pace: Pace, limits: Limits) -> Self {
        Self {
            items: BTreeMap::new(),
            queue: BTreeSet::new(),
            ahead: BTreeSet::new(),
            open: BTreeSet::new(),
            missed: BTreeSet::new(),
            open_max: limits.pulls_open_max,
            items_max: limits.calls_max,
            retry_after: pace.retry_after,
            pacer: Pacer::new(pace.refill_per_s),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    pub(super) fn has(&self, key: CallKey) -> bool {
        self.items.contains_key(&key)
    }

    /// Forgets every call of the list.
    pub(super) fn forget_all(&mut self) {
        self.items.clear();
        self.queue.clear();
        self.ahead.clear();
        self.open.clear();
        self.missed.clear();
    }

    /// Adds a call; false when there is no room.
    pub(super) fn add(&mut self, now: Instant, key: CallKey) -> bool {
        if self.items.contains_key(&key) {
            return true;
        }
        self.missed.remove(&key);
        if self.items.len() + self.missed.len() >= self.items_max {
            return false;
        }
        self.items.insert(key, Item { attempts: 0, ask: Ask::Waits(now) });
        self.queue.insert((now, key));
        true
    }

    /// Remembers a call that [`Self::again`] has given up.
    pub(super) fn note_missed(&mut self, key: CallKey) {
        self.missed.insert(key);
    }

    /// Lists the missed calls again, because the site that holds them may be back.
    pub(super) fn retry_missed(&mut self, now: Instant) {
        for key in std::mem::take(&mut self.missed) {
            self.add(now, key);
        }
    }

    /// The next call to ask for.
    pub(super) fn next(&mut self, now: Instant) -> Option<CallKey> {
        let mut lines = [&mut self.ahead, &mut self.queue].into_iter();
        let line = lines.find(|line| line.first().is_some_and(|(at, _)| *at <= now))?;
        if self.open.len() >= self.open_max || !self.pacer.take(now) {
            return None;
        }
        let (_, key) = line.pop_first()?;
        if let Some(item) = self.items.get_mut(&key) {
            item.ask = Ask::Open(now);
            self.open.insert((now, key));
        }
        Some(key)
    }

    /// Takes the call off the list. Returns whether it was on it.
    pub(super) fn done(&mut self, key: CallKey) -> bool {
        self.missed.remove(&key);
        let Some(item) = self.items.remove(&key) else {
            return false;
        };
        match item.ask {
            Ask::Waits(at) => {
                self.queue.remove(&(at, key));
                self.ahead.remove(&(at, key));
            }
            Ask::Open(at) => {
                self.open.remove(&(at, key));
            }
        }
        true
    }

    /// The question was fruitless; false when the call is given up.
    pub(super) fn again(&mut self, now: Instant, key: CallKey) -> bool {
        let Some(mut item) = self.items.get(&key).copied() else {
            return true;
        };
        self.done(key);
        item.attempts += 1;
        if item.attempts >= ATTEMPTS_MAX {
            return false;
        }
        let at = now + self.retry_after;
        item.ask = Ask::Waits(at);
        self.items.insert(key, item);
        match item.attempts.is_multiple_of(IN_A_ROW) {
            true => self.queue.insert((at, key)),
            false => self.ahead.insert((at, key)),
        };
        true
    }

    /// The first question whose answer is lost.
    pub(super) fn lost(&self, now: Instant) -> Option<CallKey> {
        let (at, key) = *self.open.first()?;
        (at + ANSWER_WAIT <= now).then_some(key)
    }

    pub(super) fn wake_at(&self) -> Option<Instant> {
        let lost_at = self.open.first().map(|(at, _)| *at + ANSWER_WAIT);
        let next = self.queue.first().into_iter().chain(self.ahead.first()).min();
        let next = next.filter(|_| self.open.len() < self.open_max);
        let next = next.map(|(at, _)| self.pacer.wake_at(*at));
        lost_at.into_iter().chain(next).min()
    }
}

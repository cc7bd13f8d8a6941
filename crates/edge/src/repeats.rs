//! Repeats messages towards the engines, as their senders would over UDP (RFC 3261 §17.1).
//!
//! A request is repeated until a response to it passes the edge. An ACK or a response is repeated
//! until an engine sends a receipt for it. The repetitions go on after the connection has closed,
//! because a phone may send its BYE and disconnect.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use vocab::{Connection, Instant};

use crate::input_output::Remote;

/// What the tables take for one message, beside its bytes.
const ENTRY_BYTES: usize = 256;

/// A connection, and the transaction of a request or the mark of another message.
pub(crate) type Key = (Connection, u64);

#[derive(Debug)]
struct Waiting {
    source: Remote,
    bytes: Bytes,
    at: Instant,
    pause: Duration,
    until: Instant,
}

pub(crate) enum Due {
    Again(Remote, Bytes),
    GivenUp,
}

#[derive(Debug, Default)]
pub(crate) struct Repeats {
    t1: Duration,
    waiting: BTreeMap<Key, Waiting>,
    agenda: BTreeSet<(Instant, Key)>,
    bytes: usize,
}

impl Repeats {
    pub(crate) fn new(t1: Duration) -> Self {
        Self { t1, ..Self::default() }
    }

    pub(crate) fn begin(&mut self, now: Instant, key: Key, source: Remote, bytes: Bytes) {
        let (pause, until) = (self.t1, now + 64 * self.t1);
        self.end(key);
        self.bytes += bytes.len() + ENTRY_BYTES;
        self.agenda.insert((now + pause, key));
        self.waiting.insert(key, Waiting { source, bytes, at: now + pause, pause, until });
    }

    pub(crate) fn end(&mut self, key: Key) {
        if let Some(waiting) = self.waiting.remove(&key) {
            self.bytes -= waiting.bytes.len() + ENTRY_BYTES;
            self.agenda.remove(&(waiting.at, key));
        }
    }

    pub(crate) fn next_due(&mut self, now: Instant) -> Option<Due> {
        self.agenda.first().filter(|(at, _)| *at <= now)?;
        let (_, key) = self.agenda.pop_first()?;
        let waiting = self.waiting.get_mut(&key)?;
        if now >= waiting.until {
            self.end(key);
            return Some(Due::GivenUp);
        }
        // T2 bounds the pause of an INVITE too, so that it follows a change of route sooner.
        waiting.pause = (2 * waiting.pause).min(8 * self.t1);
        waiting.at = (now + waiting.pause).min(waiting.until);
        self.agenda.insert((waiting.at, key));
        Some(Due::Again(waiting.source, waiting.bytes.clone()))
    }

    /// Brings the next repetition of each message forward, spread over half of T1.
    pub(crate) fn hurry(&mut self, now: Instant) {
        let agenda = std::mem::take(&mut self.agenda);
        let step = self.t1 / 2 / u32::try_from(agenda.len() + 1).unwrap_or(u32::MAX);
        for (turn, (at, key)) in (0..).zip(agenda) {
            let Some(waiting) = self.waiting.get_mut(&key) else { continue };
            (waiting.at, waiting.pause) = (at.min(now + step * turn), self.t1 / 2);
            self.agenda.insert((waiting.at, key));
        }
    }

    pub(crate) fn has_any_of(&self, connection: Connection) -> bool {
        self.waiting.range((connection, 0)..=(connection, u64::MAX)).next().is_some()
    }

    pub(crate) fn next_wake(&self) -> Instant {
        self.agenda.first().map_or(Instant::NEVER, |(at, _)| *at)
    }

    pub(crate) fn count(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

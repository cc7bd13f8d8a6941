//! The newest SIP messages of an engine, within a bound of bytes.

use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;

use crate::peek;

/// The sixteenths of the bound for each ring. Each kind of message has its own, so that neither
/// the refreshes of idle phones nor a scanner push out the last call.
const SIXTEENTHS: [usize; 4] = [10, 3, 1, 2];
const CALLS: usize = 0;
const REGISTRATIONS: usize = 1;
const OTHERS: usize = 2;
const STRANGERS: usize = 3;
/// The addresses in each of the two generations of [`Known`].
const KNOWN_MAX: usize = 16_384;
/// The login of an address that becomes known is sought among so many messages of strangers.
const LOOK_BACK: usize = 64;

/// A message as it was on the wire.
#[derive(Clone, Debug)]
pub struct Logged {
    /// Microseconds since 1970.
    pub at_us: u64,
    /// The other end.
    pub address: SocketAddr,
    /// It was received.
    pub is_inbound: bool,
    /// Rehome has neither accepted a request of the other end, nor sent it one.
    pub is_stranger: bool,
    /// The message.
    pub bytes: Arc<[u8]>,
}

/// The messages lie one behind the other, so that keeping one allocates nothing, and the allocator
/// is not handed blocks that have long left the processor's cache.
#[derive(Debug, Default)]
struct Ring {
    entries: VecDeque<Entry>,
    bytes: VecDeque<u8>,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    at_us: u64,
    address: SocketAddr,
    is_inbound: bool,
    /// The message has a copy in another ring, which counts in its place.
    is_moved: bool,
    len: usize,
}

impl Ring {
    fn used(&self) -> usize {
        self.bytes.len() + self.entries.len() * size_of::<Logged>()
    }

    /// Copies the wanted messages among the newest `count`, the newest first.
    fn copies(&self, count: usize, is_wanted: impl Fn(&Entry) -> bool) -> Vec<Logged> {
        let (front, back) = self.bytes.as_slices();
        let mut start = self.bytes.len();
        let mut copies = Vec::new();
        for entry in self.entries.iter().rev().take(count) {
            let Entry { at_us, address, is_inbound, is_moved, len } = *entry;
            start -= len;
            if is_moved || !is_wanted(entry) {
                continue;
            }
            let bytes = match start.checked_sub(front.len()) {
                Some(at) => back[at..at + len].into(),
                None if start + len <= front.len() => front[start..start + len].into(),
                None => self.bytes.range(start..start + len).copied().collect(),
            };
            copies.push(Logged { at_us, address, is_inbound, is_stranger: false, bytes });
        }
        copies
    }
}

/// The addresses that are no strangers. Those that were not served for longest are forgotten.
#[derive(Debug, Default)]
struct Known {
    newer: BTreeSet<SocketAddr>,
    older: BTreeSet<SocketAddr>,
}

impl Known {
    fn has(&self, address: SocketAddr) -> bool {
        self.newer.contains(&address) || self.older.contains(&address)
    }

    /// Says whether the address was a stranger.
    fn add(&mut self, address: SocketAddr) -> bool {
        if self.newer.len() >= KNOWN_MAX {
            self.older = std::mem::take(&mut self.newer);
        }
        self.newer.insert(address) && !self.older.contains(&address)
    }
}

/// The ring for a message of a known address; `None` for a keep-alive, and for OPTIONS.
fn ring_for(message: &[u8]) -> Option<usize> {
    match peek::method(message)? {
        b"OPTIONS" => None,
        b"INVITE" | b"ACK" | b"BYE" | b"CANCEL" | b"PRACK" | b"UPDATE" | b"REFER" => Some(CALLS),
        b"REGISTER" => Some(REGISTRATIONS),
        _ => Some(OTHERS),
    }
}

fn is_refusal(message: &[u8]) -> bool {
    matches!(message.strip_prefix(b"SIP/2.0 "), Some([b'4'..=b'6', ..]))
}

/// Four ring buffers.
#[derive(Debug, Default)]
pub struct Log {
    bytes_max: usize,
    rings: [Ring; 4],
    known: Known,
    last_us: u64,
    /// The time of the newest message of a call that was pushed out.
    pub forgotten_us: u64,
    /// How many messages were pushed out.
    pub evicted: u64,
}

impl Log {
    /// With 0 it keeps nothing.
    #[must_use]
    pub fn new(bytes_max: usize) -> Self {
        Self { bytes_max, ..Self::default() }
    }

    /// Whether it keeps anything.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.bytes_max > 0
    }

    /// Keeps a message, unless it is a keep-alive or of an OPTIONS.
    pub fn note(&mut self, at_us: u64, address: SocketAddr, is_inbound: bool, bytes: &[u8]) {
        if !self.is_on() {
            return;
        }
        let Some(mut kind) = ring_for(bytes) else { return };
        if is_inbound || is_refusal(bytes) {
            if !self.known.has(address) {
                kind = STRANGERS;
            }
        } else if self.known.add(address) {
            self.move_from_strangers(address);
        }
        self.last_us = at_us.max(self.last_us + 1);
        self.keep(kind, self.last_us, address, is_inbound, bytes);
    }

    /// The request by which a sender has proven itself came while it was a stranger.
    fn move_from_strangers(&mut self, address: SocketAddr) {
        let strangers = &mut self.rings[STRANGERS];
        let moved = strangers.copies(LOOK_BACK, |entry| entry.address == address);
        for entry in strangers.entries.iter_mut().rev().take(LOOK_BACK) {
            entry.is_moved |= entry.address == address;
        }
        for Logged { at_us, is_inbound, bytes, .. } in moved.into_iter().rev() {
            self.keep(ring_for(&bytes).unwrap_or(OTHERS), at_us, address, is_inbound, &bytes);
        }
    }

    fn keep(
        &mut self,
        kind: usize,
        at_us: u64,
        address: SocketAddr,
        is_inbound: bool,
        bytes: &[u8],
    ) {
        let ring = &mut self.rings[kind];
        let room = self.bytes_max / 16 * SIXTEENTHS[kind];
        let len = bytes.len();
        ring.entries.push_back(Entry { at_us, address, is_inbound, is_moved: false, len });
        while ring.used() + bytes.len() > room
            && let Some(oldest) = ring.entries.pop_front()
        {
            ring.bytes.drain(..oldest.len.min(ring.bytes.len()));
            self.evicted += u64::from(!oldest.is_moved);
            if kind == CALLS {
                self.forgotten_us = self.forgotten_us.max(oldest.at_us);
            }
        }
        if !ring.entries.is_empty() {
            ring.bytes.reserve_exact(room - ring.bytes.len());
            ring.bytes.extend(bytes);
        }
    }

    /// The messages from this time on, in no order.
    #[must_use]
    pub fn since(&self, at_us: u64) -> Vec<Logged> {
        let mut all = Vec::new();
        for (kind, ring) in self.rings.iter().enumerate() {
            let copies = ring.copies(usize::MAX, |entry| entry.at_us >= at_us).into_iter();
            all.extend(copies.map(|copy| Logged { is_stranger: kind == STRANGERS, ..copy }));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_come_back_whole_wherever_the_ring_wraps() {
        let (mut log, address) = (Log::new(1_600), SocketAddr::from(([192, 0, 2, 1], 5060)));
        let text = |nth: u64| {
            format!("BYE\r\nCSeq: {nth} BYE\r\n{}", "x".repeat(nth as usize * 37 % 1_100))
        };
        for nth in 1..500 {
            log.note(nth, address, false, text(nth).as_bytes());
            let kept = log.since(0);
            assert!(kept.iter().all(|it| *it.bytes == *text(it.at_us).as_bytes()));
            assert_eq!(kept.len() as u64 + log.evicted, nth);
            assert_eq!(kept.is_empty(), text(nth).len() + size_of::<Logged>() > 1_000);
        }
        assert_eq!(log.rings[CALLS].bytes.capacity(), 1_000);
    }
}

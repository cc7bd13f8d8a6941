//! The newest SIP messages of an engine, within a bound of bytes.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;

use crate::read::cseq;

/// The eighths of the bound for calls, for REGISTER and for the rest. Each kind has its own, so
/// that the refreshes of idle phones do not push out the last call.
const EIGHTHS: [usize; 3] = [5, 2, 1];
const CALLS: usize = 0;

/// A message as it was on the wire.
#[derive(Clone, Debug)]
pub struct Logged {
    /// Microseconds since 1970.
    pub at_us: u64,
    /// The other end.
    pub address: SocketAddr,
    /// It was received.
    pub is_inbound: bool,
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

#[derive(Debug)]
struct Entry {
    at_us: u64,
    address: SocketAddr,
    is_inbound: bool,
    len: usize,
}

impl Ring {
    fn used(&self) -> usize {
        self.bytes.len() + self.entries.len() * size_of::<Logged>()
    }

    fn newest_first(&self) -> impl Iterator<Item = Logged> {
        let ((front, back), mut end) = (self.bytes.as_slices(), self.bytes.len());
        self.entries.iter().rev().map(move |&Entry { at_us, address, is_inbound, len }| {
            end -= len;
            let bytes = match end.checked_sub(front.len()) {
                Some(at) => back[at..at + len].into(),
                None if end + len <= front.len() => front[end..end + len].into(),
                None => self.bytes.range(end..end + len).copied().collect(),
            };
            Logged { at_us, address, is_inbound, bytes }
        })
    }
}

/// Three ring buffers.
#[derive(Debug, Default)]
pub struct Log {
    bytes_max: usize,
    rings: [Ring; 3],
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
        let Some((_, method)) = self.is_on().then(|| cseq(bytes)).flatten() else { return };
        let kind = match method {
            b"OPTIONS" => return,
            b"INVITE" | b"ACK" | b"BYE" | b"CANCEL" | b"PRACK" | b"UPDATE" | b"REFER" => CALLS,
            b"REGISTER" => 1,
            _ => 2,
        };
        self.last_us = at_us.max(self.last_us + 1);
        let (ring, room) = (&mut self.rings[kind], self.bytes_max / 8 * EIGHTHS[kind]);
        ring.entries.push_back(Entry {
            at_us: self.last_us,
            address,
            is_inbound,
            len: bytes.len(),
        });
        while ring.used() + bytes.len() > room
            && let Some(oldest) = ring.entries.pop_front()
        {
            ring.bytes.drain(..oldest.len.min(ring.bytes.len()));
            self.evicted += 1;
            if kind == CALLS {
                self.forgotten_us = oldest.at_us;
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
        let rings = self.rings.iter().map(Ring::newest_first);
        rings.flat_map(|ring| ring.take_while(|it| it.at_us >= at_us)).collect()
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
            log.note(nth, address, true, text(nth).as_bytes());
            let kept = log.since(0);
            assert!(kept.iter().all(|it| *it.bytes == *text(it.at_us).as_bytes()));
            assert_eq!(kept.len() as u64 + log.evicted, nth);
            assert_eq!(kept.is_empty(), text(nth).len() + size_of::<Logged>() > 1_000);
        }
        assert_eq!(log.rings[CALLS].bytes.capacity(), 1_000);
    }
}

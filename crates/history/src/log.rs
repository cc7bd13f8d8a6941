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
    /// A copy, because a datagram shares a buffer that is much larger.
    pub bytes: Arc<[u8]>,
}

/// Three ring buffers.
#[derive(Debug, Default)]
pub struct Log {
    bytes_max: usize,
    /// Each with its bytes.
    rings: [(VecDeque<Logged>, usize); 3],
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
        let (ring, used) = &mut self.rings[kind];
        ring.push_back(Logged { at_us: self.last_us, address, is_inbound, bytes: bytes.into() });
        *used += bytes.len() + size_of::<Logged>();
        while *used > self.bytes_max / 8 * EIGHTHS[kind]
            && let Some(oldest) = ring.pop_front()
        {
            *used -= oldest.bytes.len() + size_of::<Logged>();
            self.evicted += 1;
            if kind == CALLS {
                self.forgotten_us = oldest.at_us;
            }
        }
    }

    /// The messages from this time on, in no order.
    #[must_use]
    pub fn since(&self, at_us: u64) -> Vec<Logged> {
        let rings = self.rings.iter().map(|(ring, _)| ring.iter().rev());
        rings.flat_map(|ring| ring.take_while(|it| it.at_us >= at_us)).cloned().collect()
    }
}

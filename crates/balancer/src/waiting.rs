//! Keeps datagrams for a site that is missing, in case that `auto_failover` is about to give it up.
//!
//! A phone repeats a request after 0.5, 1.5, 3.5 and 7.5 s (RFC 3261 §17.1.1.2), so it would find a
//! new route up to 4 s late. Nothing depends on this table: what it lacks, the phone repeats.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use edge::Remote;
use vocab::{Instant, SiteId};

/// Datagrams that are kept. Each has a token of ours, so strangers can add none.
const DATAGRAMS_MAX: usize = 1_024;
/// A longer datagram is not kept.
const BYTES_MAX: usize = 4_096;
/// Twice the longest pause between two repetitions of most requests (T2).
const KEPT_FOR: Duration = Duration::from_secs(8);

/// Whether a message is a 2xx or a BYE. A timer of its call may fire before its retransmission.
#[must_use]
pub fn races_timer(message: &[u8]) -> bool {
    message.starts_with(b"SIP/2.0 2") || message.starts_with(b"BYE ")
}

/// A datagram of a call of `home`.
#[derive(Debug)]
pub(crate) struct Datagram {
    pub(crate) home: SiteId,
    /// The site that it was for, if that was silent.
    pub(crate) missed: Option<SiteId>,
    pub(crate) source: Remote,
    pub(crate) bytes: Bytes,
    came_at: Instant,
}

/// The datagrams in the order in which they came, each once however often it was repeated.
#[derive(Debug, Default)]
pub(crate) struct Waiting {
    datagrams: VecDeque<Datagram>,
    known: BTreeSet<Bytes>,
}

impl Waiting {
    pub(crate) fn keep(
        &mut self,
        now: Instant,
        (home, missed): (SiteId, Option<SiteId>),
        source: Remote,
        bytes: &[u8],
    ) {
        let has_room = self.datagrams.len() < DATAGRAMS_MAX && bytes.len() <= BYTES_MAX;
        if has_room && !self.known.contains(bytes) {
            // A copy, as the datagram may be a slice of a much larger buffer.
            let bytes = Bytes::copy_from_slice(bytes);
            self.known.insert(bytes.clone());
            self.datagrams.push_back(Datagram { home, missed, source, bytes, came_at: now });
        }
    }

    /// Forgets what is too old, and takes out the datagrams of the homes that are `wanted`.
    pub(crate) fn take(&mut self, now: Instant, wanted: impl Fn(SiteId) -> bool) -> Vec<Datagram> {
        let mut taken = Vec::new();
        for datagram in std::mem::take(&mut self.datagrams) {
            let is_fresh = now.since(datagram.came_at) < KEPT_FOR;
            if is_fresh && !wanted(datagram.home) {
                self.datagrams.push_back(datagram);
                continue;
            }
            self.known.remove(&datagram.bytes);
            taken.extend(is_fresh.then_some(datagram));
        }
        taken
    }
}

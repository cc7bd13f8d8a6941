//! Sends the datagrams of calls again, while the verdict says that their path loses packets.
//!
//! A site repeats a message after 0.5, 1.5 and 3.5 s (RFC 3261 §17.1.1.2). A move to another relay
//! takes two exchanges, so a few losses would keep a call silent for seconds. The edge fills the
//! first pause after each of the site's sendings, and its receiver sees ordinary retransmissions.
//! Over a lossy link, edge and site simply send each other such a message twice.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use edge::scan::Scan;
use vocab::Instant;

/// So many datagrams wait for their copies. Any further one is left to its site.
const WAITING_MAX: usize = 8_192;
/// Each datagram is sent again so often, unless its party replies.
const COPIES: u8 = 3;
/// No copy leaves after T1, when the site has repeated the message or has withdrawn it.
const USEFUL_FOR: Duration = Duration::from_millis(500);
/// The methods whose delay a caller hears. The loss of an OPTIONS is evidence, and has to show.
const METHODS: [&str; 6] = ["INVITE", "ACK", "PRACK", "UPDATE", "CANCEL", "BYE"];

/// The parties whose path from this edge loses packets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum LossyPaths {
    #[default]
    None,
    Trunks(Vec<SocketAddr>),
    All,
}

impl LossyPaths {
    fn lead_to(&self, party: SocketAddr) -> bool {
        match self {
            Self::None => false,
            Self::Trunks(trunks) => trunks.iter().any(|trunk| trunk.ip() == party.ip()),
            Self::All => true,
        }
    }
}

#[derive(Debug)]
struct Waiting {
    bytes: Bytes,
    cseq: u32,
    sent_at: Instant,
    copies_left: u8,
}

#[derive(Debug, Default)]
pub(crate) struct Resends {
    pub(crate) lossy: LossyPaths,
    /// The newest datagram for each party and Call-ID. A copy of an older one could arrive behind
    /// it, as an INVITE behind its CANCEL.
    waiting: BTreeMap<(SocketAddr, Vec<u8>), Waiting>,
    pub(crate) sent: u64,
    /// The datagrams for which there was no room.
    pub(crate) skipped: u64,
}

/// The number and the method in a CSeq.
fn cseq_of<'a>(scan: &Scan<'a>) -> Option<(u32, &'a str)> {
    let mut words = str::from_utf8(scan.cseq?).ok()?.split_ascii_whitespace();
    Some((words.next()?.parse().ok()?, words.next()?))
}

/// Whether a message belongs to a call, and its loss would keep a caller waiting.
#[must_use]
pub fn is_urgent(message: &[u8]) -> bool {
    let Some((_, method)) = cseq_of(&Scan::of(message)) else { return false };
    METHODS.contains(&method) && !message.starts_with(b"SIP/2.0 1")
}

impl Resends {
    /// Takes a datagram of a site that has just left.
    pub(crate) fn note_sent(&mut self, now: Instant, to: SocketAddr, bytes: &Bytes) {
        let is_lossy = self.lossy.lead_to(to);
        if !is_lossy && self.waiting.is_empty() || !is_urgent(bytes) {
            return;
        }
        let scan = Scan::of(bytes);
        let (Some(call_id), Some((cseq, _))) = (scan.call_id, cseq_of(&scan)) else { return };
        let key = (to, call_id.to_vec());
        self.waiting.remove(&key);
        if !is_lossy {
            return;
        }
        if self.waiting.len() == WAITING_MAX {
            self.skipped += 1;
            return;
        }
        let waiting = Waiting { bytes: bytes.clone(), cseq, sent_at: now, copies_left: COPIES };
        self.waiting.insert(key, waiting);
    }

    /// Takes a datagram from outside, which may be a response or an ACK to a waiting one.
    pub(crate) fn note_received(&mut self, from: SocketAddr, scan: &Scan<'_>) {
        if self.waiting.is_empty() {
            return;
        }
        let (Some(call_id), Some((cseq, _))) = (scan.call_id, cseq_of(scan)) else { return };
        let key = (from, call_id.to_vec());
        if self.waiting.get(&key).is_some_and(|waiting| waiting.cseq == cseq) {
            self.waiting.remove(&key);
        }
    }

    /// The copies that are to leave now. This is called once in each `tick`.
    pub(crate) fn take_due(&mut self, now: Instant, tick: Duration) -> Vec<(SocketAddr, Bytes)> {
        self.waiting.retain(|_, it| it.copies_left > 0 && now.since(it.sent_at) < USEFUL_FOR);
        let mut due = Vec::new();
        for ((to, _), waiting) in &mut self.waiting {
            if now.since(waiting.sent_at) >= tick {
                waiting.copies_left -= 1;
                due.push((*to, waiting.bytes.clone()));
            }
        }
        self.sent += due.len() as u64;
        due
    }
}

#[cfg(test)]
mod tests;

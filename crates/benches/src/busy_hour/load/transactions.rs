//! Repeats messages until they are answered, as timers A, E and G of RFC 3261 §17 do.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::{Duration, Instant};

use super::agenda::Agenda;
use super::socket::Socket;
use super::tally::Tally;
use crate::busy_hour::provider::PARTY_PORT;
use crate::overload::text::{T1, T2};

/// Who waits, by the index of the phone, key or leg.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Owner {
    Phone(usize),
    Key(usize),
    Request(usize),
    /// The 200 to an INVITE, which waits for its ACK.
    Answer(usize),
}

struct Open {
    text: String,
    from: Ipv4Addr,
    to: SocketAddrV4,
    began: Instant,
    pause: Duration,
    is_proceeding: bool,
}

pub(super) struct Transactions {
    pub(super) socket: Socket,
    /// Where all requests go.
    pub(super) edge: SocketAddrV4,
    pub(super) tally: Tally,
    /// By their owner and CSeq.
    open: BTreeMap<(Owner, u32), Open>,
    timers: Agenda<(Owner, u32)>,
}

impl Transactions {
    pub(super) fn new(edge: SocketAddrV4) -> Result<Self, String> {
        Ok(Self {
            socket: Socket::bind(PARTY_PORT)?,
            edge,
            tally: Tally::default(),
            open: BTreeMap::new(),
            timers: Agenda::default(),
        })
    }

    pub(super) fn begin(
        &mut self,
        key: (Owner, u32),
        from: Ipv4Addr,
        to: SocketAddrV4,
        text: String,
    ) {
        let began = Instant::now();
        self.socket.send(from, to, text.as_bytes());
        self.open.insert(key, Open { text, from, to, began, pause: T1, is_proceeding: false });
        self.timers.add(began + T1, key);
    }

    /// Takes a response, and says whether it is the first final one.
    pub(super) fn conclude(&mut self, key: (Owner, u32), status: u16) -> bool {
        let Some(open) = self.open.get_mut(&key) else { return false };
        if status < 200 {
            open.is_proceeding = open.text.starts_with("INVITE");
            return false;
        }
        if status == 503 {
            self.tally.refusals += 1;
        }
        self.end(key);
        true
    }

    pub(super) fn end(&mut self, key: (Owner, u32)) {
        self.open.remove(&key);
    }

    /// Sends what is due, and gives the owners that have waited in vain.
    pub(super) fn repeat(&mut self, now: Instant) -> Vec<Owner> {
        let mut timed_out = Vec::new();
        while let Some((_, key)) = self.timers.take_due(now) {
            let Some(open) = self.open.get_mut(&key) else { continue };
            let deadline = open.began + 64 * T1;
            if now >= deadline {
                self.end(key);
                timed_out.push(key.0);
                continue;
            }
            if !open.is_proceeding {
                self.socket.send(open.from, open.to, open.text.as_bytes());
                self.tally.repetitions += 1;
            }
            open.pause *= 2;
            if !open.text.starts_with("INVITE") {
                open.pause = open.pause.min(T2);
            }
            self.timers.add(deadline.min(now + open.pause), key);
        }
        timed_out
    }
}

//! What a further host with a relay answers to the probes of the edges.
//!
//! The host judges nothing, and knows no edge: it sends each probe back the way that it came, with
//! the state of its relay and its tap.

use bytes::Bytes;
use vocab::{Instant, TokenSecret};
use wire::message;

use super::beacon::{Signed, Stamp};
use super::{DRAINS_FOR, Times};

/// What an edge sends to a further host on both paths.
#[derive(Clone, Debug)]
pub(super) struct Probe {
    /// The name of the further host.
    pub(super) to: String,
    pub(super) stamp: Stamp,
    pub(super) number: u64,
    /// The relay beside an edge could take this host's calls.
    pub(super) has_relief: bool,
}

message! {
    impl struct Probe {
        to: String = 1,
        stamp: Stamp = 2,
        number: u64 = 3,
        has_relief: bool = 4,
    }
}

impl Signed for Probe {
    const MAGIC: &'static [u8; 4] = b"RHP1";
}

/// The answer to a [`Probe`].
#[derive(Clone, Debug)]
pub(super) struct Echo {
    pub(super) probe: Probe,
    pub(super) relay: Option<bool>,
    pub(super) tap: Option<bool>,
    /// The relay is about to stop.
    pub(super) drains: bool,
}

message! {
    impl struct Echo {
        probe: Probe = 1,
        relay: Option<bool> = 2,
        tap: Option<bool> = 3,
        drains: bool = 4,
    }
}

impl Signed for Echo {
    const MAGIC: &'static [u8; 4] = b"RHE1";
}

/// Answers the probes of the edges at a further host.
#[derive(Debug)]
pub struct Responder {
    name: String,
    /// Whether the host's relay answers, and has its sessions.
    pub relay: Option<bool>,
    /// Whether the host's tap answers.
    pub tap: Option<bool>,
    has_relief_until: Instant,
    drains_until: Instant,
}

impl Responder {
    /// The responder of the host that has this name.
    #[must_use]
    pub fn new(now: Instant, name: String) -> Self {
        Self { name, relay: None, tap: None, has_relief_until: now, drains_until: now }
    }

    /// The datagram to send back; `None` for anything but a probe of this host.
    pub fn answer(&mut self, now: Instant, bytes: &Bytes, secret: &TokenSecret) -> Option<Bytes> {
        let probe = Probe::open(now, bytes, secret).filter(|probe| probe.to == self.name)?;
        if probe.has_relief {
            self.has_relief_until = now + Times::default().silent;
        }
        let drains = now < self.drains_until;
        Some(Echo { probe, relay: self.relay, tap: self.tap, drains }.seal(now, secret))
    }

    /// Has the calls leave this host's relay. Returns whether they have anywhere to go.
    pub fn drain(&mut self, now: Instant) -> bool {
        let has_relief = now < self.has_relief_until;
        if has_relief {
            self.drains_until = now + DRAINS_FOR;
        }
        has_relief
    }
}

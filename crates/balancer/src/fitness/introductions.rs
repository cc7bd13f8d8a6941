//! Has phones open their NATs for the peer edge, so that it can compare its path to them.
//!
//! A phone answers an *introduction* at the peer edge. The beacon in it proves that the response
//! is fresh, so a stranger cannot replay it to get an address probed.

use std::net::SocketAddr;

use bytes::Bytes;
use vocab::Instant;

use super::beacon::{Beacon, Signed as _};
use super::party_path::PathState;
use super::{Fitness, peer_of};

impl Fitness {
    /// Introduces the phones to a peer edge that lacks phones to prove its path with: its own may
    /// be switched off, and none sends to the standby of a moving address.
    pub(super) fn introduce_phones(&mut self) {
        let now = self.own.at;
        let Some(peer) = self.heard(peer_of(self.config.me)) else { return };
        let path = &self.parties.to_phones;
        let pause = if path.state == PathState::Works && path.is_in_doubt_at_peer(now, &self.times)
        {
            self.times.settled
        } else if peer.parts.is_cut_from_parties {
            self.times.lasting
        } else if self.holder() == Some(self.config.me) {
            6 * self.times.lasting
        } else {
            return;
        };
        let phones = self.parties.take_introductions(now, pause);
        self.introduce(phones);
    }

    pub(super) fn introduce(&mut self, parties: Vec<SocketAddr>) {
        if parties.is_empty() {
            return;
        }
        let peer = peer_of(self.config.me);
        let beacon = self.bare_beacon(peer).seal(self.own.at, &self.config.secret);
        let mut target = self.config.members[peer].public;
        if !self.config.shares_address {
            target.set_port(self.config.sip.port());
        }
        for party in parties {
            self.send_request(party, |sender| sender.introduction(party, target, &beacon));
        }
    }

    pub(super) fn take_introduction(&mut self, now: Instant, from: SocketAddr, bytes: &Bytes) {
        let Some(beacon) = Beacon::open(now, bytes, &self.config.secret) else {
            self.refused += 1;
            return;
        };
        self.probing.introduced += 1;
        let is_fresh = if self.is_beside_0_5() {
            self.take_reflection(now, beacon)
        } else {
            self.is_echoed(now, &beacon)
        };
        if is_fresh && self.parties.note_introduced(now, from) {
            self.probe(now, from);
        }
    }
}

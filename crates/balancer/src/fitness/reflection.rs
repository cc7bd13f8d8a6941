//! Beacons that phones and carriers pass on between two edges which have lost each other.
//!
//! Two hosts can harm a call only if its parties reach both. Such parties can then also carry
//! beacons, which turns the partition into a cut link: each host knows that the other one lives,
//! and takes nothing from it (decision 74). A party can drop a beacon, but cannot forge one.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use vocab::Instant;

use super::beacon::{Beacon, Signed as _};
use super::parties::Party;
use super::party_path::PathState;
use super::{Fitness, Path, peer_of};

/// So many parties get each beacon while the peer is heard, in case one of them is switched off.
const COPIES: usize = 2;
/// So many parties get each beacon at first, when nobody knows which of them reach the peer.
const FIRST_COPIES: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Reflection {
    /// Since when no host has been able to pass beacons between the edges.
    needed_since: Option<Instant>,
    sent_at: Instant,
    /// When a party last brought a beacon of the peer, however old.
    came_at: Option<Instant>,
    /// How many parties have had their turn.
    turns: usize,
    pub(super) received: u64,
}

impl Fitness {
    /// Sends this edge's beacon through some parties, if that is due.
    pub(super) fn reflect(&mut self) {
        let now = self.own.at;
        let peer = peer_of(self.config.me);
        if self.is_joined_by_hosts() {
            self.reflection.needed_since = None;
            // A peer that was cut from the phones needs them to open their NATs for it again.
            if self.heard(peer).is_some_and(|report| report.parts.is_cut_from_parties) {
                self.send_reflections(self.times.lasting, COPIES);
            }
            return self.introduce_phones();
        }
        let since = *self.reflection.needed_since.get_or_insert(now);
        let is_new = self.is_within(Some(since), self.times.gone);
        let is_answered = self.is_within(self.reflection.came_at, self.times.settled);
        // Parties may take nothing from a standby, which then listens without being heard.
        let holds_alone =
            self.config.shares_address && !self.parties.is_standby && !self.has_witness();
        let is_heeded = is_new || is_answered || holds_alone || self.heard(peer).is_some();
        let pause = if is_heeded { self.times.retry } else { self.times.lasting };
        self.send_reflections(pause, if is_new { FIRST_COPIES } else { COPIES });
    }

    /// Has phones open their NATs for a peer edge that lacks phones to prove its path with: its own
    /// may be switched off, and none sends to the standby of a moving address.
    fn introduce_phones(&mut self) {
        let now = self.own.at;
        let path = &self.parties.to_phones;
        let pause = if path.state == PathState::Works && path.is_in_doubt_at_peer(now, &self.times)
        {
            self.times.settled
        } else if self.holder() == Some(self.config.me) {
            6 * self.times.lasting
        } else {
            return;
        };
        let phones = self.parties.take_introductions(now, pause);
        self.send_beacon_through(phones);
    }

    fn send_reflections(&mut self, pause: Duration, copies: usize) {
        if self.is_within(Some(self.reflection.sent_at), pause) {
            return;
        }
        self.reflection.sent_at = self.own.at;
        let parties = self.take_reflectors(copies);
        self.send_beacon_through(parties);
    }

    fn send_beacon_through(&mut self, parties: Vec<SocketAddr>) {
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
            self.send_request(party, |sender| sender.reflection(party, target, &beacon));
        }
    }

    /// Whether beacons pass between the edges in both directions, or through a witness.
    fn is_joined_by_hosts(&self) -> bool {
        let me = self.config.me;
        let peer = peer_of(me);
        let is_direct = self.are_in_touch(me, peer, self.times.hiccup + self.times.tick);
        let joins = |witness| {
            self.are_in_touch(me, witness, self.times.hiccup + self.times.tick)
                && self.are_in_touch(peer, witness, self.times.late)
        };
        is_direct || self.witnesses().any(joins)
    }

    fn has_witness(&self) -> bool {
        self.witnesses().any(|it| self.are_in_touch(self.config.me, it, self.times.silent))
    }

    fn are_in_touch(&self, one: usize, other: usize, span: Duration) -> bool {
        let exchanges = [Path::Public, Path::Private].map(|path| self.exchange(one, other, path));
        exchanges.into_iter().any(|at| self.is_within(at, span))
    }

    /// The parties whose turn it is. Carriers are spared while there are enough phones.
    fn take_reflectors(&mut self, count: usize) -> Vec<SocketAddr> {
        let phones = self.parties.phones().filter(|phone| phone.may_reflect());
        let mut chosen: Vec<_> = phones.map(|phone| phone.address).collect();
        let trunks = self.parties.trunks().filter(|trunk| trunk.may_reflect());
        chosen.extend(trunks.map(|trunk| trunk.address).take(count.saturating_sub(chosen.len())));
        let first = self.reflection.turns % chosen.len().max(1);
        chosen.rotate_left(first);
        chosen.truncate(count);
        self.reflection.turns = first + count;
        for party in self.parties.all_mut().filter(|party| chosen.contains(&party.address)) {
            party.reflects_since.get_or_insert(self.own.at);
        }
        chosen
    }

    /// Whether some party seems to pass beacons on: it answers probes, and sends no beacon back.
    pub(super) fn has_reflector(&self) -> bool {
        let reflects = |party: &Party| {
            party.may_reflect()
                && party.answered_at.is_some()
                && party.reflects_since.is_some()
                && !self.is_within(party.reflects_since, self.times.hiccup)
        };
        self.parties.phones().chain(self.parties.trunks()).any(reflects)
    }

    pub(super) fn take_reflection(&mut self, now: Instant, from: SocketAddr, bytes: &Bytes) {
        let Some(beacon) = Beacon::open(now, bytes, &self.config.secret) else {
            self.refused += 1;
            return;
        };
        self.reflection.came_at = Some(now);
        self.reflection.received += 1;
        let is_echoed = self.is_echoed(now, &beacon);
        let delay_max = self.times.gone;
        let Some(sender) = self.neighbour_mut(beacon.report.member) else { return };
        sender.note_stamp(beacon.stamp);
        if is_echoed {
            sender.note_clock(now, beacon.stamp);
        }
        if sender.is_recent(now, beacon.stamp, delay_max) {
            sender.note_report(beacon.report);
            if self.parties.note_reflector(now, from) {
                self.probe(now, from);
            }
        }
    }
}

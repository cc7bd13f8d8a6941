//! What an edge does in place of the lease while a voter runs release 0.5. It goes with the next
//! release.
//!
//! Two edges that have lost each other send their beacons through phones and carriers, which turns
//! a partition into a cut link. That works only with parties on UDP that honour `maddr`.

use std::net::SocketAddr;
use std::time::Duration;

use vocab::Instant;

use super::beacon::Beacon;
use super::parties::Party;
use super::{Fitness, Path, lags, peer_of};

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
}

impl Fitness {
    /// Whether the newest report of any member is from release 0.5.
    pub(crate) fn is_beside_0_5(&self) -> bool {
        self.others().any(|other| self.report(other).is_some_and(|it| !it.parts.knows_lease))
    }

    /// Whether a host that hears no other one may conclude that the peer has no majority.
    pub(super) fn is_last_beside_0_5(&self) -> bool {
        let knows_witness = self.witnesses().any(|it| self.report(it).is_some());
        let holds_address = self.config.shares_address && !self.parties.is_standby;
        !knows_witness || holds_address || self.has_reflector() || self.has_lost_others_in_turn()
    }

    /// Whether the paths to the others fell silent at different times. One cut between this host
    /// and the rest would have ended them all at once.
    fn has_lost_others_in_turn(&self) -> bool {
        let me = self.config.me;
        let paths = |other| [Path::Public, Path::Private].map(|path| self.arrival(other, me, path));
        let arrivals = || self.others().flat_map(paths).flatten();
        lags(arrivals().min(), arrivals().max(), self.times.silent)
    }

    /// Sends this edge's beacon through some parties, if that is due.
    pub(super) fn reflect_beside_0_5(&mut self) {
        let now = self.own.at;
        let peer = peer_of(self.config.me);
        if !self.is_beside_0_5() || self.is_joined_by_hosts() {
            self.reflection.needed_since = None;
            return;
        }
        let since = *self.reflection.needed_since.get_or_insert(now);
        let is_new = self.is_within(Some(since), self.times.gone);
        let is_answered = self.is_within(self.reflection.came_at, self.times.settled);
        // Parties may take nothing from a standby, which then listens without being heard.
        let holds_alone =
            self.config.shares_address && !self.parties.is_standby && !self.hears_witness();
        let is_heeded = is_new || is_answered || holds_alone || self.heard(peer).is_some();
        let pause = if is_heeded { self.times.retry } else { self.times.lasting };
        self.send_reflections(pause, if is_new { FIRST_COPIES } else { COPIES });
    }

    fn send_reflections(&mut self, pause: Duration, copies: usize) {
        if self.is_within(Some(self.reflection.sent_at), pause) {
            return;
        }
        self.reflection.sent_at = self.own.at;
        let parties = self.take_reflectors(copies);
        self.introduce(parties);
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

    fn hears_witness(&self) -> bool {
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

    /// Takes the report of a beacon that a party has brought, and returns whether it is recent.
    pub(super) fn take_reflection(&mut self, now: Instant, beacon: Beacon) -> bool {
        self.reflection.came_at = Some(now);
        let is_echoed = self.is_echoed(now, &beacon);
        let delay_max = self.times.gone;
        let Some(sender) = self.neighbour_mut(beacon.report.member) else { return false };
        sender.note_stamp(beacon.stamp);
        if is_echoed {
            sender.note_clock(now, beacon.stamp);
        }
        let is_recent = sender.is_recent(now, beacon.stamp, delay_max);
        if is_recent {
            sender.note_report(beacon.report);
        }
        is_recent
    }
}

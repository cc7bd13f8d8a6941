//! The sample of phones that stands for an edge's path to all of them.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use edge::Remote;
use vocab::{Connection, Instant};

use super::{MISSES_MAX, Parties, Party, Stream};
use crate::fitness::Times;
use crate::fitness::party_path::{PathReport, PathState};

/// The sample has so many phones.
const PHONES_MAX: usize = 8;
/// So many connections, or phones at so many IP addresses, do not fall silent together by chance.
const PLACES_MIN: usize = 3;

impl Party {
    /// Both edges keep the phones that come first in this order, so that their samples overlap.
    fn rank(&self, others: &[Party]) -> (bool, bool, SocketAddr) {
        let is_before =
            |it: &Party| it.address.ip() == self.address.ip() && it.address < self.address;
        (!self.is_pinged, others.iter().any(is_before), self.address)
    }
}

impl Parties {
    pub(super) fn learn_phone(&mut self, new: Party) {
        if let Some((known, _)) = self.find(new.address) {
            if new.is_pinged || !known.is_pinged {
                known.pinged_at = known.pinged_at.max(new.pinged_at);
            }
            known.is_pinged |= new.is_pinged;
            return;
        }
        self.phones.push(new);
        if self.phones.len() > PHONES_MAX {
            let places = 0..self.phones.len();
            let last = places.max_by_key(|at| self.phones[*at].rank(&self.phones));
            self.phones.remove(last.expect("the sample is full"));
        }
    }

    /// Offers the sample a phone that has a connection to this edge.
    pub(in crate::fitness) fn learn_connected_phone(&mut self, now: Instant, phone: Remote) {
        let stream = Some(Stream::FromPhone(phone));
        self.learn_phone(Party { stream, ..Party::new(phone.addr, now, true) });
    }

    /// Drops the phones whose connections have ended, because no probe can reach them.
    pub(in crate::fitness) fn keep_connected(
        &mut self,
        now: Instant,
        exists: impl Fn(Connection) -> bool,
    ) {
        let before = self.phones.len();
        self.phones.retain(|phone| match &phone.stream {
            Some(Stream::FromPhone(remote)) => remote.connection.is_some_and(&exists),
            Some(Stream::ToServer(_)) | None => true,
        });
        if before > 0 && self.phones.is_empty() {
            self.to_phones.forget_misses(now);
            self.to_phones.answered_at = None;
        }
    }

    /// Whether the answer of a phone to the peer edge tells against this edge. The few phones of
    /// this edge may all be off, so with those it takes a phone that has tried to reach it, or
    /// several connections from the place that answers the peer.
    pub(super) fn is_comparable(&self, report: &PathReport) -> bool {
        let mut places = BTreeSet::new();
        let mut connections = 0;
        for phone in self.phones.iter().filter(|phone| phone.is_pinged) {
            if report.is_introduced && phone.address.ip() == report.address.ip() {
                return true;
            }
            if phone.answered_at.is_none() {
                continue;
            }
            if phone.address == report.address {
                return true;
            }
            places.insert(phone.address.ip());
            if phone.stream.is_some() && phone.address.ip() == report.address.ip() {
                connections += 1;
            }
        }
        places.len().max(connections) >= PLACES_MIN
    }

    /// A party has brought a beacon, and has thereby opened its NAT for this edge.
    /// Returns whether it is a phone that has yet to answer this edge.
    pub(in crate::fitness) fn note_introduced(
        &mut self,
        now: Instant,
        address: SocketAddr,
    ) -> bool {
        let needs_phones = self.is_standby || self.to_phones.state != PathState::Works;
        if !needs_phones || self.trunks.contains_key(&address) {
            return false;
        }
        self.phones.retain(|phone| phone.misses < MISSES_MAX || phone.has_refused);
        let is_new = self.find(address).is_none();
        if is_new
            && self.phones.len() == PHONES_MAX
            && let Some(missed) = self.phones.iter().position(|phone| phone.misses > 0)
        {
            self.phones.remove(missed);
        }
        self.learn_phone(Party::new(address, now, true));
        self.find(address).is_some_and(|(phone, _)| phone.answered_at.is_none())
    }

    /// The phones that are to show themselves to the peer edge now, each once within `pause`.
    pub(in crate::fitness) fn take_introductions(
        &mut self,
        now: Instant,
        pause: Duration,
    ) -> Vec<SocketAddr> {
        let mut due = Vec::new();
        for phone in self.phones.iter_mut().filter(|it| it.is_pinged && it.may_reflect()) {
            if phone.introduced_at.is_none_or(|at| now.since(at) >= pause) {
                phone.introduced_at = Some(now);
                due.push(phone.address);
            }
        }
        due
    }

    /// The phone whose turn it is, and one that has just missed a probe.
    pub(super) fn phones_to_probe(&mut self, now: Instant, times: &Times) -> Vec<SocketAddr> {
        let may_be_probed = |phone: &Party| phone.is_pinged && phone.may_be_probed();
        let sample = self.phones.iter_mut().filter(|phone| may_be_probed(phone));
        let Some(next) = sample.min_by_key(|phone| phone.turn_at) else { return Vec::new() };
        let path = &mut self.to_phones;
        let is_needed = path.take_probe(now, times);
        // The pings of a few hundred phones leave no such gap.
        let newest = path.answered_at.map_or(path.probed_at, |at| at.max(path.probed_at));
        let is_quiet = now.since(newest) >= times.late;
        let has_rested = now.since(next.turn_at) >= 2 * times.settled;
        // A phone is evidence only once it has answered, so a new one is asked at once.
        let is_new = next.answered_at.is_none() && next.misses == 0;
        if !(is_needed || is_new || is_quiet && has_rested) {
            return Vec::new();
        }
        next.turn_at = now;
        let mut probed = vec![next.address];
        let others = self.phones.iter().filter(|it| may_be_probed(it) && it.address != probed[0]);
        let missed = others.filter(|it| (1..=MISSES_MAX).contains(&it.misses));
        if let Some(phone) = missed.min_by_key(|it| it.missed_since) {
            probed.push(phone.address);
        }
        probed
    }
}

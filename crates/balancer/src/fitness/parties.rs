//! The table of the trunks and phones that answer this edge.
//!
//! The pings and INVITEs of the sites are the evidence. The edge adds probes of its own while an
//! answer is missing at either edge. Each trunk has a path. The phones share one, for which a
//! sample of them stands, because a single phone may be switched off at any time.

mod budget;
mod sample;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use edge::{Aim, Remote};
use vocab::Instant;

use super::party_path::{PartyPath, PathReport, PathState};
use super::{REMEMBERED_FOR, Times};
use budget::Budget;

/// So many addresses of trunks are compared. The calls of any further one stay with their host.
const TRUNKS_MAX: usize = 4_096;
/// Each beacon tells of so many trunks, and the others take their turns.
const REPORTS_MAX: usize = 8;
/// A report takes about so many bytes, so a host name of this length takes the place of one.
const REPORT_BYTES: usize = 32;
/// The probes of a standby follow the pings with so many different delays.
const DELAY_STEPS: u32 = 5;
/// A party is left alone after so many probes in a row without an answer, if others do answer.
const MISSES_MAX: u8 = 3;

/// Who has made a trunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Owner {
    Operator,
    Tenant,
}

/// The settings of a trunk that an edge learns from a site's pings to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Terms {
    pub(crate) owner: Owner,
    /// The trunk's `watch_s`, which also bounds the edge's probes. Release 0.5 leaves it zero.
    pub(crate) watch_every: Duration,
}

/// What an edge has seen of one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    /// A site has sent an OPTIONS.
    Ping,
    /// A site has accepted a REGISTER. A phone that registers often may never need a ping.
    Registration,
    /// A site has sent an INVITE.
    Invite,
    /// A trunk has answered the ping of a site.
    TrunkPong(Terms),
    /// A phone has answered the ping of a site.
    PhonePong,
    /// A party has answered a probe of this edge.
    ProbeAnswer,
    /// A party has refused a request as coming from a stranger.
    Refusal,
    /// A party has sent a beacon back that it should have passed on.
    OwnBeacon,
    /// A party has answered any other request.
    Response,
}

/// A phone or trunk that this edge can probe.
#[derive(Debug)]
pub(super) struct Party {
    pub(super) address: SocketAddr,
    /// When a site last had to do with the party.
    pinged_at: Instant,
    /// The sites ping the party, so the operator does not mind OPTIONS to it.
    is_pinged: bool,
    /// When the last OPTIONS left for the party.
    asked_at: Instant,
    /// When a phone last had its turn for a probe.
    turn_at: Instant,
    /// When the first OPTIONS since the party's last answer left.
    missed_since: Instant,
    pub(super) answered_at: Option<Instant>,
    /// The OPTIONS since the party's last answer.
    misses: u8,
    /// The party would ban an address that it does not know for further probes.
    has_refused: bool,
    /// When the party was first given a beacon to pass on.
    pub(super) reflects_since: Option<Instant>,
    pub(super) returns_beacons: bool,
    /// When a phone was last asked to show itself to the peer edge.
    introduced_at: Option<Instant>,
    /// The connection on which the party is probed; `None` for a party on UDP.
    stream: Option<Stream>,
}

/// How an edge reaches a party that does not use UDP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stream {
    /// The edge opens a connection to this trunk's server.
    ToServer(Aim),
    /// A phone has opened this connection, and no other one would reach it.
    FromPhone(Remote),
}

#[derive(Debug)]
struct Trunk {
    party: Party,
    path: PartyPath,
    terms: Terms,
    budget: Budget,
    /// A standby follows the next ping after so many `retry` times. At a fixed pace, it could miss
    /// each gap of a path that fails in bursts.
    delay_steps: u32,
    /// When that probe is due. Further pings do not put it off.
    follow_at: Option<Instant>,
    /// When the path last worked; `None` once an outage has closed the trunk's connections.
    worked_at: Option<Instant>,
}

#[derive(Debug, Default)]
pub(super) struct Parties {
    trunks: BTreeMap<SocketAddr, Trunk>,
    phones: Vec<Party>,
    pub(super) to_phones: PartyPath,
    /// When any party has last answered.
    pub(super) answered_at: Option<Instant>,
    /// When the first request since the last answer left.
    pub(super) unanswered_since: Option<Instant>,
    /// The moving address is elsewhere, so probes leave from the public socket for beacons.
    pub(super) is_standby: bool,
    /// The pings of trunks for which the table had no room.
    pub(super) untracked: u64,
}

impl Party {
    fn new(address: SocketAddr, at: Instant, is_pinged: bool) -> Self {
        Self {
            address,
            pinged_at: at,
            is_pinged,
            asked_at: Instant(0),
            turn_at: Instant(0),
            missed_since: at,
            answered_at: None,
            misses: 0,
            has_refused: false,
            reflects_since: None,
            returns_beacons: false,
            introduced_at: None,
            stream: None,
        }
    }

    /// A party that has never answered may drop or count what comes from this address.
    fn may_be_probed(&self) -> bool {
        !self.has_refused && (self.answered_at.is_some() || self.misses < MISSES_MAX)
    }

    fn server(&self) -> Option<&Aim> {
        match &self.stream {
            Some(Stream::ToServer(server)) => Some(server),
            Some(Stream::FromPhone(_)) | None => None,
        }
    }

    pub(super) fn may_reflect(&self) -> bool {
        self.stream.is_none()
            && self.may_be_probed()
            && !self.returns_beacons
            && self.misses < MISSES_MAX
    }
}

impl Parties {
    pub(super) fn note(&mut self, at: Instant, address: SocketAddr, seen: Seen) {
        match seen {
            Seen::Ping => return self.note_ping(at, address),
            Seen::Registration => return self.learn_phone(Party::new(address, at, true)),
            Seen::Invite => {
                if let Some(trunk) = self.trunks.get_mut(&address) {
                    trunk.path.note_request(at);
                }
                return;
            }
            Seen::TrunkPong(terms) => self.learn_trunk(address, at, terms),
            Seen::PhonePong => self.learn_phone(Party::new(address, at, true)),
            Seen::Response => self.learn_phone(Party::new(address, at, false)),
            Seen::ProbeAnswer | Seen::Refusal | Seen::OwnBeacon => {}
        }
        self.note_answer(at, address, seen);
    }

    fn note_ping(&mut self, at: Instant, address: SocketAddr) {
        let Some((party, path)) = self.find(address) else { return };
        party.asked_at = at;
        if party.misses == 0 {
            party.missed_since = at;
        }
        party.misses = party.misses.saturating_add(1);
        if party.is_pinged {
            path.probed_at = at;
        }
        // A party that has never answered may sit behind a NAT that is closed to this edge.
        if party.answered_at.is_none() {
            return;
        }
        if party.is_pinged {
            path.note_request(at);
        }
        self.unanswered_since.get_or_insert(at);
    }

    fn note_answer(&mut self, at: Instant, address: SocketAddr, seen: Seen) {
        self.answered_at = Some(at);
        self.unanswered_since = None;
        // A trunk may challenge each OPTIONS, and gets those of the sites in any case.
        let may_ban = self.is_standby || !self.trunks.contains_key(&address);
        let Some((party, path)) = self.find(address) else {
            if seen == Seen::PhonePong {
                self.to_phones.note_answer(at);
            }
            return;
        };
        let is_first = party.answered_at.replace(at).is_none();
        party.has_refused |= seen == Seen::Refusal && may_ban;
        party.returns_beacons |= seen == Seen::OwnBeacon;
        let misses = std::mem::take(&mut party.misses);
        let is_on_udp = party.stream.is_none();
        if !party.is_pinged {
            return;
        }
        path.note_answer(at);
        match misses {
            _ if is_first => {}
            // On a connection, a late answer means that TCP has repeated what the path had lost.
            0 if seen == Seen::ProbeAnswer && is_on_udp => path.take_back_loss(),
            0 | 1 => {}
            _ => path.note_gap(party.missed_since..at, misses - 1),
        }
    }

    fn find(&mut self, address: SocketAddr) -> Option<(&mut Party, &mut PartyPath)> {
        if let Some(trunk) = self.trunks.get_mut(&address) {
            return Some((&mut trunk.party, &mut trunk.path));
        }
        let phone = self.phones.iter_mut().find(|phone| phone.address == address)?;
        Some((phone, &mut self.to_phones))
    }

    pub(super) fn learn_trunk(&mut self, address: SocketAddr, pinged_at: Instant, terms: Terms) {
        if let Some(trunk) = self.trunks.get_mut(&address) {
            if pinged_at > trunk.party.pinged_at {
                trunk.party.pinged_at = pinged_at;
                trunk.terms = terms;
            }
        } else if self.trunks.len() < TRUNKS_MAX {
            let party = Party::new(address, pinged_at, true);
            self.phones.retain(|phone| phone.address != address);
            let trunk = Trunk {
                party,
                path: PartyPath::default(),
                terms,
                budget: Budget::default(),
                delay_steps: 0,
                follow_at: None,
                worked_at: None,
            };
            self.trunks.insert(address, trunk);
        } else {
            self.untracked += 1;
        }
    }

    /// Notes that the trunk at an address takes connections, on which it is then probed.
    pub(super) fn learn_server(&mut self, server: Aim) {
        if let Some(trunk) = self.trunks.get_mut(&server.addr) {
            trunk.party.stream = Some(Stream::ToServer(server));
        }
    }

    /// Notes that the trunk at an address is pinged over UDP.
    pub(super) fn forget_stream(&mut self, address: SocketAddr) {
        if let Some(trunk) = self.trunks.get_mut(&address) {
            trunk.party.stream = None;
        }
    }

    /// The connection to the party at an address; `None` for a party that is on UDP or unknown.
    pub(super) fn stream_to(&self, address: SocketAddr) -> Option<&Stream> {
        let trunk = self.trunks.get(&address).map(|trunk| &trunk.party);
        let party = trunk.or_else(|| self.phones().find(|phone| phone.address == address))?;
        party.stream.as_ref()
    }

    /// How a connection to the trunk at an address is opened; `None` for any other party.
    pub(super) fn server_at(&self, address: SocketAddr) -> Option<&Aim> {
        self.trunks.get(&address)?.party.server()
    }

    /// Takes what the peer edge says of a path. An edge without the moving address sees no pings,
    /// and learns its trunks only in this way.
    pub(super) fn note_peer(&mut self, now: Instant, mut report: PathReport) {
        if !report.is_phone {
            let owner = if report.is_of_operator { Owner::Operator } else { Owner::Tenant };
            let terms = Terms { owner, watch_every: report.watch_every };
            self.learn_trunk(report.address, report.pinged_at, terms);
            if let Some(trunk) = self.trunks.get_mut(&report.address) {
                trunk.path.note_peer(now, report);
            }
            return;
        }
        if !self.is_comparable(&report) {
            report.answered_at = None;
        }
        // An edge that has restarted knows no phone to which it could prove itself.
        report.relieves = false;
        self.to_phones.note_peer(now, report);
    }

    /// The moving address has come or gone. What was measured from the other socket is void.
    pub(super) fn set_standby(&mut self, now: Instant, is_standby: bool) {
        if std::mem::replace(&mut self.is_standby, is_standby) == is_standby {
            return;
        }
        self.forget_misses(now);
        for party in self.all_mut() {
            *party = Party::new(party.address, party.pinged_at, party.is_pinged);
        }
        for path in self.paths_mut() {
            path.answered_at = None;
        }
    }

    pub(super) fn forget_misses(&mut self, now: Instant) {
        self.unanswered_since = None;
        for path in self.paths_mut() {
            path.forget_misses(now);
        }
    }

    /// The peer edge is silent, so the gaps of this time cannot be compared with anything.
    pub(super) fn forget_loss(&mut self, now: Instant) {
        for path in self.paths_mut() {
            path.forget_loss(now);
        }
    }

    /// The whole line is faulty, which has its own verdict and its own probation.
    pub(super) fn blame_line(&mut self, now: Instant) {
        for path in self.paths_mut() {
            path.forget_misses(now);
            if path.state != PathState::Works {
                path.enter(now, PathState::Works);
            }
        }
    }

    pub(super) fn end_probation_of_trunks(&mut self, now: Instant, times: &Times) {
        for trunk in self.trunks.values_mut() {
            trunk.path.end_probation(now, times);
        }
    }

    /// Judges each path anew, and returns the parties that are to be probed for it.
    pub(super) fn judge(
        &mut self,
        now: Instant,
        times: &Times,
        probation: Duration,
        has_line: bool,
    ) -> Vec<SocketAddr> {
        self.forget_old(now);
        for path in self.paths_mut() {
            path.judge(now, times, probation, has_line);
        }
        // A host that serves no phones takes no trunk either, which would then have no host.
        if self.cut_trunks(false).next().is_some() {
            self.to_phones.end_probation(now, times);
        }
        let mut probed = self.phones_to_probe(now, times);
        for trunk in self.trunks.values_mut() {
            let Trunk { party, path, terms, budget, delay_steps, follow_at, .. } = trunk;
            if self.is_standby && party.pinged_at > party.asked_at {
                follow_at.get_or_insert(party.pinged_at + times.retry * *delay_steps);
            }
            let follows_ping = follow_at.take_if(|at| *at <= now).is_some();
            if follows_ping {
                *delay_steps = (*delay_steps + 2) % DELAY_STEPS;
            }
            // A carrier may admit the standby at any time, and bans nobody for so few requests.
            let has_rested = now.since(party.asked_at) >= REMEMBERED_FOR;
            party.has_refused &= !has_rested;
            let may_be_probed = party.may_be_probed() || has_rested || path.state == PathState::Cut;
            if !may_be_probed {
                continue;
            }
            let is_affordable = budget.allows(now, terms.watch_every);
            if follows_ping {
                probed.push(party.address);
            } else if is_affordable && path.take_probe(now, times) {
                budget.spend(now, terms.watch_every);
                probed.push(party.address);
            }
        }
        probed
    }

    /// The trunks with connections that have just been out of reach for `times.lasting`.
    pub(super) fn take_long_unreached(
        &mut self,
        now: Instant,
        times: &Times,
        has_line: bool,
    ) -> BTreeSet<IpAddr> {
        let mut unreached = BTreeSet::new();
        for trunk in self.trunks.values_mut().filter(|trunk| trunk.party.stream.is_some()) {
            if trunk.worked_at.take_if(|at| now.since(*at) >= times.lasting).is_some() {
                unreached.insert(trunk.party.address.ip());
            }
            if has_line && trunk.path.is_clean(now, times.tick) {
                trunk.worked_at = Some(now);
            }
        }
        unreached
    }

    fn forget_old(&mut self, now: Instant) {
        let is_current = |party: &Party| now.since(party.pinged_at) < REMEMBERED_FOR;
        self.trunks.retain(|_, trunk| is_current(&trunk.party));
        let answered_at = self.to_phones.answered_at;
        let state = self.to_phones.state;
        self.phones.retain(|phone| {
            let is_off = phone.misses >= MISSES_MAX
                && answered_at > Some(phone.asked_at)
                && state != PathState::Suspect;
            // No site pings through an edge that is cut, which needs its sample to recover.
            !is_off && (is_current(phone) || state == PathState::Cut)
        });
        if self.is_standby {
            for path in self.paths_mut() {
                path.end_unprovable_cut(now);
            }
        } else if self.phones.is_empty() {
            self.to_phones.end_unprovable_cut(now);
        }
    }

    /// A few parties that are likely to answer, for a proof of the whole line.
    pub(super) fn likeliest(&self) -> Vec<SocketAddr> {
        let two_of = |mut parties: Vec<&Party>| {
            parties.retain(|party| party.may_be_probed());
            parties.sort_by_key(|party| (party.misses, std::cmp::Reverse(party.answered_at)));
            parties.iter().take(2).map(|party| party.address).collect::<Vec<_>>()
        };
        [two_of(self.phones.iter().collect()), two_of(self.trunks().collect())].concat()
    }

    /// The parties of [`Self::likeliest`] that may be probed now. Each trunk's budget is charged.
    pub(super) fn take_likeliest(&mut self, now: Instant) -> Vec<SocketAddr> {
        let mut parties = self.likeliest();
        parties.retain(|address| {
            let Some(Trunk { budget, terms, .. }) = self.trunks.get_mut(address) else {
                return true;
            };
            let is_affordable = budget.allows(now, terms.watch_every);
            if is_affordable {
                budget.spend(now, terms.watch_every);
            }
            is_affordable
        });
        parties
    }

    /// What the next beacon tells the peer edge. A standby also needs to hear of each ping.
    pub(super) fn take_reports(
        &mut self,
        now: Instant,
        times: &Times,
        probation: Duration,
        is_peer_standby: bool,
    ) -> Vec<PathReport> {
        let is_news = |party: &Party, path: &PartyPath| {
            path.is_news(now, times) || is_peer_standby && party.answered_at > Some(path.told_at)
        };
        let mut reports = Vec::new();
        let pinged = self.phones.iter().filter(|phone| phone.is_pinged);
        if let Some(phone) = pinged.max_by_key(|phone| phone.answered_at)
            && is_news(phone, &self.to_phones)
        {
            let report = self.to_phones.report(now, phone.address, phone.pinged_at, probation);
            let is_introduced = phone.may_reflect()
                && phone.introduced_at.is_some_and(|at| {
                    Some(at) <= phone.answered_at && now.since(at) <= times.settled
                });
            let answered_at = phone.answered_at;
            reports.push(PathReport { is_phone: true, is_introduced, answered_at, ..report });
            self.to_phones.told_at = now;
        }
        let mut trunks: Vec<_> =
            self.trunks.values_mut().filter(|it| is_news(&it.party, &it.path)).collect();
        trunks.sort_by_key(|it| (!it.path.is_urgent(now, times), it.path.told_at));
        let mut places = 0;
        for Trunk { party, path, terms, .. } in trunks {
            if places >= REPORTS_MAX {
                break;
            }
            let name = party.server().and_then(|server| server.name.as_ref());
            places += 1 + name.map_or(0, |name| name.len().div_ceil(REPORT_BYTES));
            let report = path.report(now, party.address, party.pinged_at, probation);
            reports.push(PathReport {
                is_of_operator: terms.owner == Owner::Operator,
                watch_every: terms.watch_every,
                ..report
            });
            path.told_at = now;
        }
        reports
    }

    /// The trunks that only the peer edge reaches, or else those that only this edge reaches.
    pub(super) fn cut_trunks(&self, at_this_edge: bool) -> impl Iterator<Item = SocketAddr> {
        let is_cut = move |trunk: &&Trunk| {
            let is_cut_here = trunk.path.state == PathState::Cut;
            is_cut_here == at_this_edge && trunk.path.is_cut_at_peer() != at_this_edge
        };
        self.trunks.values().filter(is_cut).map(|trunk| trunk.party.address)
    }

    /// Whether a carrier of the operator answers only the peer edge.
    pub(super) fn misses_carrier(&self) -> bool {
        self.cut_trunks(true).any(|address| self.trunks[&address].terms.owner == Owner::Operator)
    }

    /// The carriers of the operator that ignore or refuse this standby, and so cannot be compared.
    /// Silence counts only after the probe that follows a rest, as a route may have been starting.
    pub(super) fn unprobed_carriers(&self) -> Vec<SocketAddr> {
        let is_unprobed = |trunk: &&Trunk| {
            self.is_standby
                && trunk.terms.owner == Owner::Operator
                && trunk.path.state != PathState::Cut
                && !trunk.party.may_be_probed()
                && (trunk.party.has_refused || trunk.party.misses > MISSES_MAX)
        };
        self.trunks.values().filter(is_unprobed).map(|trunk| trunk.party.address).collect()
    }

    pub(super) fn phones(&self) -> impl Iterator<Item = &Party> {
        self.phones.iter()
    }

    pub(super) fn trunks(&self) -> impl Iterator<Item = &Party> {
        self.trunks.values().map(|trunk| &trunk.party)
    }

    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = &mut Party> {
        self.phones.iter_mut().chain(self.trunks.values_mut().map(|trunk| &mut trunk.party))
    }

    fn paths_mut(&mut self) -> impl Iterator<Item = &mut PartyPath> {
        self.trunks.values_mut().map(|trunk| &mut trunk.path).chain([&mut self.to_phones])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_carrier_that_ignores_the_standby_is_named_after_a_second_try_until_it_answers() {
        let carrier = SocketAddr::from(([198, 51, 100, 2], 5060));
        let mut parties = Parties { is_standby: true, ..Parties::default() };
        let mut now = Instant(0);
        for (seconds, probes, unprobed) in [(300, 3, vec![]), (400, 1, vec![carrier])] {
            let mut sent = 0;
            for _ in 0..seconds {
                now = now + Duration::from_secs(1);
                let terms = Terms { owner: Owner::Operator, watch_every: Duration::from_secs(1) };
                parties.learn_trunk(carrier, now, terms);
                for party in parties.judge(now, &Times::default(), Duration::ZERO, true) {
                    parties.note(now, party, Seen::Ping);
                    sent += 1;
                }
            }
            assert_eq!((sent, parties.unprobed_carriers()), (probes, unprobed));
        }
        parties.note(now, carrier, Seen::ProbeAnswer);
        assert_eq!(parties.unprobed_carriers(), []);
    }
}

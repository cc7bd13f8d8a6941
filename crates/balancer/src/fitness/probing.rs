//! How an edge gathers evidence from its phones and carriers: it takes what their SIP shows, and
//! sends probes where that is not enough.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use edge::scan::{Kind, Scan};
use vocab::{Connection, Instant};

use super::line::{CLEAN_PERCENT, LOSSY_PERCENT, State};
use super::options::{self, Sender};
use super::parties::{Seen, Stream};
use super::party_path::PathState;
use super::{Fitness, Output, Path, peer_of};
use crate::resends::LossyPaths;

/// The requests of an edge.
#[derive(Debug, Default)]
pub(super) struct Probing {
    pub(super) sent: u64,
    /// The responses that the peer edge's introductions have led here.
    pub(super) introduced: u64,
    /// The requests that are to leave from the SIP socket.
    outbox: Vec<(SocketAddr, Bytes)>,
    /// The requests that are to leave on connections.
    stream_outbox: Vec<(Stream, Bytes)>,
    /// When parties were last asked for a proof of the whole line.
    checked_at: Instant,
    /// When the peer's public beacons were last missing for a moment.
    line_gap_at: Option<Instant>,
}

impl Fitness {
    /// Takes what the edge has seen at its SIP socket.
    pub(crate) fn note_party(&mut self, at: Instant, party: SocketAddr, seen: Seen) {
        // A standby gets no response to what it sends from the moving address.
        if self.parties.is_standby || party.is_ipv4() != self.config.sip.is_ipv4() {
            return;
        }
        if self.is_ignored(party, seen) {
            return;
        }
        if let Seen::TrunkPong(_) = seen {
            self.parties.forget_stream(party);
        }
        self.parties.note(at, party, seen);
    }

    /// Takes what the edge has seen on a connection.
    pub(crate) fn note_stream_party(&mut self, at: Instant, stream: Stream, seen: Seen) {
        let party = match &stream {
            Stream::ToServer(server) => server.addr,
            Stream::FromPhone(phone) => phone.addr,
        };
        // Only the holder of a moving address has connections, so the standby has none to compare
        // with.
        if self.config.shares_address || self.is_ignored(party, seen) {
            return;
        }
        match (stream, seen) {
            (Stream::ToServer(server), Seen::TrunkPong(terms)) => {
                self.parties.learn_trunk(party, at, terms);
                self.parties.learn_server(server);
            }
            (Stream::FromPhone(phone), Seen::Registration | Seen::PhonePong) => {
                self.parties.learn_connected_phone(at, phone);
            }
            _ => {}
        }
        if self.parties.stream_to(party).is_some() {
            self.parties.note(at, party, seen);
        }
    }

    /// Forgets the phones whose connections have ended.
    ///
    /// When an edge has left the DNS, linphone abandons its connection there without closing it.
    /// So such an edge keeps connected phones only as the proof that a cut has ended.
    pub(crate) fn keep_connected(&mut self, exists: impl Fn(Connection) -> bool) {
        let are_evidence =
            !self.is_out_of_dns(self.config.me) || self.parties.to_phones.state == PathState::Cut;
        self.parties.keep_connected(self.own.at, |id| are_evidence && exists(id));
    }

    /// Whether a message must not put its phone into the sample.
    fn is_ignored(&self, party: SocketAddr, seen: Seen) -> bool {
        match seen {
            Seen::Registration => !self.config.pings_phones || self.is_of_member(party),
            Seen::PhonePong => self.is_of_member(party),
            _ => false,
        }
    }

    /// Whether a party runs on one of the hosts, as the phones of a drill do for a few seconds.
    fn is_of_member(&self, party: SocketAddr) -> bool {
        let private = self.config.members.iter().map(|member| member.private);
        let public = self.neighbours.iter().map(|neighbour| neighbour.public_address);
        private.chain(public).any(|address| address.ip() == party.ip())
    }

    /// Takes a datagram that may answer a request of either edge. Returns whether it does.
    pub(crate) fn take_response(&mut self, at: Instant, from: SocketAddr, bytes: &[u8]) -> bool {
        let scan = Scan::of(bytes);
        let Some(token) = scan.token(&self.config.secret) else { return false };
        if scan.kind != Kind::Response || !options::is_of_edge(&token) {
            return false;
        }
        match options::beacon_in(bytes) {
            Some(beacon) if token.site != self.config.own().site => {
                self.take_introduction(at, from, &beacon)
            }
            Some(_) => self.parties.note(at, from, Seen::OwnBeacon),
            None if options::is_refusal(bytes) => self.parties.note(at, from, Seen::Refusal),
            None => self.parties.note(at, from, Seen::ProbeAnswer),
        }
        true
    }

    /// The requests that are to leave from the SIP socket now.
    pub(crate) fn take_requests(&mut self) -> Vec<(SocketAddr, Bytes)> {
        std::mem::take(&mut self.probing.outbox)
    }

    /// The requests that are to leave on connections now.
    pub(crate) fn take_stream_requests(&mut self) -> Vec<(Stream, Bytes)> {
        std::mem::take(&mut self.probing.stream_outbox)
    }

    /// The trunks whose connections are to be closed after a long outage or pause. TCP would still
    /// deliver the INVITEs that wait in them, which have long since gone through the other edge.
    pub(crate) fn take_long_unreached(&mut self) -> BTreeSet<IpAddr> {
        let has_line = self.lines[self.config.me].state != State::Down;
        self.parties.take_long_unreached(self.own.at, &self.times, has_line)
    }

    /// The parties to which this edge's datagrams may be lost. Two lost beacons are proof enough,
    /// because a needless retransmission does no harm.
    pub(crate) fn lossy_paths(&self) -> LossyPaths {
        let has_lossy_line = self.loss_percent(self.config.me, Path::Public) > Some(0);
        if has_lossy_line || self.parties.to_phones.state == PathState::Cut {
            return LossyPaths::All;
        }
        let trunks: Vec<SocketAddr> = self.parties.cut_trunks(true).collect();
        if trunks.is_empty() { LossyPaths::None } else { LossyPaths::Trunks(trunks) }
    }

    /// Whether this edge's datagrams to the engines of other hosts may be lost, by the same proof.
    pub(crate) fn has_lossy_link(&self) -> bool {
        self.loss_percent(self.config.me, Path::Private) > Some(0)
            || self.link_loss_percent() >= LOSSY_PERCENT
    }

    /// Judges the paths to the parties, and sends the probes that are due.
    pub(super) fn judge_parties(&mut self) {
        let now = self.own.at;
        let me = self.config.me;
        if let Some(holder) = self.holder() {
            self.parties.set_standby(now, holder != me);
        }
        if self.awake_at == now {
            self.parties.forget_misses(now);
        }
        if self.heard(peer_of(me)).is_none() {
            self.parties.forget_loss(now);
        }
        // Lost probes must not drive calls from a lossy line that is better than its alternative.
        let bears_loss = self.lines[me].state == State::Lossy && !self.is_relieved_of_loss(me);
        if self.lines[me].state == State::Down || bears_loss {
            self.parties.blame_line(now);
        }
        // Phones that have had to bear a fault here must not leave once it is over.
        if self.must_keep_phones() {
            self.parties.to_phones.end_probation(now, &self.times);
        }
        // A trunk that answers again is not worth a detour over a link that loses packets.
        if self.link_loss_percent() > CLEAN_PERCENT {
            self.parties.end_probation_of_trunks(now, &self.times);
        }
        let beacon_at = self.arrival(peer_of(me), me, Path::Public);
        if self.is_within(beacon_at, self.times.down)
            && !self.is_within(beacon_at, self.times.hiccup)
        {
            self.probing.line_gap_at = Some(now);
        }
        let has_line = !self.is_within(self.probing.line_gap_at, self.times.hiccup);
        let mut probed = self.parties.judge(now, &self.times, self.config.probation, has_line);
        if self.is_line_check_due() {
            self.probing.checked_at = now;
            probed.extend(self.parties.take_likeliest(now));
            probed.sort_unstable();
            probed.dedup();
        }
        for party in probed {
            self.probe(now, party);
        }
        let waits_since = self.parties.unanswered_since;
        let parts = &mut self.own.parts;
        parts.answered_at = self.parties.answered_at;
        parts.is_answered = waits_since.is_none_or(|since| now.since(since) < self.times.late);
        self.own.parts.is_cut_from_parties = self.is_cut_from_parties();
        self.own.parts.misses_carrier = self.misses_carrier();
    }

    pub(super) fn probe(&mut self, now: Instant, party: SocketAddr) {
        self.parties.note(now, party, Seen::Ping);
        self.send_request(party, |sender| sender.probe(party));
    }

    /// Whether the moving address is to follow a carrier, which knows no other one. A tenant's
    /// trunk never decides that.
    fn misses_carrier(&self) -> bool {
        self.config.shares_address && self.parties.misses_carrier() && !self.must_keep_address()
    }

    /// Whether a move across a cut link would lose the uncopied calls of parties that answer.
    fn must_keep_address(&self) -> bool {
        self.holder() == Some(self.config.me)
            && self.is_within(self.parties.answered_at, self.times.settled)
            && !self.can_be_relieved(self.config.me)
    }

    /// Whether phones that still answer, if badly, would fare worse at the peer's own address:
    /// their calls have no copies there, or their NATs may not admit that edge.
    fn must_keep_phones(&self) -> bool {
        let me = self.config.me;
        let is_move_safe = self.can_be_relieved(me) && self.has_open_flows(peer_of(me));
        !self.config.shares_address
            && !is_move_safe
            && self.is_within(self.parties.to_phones.answered_at, self.times.lasting)
    }

    /// Whether this host is to serve nobody. One trunk never decides that: a tenant may own it.
    fn is_cut_from_parties(&self) -> bool {
        if self.must_keep_address() || self.must_keep_phones() {
            return false;
        }
        if self.parties.to_phones.state == PathState::Cut {
            return true;
        }
        // An edge that starts behind a closed SIP port knows no phone, and misses the witness too.
        let sip_at = self.own.traffic.sip_at.max(Some(self.awake_at));
        !self.config.shares_address
            && self.parties.cut_trunks(true).any(|trunk| self.parties.stream_to(trunk).is_none())
            && self.witnesses().any(|witness| self.heard(witness).is_some())
            && !self.is_within(sip_at, self.times.lasting)
    }

    /// While no beacon passes between the edges' lines, only parties can tell whose has failed.
    fn is_line_check_due(&self) -> bool {
        let me = self.config.me;
        let parted_at = self.exchange(me, peer_of(me), Path::Public).unwrap_or(self.started_at);
        if self.is_within(Some(parted_at), self.times.hiccup) {
            return false;
        }
        // Each path that falls silent calls for a new proof.
        let beacons = self.others().filter_map(|other| Some(self.report(other)?.at));
        let ceased = beacons.chain(self.proof_by_beacon(me)).map(|at| at + self.times.hiccup);
        let lost_at = ceased.filter(|at| *at <= self.own.at).max();
        let needed_from = lost_at.max(Some(parted_at + self.times.hiccup));
        let open_since = if self.parties.answered_at < needed_from {
            needed_from
        } else {
            self.parties.unanswered_since.map(|since| since + self.times.hiccup)
        };
        if open_since.is_none_or(|since| since > self.own.at) {
            return false;
        }
        let is_urgent = self.is_within(open_since, self.times.settled);
        let pause = if is_urgent { self.times.retry } else { self.times.lasting };
        !self.is_within(Some(self.probing.checked_at), pause)
    }

    pub(super) fn send_request(&mut self, to: SocketAddr, write: impl Fn(&Sender<'_>) -> Bytes) {
        let own = self.config.own();
        let is_standby = self.parties.is_standby;
        self.probing.sent += 1;
        let bytes = write(&Sender {
            address: if is_standby { own.public } else { self.config.sip },
            site: own.site,
            number: self.own.incarnation.wrapping_add(self.probing.sent),
            secret: &self.config.secret,
        });
        if is_standby {
            self.outputs.push_back(Output::Send { path: Path::Public, to, bytes });
        } else if let Some(stream) = self.parties.stream_to(to) {
            self.probing.stream_outbox.push((stream.clone(), bytes));
        } else {
            self.probing.outbox.push((to, bytes));
        }
    }
}

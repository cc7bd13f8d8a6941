//! Judges the public line of each edge against that of the other.
//!
//! ```text
//!   Unproven ── a proof ──► Fit ◄──── for `probation` ──── Recovering
//!                           │ ▲                              ▲     ▲
//!                      lags ▼ │ a proof              a proof │     │ the loss ends
//!                           Late ── lags for `down` ───────► Down  Lossy ◄── loses packets
//! ```
//! A *proof* is an exchange of beacons with another host. A line *lags* by the time from its last
//! proof to the last proof of the other edge. So no line lags when the probers fall silent, or when
//! both lines fail.

use std::time::Duration;

use vocab::Instant;

use super::{EDGES, Fitness, Path, lags, peer_of};

/// Speech is choppy from this loss on.
pub(super) const LOSSY_PERCENT: u8 = 8;
/// A line with at most this loss is worth a move from a lossy one.
pub(super) const CLEAN_PERCENT: u8 = 3;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// No beacon has ever passed, as behind a firewall. Calls may pass all the same.
    #[default]
    Unproven,
    Fit,
    Late,
    Down,
    Lossy,
    Recovering {
        since: Instant,
    },
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Line {
    pub(super) state: State,
    /// When a proof last ended a time without any.
    pub(super) proven_again_at: Instant,
    /// The newest proof, which outlasts a restart of the other host.
    pub(super) proven_at: Option<Instant>,
    /// When the sites last could not ping phones through this edge, whose NATs may have closed.
    pub(super) unpinged_at: Option<Instant>,
}

impl Fitness {
    pub(super) fn judge_lines(&mut self) {
        let is_heard = |edge| self.is_within(self.report(edge).map(|it| it.at), self.times.late);
        if self.awake_at == self.own.at || !EDGES.into_iter().all(is_heard) {
            self.apart_at = self.own.at;
        }
        let arrivals = EDGES.map(|edge| self.arrival(edge, peer_of(edge), Path::Public));
        if !arrivals.into_iter().any(|at| self.is_within(at, self.times.late)) {
            self.parted_at = self.own.at;
        }
        // A line that failed before this process started must not pass for one that never worked.
        let peer = self.report(peer_of(self.config.me));
        if peer.is_some_and(|report| report.parts.knows_lines) {
            for line in &mut self.lines {
                line.proven_at.get_or_insert(self.started_at - self.times.down);
            }
        }
        for edge in EDGES {
            let proof = self.proof(edge);
            let line = &mut self.lines[edge];
            if lags(line.proven_at, proof, self.times.down) {
                line.proven_again_at = self.own.at;
            }
            line.proven_at = line.proven_at.max(proof);
        }
        for edge in EDGES {
            self.lines[edge].state = self.next_state(edge);
            if self.loses_pings(edge) {
                self.lines[edge].unpinged_at = Some(self.own.at);
            }
        }
        self.own.parts.knows_lines = self.lines.iter().all(|line| line.proven_at.is_some());
    }

    /// Whether the sites' pings of phones fail at an edge, on its line or on the link. Without a
    /// witness, the loss of a line may be that of the other one.
    fn loses_pings(&self, edge: usize) -> bool {
        let linked_at = self.exchange(edge, peer_of(edge), Path::Private);
        let has_witness = self.witnesses().any(|witness| self.heard(witness).is_some());
        self.lines[edge].state == State::Down
            || linked_at.is_some() && !self.is_within(linked_at, self.times.settled)
            || has_witness && self.loss_percent(edge, Path::Public) >= Some(LOSSY_PERCENT)
    }

    fn next_state(&self, edge: usize) -> State {
        let now = self.own.at;
        let Line { state, proven_at, .. } = self.lines[edge];
        let lag = self.lag(edge);
        let is_proven = lag < self.times.late && self.is_within(proven_at, self.times.late);
        let loss = self.loss_percent(edge, Path::Public);
        let is_peer_clean = self.is_clean(peer_of(edge));
        match state {
            _ if lag >= self.times.down || self.has_lost_router(edge) => State::Down,
            State::Down if is_proven => State::Recovering { since: now },
            State::Down if proven_at.is_none() => State::Unproven,
            State::Down => State::Down,
            _ if is_peer_clean && loss >= Some(LOSSY_PERCENT) => State::Lossy,
            State::Lossy if is_peer_clean && loss > Some(CLEAN_PERCENT) => State::Lossy,
            State::Lossy => State::Recovering { since: now },
            State::Recovering { since } if now.since(since) < self.config.probation => state,
            State::Unproven if proven_at.is_none() => State::Unproven,
            State::Unproven | State::Late if proven_at < Some(self.started_at) => State::Late,
            _ if lag >= self.times.late => State::Late,
            State::Unproven | State::Fit | State::Late | State::Recovering { .. } => State::Fit,
        }
    }

    /// Whether a line is free of loss. Without a witness, both edges lose the same beacons, and
    /// only trunks can tell whose line that is.
    fn is_clean(&self, edge: usize) -> bool {
        let misses_trunk = |edge| self.parties.cut_trunks(edge == self.config.me).next().is_some();
        self.loss_percent(edge, Path::Public).is_some_and(|it| it <= CLEAN_PERCENT)
            || misses_trunk(peer_of(edge)) && !misses_trunk(edge)
    }

    pub(super) fn proof_by_beacon(&self, edge: usize) -> Option<Instant> {
        self.others_than(edge).filter_map(|other| self.exchange(edge, other, Path::Public)).max()
    }

    /// When the line of an edge last carried packets in both directions.
    fn proof(&self, edge: usize) -> Option<Instant> {
        self.proof_by_beacon(edge).max(self.proof_by_parties(edge))
    }

    /// When parties last proved a line on which the beacons between the edges have ceased.
    ///
    /// Beacons take the ports of RTP, so their loss alone is reason enough to leave a line. But
    /// without a witness nobody knows whose line that is, and without the link a move costs calls.
    fn proof_by_parties(&self, edge: usize) -> Option<Instant> {
        let peer = peer_of(edge);
        let parted_at = self.exchange(edge, peer, Path::Public)?;
        let has_witness = self.witnesses().any(|witness| {
            let exchanges = EDGES.map(|edge| self.exchange(edge, witness, Path::Public));
            exchanges.into_iter().any(|at| self.is_within(at, self.times.silent))
        });
        let has_link = self.is_within(self.exchange(edge, peer, Path::Private), self.times.late);
        if has_witness && has_link {
            return None;
        }
        let report = self.report(edge)?;
        let answered_at = report.parts.answered_at.max(report.traffic.response_at);
        let ceased_at =
            self.proof_by_beacon(edge).filter(|at| report.at.since(*at) >= self.times.late);
        let is_newer = lags(ceased_at.max(Some(parted_at)), answered_at, self.times.retry);
        if report.parts.is_answered && is_newer { Some(report.at) } else { answered_at }
    }

    fn lag(&self, edge: usize) -> Duration {
        let peer = peer_of(edge);
        let Some(report) = self.report(edge) else { return Duration::ZERO };
        // A process that stands still proves nothing, so only the time until its report counts.
        let behind = |own: Option<Instant>, theirs: Option<Instant>| match own.zip(theirs) {
            Some((own, theirs)) => theirs.min(report.at).since(own.max(self.apart_at)),
            None => Duration::ZERO,
        };
        let peer_proven_at = self.lines[peer].proven_at;
        let in_both_ways = behind(self.lines[edge].proven_at, peer_proven_at);
        // Beacons to a witness without a public address take the link. So only the other edge can
        // tell that a line still receives but sends no more.
        let peer_sent_at = self.arrival(peer, edge, Path::Public).min(peer_proven_at);
        let sent_at = self.arrival(edge, peer, Path::Public).map(|at| at.max(self.parted_at));
        let mut in_sending = behind(sent_at.max(self.proof_by_parties(edge)), peer_sent_at);
        if self.reaches_only_witness(edge) {
            in_sending = Duration::ZERO;
        }
        // When a fault of both lines ends, the second one gets its time to follow the first.
        in_both_ways.max(in_sending).min(report.at.since(self.lines[peer].proven_again_at))
    }

    /// Whether an edge's beacons reach a witness, but not its peer even over the link. The fault
    /// then lies between the two hosts, and a move would have to cross it.
    fn reaches_only_witness(&self, edge: usize) -> bool {
        let arrives = |to, path| self.is_within(self.arrival(edge, to, path), self.times.late);
        !arrives(peer_of(edge), Path::Private)
            && self.witnesses().any(|witness| arrives(witness, Path::Public))
    }

    /// Whether only this edge has lost its BGP session, and nothing shows that its line works.
    fn has_lost_router(&self, edge: usize) -> bool {
        let bgp = |edge| self.heard(edge).and_then(|report| report.parts.bgp);
        let proven_at = self.lines[edge].proven_at.max(Some(self.apart_at));
        bgp(edge) == Some(false)
            && bgp(peer_of(edge)) == Some(true)
            && !self.is_within(proven_at, self.times.down)
    }

    /// The loss between a member and the one that it reaches best, in the worse direction. `None`
    /// if it reaches nobody on that path.
    pub(super) fn loss_percent(&self, member: usize, path: Path) -> Option<u8> {
        let is_reached =
            |it: &usize| self.is_within(self.exchange(member, *it, path), self.times.down);
        let reached = self.others_than(member).filter(is_reached);
        reached.filter_map(|other| self.loss_between(member, other, path)).min()
    }

    /// The loss on the link between the two edges.
    pub(super) fn link_loss_percent(&self) -> u8 {
        self.loss_between(EDGES[0], EDGES[1], Path::Private).unwrap_or(0)
    }

    fn loss_between(&self, one: usize, other: usize, path: Path) -> Option<u8> {
        let loss =
            |from: usize, to| Some(self.report(to)?.hearing.get(from)?.on(path).loss_percent);
        loss(one, other).max(loss(other, one))
    }
}

//! Judges the public line of each edge against that of the other.
//!
//! ```text
//!   Unproven ── a proof ──► Fit ◄──── for `probation` ──── Recovering
//!                           │ ▲                              ▲     ▲
//!                      lags ▼ │ a proof              a proof │     │ the loss ends
//!                           Late ── lags for `DOWN_AFTER` ─► Down  Lossy ◄── loses packets
//! ```
//! A *proof* is an exchange of beacons with another host. A line *lags* by the time from its last
//! proof to the last proof of the other edge. So no line lags when the probers fall silent, or when
//! both lines fail.

use std::time::Duration;

use vocab::Instant;

use super::{EDGES, Fitness, Path, SILENT_AFTER, lags, peer_of};

/// New calls avoid a line that lags by so much.
pub(super) const LATE_AFTER: Duration = Duration::from_millis(600);
/// Running calls leave a line that lags by so much.
pub(super) const DOWN_AFTER: Duration = Duration::from_secs(1);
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
}

impl Fitness {
    pub(super) fn judge_lines(&mut self) {
        let is_heard = |edge| self.is_within(self.report(edge).map(|it| it.at), LATE_AFTER);
        if self.awake_at == self.own.at || !EDGES.into_iter().all(is_heard) {
            self.apart_at = self.own.at;
        }
        let arrivals = EDGES.map(|edge| self.arrival(edge, peer_of(edge), Path::Public));
        if !arrivals.into_iter().any(|at| self.is_within(at, LATE_AFTER)) {
            self.parted_at = self.own.at;
        }
        // A line that failed before this process started must not pass for one that never worked.
        let peer = self.report(peer_of(self.config.me));
        if peer.is_some_and(|report| report.parts.knows_lines) {
            for line in &mut self.lines {
                line.proven_at.get_or_insert(self.started_at - DOWN_AFTER);
            }
        }
        for edge in EDGES {
            let proof = self.proof(edge);
            let line = &mut self.lines[edge];
            if lags(line.proven_at, proof, DOWN_AFTER) {
                line.proven_again_at = self.own.at;
            }
            line.proven_at = line.proven_at.max(proof);
        }
        for edge in EDGES {
            self.lines[edge].state = self.next_state(edge);
        }
        self.own.parts.knows_lines = self.lines.iter().all(|line| line.proven_at.is_some());
    }

    fn next_state(&self, edge: usize) -> State {
        let now = self.own.at;
        let Line { state, proven_at, .. } = self.lines[edge];
        let lag = self.lag(edge);
        let is_proven = lag < LATE_AFTER && self.is_within(proven_at, LATE_AFTER);
        let loss = self.loss_percent(edge, Path::Public);
        let is_peer_clean =
            self.loss_percent(peer_of(edge), Path::Public).is_some_and(|it| it <= CLEAN_PERCENT);
        match state {
            _ if lag >= DOWN_AFTER || self.has_lost_router(edge) => State::Down,
            State::Down if is_proven => State::Recovering { since: now },
            State::Down if proven_at.is_none() => State::Unproven,
            State::Down => State::Down,
            _ if is_peer_clean && loss >= Some(LOSSY_PERCENT) => State::Lossy,
            State::Lossy if is_peer_clean && loss > Some(CLEAN_PERCENT) => State::Lossy,
            State::Lossy => State::Recovering { since: now },
            State::Recovering { since } if now.since(since) < self.config.probation => state,
            State::Unproven if proven_at.is_none() => State::Unproven,
            State::Unproven | State::Late if proven_at < Some(self.started_at) => State::Late,
            _ if lag >= LATE_AFTER => State::Late,
            State::Unproven | State::Fit | State::Late | State::Recovering { .. } => State::Fit,
        }
    }

    /// For how long no beacon has passed the line of this edge, once that is suspicious. `None`
    /// also for a moving address, unless both edges agree that its responses would arrive here.
    pub(crate) fn own_address_unproven_for(&self) -> Option<Duration> {
        let me = self.config.me;
        let lasted = self.own.at.since(self.proof_by_beacon(me)?);
        let is_holder =
            self.holder() == Some(me) && !self.is_within(Some(self.apart_at), LATE_AFTER);
        if self.config.shares_address && !is_holder || lasted < LATE_AFTER {
            return None;
        }
        Some(lasted)
    }

    pub(super) fn proof_by_beacon(&self, edge: usize) -> Option<Instant> {
        self.others_than(edge).filter_map(|other| self.exchange(edge, other, Path::Public)).max()
    }

    /// When the line of an edge last carried packets in both directions.
    fn proof(&self, edge: usize) -> Option<Instant> {
        let by_beacon = self.proof_by_beacon(edge);
        let has_witness = self.witnesses().any(|witness| {
            let exchanges = EDGES.map(|edge| self.exchange(edge, witness, Path::Public));
            exchanges.into_iter().any(|at| self.is_within(at, SILENT_AFTER))
        });
        if has_witness || self.exchange(edge, peer_of(edge), Path::Public).is_none() {
            return by_beacon;
        }
        // Two edges alone cannot tell whose line has parted them, but phones that answer one can.
        by_beacon.max(self.report(edge)?.traffic.response_at)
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
        let in_sending = behind(sent_at, peer_sent_at);
        // When a fault of both lines ends, the second one gets its time to follow the first.
        in_both_ways.max(in_sending).min(report.at.since(self.lines[peer].proven_again_at))
    }

    /// Whether only this edge has lost its BGP session, and nothing shows that its line works.
    fn has_lost_router(&self, edge: usize) -> bool {
        let bgp = |edge| self.heard(edge).and_then(|report| report.parts.bgp);
        let proven_at = self.lines[edge].proven_at.max(Some(self.apart_at));
        bgp(edge) == Some(false)
            && bgp(peer_of(edge)) == Some(true)
            && !self.is_within(proven_at, DOWN_AFTER)
    }

    /// The loss between a member and the one that it reaches best, in the worse direction. `None`
    /// if it reaches nobody on that path.
    pub(super) fn loss_percent(&self, member: usize, path: Path) -> Option<u8> {
        let loss =
            |from: usize, to| Some(self.report(to)?.hearing.get(from)?.on(path).loss_percent);
        let is_reached = |it: &usize| self.is_within(self.exchange(member, *it, path), DOWN_AFTER);
        let reached = self.others_than(member).filter(is_reached);
        reached.filter_map(|other| loss(member, other).max(loss(other, member))).min()
    }
}

//! When a host runs the operator's `move` program, which takes a floating address or rewrites DNS
//! records (decision 56).
//!
//! An edge *claims* a run in its beacons. Each member *agrees* to one claim at a time, and a run
//! needs a majority of the members from its beginning to its end. So two hosts never run at once
//! while either hears anybody. An edge that hears nobody follows its [`Verdict`].

use std::time::Duration;

use vocab::Instant;
use wire::message;

use super::{EDGES, Fitness, Path, Verdict, lags, peer_of};

/// A run is ended after this time, and a provider gets as long again to carry it out.
const MOVES_WITHIN: Duration = Duration::from_mins(1);
/// The first run for a change of the DNS is ended after this time, because calls fail meanwhile. A
/// program that is merely slow has the whole minute in its next run.
const FIRST_UPDATE_WITHIN: Duration = Duration::from_secs(12);
/// The pause after a failed run begins so, and doubles up to `DOUBLINGS_MAX` times.
const PAUSE: Duration = Duration::from_secs(2);
const DOUBLINGS_MAX: u32 = 5;

/// One run of the program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// Tells this run from all earlier ones.
    pub began_at: Instant,
    /// The edges that phones are to use, by their places among the members; at least one.
    pub fit: Vec<usize>,
    /// The edges that phones are not to use. One of which nothing is known is in neither list.
    pub unfit: Vec<usize>,
}

/// What a member says of moves in its beacons.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Stance {
    claims: bool,
    agrees_to: Option<u64>,
    /// When this edge last began or ended a run.
    ran_at: Option<Instant>,
    /// A bit for each edge that the run has named as fit; 0 unless the whole result is known.
    published: u8,
}

message! {
    impl struct Stance {
        claims: bool = 1,
        agrees_to: Option<u64> = 2,
        ran_at: Option<Instant> = 3,
        published: u8 = 4,
    }
}

/// What an edge keeps to itself.
#[derive(Debug, Default)]
pub(super) struct Mover {
    running: Option<Move>,
    /// The run has no other reason than [`Fitness::is_holder_unreached`].
    is_on_suspicion: bool,
    /// Since when each edge has been fit without a break.
    fit_since: [Option<Instant>; 2],
    reviewed_at: Instant,
    /// When the last run ended, if it failed.
    failed_at: Option<Instant>,
    /// The newest `ran_at` of either edge with its `published`, which outlast the other's restart.
    last_run: Option<(Instant, u8)>,
    /// The edges that were last to be named as fit and as unfit.
    wish: [u8; 2],
    /// Runs for that wish, and the earliest time of the next one.
    tries: u32,
    next_at: Instant,
}

fn bits(edges: &[usize]) -> u8 {
    edges.iter().map(|edge| 1 << edge).sum()
}

impl Fitness {
    /// The run that is to be under way. The caller starts a new one, and ends any other.
    #[must_use]
    pub fn wanted_move(&self) -> Option<&Move> {
        self.mover.running.as_ref()
    }

    pub(super) fn end_move(&mut self, has_succeeded: bool) {
        let Some(run) = self.mover.running.take() else { return };
        let now = self.own.at;
        let is_whole = has_succeeded && run.fit.len() + run.unfit.len() == EDGES.len();
        self.own.stance.ran_at = Some(now);
        self.own.stance.published = if is_whole { bits(&run.fit) } else { 0 };
        let is_awaited = has_succeeded && (self.config.shares_address || !is_whole);
        let pause = if is_awaited { MOVES_WITHIN } else { PAUSE };
        self.mover.next_at = now + pause * (1 << self.mover.tries.min(DOUBLINGS_MAX));
        self.mover.tries += 1;
        self.mover.failed_at = if has_succeeded { None } else { Some(now) };
    }

    /// Whether the last run has left this member's edge out of the DNS records.
    pub(super) fn is_out_of_dns(&self, member: usize) -> bool {
        let published = self.mover.last_run.map_or(0, |(_, published)| published);
        let is_known = !self.config.shares_address && published != 0;
        is_known && EDGES.contains(&member) && published & bits(&[member]) == 0
    }

    /// When either edge last began or ended a run.
    pub(super) fn moved_at(&self) -> Option<Instant> {
        self.mover.last_run.map(|(at, _)| at)
    }

    /// Whether a provider may still be carrying a run out.
    pub(super) fn is_move_under_way(&self) -> bool {
        self.is_within(self.moved_at(), MOVES_WITHIN)
    }

    pub(super) fn judge_move(&mut self) {
        let now = self.own.at;
        let wish = if self.config.moves && EDGES.contains(&self.config.me) {
            self.review_wish()
        } else {
            None
        };
        self.own.stance.claims = self.mover.running.is_some() || wish.is_some();
        self.vote();
        let may_run = self.has_majority() || self.may_act_alone();
        match (&self.mover.running, wish) {
            // A request that waits for this host's own line must not succeed when that is back.
            (Some(_), _) if self.mover.is_on_suspicion && self.is_holder_cleared() => {
                self.end_move(false)
            }
            (Some(run), _) if !may_run || now.since(run.began_at) >= self.time_for_run() => {
                self.end_move(false)
            }
            (None, Some(run)) if may_run => {
                self.own.stance.ran_at = Some(now);
                self.own.stance.published = 0;
                self.mover.running = Some(run);
                self.mover.is_on_suspicion = self.is_holder_unreached();
            }
            (Some(_) | None, _) => {}
        }
    }

    fn time_for_run(&self) -> Duration {
        let is_first_update = !self.config.shares_address && self.mover.tries == 0;
        if is_first_update { FIRST_UPDATE_WITHIN } else { MOVES_WITHIN }
    }

    /// The run that this edge would begin now.
    fn review_wish(&mut self) -> Option<Move> {
        let now = self.own.at;
        // An edge that has stood still or heard nobody was gone for the others, so its probation
        // begins anew.
        if now.since(self.mover.reviewed_at) >= self.times.gone || self.is_alone() {
            self.mover.fit_since[self.config.me] = None;
        }
        self.mover.reviewed_at = now;
        for edge in EDGES {
            let since = self.mover.fit_since[edge].unwrap_or(now);
            self.mover.fit_since[edge] = self.is_fit(edge).then_some(since);
        }
        let stances = EDGES.into_iter().filter_map(|edge| Some(self.report(edge)?.stance));
        let newest = stances.filter_map(|it| Some((it.ran_at?, it.published))).max();
        // A moment that has travelled as an age differs a little from one beacon to the next.
        if !lags(newest.map(|it| it.0), self.mover.last_run.map(|it| it.0), self.times.gone) {
            self.mover.last_run = newest;
        }
        let fit = if self.config.shares_address {
            self.wish_for_address()
        } else {
            self.wish_for_records()
        };
        let fit = fit.unwrap_or_default();
        let has_started_alone = self.others().all(|other| self.report(other).is_none());
        let may_be_cut_off = self.verdict == Verdict::CutOff && !self.needs_no_majority();
        let removes = !has_started_alone && !may_be_cut_off;
        let unfit: Vec<_> =
            EDGES.into_iter().filter(|edge| !fit.contains(edge) && removes).collect();
        let wish = [bits(&fit), bits(&unfit)];
        if wish != self.mover.wish && self.mover.running.is_none() {
            self.mover.wish = wish;
            self.mover.tries = 0;
            self.mover.next_at = self.mover.next_at.min(now + PAUSE);
        }
        // Runs that failed while this host had no line say nothing about the provider.
        if let Some(failed_at) = self.mover.failed_at
            && failed_at < self.lines[self.config.me].proven_again_at
        {
            self.mover.next_at = self.mover.next_at.min(failed_at + PAUSE);
        }
        (!fit.is_empty() && now >= self.mover.next_at).then_some(Move { began_at: now, fit, unfit })
    }

    /// A floating address goes to a fitter edge, and stays there.
    fn wish_for_address(&self) -> Option<Vec<usize>> {
        let me = self.config.me;
        if !self.is_fit(me) || self.is_within(self.own.traffic.sip_at, self.times.settled) {
            return None;
        }
        let sip_at = self.peer_traffic().and_then(|it| it.sip_at).max(self.own.traffic.sip_at);
        let is_nowhere = self.witnesses().any(|witness| self.heard(witness).is_some())
            && !self.is_within(sip_at.max(Some(self.apart_at)), self.times.lasting)
            && (self.mover.tries > 0 || !self.is_move_under_way());
        let has_peer_failed = !self.is_fit(peer_of(me)) || self.is_holder_unreached();
        (has_peer_failed || is_nowhere && self.own.parts.leads).then(|| vec![me])
    }

    /// Whether the other edge has the address and passes for fit, although neither beacons nor SIP
    /// pass its line any more. Without a witness, the provider decides whose line has failed: only
    /// a host with a line can ask it. Any SIP ends the suspicion, so the address never goes back.
    fn is_holder_unreached(&self) -> bool {
        let peer = peer_of(self.config.me);
        let beacon_at = self.proof_by_beacon(peer);
        let sip_at = self.peer_traffic().and_then(|it| it.sip_at);
        let parted_at = self.exchange(self.config.me, peer, Path::Public);
        // The silence of a holder without UDP peers says nothing, and its connections may work.
        let response_at = self.peer_traffic().and_then(|it| it.response_at);
        let has_peers_to_ask = !lags(response_at, beacon_at, 6 * self.times.lasting);
        // A witness that has lost both edges just as they parted points to a fault of both lines.
        let is_blind =
            |it| self.is_gone(it) || lags(self.proof_by_beacon(it), parted_at, self.times.silent);
        self.is_peer_fit_holder()
            && has_peers_to_ask
            && parted_at.is_some()
            && self.witnesses().all(is_blind)
            && !self.is_within(beacon_at.max(Some(self.apart_at)), self.times.gone)
            && !lags(beacon_at, sip_at, self.times.late)
    }

    fn is_holder_cleared(&self) -> bool {
        let proven_at = self.lines[peer_of(self.config.me)].proven_at;
        self.is_peer_fit_holder() && self.is_within(proven_at, self.times.late)
    }

    fn is_peer_fit_holder(&self) -> bool {
        let peer = peer_of(self.config.me);
        self.holder() == Some(peer) && self.is_fit(peer)
    }

    /// The first fit edge keeps the records. An edge that has left them returns after probation.
    fn wish_for_records(&self) -> Option<Vec<usize>> {
        let published = self.mover.last_run.map_or(0, |(_, published)| published);
        let mut fit: Vec<usize> = EDGES.into_iter().filter(|edge| self.is_fit(*edge)).collect();
        let is_trusted = |edge: &usize| {
            published & bits(&[*edge]) != 0
                || !self.is_within(self.mover.fit_since[*edge], self.config.probation)
        };
        if fit.iter().any(is_trusted) {
            fit.retain(is_trusted);
        }
        // A run that has not ended says nothing yet of the records.
        let is_peer_at_it = self.heard(peer_of(self.config.me)).is_some_and(|it| it.stance.claims)
            && !self.own.stance.claims;
        let is_settled = self.own.at.since(self.awake_at) >= self.times.gone;
        (is_settled
            && !is_peer_at_it
            && fit.first() == Some(&self.config.me)
            && bits(&fit) != published)
            .then_some(fit)
    }

    /// Whether an edge is there, and no other one is fitter.
    fn is_fit(&self, edge: usize) -> bool {
        let peer = peer_of(edge);
        match (self.heard(edge), self.heard(peer)) {
            (None, _) => !self.is_gone(edge),
            (Some(_), Some(_)) => self.shortfall(edge) <= self.shortfall(peer),
            (Some(own), None) => !own.traffic.reached.is_empty(),
        }
    }

    fn is_gone(&self, member: usize) -> bool {
        let heard_at = self.report(member).map(|report| report.at);
        !self.is_within(heard_at.max(Some(self.awake_at)), self.times.gone)
    }

    /// A vote stays with its edge for as long as that one claims.
    fn vote(&mut self) {
        let claims = |edge: &usize| {
            !self.is_gone(*edge) && self.report(*edge).is_some_and(|it| it.stance.claims)
        };
        let kept = self.own.stance.agrees_to.map(|edge| edge as usize);
        // An edge that does not run yet gives way to the first one, so that no tie lasts.
        let is_bound = kept != Some(self.config.me) || self.mover.running.is_some();
        let first_choice = if is_bound { kept } else { None };
        let chosen = first_choice.into_iter().chain(EDGES).find(claims);
        self.own.stance.agrees_to = chosen.map(|edge| edge as u64);
    }

    fn has_majority(&self) -> bool {
        let agrees = |member: &usize| {
            self.heard(*member).is_some_and(|it| it.stance.agrees_to == Some(self.own.member))
        };
        let members = self.config.members.len();
        agrees(&self.config.me) && 2 * (0..members).filter(agrees).count() > members
    }

    fn may_act_alone(&self) -> bool {
        if !self.config.shares_address {
            return self.is_alone() && (self.is_firmly(Verdict::Survivor) || self.may_add_itself());
        }
        // No SIP reaches an edge without the address, but one that is cut off reaches no provider
        // either. Only the edge that had the older SIP asks, so nobody takes the address back.
        let peer_sip_at = self.report(peer_of(self.config.me)).and_then(|it| it.traffic.sip_at);
        let has_outlived = self.is_firmly(Verdict::Survivor) || self.needs_no_majority();
        self.is_alone() && has_outlived && peer_sip_at > self.own.traffic.sip_at
    }

    /// Whether a host that is cut off has to put itself into the DNS, because it may be the last
    /// one. If it was there already, the others may have removed it since, and must prevail.
    fn may_add_itself(&self) -> bool {
        let published = self.mover.last_run.map_or(0, |(_, published)| published);
        self.is_firmly(Verdict::CutOff)
            && self.has_outlived_peer()
            && published & bits(&[self.config.me]) == 0
    }

    fn is_alone(&self) -> bool {
        self.others().all(|other| self.is_gone(other))
    }
}

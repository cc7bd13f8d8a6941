//! Which edge claims the moving address, and whose verdict about a site counts.
//!
//! The edge that *leads* announces the address as usual. The other one announces it as a last
//! resort, so the routers have a way even if both edges err. The edge at which SIP arrives *holds*
//! the address, whoever claims it.

use std::cmp::Ordering;

use vocab::SiteId;

use super::beacon::{Report, Traffic};
use super::line::{CLEAN_PERCENT, State};
use super::{EDGES, Fitness, Path, Verdict, lags, peer_of};

/// What an edge's host is to tell its router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Announce {
    /// The moving address, with an AS path that is shorter than any usual one.
    First,
    /// The moving address, with the usual AS path of its site.
    Usual,
    /// The moving address, with an AS path that is longer than any usual one.
    Last,
    /// No route, because no engine has served this edge yet.
    Nothing,
}

/// Why an edge is less fit than it could be, the mildest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shortfall {
    /// The edge yields for a drill, or because it is about to stop.
    StandsBack,
    /// Its public line loses packets.
    Loss,
    /// The edge's process pauses repeatedly, because its host lacks CPU time.
    NoCpu,
    /// A carrier of the operator answers only the peer edge.
    NoCarrier,
    /// Beacons pass its line, but the SIP of its phones or of the moving address does not.
    NoSip,
    /// Its host has no BGP session.
    NoBgp,
    /// It reaches no site that can serve.
    NoSite,
    /// Its public line is down.
    NoLine,
}

impl Fitness {
    /// What this host is to tell its router.
    #[must_use]
    pub fn announcement(&self) -> Announce {
        let engine_at = self.own.traffic.engine_at;
        // An edge that is not heard may be fitter. Of two that miss all engines, as in an overload,
        // the one that has the address keeps it.
        let may_be_worse =
            !self.is_within(engine_at, self.times.gone) && self.peer_traffic().is_none();
        if engine_at.is_none() {
            Announce::Nothing
        } else if self.own.parts.leads && !may_be_worse {
            if self.outbids_peer() { Announce::First } else { Announce::Usual }
        } else {
            Announce::Last
        }
    }

    /// Whether the first edge is proven to be useless. Its host should then lengthen or withdraw
    /// its route, but cannot while its service hangs.
    fn outbids_peer(&self) -> bool {
        let first = EDGES[0];
        if self.config.me == first {
            return false;
        }
        // Without the witness, a silent host may still serve, unless only its edge is silent.
        let is_confirmed = self.has_majority_without_peer() && !self.is_beside_0_5()
            || self.own.traffic.reached.contains(&self.config.members[first].site);
        self.is_firmly(Verdict::Survivor) && is_confirmed
            || self.shortfall(first) >= Some(Shortfall::NoSip)
    }

    /// Why this edge yields, if it hears a strictly fitter one.
    #[must_use]
    pub fn yields(&self) -> Option<Shortfall> {
        let peer = peer_of(self.config.me);
        self.heard(peer)?;
        self.shortfall(self.config.me).filter(|own| Some(*own) > self.shortfall(peer))
    }

    pub(super) fn shortfall(&self, edge: usize) -> Option<Shortfall> {
        let report = self.heard(edge)?;
        let line = self.lines.get(edge)?.state;
        let peer_served_at = self.heard(peer_of(edge)).and_then(|it| it.traffic.served_at);
        let served_at =
            report.traffic.served_at.map(|at| at.max(self.apart_at).max(self.unserved_at));
        if line == State::Down {
            Some(Shortfall::NoLine)
        } else if lags(served_at, peer_served_at.min(Some(report.at)), self.times.late) {
            Some(Shortfall::NoSite)
        } else if report.parts.bgp == Some(false) {
            Some(Shortfall::NoBgp)
        } else if report.parts.misses_sip {
            Some(Shortfall::NoSip)
        } else if report.parts.misses_carrier {
            Some(Shortfall::NoCarrier)
        } else if self.starves_alone(edge) {
            Some(Shortfall::NoCpu)
        } else if self.is_relieved_of_loss(edge) {
            Some(Shortfall::Loss)
        } else if report.parts.stands_back {
            Some(Shortfall::StandsBack)
        } else {
            None
        }
    }

    /// Whether the other edge reaches the sites that `edge` serves. Otherwise a move would give
    /// those sites up with their uncopied calls, which is worse than choppy sound.
    pub(super) fn can_be_relieved(&self, edge: usize) -> bool {
        let Some((own, peer)) = self.heard(edge).zip(self.heard(peer_of(edge))) else {
            return false;
        };
        own.traffic.serving().iter().all(|site| peer.traffic.reached.contains(site))
    }

    /// Whether the calls of an edge with a lossy line fare better through the other edge. They
    /// do not if the link between the two loses packets as well.
    pub(super) fn is_relieved_of_loss(&self, edge: usize) -> bool {
        self.lines[edge].state == State::Lossy
            && self.lines[peer_of(edge)].state != State::Down
            && self.can_be_relieved(edge)
            && self.link_loss_percent() <= CLEAN_PERCENT
    }

    /// Whether the host of an edge lacks CPU time, while the other one is well. The last report
    /// counts, because such a host is silent for most of the time. Across a cut link, a move would
    /// lose the calls that have no copy.
    pub(super) fn starves_alone(&self, edge: usize) -> bool {
        let peer = peer_of(edge);
        let Some(report) = self.report(edge) else { return false };
        let linked_at = self.arrival(edge, peer, Path::Private);
        report.parts.starves
            && !lags(linked_at, Some(report.at), self.times.settled)
            && self.heard(peer).is_some_and(|report| !report.parts.starves)
            && self.lines[peer].state != State::Down
    }

    pub(super) fn judge_lead(&mut self) {
        let me = self.config.me;
        let led = self.own.parts.leads;
        let mut reports = EDGES.into_iter().filter_map(|edge| self.heard(edge));
        if !reports.any(|report| report.traffic.served_at == Some(report.at)) {
            self.unserved_at = self.own.at;
        }
        if self.holder() == Some(me) {
            self.held_address_at = Some(self.own.at);
        }
        self.judge_sip();
        self.own.parts.leads = match self.heard(peer_of(me)) {
            Some(peer) => self.leads_beside(peer),
            None if self.is_within(Some(self.awake_at), self.times.silent) => led,
            None if self.has_given_up() => false,
            None => self.has_outlived_peer() || self.may_offer_route(),
        };
        let is_cut_off = self.others().all(|other| self.heard(other).is_none());
        let has_failed = self.yields().is_some() || is_cut_off && !self.own.parts.leads;
        // An edge that has only just started is on no probation.
        if has_failed && (led || self.unfit_at.is_some()) {
            self.unfit_at = Some(self.own.at);
        }
        self.own.parts.is_steady = !self.is_within(self.unfit_at, self.config.probation);
    }

    /// Whether the second edge announces its usual route although only parties have answered it.
    /// Routers prefer the first edge, so the address moves only if that edge has yielded.
    fn may_offer_route(&self) -> bool {
        self.config.me == EDGES[1]
            && self.own.parts.bgp == Some(true)
            && self.is_firmly(Verdict::Survivor)
    }

    /// Notices a closed SIP port, or a route that ends elsewhere: the witness's beacons arrive, but
    /// its probes of the moving address have ceased, and so has all other SIP.
    fn judge_sip(&mut self) {
        let now = self.own.at;
        let me = self.config.me;
        let is_well = |edge| self.heard(edge).is_some() && self.shortfall(edge).is_none();
        let is_probing = |it| self.is_within(self.exchange(me, it, Path::Public), self.times.late);
        // Beside SIP from phones alone, a silence would mean nothing.
        let expects_sip = self.config.shares_address
            && self.own.traffic.was_probed
            && !self.is_move_under_way()
            && self.own.parts.leads
            && EDGES.into_iter().all(is_well)
            && self.witnesses().any(is_probing);
        if !expects_sip || self.awake_at == now {
            self.expects_sip_since = now;
        }
        let own_at = self.own.traffic.sip_at;
        let anywhere_at = own_at.max(self.peer_traffic().and_then(|peer| peer.sip_at));
        let is_silent =
            !self.is_within(anywhere_at.max(Some(self.expects_sip_since)), self.times.settled);
        if is_silent && anywhere_at > self.missed_sip_at {
            self.missed_sip_at = Some(now);
        }
        self.own.parts.misses_sip = self.missed_sip_at > own_at
            && self.is_within(self.missed_sip_at, super::REMEMBERED_FOR)
            || self.own.parts.is_cut_from_parties;
    }

    /// Both edges come to opposite results from the same two reports.
    fn leads_beside(&self, peer: &Report) -> bool {
        let me = self.config.me;
        let is_first = me == EDGES[0];
        match self.shortfall(me).cmp(&self.shortfall(peer_of(me))) {
            Ordering::Less => true,
            Ordering::Greater => false,
            // A provider takes seconds for each move, so a floating address stays where it is.
            Ordering::Equal
                if self.config.moves
                    && let Some(holder) = self.holder() =>
            {
                holder == me
            }
            Ordering::Equal if self.is_way_back_free() => is_first,
            Ordering::Equal if self.own.parts.leads != peer.parts.leads => self.own.parts.leads,
            Ordering::Equal => self.holder().map_or(is_first, |holder| holder == me),
        }
    }

    /// Whether the first edge can have the address without any cost to a phone.
    fn is_way_back_free(&self) -> bool {
        let [Some(first), Some(second)] = EDGES.map(|edge| self.heard(edge)) else { return false };
        first.parts.is_steady
            && !second.traffic.has_connections
            && second.traffic.reached.iter().all(|site| first.traffic.reached.contains(site))
    }

    /// The edge at which the SIP for the moving address arrives; `None` if that is not clear.
    pub(super) fn holder(&self) -> Option<usize> {
        if !self.config.shares_address {
            return None;
        }
        let me = self.config.me;
        let own_at = self.own.traffic.sip_at;
        match self.heard(peer_of(me)).map(|peer| peer.traffic.sip_at) {
            Some(peer_at) if lags(peer_at, own_at, self.times.late) => Some(me),
            Some(peer_at) if lags(own_at, peer_at, self.times.late) => Some(peer_of(me)),
            None if self.is_within(Some(self.awake_at), self.times.silent) => None,
            // An edge that is cut off has no such SIP by the time that it finds the other site
            // dead.
            None if self.is_within(own_at, self.times.late) => Some(me),
            Some(_) | None => None,
        }
    }

    /// Whether the moving address is with the peer of an edge. An edge that has yielded needs no
    /// silence to prove that, once SIP arrives at its peer.
    pub(super) fn has_lost_address(&self, edge: usize) -> bool {
        let peer = peer_of(edge);
        let sip_at = |edge| self.heard(edge).and_then(|report| report.traffic.sip_at);
        let has_yielded = self.config.shares_address
            && self.shortfall(edge) > self.shortfall(peer)
            && sip_at(peer) > sip_at(edge);
        has_yielded || self.holder() == Some(peer)
    }

    /// Whether this edge has given the address up, and SIP arrives at the other one.
    pub(crate) fn has_handed_over(&self) -> bool {
        let has_just_held = self.is_within(self.held_address_at, self.times.lasting);
        !self.own.parts.leads
            && (!self.own.parts.is_steady || self.yields().is_some() || has_just_held)
            && self.holder() == Some(peer_of(self.config.me))
    }

    /// Whether phones at this edge's own address are cut off from their calls, because the link is
    /// cut and the site that runs those is served by a well peer.
    pub(crate) fn is_cut_from_calls(&self, running_at: SiteId) -> bool {
        let me = self.config.me;
        let linked_at = self.exchange(me, peer_of(me), Path::Private).max(Some(self.awake_at));
        !self.config.shares_address
            && !self.is_within(linked_at, self.times.settled)
            && !self.own.traffic.reached.contains(&running_at)
            && self.shortfall(peer_of(me)).is_none()
            && self.peer_traffic().is_some_and(|peer| peer.serving().contains(&running_at))
    }

    /// What the balancer of the other edge observes, unless that edge is silent.
    pub(crate) fn peer_traffic(&self) -> Option<&Traffic> {
        self.heard(peer_of(self.config.me)).map(|report| &report.traffic)
    }
}

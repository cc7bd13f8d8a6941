//! Which edge claims the moving address, and whose verdict about a site counts.
//!
//! The edge that *leads* announces the address as usual. The other one announces it as a last
//! resort, so the routers have a way even if both edges err. The edge at which SIP arrives *holds*
//! the address, whoever claims it.

use std::cmp::Ordering;
use std::time::Duration;

use vocab::SiteId;

use super::beacon::{Report, Traffic};
use super::line::{LATE_AFTER, State};
use super::{EDGES, Fitness, Path, SILENT_AFTER, lags, rival_of};

/// An edge that no engine has served for so long announces nothing.
const NO_ENGINE_FOR: Duration = Duration::from_secs(2);
/// While the other edge is silent, SIP of this age shows that the address is here. An edge that is
/// cut off has no such SIP by the time that it finds the other site dead.
const HOLDS_FOR: Duration = Duration::from_millis(500);

/// What an edge's host is to tell its router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Announce {
    /// The moving address, with the usual AS path of its site.
    Usual,
    /// The moving address, with an AS path that is longer than any usual one.
    Last,
    /// No route.
    Nothing,
}

/// Why an edge is less fit than it could be, the mildest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shortfall {
    /// Its public line loses packets.
    Loss,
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
        if !self.is_within(self.own.traffic.engine_at, NO_ENGINE_FOR) {
            Announce::Nothing
        } else if self.own.parts.leads {
            Announce::Usual
        } else {
            Announce::Last
        }
    }

    /// Why this edge yields, if it hears a strictly fitter one.
    #[must_use]
    pub fn yields(&self) -> Option<Shortfall> {
        let rival = rival_of(self.config.me);
        self.heard(rival)?;
        self.shortfall(self.config.me).filter(|own| Some(*own) > self.shortfall(rival))
    }

    fn shortfall(&self, edge: usize) -> Option<Shortfall> {
        let report = self.heard(edge)?;
        let line = self.lines.get(edge)?.state;
        let rival_served_at = self.heard(rival_of(edge)).and_then(|it| it.traffic.served_at);
        let served_at = report.traffic.served_at.map(|at| at.max(self.apart_at));
        if line == State::Down {
            Some(Shortfall::NoLine)
        } else if lags(served_at, rival_served_at.min(Some(report.at)), LATE_AFTER) {
            Some(Shortfall::NoSite)
        } else if report.parts.bgp == Some(false) {
            Some(Shortfall::NoBgp)
        } else if line == State::Lossy {
            Some(Shortfall::Loss)
        } else {
            None
        }
    }

    pub(super) fn judge_lead(&mut self) {
        let me = self.config.me;
        let led = self.own.parts.leads;
        self.own.parts.leads = match self.heard(rival_of(me)) {
            Some(rival) => self.leads_beside(rival),
            None if self.is_within(Some(self.awake_at), SILENT_AFTER) => led,
            None => self.has_outlived_rival(),
        };
        let is_cut_off = self.others().all(|other| self.heard(other).is_none());
        let has_failed = self.yields().is_some() || is_cut_off && !self.own.parts.leads;
        // An edge that has only just started is on no probation.
        if has_failed && (led || self.unfit_at.is_some()) {
            self.unfit_at = Some(self.own.at);
        }
        self.own.parts.is_steady = !self.is_within(self.unfit_at, self.config.probation);
    }

    /// Both edges come to opposite results from the same two reports.
    fn leads_beside(&self, rival: &Report) -> bool {
        let me = self.config.me;
        let is_first = me == EDGES[0];
        match self.shortfall(me).cmp(&self.shortfall(rival_of(me))) {
            Ordering::Less => true,
            Ordering::Greater => false,
            Ordering::Equal if self.is_way_back_free() => is_first,
            Ordering::Equal if self.own.parts.leads != rival.parts.leads => self.own.parts.leads,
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

    /// Whether anybody has reached this edge since the other one fell silent. Otherwise this edge
    /// may be the one that is cut off, or may have started without its link.
    fn has_outlived_rival(&self) -> bool {
        let me = self.config.me;
        let silent_since = self.report(rival_of(me)).map(|report| report.at);
        let beacon_at = self.others().filter_map(|other| self.exchange(me, other, Path::Public));
        lags(silent_since, beacon_at.max().max(self.own.traffic.sip_at), SILENT_AFTER / 2)
    }

    /// The edge at which the SIP for the moving address arrives; `None` if that is not clear.
    pub(super) fn holder(&self) -> Option<usize> {
        if !self.config.shares_address {
            return None;
        }
        let me = self.config.me;
        let own_at = self.own.traffic.sip_at;
        match self.heard(rival_of(me)).map(|rival| rival.traffic.sip_at) {
            Some(rival_at) if lags(rival_at, own_at, LATE_AFTER) => Some(me),
            Some(rival_at) if lags(own_at, rival_at, LATE_AFTER) => Some(rival_of(me)),
            None if self.is_within(Some(self.awake_at), SILENT_AFTER) => None,
            None if self.is_within(own_at, HOLDS_FOR) => Some(me),
            Some(_) | None => None,
        }
    }

    /// What the balancer of the other edge observes, unless that edge is silent.
    pub(crate) fn rival_traffic(&self) -> Option<&Traffic> {
        self.heard(rival_of(self.config.me)).map(|report| &report.traffic)
    }

    /// The sites that phones may be using through the other edge; `None` if nobody can tell. This
    /// edge must not give such a site up.
    pub(crate) fn served_elsewhere(&self) -> Option<Vec<SiteId>> {
        let me = self.config.me;
        if self.holder() == Some(me) && self.yields().is_none() {
            return Some(Vec::new());
        }
        self.rival_traffic().map(Traffic::serving)
    }
}

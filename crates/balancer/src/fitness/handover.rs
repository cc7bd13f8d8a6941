//! How a host gives its work to the other one before a planned stop.
//!
//! ```text
//! the edge stops ─► it stands back ─► `move`, BGP or keepalived take its address away
//!                └► advice ─────────► the sites move their calls to the other edge
//! the site stops ─► advice ─────────► it evacuates, and the edges route to its backup
//! ```
//! The host serves as usual meanwhile. Its service asks ten times a second whether the handover is
//! still under way, and ends the programs when it is not.

use std::time::Duration;

use vocab::{Instant, SiteId};

use super::{DRAINS_FOR, EDGES, Fitness, peer_of};

/// The programs of this host that are about to stop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stopping {
    /// The edge stops.
    pub edge: bool,
    /// The site's process stops.
    pub site: bool,
}

/// A handover that the service has asked for.
#[derive(Debug)]
pub(super) struct Handover {
    stopping: Stopping,
    began_at: Instant,
    /// When the service last repeated its request.
    asked_at: Instant,
    /// When the other host was last able to take over.
    possible_at: Option<Instant>,
}

impl Fitness {
    pub(super) fn ask_for_handover(&mut self, now: Instant, stopping: Stopping) {
        let possible_at = self.has_successor().then_some(now);
        let new = Handover { stopping, began_at: now, asked_at: now, possible_at };
        let handover = self.handover.get_or_insert(new);
        handover.stopping = stopping;
        handover.asked_at = now;
    }

    /// Says in the beacons what this host hands over.
    pub(super) fn judge_handover(&mut self) {
        let now = self.own.at;
        self.handover.take_if(|handover| now.since(handover.asked_at) >= DRAINS_FOR);
        if self.handover.is_some()
            && self.has_successor()
            && let Some(handover) = &mut self.handover
        {
            handover.possible_at = Some(now);
        }
        let stopping = self.running_handover().map(|it| it.stopping).unwrap_or_default();
        self.own.parts.edge_stops = stopping.edge;
        self.own.parts.site_stops = stopping.site;
        self.own.parts.stands_back |= stopping.edge;
    }

    /// Whether a stop has to wait. It need not if the other host cannot take over anyway.
    #[must_use]
    pub fn is_handing_over(&self) -> bool {
        let Some(handover) = self.running_handover() else { return false };
        // The sites hear of the handover with the next ping, and report on it with their pongs.
        self.is_within(Some(handover.began_at), self.times.late)
            || self.is_within(self.sites_busy_at, self.times.hiccup)
            || handover.stopping.edge && self.may_be_dialled()
    }

    /// Takes the time at which a site last said that calls still need the host that stops.
    pub(crate) fn note_busy_sites(&mut self, at: Option<Instant>) {
        self.sites_busy_at = at;
    }

    /// Takes the time for which resolvers may keep the DNS records of the edges.
    pub fn set_dns_ttl(&mut self, ttl: Duration) {
        self.config.dns_ttl = ttl;
    }

    /// A brief lapse of the other host does not end a handover.
    fn running_handover(&self) -> Option<&Handover> {
        self.handover.as_ref().filter(|it| self.is_within(it.possible_at, self.times.down))
    }

    /// Whether the other host can serve all calls, and is going to stay.
    fn has_successor(&self) -> bool {
        let me = self.config.me;
        let peer = peer_of(me);
        let Some(report) = self.heard(peer) else { return false };
        !report.parts.edge_stops
            && !report.parts.site_stops
            && report.traffic.serving().contains(&self.config.members[peer].site)
            && self.can_be_relieved(me)
            && (self.shortfall(peer).is_none() || self.yields().is_some())
    }

    /// Whether parties that follow the moving address or the DNS may still send new calls here.
    fn may_be_dialled(&self) -> bool {
        let me = self.config.me;
        if self.config.shares_address {
            return self.holder() != Some(peer_of(me))
                && self.is_within(self.own.traffic.sip_at, self.times.settled);
        }
        if !self.config.moves {
            return false;
        }
        // A phone needs a moment from the answer of its resolver to its INVITE.
        let is_cached = self.is_within(self.moved_at(), self.config.dns_ttl + self.times.down);
        !self.is_out_of_dns(me) || is_cached
    }

    /// Which programs are about to stop at the host of `edge`. The edge's last beacon still counts
    /// for a while after the edge has ended, because the site's process ends later.
    pub(super) fn stopping_at(&self, edge: usize) -> Stopping {
        let report = self.report(edge).filter(|it| self.is_within(Some(it.at), self.times.lasting));
        report.map_or_else(Stopping::default, |report| Stopping {
            edge: report.parts.edge_stops,
            site: report.parts.site_stops,
        })
    }

    pub(super) fn stopping_site(&self) -> Option<SiteId> {
        let edge = EDGES.into_iter().find(|edge| self.stopping_at(*edge).site)?;
        Some(self.config.members[edge].site)
    }
}

//! Who hears a site, whether its death is in doubt, and where its messages go meanwhile.
//!
//! A site whose death is in doubt, or that only another site hears, keeps its route in the policy:
//! only this balancer sends its messages on a *detour*, for as long as that lasts.

use std::time::Duration;

use vocab::{Instant, SiteId};

use super::evidence::Observer;
use super::{Judge, Standing};
use crate::Planted;
use crate::verdict::SiteReport;

/// Why the messages of a site go to another one although the policy does not say so.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detour {
    /// That site hears it, and passes messages on in both directions.
    HeardByPeer,
    /// It may be serving another balancer.
    InDoubt,
}

impl Judge {
    /// The site that gets the messages of `site` while this balancer cannot reach it.
    pub(crate) fn detour(&self, now: Instant, site: SiteId) -> Option<SiteId> {
        self.detour_of(now, site).map(|(to, _)| to)
    }

    /// Whether a site seems dead that may be serving another balancer.
    pub(crate) fn doubts_any(&self, now: Instant) -> bool {
        let is_doubted = |site: &SiteId| {
            self.policy.runner_of(*site) == *site
                && matches!(self.detour_of(now, *site), Some((_, Detour::InDoubt)))
        };
        self.ids.iter().any(is_doubted)
    }

    pub(super) fn detour_of(&self, now: Instant, site: SiteId) -> Option<(SiteId, Detour)> {
        let to = self.config.backups.get(&site).copied().filter(|_| self.config.auto_failover)?;
        if self.missed_for(now, site) < self.config.dead_after
            || self.policy.failover.overruled.contains(&site)
        {
            return None;
        }
        if self.is_dead(site) {
            return self.is_in_doubt(now, site, to).then_some((to, Detour::InDoubt));
        }
        self.peer_that_hears(now, site).map(|peer| (peer, Detour::HeardByPeer))
    }

    /// For how long this balancer has missed the engines of `site`.
    pub(crate) fn missed_for(&self, now: Instant, site: SiteId) -> Duration {
        let missed = self.own_view(now, site).filter(|(answers, _)| !answers);
        missed.map_or(Duration::ZERO, |(_, lasted)| lasted)
    }

    /// A site that hears `site`, and can pass its messages on; its backup if possible.
    pub(crate) fn peer_that_hears(&self, now: Instant, site: SiteId) -> Option<SiteId> {
        let observers = &self.sites.get(&site)?.observers;
        let hears =
            |by: &SiteId| observers.said(now, &Observer::Peer(*by)).is_some_and(|(is, _)| is);
        std::iter::once(self.config.backups.get(&site)?).chain(&self.ids).copied().find(hears)
    }

    pub(super) fn heard_for(&self, now: Instant, site: SiteId) -> Option<Duration> {
        self.own_view(now, site).filter(|(answers, _)| *answers).map(|(_, lasted)| lasted)
    }

    fn own_view(&self, now: Instant, site: SiteId) -> Option<(bool, Duration)> {
        self.sites.get(&site)?.observers.said(now, &Observer::Balancer)
    }

    pub(super) fn is_dead(&self, site: SiteId) -> bool {
        self.standing(site) == Some(Standing::Dead)
    }

    pub(super) fn report(&self, site: SiteId) -> Option<&SiteReport> {
        self.sites.get(&site)?.report.as_ref()
    }

    /// A balancer and the site beside it cannot tell the death of the other data centre from a cut
    /// line. The lease, the other edge's beacons, or a witness that hears the backup can.
    pub(super) fn is_in_doubt(&self, now: Instant, home: SiteId, backup: SiteId) -> bool {
        let Some(report) = self.report(backup) else { return false };
        let is_decided =
            self.holds_other_lease(backup) == Some(true) && !self.is_served_elsewhere(home);
        if self.planted == Some(Planted::NoDoubt) || is_decided {
            return false;
        }
        let may_serve_others = match &self.served_elsewhere {
            Some(sites) => sites.contains(&home),
            None => report.misses_balancer && !self.is_missed_by_witness(now, home, backup),
        };
        may_serve_others || report.heard_by_others.contains(&home)
    }

    pub(super) fn is_served_elsewhere(&self, site: SiteId) -> bool {
        self.served_elsewhere.as_ref().is_some_and(|sites| sites.contains(&site))
    }

    /// Whether a witness misses `site` and hears `other`. One that misses both may be blind.
    pub(super) fn is_missed_by_witness(&self, now: Instant, site: SiteId, other: SiteId) -> bool {
        let (Some(site), Some(other)) = (self.sites.get(&site), self.sites.get(&other)) else {
            return false;
        };
        site.observers.missing(now).any(|observer| {
            matches!(observer, Observer::Witness(_))
                && other.observers.said(now, observer).is_some_and(|(answers, _)| answers)
        })
    }
}

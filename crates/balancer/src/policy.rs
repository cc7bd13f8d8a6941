//! The routing policy: which site serves the calls of which home, and where new calls go.
//!
//! Takeovers lie on top of the routes that an operator has set. Undoing one, in any order,
//! therefore brings back exactly what the operator had.

use std::collections::{BTreeMap, BTreeSet};

use vocab::SiteId;

/// A routing policy. It changes while traffic flows; only a newer one replaces it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Grows with each change of the routes.
    pub version: u64,
    /// Home to the site that serves its calls. A home that is missing here is served by itself.
    pub serves: BTreeMap<SiteId, SiteId>,
    /// Share of the requests without a token that each site gets. Zero: none.
    pub weights: BTreeMap<SiteId, u32>,
    /// What balancers have done about deaths.
    pub failover: Failover,
}

/// What balancers have done about deaths, and not undone yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Failover {
    /// Grows with each change that leaves the routes, and so their version, as they are.
    pub revision: u64,
    /// Home to the site that `auto_failover` has given its calls and its share to.
    pub takeovers: BTreeMap<SiteId, SiteId>,
    /// The operator's routes below the takeovers; `None` without a takeover.
    pub manual: Option<Routes>,
    /// The sites whose call traffic is dropped until they have merged.
    pub fences: BTreeMap<SiteId, Fence>,
    /// Dead sites that an operator has routed to themselves: they are not taken over.
    pub overruled: BTreeSet<SiteId>,
    /// Sites that are taken over, but run their own calls again: only new calls go elsewhere.
    pub returned: BTreeSet<SiteId>,
}

/// The routes of a [`Policy`] alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Routes {
    /// As [`Policy::serves`].
    pub serves: BTreeMap<SiteId, SiteId>,
    /// As [`Policy::weights`].
    pub weights: BTreeMap<SiteId, u32>,
}

/// A site was given up, and may still run calls that now live at another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fence {
    /// The site that has its calls, and that it must merge with.
    pub by: SiteId,
    /// Tells this fence from earlier ones, whose merges prove nothing.
    pub id: u64,
}

/// An operator's change of the policy. What is absent stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RouteOrder {
    /// The version of the new policy; one more than the present when absent.
    pub version: Option<u64>,
    /// The homes that are meant, each with the site that is to serve its calls.
    pub serves: BTreeMap<SiteId, SiteId>,
    /// The shares of all sites.
    pub weights: Option<BTreeMap<SiteId, u32>>,
}

impl Policy {
    /// A policy without takeovers and fences.
    #[must_use]
    pub fn new(
        version: u64,
        serves: BTreeMap<SiteId, SiteId>,
        weights: BTreeMap<SiteId, u32>,
    ) -> Self {
        Self { version, serves, weights, failover: Failover::default() }
    }

    /// The policy where every site serves its own calls and takes an equal share of new ones.
    #[must_use]
    pub fn own_calls(sites: impl IntoIterator<Item = SiteId>) -> Self {
        let weights: BTreeMap<_, _> = sites.into_iter().map(|site| (site, 1)).collect();
        let serves = weights.keys().map(|&site| (site, site)).collect();
        Self::new(1, serves, weights)
    }

    /// The other sites whose calls `site` serves.
    #[must_use]
    pub fn routed_to(&self, site: SiteId) -> Vec<SiteId> {
        let routed = self.serves.iter().filter(|(home, serves)| **serves == site && **home != site);
        routed.map(|(home, _)| *home).collect()
    }

    /// Whether `site` gets new calls.
    pub(crate) fn has_share(&self, site: SiteId) -> bool {
        self.weights.get(&site).is_some_and(|share| *share > 0)
    }

    /// The site that serves the calls of `home`.
    #[must_use]
    pub fn serves(&self, home: SiteId) -> SiteId {
        self.serves.get(&home).copied().unwrap_or(home)
    }

    /// The site that gets the messages of the calls of `home`. Once those are back, they need not
    /// depend on the link between the sites, although the route has yet to go home.
    pub(crate) fn runner_of(&self, home: SiteId) -> SiteId {
        if self.failover.returned.contains(&home) { home } else { self.serves(home) }
    }

    /// Whether the call traffic of `site` is dropped.
    #[must_use]
    pub fn is_fenced(&self, site: SiteId) -> bool {
        self.failover.fences.contains_key(&site)
    }

    pub(crate) fn is_newer_than(&self, other: &Self) -> bool {
        (self.version, self.failover.revision) > (other.version, other.failover.revision)
    }

    /// The policy to go on with after a look at that of another balancer; `None` if this one stays.
    /// Of two policies with one version and other routes, the loser takes the other's routes under
    /// the next version.
    pub(crate) fn following(&self, theirs: Self) -> Option<Self> {
        let rank = |it: &Self| (it.version, it.serves.clone(), it.weights.clone());
        if (rank(&theirs), &theirs.failover) <= (rank(self), &self.failover) {
            return None;
        }
        let is_tie = theirs.version == self.version && rank(&theirs) != rank(self);
        Some(Self { version: theirs.version.saturating_add(u64::from(is_tie)), ..theirs })
    }

    /// Gives all that `home` has to `to`, which thereby gets back what was taken from it.
    pub(crate) fn take_over(&mut self, home: SiteId, to: SiteId) {
        self.change(|takeovers, _| {
            takeovers.remove(&to);
            takeovers.insert(home, to);
        });
    }

    /// Undoes the takeover of `home`.
    pub(crate) fn give_back(&mut self, home: SiteId) {
        self.change(|takeovers, _| {
            takeovers.remove(&home);
        });
    }

    /// The route of each home that the order names is the operator's from now on.
    pub(crate) fn obey(&mut self, order: RouteOrder) {
        let RouteOrder { version, serves, weights } = order;
        self.failover.overruled.retain(|home| !serves.contains_key(home));
        // An order that confirms a takeover leaves the shares as the takeover has made them.
        let is_taken = |home: &SiteId| self.failover.takeovers.contains_key(home);
        let confirms = serves.iter().any(|(home, by)| home != by && is_taken(home));
        let weights = weights.or_else(|| confirms.then(|| self.weights.clone()));
        self.change(|takeovers, manual| {
            takeovers.retain(|site, _| serves.iter().all(|(home, by)| home != site && by != site));
            manual.serves.extend(serves);
            if let Some(weights) = weights {
                manual.weights = weights;
            }
        });
        self.version = version.unwrap_or(self.version);
    }

    /// Changes the takeovers or the operator's routes, and derives the next version from them.
    fn change(&mut self, change: impl FnOnce(&mut BTreeMap<SiteId, SiteId>, &mut Routes)) {
        let Self { version, serves, weights, failover } = self;
        let present = || Routes { serves: serves.clone(), weights: weights.clone() };
        let mut manual = failover.manual.take().unwrap_or_else(present);
        change(&mut failover.takeovers, &mut manual);
        let mut routes = manual.clone();
        for &home in failover.takeovers.keys() {
            // The site that took over may have been taken over itself.
            let heirs = std::iter::successors(Some(home), |at| failover.takeovers.get(at).copied());
            let heir = heirs.take(failover.takeovers.len() + 1).last().unwrap_or(home);
            routes.shift(home, heir);
        }
        failover.manual = (!failover.takeovers.is_empty()).then_some(manual);
        (*serves, *weights) = (routes.serves, routes.weights);
        *version = version.saturating_add(1);
    }
}

impl Routes {
    /// Gives `to` all that `home` has.
    pub(crate) fn shift(&mut self, home: SiteId, to: SiteId) {
        self.serves.insert(home, to);
        self.serves.values_mut().filter(|by| **by == home).for_each(|by| *by = to);
        let share = self.weights.insert(home, 0).unwrap_or(0);
        let whole = self.weights.get(&to).copied().unwrap_or(0).saturating_add(share);
        self.weights.insert(to, whole.max(1));
    }
}

#[cfg(test)]
mod tests;

//! How a balancer uses its regions: the sites for a request, a change of regions, and their counts.

use std::net::IpAddr;

use edge::scan::Scan;
use vocab::{Instant, SiteId};

use super::{Balancer, Before};
use crate::Policy;
use crate::choice::sites_of_request;
use crate::regions::{self, Region};
use crate::stats::{Detour, RegionStats};

impl Balancer {
    /// Each region with the site that it is sent to at this moment, in the configured order.
    #[must_use]
    pub fn regions(&self) -> Vec<RegionStats> {
        let stats_of = |region: &Region| {
            let home = region.home;
            let sites = regions::sites_of(home, &self.policy, &self.config.health.backups);
            let detour = if self.policy.serves(home) != home {
                Some(Detour::Routed)
            } else if !self.policy.has_share(home) {
                Some(Detour::NoShare)
            } else {
                (!self.engines.is_healthy(home)).then_some(Detour::Down)
            };
            let [at_home, elsewhere] =
                self.by_region.get(&region.name).copied().unwrap_or_default();
            RegionStats {
                region: region.clone(),
                site: sites.into_iter().find(|&site| self.engines.is_healthy(site)),
                detour,
                at_home,
                elsewhere,
            }
        };
        self.config.regions.iter().map(stats_of).collect()
    }

    /// As after a change of the policy, a CANCEL or a repetition must still find its call.
    pub(super) fn set_regions(&mut self, now: Instant, regions: Vec<Region>) {
        if regions == self.config.regions {
            return;
        }
        self.by_region.retain(|name, _| regions.iter().any(|region| region.name == *name));
        self.changes += 1;
        self.before = Some(Before {
            policy: self.policy.clone(),
            regions: std::mem::replace(&mut self.config.regions, regions),
            forget_at: now + self.config.route_memory,
        });
    }

    /// The sites for a request without a token, the best one first.
    pub(super) fn sites_under(
        &self,
        policy: &Policy,
        region: Option<&Region>,
        source: IpAddr,
        scan: &Scan<'_>,
    ) -> Vec<SiteId> {
        let by_share = sites_of_request(policy, source, scan);
        let Some(region) = region else { return by_share };
        [regions::sites_of(region.home, policy, &self.config.health.backups), by_share].concat()
    }
}

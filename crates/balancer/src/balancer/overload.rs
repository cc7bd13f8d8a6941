//! Which new calls a balancer has the kernel drop, given what its engines ask for in their pongs.

use vocab::SiteId;

use super::Balancer;
use crate::Shedding;

impl Balancer {
    /// What all engines that get new calls want dropped. The kernel cannot tell which engine a call
    /// would reach, so one that keeps up prevents all dropping. A standby does not count.
    #[must_use]
    pub fn shedding(&self) -> Option<Shedding> {
        let healthy = self.engines.sites().filter(|site| self.engines.is_healthy(*site));
        let mut sites: Vec<SiteId> = healthy.collect();
        if sites.iter().any(|site| self.policy.has_share(*site)) {
            sites.retain(|site| self.policy.has_share(*site));
        } else {
            // New calls go to the first site that lives.
            sites.truncate(1);
        }
        let mut wishes = sites.iter().flat_map(|site| self.engines.sheddings(*site));
        let first = wishes.next()??.clone();
        wishes.try_fold(first, |common, wish| common.common(wish?))
    }
}

//! Orders a backup site to wake the calls of a site that was taken over, and repeats that order.

use std::time::Duration;

use vocab::{Instant, SiteId};

use super::takeover::History;
use super::{Judge, Output};

/// Time between two tries to order the activation.
const ORDER_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// Tries after which the operator is told to order it.
const ORDERS_MAX: u32 = 12;
/// Messages wait so long for the answer to the first order, because `activation = "operator"`
/// refuses them before it.
const ORDER_AWAITED_FOR: Duration = Duration::from_millis(500);

/// The order to wake the calls of a site that was taken over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// Nobody knows whom to order.
    Impossible,
    /// Waits until the backup site holds the lease on the calls.
    AwaitsLease,
    /// Waits for the answer.
    Asked { tries: u32, at: Instant },
    /// Waits to be given again.
    Again { tries: u32, at: Instant, why: String },
    /// It was taken.
    Taken,
    /// It was given up.
    Failed { why: String },
}

impl Judge {
    /// Whether the messages of `home` are to wait for the answer to the order that wakes its calls.
    pub(crate) fn awaits_order(&self, now: Instant, home: SiteId) -> bool {
        match self.order_for(home) {
            Some(Order::Asked { tries: 1, at }) => now < *at + ORDER_AWAITED_FOR,
            _ => self.awaits_lease(home),
        }
    }

    /// Whether `home` is taken over, but its backup site may not wake its calls yet.
    pub(crate) fn awaits_lease(&self, home: SiteId) -> bool {
        self.order_for(home) == Some(&Order::AwaitsLease)
    }

    fn order_for(&self, home: SiteId) -> Option<&Order> {
        self.sites.get(&home)?.history.order.as_ref().map(|(_, order)| order)
    }

    /// Whether a site has lost the lease on its own calls, and so may have been taken over itself.
    pub(super) fn has_lost_lease(&self, site: SiteId) -> bool {
        let lease = self.report(site).and_then(|report| report.lease.as_ref());
        lease.is_some_and(|it| it.is_enforced && it.is_lost) && !self.policy.is_fenced(site)
    }

    /// Whether a site holds the lease on the other site's calls; `None` if it needs none.
    pub(super) fn holds_other_lease(&self, site: SiteId) -> Option<bool> {
        let lease = self.report(site)?.lease.as_ref()?;
        lease.is_enforced.then_some(lease.holds_own && lease.holds_other)
    }

    /// Each balancer that finds a site dead and taken over orders the activation, also after its
    /// restart: the one that took over may have died before it could.
    pub(super) fn order(&mut self, now: Instant, home: SiteId) {
        let to = self.policy.failover.takeovers.get(&home).copied();
        let is_lost = self.is_lost(now, home) && self.policy.runner_of(home) != home;
        let is_orderable = to.is_some_and(|to| self.config.orderable.contains(&to));
        let lacks_lease = to.is_some_and(|to| self.holds_other_lease(to) == Some(false));
        let held = &mut self.site_mut(home).history.order;
        // Calls may have gone home since the last order, so a second death needs another one.
        let Some(to) = to.filter(|_| is_lost) else { return *held = None };
        let tries = match held.as_ref().filter(|(at, _)| *at == to) {
            None if !is_orderable => return *held = Some((to, Order::Impossible)),
            None if lacks_lease => return *held = Some((to, Order::AwaitsLease)),
            Some((_, Order::AwaitsLease)) if !lacks_lease => 1,
            None => 1,
            Some((_, Order::Again { tries, at, .. })) if *at <= now => tries + 1,
            Some(_) => return,
        };
        *held = Some((to, Order::Asked { tries, at: now }));
        self.outputs.push_back(Output::Activate { home, at: to });
    }

    pub(super) fn note_answer(&mut self, now: Instant, home: SiteId, answer: Result<u64, String>) {
        let held = self.sites.get_mut(&home).and_then(|site| site.history.order.as_mut());
        let Some((_, order)) = held else { return };
        let Order::Asked { tries, at: _ } = *order else { return };
        *order = match answer {
            Ok(_) => Order::Taken,
            Err(why) if tries >= ORDERS_MAX => Order::Failed { why },
            Err(why) => Order::Again { tries, at: now + ORDER_AGAIN_AFTER, why },
        };
    }
}

impl History {
    /// When the order is to be given again. All else is looked at with each round of pings.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        match &self.order {
            Some((_, Order::Again { at, .. })) => Some(*at),
            Some(_) | None => None,
        }
    }
}

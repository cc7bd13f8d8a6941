//! Each tenant has a setting of its own, and a record is stepped with its tenant's (decision 51).

use interface::identity::{self, TENANT};
use sip_message::{Request, Uri};
use vocab::{Instant, WallTime};

use super::Setting;

/// Two clocks are never read at the same moment, so a smaller difference means nothing.
const DRIFT_MS_MAX: u64 = 5;

/// The tenant that a request was admitted to; empty for the operator's own domains.
pub(crate) fn admitted_to(request: &Request) -> Option<&str> {
    Some(identity::word(request.headers.get(&identity::HEADER)?, TENANT).unwrap_or_default())
}

impl Setting {
    /// The calls of a tenant that is gone end with this setting, whose routes refuse them.
    pub(crate) fn of_tenant(&self, domain: &str) -> &Self {
        self.tenants.get(domain).map_or(self, Box::as_ref)
    }

    /// Whether the domain has passed to another customer during a call. A moment that a wrong clock
    /// has put into the future stops no call until then.
    pub(crate) fn has_changed_hands(&self, begun_at: Instant, now: Instant) -> bool {
        let now_ms = self.wall_ms(now);
        let begun_ms = now_ms.saturating_sub(now.since(begun_at).as_millis() as u64);
        begun_ms < self.customer_since.0 && self.customer_since.0 <= now_ms
    }

    /// The setting that serves the domain of a URI.
    pub(crate) fn serving(&self, uri: &Uri) -> &Self {
        let tenant = self.rules.as_ref().and_then(|it| it.tenant_at(uri)?.tenant.as_deref());
        self.of_tenant(tenant.unwrap_or_default())
    }

    /// Takes what an engine has learnt while it ran with another setting.
    pub fn learn_from(&mut self, running: &Self) {
        self.wall = running.wall;
        self.watch.clone_from(&running.watch);
        self.edges.lost.clone_from(&running.edges.lost);
        self.edges.stopping = running.edges.stopping;
        self.edges.cuts.clone_from(&running.edges.cuts);
        self.lost_relays.clone_from(&running.lost_relays);
        self.bye_challengers.clone_from(&running.bye_challengers);
    }

    /// Takes a reading of the wall clock, if that has drifted or was set.
    pub fn note_clock(&mut self, now: Instant, wall: WallTime) {
        if self.wall_ms(now).abs_diff(wall.0) > DRIFT_MS_MAX {
            self.update(|it| it.wall = (now, wall));
        }
    }

    /// Changes what an engine learns while it runs. This visits all tenants, so it must be rare.
    pub fn update(&mut self, change: impl Fn(&mut Self)) {
        change(self);
        self.tenants.values_mut().for_each(|tenant| change(tenant));
    }
}

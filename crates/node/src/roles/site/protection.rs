//! Says whether the level `acknowledged` holds, in the status and in the log.

use std::time::Duration;

use admin_api::{ProtectedLink, ProtectionStatus, Unprotected};
use node_config::sections::sites::Protection;
use replica::stats::Unprotected as Cause;
use vocab::{Instant, SiteId};

use super::Site;

/// What the last look at the link found.
#[derive(Debug, Default)]
pub(super) struct Watch {
    /// The reason that the log has named last, unless the link was protected after it.
    reason: Option<String>,
    lapses: u64,
}

/// What is worth a line in the log.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Change<'a> {
    Unprotected(&'a Unprotected),
    Protected,
    /// The link was unprotected so many times between two looks.
    Lapsed(u64),
}

impl Watch {
    pub(super) fn look<'a>(&mut self, link: &'a ProtectedLink) -> Option<Change<'a>> {
        let lapses = link.lapses.saturating_sub(std::mem::replace(&mut self.lapses, link.lapses));
        let reason = link.unprotected.as_ref().map(|it| it.reason.clone());
        let is_changed = std::mem::replace(&mut self.reason, reason) != self.reason;
        match &link.unprotected {
            Some(unprotected) => is_changed.then_some(Change::Unprotected(unprotected)),
            None if is_changed => Some(Change::Protected),
            None => (lapses > 0).then_some(Change::Lapsed(lapses)),
        }
    }
}

impl Site {
    /// An engine without `[sites]` has a level too, which may differ from that of its site.
    pub(crate) fn protection(&self, now: Instant) -> Option<ProtectionStatus> {
        (self.config.sites.is_some() || self.host.tier().is_none()).then(|| ProtectionStatus {
            level: self.config.protection().as_str().into(),
            exceptions: self.config.protection_exceptions().map(String::from).collect(),
            link: self.protected_link(now),
        })
    }

    fn protected_link(&self, now: Instant) -> Option<ProtectedLink> {
        let replica = &self.host.tier().filter(|tier| tier.replica.leads())?.replica;
        let Some((site, stats)) = replica.protection(now) else {
            let is_wanted = self.config.protection() == Protection::Acknowledged
                || self.config.protection_exceptions().next().is_some();
            let why = "there is no `sites.backup_to`".into();
            let unprotected = Some(unprotected("no_backup", why, self.clock.uptime()));
            return (is_wanted && self.backup_to(now).is_none())
                .then(|| ProtectedLink { unprotected, ..ProtectedLink::default() });
        };
        let of_link = stats.unprotected.map(|(time, cause)| {
            let (reason, why) = in_words(cause, site);
            unprotected(reason, why, time)
        });
        Some(ProtectedLink {
            unprotected: of_link,
            lapses: stats.lapses,
            last_lapse: stats.last_lapse.map(|cause| in_words(cause, site).1),
            protected_puts: stats.protected_puts,
            waited_ms: stats.waited.as_millis() as u64,
            unprotected_puts: stats.unprotected_puts,
        })
    }

    /// Logs what has changed. It is called once a second, which bounds the log of a flapping link.
    pub(super) fn watch_protection(&mut self, now: Instant) {
        let uptime_ms = self.clock.uptime().as_millis() as u64;
        let link = self.protected_link(now).filter(|link| !link.is_starting(uptime_ms));
        match link.as_ref().and_then(|link| self.watch.look(link)) {
            Some(Change::Unprotected(Unprotected { reason, why, for_ms })) => {
                tracing::warn!(reason, for_ms, "calls go on unprotected: {why}");
            }
            Some(Change::Protected) => tracing::info!("calls are protected again"),
            Some(Change::Lapsed(times)) => {
                tracing::warn!(times, "calls were unprotected for less than a second");
            }
            None => {}
        }
    }
}

fn unprotected(reason: &str, why: String, time: Duration) -> Unprotected {
    debug_assert!(Unprotected::REASONS.contains(&reason), "the metrics would lack {reason}");
    Unprotected { reason: reason.into(), why, for_ms: time.as_millis() as u64 }
}

fn in_words(cause: Cause, SiteId(site): SiteId) -> (&'static str, String) {
    match cause {
        Cause::Away => ("away", format!("site {site} does not answer")),
        Cause::Slow => ("slow", format!("site {site} acknowledges late, or refuses batches")),
        Cause::Stopped => ("stopped", format!("an order has stopped the sending to site {site}")),
        Cause::Refill => ("refill", format!("site {site} has yet to get the older calls")),
    }
}

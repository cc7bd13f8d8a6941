//! Adds up the numbers of a site. Only primaries count, since the other replicas hold the same.

use std::collections::BTreeMap;
use std::time::Duration;

use admin_api::{ProtectionStatus, SiteNumbers, SiteOverview, StatusReply};

/// The last numbers of each site, with their age.
pub(crate) type Last = BTreeMap<u16, (SiteNumbers, Duration)>;

/// One status for each partition. Of two processes that claim one, the newer view counts.
pub(crate) fn primaries(site: &SiteOverview) -> Vec<&StatusReply> {
    let statuses = site.processes.iter().filter_map(|process| process.status.as_ref());
    let mut claims: Vec<_> = statuses.filter_map(|it| Some((it.view.as_ref()?, it))).collect();
    claims.retain(|(view, _)| view.role == "primary");
    claims.sort_by_key(|(view, _)| (view.partition, std::cmp::Reverse(view.number)));
    claims.dedup_by_key(|(view, _)| view.partition);
    claims.into_iter().map(|(_, status)| status).collect()
}

/// The protection of the partition that is worst off.
pub(crate) fn least_protection(primaries: &[&StatusReply]) -> Option<ProtectionStatus> {
    let all = primaries.iter().filter_map(|status| status.protection.as_ref());
    all.max_by_key(|it| it.unprotected().map(|it| (!it.is_mild(), it.for_ms))).cloned()
}

pub(super) fn sum(primaries: &[&StatusReply]) -> Option<SiteNumbers> {
    primaries.first()?;
    let all = || primaries.iter();
    let risks = || all().flat_map(|status| status.at_risk.values());
    let lags = || all().flat_map(|status| status.crossing_lag.values());
    Some(SiteNumbers {
        active: all().map(|status| status.calls_active).sum(),
        talking: all().map(|status| Some(status.census.as_ref()?.talking)).sum(),
        ringing: all().map(|status| Some(status.census.as_ref()?.ringing)).sum(),
        registered: all().map(|status| Some(status.census.as_ref()?.registered)).sum(),
        dormant: all().flat_map(|status| status.calls_dormant.values()).sum(),
        at_risk: risks().map(|risk| risk.calls).sum(),
        at_risk_oldest_ms: risks().map(|risk| risk.oldest_ms).max().unwrap_or(0),
        in_set_up: risks().map(|risk| risk.in_set_up).sum(),
        queue_batches: all().map(|status| status.inbox_batches).sum(),
        crossed: lags().flat_map(|lag| &lag.ranges).map(|range| range.calls).sum(),
        crossed_ms: lags().map(|lag| lag.sum_ms).sum(),
    })
}

//! Tells subscriptions and resources apart from the calls of a status.

use admin_api::StatusReply;

/// Takes them out of the counts of calls, among which the replica has them.
pub(super) fn set_apart(stats: &replica::Stats, status: &mut StatusReply) {
    let held = &stats.resources;
    for (home, count) in held.subscriptions.iter().chain(&held.resources) {
        let calls = match home {
            Some(home) => status.calls_dormant.entry(home.0).or_default(),
            None => &mut status.calls_active,
        };
        *calls = calls.saturating_sub(*count);
    }
    status.calls_dormant.retain(|_, calls| *calls > 0);
    let kept = held.subscriptions.iter().filter(|(_, count)| **count > 0);
    status.subscriptions = admin_api::SubscriptionStatus {
        active: held.subscriptions.get(&None).copied().unwrap_or(0),
        dormant: kept.filter_map(|(home, count)| Some(((*home)?.0, *count))).collect(),
        resources: held.resources.values().sum(),
        pushes: stats.pushes,
    };
}

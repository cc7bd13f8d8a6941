//! The metrics of trunks.

use admin_api::{TrunkState, TrunkStatus};

use super::Page;

pub(super) fn print(page: &mut Page, trunks: &[TrunkStatus]) {
    if trunks.is_empty() {
        return;
    }
    let labels = |trunk: &TrunkStatus| format!(r#"{{trunk="{}"}}"#, trunk.name);
    let registering = || trunks.iter().filter(|trunk| trunk.state != TrunkState::Static);
    page.family("trunk_registered", "gauge", "Whether some site has the trunk registered.");
    for trunk in registering() {
        let is_registered = trunk.state == TrunkState::Registered;
        page.sample("trunk_registered", &labels(trunk), u64::from(is_registered));
    }
    page.family("trunk_failures", "gauge", "Failed registrations since the last success.");
    for trunk in registering() {
        page.sample("trunk_failures", &labels(trunk), u64::from(trunk.failures));
    }
    page.family("trunk_attempts", "counter", "Calls that have tried a trunk.");
    for trunk in trunks {
        page.sample("trunk_attempts_total", &labels(trunk), trunk.attempts);
    }
    page.family("trunk_attempts_answered", "counter", "Calls that were answered through a trunk.");
    for trunk in trunks {
        page.sample("trunk_attempts_answered_total", &labels(trunk), trunk.attempts_answered);
    }
    page.family("trunk_attempts_failed", "counter", "Calls that a trunk has failed to carry.");
    for trunk in trunks {
        page.sample("trunk_attempts_failed_total", &labels(trunk), trunk.attempts_failed);
    }
    page.family("trunk_challenges", "counter", "Challenges of a trunk that were answered.");
    for trunk in trunks {
        page.sample("trunk_challenges_total", &labels(trunk), trunk.challenges);
    }
    page.family("trunk_logins_refused", "counter", "Requests that failed at a challenge.");
    for trunk in trunks {
        page.sample("trunk_logins_refused_total", &labels(trunk), trunk.logins_refused);
    }
}

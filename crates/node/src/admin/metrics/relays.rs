//! The metrics of the relays of sound.

use admin_api::{HopState, RelayStatus};

use super::Page;

pub(super) fn print(page: &mut Page, relays: &[RelayStatus]) {
    if relays.is_empty() {
        return;
    }
    let labels = |relay: &RelayStatus| format!(r#"{{relay="{}"}}"#, relay.name);
    page.family("relay_up", "gauge", "Whether a relay answers.");
    for relay in relays.iter().filter(|relay| relay.state != HopState::Unknown) {
        page.sample("relay_up", &labels(relay), u64::from(relay.state == HopState::Alive));
    }
    page.family("relay_sessions", "counter", "Sessions that this engine began at a relay.");
    for relay in relays {
        page.sample("relay_sessions_total", &labels(relay), relay.sessions);
    }
    page.family("relay_full", "counter", "Sessions that a relay had no room for.");
    for relay in relays {
        page.sample("relay_full_total", &labels(relay), relay.full);
    }
    page.family("relay_losses", "counter", "How often a relay died or started again.");
    for relay in relays {
        page.sample("relay_losses_total", &labels(relay), relay.losses);
    }
    page.family("relay_failures", "counter", "New sessions that it refused or did not answer.");
    for relay in relays {
        page.sample("relay_failures_total", &labels(relay), relay.failures);
    }
    page.family("relay_timeouts", "counter", "Sessions that it ended by itself, by its own count.");
    for relay in relays {
        page.sample("relay_timeouts_total", &labels(relay), relay.timeouts);
    }
    page.family("relay_silent_calls", "gauge", "Calls that have moved there and have no sound.");
    for relay in relays {
        page.sample("relay_silent_calls", &labels(relay), relay.silent_calls);
    }
    let usages = || relays.iter().filter_map(|relay| Some((labels(relay), relay.usage?)));
    page.family("relay_calls", "gauge", "Calls that a relay carries for all engines.");
    for (labels, usage) in usages() {
        page.sample("relay_calls", &labels, usage.calls);
    }
    page.family("relay_calls_max", "gauge", "Calls that its ports or its `max-sessions` allow.");
    for (labels, usage) in usages() {
        page.sample("relay_calls_max", &labels, usage.calls_max);
    }
    page.family("relay_crowded", "gauge", "Whether it is short of ports or cores.");
    for (labels, usage) in usages() {
        page.sample("relay_crowded", &labels, u64::from(usage.crowded));
    }
}

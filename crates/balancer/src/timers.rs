//! The eight timers of failure detection, derived from the one time that an operator cares about.
//!
//! ```text
//! death                                                    verdict
//!   ├── the slowest observer notices ──┼── all miss it: `dead_after` ──┤
//!   ├──────────────────────── `failover_after` ────────────────────────┤
//! ```

use std::time::Duration;

/// The `failover_after_ms` of the example files.
pub const FAILOVER_AFTER: Duration = Duration::from_millis(1_500);

/// The timers of balancers, sites and witnesses that decide how soon a death is seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timers {
    /// Between two pings of an engine.
    pub ping_every: Duration,
    /// Until a silent engine gets no traffic.
    pub down_after: Duration,
    /// For which all observers must miss a site.
    pub dead_after: Duration,
    /// For which all observers must hear a site that was dead.
    pub healthy_after: Duration,
    /// Between two heartbeats of a site.
    pub heartbeat_every: Duration,
    /// Until a site misses a silent one.
    pub silent_after: Duration,
    /// Between two probes of a witness.
    pub probe_every: Duration,
    /// Until a witness misses an answer.
    pub probe_timeout: Duration,
}

impl Timers {
    /// The timers of a configuration that sets none.
    pub const DEFAULT: Self = Self {
        ping_every: Duration::from_millis(100),
        down_after: Duration::from_millis(350),
        dead_after: Duration::from_secs(5),
        healthy_after: Duration::from_secs(30),
        heartbeat_every: Duration::from_millis(500),
        silent_after: Duration::from_secs(2),
        probe_every: Duration::from_secs(1),
        probe_timeout: Duration::from_secs(2),
    };

    /// The timers with which a dead site is given up within `failover_after`. No observer is slower
    /// than by default, because the death of one engine is to be seen soon in any case.
    #[must_use]
    pub fn of(failover_after: Duration) -> Self {
        let part = |thirtieths: u32, most: Duration| {
            let ms = (failover_after * thirtieths / 30).min(most).as_millis();
            Duration::from_millis(u64::try_from(ms).unwrap_or(u64::MAX))
        };
        let most = Self::DEFAULT;
        let (probe_every, probe_timeout) =
            (part(4, most.probe_every), part(10, most.probe_timeout));
        let dead_after = failover_after.saturating_sub(probe_every + probe_timeout);
        Self {
            ping_every: part(2, most.ping_every),
            down_after: part(7, most.down_after),
            dead_after,
            healthy_after: most.healthy_after.max(dead_after),
            heartbeat_every: part(3, most.heartbeat_every),
            silent_after: part(12, most.silent_after),
            probe_every,
            probe_timeout,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_observer_has_missed_a_site_in_time() {
        for ms in [750, 1_500, 4_000, 8_000, 60_000, 600_000] {
            let whole = Duration::from_millis(ms);
            let it = Timers::of(whole);
            let pinged = it.down_after.max(it.silent_after) + it.ping_every;
            let slowest = pinged.max(it.probe_every + it.probe_timeout);
            assert_eq!(slowest + it.dead_after, whole, "{it:?}");
            assert!(it.down_after > 3 * it.ping_every && it.dead_after > it.down_after, "{it:?}");
            assert!(it.silent_after >= 4 * it.heartbeat_every, "{it:?}");
        }
    }
}

//! The times by which hosts are judged. All derive from one period, a fifteenth of
//! `site.failover_after_ms`, so that an operator who allows for a long freeze does so everywhere.

use std::time::Duration;

/// Beacons leave at least this often, because the count of lost ones measures a path.
const TICK_MAX: Duration = Duration::from_millis(100);

/// The steps of a silence, the shortest first. The figures are those of the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Times {
    /// The time between two beacons on one path; 0.1 s.
    pub tick: Duration,
    /// The time between two urgent probes of a party; 0.2 s.
    pub retry: Duration,
    /// After this silence, other paths are tried as well; 0.3 s.
    pub hiccup: Duration,
    /// After this silence, new calls avoid a path; 0.6 s.
    pub late: Duration,
    /// After this silence, the last report of a host counts no more; 0.7 s.
    pub silent: Duration,
    /// After this silence, running calls leave a path; 1 s.
    pub down: Duration,
    /// After this silence, a host loses its calls, its address and its vote; 1.5 s.
    pub gone: Duration,
    /// Within this time, routers, witnesses and parties have shown what a fault has done; 2.5 s.
    pub settled: Duration,
    /// A silence of this length is no passing one; 10 s.
    pub lasting: Duration,
}

impl Times {
    /// The times for a `site.failover_after_ms`.
    #[must_use]
    pub fn of(failover_after: Duration) -> Self {
        let period = failover_after / 15;
        Self {
            tick: period.min(TICK_MAX),
            retry: 2 * period,
            hiccup: 3 * period,
            late: 6 * period,
            silent: 7 * period,
            down: 10 * period,
            gone: failover_after,
            settled: 25 * period,
            lasting: 100 * period,
        }
    }
}

impl Default for Times {
    fn default() -> Self {
        Self::of(crate::FAILOVER_AFTER)
    }
}

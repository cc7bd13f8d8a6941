//! Bounds the probes of one edge to one address of a trunk, because carriers ban a sender of too
//! many OPTIONS. On average one probe may leave in each `watch_s`, however long a fault lasts.

use std::time::Duration;

use vocab::Instant;

/// The probes of this time may leave in a burst, and at least two.
const SAVED_FOR: Duration = Duration::from_mins(1);
/// Within a burst, so many probes leave in one `watch_s`.
const BURST_PACE: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct Budget {
    /// The probes so far are paid off at this time.
    paid_off_at: Instant,
    spent_at: Option<Instant>,
}

impl Budget {
    pub(super) fn allows(&self, now: Instant, watch_every: Duration) -> bool {
        self.paid_off_at.since(now) + watch_every <= SAVED_FOR.max(2 * watch_every)
            && self.spent_at.is_none_or(|at| now.since(at) >= watch_every / BURST_PACE)
    }

    pub(super) fn spend(&mut self, now: Instant, watch_every: Duration) {
        self.paid_off_at = self.paid_off_at.max(now) + watch_every;
        self.spent_at = Some(now);
    }
}

//! A rate limiter: it allows a number of actions each second, in small bursts, and has no clock.

use std::time::Duration;

use vocab::Instant;

/// The unused allowance that may be saved up. A wake-up is put off by as much, so that several
/// actions are done together.
const BURST: Duration = Duration::from_millis(10);

/// Lets through at most `per_s` a second.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pacer {
    every: Duration,
    next_at: Instant,
}

impl Pacer {
    pub(crate) fn new(per_s: u32) -> Self {
        Self { every: Duration::from_secs(1) / per_s.max(1), next_at: Instant(0) }
    }

    /// Whether another action is allowed now. If so, it is counted.
    pub(crate) fn take(&mut self, now: Instant) -> bool {
        let from = self.next_at.max(now - BURST);
        let may = from <= now;
        if may {
            self.next_at = from + self.every;
        }
        may
    }

    /// When it is worth asking again.
    pub(crate) fn wake_at(&self, now: Instant) -> Instant {
        if self.next_at <= now { now } else { self.next_at + BURST / 2 }
    }
}

#[cfg(test)]
mod tests;

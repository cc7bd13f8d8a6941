//! Limits the REGISTERs that an engine accepts, so that calls go first when all users of a lost
//! site register at once.
//!
//! Beyond the limit, a REGISTER is refused before any state is touched, and the phone is told when
//! to come back. The engine spreads these times, so that the phones come back as fast as it can
//! serve them, and not all at once.

use std::time::Duration;

use vocab::Instant;

/// The longest that anybody is sent away for: a user who is out of reach for longer is lost.
const AWAY_MAX: Duration = Duration::from_secs(600);
/// Shares of a second that may be taken at once after a rest.
const BURSTS_PER_S: u32 = 4;

/// The pace of REGISTERs that begin something here.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Registrations {
    /// Between two of them on average.
    interval: Duration,
    /// How far they may be ahead of that.
    ahead: Duration,
    /// When the next one is due if they came evenly.
    next_at: Instant,
    /// When all that came could have been taken, one after the other.
    all_until: Instant,
}

impl Registrations {
    pub(crate) fn new(per_s: u32) -> Self {
        let interval = Duration::from_secs(1) / per_s.max(1);
        let ahead = (Duration::from_secs(1) / BURSTS_PER_S).saturating_sub(interval);
        let start = Instant::default();
        Self { interval, ahead, next_at: start, all_until: start }
    }

    /// Whether the phones of a lost host get through while they repeat their requests. A pace that
    /// an operator has set below the default needs Retry-After to spread them.
    pub(crate) fn is_brisk(&self) -> bool {
        self.interval <= Duration::from_millis(1)
    }

    /// The last one was not sent away after all, and counts when it is repeated.
    pub(crate) fn forget_last(&mut self) {
        self.all_until = self.all_until - self.interval;
    }

    /// Counts one that came: whether there is room for it, or the longest that it is to be sent
    /// away for. `least`: the shortest.
    pub(crate) fn come(&mut self, now: Instant, least: Duration) -> Result<(), Duration> {
        let until = self.all_until.max(now) + self.interval;
        self.all_until = until.min(now + AWAY_MAX);
        if self.next_at > now + self.ahead {
            let away = least * 2 + self.all_until.since(now);
            return Err(away.min(AWAY_MAX).max(least));
        }
        self.next_at = self.next_at.max(now) + self.interval;
        Ok(())
    }
}

#[cfg(test)]
mod tests;

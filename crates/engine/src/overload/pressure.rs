//! Turns the time that messages wait into the share of first requests that are refused.
//!
//! As in CoDel (RFC 8289), only a delay that persists counts as overload. During an overload, the
//! refused share follows the wait of each message: no request is refused at half of the limit, and
//! all are at the limit. The wait then stays between these two values, so the processor is never
//! idle, and nobody has to know how many calls it can carry.

use std::time::Duration;

use vocab::Instant;

/// A delay stands when it has lasted for so many times the limit.
const STANDS_AFTER: u32 = 4;
/// An overload is over when no message has waited too long for this time.
const OVER_AFTER: Duration = Duration::from_secs(2);
/// The advice is the average share of about this time. Clients obey it late, so it must be slow.
const AVERAGE_OF: Duration = Duration::from_secs(1);
/// Between two values of `oc-seq`.
const ADVISE_EVERY: Duration = Duration::from_millis(100);
/// So many open questions are no queue, however slow the state tier is.
const OPEN_MIN: u64 = 32;

/// What clients of RFC 7339 are told.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Advice {
    /// The share of first requests that were to be refused. RFC 7339 §5.3 has a client apply it to
    /// all its requests, so the client holds back more than that, until the advice has fallen.
    pub(super) percent: u8,
    /// When it was given, so that the advice of all engines has one order.
    pub(super) wall_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Pressure {
    seen_at: Instant,
    /// For how long the queue was never empty, and every message waited over half of the limit.
    stood: Duration,
    overloaded_until: Instant,
    share: f64,
    average: f64,
    advice: Advice,
    advise_at: Instant,
}

impl Pressure {
    /// Takes the wait of one message. Says whether an overload begins with it.
    pub(super) fn observe(&mut self, now: Instant, wait: Duration, max: Duration) -> bool {
        let passed = now.since(std::mem::replace(&mut self.seen_at, now));
        let was_overloaded = now < self.overloaded_until;
        let is_late = wait.saturating_add(wait) > max;
        // A message that came after the last one was served has found the queue empty.
        if is_late && passed <= wait {
            // One pause of the process counts little, however long it is.
            self.stood += passed.min(max);
            if was_overloaded || self.stood >= max * STANDS_AFTER {
                self.overloaded_until = now + OVER_AFTER;
            }
        } else {
            self.stood = Duration::ZERO;
        }
        self.share = match is_late && now < self.overloaded_until {
            true => (2.0 * wait.div_duration_f64(max) - 1.0).min(1.0),
            false => 0.0,
        };
        if self.share > 0.0 || self.average > 0.001 {
            // Far beyond the limit there is no doubt, and clients are told sooner.
            let haste = if self.share > 0.0 { wait.div_duration_f64(max).max(1.0) } else { 1.0 };
            let weight = (passed.div_duration_f64(AVERAGE_OF) * haste).min(1.0);
            self.average += (self.share - self.average) * weight;
        }
        self.share > 0.0 && !was_overloaded
    }

    /// Of first requests that are refused at this moment, from 0 to 1.
    pub(super) fn share(&self) -> f64 {
        self.share
    }

    pub(super) fn seen_at(&self) -> Instant {
        self.seen_at
    }

    pub(super) fn renew_advice(&mut self, now: Instant, setting: &call::Setting) {
        if now >= self.advise_at {
            self.advise_at = now + ADVISE_EVERY;
            // A client that sends nothing would not hear that it may again.
            let percent = ((self.average * 100.0) as u8).min(99);
            // A client keeps the advice with the highest `oc-seq` for a balancer's address (§5.4),
            // so an idle engine must not overtake a busy one.
            if percent == 0 && self.advice.percent == 0 && self.advice.wall_ms > 0 {
                return;
            }
            let wall_ms = setting.wall_ms(now).max(self.advice.wall_ms + 1);
            self.advice = Advice { percent, wall_ms };
        }
    }

    pub(super) fn advice(&self) -> Advice {
        self.advice
    }
}

/// How long a question to the state tier will wait: those before it, at the tier's last pace.
///
/// Questions are numbered, and only the highest answer counts. So a turn that waits for one call's
/// lock, or for one lost replica, is no backlog.
#[derive(Debug, Default)]
pub(super) struct TierLag {
    answered: u64,
    /// When the pace was last measured, and `answered` then.
    mark: (Instant, u64),
    /// So many were answered in this time.
    pace: (u64, Duration),
}

impl TierLag {
    pub(super) fn hear(&mut self, number: u64) {
        self.answered = self.answered.max(number);
    }

    /// `asked` is the number of the last question. The pace is measured once in `every`.
    pub(super) fn wait(&mut self, now: Instant, asked: u64, every: Duration) -> Duration {
        if now >= self.mark.0 + every {
            self.pace = (self.answered - self.mark.1, now.since(self.mark.0).min(every * 10));
            self.mark = (now, self.answered);
        }
        let (open, (count, time)) = (asked.saturating_sub(self.answered), self.pace);
        // A tier that answers nothing is away, and not overloaded. Refusals would not mend that.
        if open <= OPEN_MIN || count == 0 {
            return Duration::ZERO;
        }
        time.mul_f64((open as f64 / count as f64).min(1e3))
    }
}

//! How often a link within a site has delayed its frames, as TCP does when packets are lost.

use std::time::Duration;

use vocab::Instant;

/// A frame is late by this much if TCP has had to repeat it after a timeout.
const LATE: Duration = Duration::from_millis(180);
/// A delay counts for this long.
const COUNTS_FOR: Duration = Duration::from_secs(4);

/// When the last late frames of one link have arrived, the oldest first.
#[derive(Clone, Copy, Debug, Default)]
pub struct Delays([Option<Instant>; 3]);

impl Delays {
    /// Takes the lateness of a frame. All frames that have waited behind one stall count once.
    pub fn note(&mut self, now: Instant, lateness: Duration) {
        let [_, before, last] = self.0;
        if lateness >= LATE && last.is_none_or(|at| now.since(at) >= LATE) {
            self.0 = [before, last, Some(now)];
        }
    }

    /// Whether the link delays frames again and again.
    #[must_use]
    pub fn is_slow(&self, now: Instant) -> bool {
        self.0[0].is_some_and(|at| now.since(at) < COUNTS_FOR)
    }

    /// Whether the link has delayed no frame for some seconds.
    #[must_use]
    pub fn is_prompt(&self, now: Instant) -> bool {
        self.0[2].is_none_or(|at| now.since(at) >= COUNTS_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_stall_makes_no_link_slow_but_three_do_for_a_while() {
        let at = |ms| Instant(0) + Duration::from_millis(ms);
        let mut delays = Delays::default();
        for ms in 0..10 {
            delays.note(at(ms), Duration::from_secs(1));
        }
        delays.note(at(500), Duration::from_millis(100));
        delays.note(at(1_000), LATE);
        assert!(!delays.is_slow(at(1_000)) && !delays.is_prompt(at(1_000)));
        delays.note(at(2_000), LATE);
        assert!(delays.is_slow(at(2_000)));
        assert!(delays.is_prompt(at(6_000)));
    }
}

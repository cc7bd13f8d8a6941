//! Lets datagrams gather between two turns of a busy process, if `limits.gather_ms` is set
//! (`docs/decisions/0036-a-busy-process-gathers.md`).
//!
//! A turn costs several system calls, and wakes whoever it sends to, whether it has one message or
//! twenty. So a process that gets datagrams all the time reads them once in each interval. One that
//! has little to do, or too much, answers at once.

use std::time::Duration;

use node_config::Config;
use vocab::Instant;

/// A process is busy when datagrams come closer than this, as they do from 170 calls a second on.
const SPACING: Duration = Duration::from_millis(1);
/// Datagrams that may come closer before the first pause. They are enough for a few calls at the
/// same moment.
const BURST: u32 = 32;
/// A turn with so many inputs has little to gain from more, and others may be waiting.
const ENOUGH: usize = 128;
/// A pause is shortened so that about this many datagrams gather. They fit into the receive buffer
/// that Linux grants unless it is configured otherwise.
const GATHERED_MAX: u32 = 160;
/// Each pause that was busy excuses one that is not, up to so many: traffic comes unevenly. Without
/// an excuse such a pause is the last one, as the senders may be waiting for their answers.
const EXCUSES_MAX: u8 = 4;

/// When the owner of a process pauses.
#[derive(Debug, Default)]
pub(super) struct Gathering {
    every: Duration,
    /// When the recent datagrams would have ended at one for each [`SPACING`].
    paid_until: Instant,
    has_paused: bool,
    excuses: u8,
    /// When the last pause began, and the datagrams since then.
    paused_at: Instant,
    counted: u32,
}

impl Gathering {
    pub(super) fn of(config: &Config) -> Self {
        let every = Duration::from_millis(config.limits.gather_ms.unwrap_or(0).into());
        Self { every, ..Self::default() }
    }

    pub(super) fn is_off(&self) -> bool {
        self.every.is_zero()
    }

    /// Until when to pause after the turn that began at `began` and took so many `inputs`, of which
    /// `datagrams` were SIP.
    pub(super) fn after(
        &mut self,
        began: Instant,
        inputs: usize,
        datagrams: usize,
    ) -> Option<Instant> {
        let count = u32::try_from(datagrams).unwrap_or(u32::MAX);
        self.counted = self.counted.saturating_add(count);
        let paid_for = SPACING * count;
        if std::mem::take(&mut self.has_paused) {
            match self.excuses.checked_sub(1) {
                _ if paid_for >= self.every.max(2 * SPACING) => {
                    self.excuses = EXCUSES_MAX.min(self.excuses + 1);
                }
                Some(left) => self.excuses = left,
                None => self.paid_until = began,
            }
        }
        if datagrams == 0 || self.every.is_zero() {
            return None;
        }
        self.paid_until = self.paid_until.max(began) + paid_for;
        if self.paid_until.since(began) > SPACING * BURST {
            // It stays busy although a pause, or a turn, takes longer than the interval.
            self.paid_until = began + SPACING * 2 * BURST;
            self.has_paused = inputs < ENOUGH;
        }
        self.has_paused.then(|| self.pause(began))
    }

    /// The end of a pause that begins now. The traffic since the last one predicts its own.
    fn pause(&mut self, now: Instant) -> Instant {
        let passed = now.since(std::mem::replace(&mut self.paused_at, now));
        let spacing = passed / std::mem::take(&mut self.counted).max(1);
        now + self.every.min(spacing * GATHERED_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVERY: Duration = Duration::from_millis(2);

    /// How many turns are taken in a second in which a datagram comes after each `gap`, and how
    /// long one waits at most.
    fn turns(every: Duration, gap: Duration) -> (u32, Duration) {
        let mut gathering = Gathering { every, ..Gathering::default() };
        let (mut now, mut next, mut turns, mut longest) =
            (Instant(0), Instant(0), 0, Duration::ZERO);
        while now < Instant(1_000_000_000) {
            let mut datagrams = 0;
            longest = longest.max(now.since(next));
            while next <= now {
                (datagrams, next) = (datagrams + 1, next + gap);
            }
            turns += 1;
            now = gathering.after(now, datagrams, datagrams).unwrap_or(now).max(next);
        }
        (turns, longest)
    }

    #[test]
    fn a_busy_process_takes_one_turn_in_each_interval() {
        let (turns, longest) = turns(EVERY, Duration::from_micros(100));
        assert!((500..540).contains(&turns), "{turns}");
        assert!(longest <= EVERY, "{longest:?}");
    }

    #[test]
    fn the_pause_is_shorter_where_more_would_gather_than_a_small_buffer_holds() {
        const GAP: Duration = Duration::from_micros(25);
        let (_, longest) = turns(Duration::from_millis(16), GAP);
        let gathered = longest.as_micros() / GAP.as_micros();
        assert!((150..=165).contains(&gathered), "{gathered}");
    }

    #[test]
    fn a_process_with_little_to_do_or_without_an_interval_never_pauses() {
        assert_eq!(turns(4 * EVERY, SPACING), (1000, Duration::ZERO));
        assert_eq!(turns(Duration::ZERO, Duration::from_micros(100)), (10_000, Duration::ZERO));
    }

    #[test]
    fn a_process_that_is_behind_never_pauses() {
        let mut gathering = Gathering { every: EVERY, ..Gathering::default() };
        assert!((0..1000).all(|at| gathering.after(Instant(at), ENOUGH, 10).is_none()));
        assert!(gathering.after(Instant(1000), ENOUGH - 1, 10).is_some());
    }

    #[test]
    fn a_short_lull_does_not_end_the_pauses_and_a_long_one_does() {
        let mut gathering = Gathering { every: EVERY, ..Gathering::default() };
        (0..100).for_each(|at| _ = gathering.after(Instant(at), 10, 10));
        let pauses = (100..110).map_while(|at| gathering.after(Instant(at), 1, 1)).count();
        assert_eq!(pauses, usize::from(EXCUSES_MAX));
    }

    #[test]
    fn a_sender_that_waits_for_each_answer_is_seldom_held_up() {
        let mut gathering = Gathering { every: EVERY, ..Gathering::default() };
        let pauses = (0..1700).filter_map(|at| gathering.after(Instant(at), 1, 1)).count();
        assert!((45..=55).contains(&pauses), "{pauses}");
    }
}

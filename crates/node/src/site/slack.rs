//! Lets the timers of a busy replica wait for the next batch of commands
//! (`docs/decisions/0036-a-busy-process-gathers.md`).
//!
//! A replica looks for due calls after each batch. If its own timer woke it between two batches,
//! the calls that it hands out then would wake the engine and the other replicas once more.

use std::time::Duration;

use replica::Reason;
use vocab::Instant;

/// So many commands in one turn show an engine that gathers, or one that is behind.
const BATCH: u32 = 8;
/// The next batch of such an engine comes within this time.
const SLACK: Duration = Duration::from_millis(9);

#[derive(Debug, Default)]
pub(super) struct Slack {
    /// When the last turn with a command began, and how many it had.
    turn: (Instant, u32),
    next_batch_by: Instant,
}

impl Slack {
    pub(super) fn note_command(&mut self, now: Instant) {
        let (began, commands) = self.turn;
        self.turn = (now, if began == now { commands.saturating_add(1) } else { 1 });
        if self.turn.1 == BATCH {
            self.next_batch_by = now + SLACK;
        }
    }

    /// When a replica is woken that has asked for `at`. Work that it has left over does not wait.
    pub(super) fn wake_at(&self, now: Instant, at: Instant, reason: Reason) -> Instant {
        let may_wait = at > now && matches!(reason, Reason::Hand | Reason::Settle);
        if may_wait { at.max(self.next_batch_by) } else { at }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Instant = Instant(1_000_000_000);
    const SOON: Instant = Instant(1_001_000_000);

    fn after_a_batch() -> Slack {
        let mut slack = Slack::default();
        (0..BATCH).for_each(|_| slack.note_command(NOW));
        slack
    }

    #[test]
    fn a_due_call_waits_for_the_next_batch_and_no_longer() {
        let (slack, later) = (after_a_batch(), NOW + 2 * SLACK);
        assert_eq!(slack.wake_at(NOW, SOON, Reason::Hand), NOW + SLACK);
        assert_eq!(slack.wake_at(NOW, later, Reason::Hand), later);
    }

    #[test]
    fn commands_that_come_one_by_one_delay_nothing() {
        let mut slack = Slack::default();
        (0..100).for_each(|at| slack.note_command(NOW + Duration::from_micros(at)));
        assert_eq!(slack.wake_at(NOW, SOON, Reason::Hand), SOON);
    }

    #[test]
    fn work_that_is_left_over_paced_work_and_leases_do_not_wait() {
        let slack = after_a_batch();
        assert_eq!(slack.wake_at(NOW, NOW, Reason::Hand), NOW);
        assert_eq!(slack.wake_at(NOW, SOON, Reason::Pace), SOON);
        assert_eq!(slack.wake_at(NOW, SOON, Reason::Lease), SOON);
    }
}

//! Keeps the engine from refusing a request for load while records move (decision 71).
//!
//! That load passes within seconds, whereas a 503 ends a call and sends a phone away. So a request
//! that finds no room is left to its repetition, by its sender (RFC 3261 §17.1) or by the edge.
//! A takeover explains only as many waiting calls as it has work, and more are a true overload.

use std::time::Duration;

use tier_protocol::Cause;
use vocab::Instant;

use crate::stats::Stats;

/// Within this time after a loss or a move, the phones of a lost host register again (64*T1), and
/// those that have moved get their second round of pings.
const SETTLES_WITHIN: Duration = Duration::from_secs(32);
/// A call that cannot leave a lost edge is nudged again and again, which is no takeover any more.
const NUDGES_COUNT_FOR: Duration = Duration::from_secs(120);
/// So many requests are put off in one takeover. A load beyond that does not pass by itself, and
/// repetitions would only multiply it.
const PUT_OFF_MAX: u32 = 500_000;
/// So many INVITEs may be put off before any record has moved.
const INVITES_AT_FIRST: u32 = 200;
/// A move costs about as much as a new call, whose INVITE comes four times within 4 s.
const INVITES_PER_MOVE: u32 = 4;

/// The takeover or the return that is under way, if one is.
#[derive(Debug, Default)]
pub(crate) struct Takeover {
    until: Instant,
    nudges_count_until: Instant,
    put_off: u32,
    /// How many more INVITEs may be put off.
    invites_left: u32,
}

impl Takeover {
    /// Another site, an edge or a relay is lost.
    pub(crate) fn note_loss(&mut self, now: Instant) {
        self.nudges_count_until = now + NUDGES_COUNT_FOR;
        self.prolong(now);
    }

    /// A replica has granted the lock of a record, which may be one that moves.
    pub(crate) fn note_grant(&mut self, now: Instant, cause: Cause) {
        let is_nudged_away = cause == Cause::Nudged && now < self.nudges_count_until;
        if is_nudged_away || matches!(cause, Cause::Activate | Cause::HandBack { .. }) {
            self.prolong(now);
            self.invites_left = self.invites_left.saturating_add(INVITES_PER_MOVE);
        }
    }

    fn prolong(&mut self, now: Instant) {
        if now >= self.until {
            self.put_off = 0;
            self.invites_left = INVITES_AT_FIRST;
        }
        self.until = now + SETTLES_WITHIN;
    }

    /// Whether a request that finds no room is left to its repetition. If so, it is counted.
    pub(crate) fn puts_off(&mut self, now: Instant, is_invite: bool, stats: &mut Stats) -> bool {
        if now >= self.until || self.put_off >= PUT_OFF_MAX {
            return false;
        }
        if is_invite {
            let Some(left) = self.invites_left.checked_sub(1) else { return false };
            self.invites_left = left;
        } else {
            // The phones of a lost edge register anew, which is work of the takeover too.
            self.invites_left = self.invites_left.saturating_add(1);
        }
        self.put_off += 1;
        stats.put_off_in_takeover += 1;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nudges_prolong_a_takeover_only_for_a_while() {
        let mut takeover = Takeover::default();
        takeover.note_loss(Instant(0));
        for (second, puts_off) in [(60, true), (119, true), (160, false)] {
            let now = Instant(0) + Duration::from_secs(second);
            takeover.note_grant(now, Cause::Nudged);
            assert_eq!(takeover.puts_off(now, false, &mut Stats::default()), puts_off);
        }
    }

    #[test]
    fn calls_are_put_off_in_proportion_to_the_work_of_the_takeover() {
        let now = Instant(1);
        let flood = |takeover: &mut Takeover| {
            let mut stats = Stats::default();
            for _ in 0..10_000 {
                takeover.puts_off(now, true, &mut stats);
            }
            stats.put_off_in_takeover
        };
        let mut takeover = Takeover::default();
        takeover.note_loss(now);
        assert_eq!(flood(&mut takeover), 200);
        takeover.note_loss(now);
        assert_eq!(flood(&mut takeover), 0, "a relay that flaps under the load moves nothing");
        (0..1_000).for_each(|_| takeover.note_grant(now, Cause::Activate));
        assert_eq!(flood(&mut takeover), 4_000);
        assert!(takeover.puts_off(now, false, &mut Stats::default()), "no phone is sent away");
        assert_eq!(flood(&mut takeover), 1);
    }

    #[test]
    fn a_flood_ends_the_patience_until_the_next_takeover() {
        let mut takeover = Takeover::default();
        let mut stats = Stats::default();
        let now = Instant(1);
        takeover.note_loss(now);
        assert!((0..PUT_OFF_MAX).all(|_| takeover.puts_off(now, false, &mut stats)));
        takeover.note_grant(now, Cause::Activate);
        assert!(!takeover.puts_off(now, false, &mut stats));
        takeover.note_grant(now + SETTLES_WITHIN, Cause::Activate);
        assert!(takeover.puts_off(now + SETTLES_WITHIN, false, &mut stats));
    }
}

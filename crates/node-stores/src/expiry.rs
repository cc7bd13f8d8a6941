//! The time by which the age of events, CDRs and sounds is judged.
//!
//! What was deleted does not come back when the clock is put right. So the wall clock is believed
//! only while it keeps step with the monotonic one, or when nobody has corrected it for long.

use std::time::Duration;

/// A host may boot with any time, and learn the right one later.
const SETTLES_WITHIN: Duration = Duration::from_secs(3_600);
/// A smaller jump costs little, since everything is kept for at least a day.
const JUMP_MAX: Duration = Duration::from_secs(3_600);
/// A jump that has stood for so long was a correction.
const DOUBTED_FOR: Duration = Duration::from_secs(7 * 86_400);

/// Follows the wall clock, but not its jumps into the future.
#[derive(Debug, Default)]
pub struct ExpiryClock {
    believed: Option<Reading>,
}

#[derive(Debug)]
struct Reading {
    wall: Duration,
    uptime: Duration,
}

impl ExpiryClock {
    /// The time that has surely come, in ms since 1970. It is 0 while the host's clock may settle.
    pub fn read(&mut self, wall_ms: u64, uptime: Duration) -> u64 {
        if uptime < SETTLES_WITHIN {
            return 0;
        }
        let wall = Duration::from_millis(wall_ms);
        if let Some(believed) = &self.believed {
            let passed = uptime.saturating_sub(believed.uptime);
            let expected = believed.wall + passed;
            if wall > expected + JUMP_MAX && passed < DOUBTED_FOR {
                return expected.as_millis() as u64;
            }
        }
        self.believed = Some(Reading { wall, uptime });
        wall_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    #[test]
    fn a_jump_ahead_is_believed_only_after_a_week() {
        let mut clock = ExpiryClock::default();
        let mut hour = |wall: u64, uptime: u64| {
            clock.read(wall * HOUR_MS, Duration::from_millis(uptime * HOUR_MS)) / HOUR_MS
        };
        assert_eq!(hour(9_000, 0), 0, "the host has booted with a wrong time");
        assert_eq!(hour(101, 1), 101);
        assert_eq!(hour(9_002, 2), 102);
        assert_eq!(hour(50, 3), 50, "a jump back is followed at once");
        assert_eq!(hour(9_170, 170), 217);
        assert_eq!(hour(9_171, 171), 9_171);
        assert_eq!(hour(9_172, 172), 9_172);
    }
}

//! The time by which the age of events, CDRs and sounds is judged.
//!
//! What was deleted does not come back when the clock is put right. So this time follows the wall
//! clock only at the pace at which time passes while the process runs, and it outlives restarts. A
//! wall clock that is ahead thus deletes early by no more than the time for which it has been so.

use std::path::{Path, PathBuf};
use std::time::Duration;

/// A host may boot with any time, and learn the right one later.
const SETTLES_WITHIN: Duration = Duration::from_secs(3_600);
/// The time catches up at this pace with a wall clock that is ahead, as after a host was off.
const PACE: u32 = 2;
/// A restart loses at most so much of the time that has passed.
const SAVED_EVERY: Duration = Duration::from_secs(600);
/// A clock that is before 2026 has not been set, so the time that it has counted says nothing.
const EARLIEST: Duration = Duration::from_secs(1_767_225_600);

/// Follows the wall clock, but not its jumps into the future.
#[derive(Debug, Default)]
pub struct ExpiryClock {
    /// `None` if the process has no folder.
    file: Option<PathBuf>,
    /// The time since 1970 that has surely come.
    reached: Duration,
    /// The uptime at the last reading.
    uptime: Duration,
    /// What the file says.
    saved: Duration,
}

impl ExpiryClock {
    /// A clock that is kept under this name in a folder. It waits for the disk, as `read` may.
    pub fn open(folder: Option<&Path>, name: &str) -> Self {
        let file = folder.map(|folder| folder.join(format!("{name}.clock")));
        let text = file.iter().find_map(|file| std::fs::read_to_string(file).ok());
        let saved_ms = text.and_then(|text| text.trim().parse().ok()).unwrap_or(0);
        let saved = Duration::from_millis(saved_ms);
        Self { file, reached: saved, uptime: Duration::ZERO, saved }
    }

    /// The time that has surely come, in ms since 1970. It is 0 while the host's clock may settle.
    pub fn read(&mut self, wall_ms: u64, uptime: Duration) -> u64 {
        let wall = Duration::from_millis(wall_ms);
        let passed = uptime.saturating_sub(self.uptime);
        self.uptime = uptime;
        if self.reached >= EARLIEST {
            self.reached = self.reached.max(wall.min(self.reached + PACE * passed));
        } else if uptime >= SETTLES_WITHIN {
            self.reached = wall;
        } else {
            return 0;
        }
        self.save();
        self.reached.min(wall).as_millis() as u64
    }

    fn save(&mut self) {
        let Some(file) = &self.file else { return };
        if self.reached < self.saved + SAVED_EVERY {
            return;
        }
        self.saved = self.reached;
        // An earlier time in the file only makes the next start delete later.
        drop(node_base::files::atomic::write(file, format!("{}\n", self.reached.as_millis())));
    }
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;

    const HOUR_MS: u64 = 3_600_000;
    /// An hour in 2027, from which the hours below count.
    const START: u64 = 500_000;
    const YEAR: u64 = 8_760;

    fn hour(clock: &mut ExpiryClock, wall: u64, uptime: u64) -> Option<u64> {
        let read = clock.read((START + wall) * HOUR_MS, Duration::from_millis(uptime * HOUR_MS));
        (read / HOUR_MS).checked_sub(START)
    }

    #[test]
    fn a_clock_that_is_ahead_gains_only_the_time_for_which_it_is_wrong() {
        let clock = &mut ExpiryClock::default();
        assert_eq!(hour(clock, YEAR, 0), None, "the host has booted with a wrong time");
        assert_eq!(hour(clock, 101, 1), Some(101));
        assert_eq!(hour(clock, YEAR, 2), Some(103));
        assert_eq!(hour(clock, YEAR, 202), Some(503), "no jump is believed in the end");
        assert_eq!(hour(clock, 303, 203), Some(303), "a jump back is followed at once");
        assert_eq!(hour(clock, 600, 500), Some(600));
    }

    #[test]
    fn a_restart_does_not_make_a_wrong_clock_true_and_a_long_rest_is_caught_up_with() {
        let folder = Scratch::new("expiry-restart");
        let boot = || ExpiryClock::open(Some(folder.path()), "test");
        assert_eq!(hour(&mut boot(), 10, 1), Some(10));
        assert_eq!(hour(&mut boot(), YEAR, 2), Some(14));
        let rested = &mut boot();
        assert_eq!(hour(rested, 62, 0), Some(14));
        assert_eq!(hour(rested, 110, 48), Some(110));
        folder.write("test.clock", "\0\0\0");
        assert_eq!(hour(&mut boot(), YEAR, 0), None);
    }

    #[test]
    fn a_clock_that_was_not_set_holds_nothing_up_once_it_is() {
        let clock = &mut ExpiryClock::default();
        assert_eq!(clock.read(2 * HOUR_MS, SETTLES_WITHIN), 2 * HOUR_MS);
        assert_eq!(hour(clock, 5, 2), Some(5));
    }
}

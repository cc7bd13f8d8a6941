//! Limits the log lines of one subject, so that a flood of them cannot fill a disk.

use std::time::Duration;

use vocab::Instant;

/// The lines that one subject has logged in the current second.
#[derive(Debug, Default)]
pub struct LogBudget<const LINES_PER_S: u32> {
    opened_at: Instant,
    lines: u32,
    /// Since the last line.
    left_out: u64,
}

impl<const LINES_PER_S: u32> LogBudget<LINES_PER_S> {
    /// Whether there is room for a line; with how many were left out before it.
    pub fn admit(&mut self, now: Instant) -> Option<u64> {
        if now.since(self.opened_at) >= Duration::from_secs(1) {
            self.opened_at = now;
            self.lines = 0;
        }
        if self.lines == LINES_PER_S {
            self.left_out += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.left_out))
    }
}

//! Decides whether a start of rtpengine uses its kernel module.
//!
//! Only root can lead packets to the module. The unit has `deploy/relay/kernel-module` do that,
//! which then names the table in a variable. rtpengine forwards by itself if it cannot open the
//! table, but release 12.5 ends if the module is of another release.

use std::time::{Duration, Instant};

const VARIABLE: &str = "REHOME_KERNEL_TABLE";
/// A relay that is started again within this time may have failed at the module.
const FAILS_WITHIN: Duration = Duration::from_secs(10);

pub(super) struct Kernel {
    table: Option<u8>,
    /// The time of the last start, if that had the module.
    tried_at: Option<Instant>,
}

impl Kernel {
    pub(super) fn of_environment() -> Self {
        Self { table: std::env::var(VARIABLE).ok().and_then(|it| it.parse().ok()), tried_at: None }
    }

    /// The argument for a start of rtpengine, which overrides its file.
    pub(super) fn argument(&mut self, now: Instant) -> Option<String> {
        let table = self.table?;
        if self.tried_at.take().is_some_and(|at| now.duration_since(at) < FAILS_WITHIN) {
            tracing::warn!("rtpengine has ended at once, so it starts without its kernel module");
            return None;
        }
        self.tried_at = Some(now);
        Some(format!("--table={table}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relay_that_ends_at_once_with_the_module_is_started_without_it() {
        let mut kernel = Kernel { table: Some(41), tried_at: None };
        let starts = [0, 1, 100, 200].map(|second| Instant::now() + Duration::from_secs(second));
        assert_eq!(starts.map(|at| kernel.argument(at).is_some()), [true, false, true, true]);
    }
}

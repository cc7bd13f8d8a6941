//! Doubts a source that loses all its users at once.
//!
//! A table is empty between TRUNCATE and the import, and a directory that has taken our rights away
//! reports success with no entries. A source that has lost only some users cannot be told from one
//! where they were removed, so it is believed.

use std::time::{Duration, Instant};

/// The doubt has an end, because an operator may really have locked everybody out.
const DOUBTED_FOR: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Emptied {
    /// Users of the last reading that was believed.
    believed: usize,
    since: Option<Instant>,
}

impl Emptied {
    /// The last run of the process has read so many users.
    pub(super) fn after(believed: usize) -> Self {
        Self { believed, since: None }
    }

    /// Fails while a reading of so many users is not believed.
    pub(super) fn check(&mut self, now: Instant, users: usize) -> Result<(), String> {
        if users == 0 && self.believed > 1 && now < *self.since.get_or_insert(now) + DOUBTED_FOR {
            let minutes = DOUBTED_FOR.as_secs() / 60;
            return Err(format!(
                "it suddenly gives no users, which counts after {minutes} minutes"
            ));
        }
        *self = Self { believed: users, since: None };
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loss_of_all_users_counts_late_and_that_of_the_last_one_at_once() {
        let (mut emptied, start) = (Emptied::default(), Instant::now());
        let mut counts = |s, users| emptied.check(start + Duration::from_secs(s), users).is_ok();
        assert!(counts(0, 1) && counts(1, 0));
        assert!(counts(2, 9) && !counts(3, 0) && counts(4, 9));
        assert!(!counts(700, 0) && !counts(1_299, 0) && counts(1_300, 0));
    }
}

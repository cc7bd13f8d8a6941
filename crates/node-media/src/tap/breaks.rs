//! Decides whether a copy is resumed after its WebSocket has broken.

use std::time::Duration;

/// A server that fails sooner than this after each start has not come back.
const BACK_AFTER: Duration = Duration::from_secs(10);
/// A connection that has lasted for this long makes up for the breaks before it.
const FORGIVEN_AFTER: Duration = Duration::from_secs(300);

/// What a broken connection means for its copy.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The servers get their whole time to come back.
    Resume,
    /// The connection counts as a failed try, so the time since the last break runs on.
    StillAway,
    /// A bot that ends its talk without a Close would begin anew for ever.
    GiveUp,
}

/// The breaks of one copy.
pub(super) struct Breaks {
    count: usize,
    max: usize,
}

impl Breaks {
    /// A bot is resumed once for each URL. A copy that only listens bothers no caller.
    pub(super) fn new(speaks: bool, urls: usize) -> Self {
        Self { count: 0, max: if speaks { urls } else { usize::MAX } }
    }

    pub(super) fn note(&mut self, lasted: Duration, was_resumed: bool) -> Verdict {
        if was_resumed && lasted <= BACK_AFTER {
            return Verdict::StillAway;
        }
        if lasted > FORGIVEN_AFTER {
            self.count = 0;
        }
        self.count += 1;
        if self.count > self.max { Verdict::GiveUp } else { Verdict::Resume }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{GiveUp, Resume, StillAway};
    use super::*;

    fn verdicts(mut breaks: Breaks, lasted_s: &[u64]) -> Vec<Verdict> {
        let connections = lasted_s.iter().copied().map(Duration::from_secs).enumerate();
        connections.map(|(index, lasted)| breaks.note(lasted, index > 0)).collect()
    }

    #[test]
    fn only_a_bot_is_given_up_after_more_breaks_than_it_has_urls() {
        assert_eq!(verdicts(Breaks::new(true, 1), &[20, 20]), [Resume, GiveUp]);
        assert_eq!(verdicts(Breaks::new(true, 2), &[20, 20, 20]), [Resume, Resume, GiveUp]);
        assert_eq!(verdicts(Breaks::new(false, 1), &[20, 20, 20]), [Resume, Resume, Resume]);
    }

    #[test]
    fn a_short_return_is_no_new_break_and_a_long_one_makes_up_for_earlier_breaks() {
        assert_eq!(verdicts(Breaks::new(true, 2), &[1, 10, 11]), [Resume, StillAway, Resume]);
        assert_eq!(verdicts(Breaks::new(true, 1), &[20, 301, 300]), [Resume, Resume, GiveUp]);
    }
}

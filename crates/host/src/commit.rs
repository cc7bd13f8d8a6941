//! Whether a process reaches enough replicas to commit records.
//!
//! A put needs every member of its view. The others soon form a view without a member that is lost,
//! so a gap alone says little. But a process that reaches only a minority is most likely the one
//! that is cut off, and a gap that lasts shows that the view cannot change.

use std::time::Duration;

use vocab::{Instant, ReplicaId};

/// A view has mostly changed within this time.
const VIEW_CHANGES_WITHIN: Duration = Duration::from_secs(2);

/// How many members of a view answer, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    Minority,
    Most,
    All,
}

impl Reach {
    pub(crate) fn of(members: &[ReplicaId], answers: impl Fn(ReplicaId) -> bool) -> Self {
        let answering = members.iter().filter(|member| answers(**member)).count();
        if answering == members.len() {
            Self::All
        } else if 2 * answering < members.len() {
            Self::Minority
        } else {
            Self::Most
        }
    }
}

/// Since when members have been missing.
#[derive(Debug, Default)]
pub(crate) struct Gap(Option<Instant>);

impl Gap {
    /// Returns whether the process is stuck. A minority counts once the gap has lasted `patience`.
    pub(crate) fn note(&mut self, now: Instant, reach: Reach, patience: Duration) -> bool {
        let wait = match reach {
            Reach::All => {
                self.0 = None;
                return false;
            }
            Reach::Most => VIEW_CHANGES_WITHIN,
            Reach::Minority => patience,
        };
        now.since(*self.0.get_or_insert(now)) >= wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minority_is_stuck_at_once_and_a_majority_when_its_view_does_not_change() {
        let members = [1, 2, 3].map(ReplicaId);
        let mut gap = Gap::default();
        for (second, answering, is_stuck) in
            [(0, 2, false), (1, 2, false), (2, 2, true), (5, 3, false), (6, 2, false), (7, 1, true)]
        {
            let now = Instant(0) + Duration::from_secs(second);
            let reach = Reach::of(&members, |member| member.0 <= answering);
            assert_eq!(gap.note(now, reach, Duration::ZERO), is_stuck, "at {second} s");
        }
    }
}

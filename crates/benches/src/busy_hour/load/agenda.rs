//! Things to do, in the order of their times.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Instant;

pub(super) struct Agenda<T>(BinaryHeap<Reverse<(Instant, T)>>);

impl<T: Ord> Default for Agenda<T> {
    fn default() -> Self {
        Self(BinaryHeap::new())
    }
}

impl<T: Ord> Agenda<T> {
    pub(super) fn add(&mut self, at: Instant, item: T) {
        self.0.push(Reverse((at, item)));
    }

    /// The next item that is due, with the time for which it was planned.
    pub(super) fn take_due(&mut self, now: Instant) -> Option<(Instant, T)> {
        let Reverse((at, _)) = self.0.peek()?;
        if *at > now {
            return None;
        }
        self.0.pop().map(|Reverse(entry)| entry)
    }
}

//! The coming events of a world, by their time and then in the order in which they were added.

use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::time::Duration;

pub(super) struct Timetable<E> {
    events: BinaryHeap<Due<E>>,
    added: u64,
}

impl<E> Timetable<E> {
    pub(super) fn new() -> Self {
        Self { events: BinaryHeap::new(), added: 0 }
    }

    pub(super) fn add(&mut self, at: Duration, event: E) {
        self.added += 1;
        self.events.push(Due { at, number: self.added, event: Box::new(event) });
    }

    pub(super) fn next(&mut self) -> Option<(Duration, E)> {
        self.events.pop().map(|due| (due.at, *due.event))
    }
}

struct Due<E> {
    at: Duration,
    number: u64,
    event: Box<E>,
}

impl<E> Ord for Due<E> {
    fn cmp(&self, other: &Self) -> Ordering {
        (other.at, other.number).cmp(&(self.at, self.number))
    }
}

impl<E> PartialOrd for Due<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> PartialEq for Due<E> {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl<E> Eq for Due<E> {}

//! The coming events, ordered by time and then by the order in which they were added.

use std::collections::BTreeMap;

use vocab::Instant;

use crate::event::{Event, Sleeper};

/// The next thing on the agenda.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "the agenda keeps the whole of it in a box")]
pub(crate) enum Next {
    /// It happens.
    Event(Event),
    /// A core wants to be woken.
    Wake(Sleeper),
}

/// Events by time; among those of one instant, by order of making.
#[derive(Debug, Default)]
pub(crate) struct Agenda {
    /// Boxed, because the tree moves its values with each one that comes or goes.
    events: BTreeMap<(Instant, u64), Box<Next>>,
    made: u64,
    wakes: BTreeMap<Sleeper, Instant>,
}

impl Agenda {
    pub(crate) fn add(&mut self, at: Instant, event: Event) {
        self.put(at, Next::Event(event));
    }

    fn put(&mut self, at: Instant, next: Next) {
        self.made += 1;
        self.events.insert((at, self.made), Box::new(next));
    }

    /// The sleeper wants to be woken at `at`, whatever it wanted before.
    pub(crate) fn wake_at(&mut self, sleeper: Sleeper, at: Instant) {
        if at == Instant::NEVER {
            self.wakes.remove(&sleeper);
        } else if self.wakes.insert(sleeper, at) != Some(at) {
            self.put(at, Next::Wake(sleeper));
        }
    }

    pub(crate) fn forget(&mut self, sleeper: Sleeper) {
        self.wakes.remove(&sleeper);
    }

    /// The next event that comes at or before `until`; wakes that were moved or taken back are
    /// passed over.
    pub(crate) fn next(&mut self, until: Instant) -> Option<(Instant, Next)> {
        while self.events.first_key_value().is_some_and(|((at, _), _)| *at <= until) {
            let ((at, _), next) = self.events.pop_first()?;
            if let Next::Wake(sleeper) = *next {
                if self.wakes.get(&sleeper) != Some(&at) {
                    continue;
                }
                self.wakes.remove(&sleeper);
            }
            return Some((at, *next));
        }
        None
    }
}

//! Remembers which site got the first request of a call that arrived on a connection.
//!
//! The edge repeats that request. If the site is only stalled and not dead, a repetition at another
//! site would begin a second call. So for a while, repetitions and the CANCEL go to the same site.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use vocab::{CallKey, Instant, SiteId};

/// Covers the repetitions up to the one after 3.5 s. A site that is silent for longer is taken to
/// have lost the request, as over UDP.
const PINNED_FOR: Duration = Duration::from_secs(7);
/// Beyond it the oldest pin goes early.
const PINS_MAX: usize = 65_536;

/// A site, and the one that gets the request if it was only offered there.
pub(crate) type Place = (SiteId, Option<SiteId>);

#[derive(Debug, Default)]
pub(crate) struct Pins {
    places: BTreeMap<CallKey, Place>,
    by_age: VecDeque<(Instant, CallKey)>,
}

impl Pins {
    pub(crate) fn get(&mut self, now: Instant, call: CallKey) -> Option<Place> {
        while let Some(&(at, oldest)) = self.by_age.front()
            && (now.since(at) >= PINNED_FOR || self.by_age.len() >= PINS_MAX)
        {
            self.places.remove(&oldest);
            self.by_age.pop_front();
        }
        self.places.get(&call).copied()
    }

    pub(crate) fn set(&mut self, now: Instant, call: CallKey, place: Place) {
        self.places.insert(call, place);
        self.by_age.push_back((now, call));
    }
}

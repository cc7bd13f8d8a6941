//! Which other sites' calls a balancer routes to this site.
//!
//! Each ping says so anew, through every engine. So nobody keeps or withdraws a route: it counts
//! for a moment after it was last heard, from whichever balancer.

use std::time::Duration;

use vocab::{Instant, SiteId};

use crate::context::Context;
use crate::homes::Homes;

/// A route counts for so long after a ping that named it.
const ROUTED_FOR: Duration = Duration::from_secs(2);

impl Homes {
    pub(crate) fn note_routed(&mut self, now: Instant, homes: &[SiteId]) {
        self.routed_until.extend(homes.iter().map(|home| (*home, now + ROUTED_FOR)));
    }

    /// Whether the alarms of the home's calls count: it is routed here and silent, and none of its
    /// batches is still on the queue, with a newer state or the end of a call.
    pub(crate) fn stands_in_for(&self, cx: &Context, home: SiteId) -> bool {
        self.routed_until.get(&home).is_some_and(|until| cx.now < *until)
            && self.is_site_serving()
            && !cx.sites.contains_key(&home)
            && !self.waiting.contains(&home)
    }
}

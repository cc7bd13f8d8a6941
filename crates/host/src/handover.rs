//! How far a site is with its part in the planned stop of a host, which its pongs tell the edges.
//!
//! A site that stops evacuates its calls (see `orders`). Both sites move their calls off an edge
//! that stops (see `lost_edges`). The host waits for as long as either site reports work.

use std::time::Duration;

use vocab::Instant;

use crate::lost_edges::PAUSE_MIN;

/// A call that needs the stopping edge says so at each nudge, so at least once in this time.
const NEED_LASTS: Duration = PAUSE_MIN.saturating_add(Duration::from_millis(400));

/// The part of this process in a handover.
#[derive(Debug, Default)]
pub(crate) struct Handover {
    /// The edges say that this site is about to stop.
    pub(crate) is_asked: bool,
    /// The site evacuates for that reason, and not by an operator's order.
    pub(crate) evacuates: bool,
    /// Records still live here, or have not reached the backup site.
    pub(crate) has_records: bool,
    /// When a call last needed the edge that stops.
    edge_needed_at: Option<Instant>,
}

impl Handover {
    pub(crate) fn note_edge_needed(&mut self, now: Instant) {
        self.edge_needed_at = Some(now);
    }

    /// Whether the host that stops has to wait for this site.
    pub(crate) fn is_busy(&self, now: Instant) -> bool {
        self.has_records || self.edge_needed_at.is_some_and(|at| now.since(at) < NEED_LASTS)
    }
}

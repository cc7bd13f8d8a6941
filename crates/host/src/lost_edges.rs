//! Tells the engine which edges are lost, and nudges their calls to the other one (decision 56).
//!
//! The nudges go on while the edge is lost, since a phone may get its second flow at any time.

use std::net::SocketAddr;
use std::time::Duration;

use vocab::Instant;

use crate::LOG;

/// A call ignores a nudge within a second of the one before.
const PAUSE_MIN: Duration = Duration::from_millis(1_100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// What the engine has last been told.
#[derive(Default)]
pub(crate) struct LostEdges {
    lost: Vec<SocketAddr>,
    since: Instant,
    nudge_at: Instant,
}

impl LostEdges {
    /// Takes the edges that are lost now, and returns what the engine is to hear.
    pub(crate) fn review(&mut self, now: Instant, lost: Vec<SocketAddr>) -> Vec<engine::Input> {
        let nudge = |edge: &SocketAddr| engine::Input::Nudge(call::Edges::label(*edge));
        let mut inputs = Vec::new();
        if lost != self.lost {
            match lost.first() {
                Some(edge) => tracing::warn!(target: LOG, %edge, "calls leave a lost edge"),
                None => tracing::info!(target: LOG, "no edge is lost any more"),
            }
            inputs.push(engine::Input::EdgesLost(lost.clone()));
            inputs.extend(self.lost.iter().map(nudge));
            *self = Self { lost, since: now, nudge_at: now };
        }
        if self.nudge_at <= now {
            inputs.extend(self.lost.iter().map(nudge));
            self.nudge_at = now + (now.since(self.since) / 4).clamp(PAUSE_MIN, PAUSE_MAX);
        }
        inputs
    }
}

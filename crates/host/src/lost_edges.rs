//! Tells the engine which edges are lost to all peers or to one trunk, and nudges their calls to
//! the other host (decision 56).
//!
//! The nudges go on while the edge is lost, since a phone may get its second flow at any time.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use call::CutPath;
use vocab::{Instant, Label, LabelKind};

use crate::LOG;

/// A call ignores a nudge within a second of another engine's.
pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(1_100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The calls of a host are nudged so often for a trunk, since most of them have nothing to do.
const NUDGES_FOR_CUT: u8 = 4;

/// What the engine has last been told.
#[derive(Default)]
pub(crate) struct LostEdges {
    lost: Vec<SocketAddr>,
    /// The lost edge that still works, and is left only because it is about to stop.
    stopping: Option<SocketAddr>,
    cuts: Vec<CutPath>,
    since: Instant,
    nudge_at: Instant,
    /// How often the calls have been nudged since the last change.
    nudges: u8,
}

impl LostEdges {
    /// Takes the edges and paths that are lost now, and returns what the engine is to hear.
    pub(crate) fn review(
        &mut self,
        now: Instant,
        lost: Vec<SocketAddr>,
        stopping: Option<SocketAddr>,
        cuts: Vec<CutPath>,
    ) -> Vec<engine::Input> {
        let nudge = |edge: &SocketAddr| engine::Input::Nudge(call::Edges::label(*edge));
        let mut inputs = Vec::new();
        if stopping != self.stopping {
            inputs.push(engine::Input::EdgeStops(stopping));
        }
        if lost != self.lost {
            match lost.first() {
                Some(edge) if stopping == Some(*edge) => {
                    tracing::info!(target: LOG, %edge, "calls leave an edge that is about to stop");
                }
                Some(edge) => tracing::warn!(target: LOG, %edge, "calls leave a lost edge"),
                None => tracing::info!(target: LOG, "no edge is lost any more"),
            }
            inputs.push(engine::Input::EdgesLost(lost.clone()));
            inputs.extend(self.lost.iter().map(nudge));
        }
        if cuts != self.cuts {
            for CutPath { trunk, edge, .. } in cuts.iter().filter(|it| !self.cuts.contains(it)) {
                tracing::warn!(target: LOG, %trunk, %edge, "calls of a trunk leave a host");
            }
            inputs.push(engine::Input::PathsCut(cuts.clone()));
        }
        if !inputs.is_empty() {
            *self = Self { lost, stopping, cuts, since: now, nudge_at: now, nudges: 0 };
        }
        if self.nudge_at <= now {
            inputs.extend(self.lost.iter().map(nudge));
            if self.nudges < NUDGES_FOR_CUT {
                self.nudges += 1;
                inputs.extend(self.labels_of_cuts().into_iter().map(engine::Input::Nudge));
            }
            // A stop waits for the calls that answer these nudges, so their pause must not grow.
            let longest = if self.stopping.is_some() { PAUSE_MIN } else { PAUSE_MAX };
            self.nudge_at = now + (now.since(self.since) / 4).clamp(PAUSE_MIN, longest);
        }
        inputs
    }

    fn labels_of_cuts(&self) -> BTreeSet<Label> {
        let mut labels = BTreeSet::new();
        for cut in &self.cuts {
            labels.insert(call::Edges::label(cut.edge));
            labels.extend(cut.relay.as_ref().map(|relay| Label::new(LabelKind::Relay, relay)));
        }
        labels
    }
}

//! Decides which site may act in each site's calls, so that no two sites act in one call.
//!
//! There are three voters: the two sites and the witness. A site acts in the calls of a *home* site
//! while it holds a lease on them, which takes its own vote and one other. Each voter promises its
//! vote to one site at a time, for a little longer than the lease lasts. Safety therefore depends
//! only on the clocks running at nearly the same speed, and nothing is written to a disk.
//!
//! [`Holder`] is a site's part, and [`Witness`] is the witness's. Begin with `votes`, which has the
//! rules that all three voters share. Decision 79 says how the processes use them.

mod holder;
mod message;
mod votes;
mod witness;

use std::time::Duration;

pub use holder::{Config, Holder, Input};
pub use message::{Epoch, Message, PeerState, Reply, Request, Site, Stamp, Voter};
pub use witness::Witness;

/// The durations of the protocol, which must be the same at all voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How long a lease lasts, counted from the sending of its request.
    pub lease: Duration,
    /// How long a voter keeps a promise. Its excess over `lease` is the margin for clock drift.
    pub takeover_after: Duration,
    /// How long a site that reaches the witness again waits before it asks for a takeover, because
    /// the same fault may have cut the other site off. Safety does not depend on it.
    pub settle: Duration,
}

impl Timing {
    /// The durations with which a takeover is complete when a site is declared dead. The last third
    /// of `failover_after` is left for the messages.
    #[must_use]
    pub fn of(failover_after: Duration) -> Self {
        let period = failover_after / 15;
        Self { lease: 9 * period, takeover_after: 10 * period, settle: 3 * period }
    }

    /// The age up to which an echo is recent. It allows for a round trip through both edges.
    fn echo_max(self) -> Duration {
        self.lease * 2 / 3
    }
}

#[cfg(test)]
mod tests;

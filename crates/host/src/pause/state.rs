//! The states of an engine's hold, and what leads from one to another.
//!
//! ```text
//!          a short pause, a merge, a fence
//!   Free ──────────────────────────────────► Held ◄───────── merged, but still fenced ─┐
//!    ▲ ◄──────────── all are over ────────────┘                                        │
//!    │      a balancer is back, in any state but Stale ──► Rejoining ──────────────────┤
//!    │                                                        ▲ the backup may link yet │
//!    │      a pause as long as a failover, in any state ─► Stale ──────────────────────┤
//!    └──────────────────────────── the grace is over, and merged ──────────────────────┘
//! ```

/// How much an engine holds back. Each state holds back all that the one before it does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// Nothing is held back.
    #[default]
    Free,
    /// Deadlines, replies of services and events wait.
    Held,
    /// A balancer is back that was out of reach while the backup site was silent. It may know that
    /// this site was replaced, so no SIP is taken until it could say so.
    Rejoining,
    /// The pause was so long that the SIP which waited has been sent to another site as well. Pongs
    /// say that the engine does not serve.
    Stale { is_rejoining: bool },
}

/// What may change the [`State`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    /// The gate has begun to ask other sites which calls have woken there.
    MergeBegan,
    /// The process stood still for so long that other sites may have missed it.
    ShortPause,
    /// The process stood still for so long that a balancer may have given the site up.
    LongPause,
    /// A balancer is in reach again.
    EdgeBack,
    /// The host has looked at the reasons to go on holding back.
    Reviewed(Reasons),
}

/// The reasons to hold back that last for a while.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reasons {
    /// Fresh pings may not have come since the pause.
    pub(super) is_in_grace: bool,
    /// The gate asks other sites.
    pub(super) is_merging: bool,
    /// A balancer has fenced this site.
    pub(super) is_fenced: bool,
    /// The backup site lives, and its link may be about to come back.
    pub(super) is_linking: bool,
    /// Nobody hears this host. What it began now would reach the phones after a takeover.
    pub(super) is_isolated: bool,
}

impl State {
    pub(super) fn after(self, event: Event) -> Self {
        use Event::{EdgeBack, LongPause, MergeBegan, Reviewed, ShortPause};
        use State::{Free, Held, Rejoining, Stale};
        match (self, event) {
            (Free, MergeBegan | ShortPause) => Held,
            (Held | Rejoining | Stale { .. }, MergeBegan | ShortPause) => self,
            (_, LongPause) => Stale { is_rejoining: self.is_rejoining() },
            (Stale { .. }, EdgeBack) => Stale { is_rejoining: true },
            (Free | Held | Rejoining, EdgeBack) => Rejoining,
            (Rejoining | Stale { .. }, Reviewed(why)) if why.is_in_grace || why.is_merging => self,
            (Rejoining | Stale { is_rejoining: true }, Reviewed(why)) if why.is_linking => {
                Rejoining
            }
            (_, Reviewed(why)) if why.is_in_grace || why.holds_site() => Held,
            (_, Reviewed(_)) => Free,
        }
    }

    pub(super) fn is_rejoining(self) -> bool {
        matches!(self, Self::Rejoining | Self::Stale { is_rejoining: true })
    }

    pub(super) fn takes_sip(self) -> bool {
        matches!(self, Self::Free | Self::Held)
    }
}

impl Reasons {
    /// Whether the whole site holds its deadlines back, and not only this engine.
    pub(super) fn holds_site(self) -> bool {
        self.is_merging || self.is_fenced || self.is_isolated
    }
}

//! The messages by which a site that stood still, or was given up, learns which of its calls have
//! woken at another site.

use vocab::{CallKey, Epoch, SiteId};
use wire::{List, UnlessDefault, element, message};

element! {
    /// A balancer drops the call traffic of `site` until that has merged with `by`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Fenced {
        /// The site that was given up.
        pub site: SiteId,
        /// The site that has its calls.
        pub by: SiteId,
        /// Tells this fence from others.
        pub id: u64,
    }
}

message! {
    /// What the gates of two sites say to each other about a merge.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum MergeMessage {
        /// The listener is fenced until it has merged with the speaker.
        Fenced = 1 {
            /// Of the fence.
            id: u64 = 2,
        },
        /// Asks for the speaker's calls that live at the listener.
        Ask = 2 {
            /// The speaker's number; comes back. An answer to an earlier question proves nothing.
            ask: u64 = 3,
            /// Last key of the page before; `None` for the first page.
            cursor: Option<CallKey> = 4,
        },
        /// One page of those calls.
        Page = 3 {
            /// The asker's number.
            ask: u64 = 3,
            /// Where the next page starts; `None` after the last.
            next: Option<CallKey> = 4,
            /// The calls, each with its epoch at the speaker.
            calls: Vec<(CallKey, Epoch)> = 5 as List,
        },
        /// The speaker has merged since it heard of this fence.
        Merged = 4 {
            /// Of the fence.
            id: u64 = 2,
        },
    }
}

message! {
    /// What a gate tells its engines for the sake of failover.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Condition {
        /// The site may hold calls that have woken elsewhere, and is finding out which.
        pub is_merging: bool = 1,
        /// The fences whose site has merged, by [`Fenced::id`].
        pub merged: Vec<u64> = 2 as List,
        /// An operator has paused or aborted the return.
        pub is_return_paused: bool = 3,
        /// An operator has ordered the site's calls away.
        pub evacuates: bool = 4,
        /// After a silence of so many milliseconds, other sites may wake this one's calls.
        pub silent_after_ms: u64 = 5,
        /// The silent sites whose calls this one was ordered to wake.
        pub activated: Vec<SiteId> = 6 as List,
        /// The sites that are fenced in favour of this one, and may have woken its calls before.
        pub outranks: Vec<SiteId> = 7 as List,
        /// The sites that are known to have no call going on at this one.
        pub returned: Vec<SiteId> = 8 as List,
        /// The first epoch of the last known start of each other site that has restarted.
        pub restarts: Vec<Epoch> = 9 as List,
        /// The linked sites whose release sends SIP for another site.
        pub detours: Vec<SiteId> = 10 as List,
        /// The other sites that are fenced in favour of a third one.
        pub fenced: Vec<SiteId> = 11 as List,
        /// How often an operator has told this gate to take over without a second vote.
        pub takeovers_commanded: u64 = 12 as UnlessDefault,
    }
}

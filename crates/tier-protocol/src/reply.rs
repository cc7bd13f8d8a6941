//! The replies of a replica to an engine. An expected refusal is a reply, not an error.

use std::time::Duration;

use vocab::{CallKey, Epoch, LockToken, SiteId, Stamp, ViewNumber};
use wire::{Known, List, Parts, choice, element, message};

use crate::record::Record;
use crate::resource::Edition;

message! {
    /// Why an engine was given a lock.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Cause {
        /// It asked; `turn` is its own number for the ask.
        Asked = 1 {
            /// The engine's number for the turn.
            turn: u64 = 2,
        },
        /// What one of the call's labels names has died.
        Nudged = 2 with 4,
        /// The call is a subscription that is to be told the state of its resource. A dormant one
        /// wakes for it.
        News = 2 with 57 {
            /// The newest version that the primary knows of; 0 for none.
            version: u64 = 56,
        },
        /// A deadline in the record has passed.
        Due = 2,
        /// The record was put and not unlocked: its effects go out again, byte for byte.
        Resume = 3,
        /// A dormant call is to wake here: bulk activation, a hand-back that arrived, a refill, or
        /// a dead home's record that must end.
        Activate = 4,
        /// The call is to go home: the engine puts it with that site as home, if it is steady.
        HandBack = 5 {
            /// The site it goes to.
            to: SiteId = 3,
        },
        /// The call broke turn after turn and is set aside: the engine ends it, without its
        /// applications, and gives up when that breaks too. No other cause is given for it again.
        Quarantined = 6,
    }
}

choice! {
    /// Why a call may go on at a silent home, although this site has it too. An operator's order
    /// to wake that home's calls ends the doubt.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Doubt {
        /// Nothing says that the home is gone: the link to it may be all that is cut.
        MayBeCutOff = 1,
        /// The home's calls are routed here, or so many have woken here that it is given up.
        SeemsDead = 2,
    }
}

message! {
    /// Why a put, a delete or a dormant record was not stored.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Refusal {
        /// The token is not that of the current lock.
        OldToken = 1,
        /// The record it was made from is not the newest: take the lock's newest copy and step
        /// again.
        NotTheBase = 2 {
            /// Stamp of what is held; `None` when nothing is.
            held: Option<Stamp> = 2,
        },
        /// The partition is full (records or bytes); only calls that begin are refused.
        Full = 3,
    }
}

message! {
    /// What became of a record or tombstone that crossed.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum DormantOutcome {
        /// It is held, or was held already (a repetition).
        Stored = 1,
        /// Something newer of the same or a later home is held; nothing changed.
        Stale = 2,
        /// The call lives under a higher epoch: the sender must yield.
        Superseded = 3 {
            /// The epoch held here.
            held: Epoch = 3,
        },
        /// No room for more dormant records: the batch stays on the queue.
        Full = 4,
    }
}

element! {
    /// The calls of one label in one partition.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct Count {
        /// Those that have not ended, active or dormant.
        pub calls: u32,
        /// Those that began at this site in the last minute.
        pub begun: u32,
    }
}

impl Reply {
    /// The call that the reply is about.
    #[must_use]
    pub fn key(&self) -> CallKey {
        match self {
            Self::Granted { key, .. }
            | Self::Unchanged { key, .. }
            | Self::Busy { key, .. }
            | Self::NotHere { key, .. }
            | Self::Quarantined { key, .. }
            | Self::StaleView { key, .. }
            | Self::Got { key, .. }
            | Self::Counted { key, .. }
            | Self::Found { key, .. }
            | Self::Announce { key, .. }
            | Self::Lost { key, .. }
            | Self::Confirmed { key, .. }
            | Self::Stored { key, .. }
            | Self::Unprotected { key, .. }
            | Self::Refused { key, .. }
            | Self::Dormant { key, .. } => *key,
        }
    }
}

message! {
    /// A replica's messages to an engine. An ask that waits for the lock has no answer before its
    /// turn comes. (The number 3 was that of such an answer.)
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum Reply {
        /// The lock is the engine's.
        Granted = 1 {
            /// The call.
            key: CallKey = 2,
            /// Proof of the lock.
            token: LockToken = 3,
            /// Why.
            cause: Cause = 4,
            /// The newest record; `None` for a call that begins. Its header's age is current.
            record: Option<Record> = 5,
            /// The record is dormant: timers asleep, home elsewhere or not yet woken.
            dormant: bool = 6,
            /// The record was put and never unlocked: its effects may not have left.
            resume: bool = 7,
            /// Without a record: the epoch under which an earlier call of this key ended, if that
            /// is remembered. What begins below it is refused by every site that remembers it too.
            floor: Option<Epoch> = 16,
            /// The call is dormant, or has woken here without its old home knowing, and that site
            /// may still run it.
            doubt: Option<Doubt> = 18 as Known,
        },
        /// The lock is the engine's, and its cached copy is the newest.
        Unchanged = 2 {
            /// The call.
            key: CallKey = 2,
            /// Proof of the lock.
            token: LockToken = 3,
            /// The engine's number for the turn.
            turn: u64 = 8,
            /// The stamp that both hold.
            stamp: Stamp = 9,
        },
        /// Too many wait for this call, or the partition has no room for another call.
        Busy = 4 {
            /// The call.
            key: CallKey = 2,
            /// The engine's number for the turn.
            turn: u64 = 8,
        },
        /// No record, and the ask could not begin one.
        NotHere = 5 {
            /// The call.
            key: CallKey = 2,
            /// The engine's number for the turn.
            turn: u64 = 8,
        },
        /// Whatever begins a call of this key has broken engines: it is given to none for a while.
        Quarantined = 12 {
            /// The call.
            key: CallKey = 2,
            /// The engine's number for the turn.
            turn: u64 = 8,
        },
        /// The engine's picture of the partition is old; it repeats against `current`.
        StaleView = 6 {
            /// The call the refused command was about.
            key: CallKey = 2,
            /// The member's view.
            current: ViewNumber = 11,
        },
        /// Answer to `Get`.
        Got = 7 {
            /// The call.
            key: CallKey = 2,
            /// The newest record, if any.
            record: Option<Record> = 5,
            /// Whether it is dormant.
            dormant: bool = 6,
            /// The engine's number.
            turn: u64 = 8,
        },
        /// Answer to `Count`.
        Counted = 13 {
            /// The key of the command.
            key: CallKey = 2,
            /// The engine's number.
            turn: u64 = 8,
            /// One for each label, in their order.
            counts: Vec<Count> = 17 as List,
        },
        /// Answer to `Find`.
        Found = 14 {
            /// The key of the command.
            key: CallKey = 2,
            /// The engine's number.
            turn: u64 = 8,
            /// The lowest keys, in their order.
            keys: Vec<CallKey> = 23 as List,
            /// Whether further keys follow them.
            has_more: bool = 24,
        },
        /// Versions of the partition's resources, to be passed on to the other partitions.
        Announce = 11 with 58 {
            /// The first key of the partition.
            key: CallKey = 2,
            /// The versions.
            editions: Vec<Edition> = 56 as List,
            /// Sites that are to hear of them too, because they get no copies from this one.
            sites: Vec<SiteId> = 57 as List,
        },
        /// A call from the disk that no site is known to have, for the engine to bill.
        Lost = 11 with 60 {
            /// The call.
            key: CallKey = 2,
            /// Its record, with the age at which the call was last seen to run.
            record: Record = 5,
            /// How long ago that was.
            unseen_for: Duration = 59,
        },
        /// Answer to `Confirm`.
        Confirmed = 11 {
            /// The call.
            key: CallKey = 2,
            /// The engine's number for the turn.
            turn: u64 = 8,
        },
        /// The put is held, but the backup site that it was to await is away or slow.
        Unprotected = 15 {
            /// The call.
            key: CallKey = 2,
            /// Stamp of the put.
            stamp: Stamp = 9,
        },
        /// The put or delete with this stamp is held. A repeated stamp is answered alike.
        Stored = 8 {
            /// The call.
            key: CallKey = 2,
            /// Stamp of the put.
            stamp: Stamp = 9,
        },
        /// The put or delete with this stamp is not held.
        Refused = 9 {
            /// The call.
            key: CallKey = 2,
            /// Stamp of the put.
            stamp: Stamp = 9,
            /// Why.
            why: Refusal = 12 as Parts,
        },
        /// Answer to `StoreDormant` and `StoreTombstone`.
        Dormant = 10 {
            /// The call.
            key: CallKey = 2,
            /// What became of it.
            outcome: DormantOutcome = 12 as Parts,
            /// The batch it came in.
            batch: u64 = 15,
        },
    }
}

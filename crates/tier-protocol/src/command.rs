//! What an engine asks of a replica.
//!
//! Every command carries the view number the engine believes in; a member refuses one that is not
//! its own view with `StaleView`, and the engine repeats it with the same stamp.

use bytes::Bytes;
use vocab::{CallKey, Label, LockToken, Stamp, ViewNumber};
use wire::{Known, List, Parts, choice, message};

use crate::census::Phase;
use crate::quarantine::Strike;
use crate::record::{Record, Tombstone};
use crate::resource::Edition;

choice! {
    /// Why a call should not cross now: what the engine read in its state. A closed list, in the
    /// order in which it is gone through: a put names the first that holds.
    ///
    /// With all but the last two the call is not at a boundary: something is open between it and a
    /// peer, which another site could not go on with. The last two are advice about a call that is.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Veto {
        /// An application has yet to decide what becomes of a request.
        Undecided = 1,
        /// The first INVITE of a leg has no final response: the call is being set up.
        SetUp = 2,
        /// A leg is to end, and its BYE waits.
        Leaving = 3,
        /// A 2xx to an INVITE, the peer's or ours, has no ACK yet.
        NoAck = 4,
        /// An INVITE within a dialog has no final response: the session may be about to change.
        ReInvite = 5,
        /// Another request, of the peer's or of ours, has no final response.
        Transaction = 6,
        /// An application said that it is busy, or none takes part in the call.
        Application = 7,
        /// The last requests of the peers came close upon each other, and no application said that
        /// the call is steady: another is likely.
        CloseRequests = 8,
    }
}

message! {
    /// What a put says about itself, for the replica that cannot decode it.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct PutFlags {
        /// The call is at a transaction boundary: a hint that it may cross.
        pub boundary: bool = 1,
        /// The crossing section is the same as in the record before: nothing becomes dirty.
        pub crossing_unchanged: bool = 2,
        /// The local section holds effects that have not left: a broken lock leads to `Resume`.
        pub unreleased: bool = 3,
        /// Nothing is left that another site could resume, only transactions that linger: to other
        /// sites the call is over.
        pub ended: bool = 7,
        /// Why it should wait all the same, or is not at a boundary. `None` without a boundary: the
        /// reason is one that only a newer version knows.
        pub veto: Option<Veto> = 9 as Known,
        /// What the record counts as for an operator. Without it, the header decides.
        pub phase: Option<Phase> = 10 as Known,
        /// The put wakes the record, and no phone's message of one of its dialogs is the cause.
        pub wakes_unheard: bool = 11,
        /// The effects promise something, so the primary answers only when the backup site has the
        /// record, or with [`Reply::Unprotected`](crate::Reply::Unprotected).
        pub awaits_backup: bool = 12,
        /// The record is a registration, and no phone has named a contact in this turn.
        pub is_unrefreshed: bool = 13,
        /// The effects have a bill that the record no longer has.
        pub hands_out_bill: bool = 14,
    }
}

message! {
    /// An engine's messages to a replica.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum Command {
        /// Asks for the call's lock and its record.
        LockAndGet = 1 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The call.
            key: CallKey = 3,
            /// The engine's own number for this turn; comes back in the reply.
            turn: u64 = 4,
            /// The input may begin a call: a missing record is granted as an empty lock, else
            /// `NotHere`.
            begins: bool = 5,
            /// The engine holds a decoded copy of this stamp; `Unchanged` saves sending it again.
            cached: Option<Stamp> = 6,
            /// What would begin is a subscription or a publication, which leaves the last room of
            /// the partition to calls.
            yields: bool = 7,
        },
        /// Reads a record without its lock: answered by `Got`, or `Busy` if that cannot be done
        /// now.
        Get = 2 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The call.
            key: CallKey = 3,
            /// Comes back in the reply.
            turn: u64 = 4,
        },
        /// Asks the primary for the calls of these labels: answered by `Counted`.
        Count = 9 with 21 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// Any key of the partition.
            key: CallKey = 3,
            /// Comes back in the reply.
            turn: u64 = 4,
            /// What is to be counted.
            labels: Vec<Label> = 20 as List,
        },
        /// Asks the primary for the keys of a user's records, dormant ones too: answered by
        /// `Found`.
        Find = 9 with 25 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// Any key of the partition.
            key: CallKey = 3,
            /// Comes back in the reply.
            turn: u64 = 4,
            /// The records with one of these counted labels are wanted.
            labels: Vec<Label> = 20 as List,
            /// So is this record, if the partition has it.
            named: Option<CallKey> = 23,
            /// Only keys above this one are wanted.
            after: Option<CallKey> = 24,
        },
        /// Has each call with one of these labels handed to an engine. Said to everybody of the
        /// view, so that no change of primary forgets it. No reply. It holds in any view.
        Nudge = 9 with 22 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// Any key of the partition.
            key: CallKey = 3,
            /// What has died.
            labels: Vec<Label> = 20 as List,
        },
        /// Watchers may be told these versions. No reply. It holds in any view.
        Announce = 9 with 57 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// Any key of the partition.
            key: CallKey = 3,
            /// The versions.
            editions: Vec<Edition> = 56 as List,
        },
        /// No site that answers has these versions, so no more watchers are to be handed for them.
        /// No reply. It holds in any view.
        Retract = 9 with 58 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// Any key of the partition.
            key: CallKey = 3,
            /// The versions.
            editions: Vec<Edition> = 56 as List,
        },
        /// CDRs for the backup site that belong to no put: those of a [`crate::Reply::Lost`]. No
        /// reply. It holds in any view.
        CopyCdrs = 9 with 62 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The call.
            key: CallKey = 3,
            /// The stamp of the record that they were made from.
            base: Stamp = 8,
            /// The CDRs, as of a put.
            cdrs: Bytes = 40,
        },
        /// Asks a member that is not the primary whether it serves this view: then what the primary
        /// said before is true.
        Confirm = 9 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The call.
            key: CallKey = 3,
            /// Comes back in the reply.
            turn: u64 = 4,
        },
        /// Stores a record under its lock; the lock stays.
        Put = 3 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The new record. `record.header.stamp.token` is the lock's token.
            record: Record = 7,
            /// The stamp of the record it was made from; `None` when there was none. A mismatch is
            /// refused.
            base: Option<Stamp> = 8,
            /// What the replica may know of it.
            flags: PutFlags = 9 as Parts,
            /// The CDRs among its effects, for the backup site: [`crate::PutCdrs::bytes`].
            cdrs: Option<Bytes> = 40,
        },
        /// Ends the lock after the effects have left. No reply. It holds in any view: what has left
        /// has left.
        Unlock = 4 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The call.
            key: CallKey = 3,
            /// The lock's token.
            token: LockToken = 12,
        },
        /// Prolongs the lock's lease while a put waits. No reply.
        Renew = 5 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The call.
            key: CallKey = 3,
            /// The lock's token.
            token: LockToken = 12,
        },
        /// Removes a call under its lock, leaves a tombstone that crosses, and ends the lock.
        /// Answered `Stored`.
        Delete = 6 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The stamp of the record that is removed.
            base: Stamp = 8,
            /// The call, and the stamp of the removal (with the lock's token).
            tombstone: Tombstone = 13,
            /// The CDRs among its effects, as of a put.
            cdrs: Option<Bytes> = 40,
        },
        /// Stores a record that crossed from another site. No lock; only a newer stamp replaces.
        StoreDormant = 7 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The record as it crosses. Its age includes the way here.
            record: Record = 7,
            /// The batch it came in; comes back in the reply.
            batch: u64 = 14,
        },
        /// Applies a removal that crossed from another site.
        StoreTombstone = 8 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The removal.
            tombstone: Tombstone = 13,
            /// The batch it came in; comes back in the reply.
            batch: u64 = 14,
        },
        /// A turn over the call broke, or an entry of a batch could not be read. Said to everybody
        /// of the view, so that no change of primary forgets it. No reply. It holds in any view:
        /// what happened has happened.
        Poisoned = 10 {
            /// View the engine believes in.
            view: ViewNumber = 2,
            /// The call.
            key: CallKey = 3,
            /// What happened.
            strike: Strike = 16,
        },
    }
}

impl Command {
    /// The call that the command is about.
    #[must_use]
    pub fn key(&self) -> CallKey {
        match self {
            Self::LockAndGet { key, .. }
            | Self::Get { key, .. }
            | Self::Count { key, .. }
            | Self::Find { key, .. }
            | Self::Nudge { key, .. }
            | Self::Announce { key, .. }
            | Self::Retract { key, .. }
            | Self::CopyCdrs { key, .. }
            | Self::Confirm { key, .. }
            | Self::Unlock { key, .. }
            | Self::Renew { key, .. }
            | Self::Poisoned { key, .. } => *key,
            Self::Put { record, .. } | Self::StoreDormant { record, .. } => record.header.key,
            Self::Delete { tombstone, .. } | Self::StoreTombstone { tombstone, .. } => {
                tombstone.key
            }
        }
    }

    /// The view that the command was written for.
    #[must_use]
    pub fn view(&self) -> ViewNumber {
        match self {
            Self::LockAndGet { view, .. }
            | Self::Get { view, .. }
            | Self::Count { view, .. }
            | Self::Find { view, .. }
            | Self::Nudge { view, .. }
            | Self::Announce { view, .. }
            | Self::Retract { view, .. }
            | Self::CopyCdrs { view, .. }
            | Self::Confirm { view, .. }
            | Self::Put { view, .. }
            | Self::Unlock { view, .. }
            | Self::Renew { view, .. }
            | Self::Delete { view, .. }
            | Self::StoreDormant { view, .. }
            | Self::StoreTombstone { view, .. }
            | Self::Poisoned { view, .. } => *view,
        }
    }
}

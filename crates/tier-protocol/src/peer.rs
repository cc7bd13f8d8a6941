//! The messages between replicas of one partition: signs of life, copies for a joiner, comparison.
//!
//! All but the signs of life and the news of a map carry the sender's view. A replica that is in
//! another view drops them, and the sender asks again.

use std::time::Duration;

use vocab::{CallKey, EngineId, Epoch, Label, LockToken, SiteId, Stamp, ViewNumber};
use wire::{DecodeError, EightBytes, List, Number, Numbers, Parts, message};

use crate::batch::PutCdrs;
use crate::census::Phase;
use crate::command::Veto;
use crate::quarantine::{Keyed, SetAside, Strike};
use crate::record::{Record, Tombstone};
use crate::view::SiteMap;

/// What a replica knows of a call beside its record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopiedState {
    /// Its timers sleep here.
    pub is_dormant: bool,
    /// Only its place is known.
    pub is_stub: bool,
    /// This version is a hand-back on its way.
    pub is_given: bool,
    /// The effects of the newest put may not have left.
    pub unreleased: bool,
    /// The newest put was at a boundary.
    pub at_boundary: bool,
    /// It was at a boundary before.
    pub was_at_boundary: bool,
    /// Another site may know of it.
    pub known_elsewhere: bool,
    /// Its old home had ended it.
    pub ends_when_free: bool,
    /// To other sites it is over.
    pub has_ended: bool,
    /// The end was reported to the sites that may know the call.
    pub end_told: bool,
    /// It is set aside, and no engine has ended it yet.
    pub is_condemned: bool,
    /// It was set aside, and only what its end left lingers.
    pub is_torn_down: bool,
    /// Why the newest put should not cross, if the engine said so.
    pub veto: Option<Veto>,
    /// What the record counts as for an operator. Without it, the header decides.
    pub phase: Option<Phase>,
}

impl CopiedState {
    /// One bit for each fact, as on the wire, the veto above them: 16 bits. The phase follows.
    #[must_use]
    pub fn bits(&self) -> u32 {
        let mut state = *self;
        let facts = FACTS.iter().rev();
        let facts = facts.fold(0, |bits, fact| bits << 1 | u32::from(*fact(&mut state)));
        let veto = self.veto.map_or(0, |veto| veto.number());
        let phase = self.phase.map_or(0, |phase| phase.number());
        facts | (veto as u32) << FACTS.len() | (phase as u32) << u16::BITS
    }

    /// Reads what `bits` gave; bits that this build does not know are skipped.
    #[must_use]
    pub fn of_bits(bits: u32) -> Self {
        let veto = Veto::of(u64::from(bits >> FACTS.len() & 0xf)).ok();
        let phase = Phase::of(u64::from(bits >> u16::BITS & 0x7)).ok();
        let mut state = Self { veto, phase, ..Self::default() };
        for (bit, fact) in FACTS.iter().enumerate() {
            *fact(&mut state) = bits >> bit & 1 == 1;
        }
        state
    }
}

/// What is one bit each, from the lowest.
const FACTS: [fn(&mut CopiedState) -> &mut bool; 12] = [
    |state| &mut state.is_dormant,
    |state| &mut state.is_stub,
    |state| &mut state.is_given,
    |state| &mut state.unreleased,
    |state| &mut state.at_boundary,
    |state| &mut state.was_at_boundary,
    |state| &mut state.known_elsewhere,
    |state| &mut state.ends_when_free,
    |state| &mut state.has_ended,
    |state| &mut state.end_told,
    |state| &mut state.is_condemned,
    |state| &mut state.is_torn_down,
];

impl Number for CopiedState {
    fn number(&self) -> u64 {
        u64::from(self.bits())
    }

    fn of(number: u64) -> Result<Self, DecodeError> {
        u32::of(number).map(Self::of_bits)
    }
}

message! {
    /// A call as one replica gives it to another.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct CopiedCall {
        /// The record, its age current.
        pub record: Record = 1,
        /// What goes with it.
        pub state: CopiedState = 2,
        /// The engine that put it and has not unlocked it, and its token.
        pub lock: Option<(EngineId, LockToken)> = 3 as Parts,
        /// Locks of this call with older tokens are over.
        pub floor: LockToken = 5,
        /// The epoch under which it slept here before it was woken here.
        pub activated_from: Option<Epoch> = 6,
        /// Sites that miss its newest state.
        pub marks: Vec<SiteId> = 7 as Numbers,
    }
}

message! {
    /// A call whose record lies in the database that the site's replicas share, as one gives it to
    /// another: what all of them keep in memory of it.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct SpilledCall {
        /// The call.
        pub key: CallKey = 1,
        /// The stamp of the record.
        pub stamp: Stamp = 2,
        /// Time to the next deadline that will be handed; zero when it has passed.
        pub due_in: Option<Duration> = 3,
        /// What a comparison finds for the call: of the record, as if it were in memory.
        pub digest: u64 = 4 as EightBytes,
        /// What goes with the record.
        pub state: CopiedState = 5,
        /// The site that owned the call first.
        pub origin: SiteId = 6,
        /// The epoch under which it slept here before it was woken here.
        pub activated_from: Option<Epoch> = 7,
        /// Sites that miss its newest state.
        pub marks: Vec<SiteId> = 8 as Numbers,
        /// Time to the deadline for which a dormant call wakes if its silent home is routed here.
        pub wakes_in: Option<Duration> = 9,
        /// The labels of its record.
        pub labels: Vec<Label> = 10 as List,
        /// The resource that it holds or watches.
        pub topic: Option<crate::resource::Topic> = 56,
    }
}

message! {
    /// Everything that a replica has in a run of keys, as it gives it to a joiner.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct CopiedRun {
        /// The calls that are in memory.
        pub calls: Vec<CopiedCall> = 1,
        /// Which sites have yet to acknowledge which of those removals.
        pub untold: Vec<(CallKey, SiteId)> = 4 as List,
        /// Those whose records are in the database.
        pub spilled: Vec<SpilledCall> = 10,
        /// Removals of calls that other sites may know. What comes late of such a call is refused.
        pub removed: Vec<(CallKey, Stamp)> = 11 as List,
        /// The CDRs that the backup site has yet to acknowledge.
        pub cdrs: Vec<PutCdrs> = 12,
    }
}

message! {
    /// A run of keys: those after `after`, up to and with `to`.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct KeyRange {
        /// From the first key when absent.
        pub after: Option<CallKey> = 1,
        /// To the last key when absent.
        pub to: Option<CallKey> = 2,
    }
}

message! {
    /// A replica's messages to another of its partition.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum PeerMessage {
        /// Are you there?
        Ping = 1 {
            /// Comes back in the `Pong`.
            number: u64 = 3,
        },
        /// I am.
        Pong = 2 {
            /// The ping's.
            number: u64 = 3,
        },
        /// A map that was written: whoever cannot reach the coordination store hears of it so.
        News = 19 {
            /// The store's revision at which it was written.
            revision: u64 = 3,
            /// A revision of the store that was its present one then, or later.
            store_revision: u64 = 8,
            /// The map.
            map: SiteMap = 10,
        },
        /// A joiner asks the primary for calls.
        CopyAsk = 3 {
            /// The view that names the joiner.
            view: ViewNumber = 2,
            /// Calls after this key.
            after: Option<CallKey> = 4,
            /// How many.
            calls_max: u32 = 6,
        },
        /// Answer to `CopyAsk`, by rising key.
        CopyPage = 4 {
            /// The view.
            view: ViewNumber = 2,
            /// The key that was asked for.
            after: Option<CallKey> = 4,
            /// What there is in the run of keys from there on.
            run: CopiedRun = 7 as Parts,
            /// Where the next page starts; `None` after the last.
            next: Option<CallKey> = 5,
            /// Calls that the primary holds in all, for the joiner's progress.
            total: u64 = 8,
            /// Locks of calls that are in the page's run and not in the page, with older tokens,
            /// are over.
            floor: LockToken = 11,
        },
        /// The primary says what it holds in a run of keys.
        Compare = 5 {
            /// The view.
            view: ViewNumber = 2,
            /// The run.
            range: KeyRange = 4 as Parts,
            /// Sum over the calls of the run.
            digest: u64 = 9 as EightBytes,
        },
        /// A member holds something else in it: which calls are there?
        CompareAsk = 6 {
            /// The view.
            view: ViewNumber = 2,
            /// The run.
            range: KeyRange = 4 as Parts,
        },
        /// Answer to `CompareAsk`.
        CompareKeys = 7 {
            /// The view.
            view: ViewNumber = 2,
            /// The run.
            range: KeyRange = 4 as Parts,
            /// The calls, with the digest of each.
            calls: Vec<(CallKey, u64)> = 10 as List,
        },
        /// A member asks for calls in which it differs.
        Repair = 8 {
            /// The view.
            view: ViewNumber = 2,
            /// The calls.
            keys: Vec<CallKey> = 10 as List,
        },
        /// Answer to `Repair`.
        Repaired = 9 {
            /// The view.
            view: ViewNumber = 2,
            /// What the primary holds.
            calls: Vec<CopiedCall> = 7,
            /// What it does not hold.
            gone: Vec<CallKey> = 10 as List,
            /// Locks of the calls that are gone with tokens up to this are over.
            floor: LockToken = 11,
            /// What it holds in the database.
            spilled: Vec<SpilledCall> = 16,
        },
        /// The backup site has acknowledged the CDRs of these puts.
        CdrsCrossed = 10 with 20 {
            /// The site.
            site: SiteId = 12,
            /// The call and the stamp of each put.
            puts: Vec<(CallKey, Stamp)> = 19 as List,
        },
        /// Another site has acknowledged these states.
        Crossed = 10 {
            /// The calls, and what it has of each.
            calls: Vec<(CallKey, Stamp)> = 10 as List,
            /// The site.
            site: SiteId = 12,
        },
        /// The primary has another member send a batch: of these states, if they are still what it
        /// holds, and of these removals.
        Ship = 22 {
            /// The view.
            view: ViewNumber = 2,
            /// The number of the batch.
            id: u64 = 3,
            /// The calls, and the stamp of each record.
            calls: Vec<(CallKey, Stamp)> = 10 as List,
            /// Where the batch goes.
            site: SiteId = 12,
            /// Calls that are over.
            removals: Vec<(CallKey, Stamp)> = 17 as List,
            /// The CDRs that go with them.
            cdrs: Vec<PutCdrs> = 19,
        },
        /// Answer to `Ship`: what could be sent of it is on its way.
        Shipped = 23 {
            /// The view.
            view: ViewNumber = 2,
            /// The number of the batch.
            id: u64 = 3,
            /// Bytes of the batch, and before compression; 0 where all is missing.
            bytes: u64 = 8,
            /// What was asked for and is not in it: another state is held.
            missing: Vec<CallKey> = 10 as List,
            /// Where the batch goes.
            site: SiteId = 12,
            /// The same before compression.
            raw_bytes: u64 = 18,
        },
        /// These records are in the database: whoever holds them may let go of them.
        Spilled = 15 {
            /// The view.
            view: ViewNumber = 2,
            /// The calls, and the stamp of each record.
            calls: Vec<(CallKey, Stamp)> = 10 as List,
        },
        /// A member asks the primary which of these records are in the database: it may have missed
        /// that.
        SpilledAsk = 16 {
            /// The view.
            view: ViewNumber = 2,
            /// The calls, and what the member holds of each.
            calls: Vec<(CallKey, Stamp)> = 10 as List,
        },
        /// The primary asks who needs rows of the database up to these stamps, of calls that are
        /// gone.
        RowsAsk = 17 {
            /// The view.
            view: ViewNumber = 2,
            /// The calls.
            calls: Vec<(CallKey, Stamp)> = 10 as List,
        },
        /// Answer to `RowsAsk`: the rows that the member does not need, nor will by any message
        /// that is still on its way.
        RowsFree = 18 {
            /// The view.
            view: ViewNumber = 2,
            /// The calls.
            calls: Vec<(CallKey, Stamp)> = 10 as List,
        },
        /// The primary has an answer for another site: is the view still this one?
        ViewAsk = 20 {
            /// The view.
            view: ViewNumber = 2,
            /// The primary's number; comes back.
            ask: u64 = 3,
        },
        /// It is. A replica in another view says nothing.
        ViewSame = 21 {
            /// The view.
            view: ViewNumber = 2,
            /// The primary's number.
            ask: u64 = 3,
        },
        /// Turns that the primary alone saw breaking, or that a joiner has not heard of.
        Struck = 11 {
            /// The view.
            view: ViewNumber = 2,
            /// The calls, and what happened.
            strikes: Vec<(CallKey, Strike)> = 13 as Keyed,
        },
        /// The primary has set a call aside.
        Quarantined = 12 {
            /// The view.
            view: ViewNumber = 2,
            /// What is kept of it.
            aside: SetAside = 14,
        },
        /// The primary has removed a call that no engine could end.
        Removed = 13 {
            /// The view.
            view: ViewNumber = 2,
            /// The removal.
            tombstone: Tombstone = 15,
        },
        /// An operator has looked at these calls, and they are kept no longer.
        QuarantineDropped = 14 {
            /// The view.
            view: ViewNumber = 2,
            /// The calls.
            keys: Vec<CallKey> = 10 as List,
        },
    }
}

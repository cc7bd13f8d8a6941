//! The messages between sites, and between an engine and its own site's gate.
//!
//! The **gate** is the part of a site that speaks with other sites. It keeps the inbound queue,
//! knows which sites are alive, and carries forwarded messages and pulls; it never decodes a
//! record.

use std::time::Duration;

use std::net::SocketAddr;

use bytes::Bytes;
use vocab::{CallKey, Epoch, PartitionId, SiteId, ViewNumber};
use wire::{
    DecodeError, Element, Form, List, Message, Number, Numbers, OneMore, Parts, Plain, Reader,
    Writer, choice, element, message, read_each, within,
};

use crate::census::Load;
use crate::merge::{Condition, MergeMessage};
use crate::record::Record;
use crate::sweep::SweepMessage;
use crate::telling::Telling;

/// Said in place of the number of calls that a site has yet to fetch, while it may lack any.
pub const REFILLS_UNKNOWN: u64 = u32::MAX as u64;

choice! {
    /// What a site says of itself.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum SiteState {
        /// Started empty, fetching the keyset: it takes no traffic and wants no calls back yet.
        Returning = 1,
        /// Takes traffic; its calls may come home.
        Serving = 2,
    }
}

message! {
    /// What a site does with its calls, as other sites have to know it.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub struct Course {
        /// It gives its calls away, and wants none back.
        pub evacuates: bool = 1,
        /// An operator chose this site to keep copies of its calls, and it has all of them: what
        /// any other keeps for it is void.
        pub backup_to: Option<SiteId> = 2,
        // Field 3 is retired. Release 0.5 sets it, and ignores it.
    }
}

choice! {
    /// Where a call of the asking site is.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum KeysetKind {
        /// It lives at the answering site.
        Moved = 1,
        /// The answering site holds it dormant; the asker is its home.
        Dormant = 2,
    }
}

/// One byte.
impl Element for KeysetKind {
    const BYTES: usize = 1;

    fn put(&self, out: &mut Writer<'_>) {
        out.put(&[self.number() as u8]);
    }

    fn get(from: &mut &[u8]) -> Result<Self, DecodeError> {
        let (kind, rest) = from.split_first().expect("an element is whole");
        *from = rest;
        Self::of(u64::from(*kind))
    }
}

element! {
    /// One call of a keyset page.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct KeysetEntry {
        /// The call.
        pub key: CallKey,
        /// Its epoch at the answering site.
        pub epoch: Epoch,
        /// Where it is.
        pub kind: KeysetKind,
    }
}

/// Answer to a pull.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PullAnswer {
    /// The answering site holds it for the asker, who takes it from here. The copy stays, dormant.
    Yours(Record),
    /// It lives at the answering site, or that site knows where.
    Lives(Epoch),
    /// The answering site has never heard of it, and its inbound queue holds nothing.
    NoSuch,
    /// The answering site cannot tell at the moment.
    AskLater,
    /// The newest record that the answering site has, for a reader: the call stays where it is.
    Copy(Record),
}

/// A copy is written as the epoch under which the call lives, with its record beside it.
impl Message for PullAnswer {
    const NAME: &'static str = "PullAnswer";
    const LAST: u32 = 3;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        let (kind, record, epoch) = match self {
            Self::Yours(record) => (YOURS, Some(record), None),
            Self::Lives(epoch) => (LIVES, None, Some(epoch)),
            Self::Copy(record) => (LIVES, Some(record), Some(&record.header.stamp.epoch)),
            Self::NoSuch => (NO_SUCH, None, None),
            Self::AskLater => (ASK_LATER, None, None),
        };
        Plain::write(&kind, base + 1, out);
        record.into_iter().for_each(|record| Plain::write(record, base + 2, out));
        epoch.into_iter().for_each(|epoch| Plain::write(epoch, base + 3, out));
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        read_each!(from, kind: u32 = 1, record: Option<Record> = 2, epoch: Option<Epoch> = 3);
        match (kind, record, epoch) {
            (YOURS, Some(record), _) => Ok(Self::Yours(record)),
            (LIVES, Some(record), _) => Ok(Self::Copy(record)),
            (LIVES, None, Some(epoch)) => Ok(Self::Lives(epoch)),
            (NO_SUCH, _, _) => Ok(Self::NoSuch),
            (ASK_LATER, _, _) => Ok(Self::AskLater),
            (YOURS, None, _) => Err(DecodeError::Missing { what: "record" }),
            (LIVES, None, None) => Err(DecodeError::Missing { what: "epoch" }),
            (value, _, _) => Err(DecodeError::Unknown { what: Self::NAME, value }),
        }
    }
}

const YOURS: u32 = 1;
const LIVES: u32 = 2;
const NO_SUCH: u32 = 3;
const ASK_LATER: u32 = 4;

within!(PullAnswer);

element! {
    /// A call that a site must yield: it lives elsewhere under a higher epoch.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Superseded {
        /// The call.
        pub key: CallKey,
        /// The higher epoch.
        pub epoch: Epoch,
    }
}

message! {
    /// A SIP message on its way to the site that owns its call (RFC 3261 §16.11, stateless).
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct ForwardedMessage {
        /// The call.
        pub key: CallKey = 1,
        /// Where the message came from.
        pub source: SocketAddr = 3,
        /// The message, with the forwarder's Via on top when it is a request.
        pub bytes: Bytes = 4,
        /// The balancer that it came through, if one is in front of the forwarder's engines.
        pub edge: Option<SocketAddr> = 5,
        /// An event from a program, or its answer, in place of a SIP message.
        pub telling: Option<Box<Telling>> = 6,
        /// How long ago it first reached a balancer or an engine.
        pub delay_ms: u64 = 7,
        /// The connection that it came on.
        pub connected: Option<Connected> = 24,
    }
}

message! {
    /// How a forwarded message came to its edge.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Connected {
        /// The transport.
        pub transport: vocab::Transport = 1,
        /// The number of its [`vocab::Connection`].
        pub connection: u64 = 2,
        /// Its [`vocab::Mark`], if the edge repeats it until it is taken.
        pub mark: Option<u64> = 3,
    }
}

message! {
    /// What one site's gate says to another's.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum SiteMessage {
        /// First message of a link, and the heartbeat: repeated at least every heartbeat interval.
        Hello = 1 {
            /// The speaker.
            site: SiteId = 2,
            /// Its start count, from its disk.
            start: u64 = 3,
            /// What it does.
            state: SiteState = 4,
            /// The newest dictionary of batches that all its engines read, and each one before it;
            /// 0 for none.
            dictionary: u16 = 15,
            /// What it does with its calls.
            course: Course = 16 as Parts,
            /// The newest schema of records that all its engines read. Only release 0.5 looks at
            /// it.
            schema: u32 = 21,
            /// How many of its calls it has yet to fetch, or [`REFILLS_UNKNOWN`] while it lacks
            /// the listener's keyset. `None` in the greeting of the end that was dialled.
            refills: Option<u64> = 25 as OneMore,
            /// Tells a site that was set up anew from one with the same start count.
            boot: u64 = 26,
            /// The sender's clock in microseconds.
            sent_us: u64 = 33,
        },
        /// A batch for the receiver's durable queue.
        Batch = 2 {
            /// The sender's number, unique per sender start and partition.
            id: u64 = 5,
            /// The sender's partition.
            partition: PartitionId = 6,
            /// The sender's view; receivers refuse a lower one.
            view: ViewNumber = 7,
            /// Compressed entries, see `batch`.
            bytes: Bytes = 8,
            /// The sender's clock in microseconds.
            sent_us: u64 = 33,
            /// How long the batch was held up on its way, which the receiver fills in.
            waited: Duration = 34,
        },
        /// The batch is on disk at the receiver: acknowledged, never lost.
        BatchStored = 3 {
            /// The sender's number.
            id: u64 = 5,
            /// The sender's partition.
            partition: PartitionId = 6,
        },
        /// The queue is full: the marks stay, try later.
        BatchRefused = 4 {
            /// The sender's number.
            id: u64 = 5,
            /// The sender's partition.
            partition: PartitionId = 6,
        },
        /// What the speaker's site carries.
        Load = 5 with 22 {
            /// The sum of its processes.
            load: Load = 23,
        },
        /// One message of a merge.
        Merge = 5 with 30 {
            /// The message.
            message: MergeMessage = 31,
        },
        /// Calls that the receiver of this message must yield.
        Superseded(calls: Vec<Superseded> = 9 as List) = 5,
        /// Asks for the calls of the asker that the receiver holds, after `cursor`.
        KeysetAsk = 6 {
            /// Last key of the page before; `None` for the first page.
            cursor: Option<CallKey> = 10,
        },
        /// One page of the keyset.
        KeysetPage = 7 {
            /// Where the next page starts; `None` after the last.
            next: Option<CallKey> = 10,
            /// At most `keyset_page_max` entries, by rising key.
            entries: Vec<KeysetEntry> = 11 as List,
            /// The answering site cannot tell at the moment (its inbox is not drained): ask again
            /// later.
            ask_later: bool = 12,
        },
        /// Asks to read one call, wherever it lives.
        Read = 8 with 20 {
            /// The asker's number; comes back.
            ask: u64 = 5,
            /// The call.
            key: CallKey = 10,
            /// The asker looks for a call that another site has begun under this key. One that has
            /// ended is answered with a stub of its last epoch.
            for_twin: bool = 32,
        },
        /// Asks for one call.
        Pull = 8 {
            /// The asker's number; comes back.
            ask: u64 = 5,
            /// The call.
            key: CallKey = 10,
        },
        /// Answer to `Pull` and `Read`.
        Pulled = 9 {
            /// The asker's number.
            ask: u64 = 5,
            /// The call.
            key: CallKey = 10,
            /// Where it is.
            answer: PullAnswer = 13,
        },
        /// A message for a call that lives at the receiver.
        Forward(message: ForwardedMessage = 14) = 10,
        /// One message of a sweep. Not said to a site that does not know it.
        Sweep = 11 {
            /// The home's number; comes back with the answer.
            ask: u64 = 5,
            /// The message.
            message: SweepMessage = 19,
        },
    }
}

message! {
    /// What an engine says to its site's gate.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum EngineMessage {
        /// Forward this message to the site where its call lives.
        ForwardTo = 1 {
            /// The site.
            site: SiteId = 2,
            /// The message.
            message: ForwardedMessage = 3,
        },
        /// Ask every other site that is alive for the record of a call, to read it. Exactly one
        /// `GateMessage::Pulled` follows.
        Read = 2 with 8 {
            /// The call.
            key: CallKey = 4,
            /// The engine's number for the question.
            turn: u64 = 5,
            /// As in [`SiteMessage::Read`].
            for_twin: bool = 9,
        },
        /// Ask every other site that is alive for a call. Exactly one `GateMessage::Pulled`
        /// follows.
        Pull = 2 {
            /// The call.
            key: CallKey = 4,
            /// The engine's number for the turn.
            turn: u64 = 5,
        },
        /// All entries of the batch are stored (or stale): it may leave the queue.
        BatchDone = 3 {
            /// The queue's number of the batch.
            id: u64 = 6,
            /// Calls that the batch's sender must yield.
            superseded: Vec<Superseded> = 7 as List,
        },
        /// All entries are stored, and the engine can take another batch. This one stays on the
        /// queue until its CDRs are written.
        BatchApplied = 4 with 8 {
            /// The queue's number of the batch.
            id: u64 = 6,
        },
        /// The batch cannot be applied now (no room): the queue offers it again later.
        BatchDeferred = 4 {
            /// The queue's number of the batch.
            id: u64 = 6,
        },
        /// The batch, or some of it, cannot be read: it is set aside on disk for inspection,
        /// counted, never retried. What could be read is applied.
        BatchPoison = 5 {
            /// The queue's number of the batch.
            id: u64 = 6,
            /// Calls that the batch's sender must yield.
            superseded: Vec<Superseded> = 7 as List,
        },
    }
}

message! {
    /// What a gate says to an engine of its site.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum GateMessage {
        /// Which other sites are alive and serving, and what this site is. Sent at once to a new
        /// engine and at each change.
        Sites = 1 {
            /// This site's own state.
            here: SiteState = 2,
            /// This site's start count: new calls begin at `Epoch::of_start`.
            start: u64 = 3,
            /// Other sites that answer, with what they say of themselves.
            alive: Vec<(SiteId, SiteState)> = 4,
            /// Sites whose dormant calls wake on a message (activation mode `on_message`).
            wakes_on_message: Vec<SiteId> = 5 as Numbers,
            /// Batches from other sites that wait on the queue or are with an engine.
            inbox: u64 = 6,
            /// The sites that sent them.
            waiting: Vec<SiteId> = 15 as Numbers,
            /// The newest schema of records that all engines of all sites read. Only release 0.5
            /// looks at it.
            schema: u32 = 16,
            /// This site has not finished its return: it lacks the keyset of some site, or has
            /// calls left to fetch.
            is_refilling: bool = 17,
            /// What the gate says of merges and of the return.
            condition: Option<Box<Condition>> = 20,
        },
        /// Answer to `EngineMessage::Pull`, after all asked sites answered or fell silent.
        Pulled = 2 {
            /// The call.
            key: CallKey = 7,
            /// The engine's number for the turn.
            turn: u64 = 8,
            /// The best answer: the one with the higher epoch; at the same epoch `Yours` before
            /// `Lives`; then `AskLater` before `NoSuch`.
            answer: PullAnswer = 9,
        },
        /// A message that another site forwarded here.
        Forwarded = 3 {
            /// The forwarding site.
            from: SiteId = 10,
            /// The message.
            message: ForwardedMessage = 11,
        },
        /// A batch to apply.
        Batch = 4 {
            /// The sending site.
            from: SiteId = 10,
            /// The queue's number.
            id: u64 = 12,
            /// Compressed entries.
            bytes: Bytes = 13,
            /// How long it waited on the queue, milliseconds: added to the age of each entry.
            waited_ms: u64 = 14,
        },
    }
}

//! The inputs and outputs of a replica.
//!
//! After each `handle_input` the caller drains `poll_output` until it returns [`Output::WakeAt`],
//! and gives [`Input::Wake`] at that instant at the latest. Sockets, disks and clocks belong to the
//! caller.

use tier_protocol::{Command, PeerMessage, Reply, SiteMap, SlotMove};
pub use tier_protocol::{GateBound, Progress, SiteInput, SiteOrder, SiteStatus, Steering};
use vocab::{CallKey, EngineId, Instant, PartitionId, ReplicaId, SiteId, ViewNumber};

use crate::database::{DatabaseAsk, DatabaseMessage};
use crate::disk::{DiskAsk, DiskMessage};

/// What happens to a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// An engine's link is up: it may be handed calls. Its commands count only after this.
    EngineUp {
        /// The engine.
        engine: EngineId,
    },
    /// An engine's link broke: its locks end, its waits are forgotten.
    EngineDown {
        /// The engine.
        engine: EngineId,
    },
    /// These engines have missed a ping. They are handed no calls while another engine is up.
    Overdue(Vec<EngineId>),
    /// As [`Self::EngineDown`], of an engine that had fallen silent before. No call that it was
    /// given after that can be the cause.
    EngineSilent {
        /// The engine.
        engine: EngineId,
        /// When its sign of life was overdue.
        since: Instant,
    },
    /// A balancer's ping has said that it routes the calls of these homes to this site. It counts
    /// for two seconds: while such a home is silent, its applications' calls wake for deadlines.
    Routed {
        /// The engine that got the ping. What it has passed on as [`Input::Heard`] of these homes
        /// counts no more.
        engine: EngineId,
        /// Other sites, whose calls may wake here without an order.
        homes: Vec<SiteId>,
    },
    /// A balancer's ping has said that it hears these sites. It counts for a second, in which
    /// none of their calls wakes here by a deadline.
    Heard {
        /// The engine that got the ping.
        engine: EngineId,
        /// Other sites.
        homes: Vec<SiteId>,
    },
    /// No call is handed to an engine by time alone before this moment, because some calls may
    /// have woken at another site.
    Hold {
        /// It replaces no later one.
        until: Instant,
    },
    /// A command from an engine.
    Command {
        /// The sender.
        engine: EngineId,
        /// The command.
        command: Command,
    },
    /// The site's gate says something of other sites.
    Site(SiteInput),
    /// News of another replica of the site.
    Peer {
        /// The other replica.
        replica: ReplicaId,
        /// The news.
        news: PeerNews,
    },
    /// The coordination store's message.
    Store(StoreMessage),
    /// The database's message.
    Database(DatabaseMessage),
    /// The answer of the replica's disk.
    Disk(DiskMessage),
    /// An operator's order.
    Order(Order),
    /// The instant of the last [`Output::WakeAt`] has come.
    Wake,
}

/// What is heard of another replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerNews {
    /// The link to it is up.
    Up,
    /// The link to it broke.
    Down,
    /// Its address refuses connections, or another life of its process answers there: it is gone.
    Gone {
        /// Another life of its process answered.
        is_replaced: bool,
    },
    /// It says something.
    Message(PeerMessage),
}

/// The coordination store's messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreMessage {
    /// The site's map as of a revision: an answer to [`StoreAsk::Read`], or news.
    Map {
        /// Whether it is the answer to the last [`StoreAsk::Read`].
        is_answer: bool,
        /// The revision at which the map was written; 0 when there is none.
        revision: u64,
        /// The store's present revision.
        store_revision: u64,
        /// The map.
        map: SiteMap,
    },
    /// The map of the last [`StoreAsk::CompareAndSet`] was written at this revision.
    Written {
        /// The revision.
        revision: u64,
    },
    /// The map was not written, because another one was written first. A `Map` brings that one.
    Lost,
    /// The store did not answer the last request.
    Away {
        /// A compare-and-set may have been carried out all the same.
        may_have_happened: bool,
    },
}

/// What a replica asks of the coordination store, one thing at a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreAsk {
    /// The newest map.
    Read,
    /// Writes the map if the newest one is that of the revision.
    CompareAndSet {
        /// The revision; 0 for no map at all.
        expected: u64,
        /// The map.
        map: SiteMap,
    },
}

/// What an operator orders. Each order may be repeated without harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Forgets what is kept of a call in quarantine; of all when none is named.
    DropQuarantined(Option<CallKey>),
    /// Gives one call to the backup site, which wakes it and gives it back.
    RoundTrip(CallKey),
    /// Slots of this partition go to one that is to be made, by replicas that wait for it.
    MoveSlots(SlotMove),
    /// A move that was ordered and is not done is taken back: the replicas that wait for `to` leave
    /// the view of `from`, and wait again. Dropped when no other complete member would be left.
    CancelMove {
        /// The partition that was to be divided.
        from: PartitionId,
        /// The one that was to be made.
        to: PartitionId,
    },
    /// Every member of the view is lost: this replica begins the partition anew, without calls.
    /// Dropped at the first sign of life of a member, and when the view changes.
    Refound,
}

/// Why an order about the site's map is not carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lapse {
    /// This member of the view answers: it has the calls that were taken to be lost.
    Heard(ReplicaId),
    /// The map has changed, and the order makes no sense on the new one.
    Overtaken,
}

/// What a replica wants done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// A reply to an engine.
    Reply {
        /// The engine.
        engine: EngineId,
        /// The view in which the reply was made.
        view: ViewNumber,
        /// The reply.
        reply: Reply,
    },
    /// A message to the site's gate.
    Gate(GateBound),
    /// A message to another replica.
    Peer {
        /// The other replica.
        replica: ReplicaId,
        /// The message.
        message: PeerMessage,
    },
    /// A request to the coordination store.
    Store(StoreAsk),
    /// A request to the database.
    Database(DatabaseAsk),
    /// A request to the replica's disk.
    Disk(DiskAsk),
    /// The site map has changed. Engines must get it before any later output.
    Map(SiteMap),
    /// An order about the map that waited is not going to be carried out.
    Dropped {
        /// The order.
        order: Order,
        /// Why not.
        why: Lapse,
    },
    /// The other replicas have formed a view without this one. No further output follows, and
    /// [`crate::Replica::reborn`] makes its successor.
    Expelled,
    /// Nothing more to say before this instant; [`Instant::NEVER`] when only an input can help.
    WakeAt(Instant, Reason),
}

/// Why a replica wants to be woken. A shell needs only the instant; the reason helps to debug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reason {
    /// Nothing is due.
    Idle,
    /// A lock's lease ends.
    Lease,
    /// A call is to be handed to an engine: due, broken, waking or going home.
    Hand,
    /// A call may have settled.
    Settle,
    /// A batch is old enough, or may be tried again.
    Batch,
    /// Paced work goes on: waking calls, marking them again, a sweep or a refill.
    Pace,
    /// An answer that other replicas are to confirm takes too long.
    Wait,
    /// Another replica is to be asked for a sign of life, or a change of the view is due.
    Membership,
    /// The next page of a copy, or the next run of a comparison.
    Copy,
    /// A record may leave memory, or is due to come back, or the database takes too long.
    Spill,
    /// Records are being restored, or saving them has unfinished work.
    Disk,
}

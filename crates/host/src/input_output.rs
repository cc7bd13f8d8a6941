//! The inputs and outputs of a host, as closed enums: whoever drives a host handles all of them.

use std::net::SocketAddr;

use bytes::Bytes;
use replica::{DatabaseAsk, DatabaseMessage, DiskAsk, DiskMessage, StoreAsk, StoreMessage};
use site_gate::QueuedBatch;
use tier_protocol::frame::TierFrame;
use tier_protocol::{Load, SiteMessage};
use vocab::{Instant, ReplicaId, SiteId};

/// Which link of this process. The host names those that it dials; the driver numbers those that it
/// accepts, and never uses such a number twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LinkId {
    /// Accepted at the tier's address, from an engine or from another replica.
    Engine(u64),
    /// Dialled by this engine to a state process.
    State(u64),
    /// Dialled by this state process to another replica, to send its messages.
    Peer(ReplicaId),
    /// Dialled to another site to send messages, and to which of its addresses.
    ToSite(SiteId, usize),
    /// Accepted from some other site, which sends its messages by it.
    FromSite(u64),
}

/// What happens to a link, whose frames are `F`. Frames keep their order, and none is missing
/// before `Down`.
#[derive(Clone, Debug)]
pub enum LinkEvent<F> {
    /// A connection stands. The driver takes all outputs before it says so, because they may be for
    /// an earlier connection of this link.
    Up {
        /// The sites that the other end's certificate names; `None` without TLS.
        named: Option<Vec<SiteId>>,
    },
    /// A frame came.
    Frame(F),
    /// The connection broke. It may also follow [`Output::Close`], or be said twice.
    Down,
    /// Nobody listens at the address that was dialled. It is said for each try.
    Refused,
}

/// What reaches a host.
#[derive(Clone, Debug)]
pub enum Input {
    /// For the engine: SIP from the process's own edge, replies of services, events of programs,
    /// the wall clock. What comes from replicas and from the gate is the host's own business.
    Engine(engine::Input),
    /// Trunks of the engine's setting: all at the start, and then those that may have changed.
    Trunks(Vec<crate::Trunk>),
    /// The names of trunks that are gone.
    TrunksGone(Vec<String>),
    /// A datagram at the engine's socket for balancers.
    Edge {
        /// Who sent it.
        from: SocketAddr,
        /// An encoded edge frame, or rubbish.
        bytes: Bytes,
    },
    /// Of a link [`LinkId::Engine`], [`LinkId::State`] or [`LinkId::Peer`].
    Tier(LinkId, LinkEvent<TierFrame>),
    /// Of a link [`LinkId::ToSite`] or [`LinkId::FromSite`].
    Site(LinkId, LinkEvent<SiteMessage>),
    /// From the queue of other sites' batches.
    Queue {
        /// The [`QueueOrder::Open`] that it belongs to. News of earlier ones is dropped.
        opening: u64,
        /// The news.
        news: QueueNews,
    },
    /// From the coordination store.
    Store(StoreMessage),
    /// From the database of calls.
    Database(DatabaseMessage),
    /// From the file of lasting records.
    Disk(DiskMessage),
    /// The answer to [`Output::Expelled`]: an id that no replica of the site has had.
    Reborn(ReplicaId),
    /// What the process uses of its machine, once a second. Without it no takeover is judged.
    Measured(Box<Load>),
    /// The process is about to end: balancers hear that it takes no traffic. What they send until
    /// they have heard is served like any other; without a balancer, calls that begin are refused.
    Drain,
    /// The instant of the last [`Output::WakeAt`] may have come. It does no harm earlier.
    Wake,
}

/// What a host wants done.
#[derive(Clone, Debug)]
pub enum Output {
    /// What the engine wants of the world outside: never `Command`, `Gate` or `WakeAt`, and behind
    /// balancers neither `Taken` nor `Bounce`. There, [`Edges::frame`](crate::Edges::frame)
    /// wraps the SIP of a `Transmit`, when the driver has signed and recorded it.
    Engine(engine::Output),
    /// Send this datagram from the engine's socket for balancers.
    Edge {
        /// The balancer.
        to: SocketAddr,
        /// An encoded edge frame.
        bytes: Bytes,
    },
    /// Connect to this address, and again after each failure or break, until [`Output::HangUp`].
    /// The program waits 50 ms between two tries, doubling up to 1 s.
    Dial(LinkId, SocketAddr),
    /// Close the link's connection, if it has one. A link that is dialled is dialled again.
    Close(LinkId),
    /// Close the link's connection, and dial it no more.
    HangUp(LinkId),
    /// Send a frame within the site. It is dropped if the link has no connection.
    Tier(LinkId, TierFrame),
    /// Send a message to another site. It is dropped if the link has no connection.
    Site(LinkId, SiteMessage),
    /// For the queue of other sites' batches.
    Queue(QueueOrder),
    /// For the coordination store.
    Store(StoreAsk),
    /// For the database of calls.
    Database(DatabaseAsk),
    /// For the file of lasting records.
    Disk(DiskAsk),
    /// The other replicas went on without this one. The driver answers with [`Input::Reborn`]
    /// before it takes the next output.
    Expelled,
    /// Nothing more to do until then, or until an input comes: ends the drain.
    WakeAt(Instant),
}

/// What the queue of other sites' batches is to do.
#[derive(Clone, Debug)]
pub enum QueueOrder {
    /// Open it, and answer with [`QueueNews::Loaded`].
    Open {
        /// Counts from 1, and is named in all news.
        opening: u64,
    },
    /// Use it no more.
    Close,
    /// Write and sync the batch; `Appended` or `Refused` follows.
    Append(QueuedBatch),
    /// The batch of this row is applied.
    Remove(u64),
    /// The batch of this row cannot be read, and is kept for inspection.
    SetAside(u64),
}

/// What the queue says.
#[derive(Clone, Debug)]
pub enum QueueNews {
    /// The batches that it holds; later, those that a replaced gatekeeper still wrote.
    Loaded(Vec<QueuedBatch>),
    /// The batch of this row is synced.
    Appended(u64),
    /// The batch of this row could not be written.
    Refused(u64),
    /// It was damaged or restarted, and may have lost batches that it had acknowledged.
    MayHaveLost,
}

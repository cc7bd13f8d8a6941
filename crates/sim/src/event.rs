//! What can happen next, and the messages on links.

use host::LinkId;
use replica::{DatabaseAsk, DatabaseMessage, StoreAsk, StoreMessage};
use tier_protocol::frame::TierFrame;
use tier_protocol::{GateMessage, SiteMessage};
use vocab::{ReplicaId, SiteId, ViewNumber};

use crate::outside::{Datagram, Outsider};
use crate::queue::{QueueAnswer, QueueWork};

/// Where a process runs: its place in the list of its kind. Processes come and go, places stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Node {
    Engine(usize),
    State(usize),
}

/// Who asked to be woken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sleeper {
    Outside(Outsider),
    Process(Node),
}

/// One thing that happens.
#[derive(Debug)]
pub(crate) enum Event {
    /// A datagram arrives.
    Datagram(Datagram),
    /// A message arrives at one end of a link.
    Message { link: u64, end: usize, message: Message },
    /// A process tries to connect, for the dialling with this number.
    Dial { node: Node, name: LinkId, dialling: u64 },
    /// An ask arrives at the coordination store.
    StoreAsk { place: usize, life: u64, replica: ReplicaId, ask: StoreAsk },
    /// The coordination store carries out what it was asked long ago; nobody waits for it any more.
    StoreLate { site: SiteId, ask: StoreAsk },
    /// The coordination store's messages arrive.
    StoreMessages { place: usize, life: u64, replica: ReplicaId, messages: Vec<StoreMessage> },
    /// An ask of a process arrives at the database.
    DatabaseAsk { place: usize, process: u64, ask: DatabaseAsk },
    /// The database's message arrives at a process.
    DatabaseMessage { place: usize, process: u64, message: DatabaseMessage },
    /// The database can be used again by whatever runs here, unless it is away for longer.
    DatabaseBack { place: usize },
    /// Nothing of one site passes to another until now.
    WanHeal { from: SiteId, to: SiteId, cut: u64 },
    /// What a process wants of its site's queue arrives there.
    Queue { place: usize, process: u64, opening: u64, work: QueueWork },
    /// The queue's message arrives at a process.
    QueueAnswer { place: usize, process: u64, opening: u64, told: QueueAnswer },
    /// A process goes on after a pause.
    Resume { node: Node, life: u64 },
    /// Links are looked at, and operators repeat their orders.
    Tick,
    /// The next step of the scenario.
    Step(usize),
    /// A process starts in the place of a dead one.
    Start(Node),
    /// A way is free again.
    Heal { from: Node, to: Node, cut: u64 },
    /// A way is as fast as others again.
    SpeedUp { from: Node, to: Node },
}

/// What is said on a link.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    /// The end that dialled proves itself.
    Dial,
    /// So does the other end.
    Accept,
    Tier(TierFrame),
    /// From a gate to an engine, with the view since which the sender has led its partition.
    Gate(GateMessage, ViewNumber),
    Site(SiteMessage),
    /// The other end closed the link.
    Close,
}

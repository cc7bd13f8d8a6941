//! The inputs and outputs of an engine, as closed enums: whoever drives an engine handles all of
//! them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use admission::{Hashes, Name, User};
use bytes::Bytes;
use call::{Cdr, Events, Heard, Notice, Peer, Question, Replied, Told};
use tier_protocol::{Command, EngineMessage, GateMessage, PartitionView, Reply};
use vocab::{
    CallKey, Epoch, Instant, Label, Mark, PartitionId, ReplicaId, SiteId, ViewNumber, WallTime,
};

use crate::next_hops::{Picture, Query, Server};

/// What reaches an engine.
#[derive(Clone, Debug)]
pub enum Input {
    /// A SIP datagram.
    Datagram {
        /// Who sent it, as the edge saw it.
        source: Peer,
        /// The payload, untouched.
        bytes: Bytes,
        /// The edge offers it here first because this site served it before a route change; a
        /// request without a token that finds no call here goes back, for this site.
        offered_by: Option<SiteId>,
    },
    /// The datagrams that follow have waited so long for this engine.
    Waited(Duration),
    /// The next datagram is a repetition, whose first copy another engine may have got.
    Repeats,
    /// If this datagram comes and ends a call, that call was hung up so long before now. A failover
    /// has held its BYE up.
    Delayed {
        /// The datagram.
        bytes: Bytes,
        /// How long ago.
        by: Duration,
    },
    /// The disk has the CDRs of an [`Output::CdrCopies`].
    CdrCopiesWritten {
        /// The batch that they came in.
        batch: u64,
    },
    /// A replica's message.
    Reply {
        /// The replica.
        from: ReplicaId,
        /// The view in which it was said.
        view: ViewNumber,
        /// The message.
        reply: Reply,
    },
    /// The link to a replica works (again). Replicas count as reachable from the start.
    TierUp {
        /// The replica.
        replica: ReplicaId,
    },
    /// The link to a replica broke: the locks that it keeps are lost. Where it serves alone, so are
    /// the turns that had or awaited them; else they go on in another view, or when it is back.
    TierDown {
        /// The replica.
        replica: ReplicaId,
    },
    /// A partition's view, told before any message that is said in it.
    NewView(Box<PartitionView>),
    /// The gate's message.
    Gate(GateMessage),
    /// The reply to an [`Output::Ask`] of this engine or of another one.
    Replied {
        /// The call that asked.
        key: CallKey,
        /// The reply.
        replied: Replied,
    },
    /// An event from a program. If no [`Output::Heard`] follows, the program has to tell it again.
    ///
    /// One for a resource that has no body only reads it: the `call` of [`Heard::Taken`] is then
    /// the JSON that the service replies.
    Told(Box<Told>),
    /// A relay or a mixer has died: each call of the site that has this label gets a step with
    /// [`call::Input::Nudged`], once however many engines say so within a second.
    Nudge(Label),
    /// The answer to an [`Output::WhoIs`]: the user, or that there is none.
    Is(Name, Option<Arc<User>>),
    /// The directory no longer has these hashes for the user. The registrations and subscriptions
    /// that were made with them end.
    Revoked(Name, Vec<Hashes>),
    /// The user has been locked. Its registrations and subscriptions end, and so do the calls that
    /// it has made or pays for.
    Locked(Name),
    /// The user's lock has been lifted, so what the user begins from now on stays.
    Unlocked(Name),
    /// The answer to an [`Output::Verify`]: the hashes that the user has, none after a removal.
    Verified(Box<Login>, Hashes),
    /// The answer to an [`Output::LookUp`]. Each has to get one.
    Found {
        /// The name.
        query: Query,
        /// Those of its servers that SIP can be sent to, by rank; none if it was not found.
        servers: Vec<Server>,
        /// A DNS question has failed, so the name may have more servers than these.
        is_partial: bool,
    },
    /// The network says that nobody listens for UDP at this address.
    Refused(SocketAddr),
    /// Where a trunk is registered, as the answer to its inquiry says. Its calls go there first.
    Registered {
        /// The name of the trunk.
        trunk: Bytes,
        /// The server that has the registration, if any has.
        at: Option<SocketAddr>,
        /// Its transport, if that is known.
        by: Option<vocab::Transport>,
    },
    /// From now on, or no longer: see [`call::Setting::may_be_replaced`].
    MayBeReplaced(bool),
    /// The site's leases have changed. An engine that is never told needs none.
    Leases(crate::Leases),
    /// These edges are given up, and no others: see [`call::Edges::lost`].
    EdgesLost(Vec<SocketAddr>),
    /// The edge that is about to stop, if one is: see [`call::Edges::stopping`].
    EdgeStops(Option<SocketAddr>),
    /// The trunks that one host does not reach now; see [`call::Edges::cuts`].
    PathsCut(Vec<call::CutPath>),
    /// The names of all relays that are given up now.
    RelaysLost(Vec<String>),
    /// The process stood still for so long that the senders of waiting events may have gone on at
    /// another site. Those events are refused, because they would undo newer ones.
    StoodStill,
    /// What the wall clock shows at this moment.
    Clock(WallTime),
    /// Takes no calls that begin while `true`.
    Drain(bool),
    /// Takes no calls that begin but emergency calls, until the next [`Input::Drain`]. It is for a
    /// process that drains for long, and that no other one stands in for.
    TakeOnlyEmergencies,
    /// The setting, the admission and the limits of this configuration count from now on. It must
    /// have the secret and the applications that calls in progress know.
    ///
    /// The tenants, and the groups of [`Self::Groups`], stay as they are.
    Changed(Box<crate::config::Config>),
    /// These tenants are new, have changed or are gone.
    Tenants(Vec<crate::config::Tenant>),
    /// Groups of next hops beside those of the configuration: a trunk brings its own.
    Groups {
        /// The groups that are new or may have changed.
        changed: Vec<crate::next_hops::Group>,
        /// The names of the groups that are gone.
        gone: Vec<Bytes>,
    },
    /// The instant of the last `WakeAt` has come.
    Wake,
}

/// The login with which a registration or a subscription was made.
#[derive(Clone, Debug)]
pub struct Login {
    /// The user.
    pub name: Name,
    pub(crate) key: CallKey,
    pub(crate) fingerprint: u32,
}

/// What an engine wants done.
#[derive(Clone, Debug)]
pub enum Output {
    /// Send this datagram.
    Transmit {
        /// Where to.
        to: Peer,
        /// The host name by which `to` was found. A new TLS connection has to prove it.
        name: Option<Bytes>,
        /// The payload.
        bytes: Bytes,
    },
    /// Look up the servers of a host name (RFC 3263), for an [`Input::Found`].
    LookUp {
        /// The name.
        query: Query,
        /// It had SRV records the last time.
        had_srv: bool,
    },
    /// The addresses of the groups of next hops, or what is known of them, have changed.
    NextHops(Box<Picture>),
    /// Write these CDRs and events of another site down, then say [`Input::CdrCopiesWritten`].
    CdrCopies {
        /// The batch that they came in.
        batch: u64,
        /// Each with its epoch, as in [`Output::Cdr`].
        cdrs: Vec<(Cdr, Epoch)>,
        /// The events that came with them, as in [`Output::Events`].
        events: Vec<(Events, Epoch)>,
    },
    /// Add these events to the feed. The same ones may come again, here or elsewhere.
    Events {
        /// The events of one step.
        events: Events,
        /// The home epoch of the state that they were decided on.
        epoch: Epoch,
    },
    /// Write down that a call ended. The same record may come again, here or elsewhere.
    Cdr {
        /// The record.
        account: Box<Cdr>,
        /// The home epoch of the state that it was decided on: tells records with one id apart that
        /// were made at two sites which did not hear each other.
        epoch: Epoch,
    },
    /// Ask a service, or the server of an application.
    Ask(Box<Question>),
    /// Ask the directory for a user. It says nothing while it cannot know.
    WhoIs(Name),
    /// Ask the directory whether a login still holds. It says nothing unless it is certain.
    Verify(Box<Login>),
    /// Answer the program that told an event.
    Heard {
        /// [`Told::ticket`].
        ticket: u64,
        /// What became of the event.
        heard: Heard,
    },
    /// Count this, and log it.
    Notice(Box<Notice>),
    /// Tell a replica.
    Command {
        /// The replica.
        to: ReplicaId,
        /// The partition.
        partition: PartitionId,
        /// The message.
        command: Command,
    },
    /// Tell this site's gate.
    Gate(EngineMessage),
    /// Tell the edge that an ACK or a response from a connection need not be repeated.
    Taken {
        /// Who sent it.
        source: Peer,
        /// Which message.
        mark: Mark,
    },
    /// Hand a datagram back to the edge, for another site.
    Bounce {
        /// Who sent it.
        source: Peer,
        /// The payload, untouched.
        bytes: Bytes,
        /// The site it is for.
        to: SiteId,
        /// It was not offered: its call has moved to `to`, which is silent. If no balancer hears
        /// that site, give it to the engine again as offered, and it wakes the call.
        is_of_dialog: bool,
    },
    /// Nothing more to do until then (or until an input comes): ends the drain.
    WakeAt(Instant, Reason),
}

/// What the next wake is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reason {
    /// Nothing waits; the instant is `Instant::NEVER`.
    Idle,
    /// A lock that was asked for.
    Lock,
    /// Other members of the view that are to confirm it.
    Confirm,
    /// A put that is to be stored: its lock's lease is renewed.
    Store,
    /// A call that may be on its way here from another site.
    Seek,
    /// Another site's answer.
    Pull,
    /// Messages that were sent before others, and have yet to come.
    Order,
    /// The record of another call.
    Read,
    /// An answer that the admission stage waits for.
    Admission,
    /// A next hop that is to be asked whether it lives, or a name that is to be looked up again.
    NextHop,
    /// An order to end the calls, registrations or subscriptions of a user.
    Termination,
}

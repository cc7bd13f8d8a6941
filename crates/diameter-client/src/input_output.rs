//! What the client exchanges with the owner of the sockets.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::affinity::SessionServer;
use crate::message::{Interface, Message};

/// How a client behaves.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The name under which this process connects. A peer takes one connection for each name.
    pub identity: String,
    /// The realm of that name.
    pub realm: String,
    /// The applications that are offered to peers.
    pub interfaces: Vec<Interface>,
    /// The number of peers. They are tried in the order of their indexes.
    pub peers: usize,
    /// Twinit of RFC 3539, at least 6 s.
    pub watchdog: Duration,
    /// Tc of RFC 6733: the pause before a connection is made again.
    pub reconnect: Duration,
    /// Tx of RFC 8506: the longest wait for an answer.
    pub answer: Duration,
    /// Decides the first identifiers, and the jitter of the watchdog. It differs between starts.
    pub seed: u64,
}

/// One connection to one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Link {
    /// The index of the peer.
    pub peer: usize,
    /// Counts its connections, so that news of an earlier one is ignored.
    pub number: u64,
}

/// What the owner reports.
#[derive(Clone, Debug)]
pub enum Input {
    /// The connection is made, from this address.
    Connected(Link, IpAddr),
    /// Bytes have come.
    Received(Link, Bytes),
    /// The connection has ended or could not be made, for this reason.
    Closed(Link, String),
    /// A request is to be sent. It gets exactly one [`Output::Answered`].
    Send {
        /// Comes back with the answer.
        ticket: u64,
        /// The client sets its Hop-by-Hop Identifier, and the T flag when it sends it again.
        request: Message,
        /// The server that has the session of the request, if that is known.
        server: Option<SessionServer>,
        /// For how long an answer is of use.
        within: Duration,
    },
    /// Time has passed.
    Wake,
    /// The process is about to end: peers are told, and no connection is made any more.
    Leave,
}

/// What the owner is to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Make a connection.
    Connect(Link),
    /// Write these bytes.
    Transmit(Link, Bytes),
    /// Close the connection, or stop making it.
    Close(Link),
    /// The answer for a ticket; `None` if no peer gave one.
    Answered(u64, Option<Message>),
    /// What is wrong with the peer of this index has changed; `None` if nothing is.
    Trouble(usize, Option<String>),
}

/// How often each thing has happened, by its name.
pub type Counters = std::collections::BTreeMap<&'static str, u64>;

//! The inputs and outputs of an edge, as closed enums.

use std::net::SocketAddr;

use bytes::Bytes;
use vocab::{Connection, Flow, Instant, Mark, Peer, Transport};

use crate::stats::Closing;

/// What reaches an edge.
#[derive(Clone, Debug)]
pub enum Input {
    /// Something happened to a connection. Events of one that was closed are ignored.
    Socket(Connection, SocketEvent),
    /// A message of an engine. One for UDP need come here only if [`crate::Edge::wants`] it.
    Send(Outgoing),
    /// An engine has stored what this ACK or response did: it is repeated no more.
    Taken(Connection, Mark),
    /// The edge is about to end. It takes no new connection and closes those that it has, at a
    /// pace, so that their phones go to another edge. [`crate::Edge::has_left`] tells the end.
    Leave,
    /// The moment of [`Output::WakeAt`] has come.
    Wake,
}

/// What the owner of the sockets reports.
#[derive(Clone, Debug)]
pub enum SocketEvent {
    /// TCP has accepted it, under a [new number](crate::Edge::number). Handshakes follow.
    Accepted {
        /// The position in [`crate::Config::listeners`].
        listener: usize,
        /// The peer.
        addr: SocketAddr,
    },
    /// All handshakes are done, if it needs any, in either direction.
    Opened {
        /// The host names in the verified certificate of a client.
        names: Vec<String>,
    },
    /// Any piece of a stream, or one whole message of a WebSocket.
    Read(Bytes),
    /// So many bytes of [`SocketOrder::Write`] have gone to the operating system.
    Written(usize),
    /// The peer has ended it, it broke, or it could not be opened.
    Closed,
    /// The owner has closed it over a fault of TLS or WebSocket, which only the owner sees.
    Failed(Closing),
}

/// What the owner of the sockets is to do with a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SocketOrder {
    /// Open it, and report `Opened` or `Closed`. No `Write` comes before that.
    Connect {
        /// TCP, TLS or SCTP.
        transport: Transport,
        /// Where to.
        addr: SocketAddr,
        /// The host name that the certificate must have; without one, the address.
        name: Option<Bytes>,
    },
    /// Write one message, or a keep-alive.
    Write(Bytes),
    /// Give what is unwritten a short moment, and close it. The rest must never be delivered.
    Close(Closing),
}

/// A peer as one edge knows it: a [`Peer`] without the name of the edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remote {
    /// Its transport.
    pub transport: Transport,
    /// Its address.
    pub addr: SocketAddr,
    /// Its connection. Sending without one opens a connection, or reuses one.
    pub connection: Option<Connection>,
}

impl Remote {
    /// The peer as the engines know it, for whom this edge has the address `edge`.
    #[must_use]
    pub fn by(self, edge: SocketAddr) -> Peer {
        let Self { transport, addr, connection } = self;
        Peer { transport, addr, flow: Some(Flow { edge, connection }) }
    }
}

impl From<Peer> for Remote {
    fn from(peer: Peer) -> Self {
        Self { transport: peer.transport, addr: peer.addr, connection: peer.connection() }
    }
}

impl From<SocketAddr> for Remote {
    fn from(addr: SocketAddr) -> Self {
        Peer::from(addr).into()
    }
}

/// A message on its way out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outgoing {
    /// Where to.
    pub to: Remote,
    /// The host name that the address was found by, which a certificate must have (RFC 5922).
    pub name: Option<Bytes>,
    /// `host:port` as the engine writes it into its own Contact and Record-Route.
    pub ours: Bytes,
    /// The message, written as for UDP.
    pub bytes: Bytes,
}

/// What an edge wants done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Give this to an engine: a message, a repetition of one, or the edge's own answer to a
    /// request that it could not send.
    Inbound {
        /// Where it came from.
        source: Remote,
        /// The message.
        bytes: Bytes,
        /// The peer has just sent the message, which shows that its connection works.
        is_fresh: bool,
    },
    /// Do this with a connection.
    Socket(Connection, SocketOrder),
    /// Send this over UDP.
    Datagram {
        /// Where to.
        to: SocketAddr,
        /// The message.
        bytes: Bytes,
    },
    /// Nothing more to do until then, or until an input comes.
    WakeAt(Instant),
}

//! Where a message is sent: to a [`Peer`], or to a name.

use std::fmt;
use std::net::SocketAddr;

use bytes::Bytes;

pub use vocab::{Connection, Flow, Peer, Transport};

/// What the URI of a name has decided, and what it leaves to DNS (RFC 3263 §4).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Choice {
    /// The transport that the URI asks for. `sips:` asks for TLS, also of the members of a group.
    pub transport: Option<Transport>,
    /// The URI has no port, so SRV records count where there are any.
    pub by_srv: bool,
}

/// A transport and an address, without the connection that may lead there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransportAddress {
    /// The transport.
    pub transport: Transport,
    /// The address.
    pub addr: SocketAddr,
}

impl From<Peer> for TransportAddress {
    /// An IPv4 address that a dual-stack socket wrote as an IPv6 one is an IPv4 address.
    fn from(Peer { transport, addr, .. }: Peer) -> Self {
        Self { transport, addr: SocketAddr::new(addr.ip().to_canonical(), addr.port()) }
    }
}

impl From<TransportAddress> for Peer {
    fn from(TransportAddress { transport, addr }: TransportAddress) -> Self {
        Self { transport, addr, flow: None }
    }
}

/// Where a message is sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// A peer whose address is known.
    Peer(Peer),
    /// A name that the engine resolves.
    Host {
        /// The name: of a host, or of a group of next hops.
        name: Bytes,
        /// The port.
        port: u16,
        /// Which of the addresses behind the name: 0 is the best, each further one is for a request
        /// that those before did not answer (RFC 3263 §4.3).
        attempt: u8,
        /// How transport and port are found.
        choice: Choice,
        /// The address that was chosen for it: [`crate::Call::choose_addresses`].
        at: Option<TransportAddress>,
    },
}

impl Destination {
    /// A name, by its best address.
    #[must_use]
    pub fn host(name: Bytes, port: u16) -> Self {
        Self::Host { name, port, attempt: 0, choice: Choice::default(), at: None }
    }
}

impl From<SocketAddr> for Destination {
    fn from(addr: SocketAddr) -> Self {
        Self::Peer(addr.into())
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Peer(peer) => peer.addr.fmt(f),
            Self::Host { name, .. } => String::from_utf8_lossy(name).fmt(f),
        }
    }
}

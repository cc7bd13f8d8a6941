//! Who is at the other end of a message.
//!
//! A [`Peer`] is carried wherever an address stands for a SIP peer. Its flow matters as much as its
//! address: a phone behind NAT, or on a connection, is reached only from the edge that it speaks
//! with.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::num::NonZeroU64;

use siphasher::sip::SipHasher13;

/// Stands for Rehome itself as the peer of a leg: the engine takes what is sent there as its own
/// input (decision 50). It lies in the discard prefix of RFC 6666, so no real peer has it.
pub const HAIRPIN: SocketAddr =
    SocketAddr::new(IpAddr::V6(Ipv6Addr::new(0x100, 0, 0, 0, 0, 0, 0, 1)), 5060);

/// The reason phrase of the 430 with which an edge answers a request for a connection that it does
/// not have.
pub const FLOW_GONE: &str = "Flow Failed At The Edge";

/// The reason phrase of the 503 with which an edge says that it could open no connection. Engines
/// of other versions know both answers by these words, so they must stay.
pub const NO_CONNECTION: &str = "No Connection To The Next Hop";

/// A transport that messages travel on. Records and frames fix the numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Transport {
    /// Datagrams: SIP repeats what may be lost.
    #[default]
    Udp = 0,
    /// A stream, in which Content-Length parts the messages.
    Tcp = 1,
    /// The same, encrypted.
    Tls = 2,
    /// WebSocket (RFC 7118).
    Ws = 3,
    /// The same, encrypted.
    Wss = 4,
    /// An association of SCTP (RFC 4168), which is used like a connection of TCP.
    Sctp = 5,
}

impl Transport {
    /// All of them, in the order of their numbers.
    pub const ALL: [Self; 6] = [Self::Udp, Self::Tcp, Self::Tls, Self::Ws, Self::Wss, Self::Sctp];

    /// The transport of a name, in any case.
    #[must_use]
    pub fn parse(name: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|one| name.eq_ignore_ascii_case(one.name().as_bytes()))
    }

    /// The transport of a number.
    #[must_use]
    pub fn of_number(number: u8) -> Option<Self> {
        Self::ALL.get(usize::from(number)).copied()
    }

    /// Its name in lower case.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["udp", "tcp", "tls", "ws", "wss", "sctp"][self as usize]
    }

    /// Whether it needs a connection.
    #[must_use]
    pub fn is_stream(self) -> bool {
        self != Self::Udp
    }

    /// Whether it is good for a `sips:` URI.
    #[must_use]
    pub fn is_secure(self) -> bool {
        matches!(self, Self::Tls | Self::Wss)
    }

    /// Whether it is one of the two WebSockets.
    #[must_use]
    pub fn is_websocket(self) -> bool {
        matches!(self, Self::Ws | Self::Wss)
    }

    /// The port of a URI that names none.
    #[must_use]
    pub fn default_port(self) -> u16 {
        [5060, 5060, 5061, 80, 443, 5060][self as usize]
    }
}

impl fmt::Display for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The number of a connection. Each life of each edge counts on from a random number of 63 bits, so
/// a number from before a restart, or of another edge, names nobody. Numbers travel only in
/// authenticated frames and in records, never in SIP messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Connection(pub NonZeroU64);

impl Connection {
    /// The connection of a number; 0 stands for none.
    #[must_use]
    pub fn new(number: u64) -> Option<Self> {
        NonZeroU64::new(number).map(Self)
    }
}

/// The way to a peer: a connection, or over UDP the pair of addresses that a NAT keeps open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Flow {
    /// The edge that the peer speaks with, by the address that its engines know it by.
    pub edge: SocketAddr,
    /// The connection at that edge.
    pub connection: Option<Connection>,
}

impl Flow {
    /// Ends a Via in which an edge is not to write its own name. The edge takes this mark off.
    pub const VIA_AS_WRITTEN: &str = ";as-written";
}

/// The other end of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Peer {
    /// How it is spoken with.
    pub transport: Transport,
    /// Its address, as the edge sees it.
    pub addr: SocketAddr,
    /// The way to it; `None` where any will do.
    pub flow: Option<Flow>,
}

impl Peer {
    /// Whether it is [`HAIRPIN`], with whichever port a Via has named.
    #[must_use]
    pub fn is_hairpin(self) -> bool {
        self.addr.ip() == HAIRPIN.ip()
    }

    /// The same way to another address.
    #[must_use]
    pub fn at(self, addr: SocketAddr) -> Self {
        Self { addr, ..self }
    }

    /// The connection that leads to it.
    #[must_use]
    pub fn connection(self) -> Option<Connection> {
        self.flow?.connection
    }
}

impl From<SocketAddr> for Peer {
    fn from(addr: SocketAddr) -> Self {
        Self { transport: Transport::Udp, addr, flow: None }
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.addr)?;
        if self.transport.is_stream() {
            write!(f, " over {}", self.transport)?;
        }
        match self.flow {
            Some(flow) => write!(f, " by edge {}", flow.edge),
            None => Ok(()),
        }
    }
}

/// The name by which an engine tells an edge which message of a connection it has taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mark(pub u64);

impl Mark {
    /// The mark of a message, from its bytes as the edge gave them.
    #[must_use]
    pub fn of(message: &[u8]) -> Self {
        Self(SipHasher13::new().hash(message))
    }
}

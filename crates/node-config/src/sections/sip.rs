//! `[sip]`: where an engine receives SIP, and the address that it advertises.

use std::net::SocketAddr;

use serde::Deserialize;

/// `[sip]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sip {
    /// The DNS servers that the names of SIP peers are looked up at; none: those of the system.
    #[serde(default)]
    pub dns_servers: Vec<SocketAddr>,
    /// Whether NAPTR and SRV records may lead to SCTP.
    #[serde(default)]
    pub dns_sctp: bool,
    /// `host:port` that Via and Contact name. It outlives the site: the edge's, where there is one.
    pub advertise: String,
    /// Direct mode: plain SIP over UDP here.
    pub listen: Option<SocketAddr>,
    /// Framed mode: SIP comes from balancers.
    pub edge: Option<Edge>,
    /// Receive buffer asked of the kernel.
    #[serde(default = "receive_buffer_bytes")]
    pub receive_buffer_bytes: usize,
    /// When a peer is taken to be behind NAT.
    #[serde(default)]
    pub nat: Nat,
    /// Which routes are followed that a request brings along beyond us.
    #[serde(default)]
    pub follow_route: FollowRoute,
}

/// `sip.nat`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Nat {
    /// Its Contact names a private address, and not the one that it sends from.
    #[default]
    Auto,
    /// Its Contact is not where it sends from.
    Always,
    /// Never: requests go to the Contact.
    Never,
}

/// `sip.follow_route`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FollowRoute {
    /// Those that lead back to the sender, as an IMS core wants its calls back.
    #[default]
    Sender,
    /// All: for peers that are trusted, as they could have us send anywhere.
    Any,
}

fn receive_buffer_bytes() -> usize {
    4 * 1024 * 1024
}

/// `sip.edge`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Edge {
    /// Where balancers send.
    pub listen: SocketAddr,
    /// The balancers' inner addresses.
    pub balancers: Vec<SocketAddr>,
}

//! `[sip]`: where an engine receives SIP, and the address that it advertises.

use std::net::SocketAddr;

use serde::Deserialize;

/// `[sip]`.
///
/// A phone behind NAT is reached through the balancer that it came through, as long as that
/// balancer lives, so list the same balancers at all sites. Use `nat = "never"` if private
/// addresses are routed in your network and a peer names another of its machines in its Contact
/// without a Record-Route. With `follow_route = "any"`, whoever sends a request can make Rehome
/// send to any address that it can reach: use it only for peers that you trust.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Sip {
    /// Where the names of next hops and peers are looked up, like `["10.0.0.53:53"]`.
    /// Default: those of the system.
    #[serde(default)]
    pub dns_servers: Vec<SocketAddr>,
    /// Whether NAPTR and SRV records may lead to SCTP where a next hop names no transport.
    #[serde(default)]
    pub dns_sctp: bool,
    /// Host and port that Rehome writes into Via and Contact. It should outlive the site: use the
    /// balancer's address, if there is a balancer.
    pub advertise: String,
    /// The address for plain SIP over UDP, without a balancer. Give either this or `edge`.
    pub listen: Option<SocketAddr>,
    /// SIP comes from balancers, in frames.
    pub edge: Option<Edge>,
    /// Receive buffer that is requested from the kernel. The kernel grants at most
    /// `net.core.rmem_max`, usually 212992, and the log says so. To raise that:
    /// `sysctl -w net.core.rmem_max=4194304`. A balancer reads this key too.
    #[serde(default = "receive_buffer_bytes")]
    pub receive_buffer_bytes: usize,
    /// When requests within a call go to the address that the phone last sent from, instead of its
    /// Contact. `auto`: when the Contact is a private address and the phone sends from another one;
    /// `always`: when the two differ; `never`. Default: `auto`.
    #[serde(default)]
    pub nat: Nat,
    /// Which `Route` behind Rehome's own is followed. `sender`: the one that leads back to the
    /// sender of the request, as an IMS core wants; `any`: all. Default: `sender`.
    #[serde(default)]
    pub follow_route: FollowRoute,
}

/// `sip.nat`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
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
#[cfg_attr(test, derive(schemars::JsonSchema))]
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
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Edge {
    /// UDP address that balancers send frames to.
    pub listen: SocketAddr,
    /// The `balancer.inner` of all balancers, at least one. Frames from other addresses are dropped
    /// and counted.
    pub balancers: Vec<SocketAddr>,
}

//! The listeners and connections of an edge, as part of its status.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The connections of a balancer, or of a node without balancers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConnectionsStatus {
    /// In the order of the configuration.
    pub listeners: Vec<ListenerStatus>,
    /// Connections in both directions, by transport.
    pub open: BTreeMap<String, u64>,
    /// Accepted connections of which no request but OPTIONS was granted.
    pub strangers: u64,
    /// Connections that this edge opened.
    pub outward: u64,
    /// The bound on accepted connections, within the limit of open files.
    pub connections_max: u64,
    /// Messages that wait for an engine.
    pub repeating: u64,
    /// Connections that ended since the start, by reason.
    pub closed: BTreeMap<String, u64>,
}

/// One listener.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ListenerStatus {
    /// `tcp`, `tls`, `ws`, `wss` or `sctp`.
    pub transport: String,
    /// Its address.
    pub listen: String,
    /// What it is called in messages, if that is configured.
    pub advertise: Option<String>,
    /// Connections since the start.
    pub accepted: u64,
    /// How often the kernel did not hand over a connection.
    pub accept_errors: u64,
    /// Time until the first of its certificates ends; absent without TLS.
    pub certificate_ends_in_s: Option<u64>,
    /// For how many seconds that certificate was issued.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_life_s: Option<u64>,
}

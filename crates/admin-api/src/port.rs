//! The services and the servers of applications, as an engine sees them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A service, or the server of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PortStatus {
    /// `service`, `application`, or `media` for a kind of orders to relays.
    pub kind: String,
    /// Its name in the configuration.
    pub name: String,
    /// Questions that wait for their replies.
    pub in_flight: u64,
    /// Questions since the start, by what became of them.
    pub questions: BTreeMap<String, u64>,
    /// The longest time that a reply or a rejection took.
    pub slowest_ms: u64,
    /// The time that all replies and rejections took together.
    pub waited_ms: u64,
    /// Its addresses, in the configured order.
    pub addresses: Vec<PortAddress>,
}

/// One address of a service, or of the server of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PortAddress {
    /// The URL, without its query.
    pub url: String,
    /// The version of the application that answered there last; empty if none is known.
    pub version: String,
    /// Why the last question there got no reply; absent if it got one, or if there was none.
    pub trouble: Option<String>,
}

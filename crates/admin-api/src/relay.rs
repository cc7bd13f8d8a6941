//! The relays of sound, as an engine sees them.

use serde::{Deserialize, Serialize};

use crate::next_hop::HopState;

/// One relay of sound.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RelayStatus {
    /// Its name in the configuration.
    pub name: String,
    /// The address of its control port.
    pub control: String,
    /// The site that prefers it, which need not be where it stands; absent at an edge.
    pub site: Option<u16>,
    /// `unknown`, `alive` or `silent`.
    pub state: HopState,
    /// For how long it has been so.
    pub for_ms: u64,
    /// Sessions that this engine has begun there.
    pub sessions: u64,
    /// Sessions that it had no room for.
    pub full: u64,
    /// How often it died or started again.
    pub losses: u64,
    /// New sessions that it refused or left without a reply.
    pub failures: u64,
    /// Sessions that it has ended by itself since it started.
    pub timeouts: u64,
    /// Calls that have moved there and are without sound now, as far as this engine checks them.
    pub silent_calls: u64,
    /// What it carries for all engines; absent while that is unknown.
    pub usage: Option<RelayUsage>,
}

/// What a relay carries now, by its own count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RelayUsage {
    /// The calls at this relay. A call that takes the ports of two counts twice.
    pub calls: u64,
    /// The calls that its ports or its `max-sessions` allow.
    pub calls_max: u64,
    /// The packets that its process forwards.
    pub user_packets_per_s: u64,
    /// The packets that its kernel module forwards.
    pub kernel_packets_per_s: u64,
    /// It is short of ports or cores, so new calls prefer other relays.
    pub crowded: bool,
}

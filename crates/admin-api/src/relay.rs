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
}

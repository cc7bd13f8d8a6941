//! The regions of a balancer.

use serde::{Deserialize, Serialize};

/// One region, and where its new calls and registrations go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RegionStatus {
    /// Its name in the configuration.
    pub name: String,
    /// Its home site.
    pub home: u16,
    /// Its numbers, domains and networks.
    pub members: Vec<String>,
    /// The site that gets its requests now. When absent, they are spread by the shares.
    pub site: Option<u16>,
    /// Why that is not its home, as the end of a sentence.
    pub detour: Option<String>,
    /// Requests outside a call that went to its home, since the balancer's start.
    pub at_home: u64,
    /// Those that went to another site.
    pub elsewhere: u64,
}

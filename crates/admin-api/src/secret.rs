//! Which secrets a process has, and what it encrypts with them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The secret of the sites, as one process has it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SecretStatus {
    /// The fingerprint of the secret that signs.
    pub current: String,
    /// The fingerprint of the one that is also accepted, during a rotation.
    pub second: Option<String>,
    /// Calls and subscriptions here that need the second one; absent until they are counted.
    pub second_needed_by: Option<u64>,
    /// Records that the count could not read, because they are in the database.
    pub not_counted: u64,
    /// By the address of each balancer or engine: `encrypted` or `waiting`.
    pub frames: BTreeMap<String, String>,
}

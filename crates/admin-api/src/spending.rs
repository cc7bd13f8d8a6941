//! The calls that leave the office, and the bounds that calls have reached.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What an engine has counted since its process started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SpendingStatus {
    /// The calls that were sent outside, by tenant and then by trunk. The operator's own office,
    /// and a next hop that is no trunk, have the empty name.
    pub outside_calls: BTreeMap<String, BTreeMap<String, u64>>,
    /// How often a call has met a bound, by the key of that bound.
    pub bounds_reached: BTreeMap<String, u64>,
    /// The keys of the bounds that were reached in the last half hour, by whose they are.
    pub reached_lately: BTreeMap<String, Vec<String>>,
}

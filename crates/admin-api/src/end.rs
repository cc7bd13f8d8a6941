//! Ending calls, registrations and subscriptions: `POST /v1/end`.

use serde::{Deserialize, Serialize};

/// Body of `POST /v1/end`. It has either `key` or `user`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EndOrder {
    /// One record by its key, or one call by the id that applications and CDRs have.
    pub key: Option<String>,
    /// `name` or `name@domain`: all that this user has begun.
    pub user: Option<String>,
    /// Only things of this kind.
    pub only: Option<EndKind>,
    /// Only the registration of this Contact URI.
    pub contact: Option<String>,
    /// Only the subscriptions to this resource.
    pub resource: Option<String>,
}

/// What can be ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EndKind {
    /// Calls, answered or not.
    Calls,
    /// Registered contacts.
    Registrations,
    /// Subscriptions.
    Subscriptions,
}

/// Answer to `POST /v1/end`: how many of each kind this order has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EndReply {
    /// Calls.
    pub calls: u64,
    /// Registered contacts.
    pub registrations: u64,
    /// Subscriptions.
    pub subscriptions: u64,
}

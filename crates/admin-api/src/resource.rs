//! Resources, and the subscriptions that watch them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What a process holds besides calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubscriptionStatus {
    /// Subscriptions whose home is here.
    pub active: u64,
    /// Subscriptions kept here for other sites, by their home.
    pub dormant: BTreeMap<u16, u64>,
    /// Resources that have a record here, active or dormant.
    pub resources: u64,
    /// Pushes that are under way.
    pub pushes: u64,
}

/// A page of the resources that one partition holds, or has watchers of.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourcesReply {
    /// By rising id.
    pub resources: Vec<ResourceLine>,
    /// The cursor of the next page; none after the last.
    pub next: Option<String>,
    /// The time of the process, in milliseconds since 1970.
    pub now_ms: u64,
    /// The site that answers.
    pub site: u16,
    /// The partition that answers.
    pub partition: u16,
    /// How many partitions the site has.
    pub partitions: u64,
}

/// A resource and its watchers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceLine {
    /// 16 hexadecimal digits, which serve as a cursor.
    pub id: String,
    /// `PACKAGE:NAME`.
    pub name: String,
    /// The newest version that is known, in decimal digits; none while it has had no state.
    pub version: Option<String>,
    /// When that version was made, in milliseconds since 1970.
    pub changed_ms: Option<u64>,
    /// Watchers whose home is here.
    pub watchers: u64,
    /// Those of them that have that version, or are being sent it.
    pub told: u64,
    /// Watchers that are kept here for other sites.
    pub dormant: u64,
    /// Those of them that have that version, as far as their copies say.
    pub dormant_told: u64,
}

/// The answer to a change of a resource's state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateReply {
    /// The version of the state, in decimal digits.
    pub version: String,
    /// Whether the state differs from the one before. If not, nobody is told.
    pub changed: bool,
    /// The backup site was to have it before this answer, but is away or slow.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unprotected: bool,
    /// Why the request, which was carried out, is probably not what its sender meant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

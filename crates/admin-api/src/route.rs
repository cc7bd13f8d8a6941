//! The routing policy of a balancer: `/v1/route`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::health::SiteHealth;

/// Whether an engine answers a balancer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// It answers and takes traffic.
    Up,
    /// It answers, and wants nothing new yet.
    NotServing,
    /// It does not answer.
    #[default]
    Down,
}

/// Answer to `GET /v1/route` and `POST /v1/route`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteReply {
    /// Grows with each change.
    pub version: u64,
    /// Home of a call -> the site that serves it.
    pub serves: BTreeMap<u16, u16>,
    /// Share of each site in the requests that belong to no call yet.
    pub weights: BTreeMap<u16, u32>,
    /// Each site as this balancer judges it.
    #[serde(default)]
    pub health: BTreeMap<u16, SiteHealth>,
    /// The regions, and where each goes now.
    #[serde(default)]
    pub regions: Vec<crate::RegionStatus>,
    /// What balancers have done about deaths, and not undone yet.
    #[serde(default)]
    pub failover: RouteFailover,
}

/// What balancers have done about deaths, and not undone yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteFailover {
    /// Grows with each change that leaves the routes, and so their version, as they are.
    pub revision: u64,
    /// Home -> the site that `auto_failover` has given its calls and its share to.
    pub takeovers: BTreeMap<u16, u16>,
    /// `serves` as it will be when the takeovers are undone; empty without one.
    pub manual_serves: BTreeMap<u16, u16>,
    /// The same for `weights`.
    pub manual_weights: BTreeMap<u16, u32>,
    /// The sites whose call traffic is dropped until they have merged.
    pub fences: BTreeMap<u16, RouteFence>,
    /// Dead sites that an operator has routed to themselves: they are not taken over.
    pub overruled: Vec<u16>,
    /// Sites that are taken over, but run their own calls again: only new calls go elsewhere.
    pub returned: Vec<u16>,
}

/// A site was given up, and may still run calls that now live at another one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteFence {
    /// The site that it must merge with.
    pub by: u16,
    /// Tells this fence from earlier ones.
    pub id: u64,
}

/// Body of `POST /v1/route`. What is absent stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RouteOrder {
    /// The version of the new policy; one more than the present when absent. A lower one is
    /// refused.
    pub version: Option<u64>,
    /// Home of a call -> the site that serves it; only the homes named change.
    pub serves: BTreeMap<u16, u16>,
    /// Share of each site in new calls; replaces all shares when given.
    pub weights: Option<BTreeMap<u16, u32>>,
}

//! The routes as they are configured: `/v1/dial-plan`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Body of `PUT /v1/dial-plan`. Both fields are required, so that none is removed by an oversight.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DialPlan {
    /// `b2bua.routes`, with the keys of the file.
    pub routes: Vec<Value>,
    /// `b2bua.next_hop`. With null, a call that no route takes is refused.
    pub next_hop: Value,
}

/// Answer to `GET /v1/dial-plan`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DialPlanReply {
    /// The routes that the file has for the office.
    pub plan: DialPlan,
    /// The domains of the file's tenants.
    pub tenants: Vec<String>,
    /// Why the plan cannot be changed here.
    pub read_only: Option<String>,
    /// All routes of the office in the order in which calls try them, wherever they are kept.
    pub in_force: Vec<RouteInForce>,
}

/// One route of an office. The default route has neither `user_prefix` nor `domain`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteInForce {
    /// The route. An edit with `in_place` takes its path.
    pub route: crate::OfficeObject,
    /// The path of an earlier route that takes all of its calls.
    pub hidden_by: Option<String>,
    /// Whether it is one of the operator's routes, which this tenant follows.
    #[serde(default)]
    pub followed: bool,
}

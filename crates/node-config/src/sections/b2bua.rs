//! `[b2bua]`: the routing table.

use serde::Deserialize;

use super::next_hops::NextHop;

/// `[b2bua]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct B2bua {
    /// What calls go on to when no route matches.
    pub next_hop: Option<NextHop>,
    /// What that next hop wants as the host of the Request-URI.
    pub host: Option<String>,
    /// When the sound of calls to that next hop is relayed, in place of `media.relay`.
    pub relay: Option<interface::Relay>,
    /// How that next hop wants its sound. With it, every call there is relayed.
    pub profile: Option<call::media::order::Profile>,
    /// The first one that matches wins.
    #[serde(default)]
    pub routes: Vec<Route>,
    /// Calls in set-up cross to the other site at their first 1xx with a To tag.
    #[serde(default)]
    pub early: bool,
}

/// One of `b2bua.routes`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// Matches request-URIs whose user part, or number, begins with it.
    pub user_prefix: Option<String>,
    /// Matches request-URIs of this host.
    pub domain: Option<String>,
    /// What its calls go on to.
    pub next_hop: NextHop,
    /// What that next hop wants as the host of the Request-URI.
    pub host: Option<String>,
    /// When the sound of calls to that next hop is relayed, in place of `media.relay`.
    pub relay: Option<interface::Relay>,
    /// How that next hop wants its sound. With it, every call there is relayed.
    pub profile: Option<call::media::order::Profile>,
}

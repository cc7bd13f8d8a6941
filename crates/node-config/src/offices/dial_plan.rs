//! The routes of an office as they are listed, and what a new tenant gets of the operator's.

use std::collections::BTreeSet;

use applications::b2bua::{Match, Table};
use office::dial_plan::{self, Route, TABLE};
use office::{Fields, Kind, OPERATOR};
use serde_json::{Value, json};

use super::Catalog;

/// A new tenant's minutes a day, which suit a small office and bound a thief's bill.
const PROPOSED_MINUTES: u32 = 1_000;
/// A new tenant's share of the storage, which holds about eight hours of sound.
const PROPOSED_BYTES: u64 = 500_000_000;
/// The most trunks that one route may list.
const TRUNKS_MAX: usize = 16;

impl Catalog {
    /// The routes of an office in their order, each with the name of the one that hides it.
    pub fn routes(&self, tenant: &str) -> Vec<(Route, Option<String>)> {
        let model = self.model(tenant);
        let routes = model.routes();
        let table = Table::new(routes.iter().map_while(|it| condition(&it.fields)), model.plan);
        let default = routes.iter().position(|route| dial_plan::is_default(&route.fields));
        let mut all = Vec::new();
        for (place, route) in routes.iter().enumerate() {
            let earlier = table.shadowing(place).or(default.filter(|first| *first < place));
            all.push((route.clone(), earlier.map(|earlier| routes[earlier].name.clone())));
        }
        all
    }

    /// Adds the routes and bounds that a new tenant lacks. A null declines one. Returns a warning
    /// for each trunk of the operator's routes that the tenant does not get.
    pub fn propose(&self, tenant: &mut Fields) -> Vec<String> {
        tenant.entry("outside_minutes_per_day").or_insert(PROPOSED_MINUTES.into());
        tenant.entry("storage_bytes_max").or_insert(PROPOSED_BYTES.into());
        let routes = self.shared_routes();
        if routes.is_empty() || tenant.contains_key(TABLE) {
            return Vec::new();
        }
        tenant.extend(dial_plan::patch_for(&routes));
        let mut warnings = Vec::new();
        for trunk in self.unshared_trunks_in_use() {
            warnings
                .push(format!("the tenant does not get the trunk {trunk}, which is not shared"));
        }
        warnings
    }

    fn unshared_trunks_in_use(&self) -> BTreeSet<String> {
        let model = self.model(OPERATOR);
        let mut unshared = BTreeSet::new();
        for route in model.routes() {
            for name in route.fields.get("next_hop").map(dial_plan::names_in).unwrap_or_default() {
                if model.get(Kind::Trunk, name).is_some_and(|trunk| !is_shared(trunk.fields)) {
                    unshared.insert(name.to_owned());
                }
            }
        }
        unshared
    }

    /// The operator's routes with only their shared trunks, or else one route over all of those.
    fn shared_routes(&self) -> Vec<Route> {
        let model = self.model(OPERATOR);
        let mut shared = model.of_kind(Kind::Trunk);
        shared.retain(|_, trunk| is_shared(trunk.fields));
        let names_shared = |hop: &Value| {
            dial_plan::names_in(hop).first().is_some_and(|name| shared.contains_key(name))
        };
        let mut routes = Vec::new();
        for (mut route, hidden_by) in self.routes(OPERATOR) {
            let Some(next_hop) = route.fields.get_mut("next_hop") else { continue };
            if let Some(list) = next_hop.as_array_mut() {
                list.retain(names_shared);
            }
            if hidden_by.is_none() && names_shared(next_hop) {
                routes.push(route);
            }
        }
        if routes.is_empty() && !shared.is_empty() {
            let names: Vec<_> = shared.keys().take(TRUNKS_MAX).collect();
            routes.push(Route {
                name: "default".into(),
                source: office::Source::Directory,
                fields: Fields::from_iter([("next_hop".into(), json!(names))]),
                version: None,
            });
        }
        routes
    }
}

fn is_shared(trunk: &Fields) -> bool {
    trunk.get("shared") == Some(&Value::Bool(true))
}

fn condition(route: &Fields) -> Option<Match> {
    let text = |key: &str| route.get(key).and_then(Value::as_str).map(telephone::trim);
    text("user_prefix").map(Match::prefix).or(text("domain").map(|it| Match::Domain(it.into())))
}

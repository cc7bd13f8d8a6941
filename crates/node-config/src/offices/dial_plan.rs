//! The routes of an office as they are listed, and the operator's routes that tenants follow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use applications::b2bua::{Match, Table};
use office::dial_plan::{self, FOLLOWS, Route, TABLE};
use office::{Fields, Kind, OPERATOR};
use serde_json::{Value, json};

use super::Catalog;
use super::trunks::{Outline, outline};
use crate::sections::tenant::Tenant;

/// A new tenant's minutes a day, which suit a small office and bound a thief's bill.
const PROPOSED_MINUTES: u32 = 1_000;
/// A new tenant's share of the storage, which holds about eight hours of sound.
const PROPOSED_BYTES: u64 = 500_000_000;
/// The most trunks that one route may list.
const TRUNKS_MAX: usize = 16;

/// All that the routes of a following tenant are made of. Tenants are rebuilt when this changes.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Offer {
    /// The operator's routes that a call can reach, in their order.
    routes: Vec<Fields>,
    /// The shared trunks by their names.
    trunks: BTreeMap<String, Outline>,
}

impl Offer {
    /// The routes with only their usable trunks, or else one route over all usable trunks.
    fn routes(&self, is_usable: impl Fn(&str, &Outline) -> bool) -> Vec<Fields> {
        let mut usable = Vec::new();
        for (name, trunk) in &self.trunks {
            if is_usable(name, trunk) {
                usable.push(name.as_str());
            }
        }
        let names_usable = |hop: &Value| {
            dial_plan::names_in(hop).first().is_some_and(|name| usable.contains(name))
        };
        let mut routes = Vec::new();
        for mut route in self.routes.iter().cloned() {
            let Some(next_hop) = route.get_mut("next_hop") else { continue };
            if let Some(list) = next_hop.as_array_mut() {
                list.retain(names_usable);
            }
            if names_usable(next_hop) {
                routes.push(route);
            }
        }
        if routes.is_empty() && !usable.is_empty() {
            usable.truncate(TRUNKS_MAX);
            routes.push(Fields::from_iter([("next_hop".into(), json!(usable))]));
        }
        routes
    }
}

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

    /// Reads the operator's routes and shared trunks again. Says whether they have changed.
    pub(super) fn renew_offer(&mut self) -> bool {
        let mut offer = Offer::default();
        let stored = self.trunks.get(OPERATOR).into_iter().flat_map(|it| it.usable.values());
        for trunk in self.file.trunk.iter().chain(stored.map(Arc::as_ref)) {
            if trunk.shared {
                offer.trunks.insert(trunk.name.clone(), outline(trunk));
            }
        }
        if !offer.trunks.is_empty() {
            for (route, hidden_by) in self.routes(OPERATOR) {
                if hidden_by.is_none() {
                    offer.routes.push(route.fields);
                }
            }
        }
        let has_changed = *self.offer != offer;
        self.offer = Arc::new(offer);
        has_changed
    }

    /// The tenants that may follow the operator's routes.
    pub(super) fn followers(&self) -> BTreeSet<String> {
        let mut tenants = self.tenants();
        tenants.retain(|domain| match self.file.roster.tenant(domain) {
            Some(tenant) => tenant.follows_routes,
            None => self.section(domain).is_some_and(|tenant| tenant.follows_routes),
        });
        tenants
    }

    /// The operator's routes as a tenant gets them; `None` if it does not follow them. `has_trunk`
    /// leaves out the trunks that a proposed change removes.
    pub(super) fn followed_by(
        &self,
        tenant: &Tenant,
        stored: &office::Office,
        has_trunk: impl Fn(&str) -> bool,
    ) -> Option<Vec<Fields>> {
        let mut own_routes = stored.of_kind(Kind::Route);
        if !tenant.follows_routes
            || tenant.b2bua.is_some()
            || own_routes.any(|(_, route)| dial_plan::is_default(&route.fields))
        {
            return None;
        }
        // A trunk that takes national numbers would misread those of a tenant abroad.
        let is_at_home = tenant.plan(self.file.plan).dials_like(self.file.plan);
        Some(
            self.offer
                .routes(|name, trunk| has_trunk(name) && (is_at_home || trunk.is_international)),
        )
    }

    /// Lets a new tenant follow the operator's routes, unless it has a table or declines.
    pub fn follow_by_default(tenant: &mut Fields) {
        if !tenant.contains_key(TABLE) {
            tenant.entry(FOLLOWS).or_insert(true.into());
        }
    }

    /// Gives a new tenant a copy of the routes that it would follow, as release 0.5 does.
    pub fn copy_routes_for_0_5(&self, tenant: &mut Fields) {
        let routes = self.offer.routes(|_, _| true);
        if !routes.is_empty() && !tenant.contains_key(TABLE) {
            tenant.extend(dial_plan::patch_for(&routes));
        }
    }

    /// Adds the bounds that a new tenant lacks. A null declines one. Returns a warning for each
    /// trunk of the operator's routes that the tenant does not get.
    pub fn propose(&self, tenant: &mut Fields) -> Vec<String> {
        tenant.entry("outside_minutes_per_day").or_insert(PROPOSED_MINUTES.into());
        tenant.entry("storage_bytes_max").or_insert(PROPOSED_BYTES.into());
        if tenant.contains_key(TABLE) || tenant.get(FOLLOWS) == Some(&Value::Bool(false)) {
            return Vec::new();
        }
        let model = self.model(OPERATOR);
        let mut unshared = BTreeSet::new();
        for next_hop in self.offer.routes.iter().filter_map(|route| route.get("next_hop")) {
            for name in dial_plan::names_in(next_hop) {
                if model.get(Kind::Trunk, name).is_some() && !self.offer.trunks.contains_key(name) {
                    unshared.insert(name);
                }
            }
        }
        let warning =
            |trunk| format!("the tenant does not get the trunk {trunk}, which is not shared");
        unshared.into_iter().map(warning).collect()
    }
}

fn condition(route: &Fields) -> Option<Match> {
    let text = |key: &str| route.get(key).and_then(Value::as_str).map(telephone::trim);
    text("user_prefix").map(Match::prefix).or(text("domain").map(|it| Match::Domain(it.into())))
}

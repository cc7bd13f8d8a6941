//! The routes of an office in the order in which a call tries them.
//!
//! A route is an object, or a row of the table `b2bua`, which the file or a tenant has. Objects
//! come before the rows, and default routes come last. A tenant without a table can follow the
//! operator's routes, which then stand in the place of its rows.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde_json::Value;
use telephone::{Number, Plan};

use crate::kind::is_name;
use crate::{Entry, Fields, Kind, Model, Office, Source};

/// The field of a tenant, and the section of the file, that has a table of routes.
pub const TABLE: &str = "b2bua";
/// The field that lets a tenant without a table follow the operator's routes.
pub const FOLLOWS: &str = "follows_routes";
/// The keys of a table that make up its default route.
const OF_DEFAULT: [&str; 6] = ["next_hop", "table", "ask", "host", "relay", "profile"];

/// One route.
#[derive(Clone, Debug)]
pub struct Route {
    /// The name of the object. A row of the table is named after what it matches.
    pub name: String,
    /// Where the route, or its table, is kept.
    pub source: Source,
    /// The fields, as an object has them.
    pub fields: Fields,
    /// The ETag of an object; `None` for a row of the table.
    pub version: Option<String>,
}

impl Route {
    /// Whether the route is a row of the table.
    #[must_use]
    pub fn is_in_table(&self) -> bool {
        self.version.is_none()
    }

    /// The route as one of the office's entries.
    #[must_use]
    pub fn entry(&self) -> Entry<'_> {
        Entry { source: self.source, fields: &self.fields, version: self.version.as_deref() }
    }
}

/// Whether a route takes the calls that no other one matches.
#[must_use]
pub fn is_default(route: &Fields) -> bool {
    !route.contains_key("user_prefix") && !route.contains_key("domain")
}

/// Objects have no order of their own. Domains come first, and then the longest prefix.
pub(crate) fn rank(route: &Fields, plan: Plan) -> Reverse<Option<usize>> {
    if is_default(route) {
        return Reverse(None);
    }
    let Some(prefix) = route.get("user_prefix").and_then(Value::as_str) else {
        return Reverse(Some(usize::MAX));
    };
    Reverse(Some(Number::prefix(prefix, plan).map_or(prefix.len(), |it| it.canonical().len())))
}

/// The routes that are objects, in their order.
#[must_use]
pub fn objects(office: &Office, plan: Plan) -> Vec<Route> {
    let mut routes = Vec::new();
    for (name, object) in office.of_kind(Kind::Route) {
        routes.push(Route {
            name: name.clone(),
            source: Source::Directory,
            fields: object.fields.clone(),
            version: Some(object.version.clone()),
        });
    }
    routes.sort_by_cached_key(|route| rank(&route.fields, plan));
    routes
}

impl Model<'_> {
    /// All routes in their order.
    #[must_use]
    pub fn routes(&self) -> Vec<Route> {
        let mut routes = objects(&self.stored, self.plan);
        let Some(holder) = self.get(Kind::Tenant, "") else { return routes };
        let mut taken: BTreeSet<_> = routes.iter().map(|route| route.name.clone()).collect();
        let own = holder.fields.get(TABLE).map(rows);
        for fields in own.or_else(|| self.followed.clone()).unwrap_or_default() {
            let name = free_name(&fields, &mut taken);
            routes.push(Route { name, source: holder.source, fields, version: None });
        }
        routes.sort_by_key(|route| is_default(&route.fields));
        routes
    }
}

fn rows(table: &Value) -> Vec<Fields> {
    let listed = table["routes"].as_array().into_iter().flatten();
    let mut rows: Vec<_> = listed.filter_map(Value::as_object).cloned().collect();
    let mut default = table.as_object().cloned().unwrap_or_default();
    default.retain(|key, _| OF_DEFAULT.contains(&key.as_str()));
    if !default.is_empty() {
        rows.push(default);
    }
    rows
}

fn free_name(route: &Fields, taken: &mut BTreeSet<String>) -> String {
    let matched = route.get("user_prefix").or(route.get("domain")).and_then(Value::as_str);
    let mut stem = matched.unwrap_or("default").replace(' ', "");
    if stem.is_empty() || !is_name(&format!("{stem}~1000")) {
        stem = "route".into();
    }
    let mut name = stem.clone();
    let mut count = 1;
    while !taken.insert(name.clone()) {
        count += 1;
        name = format!("{stem}~{count}");
    }
    name
}

/// The merge patch of a tenant, or of the file, after which its table has exactly these rows.
#[must_use]
pub fn patch_for<'a>(rows: impl IntoIterator<Item = &'a Fields>) -> Fields {
    let mut table = Fields::new();
    for key in OF_DEFAULT {
        table.insert(key.into(), Value::Null);
    }
    let mut listed = Vec::new();
    for fields in rows {
        if is_default(fields) {
            table.extend(fields.clone());
        } else {
            listed.push(Value::from(fields.clone()));
        }
    }
    table.insert("routes".into(), if listed.is_empty() { Value::Null } else { listed.into() });
    Fields::from_iter([(TABLE.into(), table.into())])
}

/// The trunks, groups or hosts in a `next_hop` of any form.
#[must_use]
pub fn names_in(next_hop: &Value) -> Vec<&str> {
    match next_hop.as_array() {
        Some(list) => list.iter().flat_map(names_in).collect(),
        None => next_hop.as_str().or(next_hop["trunk"].as_str()).into_iter().collect(),
    }
}

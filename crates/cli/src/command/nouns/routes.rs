//! Names a route by what it matches: `default`, a prefix such as `+49`, or a domain.

use admin_api::{DialPlanReply, OfficeObject, RouteInForce};

use super::name_of;
use crate::command::objects::{escaped, kinds, of_kind};
use crate::entries::Fields;
use crate::{Client, ClientError};

const DEFAULT: &str = "default";
/// The field of a tenant that has its own table of routes.
pub(super) const TABLE: &str = "b2bua";

/// The routes of an office, in the order in which calls try them.
pub(super) fn of(client: &Client, office: &str) -> Result<Vec<RouteInForce>, ClientError> {
    let reply: DialPlanReply = client.get(&format!("/v1/dial-plan?tenant={}", escaped(office)))?;
    Ok(reply.in_force)
}

/// The line after a change of the operator's routes, which counts the tenants that miss it.
pub(super) fn note_on_tenants(client: &Client) -> String {
    // The change is made, so a failure here must not look like its own.
    let Ok(tenants) = of_kind(client, kinds::TENANTS) else {
        return "Tenants with routes of their own keep those.\n".into();
    };
    match tenants.iter().filter(|tenant| tenant.fields.contains_key(TABLE)).count() {
        0 => String::new(),
        count => format!(
            "Tenants that keep their own routes: {count}. Change those with --tenant, or see \
             `rehome routes follow`.\n"
        ),
    }
}

/// What a route matches.
pub(super) fn condition(route: &Fields) -> String {
    let keys = ["user_prefix", "domain"];
    let parts: Vec<_> = keys.iter().filter_map(|key| route.get(*key)?.as_str()).collect();
    if parts.is_empty() { DEFAULT.into() } else { parts.join("@") }
}

/// Makes a new route match what its name says, unless its fields say what it matches.
pub(super) fn add_condition(name: &str, route: &mut Fields) -> Result<(), ClientError> {
    if name.chars().all(|letter| letter.is_ascii_digit() || "+*#".contains(letter)) {
        route.entry("user_prefix").or_insert(name.into());
    } else if name.contains('.') {
        route.entry("domain").or_insert(name.into());
    } else if name != DEFAULT && condition(route) == DEFAULT {
        return Err(ClientError::Declined(format!(
            "say which calls take the route: in place of `{name}`, write `default`, a prefix such \
             as +49, or a domain"
        )));
    }
    Ok(())
}

/// The route that matches `word` or has that name. `name:NAME` tells two such routes apart.
pub(super) fn find(
    routes: Vec<RouteInForce>,
    word: &str,
) -> Result<Option<OfficeObject>, ClientError> {
    let name = word.strip_prefix("name:").unwrap_or(word);
    let mut found: Vec<_> = routes.into_iter().map(|it| it.route).collect();
    found.retain(|route| name_of(&route.path) == name || condition(&route.fields) == word);
    if found.len() > 1 {
        let names: Vec<_> = found.iter().map(|it| format!("name:{}", name_of(&it.path))).collect();
        let names = names.join(" or ");
        return Err(ClientError::Declined(format!("{word} has several routes: write {names}")));
    }
    Ok(found.pop())
}

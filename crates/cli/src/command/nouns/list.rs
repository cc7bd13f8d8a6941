//! Lists the entries of one kind, of one office or of all.

use std::collections::BTreeMap;

use admin_api::{ObjectSource, OfficeObject, RouteInForce, UsersReply};
use serde_json::{Value, json};

use super::{Noun, OWN, name_of, office_of, routes, tenant_meant};
use crate::command::objects::{kinds, of_kind, route};
use crate::command::users_at_server;
use crate::{Client, ClientError, Target, entries};

pub(super) fn run(
    noun: Noun,
    tenant: Option<&str>,
    target: &Target,
) -> Result<String, ClientError> {
    let client = target.client()?;
    let tenant = tenant_meant(&client, tenant)?;
    let rows = rows(noun, tenant.as_deref(), &client)?;
    let plural = noun.plural();
    if target.json {
        return target.print(&json!({ plural: rows }), Value::to_string);
    }
    let singular = noun.singular();
    if rows.is_empty() {
        return Ok(format!("there is no {singular} yet: `rehome {plural} add` makes one\n"));
    }
    let columns: Vec<_> = columns(noun).split(' ').collect();
    Ok(entries::table(&rows, &[singular], &columns))
}

/// The columns behind the first. `--json` has all fields.
fn columns(noun: Noun) -> &'static str {
    match noun {
        Noun::Tenant => "display_name numbers calls_max outside_minutes_per_day suspended in_file",
        Noun::Number => "tenant to",
        Noun::Trunk => {
            "tenant domain transport registers_as blocks user register format shared in_file"
        }
        Noun::Route => "tenant next_hop table ask host name hidden_by followed in_file",
        Noun::Token => "tenant role",
    }
}

fn rows(noun: Noun, tenant: Option<&str>, client: &Client) -> Result<Vec<Value>, ClientError> {
    if noun == Noun::Tenant {
        let tenants = match tenant {
            Some(domain) => vec![client.get(&route(domain))?],
            None => of_kind(client, kinds::TENANTS)?,
        };
        return Ok(tenants.iter().map(|tenant| row(noun, tenant)).collect());
    }
    let mut offices = vec![tenant.unwrap_or(OWN).to_owned()];
    if tenant.is_none() {
        offices.extend(tenants(client)?);
    }
    let mut rows = Vec::new();
    for office in &offices {
        if noun == Noun::Route {
            rows.extend(routes::of(client, office)?.iter().map(row_of_route));
        } else {
            let objects = of_kind(client, &format!("{office}/{}", noun.plural()))?;
            rows.extend(objects.iter().map(|object| row(noun, object)));
        }
    }
    if noun == Noun::Number {
        for office in &offices {
            rows.extend(numbers_of_objects(client, office)?);
        }
        rows.extend(numbers_of_users(client, &offices)?);
        rows.sort_by_cached_key(|row| (row["tenant"].to_string(), row["number"].to_string()));
    }
    Ok(rows)
}

/// The domains of the tenants that the token may see.
fn tenants(client: &Client) -> Result<Vec<String>, ClientError> {
    if let Some(own) = tenant_meant(client, None)? {
        return Ok(vec![own]);
    }
    Ok(of_kind(client, kinds::TENANTS)?.into_iter().map(|tenant| tenant.path).collect())
}

fn row(noun: Noun, object: &OfficeObject) -> Value {
    let mut row = json!(object.fields);
    row[noun.singular()] = name_of(&object.path).into();
    if office_of(&object.path) != OWN {
        row["tenant"] = office_of(&object.path).into();
    }
    if object.source == ObjectSource::File {
        row["in_file"] = true.into();
    }
    if noun == Noun::Token && row["role"].is_null() {
        row["role"] = "administer".into();
    }
    row
}

fn row_of_route(RouteInForce { route, hidden_by, followed }: &RouteInForce) -> Value {
    let mut row = row(Noun::Route, route);
    let condition = routes::condition(&route.fields);
    if condition != name_of(&route.path) {
        row["name"] = name_of(&route.path).into();
    }
    row["route"] = condition.into();
    if *followed {
        row["followed"] = true.into();
    }
    if let Some(earlier) = hidden_by {
        row["hidden_by"] = name_of(earlier).into();
    }
    row
}

/// The numbers that menus, groups and the like have by themselves.
fn numbers_of_objects(client: &Client, office: &str) -> Result<Vec<Value>, ClientError> {
    let tenant = if office == OWN { None } else { Some(office) };
    let mut rows = Vec::new();
    for kind in ["menu", "schedule", "group", "queue", "room"] {
        for mut object in of_kind(client, &format!("{office}/{kind}s"))? {
            let name = name_of(&object.path);
            let numbers = match object.fields.remove("number") {
                Some(Value::Array(numbers)) => numbers,
                Some(number) => vec![number],
                None if matches!(kind, "queue" | "room") => vec![name.into()],
                None => Vec::new(),
            };
            let to = format!("{kind}:{name}");
            for number in numbers {
                rows.push(json!({ "number": number, "tenant": tenant, "to": to }));
            }
        }
    }
    Ok(rows)
}

fn numbers_of_users(client: &Client, offices: &[String]) -> Result<Vec<Value>, ClientError> {
    let tenants = tenants(client)?;
    let has_own = offices.iter().any(|office| !tenants.contains(office));
    let mut rows = Vec::new();
    for (user, numbers) in users(client, offices)? {
        let Some((name, domain)) = user.rsplit_once('@') else { continue };
        let tenant = tenants.iter().find(|tenant| *tenant == domain);
        if !tenant.map_or(has_own, |tenant| offices.contains(tenant)) {
            continue;
        }
        for number in numbers.as_array().into_iter().flatten() {
            rows.push(json!({ "number": number, "tenant": tenant, "to": format!("user:{name}") }));
        }
    }
    Ok(rows)
}

/// The numbers by their users' addresses. Users of other offices may be among them.
fn users(client: &Client, offices: &[String]) -> Result<BTreeMap<String, Value>, ClientError> {
    let domain = match offices {
        [only] if only != OWN => Some(only.as_str()),
        _ => None,
    };
    let UsersReply { users, total, .. } = users_at_server::first_page(client, domain)?;
    let mut all = BTreeMap::new();
    for line in users {
        all.insert(line.user, json!(line.settings.numbers));
    }
    if all.len() as u64 == total {
        return Ok(all);
    }
    // Only users that are objects can be read in pages.
    for office in offices {
        for mut user in of_kind(client, &format!("{office}/users"))? {
            let address = format!("{}@{}", name_of(&user.path), office_of(&user.path));
            all.insert(address, user.fields.remove("numbers").unwrap_or_default());
        }
    }
    if (all.len() as u64) < total {
        eprintln!(
            "warning: only {} of {total} users were read: see `rehome users list`",
            all.len()
        );
    }
    Ok(all)
}

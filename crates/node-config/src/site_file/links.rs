//! Fills in the keys by which the processes of a site file find each other, where a part has none.
//!
//! Each address is copied from the other process's part together with its position in the text, so
//! a mistake in the address is reported at the line where it was written.

use std::net::SocketAddr;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeArray, DeString, DeTable, DeValue};

use super::{at, text_at};

/// What is looked at in the parts of the other processes.
pub(super) const SECTIONS: [&str; 6] = ["role", "site", "sip", "tier", "balancer", "admin"];

/// `place` is that of `[process.NAME]`, where a mistake in what is filled in is told.
pub(super) fn fill_in<'a>(
    part: &mut DeTable<'a>,
    (name, place): (&str, Range<usize>),
    all: &[DeTable<'a>],
) {
    let role = text_at(part, &["role"]).unwrap_or("all").to_owned();
    if matches!(role.as_str(), "engine" | "state") {
        add(part, &["tier", "name"], DeValue::String(name.to_owned().into()), &place);
    }
    let states = addresses(all, &["state"], &[&["tier", "advertise"], &["tier", "listen"]]);
    if let Some(states) = states.filter(|_| role == "engine") {
        add(part, &["tier", "connect"], states, &place);
    }
    let balancers = addresses(all, &["balancer"], &[&["balancer", "inner"]]);
    if let Some(balancers) = balancers.filter(|_| at(part, &["sip", "edge"]).is_some()) {
        add(part, &["sip", "edge", "balancers"], balancers, &place);
    }
    let engines = addresses(all, &["engine", "all"], &[&["sip", "edge", "listen"]]);
    let mut of_site = all.iter().filter(|it| has_role(it, &["engine", "all"]));
    let id = of_site.find_map(|it| at(it, &["site", "id"]));
    if let Some((engines, id)) = engines.zip(id).filter(|_| role == "balancer") {
        add_to_site(part, id, ("engines", engines), &place);
        // An address on loopback is of no use to a balancer on another machine.
        let is_local = |part: &DeTable<'_>, key: &[&str]| {
            let address = text_at(part, key).and_then(|text| text.parse::<SocketAddr>().ok());
            address.is_some_and(|address| address.ip().is_loopback())
        };
        let (roles, key) = (["state", "engine", "all"], ["admin", "listen"]);
        let are_in_reach = is_local(part, &["balancer", "inner"])
            || !all.iter().any(|it| has_role(it, &roles) && is_local(it, &key));
        if let Some(admins) = addresses(all, &roles, &[&key]).filter(|_| are_in_reach) {
            add_to_site(part, id, ("admin", admins), &place);
        }
    }
}

fn has_role(part: &DeTable<'_>, roles: &[&str]) -> bool {
    roles.contains(&text_at(part, &["role"]).unwrap_or("all"))
}

/// The first of `keys` that each process of these roles has. `None` if no process has one, or if
/// one is a wildcard, at which nobody can be reached.
fn addresses<'a>(all: &[DeTable<'a>], roles: &[&str], keys: &[&[&str]]) -> Option<DeValue<'a>> {
    let parts = all.iter().filter(|part| has_role(part, roles));
    let found = parts.filter_map(|part| keys.iter().find_map(|key| at(part, key)));
    let list: DeArray<'a> = found.cloned().collect();
    let is_wildcard = |value: &Spanned<DeValue<'_>>| {
        let address = value.get_ref().as_str().and_then(|text| text.parse::<SocketAddr>().ok());
        address.is_some_and(|address| address.ip().is_unspecified())
    };
    (!list.is_empty() && !list.iter().any(is_wildcard)).then_some(DeValue::Array(list))
}

/// Sets the key at `path` unless it has a value.
fn add<'a>(table: &mut DeTable<'a>, path: &[&str], value: DeValue<'a>, place: &Range<usize>) {
    let Some((first, rest)) = path.split_first() else { return };
    let key = Spanned::new(place.clone(), DeString::from((*first).to_owned()));
    let entry = table.entry(key);
    if rest.is_empty() {
        entry.or_insert(Spanned::new(place.clone(), value));
    } else if let DeValue::Table(inner) =
        entry.or_insert(Spanned::new(place.clone(), DeValue::Table(DeTable::new()))).get_mut()
    {
        add(inner, rest, value, place);
    }
}

/// Gives a balancer's entry for site `id` a key, and makes that entry if there is none.
fn add_to_site<'a>(
    part: &mut DeTable<'a>,
    id: &Spanned<DeValue<'a>>,
    (key, value): (&str, DeValue<'a>),
    place: &Range<usize>,
) {
    let number = |value: &DeValue<'_>| value.as_integer().map(ToString::to_string);
    let Some(DeValue::Table(balancer)) = part.get_mut("balancer").map(Spanned::get_mut) else {
        return;
    };
    add(balancer, &["site"], DeValue::Array(DeArray::new()), place);
    let Some(DeValue::Array(sites)) = balancer.get_mut("site").map(Spanned::get_mut) else {
        return;
    };
    let is_own = |site: &Spanned<DeValue<'_>>| {
        site.get_ref().get("id").is_some_and(|its| number(its.get_ref()) == number(id.get_ref()))
    };
    let index = sites.iter().position(is_own).unwrap_or_else(|| {
        sites.push(Spanned::new(place.clone(), DeValue::Table(DeTable::new())));
        sites.len() - 1
    });
    if let Some(DeValue::Table(site)) = sites.get_mut(index).map(Spanned::get_mut) {
        add(site, &["id"], id.get_ref().clone(), &id.span());
        add(site, &[key], value, place);
    }
}

//! Routes with a choice of trunks: a list in `next_hop`, a `table`, or a service to `ask`.

use std::collections::BTreeMap;

use applications::b2bua::TrunkList;
use serde::Deserialize;
use servlet::container::ListedTrunk;

use super::b2bua::B2bua;
use super::next_hops::{HOPS_MAX, NextHop, WEIGHT_MAX, hops, is_hop};
use super::trunk::FORMAT_ABROAD;
use crate::check::Findings;
use crate::{Office, Resolved};

/// Trunks with their shares of the calls.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(from = "Vec<Share>")]
pub struct Shares {
    pub(super) trunks: Vec<String>,
    weights: Vec<u32>,
}

/// A trunk with its share of the calls.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct Share {
    /// The name of the trunk.
    trunk: String,
    /// First attempts are dealt out in proportion to it. A trunk with 0 is tried last.
    weight: u32,
}

impl From<Vec<Share>> for Shares {
    fn from(shares: Vec<Share>) -> Self {
        let (trunks, weights) = shares.into_iter().map(|it| (it.trunk, it.weight)).unzip();
        Self { trunks, weights }
    }
}

impl NextHop {
    /// Whether it is a list of trunks. The name of a trunk has neither a dot nor a port.
    #[must_use]
    pub fn lists_trunks(&self) -> bool {
        match self {
            Self::One(_) => false,
            Self::InOrder(texts) => texts.first().is_some_and(|first| !is_hop(first)),
            Self::ByWeight(_) => true,
        }
    }

    fn listed(&self) -> Vec<ListedTrunk> {
        let weights = if let Self::ByWeight(shares) = self { &shares.weights[..] } else { &[] };
        let names = self.texts().iter().cloned().enumerate();
        names.map(|(at, name)| ListedTrunk { name, weight: weights.get(at).copied() }).collect()
    }

    /// The same list with only some of its trunks; `None` if no trunk is left.
    pub(crate) fn with_only(&self, stays: impl Fn(&str) -> bool) -> Option<Self> {
        let mut left = self.listed();
        left.retain(|trunk| stays(&trunk.name));
        let has_weights = left.first()?.weight.is_some();
        let weights = left.iter().filter_map(|trunk| trunk.weight).collect();
        let trunks = left.into_iter().map(|trunk| trunk.name).collect();
        Some(if has_weights {
            Self::ByWeight(Shares { trunks, weights })
        } else {
            Self::InOrder(trunks)
        })
    }
}

/// The keys by which a route, or the default route, chooses among trunks.
struct Choosing<'a> {
    next_hop: Option<&'a NextHop>,
    table: Option<&'a String>,
    ask: Option<&'a String>,
    has_host: bool,
}

/// Each route that has a choice, with its place. The default route is behind the last one.
fn choosing(b2bua: &B2bua) -> impl Iterator<Item = (usize, Choosing<'_>)> {
    let matching = b2bua.routes.iter().filter(|it| it.user_prefix.is_some() || it.domain.is_some());
    let routes = matching.map(|route| Choosing {
        next_hop: Some(&route.next_hop),
        table: route.table.as_ref(),
        ask: route.ask.as_ref(),
        has_host: route.host.is_some(),
    });
    let default = Choosing {
        next_hop: b2bua.next_hop.as_ref(),
        table: b2bua.table.as_ref(),
        ask: b2bua.ask.as_ref(),
        has_host: b2bua.host.is_some(),
    };
    routes.chain([default]).enumerate().filter(|(_, it)| {
        it.next_hop.is_some_and(NextHop::lists_trunks) || it.table.is_some() || it.ask.is_some()
    })
}

/// What the B2BUA is told of the routes that have a choice.
pub(crate) fn resolved(file: &Resolved, b2bua: &B2bua) -> BTreeMap<usize, TrunkList> {
    let list = |route: Choosing<'_>| TrunkList {
        trunks: route.next_hop.map(NextHop::listed).unwrap_or_default(),
        table: route.table.and_then(|name| Some(file.route_table_named(name)?.prefixes.clone())),
        service: route.ask.filter(|name| file.service.contains_key(*name)).cloned(),
    };
    choosing(b2bua).map(|(place, route)| (place, list(route))).collect()
}

impl Resolved {
    /// Whether a route of the file may send calls to this trunk or group.
    pub fn routes_to(&self, name: &str) -> bool {
        let mut named = self.routing_tables().flat_map(hops).flat_map(|(_, hop, _)| hop.texts());
        named.any(|text| text == name)
            || self.route_table.iter().any(|table| table.prefixes.trunks().contains(name))
            || self.routing_tables().flat_map(choosing).any(|(_, route)| route.ask.is_some())
    }
}

/// Checks the keys that stand beside the `next_hop` of each route with a choice.
pub(super) fn check(office: &Office<'_>, b2bua: &B2bua, findings: &mut Findings<'_>) {
    for (place, route) in choosing(b2bua) {
        let index = place.to_string();
        let path = |key| match b2bua.routes.get(place) {
            Some(_) => vec!["b2bua", "routes", index.as_str(), key],
            None => vec!["b2bua", key],
        };
        if route.has_host {
            let what = "each trunk of this route is addressed by its own `domain`".into();
            findings.mistake(&path("host"), what, "remove `host`");
        }
        let is_trunk = |name: &String| office.trunk(name).is_some() || office.awaits_trunk(name);
        let is_of_trunks = |hop: &NextHop| hop.lists_trunks() || hop.texts().iter().all(is_trunk);
        if !route.next_hop.is_some_and(is_of_trunks) {
            let key = if route.table.is_some() { "table" } else { "ask" };
            let what = format!("`{key}` needs trunks for the calls that it does not decide");
            findings.mistake(&path(key), what, "name one trunk or several in `next_hop`");
        }
        if let Some(name) = route.ask.filter(|name| !office.file.service.contains_key(*name)) {
            let remedy = format!("add [service.{name}] with its `url`");
            findings.mistake(&path("ask"), format!("there is no service `{name}`"), &remedy);
        }
        if let Some(name) = route.table {
            check_table(office, &path("table"), name, findings);
        }
    }
}

fn check_table(office: &Office<'_>, path: &[&str], name: &str, findings: &mut Findings<'_>) {
    let Some(table) = office.file.route_table_named(name) else {
        let remedy = "add a [[route_table]] with this `name` and a `prefixes_file`";
        return findings.mistake(path, format!("there is no route table `{name}`"), remedy);
    };
    let mut unknown = Vec::new();
    for name in table.prefixes.trunks() {
        match office.trunk(name) {
            Some(trunk) if trunk.misreads_numbers_of(office) => {
                tell_misreading(path, name, findings)
            }
            Some(_) => {}
            None if office.awaits_trunk(name) => {}
            None => unknown.push(name.as_str()),
        }
    }
    if !unknown.is_empty() {
        let what = format!(
            "calls skip these trunks of the table `{name}` while this office lacks them: {:.200}",
            unknown.join(", ")
        );
        findings.warning(path, &what);
    }
}

pub(super) fn check_list(
    office: &Office<'_>,
    path: &[&str],
    list: &NextHop,
    findings: &mut Findings<'_>,
) {
    if let Some(Flaw { what, remedy }) = flaw_of(&list.listed()) {
        findings.mistake(path, what, remedy);
    }
    for name in list.texts() {
        match office.trunk(name) {
            Some(trunk) if trunk.misreads_numbers_of(office) => {
                tell_misreading(path, name, findings)
            }
            Some(_) => {}
            None if office.awaits_trunk(name) => {}
            None => findings.mistake(
                path,
                format!("`{name}` is no trunk that these routes may use"),
                "list only trunks of this office and shared ones, or only \"host:port\"",
            ),
        }
    }
}

pub(super) fn tell_misreading(path: &[&str], trunk: &str, findings: &mut Findings<'_>) {
    let what = format!("`{trunk}` would take this tenant's numbers for those of your country");
    findings.mistake(path, what, FORMAT_ABROAD);
}

/// A mistake whose place only the caller knows.
#[derive(Clone)]
pub(super) struct Flaw {
    pub(super) what: String,
    pub(super) remedy: &'static str,
}

/// What is wrong with a list, whichever trunks there are.
pub(super) fn flaw_of(list: &[ListedTrunk]) -> Option<Flaw> {
    if list.is_empty() || list.len() > HOPS_MAX {
        let what = format!("there are {} trunks in the list", list.len());
        return Some(Flaw { what, remedy: "name 1 to 16" });
    }
    for (index, ListedTrunk { name, weight }) in list.iter().enumerate() {
        if list[..index].iter().any(|earlier| earlier.name == *name) {
            let what = format!("`{name}` is listed twice");
            return Some(Flaw { what, remedy: "remove one of the two" });
        }
        if weight.is_some() != list[0].weight.is_some() {
            let what = "only some trunks of the list have a weight".into();
            return Some(Flaw { what, remedy: "give one to each; a trunk with 0 is tried last" });
        }
        if *weight > Some(WEIGHT_MAX) {
            let what = format!("the weight of `{name}` is above {WEIGHT_MAX}");
            return Some(Flaw { what, remedy: "only the proportion counts, as in 2 and 1" });
        }
    }
    None
}

#[cfg(test)]
mod tests;

//! The destinations that stand before an office's own: those of the edition, and for a tenant the
//! operator's bars.

use telephone::{Number, Plan};

use super::edition::{Change, Rule};
use crate::{Office, Resolved};

/// Thieves earn by calls to these classes.
const COSTLY: [&str; 4] = ["premium", "satellite", "caribbean", "carrier_selection"];
const HELPLINE: &str = "helpline";

/// See the module.
pub(super) fn inherited(office: &Office<'_>) -> Vec<String> {
    let mut all = Vec::new();
    if office.file.follows(Rule::CostlyNumbersAreBarred) {
        all.push(HELPLINE.into());
        all.extend(COSTLY.map(|class| format!("!{class}")));
    }
    if office.tenant.is_some() && office.file.follows(Rule::TenantsInheritBars) {
        all.extend(of_operator(office.file).map(|bar| spelled_for(office.plan, bar, office.file)));
    }
    all
}

fn of_operator(config: &Resolved) -> impl Iterator<Item = &String> {
    config.users.iter().flat_map(|users| &users.home_prefixes).filter(|it| it.starts_with('!'))
}

/// The operator's `!0900` means other numbers in a tenant's country.
fn spelled_for(plan: Plan, bar: &str, config: &Resolved) -> String {
    if plan == config.plan {
        return bar.into();
    }
    match Number::prefix(&bar[1..], config.plan) {
        // A bar on all calls abroad must not become one on all calls.
        Ok(prefix) if prefix.canonical() == "+" && prefix.keys() != "+" => "!00".into(),
        Ok(prefix) => format!("!{}", prefix.canonical()),
        Err(_) => bar.into(),
    }
}

/// Only an office from which calls leave has anything to lose.
pub(super) fn changes_for_costly_numbers(config: &Resolved) -> Vec<Change> {
    let home = config.users.as_ref().map_or(&[][..], |users| &users.home_prefixes);
    let of_tenants = config.tenant.iter().flat_map(|it| it.home_prefixes.iter().flatten());
    let of_peers = config.peer.iter().flat_map(|it| &it.dial);
    let of_peers = of_peers.chain(config.trunk.iter().flat_map(|it| &it.dial));
    let of_peers = of_peers.filter(|dial| **dial != ["*"]).flatten();
    let of_users = config.user.iter().flat_map(|user| &user.dial);
    let mut all = home.iter().chain(of_tenants).chain(of_peers).chain(of_users);
    let is_open = |class: &&str| home.iter().all(|it| it.trim_start_matches('!') != *class);
    let open: Vec<_> = COSTLY.into_iter().filter(is_open).collect();
    if open.is_empty() || all.all(|entry| entry.starts_with('!')) {
        return Vec::new();
    }
    let what = format!(
        "free helplines would be allowed, and these classes of numbers barred: {}; a list of \
         destinations that names a class keeps it",
        open.join(", ")
    );
    vec![Change { key: "users.home_prefixes".into(), what }]
}

pub(super) fn changes_for_tenants(config: &Resolved) -> Vec<Change> {
    let mut changes = Vec::new();
    for (index, tenant) in config.tenant.iter().enumerate() {
        let Some(own) = &tenant.home_prefixes else { continue };
        let is_lost = |bar: &&String| own.iter().all(|it| it != *bar && *it != bar[1..]);
        let lost: Vec<_> = of_operator(config).filter(is_lost).collect();
        if !lost.is_empty() {
            changes.push(Change {
                key: format!("tenant.{index}.home_prefixes"),
                what: format!(
                    "{} would inherit your bars {lost:?}, which it lacks now",
                    tenant.domain
                ),
            });
        }
    }
    changes
}

#[cfg(test)]
mod tests;

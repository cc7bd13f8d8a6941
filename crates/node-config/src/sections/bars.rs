//! The destinations that stand before an office's own: the default ones, and for a tenant the
//! operator's bars.

use telephone::{Number, Plan};

use crate::{Office, Resolved};

/// Thieves earn by calls to these classes.
const COSTLY: [&str; 4] = ["premium", "satellite", "caribbean", "carrier_selection"];
const HELPLINE: &str = "helpline";

/// See the module.
pub(super) fn inherited(office: &Office<'_>) -> Vec<String> {
    let mut all = vec![HELPLINE.to_owned()];
    all.extend(COSTLY.map(|class| format!("!{class}")));
    if office.tenant.is_some() {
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

#[cfg(test)]
mod tests;

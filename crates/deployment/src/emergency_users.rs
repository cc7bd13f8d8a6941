//! Finds the users of a deployment whose names or extensions are emergency numbers.

use node_config::sections::emergency::{self, CountryNumbers};
use node_config::sections::users::domains::Domains;
use node_stores::users::account_of;

use crate::Outcome;
use crate::install::Installed;

/// A sentence for each such user among these, who come as addresses with their rows.
pub(crate) fn find(users: &[(String, String)], hosts: &[Installed]) -> Vec<String> {
    let Some(config) = crate::proposal::engine(hosts) else { return Vec::new() };
    let numbers = CountryNumbers::of(config);
    let domains = Domains::of(config);
    users
        .iter()
        .filter_map(|(_, row)| account_of(row, &domains).ok())
        .filter_map(|(address, account)| numbers.hidden_by_user(&address, &account))
        .collect()
}

/// Fails if [`find`] finds one of these users.
pub(crate) fn refuse(users: &[(String, String)], hosts: &[Installed]) -> Outcome {
    let hidden = find(users, hosts);
    if hidden.is_empty() {
        return Ok(());
    }
    Err(format!("{}\n  remedy: {}", hidden.join("\n"), emergency::REMEDY))
}

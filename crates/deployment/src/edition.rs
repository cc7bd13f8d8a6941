//! What the key `edition` asks of a deployment beyond its file: that each host knows the edition,
//! and that the users of the directory keep its rules. Each host must know the keys of the file,
//! too.

mod newer_keys;

use node_config::edition::{NEWEST, Rule};
use node_config::sections::emergency::{self, CountryNumbers};
use node_config::sections::users::domains::Domains;
use node_stores::directory::Store;
use node_stores::users::account_of;

use crate::Outcome;
use crate::entries::{Kind as _, Member, State};
use crate::install::Installed;
use crate::proposal::Proposal;

/// Each later release reports this edition or a newer one.
const EDITION_AFTER_0_3: u16 = 2027;

fn edition_of(hosts: &[Installed]) -> Option<u16> {
    hosts.iter().flat_map(|host| host.configs.values()).find_map(|config| config.edition)
}

/// An older host could not read the file, and would miss this change and every later one.
pub(crate) fn refuse_older_hosts(store: &Store, old: &[Installed], new: &[Installed]) -> Outcome {
    let Some(edition) = edition_of(new) else { return Ok(()) };
    if edition_of(old) >= Some(edition) {
        return Ok(());
    }
    let older = older_hosts(store, new.iter().map(|it| it.host.name.as_str()), |state| {
        state.newest_edition >= edition
    })?;
    if older.is_empty() {
        return Ok(());
    }
    Err(format!(
        "these hosts do not run a release that knows `edition = {edition}`: {}\n  remedy: upgrade \
         them and restart their service, or leave the key out until then",
        older.join(", ")
    ))
}

/// A host that lacks a key misses every later change. If the key is one of `[deployment]`, it also
/// reaches neither the other hosts nor the far relay.
pub(crate) fn refuse_newer_keys(store: &Store, old: &Proposal, new: &Proposal) -> Outcome {
    let [old, new] = [old, new].map(|it| toml::from_str(&it.settings.text).unwrap_or_default());
    if newer_keys::first_in(&old).is_none()
        && let Some(key) = newer_keys::first_in(&new)
    {
        refuse_key(store, &new, &key, |state| state.newest_edition >= EDITION_AFTER_0_3)?;
    }
    if newer_keys::first_after_0_4(&old).is_none()
        && let Some(key) = newer_keys::first_after_0_4(&new)
    {
        refuse_key(store, &new, &key, |state| state.knows_keys_after_0_4)?;
    }
    Ok(())
}

fn refuse_key(
    store: &Store,
    file: &serde_json::Value,
    key: &str,
    knows: fn(&State) -> bool,
) -> Outcome {
    let hosts = newer_keys::tables(file, "deployment.hosts");
    let names = hosts.into_iter().filter_map(|host| host["name"].as_str());
    let older = older_hosts(store, names, knows)?;
    if older.is_empty() {
        return Ok(());
    }
    Err(format!(
        "these hosts do not run a release that knows {key}: {}\n  remedy: upgrade them and \
         restart their service, or leave the key out until then",
        older.join(", ")
    ))
}

/// A host that is away counts as it last reported, and one that has not joined does not count.
fn older_hosts<'a>(
    store: &Store,
    names: impl Iterator<Item = &'a str>,
    is_new_enough: impl Fn(&State) -> bool,
) -> Outcome<Vec<&'a str>> {
    let mut older = Vec::new();
    for name in names {
        let state = State::get(store, name)?.unwrap_or_default();
        if Member::get(store, name)?.is_some() && !is_new_enough(&state) {
            older.push(name);
        }
    }
    Ok(older)
}

/// A sentence for each of these users who has an emergency number.
pub(crate) fn hidden_emergency_numbers(
    users: &[(String, String)],
    hosts: &[Installed],
) -> Vec<String> {
    let Some(config) = crate::proposal::engine(hosts) else { return Vec::new() };
    let numbers = CountryNumbers::of(config);
    let domains = Domains::of(config);
    users
        .iter()
        .filter_map(|(_, row)| account_of(row, &domains).ok())
        .filter_map(|(address, account)| numbers.hidden_by_user(&address, &account))
        .collect()
}

/// Fails if the file's edition refuses one of these users, who come as addresses with their rows.
/// Without the edition, it returns a warning for each of them.
pub(crate) fn check_users(users: &[(String, String)], hosts: &[Installed]) -> Outcome<Vec<String>> {
    let Some(config) = crate::proposal::engine(hosts) else { return Ok(Vec::new()) };
    let hidden = hidden_emergency_numbers(users, hosts);
    if config.follows(Rule::EmergencyNumbersAreReserved) && !hidden.is_empty() {
        return Err(format!("{}\n  remedy: {}", hidden.join("\n"), emergency::REMEDY));
    }
    let warning = |what| format!("with `edition = {NEWEST}`, it would be a mistake that {what}");
    Ok(hidden.iter().map(warning).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_older_until_its_service_reports_the_edition() {
        let folder = test_support::scratch::Scratch::new("older-hosts");
        let store = Store::open(folder.path()).unwrap();
        for name in ["new", "old", "silent"] {
            Member::default().put(&store, name).unwrap();
        }
        State { newest_edition: NEWEST, ..State::default() }.put(&store, "new").unwrap();
        store.write(vec![("state/old".into(), Some(r#"{"runs":"1"}"#.into()))]).unwrap();
        let names = ["new", "old", "silent", "invited"].into_iter();
        assert_eq!(
            older_hosts(&store, names, |state| state.newest_edition >= NEWEST).unwrap(),
            ["old", "silent"]
        );
    }

    #[test]
    fn a_key_of_the_hosts_is_refused_while_one_of_them_could_not_read_it() {
        let folder = test_support::scratch::Scratch::new("newer-keys");
        let store = Store::open(folder.path()).unwrap();
        Member::default().put(&store, "a").unwrap();
        let file = |top: &str, at_a: &str| {
            let mut proposal = Proposal::default();
            proposal.settings.text =
                format!("[deployment]\n{top}\nhosts = [{{ name = 'a', {at_a} }}]");
            proposal
        };
        let old = file("drill_every_s = 9", "bgp = { as = 1, router = 'r', router_as = 2 }");
        refuse_newer_keys(&store, &file("", "site = 1"), &old).unwrap();
        let with_move = file("move = 'aws'", "site = 1");
        for (new, key) in [
            (&with_move, "`move`"),
            (&file("", "rtpengine = {}"), "`rtpengine`"),
            (&file("", "bgp.multihop = 2"), "`multihop`"),
        ] {
            let refusal = refuse_newer_keys(&store, &old, new).unwrap_err();
            assert!(refusal.contains(&format!("{key} in [deployment]: a\n")), "{refusal}");
        }
        State { newest_edition: NEWEST, ..State::default() }.put(&store, "a").unwrap();
        refuse_newer_keys(&store, &old, &with_move).unwrap();

        let newest = file("site.2.timers.ringback_ms = 0", "site = 1");
        let refusal = refuse_newer_keys(&store, &with_move, &newest).unwrap_err();
        assert!(refusal.contains("`timers.ringback_ms`: a\n"), "{refusal}");
        State { knows_keys_after_0_4: true, ..State::default() }.put(&store, "a").unwrap();
        refuse_newer_keys(&store, &with_move, &newest).unwrap();
    }
}

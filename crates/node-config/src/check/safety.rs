//! Finds the settings with which a server would be open to strangers, or could not tell its
//! emergency numbers.
//!
//! Each finding is a flaw: `rehome check`, `init` and `apply` refuse it. A process starts all the
//! same, because an upgrade must not leave a server down. It closes what is open, and raises an
//! alarm.

use super::Findings;
use crate::Resolved;

/// What is wrong with a trunk in a file that names no country.
pub const NO_COUNTRY: &str = "a trunk needs the key `country`, without which national emergency \
                              numbers such as 110 or 999, and costly numbers in their national \
                              form, are ordinary numbers";
/// What to do about [`NO_COUNTRY`].
pub const ADD_COUNTRY: &str = "add a line like `country = \"DE\"` at the top of the file";

/// The section through which anybody could make calls, if the file does not say who may call.
/// Admission then refuses every sender that is no peer or trunk.
pub(crate) fn section_open_to_strangers(config: &Resolved) -> Option<&'static str> {
    let is_decided = config.admission.as_ref().is_some_and(|it| it.peers_only.is_some());
    if is_decided || config.users.is_some() {
        return None;
    }
    let sections = [
        ("b2bua", config.b2bua.as_ref().is_some_and(has_next_hop)),
        // An application can dial a trunk or a group of next hops without any route.
        ("trunk", !config.trunk.is_empty()),
        ("next_hops", !config.next_hops.is_empty()),
        // A stranger could register any address as a Contact, and then call it.
        ("registrar", config.registrar.is_some()),
    ];
    sections.into_iter().find_map(|(section, is_open)| is_open.then_some(section))
}

fn has_next_hop(b2bua: &crate::sections::b2bua::B2bua) -> bool {
    b2bua.next_hop.is_some() || !b2bua.routes.is_empty()
}

pub(super) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    if let Some(section) = section_open_to_strangers(config) {
        let what = format!(
            "the file does not say who may call through [{section}], so every sender that is no \
             peer or trunk gets 403"
        );
        let remedy = "add [users], or name the senders in [[peer]] and set \
                      `admission.peers_only = true`; with `admission.peers_only = false`, anybody \
                      who reaches this server may call";
        findings.flaw(&[section], what, remedy);
    }
    if !config.trunk.is_empty() && config.country.is_none() {
        findings.flaw(&["trunk"], NO_COUNTRY.into(), ADD_COUNTRY);
    }
}

#[cfg(test)]
mod tests {
    use crate::fixtures::{node_config, node_text};
    use crate::tests::assert_flaw;

    const TRUNK: &str =
        "admission.peers_only = true\ntrunk = [{ name = 't', domain = 'c.test' }]\n";

    #[test]
    fn a_way_out_without_users_must_say_who_may_call() {
        let route = "b2bua.next_hop = '127.0.8.1:5060'\n";
        assert_flaw(&node_text(route), 3, "does not say who may call");
        for decision in ["true", "false"] {
            let config = node_config(&format!("{route}admission.peers_only = {decision}"));
            assert_eq!(config.flaws, []);
        }
    }

    #[test]
    fn a_trunk_needs_a_country() {
        let route = "b2bua.next_hop = 't'\n";
        assert_flaw(&node_text(&format!("{route}{TRUNK}")), 5, "needs the key `country`");
        assert_eq!(node_config(&format!("{route}{TRUNK}country = 'GB'")).flaws, []);
    }
}

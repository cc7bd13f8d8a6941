//! The conditions that only the services know. The edge reads them, and adds them to its own.

use std::collections::BTreeMap;

use admin_api::{Finding, Level};
use node_config::sections::member::CONDITIONS;
use node_stores::directory::Store;

use crate::entries::{Drilled, Kind as _, Member, State};
use crate::home::Home;
use crate::install::Installed;
use crate::{Outcome, link};

pub(super) fn write(
    home: &Home,
    store: &Store,
    own: &Installed,
    away: &BTreeMap<String, String>,
) -> Outcome {
    let mut all = Vec::new();
    let mut say = |condition: &str, level, title, detail| {
        all.push(Finding { condition: condition.into(), level, site: 0, title, detail });
    };
    for name in own.layout.hosts().map(|host| &host.name) {
        let State { problems, waits, .. } = State::get(store, name)?.unwrap_or_default();
        if let Some(why) = away.get(name).filter(|why| still_holds(store, name, why)) {
            let title = format!("Host {} cannot reach host {name}", own.host.name);
            let detail = format!("The reason: {why}. Changes reach it later, or by a third host.");
            say("HostAway", Level::Warning, title, detail);
        } else if !problems.is_empty() {
            say("HostFails", Level::Alarm, format!("Host {name} has a fault"), problems.join("; "));
        } else if let Some(why) = waits {
            let title = format!("Host {name} has yet to restart for a change");
            say("HostFails", Level::Warning, title, format!("The reason: {why}."));
        }
    }
    let Drilled { failures, .. } = Drilled::get(store, "")?.unwrap_or_default();
    if !failures.is_empty() {
        let detail = format!("{}. This stands until `rehome drill` passes.", failures.join("; "));
        say("DrillFails", Level::Alarm, "The last drill has failed".into(), detail);
    }
    home.write(CONDITIONS, serde_json::json!(all).to_string()).map(drop)
}

/// The reason is that of the last attempt to reach a host, which may have joined since.
fn still_holds(store: &Store, name: &str, why: &str) -> bool {
    why != link::not_joined(name) || !matches!(Member::get(store, name), Ok(Some(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_that_has_just_joined_is_not_said_to_need_an_invitation() {
        let folder = test_support::scratch::Scratch::new("just-joined");
        let (store, absent) = (Store::open(folder.path()).unwrap(), link::not_joined("w"));
        assert!(still_holds(&store, "w", &absent));
        Member { ca: String::new(), token: String::new() }.put(&store, "w").unwrap();
        assert!(!still_holds(&store, "w", &absent));
        assert!(still_holds(&store, "w", "connection refused"));
    }
}

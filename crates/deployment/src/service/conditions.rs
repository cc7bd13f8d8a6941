//! The conditions that only the services know. The edge reads them, and adds them to its own.

use std::collections::BTreeMap;

use admin_api::{Finding, Level};
use node_config::sections::member::CONDITIONS;
use node_stores::directory::Store;

use crate::Outcome;
use crate::entries::{Drilled, Kind as _, State};
use crate::home::Home;
use crate::install::Installed;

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
        if let Some(why) = away.get(name) {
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

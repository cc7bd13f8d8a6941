//! The conditions that only the services know. The edge reads them, and adds them to its own.

use std::collections::BTreeMap;

use admin_api::{DeploymentOverview, Finding, HostOverview, Level};
use node_config::sections::member::{CONDITIONS, HOSTS, LAST_BACKUP};
use node_stores::directory::Store;

use crate::entries::{BackedUp, Crash, Drilled, Kind as _, Member, State};
use crate::home::Home;
use crate::hosting::overview::Overview;
use crate::install::Installed;
use crate::{Outcome, link};

/// So many crashes of a host's programs are an alarm, and fewer are a warning.
const CRASHES_ALARM: u32 = 3;

pub(super) fn write(
    home: &Home,
    store: &Store,
    own: &Installed,
    away: &BTreeMap<String, String>,
) -> Outcome {
    let mut all = Vec::new();
    for name in own.layout.hosts().map(|host| &host.name) {
        let state = State::get(store, name)?.unwrap_or_default();
        let why_away = away.get(name).filter(|why| still_holds(store, name, why));
        all.extend(of_host(&own.host.name, name, why_away, &state));
    }
    all.extend(Overview::all(store, &own.layout)?.iter().filter_map(Overview::finding));
    let drilled = Drilled::get(store, "")?;
    if let Some(Drilled { failures, .. }) = &drilled
        && !failures.is_empty()
    {
        all.push(Finding {
            condition: "DrillFails".into(),
            level: Level::Alarm,
            title: "The last drill has failed".into(),
            detail: format!("{}. This stands until `rehome drill` passes.", failures.join("; ")),
            ..Finding::default()
        });
    }
    let deployment = DeploymentOverview {
        seen_from: own.host.name.clone(),
        address: own.layout.address.clone(),
        drilled_at_s: drilled.map(|it| it.at_s),
        hosts: hosts(store, own)?,
        faults: Vec::new(),
    };
    if let Some(BackedUp { at_s }) = BackedUp::get(store, "")? {
        home.write(LAST_BACKUP, at_s.to_string())?;
    }
    home.write(HOSTS, serde_json::json!(deployment).to_string())?;
    home.write(CONDITIONS, serde_json::json!(all).to_string()).map(drop)
}

fn of_host(own: &str, name: &str, why_away: Option<&String>, state: &State) -> Vec<Finding> {
    let finding = |condition: &str, level, title, detail| Finding {
        condition: condition.into(),
        level,
        site: 0,
        host: Some(name.into()),
        title,
        detail,
    };
    if let Some(why) = why_away {
        let title = format!("Host {own} cannot reach host {name}");
        let detail = format!("The reason: {why}. Changes reach it later, or by a third host.");
        return vec![finding("HostAway", Level::Warning, title, detail)];
    }
    let mut all = Vec::new();
    if !state.problems.is_empty() {
        let title = format!("Host {name} has a fault");
        all.push(finding("HostFails", Level::Alarm, title, state.problems.join("; ")));
    } else if let Some(why) = &state.waits {
        let title = format!("Host {name} has yet to restart for a change");
        all.push(finding("HostFails", Level::Warning, title, format!("The reason: {why}.")));
    }
    if !state.crashes.is_empty() {
        let count: u32 = state.crashes.iter().map(|crash| crash.count).sum();
        let level = if count >= CRASHES_ALARM { Level::Alarm } else { Level::Warning };
        let each: Vec<_> = state.crashes.iter().map(told).collect();
        let title = format!("Host {name} has had to restart a program");
        all.push(finding("Crashes", level, title, each.join(" ")));
    }
    all
}

fn told(Crash { program, count, cause }: &Crash) -> String {
    match count {
        1 => format!("`{program}` {cause}."),
        _ => format!("`{program}` has failed {count} times. The last time, it {cause}."),
    }
}

/// What the file and the directory say of the hosts. The edge adds how they do.
fn hosts(store: &Store, Installed { layout, .. }: &Installed) -> Outcome<Vec<HostOverview>> {
    let members = Member::all(store)?;
    let all = layout.hosts().map(|host| HostOverview {
        name: host.name.clone(),
        site: host.site,
        address: layout.ip_here(&host.address).to_string(),
        edge: (layout.has_edge(host) && layout.address.is_none())
            .then(|| layout.edge_id(host).to_string()),
        public: layout.has_edge(host).then(|| host.public().into()),
        has_further_relay: layout.has_further_relay(host),
        only_media: host.is_only_for_media(),
        has_joined: members.contains_key(&host.name),
        ..HostOverview::default()
    });
    Ok(all.collect())
}

/// The reason is that of the last attempt to reach a host, which may have joined since.
fn still_holds(store: &Store, name: &str, why: &str) -> bool {
    why != link::not_joined(name) || !matches!(Member::get(store, name), Ok(Some(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crashes_are_told_while_the_program_runs_again_and_the_third_is_an_alarm() {
        for (count, level) in [(1, Level::Warning), (2, Level::Warning), (3, Level::Alarm)] {
            let crash = Crash { program: "site".into(), count, cause: "has hung".into() };
            let found =
                of_host("b", "a", None, &State { crashes: vec![crash], ..State::default() });
            let found: Vec<_> = found.iter().map(|it| (it.condition.as_str(), it.level)).collect();
            assert_eq!(found, [("Crashes", level)]);
        }
    }

    #[test]
    fn a_host_that_has_just_joined_is_not_said_to_need_an_invitation() {
        let folder = test_support::scratch::Scratch::new("just-joined");
        let (store, absent) = (Store::open(folder.path()).unwrap(), link::not_joined("w"));
        assert!(still_holds(&store, "w", &absent));
        Member::default().put(&store, "w").unwrap();
        assert!(!still_holds(&store, "w", &absent));
        assert!(still_holds(&store, "w", "connection refused"));
    }
}

//! The defaults by which an edition bounds the cost of calls: the longest call, and the numbers
//! that applications may choose. Both hold only where there are users.

use std::collections::BTreeMap;

use super::applications::Entry;
use super::edition::{Change, Rule};
use crate::Resolved;

/// Four hours outlast any meeting, and end a forgotten call before the night is over.
const CALL_MAX_S: u32 = 14_400;

/// After how many seconds an answered call is ended; 0 for never.
pub(crate) fn call_max_s(config: &Resolved) -> u32 {
    let is_bounded = config.users.is_some() && config.follows(Rule::LongestCall);
    config.timers.call_max_s.unwrap_or(if is_bounded { CALL_MAX_S } else { 0 })
}

/// What [`call::Setting::dial_of_applications`] is.
pub(crate) fn dial_of_applications(config: &Resolved) -> BTreeMap<String, Vec<String>> {
    let are_all_barred = config.users.is_some() && config.follows(Rule::ApplicationsAreBarred);
    let mut all = BTreeMap::new();
    for entry in dialling(config).filter(|entry| are_all_barred || entry.common.dial.is_some()) {
        all.insert(entry.name.clone(), entry.common.dial.clone().unwrap_or_default());
    }
    if are_all_barred {
        // Somebody with that right has written the office's targets, so only the bars hold.
        all.insert(interface::identity::OFFICE.into(), vec!["*".into()]);
    }
    all
}

/// Keeps the menus, groups, queues and numbers of an office from its withdrawn destinations.
pub(crate) fn bar_withdrawn(office: &crate::Office<'_>, lists: &mut BTreeMap<String, Vec<String>>) {
    for number in &office.withdrawn {
        let dial = lists.entry(interface::identity::OFFICE.into()).or_insert(vec!["*".into()]);
        dial.push(format!("!{number}"));
    }
}

/// A servlet takes the place of the routes, so it is not among these.
fn dialling(config: &Resolved) -> impl Iterator<Item = &Entry> {
    config.installed.0.iter().filter(|entry| entry.kind.deployed().is_some())
}

pub(crate) fn changes_for_longest_call(config: &Resolved) -> Vec<Change> {
    if config.users.is_none() || config.timers.call_max_s.is_some() {
        return Vec::new();
    }
    let what = "a call would end four hours after its answer; `timers.call_max_s` decides that too";
    vec![Change { key: "timers".into(), what: what.into() }]
}

pub(crate) fn changes_for_applications(config: &Resolved) -> Vec<Change> {
    if config.users.is_none() {
        return Vec::new();
    }
    let change = |Entry { name, .. }: &Entry| Change {
        key: format!("application.{name}"),
        what: format!(
            "`{name}` could choose only the outside numbers that every user may dial; \
             `dial` in its section allows more"
        ),
    };
    dialling(config).filter(|entry| entry.common.dial.is_none()).map(change).collect()
}

#[cfg(test)]
mod tests;

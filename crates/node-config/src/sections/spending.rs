//! The defaults that bound the cost of calls: the longest call, and the numbers
//! that applications may choose. Both hold only where there are users.

use std::collections::BTreeMap;

use super::applications::Entry;
use crate::Resolved;

/// Four hours outlast any meeting, and end a forgotten call before the night is over.
const CALL_MAX_S: u32 = 14_400;

/// After how many seconds an answered call is ended; 0 for never.
pub(crate) fn call_max_s(config: &Resolved) -> u32 {
    config.timers.call_max_s.unwrap_or(if config.users.is_some() { CALL_MAX_S } else { 0 })
}

/// What [`call::Setting::dial_of_applications`] is.
pub(crate) fn dial_of_applications(config: &Resolved) -> BTreeMap<String, Vec<String>> {
    let are_all_barred = config.users.is_some();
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

#[cfg(test)]
mod tests;

//! Next hops, in the types of the admin API.

use std::collections::BTreeMap;

use admin_api::{HopState, NextHop};
use engine::next_hops::{Seen, Standing};
use vocab::Instant;

use super::ms;
use crate::net::resolver::Names;
use crate::roles::site::engine_runner::EngineCore;

/// Every next hop that stands in a group or in a list.
pub(super) fn of(hops: &[Seen], now: Instant) -> Vec<NextHop> {
    hops.iter().map(|seen| one(seen.clone(), now)).collect()
}

fn one(seen: Seen, now: Instant) -> NextHop {
    let state = match (seen.address, seen.standing.map(|(standing, _)| standing)) {
        (None, _) => HopState::NotFound,
        (Some(_), None) => HopState::Unwatched,
        (Some(_), Some(Standing::Unknown)) => HopState::Unknown,
        (Some(_), Some(Standing::Alive)) => HopState::Alive,
        (Some(_), Some(Standing::Unwilling)) => HopState::Unwilling,
        (Some(_), Some(Standing::Silent)) => HopState::Silent,
    };
    let address = seen.address.map(|address| match seen.transport.is_stream() {
        true => format!("{address};transport={}", seen.transport),
        false => address.to_string(),
    });
    let for_ms = seen.standing.map_or(0, |(_, since)| ms(now.since(since)));
    NextHop { group: seen.group, hop: seen.hop, address, state, for_ms }
}

pub(super) fn counters(core: &EngineCore, names: &Names, map: &mut BTreeMap<String, u64>) {
    let counts = core.stats().next_hops;
    map.insert("hops_went_on".into(), counts.went_on);
    map.insert("hops_refused".into(), counts.refused);
    // A released metric. No address is forgotten, because its transaction stores it.
    map.insert("hops_forgotten".into(), 0);
    map.insert("names_dropped".into(), counts.names_dropped);
    map.insert("names_truncated".into(), counts.names_truncated + names.truncated());
    map.insert("hops_unreachable".into(), counts.unreachable);
}

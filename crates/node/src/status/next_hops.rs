//! Next hops, in the types of the admin API.

use std::collections::BTreeMap;

use admin_api::{HopState, NextHop};
use vocab::Instant;

use super::ms;
use crate::hops::{Hops, Seen, Standing};
use crate::site::EngineShell;

/// Every next hop that stands in a group or in a list.
pub(super) fn of(hops: &Hops, now: Instant) -> Vec<NextHop> {
    hops.picture(now).into_iter().map(one).collect()
}

fn one(seen: Seen) -> NextHop {
    let state = match (seen.address, seen.standing) {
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
    NextHop { group: seen.group, hop: seen.hop, address, state, for_ms: ms(seen.since) }
}

pub(super) fn counters(shell: &EngineShell, map: &mut BTreeMap<String, u64>) {
    let counts = shell.hops.counts;
    map.insert("hops_went_on".into(), counts.went_on);
    map.insert("hops_refused".into(), counts.refused);
    map.insert("hops_forgotten".into(), counts.forgotten);
    map.insert("hops_unreachable".into(), shell.unreachable);
}

//! The gaps that a restore and a replaced host leave in the bills.

use admin_api::Gap;
use node_base::clock::wall_time;
use node_stores::directory::{Loser, Store};

use crate::Outcome;

/// Notes that all since a backup is lost. `made_at_s` is 0 for an export, which has no bills.
pub(crate) fn note_restore(store: &Store, made_at_s: u64) -> Outcome {
    let gap = Gap {
        from_ms: made_at_s * 1_000,
        to_ms: wall_time().0,
        lacks_events: true,
        lacks_cdrs: true,
        why: "Rehome was restored from a backup".into(),
    };
    store.note_gap(Loser::AllSites, &gap)
}

/// Notes that a site has a new disk. It fetches the events of the past, but not the CDRs.
pub(crate) fn note_new_disk(store: &Store, site: u16) -> Outcome {
    let why = format!("site {site} has got a new disk");
    let gap = Gap { to_ms: wall_time().0, lacks_cdrs: true, why, ..Gap::default() };
    store.note_gap(Loser::Site(site), &gap)
}

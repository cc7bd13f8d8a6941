//! The gaps that a restore and a replaced host leave in the bills.

use std::collections::BTreeSet;

use admin_api::Gap;
use node_base::clock::wall_time;
use node_stores::directory::{Loser, Store};

use crate::Outcome;
use crate::archive::Head;

/// Notes what the machine that takes a backup lacks. An export has no `head`, and no bills.
pub(crate) fn note_restore(store: &Store, head: Option<&Head>, sites: &BTreeSet<u16>) -> Outcome {
    let mut from_ms = head.map_or(0, Head::complete_until_ms);
    for site in sites {
        if head.is_some_and(|head| head.lacks_host && head.places.site != *site) {
            from_ms = from_ms.min(store.unshared_since_ms(*site)?.unwrap_or(u64::MAX));
        }
        store.note_unshared(*site, None)?;
    }
    if head.is_some_and(|head| !head.lacks_host) {
        store.settle_gaps(sites)?;
    }
    if from_ms > wall_time().0 {
        return note_loss(store, 0, "Rehome was restored from a backup with a wrong date".into());
    }
    note_loss(store, from_ms, "Rehome was restored from a backup".into())
}

/// Notes that a site has a new disk. It fetches the events of the past, but not the CDRs.
pub(crate) fn note_new_disk(store: &Store, site: u16) -> Outcome {
    if let Some(from_ms) = store.unshared_since_ms(site)? {
        note_loss(store, from_ms, format!("site {site} has lost a disk while it was alone"))?;
        store.note_unshared(site, None)?;
    }
    let why = format!("site {site} has got a new disk");
    let gap = Gap { to_ms: wall_time().0, lacks_cdrs: true, why, ..Gap::default() };
    store.note_gap(Loser::Site(site), &gap)
}

/// Notes that no site has the calls from then until now.
fn note_loss(store: &Store, from_ms: u64, why: String) -> Outcome {
    let gap = Gap { from_ms, to_ms: wall_time().0, lacks_events: true, lacks_cdrs: true, why };
    store.note_gap(Loser::AllSites, &gap)
}

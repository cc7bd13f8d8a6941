//! Publishes the lamps of switches, and turns off the switches whose time is over.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use applications::switch::lamps::Lamps;
use node_base::clock::wall_time;
use node_config::offices::Roster;
use tokio::task::JoinSet;

use crate::admin::{Owner, resources};
use crate::offices::Keeper;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Lamps that are on their way at once. With [`LOOK_EVERY`], this also bounds their pace.
const IN_FLIGHT_MAX: usize = 32;
/// A switch that could not be turned off is tried again after this time.
const AGAIN_AFTER_MS: u64 = 5_000;
/// A host that was away first hears whether another one has given a switch more time.
const CATCHES_UP_MS: u64 = 5_000;

pub(super) async fn run(roster: Roster, keeper: Keeper, owner: Owner) {
    let began = Instant::now();
    let mut lamps = Lamps::default();
    let mut ends = BTreeMap::new();
    let mut in_flight = JoinSet::new();
    loop {
        node_base::beat::next(LOOK_EVERY).await;
        let now_ms = began.elapsed().as_millis() as u64;
        for (tenant, duties) in roster.take_duties() {
            lamps.set(now_ms, &tenant, duties.panel);
            ends.remove(&tenant);
            ends.extend(duties.until_ms.map(|until_ms| (tenant, until_ms)));
            // This may run on the thread that carries SIP.
            tokio::task::yield_now().await;
        }
        while in_flight.try_join_next().is_some() {}
        while in_flight.len() < IN_FLIGHT_MAX
            && let Some((resource, change)) = lamps.poll(now_ms)
        {
            let change = serde_json::from_value(change).expect("a lamp is a part of a resource");
            let owner = owner.clone();
            // A lamp that cannot be set now has its next turn already.
            in_flight.spawn(async move { drop(resources::store(&owner, &resource, change).await) });
        }
        if now_ms >= CATCHES_UP_MS {
            expire(&mut ends, &keeper).await;
        }
    }
}

/// `ends` has the time at which each office has a switch to turn off.
async fn expire(ends: &mut BTreeMap<String, u64>, keeper: &Keeper) {
    let now_ms = wall_time().0;
    for (tenant, until_ms) in ends {
        if *until_ms > now_ms {
            continue;
        }
        *until_ms = now_ms + AGAIN_AFTER_MS;
        let own = tenant.clone();
        if let Ok(Err(why)) =
            keeper.within(tenant, move |it| it.expire_switches(&own, now_ms)).await
        {
            let why = node_base::log::redaction::text(&why.to_string());
            tracing::warn!(why, "a switch stays on beyond its time");
        }
    }
}

//! A coordination store that does not answer stops changes of views, never calls.
//!
//! This is checked in runs in which nothing else fails: no put waits for longer than the timeout of
//! a request to the store, and replicas that missed a new view learn it from the others. Source:
//! decision 6, "a store that is away silences nobody".

use std::time::Duration;

use super::Violation;
use crate::world::World;

/// An answer of the store that does not come, and late news, with room.
const STORED_WITHIN: Duration = Duration::from_secs(5);

pub(super) fn check(world: &World) -> Result<(), Violation> {
    if !world.only_store_fails {
        return Ok(());
    }
    match world.watch.oldest_put() {
        Some((engine, key, since)) if world.now.since(since) > STORED_WITHIN => Err(Violation {
            invariant: "store_stops_no_call",
            seen: format!("e{engine}'s put of {key} waits since {since:?}"),
        }),
        Some(_) | None => Ok(()),
    }
}

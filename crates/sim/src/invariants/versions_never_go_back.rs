//! The stamps that a primary stores for a call only rise.
//!
//! A follower may hold a put that the primary refused, until a comparison mends it; a primary may
//! not. Source: glossary, "stamp".

use super::Violation;
use crate::world::World;

pub(super) fn check(world: &World) -> Result<(), Violation> {
    match world.watch.went_back.first() {
        None => Ok(()),
        Some((at, replica, key, before, after)) => Err(Violation {
            invariant: "versions_never_go_back",
            seen: format!("r{replica}, {key} at {at:?}: {after:?} was stored after {before:?}"),
        }),
    }
}

//! A primary gives a call to one engine at a time.
//!
//! The check watches the replica's links for a second grant while the first holder has not
//! unlocked, lost its link or let its lease expire. Where a site has one replica, it also looks for
//! a put that was stored under a lower token than the newest granted one. With several replicas, a
//! replica may hold such a put already, from a comparison with the others. `acknowledged_is_held`
//! checks that no two puts from the same record are both acknowledged, whoever granted the locks.
//! Source: glossary, "lock".

use super::Violation;
use crate::world::World;

pub(super) fn check(world: &World) -> Result<(), Violation> {
    if let Some((at, replica, key, one, other)) = world.watch.holders.two.first() {
        return Err(Violation {
            invariant: "one_holder",
            seen: format!("r{replica} gave {key} to engine {other} at {at:?}; {one} held it"),
        });
    }
    let old = world.watch.old_token_stored.first();
    match old.filter(|_| world.sizes.has_fixed_views()) {
        None => Ok(()),
        Some((at, replica, key)) => Err(Violation {
            invariant: "one_holder",
            seen: format!("r{replica} stored a put of {key} under an old token at {at:?}"),
        }),
    }
}

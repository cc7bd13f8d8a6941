//! No acknowledged put is lost while a complete member lives.
//!
//! This is checked twice. At the links: every put that all replicas of one view stored was made,
//! directly or not, from the put that was acknowledged before it. In the replicas: every complete
//! member of the newest view holds that put, or a newer one. Source: decision 5.

use super::Violation;
use crate::world::World;

const NAME: &str = "acknowledged_is_held";

pub(super) fn check(world: &World) -> Result<(), Violation> {
    if let Some((at, key, old, new)) = world.watch.passed_over.first() {
        return Err(Violation {
            invariant: NAME,
            seen: format!("{key} at {at:?}: {new:?} was acknowledged, not made from {old:?}"),
        });
    }
    match world.survey.lacking.first() {
        None => Ok(()),
        Some((at, replica, key, stamp)) => Err(Violation {
            invariant: NAME,
            seen: format!("r{replica} lacks {stamp:?} of {key} at {at:?}"),
        }),
    }
}

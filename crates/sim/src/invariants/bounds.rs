//! The numbers of turns, locks and handed calls stay within their bounds.
//!
//! Source: `docs/operating/limits.md`. A call has at most one turn in an engine, and one lock in a
//! replica.

use super::Violation;
use crate::world::World;

pub(super) fn check(world: &World) -> Result<(), Violation> {
    match world.survey.over_bound.first() {
        None => Ok(()),
        Some((at, seen)) => {
            Err(Violation { invariant: "bounds", seen: format!("{seen} at {at:?}") })
        }
    }
}

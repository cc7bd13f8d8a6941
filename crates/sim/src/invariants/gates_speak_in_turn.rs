//! An engine that has heeded one gatekeeper never heeds one that was deposed before it.
//!
//! A deposed gatekeeper may go on speaking, because it has not heard of its successor. What it says
//! of other sites, and of whether this one serves, would replace what is true.

use vocab::ViewNumber;

use super::Violation;
use crate::world::World;

pub(super) fn check(world: &World) -> Result<(), Violation> {
    match world.watch.deposed_heeded.first() {
        None => Ok(()),
        Some((at, engine, ViewNumber(old), ViewNumber(new))) => Err(Violation {
            invariant: "gates_speak_in_turn",
            seen: format!("e{engine} heeded the gate of view {old} after that of {new} at {at:?}"),
        }),
    }
}

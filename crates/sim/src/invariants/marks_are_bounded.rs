//! While the other site is away, a site never has more marks than calls.
//!
//! There is one mark for each call, however often the call changes. Source: glossary, "mark".

use super::Violation;
use crate::world::World;

pub(super) fn check(world: &World) -> Result<(), Violation> {
    match world.survey.sites.marks_over_calls.first() {
        None => Ok(()),
        Some((at, site, marks, calls)) => Err(Violation {
            invariant: "marks_are_bounded",
            seen: format!("{marks} marks of {calls} calls at site {site}, at {at:?}"),
        }),
    }
}

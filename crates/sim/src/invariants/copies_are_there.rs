//! A call that its home believes to have crossed is at the other site, or a sweep makes it cross
//! again in time.
//!
//! The faults include copies that are lost unnoticed. Source: decision 13.

use super::Violation;
use crate::world::World;

/// Pauses between two sweeps within which a call has a copy again: one, the age at which a call is
/// spoken of, and a batch, with room for questions that were lost.
const SWEEPS: u32 = 5;

pub(super) fn check(world: &World) -> Result<(), Violation> {
    let mut missing = world.survey.sites.missing_since.iter();
    let repaired_within = world.sizes.sweep_every * SWEEPS;
    match missing.find(|(_, since)| world.now.since(**since) > repaired_within) {
        None => Ok(()),
        Some(((site, key), since)) => Err(Violation {
            invariant: "copies_are_there",
            seen: format!("{key} of site {site} has had no copy since {since:?}"),
        }),
    }
}

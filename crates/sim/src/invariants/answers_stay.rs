//! A response that is sent again has the same bytes, whichever engine repeats it, also after a
//! refused put or a lost lock.
//!
//! Source: RFC 3261 §17.2.1, "the most recent provisional response that was received from the TU
//! MUST be passed to the transport layer for retransmission", and the same of final ones.
//!
//! A site that takes a ringing call over makes a new 200 from the callee's: the lost site's answer
//! did not cross, and the version of the session description goes up (`call::step::activate`). So
//! only responses from before the first loss of a site are compared.

use vocab::Instant;

use super::Violation;
use crate::agent::Agent;
use crate::world::World;

pub(super) fn check(world: &World) -> Result<(), Violation> {
    if world.wan.cuts > 0 {
        return Ok(());
    }
    let lost_at = world.homes.lost_at.iter().map(|(at, _)| *at).min();
    world.outside.agents.values().try_for_each(|agent| contradicts(agent, lost_at))
}

/// Whether the agent heard an answer again in other messages, before a site was lost.
fn contradicts(agent: &Agent, lost_at: Option<Instant>) -> Result<(), Violation> {
    match &agent.contradicted {
        Some((at, answer)) if lost_at.is_none_or(|lost_at| *at < lost_at) => Err(Violation {
            invariant: "answers_stay",
            seen: format!("{}: at {at:?} another {answer}", agent.name),
        }),
        Some(_) | None => Ok(()),
    }
}

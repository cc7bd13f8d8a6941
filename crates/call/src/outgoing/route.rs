//! What a leg keeps of the route that has chosen its next hop.

use crate::message::destination::Destination;
use crate::message::routing::Outgoing;
use crate::setting::media::Profile;
use crate::stepper::{Routed, Stepper};

/// Notes that a new leg leads to a next hop, if it does. Returns the place of its route.
pub(super) fn note(step: &mut Stepper<'_>, leg: u16) -> Option<usize> {
    let Routed { route } = step.routed.take()?;
    if step.env.setting.rules.is_some() {
        step.call.crossing.leg_mut(leg)?.is_routed = true;
    }
    route
}

/// The route whose media options a first INVITE gets. Where an application has named the next hop
/// itself, that is a route to the same one, and an encrypted one before the others.
pub(super) fn of_media(
    step: &Stepper<'_>,
    chosen: Option<usize>,
    outgoing: &Outgoing,
) -> Option<usize> {
    let routes = &step.env.setting.media.as_ref()?.routes;
    let to = match outgoing.to.clone() {
        Destination::Peer(peer) => peer.addr.into(),
        Destination::Host { name, port, .. } => Destination::host(name, port),
    };
    let leads_there = |place: &usize| routes.get(*place).is_some_and(|route| route.to == to);
    let is_plain = |place: &usize| routes[*place].profile.is_none_or(|it| it == Profile::Rtp);
    let strictest = || (0..routes.len()).filter(leads_there).min_by_key(is_plain);
    chosen.filter(leads_there).or_else(strictest)
}

//! What a leg keeps of the route that has chosen its next hop.

use crate::message::destination::Destination;
use crate::message::routing::Outgoing;
use crate::setting::Setting;
use crate::setting::media::Profile;
use crate::state::crossing::Crossing;
use crate::stepper::Stepper;

/// Notes for the policy stage that a route has named the next hop of a new leg.
pub(super) fn note(crossing: &mut Crossing, leg: u16, setting: &Setting) {
    if setting.rules.is_some()
        && let Some(leg) = crossing.leg_mut(leg)
    {
        leg.is_routed = true;
    }
}

/// The route whose media options a first INVITE gets. Where an application has named the next hop
/// itself, that is a route to the same one, and an encrypted one before the others.
pub(super) fn of_media(
    step: &Stepper<'_>,
    leg: u16,
    chosen: Option<usize>,
    outgoing: &Outgoing,
) -> Option<usize> {
    let routes = &step.env.setting.media.as_ref()?.routes;
    if let Some(of_list) = step.call.crossing.leg(leg).and_then(|leg| leg.walk.as_ref()?.route) {
        return usize::try_from(of_list).ok();
    }
    let to = match outgoing.to.clone() {
        Destination::Peer(peer) => peer.addr.into(),
        Destination::Host { name, port, .. } => Destination::host(name, port),
    };
    let leads_there = |place: &usize| routes.get(*place).is_some_and(|route| route.to == to);
    let is_plain = |place: &usize| routes[*place].profile.is_none_or(|it| it == Profile::Rtp);
    let strictest = || (0..routes.len()).filter(leads_there).min_by_key(is_plain);
    chosen.filter(leads_there).or_else(strictest)
}

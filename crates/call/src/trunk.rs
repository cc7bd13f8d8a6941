//! Trunks: accounts with carriers (decision 30).
//!
//! A leg belongs to a trunk if a route or an application has sent it there by name, or if its
//! caller was admitted as that trunk. `caller` writes the number that the carrier is shown, `login`
//! answers its challenges, and `registration` is the record that keeps it registered.
//!
//! Deliberately absent: proxied requests, whose CSeq is not ours to raise.

mod caller;
pub(crate) mod login;
pub(crate) mod registration;
pub(crate) mod state;

use interface::identity::Identity;
use sip_message::{HeaderName, Method, Request};

use crate::compose::{Outgoing, destination};
pub use crate::setting::trunk::{CallerProfile, Carrier, Proof, Register, Trunk};
use crate::step::Stepper;
use crate::{Destination, Setting, reliable};
use caller::Claim;
pub use registration::{Standing, inquiry};
use state::Login;

/// What the records of registrations are named and counted by. No application can have this name.
pub const APPLICATION: &str = "rehome.trunk";

fn named<'a>(setting: &'a Setting, name: &[u8]) -> Option<&'a Trunk> {
    setting.trunks.iter().find(|trunk| trunk.name.as_bytes() == name)
}

/// The trunk that a destination names.
pub(crate) fn at<'a>(setting: &'a Setting, to: &Destination) -> Option<&'a Trunk> {
    match to {
        Destination::Host { name, .. } => named(setting, name),
        Destination::Peer(_) => None,
    }
}

/// The trunk that a first request was routed to. A URI whose host is the name of a trunk does not
/// count: a phone could register it as its Contact, and have any number called at our cost.
fn routed<'a>(setting: &'a Setting, outgoing: &Outgoing) -> Option<&'a Trunk> {
    let trunk = at(setting, &outgoing.to)?;
    let routes = outgoing.request.headers.route().ok()?;
    let hop = routes.first().map_or(&outgoing.request.uri, |route| &route.uri);
    destination(hop).is_none_or(|named| at(setting, &named).is_none()).then_some(trunk)
}

/// The name of the trunk that a first request came from; empty for any other caller.
pub(crate) fn of_caller(setting: &Setting, request: &Request) -> String {
    if setting.trunks.is_empty() {
        return String::new();
    }
    let peer = Identity::of(&request.headers).and_then(|identity| identity.peer);
    peer.filter(|peer| named(setting, peer.as_bytes()).is_some()).unwrap_or_default()
}

/// Prepares a request that is about to leave on a leg. Returns what its transaction needs to answer
/// challenges, if it may.
pub(crate) fn prepare(
    step: &mut Stepper<'_>,
    leg: u16,
    outgoing: &mut Outgoing,
    is_in_dialog: bool,
) -> Option<Box<Login>> {
    if step.setting.trunks.is_empty() || outgoing.request.method == Method::Cancel {
        return None;
    }
    let claim = match is_in_dialog || !step.setting.has_users() {
        true => Claim::Checked,
        false => Claim::in_from(&step.call.crossing, &outgoing.request),
    };
    let Some(leg) = step.call.crossing.leg_mut(leg) else {
        // It ends a dialog that nobody wanted, which a carrier would go on billing.
        return (outgoing.request.method == Method::Bye).then(Box::default);
    };
    if leg.trunk.is_empty() && !is_in_dialog {
        let Some(trunk) = routed(step.setting, outgoing) else {
            // The dialog that it replaces may be a trunk's.
            let is_aimed = step.aimed_at.as_ref() == Some(&outgoing.to);
            return is_aimed.then(Box::default);
        };
        leg.trunk.clone_from(&trunk.name);
        caller::present(trunk, claim, leg, &mut outgoing.request);
        if trunk.has_password {
            offer_prack(step.setting, &mut outgoing.request);
        }
    }
    let trunk = named(step.setting, leg.trunk.as_bytes()).filter(|trunk| trunk.has_password)?;
    leg.is_challenging = false;
    Some(Login::to(&trunk.name))
}

/// Spares the 421 of a carrier that wants PRACK: we have the password that it may ask for then.
fn offer_prack(setting: &Setting, request: &mut Request) {
    if request.method == Method::Invite
        && !request.body.is_empty()
        && reliable::is_spoken(setting)
        && !request.headers.has_option_tag(&HeaderName::Supported, "100rel")
    {
        reliable::name_in(&mut request.headers, HeaderName::Supported);
    }
}

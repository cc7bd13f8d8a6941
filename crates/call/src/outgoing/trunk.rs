//! The stage for a request to a trunk: whose it is, and its credentials (decision 30).
//!
//! A leg belongs to a trunk if a route or an application has sent it there by name, or if its
//! caller was admitted as that trunk.
//!
//! Deliberately absent: proxied requests, whose CSeq is not ours to raise.

use std::sync::Arc;

use interface::identity::Identity;
use sip_message::{HeaderName, Method, Request};

use super::caller_id::{self, Claim};
use crate::message::destination::Destination;
use crate::message::routing::{Outgoing, destination};
use crate::setting::Setting;
use crate::setting::rel100::name_in;
use crate::setting::trunk::Trunk;
use crate::state::crossing::Crossing;
use crate::state::trunk::Login;
use crate::stepper::Stepper;

pub(crate) fn named(setting: &Setting, name: &[u8]) -> Option<Arc<Trunk>> {
    if name.is_empty() {
        return None;
    }
    setting.trunks.named(str::from_utf8(name).ok()?)
}

/// The trunk that a destination names.
pub(crate) fn at(setting: &Setting, to: &Destination) -> Option<Arc<Trunk>> {
    match to {
        Destination::Host { name, .. } => named(setting, name),
        Destination::Peer(_) => None,
    }
}

/// The trunk that a first request was routed to. A URI whose host is the name of a trunk does not
/// count: a phone could register it as its Contact, and have any number called at our cost.
fn routed(setting: &Setting, outgoing: &Outgoing) -> Option<Arc<Trunk>> {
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
    crossing: &mut Crossing,
    leg: u16,
    outgoing: &mut Outgoing,
    is_in_dialog: bool,
    aimed_at: Option<&Destination>,
    setting: &Setting,
) -> Option<Box<Login>> {
    if setting.trunks.is_empty() || outgoing.request.method == Method::Cancel {
        return None;
    }
    let claim = match is_in_dialog || !setting.has_users() {
        true => Claim::Checked,
        false => Claim::in_from(crossing, &outgoing.request),
    };
    if setting.accounts
        && !is_in_dialog
        && let Some(trunk) = routed(setting, outgoing)
    {
        for cdr in crossing.legs.iter_mut().filter_map(|leg| leg.cdr.as_mut()) {
            cdr.trunk.clone_from(&trunk.name);
        }
    }
    let Some(leg) = crossing.leg_mut(leg) else {
        // It ends a dialog that nobody wanted, which a carrier would go on billing.
        return (outgoing.request.method == Method::Bye).then(Box::default);
    };
    if leg.trunk.is_empty() && !is_in_dialog {
        let Some(trunk) = routed(setting, outgoing) else {
            // The dialog that it replaces may be a trunk's.
            let is_aimed = aimed_at == Some(&outgoing.to);
            return is_aimed.then(Box::default);
        };
        leg.trunk.clone_from(&trunk.name);
        caller_id::present(&trunk, claim, leg, &mut outgoing.request, setting.rules.as_deref());
        if trunk.has_password {
            offer_prack(&mut outgoing.request);
        }
    }
    let trunk = named(setting, leg.trunk.as_bytes()).filter(|trunk| trunk.has_password)?;
    leg.is_challenging = false;
    Some(Login::to(&trunk.name))
}

/// Spares the 421 of a carrier that wants PRACK: we have the password that it may ask for then.
fn offer_prack(request: &mut Request) {
    if request.method == Method::Invite
        && !request.body.is_empty()
        && !request.headers.has_option_tag(&HeaderName::Supported, "100rel")
    {
        name_in(&mut request.headers, HeaderName::Supported);
    }
}

/// Whoever gets credentials can try passwords against them, so only the carrier does.
pub(crate) fn leads_to(trunk: &Trunk, to: &Destination) -> bool {
    matches!(to, Destination::Peer(peer) if trunk.carrier.is_at(peer.addr))
}

pub(crate) fn write_credentials(login: &Login, request: &mut Request) {
    request.headers.remove(&HeaderName::Authorization);
    request.headers.remove(&HeaderName::ProxyAuthorization);
    for answer in &login.answers {
        let name = match answer.is_of_proxy {
            true => HeaderName::ProxyAuthorization,
            false => HeaderName::Authorization,
        };
        request.headers.push(name, answer.credentials.clone());
    }
}

/// §13.2.2.4: "The ACK MUST contain the same credentials as the INVITE."
pub(crate) fn sign_ack(step: &Stepper<'_>, invite: usize, ack: &mut Outgoing) {
    if let Some(login) = &step.call.local.client_txs[invite].login
        && named(step.env.setting, login.trunk.as_bytes()).is_some_and(|it| leads_to(&it, &ack.to))
    {
        write_credentials(login, &mut ack.request);
    }
}

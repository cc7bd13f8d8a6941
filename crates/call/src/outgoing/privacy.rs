//! The stage that keeps one party's number from another (RFC 3323 §5, RFC 3325 §7).
//!
//! There are two reasons to do so: the party withholds its number, by the rule of
//! [`interface::privacy`], or an application has dialled with a `caller_id` of its own.
//! Deliberately absent: bodies, and the From of a proxied request, which is not ours to change.

use interface::privacy::{Privacy, names_sender};
use sip_message::{HeaderName, Headers, Method};
use vocab::HAIRPIN;

use super::party::Party;
use crate::dialog::leg::{ANONYMOUS, Leg};
use crate::message::fields::tagged;
use crate::message::routing::Outgoing;
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::server_transaction::ServerTransaction;

/// Hides the caller in the first request of a leg. `is_masked`: its From is a `caller_id`.
pub(super) fn in_first_request(
    call: &mut Call,
    id: u16,
    outgoing: &mut Outgoing,
    is_masked: bool,
    setting: &Setting,
) -> Option<()> {
    let is_withheld = is_withheld_in(call, id, outgoing, setting);
    let leg = call.crossing.leg_mut(id)?;
    let headers = &mut outgoing.request.headers;
    leg.hides_caller |= is_masked || is_withheld;
    if leg.hides_caller {
        remove_user_of_contact(leg, headers);
    }
    if is_withheld {
        headers.retain(|name, _| !names_sender(name));
        let from = headers.from().ok()?;
        leg.local = ANONYMOUS.into();
        headers.set(HeaderName::From, tagged(&leg.local, from.tag()?));
    }
    Some(())
}

fn is_withheld_in(call: &Call, leg: u16, outgoing: &Outgoing, setting: &Setting) -> bool {
    let Some(rules) = setting.rules.as_deref() else { return false };
    let mut callers = call.crossing.legs.iter().filter_map(Leg::identity);
    // The call beyond the hairpin decides for itself, since it may lead to a carrier.
    Privacy::of(&outgoing.request.headers).withholds_number()
        && outgoing.to != HAIRPIN.into()
        && Party::asked(rules, call, leg, &outgoing.to).is_customer()
        && !callers.any(|caller| caller.is_emergency)
}

/// Hides the other party in any later request on a leg.
pub(super) fn in_later_request(call: &Call, leg: &Leg, outgoing: &mut Outgoing, setting: &Setting) {
    let is_withheld = setting.rules.as_deref().is_some_and(|rules| {
        has_private_partner(call, leg)
            && Party::asked(rules, call, leg.id, &outgoing.to).is_customer()
    });
    if !leg.hides_caller && !is_withheld {
        return;
    }
    let request = &mut outgoing.request;
    hide_sender(leg, &mut request.headers);
    if request.method == Method::Refer {
        request.headers.remove(&HeaderName::parse(b"Referred-By"));
    }
}

/// Hides the other party in a response on a leg.
pub(super) fn in_response(
    call: &Call,
    leg: &Leg,
    server_tx: &ServerTransaction,
    response: &mut sip_message::Response,
    setting: &Setting,
) {
    let is_withheld = setting.rules.as_deref().is_some_and(|rules| {
        has_private_partner(call, leg) && Party::sender_of(rules, call, server_tx).is_customer()
    });
    if leg.hides_caller || is_withheld {
        hide_sender(leg, &mut response.headers);
    }
}

/// A pick-up or a transfer joins a caller with a leg that was not dialled for that caller.
fn has_private_partner(call: &Call, leg: &Leg) -> bool {
    leg.peer.and_then(|peer| call.crossing.leg(peer)).is_some_and(Leg::withholds_number)
}

fn hide_sender(leg: &Leg, headers: &mut Headers) {
    headers.retain(|name, _| !names_sender(name));
    remove_user_of_contact(leg, headers);
}

/// Our Contact repeats the user part of the other party's, unless an application has set one.
fn remove_user_of_contact(leg: &Leg, headers: &mut Headers) -> Option<()> {
    if leg.edits.iter().any(crate::message::header_rules::own_contact::sets_user) {
        return None;
    }
    let contact = headers.get(&HeaderName::Contact)?;
    let colon = contact.iter().position(|byte| *byte == b':')?;
    let at = contact.iter().take_while(|byte| **byte != b'>').position(|byte| *byte == b'@')?;
    let without_user = [&contact[..=colon], &contact[at + 1..]].concat();
    headers.set(HeaderName::Contact, without_user);
    Some(())
}

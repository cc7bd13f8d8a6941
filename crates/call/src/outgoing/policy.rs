//! The policy stage: may this party make Rehome send this there?
//!
//! Admission judges who begins something. This stage judges each message that is passed on, by its
//! sender and its receiver: `orders` has what makes a carrier dial, and `phones` what a phone
//! believes because it comes from its PBX. What applications send is the operator's word.

mod orders;
mod phones;

use admission::Config;
use interface::host::Part;
use sip_message::{HeaderName, Method, Request, Response, StatusCode};

use super::party::{Party, cause};
use super::plain_bye;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind};
use crate::message::answer::Answer;
use crate::message::fields::{kept_request, untagged};
use crate::message::routing::Outgoing;
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::chain::To;
use crate::state::client_transaction::Purpose;
use crate::state::server_transaction::ServerTransaction;

/// A message on its way from one party to another.
struct Passage<'a> {
    rules: &'a Config,
    sender: &'a Party<'a>,
    receiver: &'a Party<'a>,
    /// The request that it is made of, or answers.
    cause: Option<&'a ServerTransaction>,
}

/// Why a message does not pass, for the log.
type Objection = &'static str;

impl Passage<'_> {
    /// The request as its sender wrote it, before any application has changed it.
    fn as_it_came(&self) -> Option<Request> {
        kept_request(self.cause?.request.as_ref()?)
    }
}

/// What the sender of a request that does not pass is told.
pub(crate) fn refusal() -> Answer {
    Answer { reason: Some("Destination Not Allowed".into()), ..Answer::new(StatusCode::FORBIDDEN) }
}

/// Takes out of a request what its sender may not say. `false`: it must not leave at all.
pub(super) fn passes_request(
    call: &mut Call,
    (leg, purpose): (u16, Purpose),
    is_in_dialog: bool,
    Outgoing { request, to }: &mut Outgoing,
    env: &Env<'_>,
    effects: &mut Outbox,
) -> bool {
    let setting = env.setting;
    if setting.unpoliced.as_ref() == Some(&request.method) {
        return true;
    }
    if request.method == Method::Bye && !plain_bye::fit(request, purpose) {
        object("a BYE was refused, because it is too large to be passed on", env, effects);
        return false;
    }
    let Some(rules) = setting.rules.as_deref() else { return true };
    let cause = cause(call, purpose);
    let sender = match cause {
        Some(server_tx) => Party::sender_of(rules, call, server_tx),
        // An ACK, BYE or CANCEL has the headers of a party that may be gone: it gets no trust.
        None if purpose == Purpose::Ending => Party::Phone(None),
        None => return true,
    };
    let receiver = Party::asked(rules, call, leg, to);
    let passage = Passage { rules, sender: &sender, receiver: &receiver, cause };
    let judged = orders::in_request(&passage, request);
    if let Err(objection) = judged.and_then(|()| phones::in_request(&passage, request)) {
        object(objection, env, effects);
        return false;
    }
    if !is_in_dialog && let Some(to) = orders::in_first_invite(&passage, request, setting) {
        request.headers.set(HeaderName::To, to.print());
        if let Some(leg) = call.crossing.leg_mut(leg) {
            leg.remote = untagged(&to);
        }
    }
    true
}

/// What takes the place of a response to the request `index`, if its sender may not say all of it.
/// That is decided as it comes, because a failure may wait for those of other callees.
pub(crate) fn in_place_of(
    call: &Call,
    index: usize,
    response: &Response,
    env: &Env<'_>,
    effects: &mut Outbox,
) -> Option<Box<Response>> {
    let (rules, client_tx) = (env.setting.rules.as_deref()?, &call.local.client_txs[index]);
    if matches!(client_tx.purpose, Purpose::Ending | Purpose::Refresh | Purpose::Subscription)
        || env.setting.unpoliced.as_ref() == Some(client_tx.method())
    {
        return None;
    }
    let cause = cause(call, client_tx.purpose);
    let sender = Party::asked(rules, call, client_tx.leg, &client_tx.request().to);
    let receiver = cause.map_or(Party::NextHop, |it| Party::sender_of(rules, call, it));
    let passage = Passage { rules, sender: &sender, receiver: &receiver, cause };
    let judged = match response.status.is_redirection() && !receiver.is_phone() {
        true => orders::in_redirect(&passage, response),
        false => phones::in_response(&passage, response),
    };
    judged.unwrap_or_else(|objection| {
        // The application that rings phones follows their redirects itself.
        let chain = &call.crossing.chain;
        let ringer = chain.find(To::Leg { leg: client_tx.leg }).map(|(at, _)| &chain.members[at]);
        let part = ringer.map(|it| env.setting.part_of(it.name.as_bytes()));
        if !(response.status.is_redirection() && part == Some(Part::Phones)) {
            object(objection, env, effects);
        }
        Some(failure_for(response))
    })
}

fn failure_for(response: &Response) -> Box<Response> {
    let (status, reason) = match response.status.is_redirection() {
        true => (StatusCode::TEMPORARILY_UNAVAILABLE, "Redirect Not Allowed"),
        false => (StatusCode::FORBIDDEN, "Challenge Is Not From A Peer"),
    };
    let mut failure = Box::new(Response { status, reason: reason.into(), ..response.clone() });
    for name in [HeaderName::Contact, HeaderName::WwwAuthenticate, HeaderName::ProxyAuthenticate] {
        failure.headers.remove(&name);
    }
    failure
}

fn object(objection: Objection, env: &Env<'_>, effects: &mut Outbox) {
    effects.push(Notice::effect("", env.key, NoticeKind::NotAllowed, objection.into()));
}

/// Whether a name is one of these, in any case.
fn is_one_of(name: &[u8], names: &[&str]) -> bool {
    names.iter().any(|known| name.eq_ignore_ascii_case(known.as_bytes()))
}

//! What a phone is kept from: an outsider's order to open its microphone (RFC 5373 §7), a challenge
//! whose answer lets its password be guessed, and the number of a party that withholds it.

use bytes::Bytes;
use interface::privacy::{Privacy, names_sender};
use sip_message::{HeaderName, Headers, Method, Request, Response};

use super::{Objection, Passage, is_one_of};
use crate::message::fields::is_challenge;
use crate::outgoing::party::Party;

/// The events of a NOTIFY that make phones answer, hold, or fetch their configuration.
const COMMANDS: [&str; 5] = ["talk", "hold", "check-sync", "resync", "reboot"];

pub(super) fn in_request(passage: &Passage<'_>, request: &mut Request) -> Result<(), Objection> {
    let Passage { rules, sender, receiver, .. } = *passage;
    let headers = &mut request.headers;
    if receiver.is_customer() && tells_withheld_number(headers) {
        // The call beyond a hairpin needs P-Asserted-Identity, and no customer ever gets it.
        headers.retain(|name, _| !names_sender(name) || *name == HeaderName::PAssertedIdentity);
    }
    if !receiver.is_phone() {
        return Ok(());
    }
    let is_outsider = || !sender.is_colleague_of(receiver, rules);
    if request.method == Method::Notify && is_command(headers) && is_outsider() {
        return Err("a NOTIFY was refused, because it steers the phone of another domain");
    }
    if request.method == Method::Invite
        && headers.iter().any(|(name, value)| asks_for_answer(name, value))
        && is_outsider()
    {
        // A line that the caller has not written is an application's.
        let came = passage.as_it_came().filter(|_| passage.cause.is_some_and(|it| it.is_initial));
        headers.retain(|name, value| {
            let is_added = |came: &Request| came.headers.get_all(name).all(|its| its != value);
            !asks_for_answer(name, value) || came.as_ref().is_some_and(is_added)
        });
    }
    Ok(())
}

pub(super) fn in_response(
    passage: &Passage<'_>,
    response: &Response,
) -> Result<Option<Box<Response>>, Objection> {
    // A leg of an older version does not say that it is routed, but that it was given credentials.
    if let Party::Phone(leg) = *passage.sender
        && is_challenge(response.status)
        && !leg.is_some_and(|leg| leg.is_challenging)
    {
        return Err("a challenge was held back, because only peers and next hops may send one");
    }
    Ok((passage.receiver.is_customer() && tells_withheld_number(&response.headers)).then(|| {
        let mut passed = Box::new(response.clone());
        passed.headers.retain(|name, _| !names_sender(name));
        passed
    }))
}

fn is_command(headers: &Headers) -> bool {
    let events = headers.values(&HeaderName::Event);
    events.into_iter().any(|event| {
        let name = event.split(|byte| *byte == b';').next().unwrap_or_default();
        is_one_of(name.trim_ascii(), &COMMANDS)
    })
}

/// Each maker has its own words, such as `answer-after=0`, `alert-autoanswer` and `Ring Answer`.
fn asks_for_answer(name: &HeaderName, value: &Bytes) -> bool {
    let says = |word: &str| value.windows(word.len()).any(|part| is_one_of(part, &[word]));
    is_one_of(name.as_bytes(), &["Answer-Mode", "Priv-Answer-Mode", "P-Auto-Answer"])
        || is_one_of(name.as_bytes(), &["Call-Info", "Alert-Info"])
            && (says("answer") || says("intercom"))
}

fn tells_withheld_number(headers: &Headers) -> bool {
    headers.iter().any(|(name, _)| names_sender(name)) && Privacy::of(headers).withholds_number()
}

//! The part of a call in STIR/SHAKEN (RFC 8224, RFC 8588; `verstat` of 3GPP TS 24.229 §7.2A.20).
//!
//! A signature needs a key, randomness and the time of day, so none is made or checked here. An
//! INVITE that begins a leg is marked with what can be attested of its caller, and the crate `node`
//! replaces that mark with the signature. The result of a verification arrives as an edit of the
//! request, and is written into the caller's addresses.

#[cfg(test)]
mod tests;

use bytes::Bytes;
use interface::identity::{self, ATTESTATION, Identity, VERDICT, VERSTAT};
use servlet::Side;
use sip_message::{HeaderName, Headers, Method, NameAddr, Request, Uri};
use telephone::{Number, Plan};

use crate::dialog::admitted::Admitted;
use crate::message::fields::unescaped;
use crate::message::flow::AIMED;
use crate::message::header_rules::Edit;
use crate::state::client_transaction::Purpose;
use crate::state::crossing::Crossing;
use crate::stepper::Stepper;

/// Marks the first request of a leg, whose numbers are final. The mark has the name of the identity
/// header, which neither a sender nor an application can write.
pub(crate) fn mark(step: &Stepper<'_>, leg: u16, purpose: Purpose, request: &mut Request) {
    let attests = step.env.setting.attests.as_ref();
    let Some(attests) = attests.filter(|_| request.method == Method::Invite) else { return };
    let caller = caller(&step.call.crossing, leg, purpose);
    let word = attests(caller.as_ref(), &request.headers);
    request.headers.set(identity::HEADER.clone(), format!("attest={word} call={}", step.call.key));
}

/// The identity of the caller for whom a leg is begun, if there is no doubt who that is.
fn caller(crossing: &Crossing, leg: u16, purpose: Purpose) -> Option<Identity> {
    if let Purpose::Proxy { server_tx } = purpose {
        let proxied = crossing.proxied.iter().find(|it| it.server_tx == Some(server_tx))?;
        return Some(Identity::read(&proxied.account.as_ref()?.identity));
    }
    let linked = crossing.leg(leg).and_then(|leg| crossing.leg(leg.peer?));
    let mut callers = crossing.legs.iter().filter(|leg| leg.side == Side::Uas);
    let only = callers.next().filter(|_| callers.next().is_none());
    linked.or(only)?.identity().cloned()
}

/// Writes the verdict among `edits` into a first request, in place of any `verstat` that came with
/// it. An empty verdict only removes that.
pub(crate) fn write_verdict(edits: &[Edit], headers: &mut Headers) {
    let edit = edits.iter().rfind(|it| it.name.eq_ignore_ascii_case(VERDICT.as_bytes()));
    let Some(verdict) = edit.and_then(|it| str::from_utf8(it.value.as_ref()?).ok()) else { return };
    let is_token = |it: &&str| it.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let mut words = verdict.split_whitespace().take_while(is_token);
    let (verstat, attestation) = (words.next(), words.next());
    let mut asserted = headers.addresses(HeaderName::PAssertedIdentity).unwrap_or_default();
    let Ok(mut from) = headers.from() else { return };
    // The verdict is about one number, and must not vouch for another one that a phone shows.
    let verified = asserted.iter().chain([&from]).find_map(|it| telephone_number(&it.uri));
    for address in asserted.iter_mut().chain([&mut from]) {
        let is_meant = verified.is_some() && telephone_number(&address.uri) == verified;
        let verstat = verstat.filter(|it| is_meant || *it != "TN-Validation-Passed");
        address.params.remove("verstat");
        address.uri = with_verstat(&address.uri, verstat).unwrap_or(address.uri.clone());
    }
    headers.set(HeaderName::From, from.print());
    if !asserted.is_empty() {
        let all: Vec<Bytes> = asserted.iter().map(NameAddr::print).collect();
        headers.set(HeaderName::PAssertedIdentity, all.join(&b", "[..]));
    }
    let Some(before) = headers.get(&identity::HEADER).map(|it| String::from_utf8_lossy(it)) else {
        return;
    };
    let (known, aimed) = before.split_at(before.find(AIMED).unwrap_or(before.len()));
    let words = [(VERSTAT, verstat), (ATTESTATION, attestation)].into_iter();
    let words: String = words.filter_map(|(name, it)| Some(format!(" {name}={}", it?))).collect();
    let value = [known, &words, aimed].concat();
    headers.set(identity::HEADER.clone(), value);
}

/// Keeps the verdict of a request with the leg of its caller, for the accounting record.
pub(crate) fn keep_verdict(crossing: &mut Crossing, leg: u16, request: &Request) -> Option<()> {
    let words = request.headers.get(&identity::HEADER)?;
    identity::word(words, VERSTAT)?;
    crossing.leg_mut(leg)?.cdr.as_mut()?.identity = Admitted::from_stored(words.clone());
    Some(())
}

/// The telephone number of a URI, without separators and parameters. It may begin with `+`.
#[must_use]
pub fn telephone_number(uri: &Uri) -> Option<String> {
    let number = Number::in_uri(uri, Plan::default())?;
    let digits = number.keys().trim_start_matches('+');
    let is_number = !digits.is_empty() && digits.bytes().all(|key| key.is_ascii_digit());
    is_number.then(|| number.keys().into())
}

/// It is a parameter of the number. A user part has parameters only with `user=phone` (RFC 3261
/// §19.1.6), so any other URI gets it at its end.
fn with_verstat(uri: &Uri, verstat: Option<&str>) -> Option<Uri> {
    let text = uri.without_headers().to_string();
    // A phone may undo the escapes before it looks for the parameter.
    let text = unescaped(&text, |byte| byte.is_ascii_alphabetic());
    let has_it = text.to_ascii_lowercase().contains("verstat");
    let text = if has_it { unescaped(&text, |byte| byte == b';') } else { text };
    let (user, place) = text.split_at(text.find('@').unwrap_or(text.len()));
    let cleaned = |part: &str| {
        let is_verstat =
            |it: &str| it.get(..7).is_some_and(|it| it.eq_ignore_ascii_case("verstat"));
        part.split(';').filter(|it| !is_verstat(it)).collect::<Vec<_>>().join(";")
    };
    let verstat = verstat.map(|it| format!(";verstat={it}")).unwrap_or_default();
    let is_number = uri.param("user").flatten().is_some_and(|it| it.eq_ignore_ascii_case(b"phone"));
    let parts = match is_number {
        true => [cleaned(user), verstat, cleaned(place)],
        false => [cleaned(user), cleaned(place), verstat],
    };
    parts.concat().parse().ok()
}

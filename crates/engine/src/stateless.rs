//! Answers that need no stored state, such as refusals (RFC 3261 §8.2.7, §18.2.2).
//!
//! The same request always gets the same answer, with the same To tag, from every engine. So a
//! repeated request is answered consistently. An ACK is never answered.

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use admission::Refusal;
use bytes::Bytes;
use call::{Destination, Peer};
use sip_message::{HeaderName, Host, Message, Method, Request, Response, StatusCode, Via};
use vocab::TokenSecret;

/// Port of SIP over UDP where none is named (RFC 3261 §19.1.2).
const DEFAULT_PORT: u16 = 5060;

/// The refusal of `message` with `status`; `None` for what is never answered.
pub(crate) fn refuse(
    message: &Message,
    source: Peer,
    status: StatusCode,
    retry_after: Option<RangeInclusive<Duration>>,
    secret: &TokenSecret,
) -> Option<(Destination, Bytes)> {
    let request = match message {
        Message::Request(request) if request.method != Method::Ack => request,
        Message::Request(_) | Message::Response(_) => return None,
    };
    let mut refusal = Refusal::new(status, status.default_reason());
    if let Some(away) = retry_after {
        refusal.headers.push(HeaderName::RetryAfter, spread(&away, request, secret).to_string());
    }
    Some(answer(request, source, refusal, secret))
}

/// An answer as a datagram, and where that goes.
pub(crate) fn answer(
    request: &Request,
    source: Peer,
    answer: Refusal,
    secret: &TokenSecret,
) -> (Destination, Bytes) {
    let mut response = Response::to_request(request, answer.status);
    response.reason = answer.reason;
    // RFC 3261 §8.2.6.2: the UAS MUST add a tag to the To header; §8.2.7: a stateless UAS MUST
    // generate the same one for the same request.
    response.headers.add_to_tag(|| tag(request, secret));
    for (name, value) in answer.headers.iter() {
        response.headers.push(name.clone(), value.clone());
    }
    let to = match request.headers.parsed_via() {
        Some(via) => return_path(via, Some(source)),
        None => Destination::Peer(source),
    };
    (to, response.print())
}

/// Where a response to a request with this top Via goes (RFC 3261 §18.2.2, RFC 3581 §4).
/// `source` is where the request came from, when that is known here.
pub(crate) fn return_path(via: &Via, source: Option<Peer>) -> Destination {
    if let Some(source) = source.filter(|source| source.transport.is_stream()) {
        return Destination::Peer(source);
    }
    let port = match via.rport() {
        Some(Some(port)) => port,
        Some(None) => source.map_or(DEFAULT_PORT, |source| source.addr.port()),
        None => via.port.unwrap_or(DEFAULT_PORT),
    };
    let at = |ip| {
        let addr = SocketAddr::new(ip, port);
        Destination::Peer(source.map_or(addr.into(), |source| source.at(addr)))
    };
    match (via.received().or(source.map(|source| source.addr.ip())), &via.host) {
        (Some(ip), _) => at(ip),
        (None, Host::Ip(ip)) => at(*ip),
        (None, Host::Name(name)) => Destination::host(name.clone(), port),
    }
}

/// The To tag of such an answer, by which its ACK is known.
pub(crate) fn tag(request: &Request, secret: &TokenSecret) -> String {
    admission::hex(&secret.authenticate(&[b"refusal", &identity(request)]).to_be_bytes())
}

/// Whole seconds of this range, by the request's identity: refused callers come back apart.
fn spread(away: &RangeInclusive<Duration>, request: &Request, secret: &TokenSecret) -> u64 {
    let least = away.start().as_secs().max(1);
    let room = away.end().as_secs().saturating_sub(least);
    least + secret.authenticate(&[b"retry", &identity(request)]) % (room + 1)
}

fn identity(request: &Request) -> Bytes {
    request.headers.call_id().cloned().unwrap_or_default()
}

#[cfg(test)]
mod tests;

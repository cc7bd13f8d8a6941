//! Parses a datagram into a message that names its call, or ends the work on it here.
//!
//! Three kinds of datagrams end here, without any state: what is not SIP, what breaks a rule, and
//! responses to requests that Rehome did not send. RFC 3261 §8.2.6, §18.1.2, §18.2; RFC 3581 §4;
//! RFC 4475.

use std::net::{IpAddr, SocketAddr};

use bytes::{Bytes, BytesMut};
use call::{Destination, Peer};
use sip_message::{Headers, Host, Message, Request, Response, Via, parse_datagram};
use vocab::{CallKey, Instant, Mark, TokenSecret};

use crate::arrival::{Arrival, Content, Origin, kind_of};
use crate::find_call::{Nameless, Returning, find_by_request, find_by_response};
use crate::forward;

/// What became of a datagram.
#[derive(Debug)]
pub(crate) enum Ingress {
    /// A request, which has yet to be admitted.
    Request(Incoming),
    /// A response for this call.
    For(CallKey, Arrival),
    /// Not SIP or against its rules; maybe with the answer.
    Malformed(Option<Bytes>),
    /// A response on its way back from another site.
    Through(Destination, Bytes),
    /// A response that answers nothing of ours.
    Stray,
    /// Keep-alive.
    Nothing,
}

/// A request whose call has not been looked for.
#[derive(Debug)]
pub(crate) struct Incoming {
    pub(crate) request: Request,
    pub(crate) source: Peer,
    pub(crate) raw: Bytes,
    origin: Origin,
    /// As [`Arrival::mark`].
    pub(crate) mark: Option<Mark>,
    /// As [`Arrival::came_at`].
    pub(crate) came_at: Instant,
    /// As [`Arrival::identity`].
    pub(crate) identity: u64,
    /// The site that forwarded it has admitted it.
    pub(crate) is_admitted: bool,
    /// As [`Arrival::quotas`].
    pub(crate) quotas: Vec<admission::Quota>,
}

impl Incoming {
    pub(crate) fn find_call(self, setting: &call::Setting) -> Result<(CallKey, Arrival), Nameless> {
        let Self { request, source, raw, origin, mark, came_at, identity, is_admitted: _, quotas } =
            self;
        let named = find_by_request(&request, setting)?;
        let names = call::named_call(&request, &setting.secret);
        let message = Message::Request(request);
        let kind = kind_of(&message, named.by_token);
        let arrival = Arrival::new(Content::Sip(message, source), raw, kind, identity);
        Ok((
            named.key,
            Arrival { origin, mark, came_at, has_token: named.by_token, names, quotas, ..arrival },
        ))
    }
}

/// Takes a datagram in.
pub(crate) fn take(
    source: Peer,
    bytes: Bytes,
    origin: Origin,
    setting: &call::Setting,
    limits: &sip_message::Limits,
) -> Ingress {
    // RFC 5626 §4.4.1: CRLF keep-alives carry nothing.
    if bytes.iter().all(|byte| matches!(byte, b'\r' | b'\n')) {
        return Ingress::Nothing;
    }
    match parse_datagram(&bytes, limits) {
        Ok(Message::Request(request)) => take_request(source, bytes, origin, request, setting),
        Ok(Message::Response(response)) => take_response(source, bytes, origin, response, setting),
        Err(error) => Ingress::Malformed(error.response().map(|mut response| {
            note_source(&mut response.headers, source.addr);
            response.print()
        })),
    }
}

fn take_request(
    source: Peer,
    raw: Bytes,
    origin: Origin,
    mut request: Request,
    setting: &call::Setting,
) -> Ingress {
    let mut is_admitted = false;
    match origin {
        Origin::Outside | Origin::Offered(_) => note_source(&mut request.headers, source.addr),
        // The forwarder noted the source, below its own Via.
        Origin::Forwarded(_) => is_admitted = forward::take_hop_off(&mut request, &setting.secret),
    }
    if !is_admitted && !source.is_hairpin() {
        request.headers.remove(&interface::identity::HEADER);
    }
    let identity = identify(&request, &setting.secret);
    Ingress::Request(Incoming {
        request,
        source,
        raw,
        origin,
        mark: None,
        came_at: Instant::NEVER,
        identity,
        is_admitted,
        quotas: Vec::new(),
    })
}

fn take_response(
    source: Peer,
    raw: Bytes,
    origin: Origin,
    response: Response,
    setting: &call::Setting,
) -> Ingress {
    match find_by_response(&response, &setting.secret) {
        Returning::Call(key) => {
            let identity = raw.len() as u64;
            let message = Message::Response(response);
            let kind = kind_of(&message, true);
            let arrival = Arrival::new(Content::Sip(message, source), raw, kind, identity);
            Ingress::For(key, Arrival { origin, has_token: true, ..arrival })
        }
        Returning::Through => match forward::pass_back(response) {
            Some((to, bytes)) => Ingress::Through(to, bytes),
            None => Ingress::Stray,
        },
        // A record that only nudges another one has no transaction for the response.
        Returning::Stray if source.is_hairpin() => Ingress::Nothing,
        Returning::Stray => Ingress::Stray,
    }
}

/// RFC 3261 §18.2.1 and RFC 3581 §4: what the sender says of its own address is replaced by what
/// is seen, before anything is stored.
fn note_source(headers: &mut Headers, source: SocketAddr) {
    let Some(via) = headers.parsed_via() else { return };
    let wants_port = via.params.contains("rport");
    let differs = match &via.host {
        Host::Name(_) => true,
        Host::Ip(ip) => plain(*ip) != plain(source.ip()),
    };
    if !wants_port && !differs && !via.params.contains("received") {
        return;
    }
    headers.change_top_via(|via| {
        let (ip, port) = printed(source);
        via.params.set_bytes("received", Some(ip));
        if wants_port {
            via.params.set_bytes("rport", Some(port));
        }
    });
}

/// An address without brackets, and its port. They share one buffer.
fn printed(source: SocketAddr) -> (Bytes, Bytes) {
    let (ip, mut out) = (plain(source.ip()), BytesMut::with_capacity(48));
    Host::Ip(ip).print_with_port(Some(source.port()), &mut out);
    let (out, bracket) = (out.freeze(), usize::from(ip.is_ipv6()));
    let colon = out.iter().rposition(|byte| *byte == b':').expect("a port was printed");
    (out.slice(bracket..colon - bracket), out.slice(colon + 1..))
}

/// An IPv4 address that came through a dual-stack socket is an IPv4 address.
fn plain(ip: IpAddr) -> IpAddr {
    ip.to_canonical()
}

/// What makes two requests the same message: RFC 3261 §17.2.3, and the identifiers of §8.2.2.2 so
/// that a branch chosen twice by different clients tells them apart.
fn identify(request: &Request, secret: &TokenSecret) -> u64 {
    let headers = &request.headers;
    let via = headers.parsed_via();
    let branch = via.and_then(Via::branch).map_or(&[][..], |branch| branch);
    let mut sent_by = BytesMut::with_capacity(64);
    if let Some(via) = via {
        via.host.print_with_port(via.port, &mut sent_by);
    }
    let cseq = headers.cseq().map(|cseq| cseq.number).unwrap_or_default();
    let call_id = headers.call_id().map_or(&[][..], |call_id| call_id);
    let from_tag = headers.from_tag().ok().flatten().unwrap_or_default();
    secret.authenticate(&[
        b"request",
        branch,
        &sent_by,
        request.method.as_bytes(),
        &cseq.to_be_bytes(),
        call_id,
        &from_tag,
    ])
}

#[cfg(test)]
mod tests;

//! Forwards messages to the site where their call lives, and the responses back: stateless proxying
//! (RFC 3261 §16.11). If the configuration says so, the phone is redirected to that site instead.
//!
//! To the phones, all sites are one SIP element. So the engine that receives a forwarded message
//! removes the Via of the engine that forwarded it. A repetition, an ACK or a CANCEL that takes
//! another way then still matches its transaction, and the answer goes where the Via below says. A
//! response that still carries a forwarding engine's Via can pass through any engine.

use bytes::Bytes;
use call::{Connection, Destination, Flow, Peer};
use sip_message::{HeaderName, Host, Message, Method, Request, Response, StatusCode, Uri};
use tier_protocol::{Connected, ForwardedMessage};
use vocab::{CallKey, Mark, Token, TokenKind, TokenSecret};

use crate::find_call::{is_within, read_branch};
use crate::stateless::return_path;

/// RFC 3261 §16.6: "If the copy does not contain a Max-Forwards header field, the proxy MUST add
/// one with a field value, which SHOULD be 70."
const MAX_FORWARDS: u8 = 70;
/// A parameter of the forwarder's Via, which an engine without an admission stage does not write.
const ADMITTED: &str = "admitted";

/// `message`, which came as `raw`, as it is forwarded; the status that refuses it when it went too
/// far.
pub(crate) fn outgoing(
    message: &Message,
    source: Peer,
    raw: &Bytes,
    key: CallKey,
    setting: &call::Setting,
    is_admitted: bool,
) -> Result<ForwardedMessage, StatusCode> {
    let bytes = match message {
        Message::Response(_) => raw.clone(),
        Message::Request(request) => {
            let mut copy = request.clone();
            let hops = request.headers.max_forwards().ok().flatten().unwrap_or(MAX_FORWARDS + 1);
            let Some(hops) = hops.checked_sub(1) else {
                return Err(StatusCode::TOO_MANY_HOPS);
            };
            copy.headers.set(HeaderName::MaxForwards, hops.to_string());
            let mut via = hop_via(request, key, setting);
            if is_admitted {
                via.extend([";", ADMITTED]);
            }
            copy.headers.push_front(HeaderName::Via, via);
            copy.print()
        }
    };
    let connected = source.connection().map(|connection| Connected {
        transport: source.transport,
        connection: connection.0.get(),
        mark: crate::receipt::wanted(source, raw).map(|mark| mark.0),
    });
    let Peer { addr: source, flow, .. } = source;
    let edge = flow.map(|flow| flow.edge);
    Ok(ForwardedMessage { key, source, edge, bytes, telling: None, delay_ms: 0, connected })
}

/// Who sent a message that another site has forwarded, and the mark that its edge waits for.
pub(crate) fn sender(message: &ForwardedMessage) -> (Peer, Option<Mark>) {
    let connected = message.connected;
    let connection = connected.and_then(|it| Connection::new(it.connection));
    let sender = Peer {
        transport: connected.map(|it| it.transport).unwrap_or_default(),
        addr: message.source,
        flow: message.edge.map(|edge| Flow { edge, connection }),
    };
    (sender, connected.and_then(|it| it.mark).map(Mark))
}

/// The answer that sends a phone to the edge of the site where its call lives (RFC 3261 §8.3);
/// the phone repeats the request there, within the dialog. `None` for what cannot be redirected:
/// ACK and responses, a CANCEL (§9.2: it is answered hop by hop), and what is within no dialog of
/// ours.
pub(crate) fn redirect(
    message: &Message,
    source: Peer,
    edge: &call::Edge,
    secret: &TokenSecret,
) -> Option<(Destination, Bytes)> {
    let request = match message {
        Message::Request(request) => request,
        Message::Response(_) => return None,
    };
    let is_hop_by_hop = matches!(request.method, Method::Ack | Method::Cancel);
    // The other site's address is one for UDP.
    if is_hop_by_hop || source.transport.is_stream() || !is_within(request, secret) {
        return None;
    }
    // The tag names the call; the user part of our Contacts says nothing of it.
    let contact = Uri::sip(None, edge.host.clone(), Some(edge.port));
    let mut response = Response::to_request(request, StatusCode::MOVED_TEMPORARILY);
    response.headers.set(HeaderName::Contact, format!("<{contact}>"));
    let to = match request.headers.via_top() {
        Ok(Some(via)) => return_path(&via, Some(source)),
        Ok(None) | Err(_) => Destination::Peer(source),
    };
    Some((to, response.print()))
}

/// Takes the forwarder's Via off a request that another site forwarded. Says whether that site has
/// admitted the request, so that the identity in it is believed.
pub(crate) fn take_hop_off(request: &mut Request, secret: &TokenSecret) -> bool {
    let Ok(Some(via)) = request.headers.via_top() else { return false };
    let token = via.branch().and_then(|branch| read_branch(branch, secret));
    let is_forwarders = token.is_some_and(|token| token.kind == TokenKind::Forward);
    if is_forwarders {
        request.headers.pop_via();
    }
    is_forwarders && via.params.contains(ADMITTED)
}

/// A response without the forwarder's Via, and where it goes (RFC 3261 §16.7, §16.11).
pub(crate) fn pass_back(mut response: Response) -> Option<(Destination, Bytes)> {
    response.headers.pop_via();
    let next = response.headers.via_top().ok().flatten()?;
    Some((return_path(&next, None), response.print()))
}

/// RFC 3261 §16.11: a stateless proxy's branch is a function of the message, so that a
/// repetition is forwarded with the same one.
fn hop_via(request: &Request, key: CallKey, setting: &call::Setting) -> String {
    let branch = request.headers.top_branch().ok().flatten().unwrap_or_default();
    let hash = setting.secret.authenticate(&[b"hop", &branch]).to_be_bytes();
    let token = Token {
        key,
        site: setting.here,
        kind: TokenKind::Forward,
        salt: u32::from_be_bytes([0, hash[2], hash[3], hash[4]]),
        ordinal: u16::from_be_bytes([hash[0], hash[1]]),
    };
    let branch = setting.secret.mint(&token);
    let host = match &setting.edge.host {
        Host::Name(name) => String::from_utf8_lossy(name).into_owned(),
        Host::Ip(std::net::IpAddr::V6(ip)) => format!("[{ip}]"),
        Host::Ip(std::net::IpAddr::V4(ip)) => ip.to_string(),
    };
    format!("SIP/2.0/UDP {host}:{};branch=z9hG4bK{branch}", setting.edge.port)
}

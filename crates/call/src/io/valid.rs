//! Reads what applications and services give as text, and says what is wrong with it.

use std::time::Duration;

use bytes::Bytes;
use interface::identity::Through;
use interface::{Body, CALLER, NEXT, Refused, RefusedKind, Reply, Target, Value};
use servlet::{NextHop, OutboundLeg};
use sip_message::{HeaderName, Headers, Host, NameAddr, StatusCode, Uri};
use vocab::{Flow, Transport};

use super::outside::REPLY_BYTES_MAX;
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::fields::untagged;
use crate::message::flow::PeerFlow;
use crate::message::header_rules::{Fate, in_request};
use crate::message::routing::{TargetRoute, at, destination};

/// Bytes of a name; a URI may serve as the name of a leg or a timer.
const NAME_BYTES_MAX: usize = 256;
/// Bytes of a URI or of a header's value.
const LINE_BYTES_MAX: usize = 1024;
/// Bytes of a state, of a question, and of the headers and text of a message.
pub(super) const BYTES_MAX: usize = 8 * 1024;
/// Far below what the JSON parser follows, so that a value can be stored inside an event.
const DEPTH_MAX: usize = 64;
const PATH_MAX: usize = 8;
const TIME_MAX: Duration = Duration::from_secs(366 * 86_400);

/// A [`Target`] that can be reached.
pub(crate) struct Callee {
    pub(crate) outbound: OutboundLeg,
    pub(crate) way: TargetRoute,
    pub(crate) from: Option<Bytes>,
    /// The URI of its To header.
    pub(crate) called: Uri,
    pub(crate) replaces: Option<Bytes>,
    pub(crate) through: Option<Through>,
}

fn invalid(reason: String) -> Refused {
    Refused::new(RefusedKind::Invalid, reason)
}

pub(crate) fn at_most(count: usize, max: usize, what: &str) -> Result<(), Refused> {
    match count <= max {
        true => Ok(()),
        false => {
            Err(Refused::new(RefusedKind::Full, format!("{count} {what}: the limit is {max}")))
        }
    }
}

pub(crate) fn name(name: &str) -> Result<(), Refused> {
    at_most(name.len(), NAME_BYTES_MAX, "bytes in a name")?;
    match name.is_empty() || name.contains(char::is_control) {
        true => Err(invalid(format!("the name {name:?} is empty or has a control character"))),
        false => Ok(()),
    }
}

/// The name of a new leg.
pub(crate) fn leg(leg: &str) -> Result<(), Refused> {
    if leg == CALLER || leg == NEXT || leg.starts_with("proxy-") {
        return Err(invalid(format!("Rehome gives the name {leg:?} itself: choose another one")));
    }
    name(leg)
}

/// The key of an application's state as the name of a resource; empty if it cannot be one.
pub(crate) fn key(key: &[u8]) -> String {
    str::from_utf8(key).ok().filter(|key| name(key).is_ok()).unwrap_or_default().into()
}

pub(crate) fn time(ms: u64) -> Result<Duration, Refused> {
    let time = Some(Duration::from_millis(ms)).filter(|time| *time <= TIME_MAX);
    time.ok_or_else(|| invalid(format!("{ms} ms are more than a year")))
}

/// A line break in it would let a caller's text add headers.
pub(crate) fn line(text: &str) -> Result<Bytes, Refused> {
    at_most(text.len(), LINE_BYTES_MAX, "bytes in a URI or header")?;
    // The control characters beyond ASCII end no line of SIP, and come with wrongly encoded names.
    match text.contains(|c: char| c.is_ascii_control() && c != '\t') {
        true => Err(invalid(format!("{text:?} has a line break or another control character"))),
        false => Ok(printable(text.trim()).into()),
    }
}

/// A caller's name that was encoded twice has control characters, and applications copy it. Line
/// breaks stay, and are refused.
fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() && !matches!(c, '\t' | '\r' | '\n'), "?")
}

pub(crate) fn uri(text: &str) -> Result<Uri, Refused> {
    let uri = Uri::parse(&line(text)?)
        .ok()
        .filter(|uri| uri.is_sip() || uri.scheme().eq_ignore_ascii_case(b"tel"));
    let wrong = || invalid(format!("{text:?} is no URI like sip:bob@example.com or tel:+15550100"));
    uri.map(|uri| uri.without_headers()).ok_or_else(wrong)
}

pub(crate) fn callee(target: &Target) -> Result<Callee, Refused> {
    let uri = uri(&target.uri)?;
    at_most(target.path.len(), PATH_MAX, "proxies in a path")?;
    let path = target.path.iter().map(|proxy| self::uri(proxy)).collect::<Result<Vec<_>, _>>()?;
    let first = path.first().unwrap_or(&uri);
    let on = target.edge.as_ref().and_then(|edge| edge.parse::<PeerFlow>().ok());
    let on = on.filter(|line| line.peer.connection().is_some());
    let transport = first.param("transport").flatten().filter(|_| target.via.is_none());
    let can_be_opened = |name: &Bytes| Transport::parse(name).is_some_and(|it| !it.is_websocket());
    if on.is_none() && !transport.is_none_or(can_be_opened) {
        let uri = &target.uri;
        let why = "Rehome dials by UDP, TCP, TLS or SCTP";
        return Err(invalid(format!("{uri:?} cannot be reached: {why}")));
    }
    let hop = match &target.via {
        _ if on.is_some() => on.as_ref().map(|line| Destination::Peer(line.peer)),
        None => destination(first),
        Some(via) if target.replaces.is_some() && via.parse() == Ok(vocab::HAIRPIN) => {
            Some(vocab::HAIRPIN.into())
        }
        // The name of a group of next hops need not be a valid host name.
        Some(group) if !group.is_empty() && !group.contains([':', '.', ' ']) => {
            Some(at(Host::Name(line(group)?), 5060))
        }
        Some(via) => self::uri(&format!("sip:{via}")).ok().as_ref().and_then(destination),
    };
    let mut to = hop.ok_or_else(|| {
        let named = target.via.as_ref().unwrap_or(&target.uri);
        invalid(format!("{named:?} names no host to send to: give `via` as host:port"))
    })?;
    if let (Destination::Peer(peer), Some(edge), None) = (&mut to, &target.edge, &on) {
        let wrong = |_| invalid(format!("the edge {edge:?} is no address like 192.0.2.1:5070"));
        peer.flow = Some(Flow { edge: edge.parse().map_err(wrong)?, connection: None });
    }
    let next_hop = match &to {
        Destination::Peer(peer) => NextHop::Addr(peer.addr),
        Destination::Host { name, port, .. } => {
            NextHop::Host { host: Host::Name(name.clone()), port: *port }
        }
    };
    let path = path.into_iter().map(|proxy| NameAddr::new(proxy).print()).collect();
    let way =
        TargetRoute { to, path, is_behind_nat: target.behind_nat, peer_flow: on.map(Box::new) };
    let from = target.caller_id.as_deref().map(|text| {
        let wrong = |_| invalid(format!("{text:?} is no address like \"Al\" <sip:al@example.com>"));
        NameAddr::parse(&line(&printable(text))?).map(|it| untagged(&it)).map_err(wrong)
    });
    let called = target.to.as_deref().map_or_else(|| Ok(uri.clone()), self::uri)?;
    Ok(Callee {
        called,
        through: target.through.as_deref().cloned(),
        replaces: target.replaces.as_deref().map(line).transpose()?,
        outbound: OutboundLeg::new(uri).via(next_hop),
        way,
        from: from.transpose()?,
    })
}

/// A header that Rehome does not write itself, or the one that `also` allows.
pub(crate) fn header(name: &str, also: Option<&HeaderName>) -> Result<HeaderName, Refused> {
    self::name(name)?;
    if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.!%*_+`'~".contains(&byte)) {
        return Err(invalid(format!("{name:?} is no name of a header")));
    }
    let header = HeaderName::parse(name.as_bytes());
    match in_request(&header) == Fate::Passed || Some(&header) == also {
        true => Ok(header),
        false => Err(invalid(format!("Rehome writes the header {name} itself"))),
    }
}

pub(crate) fn body(body: &Body, also: Option<&HeaderName>) -> Result<(Headers, Bytes), Refused> {
    let lines: usize = body.headers.iter().map(|(name, value)| name.len() + value.len() + 4).sum();
    at_most(lines + body.text.len(), BYTES_MAX, "bytes of headers and text")?;
    let mut headers = Headers::default();
    for (name, value) in &body.headers {
        headers.push(header(name, also)?, line(value)?);
    }
    if !body.text.is_empty() && !headers.contains(&HeaderName::ContentType) {
        return Err(invalid("a text needs the header Content-Type".into()));
    }
    Ok((headers, body.text.clone().into()))
}

/// A response that makes or refreshes a dialog has Rehome's own Contact.
pub(crate) fn reply(reply: &Reply, is_of_dialog: bool) -> Result<Answer, Refused> {
    let status = StatusCode::new(reply.status).filter(|status| *status != StatusCode::TRYING);
    let wrong = || invalid(format!("{} is no status from 101 to 699", reply.status));
    let status = status.ok_or_else(wrong)?;
    let contact = (!is_of_dialog || status.code() >= 300).then_some(&HeaderName::Contact);
    let (headers, body) = body(&reply.body, contact)?;
    let reason = reply.reason.as_deref().map(line).transpose()?;
    Ok(Answer { reason, headers, body, ..Answer::new(status) })
}

/// A value as it is stored.
pub(crate) fn printed(value: &Value, what: &str) -> Result<Bytes, Refused> {
    at_most(depth(value), DEPTH_MAX, "levels of JSON")?;
    let text = text_of(value);
    at_most(text.len(), BYTES_MAX, what)?;
    Ok(text.into())
}

/// The state under a name, which many calls share. With its actions it still fits a reply.
pub(crate) fn shared_state(value: &Value) -> Result<Bytes, Refused> {
    printed_large(value, "bytes of state")
}

/// Like [`printed`], for what may fill most of a reply.
pub(crate) fn printed_large(value: &Value, what: &str) -> Result<Bytes, Refused> {
    at_most(depth(value), DEPTH_MAX, "levels of JSON")?;
    let text = text_of(value);
    at_most(text.len(), 3 * BYTES_MAX, what).map(|()| text.into())
}

/// `to_string` would pass each token through a formatter.
fn text_of(value: &Value) -> Vec<u8> {
    serde_json::to_vec(value).expect("a value has only texts as keys")
}

/// JSON from outside; no bytes at all stand for null.
pub(crate) fn json(bytes: &[u8]) -> Result<Value, Refused> {
    at_most(bytes.len(), REPLY_BYTES_MAX, "bytes of JSON")?;
    if bytes.is_empty() {
        return Ok(Value::Null);
    }
    let value = serde_json::from_slice(bytes);
    let value = value.map_err(|error| invalid(format!("it is no JSON: {error}")))?;
    at_most(depth(&value), DEPTH_MAX, "levels of JSON")?;
    Ok(value)
}

fn depth(value: &Value) -> usize {
    let items = value.as_array().into_iter().flatten();
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    items.chain(fields).map(|inner| depth(inner) + 1).max().unwrap_or(0)
}

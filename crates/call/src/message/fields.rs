//! Small readers and writers of header fields, and the limits of RFC 3261 §8.1.1.

use bytes::Bytes;
use interface::identity;
use sip_message::{
    HeaderName, Headers, Message, Method, NameAddr, Request, Response, StatusCode, parse_printed,
};

/// "A UAC MUST insert a Max-Forwards header field … its value … SHOULD be 70" (§8.1.1.6).
pub(crate) const MAX_FORWARDS: u8 = 70;
/// "the branch parameter MUST always begin with the characters z9hG4bK" (§8.1.1.7).
pub(crate) const MAGIC: &str = "z9hG4bK";

/// The largest CSeq: "MUST be less than 2**31" (RFC 3261 §8.1.1.5).
pub(crate) const CSEQ_MAX: u32 = (1 << 31) - 1;

/// The To tag of a message, empty when it has none; `None` when its To does not parse.
pub(crate) fn to_tag(headers: &sip_message::Headers) -> Option<Bytes> {
    Some(headers.to_tag().ok()?.unwrap_or_default())
}

/// The From tag of a message, empty when it has none; `None` when its From does not parse.
pub(crate) fn from_tag(headers: &sip_message::Headers) -> Option<Bytes> {
    Some(headers.from_tag().ok()?.unwrap_or_default())
}

/// An address with a tag; none when the tag is empty.
pub(crate) fn tagged(address: &Bytes, tag: &[u8]) -> Bytes {
    if tag.is_empty() {
        return address.clone();
    }
    [address, &b";tag="[..], tag].concat().into()
}

/// An address without its tag.
pub(crate) fn untagged(address: &NameAddr) -> Bytes {
    address.print_without("tag")
}

/// "Requests that can establish a dialog" and target refreshes name a Contact (§8.1.1.8, §12.2).
pub(crate) fn names_target(method: &Method) -> bool {
    matches!(
        method,
        Method::Invite | Method::Update | Method::Subscribe | Method::Refer | Method::Notify
    )
}

pub(crate) fn refreshes_target(method: &Method) -> bool {
    matches!(method, Method::Invite | Method::Update)
}

/// A request that we kept, as it was.
pub(crate) fn kept_request(bytes: &Bytes) -> Option<Request> {
    match kept_message(bytes)? {
        Message::Request(request) => Some(request),
        Message::Response(_) => None,
    }
}

pub(crate) fn kept_message(bytes: &Bytes) -> Option<Message> {
    parse_printed(bytes)
}

/// Whether a response may form or confirm a dialog.
pub(crate) fn forms_dialog(response: &Response) -> bool {
    response.status != StatusCode::TRYING
        && (response.status.is_provisional() || response.status.is_success())
}

/// RFC 7332 §5: "B2BUAs … MUST copy the Max-Forwards header field … decrement it"; `None` at 0.
pub(crate) fn remaining_forwards(request: &Request) -> Option<u8> {
    match request.headers.max_forwards() {
        Ok(Some(forwards)) => forwards.checked_sub(1),
        Ok(None) | Err(_) => Some(MAX_FORWARDS),
    }
}

/// Whether a message carries credentials for somebody beyond us.
pub(crate) fn has_credentials(headers: &Headers) -> bool {
    headers.contains(&HeaderName::Authorization)
        || headers.contains(&HeaderName::ProxyAuthorization)
}

/// Whether a response asks for credentials.
pub(crate) fn is_challenge(status: StatusCode) -> bool {
    status == StatusCode::UNAUTHORIZED || status == StatusCode::PROXY_AUTHENTICATION_REQUIRED
}

/// The reason of the 480 with which a request fails when its peer has opened no new connection.
pub(crate) const CONNECTION_GONE: &[u8] = b"Connection Is Gone";

/// Whether an edge says that a connection is gone.
pub(crate) fn is_flow_gone(response: &Response) -> bool {
    response.status == StatusCode::FLOW_FAILED && response.reason == vocab::FLOW_GONE
}

/// Whether an edge says that it has reached nobody.
pub(crate) fn is_unreached(response: &Response) -> bool {
    response.status == StatusCode::SERVICE_UNAVAILABLE
        && (response.reason == vocab::NO_CONNECTION
            || to_tag(&response.headers).is_none_or(|tag| tag.is_empty()))
}

fn word<'a>(request: &'a Request, name: &str) -> Option<&'a str> {
    identity::word(request.headers.get(&identity::HEADER)?, name)
}

/// The URI of the user who has sent a first request; empty if none has.
pub(crate) fn user_of(request: &Request) -> Bytes {
    word(request, "user").map(|uri| uri.to_owned().into()).unwrap_or_default()
}

/// The fingerprint of the password of a REGISTER or SUBSCRIBE; 0 if it has given none.
pub(crate) fn fingerprint_of(request: &Request) -> u32 {
    word(request, identity::FINGERPRINT).and_then(|it| it.parse().ok()).unwrap_or(0)
}

/// Whether the sender has listed its methods, and REFER is not among them.
pub(crate) fn lacks_refer(headers: &Headers) -> bool {
    headers.contains(&HeaderName::Allow) && !headers.has_option_tag(&HeaderName::Allow, "REFER")
}

/// `text` with the escapes of some ASCII characters undone.
pub(crate) fn unescaped(text: &str, is_wanted: impl Fn(u8) -> bool) -> String {
    let mut parts = text.split('%');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let byte = part.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok());
        match byte.filter(|byte| is_wanted(*byte)) {
            Some(byte) => plain.extend([char::from(byte)].into_iter().chain(part[2..].chars())),
            None => plain.extend(["%", part]),
        }
    }
    plain
}

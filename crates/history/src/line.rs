//! Describes a kept message, as the parser of the engine reads it.

use admin_api::SipLine;
use bytes::Bytes;
use sip_message::{HeaderName, Headers, Limits, Message, Uri, parse_datagram, parse_printed};
use vocab::{TokenKind, TokenSecret};

use crate::{Logged, peek};

/// Bytes of a text that a peer has chosen.
const TEXT_MAX: usize = 128;
/// The static payload types of RFC 3551 that phones use, which need no `rtpmap`.
const STATIC_CODECS: [(&str, &str); 5] =
    [("0", "PCMU"), ("3", "GSM"), ("8", "PCMA"), ("9", "G722"), ("18", "G729")];

/// All that the message itself says. Its `peer` is its address.
#[must_use]
pub fn line(logged: &Logged, secret: &TokenSecret) -> SipLine {
    let mut line = SipLine {
        at_us: logged.at_us,
        is_inbound: logged.is_inbound,
        is_stranger: logged.is_stranger,
        address: logged.address.to_string(),
        peer: logged.address.to_string(),
        method: text(peek::method(&logged.bytes).unwrap_or_default()),
        ..SipLine::default()
    };
    let bytes = Bytes::copy_from_slice(logged.bytes.trim_ascii_start());
    let parsed = parse_datagram(&bytes, &Limits::default());
    match parsed.or_else(|error| parse_printed(&bytes).ok_or(error)) {
        Ok(message) => {
            match &message {
                Message::Request(request) => line.subject = party(&request.uri),
                Message::Response(response) => {
                    line.status = response.status.code();
                    line.subject = text(&response.reason);
                }
            }
            line.has_to_tag = matches!(message.headers().to_tag(), Ok(Some(_)));
            line.codec = codec(message.body());
            add_headers(&mut line, message.headers(), secret);
        }
        Err(error) => match error.response() {
            // The refusal of a broken request repeats the headers that name it.
            Some(refusal) => {
                add_headers(&mut line, &refusal.headers, secret);
                line.subject.clone_from(&line.to);
            }
            None => {
                line.call_id = text(peek::header(&bytes, &["Call-ID", "i"]).unwrap_or_default());
                line.subject = format!("({error})");
            }
        },
    }
    line
}

fn add_headers(line: &mut SipLine, headers: &Headers, secret: &TokenSecret) {
    let call_id = headers.get(&HeaderName::CallId).cloned().unwrap_or_default();
    let from_tag = headers.from_tag().ok().flatten().unwrap_or_default();
    let to_tag = headers.to_tag().ok().flatten().unwrap_or_default();
    let branch = headers.top_branch().ok().flatten().unwrap_or_default();
    let tokens = [&to_tag[..], &from_tag[..], branch.strip_prefix(b"z9hG4bK").unwrap_or_default()];
    let mut tokens = tokens.into_iter().filter_map(|token| secret.read(token));
    line.key = tokens.find(|it| it.kind != TokenKind::Forward).map(|it| it.key.to_string());
    if line.is_inbound && line.method == "INVITE" && line.status == 0 && !line.has_to_tag {
        line.likely_key = Some(secret.call_key(&[&call_id[..], &from_tag[..]]).to_string());
    }
    line.call_id = text(&call_id);
    line.cseq = headers.cseq().map_or(0, |cseq| cseq.number);
    // The operator looks for a malformed address too, but its parameters may be secret.
    let unparsed = |name| headers.get(&name).map(|it| before_parameters(it)).unwrap_or_default();
    line.from = headers.from().map_or_else(|_| unparsed(HeaderName::From), |it| party(&it.uri));
    line.to = headers.to().map_or_else(|_| unparsed(HeaderName::To), |it| party(&it.uri));
    let cause = headers.get(&HeaderName::Reason).or(headers.get(&HeaderName::Warning));
    line.cause = cause.map(|cause| text(cause));
    line.has_credentials = headers.contains(&HeaderName::Authorization)
        || headers.contains(&HeaderName::ProxyAuthorization);
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(TEXT_MAX)]).into()
}

/// User and host alone, since the rest of a URI may be a password or a push token.
fn party(uri: &Uri) -> String {
    match (uri.decoded_user(), uri.host()) {
        (Some(user), Some(host)) => text(format!("{}@{host}", text(&user)).as_bytes()),
        (None, Some(host)) => text(host.to_string().as_bytes()),
        (_, None) => before_parameters(uri.as_bytes()),
    }
}

fn before_parameters(value: &[u8]) -> String {
    text(value.split(|byte| *byte == b';').next().unwrap_or_default())
}

fn codec(body: &[u8]) -> Option<String> {
    let sdp = std::str::from_utf8(body).ok()?;
    let after = |start: &str| sdp.lines().find_map(|line| line.strip_prefix(start));
    let number = after("m=audio ")?.split(' ').nth(2)?;
    let name = match after(&format!("a=rtpmap:{number} ")) {
        Some(map) => map.split('/').next()?,
        None => STATIC_CODECS.iter().find(|it| it.0 == number)?.1,
    };
    Some(text(name.as_bytes()))
}

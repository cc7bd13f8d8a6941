//! Reads the few fields that tell a call's story. The parser is not used, because the messages that
//! it refuses are those that an operator looks for.

use admin_api::SipLine;
use bytes::Bytes;
use sip_message::{NameAddr, Uri};
use vocab::{TokenKind, TokenSecret};

use crate::Logged;

/// Bytes of a text that a peer has chosen.
const TEXT_MAX: usize = 128;
/// The static payload types of RFC 3551 that phones use, which need no `rtpmap`.
const STATIC_CODECS: [(&str, &str); 5] =
    [("0", "PCMU"), ("3", "GSM"), ("8", "PCMA"), ("9", "G722"), ("18", "G729")];

fn lines(message: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut from = 0;
    memchr::memchr_iter(b'\n', message)
        .map(move |end| message[std::mem::replace(&mut from, end + 1)..end].trim_ascii_end())
}

/// The value of the first header with one of these names.
pub(crate) fn header<'a>(message: &'a [u8], names: &[&str]) -> Option<&'a [u8]> {
    lines(message.trim_ascii_start()).take_while(|line| !line.is_empty()).find_map(|line| {
        names.iter().find_map(|name| {
            let (first, rest) = line.split_at_checked(name.len())?;
            let rest = first.eq_ignore_ascii_case(name.as_bytes()).then_some(rest)?;
            Some(rest.trim_ascii_start().strip_prefix(b":")?.trim_ascii())
        })
    })
}

/// The number and the method.
pub(crate) fn cseq(message: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut words = header(message, &["CSeq"])?.split(u8::is_ascii_whitespace);
    words.next().zip(words.next_back())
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

/// The party of a From, a To or a bare URI.
pub(crate) fn party_of(value: &[u8]) -> String {
    let address = NameAddr::parse(&Bytes::copy_from_slice(value));
    address.map_or_else(|_| before_parameters(value), |it| party(&it.uri))
}

fn before_parameters(value: &[u8]) -> String {
    text(value.split(|byte| *byte == b';').next().unwrap_or_default())
}

fn parameter<'a>(value: &'a [u8], name: &str) -> Option<&'a [u8]> {
    value
        .split(|it| b";,".contains(it))
        .find_map(|it| it.trim_ascii().strip_prefix(name.as_bytes()))
}

fn codec(message: &[u8]) -> Option<String> {
    let after = |start: &str| lines(message).find_map(|it| it.strip_prefix(start.as_bytes()));
    let number = text(after("m=audio ")?.split(|it| *it == b' ').nth(2)?);
    match after(&format!("a=rtpmap:{number} ")) {
        Some(map) => map.split(|it| *it == b'/').next().map(text),
        None => STATIC_CODECS.iter().find(|it| it.0 == number).map(|it| it.1.into()),
    }
}

/// All that the message itself says. Its `peer` is its address.
#[must_use]
pub fn read(logged: &Logged, secret: &TokenSecret) -> SipLine {
    let message = logged.bytes.trim_ascii_start();
    let [from, to, call_id, via] = [["From", "f"], ["To", "t"], ["Call-ID", "i"], ["Via", "v"]]
        .map(|names| header(message, &names).unwrap_or_default());
    let mut words = lines(message).next().unwrap_or_default().splitn(3, |it| *it == b' ');
    let [first, second, third] = [(); 3].map(|()| words.next().unwrap_or_default());
    let (status, subject) = if first.starts_with(b"SIP/") {
        (text(second).parse().unwrap_or(u16::MAX), text(third))
    } else {
        let uri = Uri::parse(&Bytes::copy_from_slice(second));
        (0, uri.map_or_else(|_| before_parameters(second), |uri| party(&uri)))
    };
    let (to_tag, from_tag) = (parameter(to, "tag="), parameter(from, "tag="));
    let begins_call = logged.is_inbound && first == b"INVITE" && to_tag.is_none();
    let likely_key = || secret.call_key(&[call_id, from_tag.unwrap_or_default()]).to_string();
    let tokens = [to_tag, from_tag, parameter(via, "branch=z9hG4bK")];
    let mut tokens = tokens.into_iter().flatten().filter_map(|it| secret.read(it));
    let [from, to] = [from, to].map(party_of);
    let (number, method) = cseq(message).unwrap_or_default();
    SipLine {
        at_us: logged.at_us,
        is_inbound: logged.is_inbound,
        address: logged.address.to_string(),
        peer: logged.address.to_string(),
        call_id: text(call_id),
        key: tokens.find(|it| it.kind != TokenKind::Forward).map(|it| it.key.to_string()),
        likely_key: begins_call.then(likely_key),
        method: text(method),
        cseq: text(number).parse().unwrap_or(0),
        status,
        subject,
        cause: header(message, &["Reason", "Warning"]).map(text),
        from,
        to,
        has_to_tag: to_tag.is_some(),
        has_credentials: header(message, &["Authorization", "Proxy-Authorization"]).is_some(),
        codec: codec(message),
        ..SipLine::default()
    }
}

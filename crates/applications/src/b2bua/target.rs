//! The Request-URI of a call that is passed on: which part of it is compared with a route, and how
//! it is written for a next hop that expects its own host in it (RFC 3261 §19.1.6, RFC 3966).
//!
//! A `tel` URI is a number and has no host. Numbers are compared without their visual separators,
//! which "merely aid readability" (RFC 3966 §5.1.1).

use std::borrow::Cow;
use std::fmt;

use sip_message::{Host, Uri};
use telephone::{Number, Plan};

/// What the host and the port of a Request-URI are replaced by.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Domain {
    host: Host,
    port: Option<u16>,
}

impl Domain {
    /// Reads `example.com` or `example.com:5062`; `None` for anything else, a user part included.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let uri: Uri = format!("sip:{text}").parse().ok()?;
        let domain = Self { host: uri.host()?.clone(), port: uri.port() };
        domain.to_string().eq_ignore_ascii_case(text).then_some(domain)
    }

    /// `uri` at this host. What is neither a SIP URI nor a number stays as it is.
    ///
    /// A number becomes the user part, "including any parameters" (RFC 3261 §19.1.6). Of a SIP
    /// URI those parameters go that say how the host before was reached.
    pub(super) fn applied_to(&self, uri: &Uri) -> Uri {
        let mut text = Vec::with_capacity(uri.as_bytes().len() + 64);
        if is_tel(uri) {
            text.extend_from_slice(b"sip:");
            add_subscriber(uri, &mut text);
            text.extend_from_slice(format!("@{self};user=phone").as_bytes());
        } else if uri.is_sip() {
            text.extend_from_slice(uri.scheme());
            text.push(b':');
            if let Some(user) = uri.user() {
                text.extend_from_slice(user);
                if let Some(part) = uri.password() {
                    text.push(b':');
                    text.extend_from_slice(part);
                }
                text.push(b'@');
            }
            text.extend_from_slice(self.to_string().as_bytes());
            for (name, value) in uri.params().iter() {
                if [&b"transport"[..], b"maddr", b"ttl"]
                    .iter()
                    .any(|way| name.eq_ignore_ascii_case(way))
                {
                    continue;
                }
                text.push(b';');
                text.extend_from_slice(name);
                if let Some(value) = value {
                    text.push(b'=');
                    text.extend_from_slice(value);
                }
            }
        } else {
            return uri.clone();
        }
        // A `tel` URI may hold an escape that a SIP URI may not.
        Uri::parse(&text.into()).unwrap_or_else(|_| uri.clone())
    }
}

impl fmt::Display for Domain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.host)?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

/// The user or number that a request is for, without escapes.
pub(super) fn called(uri: &Uri) -> Option<Cow<'_, [u8]>> {
    if !is_tel(uri) {
        return uri.decoded_user();
    }
    let subscriber = &uri.as_bytes()["tel:".len()..];
    if !subscriber.contains(&b'%') {
        return Some(subscriber.into());
    }
    let nowhere = Domain { host: Host::from("invalid"), port: None };
    Some(nowhere.applied_to(uri).decoded_user()?.into_owned().into())
}

/// The URI with only the keys of its number, so that a carrier reads `+49(0)30` as the bars and the
/// routes did. `None` if the URI stays as it is, which it always does without a country.
pub(super) fn as_judged(uri: &Uri, plan: Plan) -> Option<Uri> {
    let number = plan.has_country().then(|| Number::in_uri(uri, plan))??;
    let (scheme, rest) = uri.as_bytes().split_at(uri.scheme().len() + 1);
    let end = rest.iter().position(|byte| b";:@".contains(byte)).unwrap_or(rest.len());
    // A local number like `42-100` may be the name of a user at the next hop.
    if end == number.keys().len() || !number.canonical().starts_with('+') {
        return None;
    }
    let keys = number.keys().replace('#', "%23");
    Uri::parse(&[scheme, keys.as_bytes(), &rest[end..]].concat().into()).ok()
}

fn is_tel(uri: &Uri) -> bool {
    uri.scheme().eq_ignore_ascii_case(b"tel")
}

/// `visual-separator` of RFC 3966 §3.
fn is_separator(byte: u8) -> bool {
    matches!(byte, b'-' | b'.' | b'(' | b')')
}

/// Appends what follows `tel:` as a user part: the digits, then the parameters as they are.
fn add_subscriber(tel: &Uri, out: &mut Vec<u8>) {
    let subscriber = &tel.as_bytes()[tel.scheme().len() + 1..];
    let digits = subscriber.iter().position(|&byte| byte == b';').unwrap_or(subscriber.len());
    for (index, &byte) in subscriber.iter().enumerate() {
        match byte {
            _ if index < digits && is_separator(byte) => {}
            // `user` of RFC 3261 §25.1; what is escaped already stays escaped.
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' => out.push(byte),
            _ if b"-_.!~*'()&=+$,;?/%".contains(&byte) => out.push(byte),
            _ => out.extend_from_slice(format!("%{byte:02X}").as_bytes()),
        }
    }
}

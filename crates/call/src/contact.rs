//! Contacts: what we write into ours, and what we take from a peer's (RFC 3261 §8.1.1.8, §12.1).
//!
//! Ours names the edge, so that requests within the dialog find any engine. The user part and the
//! parameters are those of the peer on the other leg: phones and carriers read the number, or that
//! a conference is one (`isfocus`), from there.

use bytes::{Bytes, BytesMut};
use sip_message::{HeaderName, Headers, NameAddr, Uri};

use crate::setting::Edge;

/// Parameters behind a Contact that tell of a binding or a way, not of the user agent.
const OF_A_BINDING: [&str; 4] = ["expires", "q", "reg-id", "temp-gruu"];
/// A longer user part, or longer parameters, are left out of ours.
const BYTES_MAX: usize = 512;

/// What the other leg's peer says of itself in its Contact, as far as ours repeats it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Described {
    /// Escaped as it came.
    pub(crate) user: Option<Bytes>,
    /// `;name=value`, one behind the other.
    pub(crate) params: Bytes,
}

impl Described {
    /// What the first Contact of a message tells.
    pub(crate) fn by(headers: &Headers) -> Option<Self> {
        let contact = headers.contact().ok().flatten()?;
        Some(Self { user: user_of(&contact.uri), params: features(&contact) })
    }

    /// What is known of a peer whose last Contact had this URI and these parameters.
    pub(crate) fn of(target: &Bytes, params: &Bytes) -> Self {
        let uri = Uri::parse(target).ok();
        Self { user: uri.as_ref().and_then(user_of), params: params.clone() }
    }

    /// A Contact of ours that says the same.
    pub(crate) fn print(&self, edge: &Edge) -> Bytes {
        let mut out = BytesMut::with_capacity(96);
        out.extend_from_slice(b"<sip:");
        if let Some(user) = &self.user {
            out.extend_from_slice(user);
            out.extend_from_slice(b"@");
        }
        edge.host.print_with_port(Some(edge.port), &mut out);
        out.extend_from_slice(b">");
        out.extend_from_slice(&self.params);
        out.freeze()
    }
}

/// The name under which a change of our Contact is stored among a leg's headers. An earlier version
/// sends it as a header of that name, which does no harm.
pub(crate) const EDIT: &str = "Rehome-Contact";

/// Whether an application sets Contact to `USER;TAG` or `;TAG`, with any number of tags.
pub(crate) fn is_edit(name: &str, value: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b";+*-_.".contains(&byte);
    name.eq_ignore_ascii_case("Contact")
        && value.len() <= BYTES_MAX
        && value.bytes().all(is_plain)
        && value.split_once(';').is_some_and(|(_, tags)| !tags.split(';').any(str::is_empty))
}

/// Gives the Contact of a message, if it has one, that user part and those feature tags (RFC 3840).
pub(crate) fn edit(headers: &mut Headers, value: &[u8]) -> Option<()> {
    let value = str::from_utf8(value).ok().filter(|value| is_edit("Contact", value))?;
    let (user, tags) = value.split_once(';')?;
    let ours = str::from_utf8(headers.get(&HeaderName::Contact)?).ok()?;
    let (address, _) = ours.strip_prefix("<sip:")?.split_once('>')?;
    let contact = match user {
        "" => format!("<sip:{address}>;{tags}"),
        user => format!("<sip:{user}@{}>;{tags}", address.rsplit('@').next()?),
    };
    headers.set(HeaderName::Contact, contact);
    Some(())
}

fn user_of(uri: &Uri) -> Option<Bytes> {
    uri.user().filter(|user| uri.is_sip() && !user.is_empty() && user.len() <= BYTES_MAX).cloned()
}

/// The parameters of the first Contact that describe the user agent (RFC 3840).
pub(crate) fn features_of(headers: &Headers) -> Bytes {
    headers.contact().ok().flatten().map(|contact| features(&contact)).unwrap_or_default()
}

fn features(contact: &NameAddr) -> Bytes {
    if contact.params.is_empty() {
        return Bytes::new();
    }
    let mut kept = contact.params.clone();
    for name in OF_A_BINDING {
        kept.remove(name);
    }
    let mut out = BytesMut::new();
    kept.print_into(&mut out);
    if out.len() > BYTES_MAX {
        return Bytes::new();
    }
    out.freeze()
}

/// The URI of the first Contact, without its headers; `None` when there is none that names a SIP
/// user agent.
pub(crate) fn uri_of(headers: &Headers) -> Option<Bytes> {
    let contact = headers.contact().ok().flatten()?;
    if !contact.uri.is_sip() {
        return None;
    }
    match contact.uri.headers() {
        Some(_) => Some(contact.uri.without_headers().as_bytes().clone()),
        None => Some(contact.uri.as_bytes().clone()),
    }
}

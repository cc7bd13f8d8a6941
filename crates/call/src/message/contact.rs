//! Contacts: what we write into ours, and what we take from a peer's (RFC 3261 §8.1.1.8, §12.1).
//!
//! Our Contact names the edge, so that requests within the dialog can reach any engine. Its user
//! part and parameters are copied from the peer on the other leg, because phones and carriers read
//! from them the peer's number, or that the peer is a conference (`isfocus`).

use bytes::{Bytes, BytesMut};
use sip_message::{Headers, Host, NameAddr, Uri};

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

/// A name and port that outlive the site: whoever answers there can reach an engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edge {
    /// The host.
    pub host: Host,
    /// The port.
    pub port: u16,
}

impl Described {
    /// What the first Contact of a message tells.
    pub(crate) fn by(headers: &Headers) -> Option<Self> {
        let contact = headers.parsed_contact()?;
        Some(Self { user: user_of(&contact.uri), params: features(contact) })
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

fn user_of(uri: &Uri) -> Option<Bytes> {
    uri.user().filter(|user| uri.is_sip() && !user.is_empty() && user.len() <= BYTES_MAX).cloned()
}

/// The parameters of the first Contact that describe the user agent (RFC 3840).
pub(crate) fn features_of(headers: &Headers) -> Bytes {
    headers.parsed_contact().map(features).unwrap_or_default()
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
    let contact = headers.parsed_contact()?;
    if !contact.uri.is_sip() {
        return None;
    }
    match contact.uri.headers() {
        Some(_) => Some(contact.uri.without_headers().as_bytes().clone()),
        None => Some(contact.uri.as_bytes().clone()),
    }
}

/// The first Contact of a 3xx that is not where `request` went (RFC 3261 §8.1.3.4).
pub(crate) fn redirection(headers: &Headers, request: &Bytes) -> Option<Bytes> {
    let asked = Uri::parse(&request.slice_ref(request.split(|it| *it == b' ').nth(1)?)).ok()?;
    let mut all = headers.contacts().ok()?.into_iter().map(|it| it.uri);
    let other = all.find(|it| (it.user(), it.host()) != (asked.user(), asked.host()))?;
    Some(other.without_headers().as_bytes().clone())
}

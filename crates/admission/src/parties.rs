//! What the policy stage of a call asks about the parties behind its first request.

use std::net::SocketAddr;

use sip_message::{Request, Uri};

use crate::config::Config;
use crate::destination::{Dialled, allows};
use crate::peers::TrustedPeer;

impl TrustedPeer {
    /// Whether the operator has given it a list of destinations that leaves something out.
    #[must_use]
    pub fn has_bars(&self) -> bool {
        self.is_pbx || self.dial.as_ref().is_some_and(|dial| *dial != ["*"])
    }

    /// Whether it is believed what it asserts.
    pub(crate) fn is_believed(&self) -> bool {
        !(self.is_for_phones || self.is_pbx || self.checks_caller && self.dial.is_some())
    }
}

impl Config {
    /// Whether there is a destination that somebody may not dial.
    #[must_use]
    pub fn bars_anybody(&self) -> bool {
        self.has_users() || self.peers.has_any_with_bars()
    }

    /// Whether a peer may have a URI dialled.
    #[must_use]
    pub fn lets_peer_dial(&self, peer: &TrustedPeer, uri: &Uri) -> bool {
        if peer.is_pbx {
            return self.may_dial(peer.dial.as_deref().unwrap_or_default(), uri);
        }
        let Some(dial) = &peer.dial else { return !self.has_users() };
        // A peer with `["*"]` may dial everything, and one with `[]` nothing.
        let inherited = if peer.has_bars() && !dial.is_empty() { &self.inherited[..] } else { &[] };
        allows(&[inherited, dial], uri, true, self.plan)
    }

    /// Whether an application with this `dial` may have a carrier dial a URI, whatever its host.
    #[must_use]
    pub fn lets_application_dial(&self, dial: &[String], uri: &Uri) -> bool {
        allows(&[&self.inherited, &self.home_prefixes, dial], uri, true, self.plan)
    }

    /// Whether a URI has no number, and leads whoever follows it back to the admission stage.
    #[must_use]
    pub fn leads_back(&self, uri: &Uri) -> bool {
        self.is_ours(uri) && is_name(uri)
    }

    /// The target of an attended transfer, without its number. The INVITE that follows finds its
    /// phone by Replaces, so the number need not be one that the sender may dial.
    #[must_use]
    pub fn attended(&self, refer: &Request, target: &Uri) -> Option<String> {
        let headers = replacing_headers(refer, target)?;
        let uri = Uri::sip(None, target.host()?, target.port());
        self.is_ours(target).then(|| format!("{uri}?{headers}"))
    }

    /// Whether a party that is heard from `source` may have the requests of its dialog sent to
    /// `named` (`None`: a host name). Those to a party without a tag look like new calls.
    #[must_use]
    pub fn may_name(&self, source: SocketAddr, named: Option<SocketAddr>, has_tag: bool) -> bool {
        let there = named.and_then(|named| self.peers.at(named));
        match self.peers.at(source) {
            Some(peer) if peer.is_ims || has_tag && !peer.has_bars() => true,
            Some(peer) => named.is_some() && there.is_none_or(|other| other.name == peer.name),
            None if !self.has_users() => true,
            None => {
                let host = source.ip().to_canonical();
                there.is_none() && named.is_some_and(|named| named.ip().to_canonical() == host)
            }
        }
    }
}

/// The headers within the target of a REFER, if that is an attended transfer.
pub(crate) fn replacing_headers(refer: &Request, target: &Uri) -> Option<String> {
    refer.headers.to_tag().ok()??;
    let headers = String::from_utf8_lossy(target.headers()?);
    let replaces = headers.split('&').any(|it| it.to_ascii_lowercase().starts_with("replaces="));
    replaces.then(|| headers.into())
}

/// Whether a carrier finds no number in a URI.
#[must_use]
pub fn is_name(uri: &Uri) -> bool {
    Dialled::by(uri) == Dialled::Name
}

/// Whether two URIs dial the same number.
#[must_use]
pub fn dial_alike(one: &Uri, other: &Uri) -> bool {
    one.as_bytes() == other.as_bytes() || {
        let dialled = Dialled::by(one);
        dialled.number().is_some() && dialled == Dialled::by(other)
    }
}

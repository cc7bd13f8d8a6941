//! Who is at each end of a message that is passed on.

use std::net::SocketAddr;
use std::sync::Arc;

use admission::{Config, TrustedPeer};
use servlet::Side;
use sip_message::{NameAddr, Uri};

use crate::dialog::leg::Leg;
use crate::message::destination::Destination;
use crate::state::call::Call;
use crate::state::client_transaction::Purpose;
use crate::state::server_transaction::ServerTransaction;

/// A party, by what it is trusted with.
#[derive(Debug)]
pub(super) enum Party<'a> {
    /// A user's or a stranger's. Whatever it dials passes admission. A proxied one has no leg.
    Phone(Option<&'a Leg>),
    /// It has its own destinations, and may dial at the operator's cost.
    Peer(Arc<TrustedPeer>),
    /// The operator or an application has chosen it, or nobody logs in. It may be a carrier.
    NextHop,
}

impl<'a> Party<'a> {
    fn at(rules: &'a Config, address: SocketAddr, leg: Option<&'a Leg>) -> Self {
        let is_hop = leg.is_some_and(|leg| leg.is_routed || !leg.trunk.is_empty());
        match rules.peers.at(address) {
            Some(peer) if !(peer.is_for_phones && rules.has_users()) => Self::Peer(peer),
            Some(_) | None if is_hop || !rules.has_users() => Self::NextHop,
            Some(_) | None => Self::Phone(leg),
        }
    }

    /// Who gets a request of ours, and answers it.
    pub(super) fn asked(rules: &'a Config, call: &'a Call, leg: u16, to: &Destination) -> Self {
        match to {
            Destination::Peer(peer) => Self::at(rules, peer.addr, call.crossing.leg(leg)),
            Destination::Host { name, .. } => {
                let peer = str::from_utf8(name).ok().and_then(|name| rules.peers.named(name));
                peer.filter(|peer| peer.is_pbx).map_or(Self::NextHop, Self::Peer)
            }
        }
    }

    /// Who has sent a request, and gets its responses.
    pub(super) fn sender_of(
        rules: &'a Config,
        call: &'a Call,
        server_tx: &ServerTransaction,
    ) -> Self {
        let leg = server_tx.leg.and_then(|leg| call.crossing.leg(leg));
        let source = server_tx.source.or(server_tx.peer().map(|peer| peer.addr));
        source.map_or(Self::Phone(leg), |source| Self::at(rules, source, leg))
    }

    pub(super) fn is_phone(&self) -> bool {
        matches!(self, Self::Phone(_))
    }

    /// Whether it is a phone or a customer's PBX, which never learns a withheld number.
    pub(super) fn is_customer(&self) -> bool {
        self.is_phone() || matches!(self, Self::Peer(peer) if peer.is_pbx)
    }

    /// Whether no destination is barred for it. An IMS core does its own barring.
    pub(super) fn is_free(&self, rules: &Config) -> bool {
        match self {
            Self::Phone(_) => false,
            Self::Peer(peer) if peer.dial.is_none() => peer.is_ims || !rules.has_users(),
            Self::Peer(peer) => peer.is_ims || !peer.has_bars(),
            Self::NextHop => true,
        }
    }

    /// Whether it may have a carrier dial this. A user's destinations count only with a password.
    /// Those of a PBX do not count, because its tenant would not pay for that call.
    pub(super) fn may_order(&self, rules: &Config, uri: &Uri) -> bool {
        self.is_free(rules)
            || rules.leads_back(uri)
            || matches!(self, Self::Peer(peer) if !peer.is_pbx && rules.lets_peer_dial(peer, uri))
    }

    /// Whether both are phones of one domain.
    pub(super) fn is_colleague_of(&self, other: &Self, rules: &Config) -> bool {
        self.domain(rules).is_some_and(|domain| other.domain(rules) == Some(domain))
    }

    fn domain<'r>(&self, rules: &'r Config) -> Option<&'r str> {
        let Self::Phone(leg) = self else { return None };
        let Some(leg) = leg else {
            return rules.domains.first().filter(|_| rules.domains.len() == 1).map(String::as_str);
        };
        let user = match leg.side {
            Side::Uas => leg.identity()?.user.as_ref()?.parse().ok()?,
            Side::Uac => NameAddr::parse(&leg.remote).ok()?.uri,
        };
        rules.domain_of(&user)
    }
}

/// The request that one of ours was made of, while its sender waits for the answer.
pub(super) fn cause(call: &Call, purpose: Purpose) -> Option<&ServerTransaction> {
    let (Purpose::Relay { server_tx } | Purpose::Proxy { server_tx }) = purpose else {
        return None;
    };
    call.local.server_tx(server_tx)
}

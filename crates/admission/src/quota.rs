//! Which bounds an admitted call counts against, and what it is answered beyond one.
//!
//! Deliberately absent: the counts. Replicas have them, and the engine asks for them.

use std::net::{IpAddr, Ipv6Addr};

use sip_message::{HeaderName, Method, Request, StatusCode};
use vocab::{Label, LabelKind};

use crate::config::Config;
use crate::sender::sender;
use crate::user::Bounds;
use crate::verdict::{Admitted, Arrived, Quota, Refusal};

/// The one of two [`Bounds`] that has no room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reached {
    /// The calls at once.
    AtOnce,
    /// The calls that have begun lately.
    Rate,
}

impl Reached {
    /// The key of that bound in the entry of a user, a tenant or a peer.
    #[must_use]
    pub fn key(self) -> &'static str {
        match self {
            Self::AtOnce => "calls_max",
            Self::Rate => "calls_per_minute",
        }
    }
}

impl Bounds {
    /// Which bound has no room for one more call beside `calls` at once and `begun` lately.
    #[must_use]
    pub fn reached(&self, calls: u32, begun: u32) -> Option<Reached> {
        if self.calls_max.is_some_and(|max| calls >= max) {
            Some(Reached::AtOnce)
        } else if self.calls_per_minute.is_some_and(|max| begun >= max) {
            Some(Reached::Rate)
        } else {
            None
        }
    }
}

impl Quota {
    pub(crate) fn new(kind: LabelKind, name: &str, bounds: Bounds) -> Self {
        Self { label: Label::new(kind, name), bounds, challenge: None }
    }

    /// The answer to a call for which this bound has no room.
    #[must_use]
    pub fn refusal(&self, reached: Reached) -> Refusal {
        let reason = match reached {
            Reached::AtOnce => self.why_full(),
            Reached::Rate => "Too Many Calls A Minute",
        };
        // A 503 lets a trunk try its next server. With Retry-After it would send us nothing for
        // that long, not even an emergency call (RFC 3261 §21.5.4).
        let status = match self.label.is(LabelKind::Peer) {
            true => StatusCode::SERVICE_UNAVAILABLE,
            false => StatusCode::FORBIDDEN,
        };
        self.challenge.clone().unwrap_or_else(|| Refusal::new(status, reason))
    }

    fn why_full(&self) -> &'static str {
        if self.label.is(LabelKind::Subscriber) {
            "Too Many Subscriptions"
        } else if !self.label.is(LabelKind::Tenant) {
            "Too Many Calls At Once"
        } else if self.bounds.calls_max == Some(0) {
            "Tenant Is Suspended"
        } else {
            "Tenant Has Too Many Calls At Once"
        }
    }
}

/// Adds the quotas of the tenant, the user, the peer and the source of a call that is no emergency,
/// or that of a subscriber.
pub(crate) fn add(admitted: &mut Admitted, request: &Request, arrived: &Arrived, config: &Config) {
    let Admitted { identity, bounds, quotas, .. } = admitted;
    // Even without a bound, the label is how the subscriptions of a user are found.
    if request.method == Method::Subscribe {
        let bounds = Bounds { calls_max: config.subscriptions_max, ..Bounds::default() };
        quotas.extend(identity.user.iter().map(|it| Quota::new(LabelKind::Subscriber, it, bounds)));
    }
    if request.method != Method::Invite || identity.is_emergency {
        return;
    }
    let peer = identity.peer.as_ref().and_then(|name| config.peers.named(name));
    let peer = peer.as_deref();
    if let Some(tenant) = &config.tenant
        && !arrived.is_for_a_dialog
        && !(identity.is_proven && takes_call_over(request, config))
    {
        quotas.push(Quota::new(LabelKind::Tenant, tenant, config.tenant_bounds));
    }
    quotas.extend(identity.user.as_ref().map(|user| Quota::new(LabelKind::User, user, *bounds)));
    quotas.extend(peer.map(|peer| Quota::new(LabelKind::Peer, &peer.name, peer.bounds)));
    if peer.is_none_or(|peer| peer.is_for_phones) {
        let source = network_of(sender(request, arrived, config).ip()).to_string();
        quotas.push(Quota::new(LabelKind::Source, &source, config.source_bounds));
    }
    quotas.retain(|quota| quota.bounds != Bounds::default());
    if identity.is_call_back {
        // No bound refuses a call-back, but it still counts when other calls are judged.
        for quota in quotas {
            quota.bounds.calls_max = quota.bounds.calls_max.and(Some(u32::MAX));
            quota.bounds.calls_per_minute = quota.bounds.calls_per_minute.and(Some(u32::MAX));
        }
    }
}

/// Whether a user picks up or fetches a call that the tenant has already.
fn takes_call_over(invite: &Request, config: &Config) -> bool {
    let Some(dialled) = invite.uri.decoded_user() else { return false };
    if config.slots.iter().any(|slot| *dialled == *slot.as_bytes()) {
        // A phone that is transferred to a slot waits there by itself.
        return !invite.headers.contains(&HeaderName::ReferredBy);
    }
    let code = config.pickup.as_ref();
    code.is_some_and(|code| dialled.len() > code.len() && dialled.starts_with(code.as_bytes()))
}

/// Whoever has one IPv6 address has its whole /64.
fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => Ipv6Addr::from_bits(v6.to_bits() >> 64 << 64).into(),
        v4 @ IpAddr::V4(_) => v4,
    }
}

//! Finds the tenant of a request (decision 51). The request is then judged by that tenant's rules,
//! which know no other domain, so a false claim only leads to a login that fails.

use std::net::SocketAddr;
use std::sync::Arc;

use interface::identity::{Identity, MWI};
use sip_message::{HeaderName, Method, Request, StatusCode, Uri};
use telephone::{Format, Number};

use crate::config::Config;
use crate::known::Known;
use crate::ownership::Serves;
use crate::peers::TrustedPeer;
use crate::sender::{credentials_of, sender};
use crate::trunk::{self, TrunkPeer};
use crate::verdict::{Arrived, Refusal};

/// Every way in which a trunk may write numbers.
const FORMATS: [Option<Format>; 5] = [
    None,
    Some(Format::Plus),
    Some(Format::Digits),
    Some(Format::International),
    Some(Format::National),
];

impl Config {
    /// Adds, replaces or removes one tenant with its numbers.
    pub fn set_tenant(&mut self, domain: &str, rules: Option<Arc<Self>>) {
        let old = self.tenants.remove(domain);
        let before = old.as_ref().map_or(&[][..], |it| &it.tenant_numbers);
        let after = rules.as_ref().map_or(&[][..], |it| &it.tenant_numbers);
        self.blocks.replace(domain, before, after);
        self.tenants.extend(rules.map(|rules| (domain.to_owned(), rules)));
    }

    /// Moves the tenants of `old` here, in place of any that these rules have.
    pub fn take_tenants_of(&mut self, old: &mut Self) {
        self.tenants = std::mem::take(&mut old.tenants);
        self.blocks = std::mem::take(&mut old.blocks);
    }

    /// The rules of the tenant in whose domain a URI is.
    #[must_use]
    pub fn tenant_at(&self, uri: &Uri) -> Option<&Self> {
        let host = uri.host().filter(|_| !self.tenants.is_empty())?;
        self.tenants.get(&host.to_string().to_ascii_lowercase()).map(Arc::as_ref)
    }

    /// The domain of a URI, if that is the operator's or a tenant's.
    fn any_domain_of(&self, uri: &Uri) -> Option<&str> {
        self.tenant_at(uri).unwrap_or(self).domain_of(uri)
    }

    /// The domain that a phone says it is of. An anonymous call has none in From.
    pub(crate) fn claimed_domain(
        &self,
        request: &Request,
        arrived: &Arrived,
        known: &Known,
    ) -> Option<&str> {
        let headers = &request.headers;
        let named = |name: &str| {
            let tenant = self.tenants.get_key_value(name).map(|(domain, _)| domain);
            tenant.or(self.domains.iter().find(|it| *it == name)).map(String::as_str)
        };
        let of = |name| self.any_domain_of(&headers.addresses(name).ok()?.first()?.uri);
        let is_register = request.method == Method::Register;
        of(if is_register { HeaderName::To } else { HeaderName::From })
            .or_else(|| credentials_of(request).find_map(|it| named(&it.realm)))
            .or_else(|| of(HeaderName::parse(b"P-Preferred-Identity")))
            .or_else(|| self.any_domain_of(&request.uri))
            .or_else(|| named(known.domain_at(arrived.now, sender(request, arrived, self))?))
            // A call that has replaced another one has no domain in From, and after a failover the
            // phone's address is not known yet.
            .or_else(|| of(HeaderName::ReferredBy))
            .or_else(|| of(HeaderName::ReferTo))
    }

    /// The realm of a challenge.
    pub(crate) fn realm_for(&self, request: &Request, arrived: &Arrived, known: &Known) -> &str {
        let claimed =
            (self.domains.len() > 1).then(|| self.claimed_domain(request, arrived, known));
        claimed.flatten().or(self.domains.first().map(String::as_str)).unwrap_or_default()
    }

    /// The tenant that a peer calls; `None` for the operator's own office.
    ///
    /// # Errors
    /// When several tenants have accounts at the peer's address, and the request names none.
    pub(crate) fn tenant_of_peer(
        &self,
        request: &Request,
        arrived: &Arrived,
    ) -> Result<Option<String>, Refusal> {
        let Some(mut peer) = self.peers.at(arrived.source) else { return Ok(None) };
        if let Some(named) = self.peers.named_in_uri(arrived.source, request) {
            peer = named;
        } else if self.peers.has_several_offices_at(arrived.source) {
            let is_ping = request.method == Method::Options && request.uri.user().is_none();
            match self.peer_of_called_office(request, arrived.source) {
                Some(called) => peer = called,
                // A carrier would take a refusal of its ping for an outage of all accounts.
                None if is_ping => return Ok(None),
                None => {
                    return Err(Refusal::new(StatusCode::NOT_FOUND, "No Such Account Or Number"));
                }
            }
        }
        Ok(match &peer.serves {
            Serves::Operator => None,
            Serves::Tenant(own) => Some(own.clone()),
            Serves::All => self.tenant_called_through(&peer, request).map(Into::into),
        })
    }

    /// Chooses among the peers of several offices at one address, for a request whose Request-URI
    /// names no account. A request that names no tenant is the operator's, if the operator has a
    /// peer there.
    fn peer_of_called_office(
        &self,
        request: &Request,
        source: SocketAddr,
    ) -> Option<Arc<TrustedPeer>> {
        let serving = |tenant: Option<&str>| {
            self.peers.on_line(source, None, tenant).filter(|peer| peer.serves.has(tenant))
        };
        // The format of a number depends on the trunk, which is not known yet. So each format is
        // tried, and counts only if the trunk of the number's owner has it.
        let by_number = |uri: &Uri| {
            FORMATS.into_iter().find_map(|format| {
                let peer = serving(Some(self.owner_of_number(uri, format)?))?;
                (format_of(&peer) == format).then_some(peer)
            })
        };
        let by_number_in_to =
            || by_number(&trunk::called_in_to(request)?).filter(|peer| peer.is_called_in_to());
        let by_domain = || serving(Some(self.tenant_at(&request.uri)?.tenant.as_deref()?));
        by_number(&request.uri)
            .or_else(by_number_in_to)
            .or_else(by_domain)
            .or_else(|| self.peers.named_in_to(source, request))
            .or_else(|| serving(None))
    }

    /// The tenant whose number or domain is called through a peer that serves all tenants.
    fn tenant_called_through(&self, peer: &TrustedPeer, request: &Request) -> Option<&str> {
        let in_to = if peer.is_called_in_to() { trunk::called_in_to(request) } else { None };
        self.owner_of_number(in_to.as_ref().unwrap_or(&request.uri), format_of(peer))
            .or_else(|| self.tenant_at(&request.uri)?.tenant.as_deref())
    }

    fn owner_of_number(&self, uri: &Uri, format: Option<Format>) -> Option<&str> {
        let mut number = Number::in_uri(uri, self.plan)?;
        if let Some(format) = format {
            number = number.sent_as(format);
        }
        self.blocks.owner(&number.canonical())
    }

    /// Moves a URI that names a trunk's account at a foreign host into this office's domain. A
    /// carrier may write its own domain there, where others write our address.
    pub(crate) fn account_in_our_domain(&self, trunk: &TrunkPeer, uri: &Uri) -> Option<Uri> {
        if trunk.account.is_none() || trunk.account != trunk::account_in(uri) || self.is_ours(uri) {
            return None;
        }
        telephone::at_host(uri, self.domains.first()?)
    }

    /// A call stays within its tenant. One of no tenant enters one if the operator's application
    /// has dialled it.
    pub(crate) fn tenant_of_hairpin(&self, request: &Request) -> Option<String> {
        let Identity { tenant, dialled_by, .. } = Identity::of(&request.headers)?;
        let may_enter = dialled_by.is_some_and(|by| by == MWI || !by.starts_with("rehome."));
        tenant.or_else(|| self.tenant_at(&request.uri).filter(|_| may_enter)?.tenant.clone())
    }
}

fn format_of(peer: &TrustedPeer) -> Option<Format> {
    peer.trunk.as_ref()?.format
}

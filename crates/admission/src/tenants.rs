//! Finds the tenant of a request (decision 51). The request is then judged by that tenant's rules,
//! which know no other domain, so a false claim only leads to a login that fails.

use std::sync::Arc;

use interface::identity::{Identity, MWI};
use sip_message::{HeaderName, Method, Request, Uri};
use telephone::Number;

use crate::config::Config;
use crate::known::Known;
use crate::ownership::Serves;
use crate::sender::{credentials_of, sender};
use crate::trunk;
use crate::verdict::Arrived;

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

    /// The tenant that a peer calls. Several tenants may have accounts at one address.
    pub(crate) fn tenant_of_peer(&self, request: &Request, arrived: &Arrived) -> Option<String> {
        let line = trunk::line(request);
        let called = |peer: Arc<crate::TrustedPeer>| {
            let trunk = peer.trunk.as_ref();
            let in_to =
                trunk.filter(|it| it.is_called_in_to).and_then(|_| trunk::called_in_to(request));
            let mut number = Number::in_uri(in_to.as_ref().unwrap_or(&request.uri), self.plan)?;
            if let Some(format) = trunk.and_then(|it| it.format) {
                number = number.sent_as(format);
            }
            self.blocks.owner(&number.canonical())
        };
        let wanted = called(self.peers.on_line(arrived.source, line, None)?)
            .or_else(|| self.tenant_at(&request.uri)?.tenant.as_deref());
        match &self.peers.on_line(arrived.source, line, wanted)?.serves {
            Serves::Operator => None,
            Serves::Tenant(own) => Some(own.clone()),
            Serves::All => wanted.map(Into::into),
        }
    }

    /// A call stays within its tenant. One of no tenant enters one if the operator's application
    /// has dialled it.
    pub(crate) fn tenant_of_hairpin(&self, request: &Request) -> Option<String> {
        let Identity { tenant, dialled_by, .. } = Identity::of(&request.headers)?;
        let may_enter = dialled_by.is_some_and(|by| by == MWI || !by.starts_with("rehome."));
        tenant.or_else(|| self.tenant_at(&request.uri).filter(|_| may_enter)?.tenant.clone())
    }
}

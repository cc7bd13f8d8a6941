//! A customer's PBX: the numbers that it owns, and the caller that it may show (decision 62).
//!
//! A foreign number is replaced and never refused, so that a PBX with a wrong setting still reaches
//! the emergency service.

use interface::privacy::{self, Privacy};
use sip_message::{HeaderName, Headers, Method, NameAddr, Request, Uri};
use telephone::{Format, Number};

use crate::claims;
use crate::config::Config;
use crate::ownership::{Pbx, is_within};
use crate::peers::TrustedPeer;
use crate::user::Name;
use crate::verdict::Admitted;

/// A longer number is nobody's, and would be stored with the call.
const NUMBER_BYTES_MAX: usize = 32;

impl Config {
    /// Whether the trunk of this name leads to a customer's PBX, and not to a carrier.
    #[must_use]
    pub fn is_pbx(&self, trunk: &str) -> bool {
        self.peers.named(trunk).is_some_and(|peer| peer.is_pbx)
    }

    /// The PBX that owns a number, in any spelling.
    pub(crate) fn pbx_with(&self, number: &str) -> Option<&Pbx> {
        let number = Number::dialled(number, self.plan)?;
        self.pbxs.iter().find(|pbx| pbx.owns(&number.canonical()))
    }

    /// The PBX that registers as this user.
    pub(crate) fn pbx_of(&self, name: &Name) -> Option<&Pbx> {
        self.pbxs.iter().find(|pbx| pbx.user.as_ref() == Some(name))
    }

    /// The user that a From means. A PBX writes one of its numbers there.
    pub(crate) fn user_named_by(&self, from: &Uri) -> Option<Name> {
        let name = self.name_of(from)?;
        self.pbx_with(&name.name).and_then(|pbx| pbx.user.clone()).or(Some(name))
    }

    /// What a PBX means by a Request-URI: it dials as the users of its tenant do.
    pub(crate) fn dialled_by_pbx(&self, uri: &Uri) -> Option<Uri> {
        let at_home = telephone::at_host(&uri.without_param("maddr"), self.domains.first()?)?;
        self.with_area_code(&at_home).or(Some(at_home))
    }
}

/// A sender that may show only certain numbers.
pub(crate) struct Customer<'a> {
    config: &'a Config,
    domain: &'a str,
    name: &'a str,
    blocks: &'a [String],
    main_number: Option<&'a String>,
}

impl<'a> Customer<'a> {
    /// A copy of the headers of a request that may turn out to be a customer's.
    pub(crate) fn claims_in(
        request: &Request,
        peer: Option<&TrustedPeer>,
        config: &Config,
    ) -> Option<Headers> {
        let is_by_address = peer.is_some_and(|peer| peer.is_pbx || peer.checks_caller);
        let is_concerned = match request.method {
            Method::Invite => is_by_address || !config.pbxs.is_empty(),
            Method::Register | Method::Options => false,
            _ => is_by_address,
        };
        is_concerned.then(|| request.headers.clone())
    }

    /// `None` if the sender of an admitted request is a carrier, a phone or a stranger.
    pub(crate) fn of(
        admitted: &Admitted,
        peer: Option<&'a TrustedPeer>,
        config: &'a Config,
    ) -> Option<Self> {
        let domain = config.tenant.as_deref()?;
        let identity = &admitted.identity;
        let of_pbx = |pbx: &'a Pbx| Self {
            config,
            domain,
            name: &pbx.name,
            blocks: &pbx.blocks,
            main_number: pbx.number.as_ref(),
        };
        if let Some(user) = &identity.user {
            let name = config.name_of(&user.parse().ok()?)?;
            return config.pbx_of(&name).map(of_pbx);
        }
        let peer = peer?;
        let without_numbers =
            Self { config, domain, name: &peer.name, blocks: &[], main_number: None };
        if peer.is_pbx {
            // A new trunk is in force a moment before the rules of its tenant are.
            let pbx = config.pbxs.iter().find(|pbx| pbx.name == peer.name);
            return Some(pbx.map_or(without_numbers, of_pbx));
        }
        // A peer that may dial nothing is the tenant's carrier, whose callers are anybody.
        if peer.checks_caller && (peer.dial.is_some() || identity.is_emergency) {
            return Some(Self { blocks: &config.tenant_numbers, ..without_numbers });
        }
        None
    }

    /// Replaces all that a request claims of its caller by what holds. `came` has the headers that
    /// the request arrived with.
    pub(crate) fn vouch(&self, came: &Headers, request: &mut Request, admitted: &mut Admitted) {
        let identity = &mut admitted.identity;
        let headers = &mut request.headers;
        claims::disbelieve(headers, false);
        claims::forget_routes(headers);
        let mut from = came.from().unwrap_or_else(|_| NameAddr::new(self.uri_of(self.name)));
        // The emergency service calls back, and finds the address by the number.
        let diversion = if identity.is_emergency { None } else { self.own_diversion(came) };
        let forwarder = diversion.as_ref().and_then(|address| self.own_number(&address.uri));
        let number = forwarder
            .or_else(|| self.own_number(&from.uri))
            .or_else(|| self.preferred_number(came))
            .or_else(|| self.main_number.cloned());
        let own = self.uri_of(number.as_deref().unwrap_or(self.name));

        let is_extension = Number::in_uri(&from.uri, self.config.plan)
            .is_some_and(|number| self.config.is_short(number.keys()));
        let stays_inside = is_extension && identity.is_barred;
        if !privacy::is_anonymous(&from.uri) && !stays_inside {
            from.uri = self.shown(&from.uri, diversion.is_some()).unwrap_or_else(|| own.clone());
        }
        headers.set(HeaderName::From, from.print());
        if let Some(diversion) = diversion {
            headers.set(HeaderName::parse(b"Diversion"), diversion.print());
        }
        if Privacy::of(came).withholds_number() {
            privacy::declare(headers);
        }

        if identity.user.is_none() {
            identity.asserted = Some(own.to_string());
        }
        identity.is_checked = true;
        let address = identity.uri().unwrap_or_default();
        admitted.asserted = Some(match number {
            Some(number) => format!("<tel:{number}>, <{address}>"),
            None => format!("<{address}>"),
        });
    }

    /// The URI of a From that may be shown. It stays as it came if it has `+` or a national prefix,
    /// because responses repeat it.
    fn shown(&self, from: &Uri, is_forwarded: bool) -> Option<Uri> {
        let number = if is_forwarded { self.public_number(from) } else { self.own_number(from) }?;
        if Number::in_uri(from, self.config.plan)?.is_public() {
            return Some(from.clone());
        }
        Some(self.uri_of(&number))
    }

    /// The last Diversion (RFC 5806), if an own number has forwarded the call.
    fn own_diversion(&self, came: &Headers) -> Option<NameAddr> {
        let mut last = came.addresses(HeaderName::parse(b"Diversion")).ok()?.into_iter().next()?;
        last.uri = self.uri_of(&self.own_number(&last.uri)?);
        Some(last)
    }

    fn preferred_number(&self, came: &Headers) -> Option<String> {
        let names = ["P-Preferred-Identity", "P-Asserted-Identity", "Remote-Party-ID"];
        let names = names.into_iter().map(|name| HeaderName::parse(name.as_bytes()));
        let mut addresses = names.flat_map(|name| came.addresses(name)).flatten();
        addresses.find_map(|address| self.own_number(&address.uri))
    }

    fn own_number(&self, uri: &Uri) -> Option<String> {
        self.public_number(uri).filter(|number| is_within(self.blocks, number))
    }

    /// Many PBXs leave out the `+`.
    fn public_number(&self, uri: &Uri) -> Option<String> {
        let mut number = Number::in_uri(uri, self.config.plan)?;
        if !number.is_public() {
            number = number.sent_as(Format::Digits);
        }
        let canonical = number.canonical();
        let is_plain = canonical.strip_prefix('+')?.bytes().all(|key| key.is_ascii_digit());
        (is_plain && canonical.len() <= NUMBER_BYTES_MAX).then(|| canonical.into_owned())
    }

    fn uri_of(&self, user: &str) -> Uri {
        Uri::sip(Some(user), self.domain, None)
    }
}

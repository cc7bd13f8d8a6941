//! What admission does with the numbers that users own: it names their owner where a request means
//! the user, and finds the number that a call shows (RFC 3325 §6).

use std::sync::Arc;

use interface::identity::names_inside;
use sip_message::{HeaderName, Headers, Method, Request, Uri};
use telephone::Number;

use crate::config::Config;
use crate::destination::bars_service;
use crate::known::Known;
use crate::stats::Stats;
use crate::user::{Name, User};
use crate::verdict::{Arrived, Stop};

/// The packages whose resource is the state of a user.
const OF_USERS: [&[u8]; 3] = [b"dialog", b"presence", b"message-summary"];

/// Looks numbers up for one request.
pub(crate) struct Owners<'a> {
    pub(crate) config: &'a Config,
    pub(crate) known: &'a Known,
    pub(crate) arrived: &'a Arrived,
}

impl Owners<'_> {
    /// A directory that is away refuses nothing here: the number then stands for itself.
    fn of(&self, number: &str, domain: &str) -> Result<Option<Arc<User>>, Stop> {
        let name = Number::dialled(number, self.config.plan)
            .and_then(|_| Name::new(number.as_bytes(), domain));
        match name.map(|name| self.known.user(self.arrived, &name, &mut Stats::default())) {
            Some(Err(Stop::Refused(_))) | None => Ok(None),
            Some(found) => found,
        }
    }

    /// Whether a caller of `domain` with this `dial` reaches the short code of a public service by
    /// a URI. No list has to allow that, but a bar or an extension with that number comes first.
    pub(crate) fn is_open_service(
        &self,
        uri: &Uri,
        domain: &str,
        dial: &[String],
    ) -> Result<bool, Stop> {
        let config = self.config;
        let Some(number) = Number::in_uri(uri, config.plan) else { return Ok(false) };
        if !number.is_public_service() || !config.is_ours(uri) || names_inside(uri) {
            return Ok(false);
        }
        let lists = [&config.inherited[..], &config.home_prefixes, dial];
        if config.is_internal(number.keys()) || bars_service(lists, uri, config.plan) {
            return Ok(false);
        }
        let domain = config.domain_of(uri).unwrap_or(domain);
        Ok(self.of(number.keys(), domain)?.is_none())
    }

    /// The Request-URI that a user of `domain` means, if that is another one.
    pub(crate) fn meant_by(&self, request: &Request, domain: &str) -> Result<Option<Uri>, Stop> {
        let (config, uri) = (self.config, &request.uri);
        if self.arrived.is_for_a_dialog || !config.is_ours(uri) {
            return Ok(None);
        }
        let user = uri.decoded_user().unwrap_or_default();
        let (user, named) = (String::from_utf8_lossy(&user), config.domain_of(uri));
        let pickup = config.pickup.as_deref().filter(|code| user.starts_with(code));
        let of_key = code_of_key(&user, &config.codes);
        let code = match (&request.method, pickup.or(of_key)) {
            (Method::Subscribe, _) if is_about_a_user(&request.headers) => {
                of_key.unwrap_or_default()
            }
            (Method::Invite, Some(code)) => code,
            (Method::Invite, None) if config.domains.len() > 1 => {
                let Some(own) = config.as_meant_in(domain, uri) else { return Ok(None) };
                let there = named.map(|named| self.of(&user, named)).transpose()?.flatten();
                return Ok(there.is_none().then_some(own));
            }
            _ => return Ok(None),
        };
        let number = &user[code.len()..];
        let owner = self.of(number, named.unwrap_or(domain))?;
        let owner = owner.filter(|it| it.domain == domain && it.name != number);
        Ok(owner.map(|it| Uri::sip(Some(&format!("{code}{}", it.name)), domain, None)))
    }

    /// A carrier may write its own host behind a number of ours, or that of a NAT.
    pub(crate) fn called_by_trunk(&self, uri: &Uri) -> Result<Option<Uri>, Stop> {
        let number = Number::in_uri(uri, self.config.plan).filter(Number::is_public);
        let foreign = number.zip(self.config.domains.first()).filter(|_| !self.config.is_ours(uri));
        let Some((number, domain)) = foreign else { return Ok(None) };
        let number = number.canonical();
        let owner =
            self.of(&number, domain)?.filter(|it| it.numbers.iter().any(|it| *it == number));
        Ok(owner.and_then(|owner| telephone::at_host(uri, &owner.domain)))
    }
}

/// The BLF key of a user's switch has a feature code and a star before that user.
fn code_of_key<'a>(dialled: &'a str, codes: &[String]) -> Option<&'a str> {
    let user =
        codes.iter().find_map(|code| dialled.strip_prefix(code.as_str())?.strip_prefix('*'))?;
    dialled.strip_suffix(user)
}

fn is_about_a_user(headers: &Headers) -> bool {
    let package = headers.get(&HeaderName::Event).and_then(|it| it.split(|it| *it == b';').next());
    package.is_some_and(|package| OF_USERS.contains(&package.trim_ascii()))
}

/// The P-Asserted-Identity of a user who has a number to show. A number that the phone has chosen
/// stands first, and so counts before the one that a trunk has for the user. A From with an own
/// number gets the user's address.
pub(crate) fn asserted(headers: &mut Headers, user: &User, config: &Config) -> Option<String> {
    user.numbers.first()?;
    let own = |uri: &Uri| {
        let number = Number::in_uri(uri, config.plan)?;
        user.numbers.iter().find(|own| number.is_written(own))
    };
    let (mut from, address) = (headers.from().ok()?, user.own_name().uri());
    let in_from = own(&from.uri).filter(|number| **number != user.name);
    if in_from.is_some() {
        from.uri = address.clone();
        headers.set(HeaderName::From, from.print());
    }
    let names = [HeaderName::parse(b"P-Preferred-Identity"), HeaderName::PAssertedIdentity];
    let mut preferred = names.into_iter().flat_map(|name| headers.addresses(name)).flatten();
    match preferred.find_map(|it| own(&it.uri)).or(in_from) {
        Some(chosen) => Some(format!("<tel:{chosen}>, <{address}>")),
        None => Some(format!("<{address}>, <tel:{}>", user.number.as_ref()?)),
    }
}

//! Which requests are emergency calls (RFC 5031), and the bound on those of strangers.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use interface::identity::{self, GROUP, Identity, QUEUE, TRANSFER};
use sip_message::{HeaderName, Headers, Method, Request, Uri};
use telephone::Number;
use vocab::Instant;

use crate::config::Config;
use crate::destination::Dialled;
use crate::known::Known;
use crate::location;
use crate::nonce::REPEATS_FOR;
use crate::peers::TrustedPeer;
use crate::user::Name;
use crate::verdict::{Arrived, Stop};

const MINUTE: Duration = Duration::from_secs(60);

/// The emergency number that a request calls.
///
/// # Errors
/// When the request has to wait, until the directory says whether a user has that number.
pub(crate) fn number<'a>(
    request: &Request,
    arrived: &Arrived,
    config: &'a Config,
    known: &Known,
) -> Result<Option<&'a String>, Stop> {
    if request.method != Method::Invite || arrived.is_for_a_dialog {
        return Ok(None);
    }
    let service = request.uri.as_bytes().split(|byte| *byte == b'.').next().unwrap_or_default();
    if service.eq_ignore_ascii_case(b"urn:service:sos") {
        return Ok(config.emergency.first());
    }
    if request.uri.has_param(identity::VOICEMAIL) {
        return Ok(None);
    }
    let dialled = Dialled::by(&request.uri);
    let is_dialled = |number: &&String| Some(number.as_str()) == dialled.number();
    if let Some(listed) = config.emergency.iter().find(is_dialled) {
        return Ok(Some(listed));
    }
    match config.emergency_of_country.iter().find(is_dialled) {
        Some(number) if !is_extension(number, request, arrived, config, known)? => Ok(Some(number)),
        Some(_) | None => Ok(None),
    }
}

/// Decides whether a call that another call has dialled is an emergency call. One that only looks
/// like it is barred, so that it stays in the office even if nobody there takes it.
///
/// # Errors
/// When the request has to wait, until the directory says whether a user has its number.
pub(crate) fn judge_hairpin(
    request: &Request,
    caller: &mut Identity,
    arrived: &Arrived,
    config: &Config,
    known: &Known,
) -> Result<(), Stop> {
    caller.is_emergency = false;
    let dialled = Dialled::by(&request.uri);
    let named = config.emergency_numbers().find(|it| Some(it.as_str()) == dialled.number());
    if let Some(named) = named {
        let by = caller.dialled_by.as_deref().unwrap_or_default();
        let is_plain = !request.uri.has_param(identity::KIND);
        // A plain destination means whoever has that number, as it does in a menu or a forward.
        let is_destination = by != TRANSFER && by.starts_with("rehome.");
        if identity::names_inside(&request.uri)
            || is_plain && rings_colleague(request, by)
            || is_plain && is_destination && is_user(named, request, arrived, config, known)?
        {
            caller.is_barred = true;
            return Ok(());
        }
    }
    caller.is_emergency = number(request, arrived, config, known)?.is_some();
    Ok(())
}

/// Whether the application `by` rings a member or an agent, or brings a failed transfer back.
/// Groups and queues send `Reject-Contact` to members and agents, but not to their `otherwise`.
fn rings_colleague(request: &Request, by: &str) -> bool {
    let has = |name: &[u8]| request.headers.contains(&HeaderName::parse(name));
    match by {
        GROUP | QUEUE => has(b"Reject-Contact"),
        TRANSFER => !has(b"Referred-By"),
        _ => false,
    }
}

/// Whether a carrier calls a number that an emergency call has shown within the last hour.
pub(crate) fn is_call_back(
    request: &Request,
    peer: Option<&TrustedPeer>,
    arrived: &Arrived,
    config: &Config,
) -> bool {
    if config.emergency_calls.is_empty() || request.method != Method::Invite {
        return false;
    }
    if arrived.is_for_a_dialog || peer.is_none_or(|peer| peer.is_pbx || peer.is_for_phones) {
        return false;
    }
    let called = config.caller_id_in(&request.uri);
    let now_ms = arrived.wall_s * 1_000;
    config.emergency_calls.iter().any(|call| call.is_called_back_at(&called, now_ms))
}

/// Whether the request means an application, a user, or somebody in a foreign domain by `number`.
fn is_extension(
    number: &str,
    request: &Request,
    arrived: &Arrived,
    config: &Config,
    known: &Known,
) -> Result<bool, Stop> {
    if config.is_internal(number) {
        return Ok(true);
    }
    if !config.has_users() {
        return Ok(false);
    }
    // A PBX may write any host behind a number, but a phone means the host that it names.
    let is_of_phone = config.peers.at(arrived.source).is_none_or(|peer| peer.is_for_phones);
    if is_of_phone && !config.is_ours(&request.uri) {
        return Ok(true);
    }
    is_user(number, request, arrived, config, known)
}

fn is_user(
    number: &str,
    request: &Request,
    arrived: &Arrived,
    config: &Config,
    known: &Known,
) -> Result<bool, Stop> {
    let domain = domain(request, &Identity::default(), None, config);
    match domain.and_then(|domain| Name::new(number.as_bytes(), domain)) {
        Some(name) => known.is_user(arrived, &name),
        None => Ok(false),
    }
}

/// The domain of an emergency call, which chooses its trunk and so the address that help is sent
/// to. What is known of the caller counts before what the request claims. `of_host` is the domain
/// of the phone that last registered from the sender's host.
pub(crate) fn domain<'a>(
    request: &Request,
    caller: &Identity,
    of_host: Option<&'a str>,
    config: &'a Config,
) -> Option<&'a str> {
    let known = caller.uri().and_then(|uri| config.domain_of(&uri.parse().ok()?));
    known
        .or_else(|| config.domain_of(&request.uri))
        .or_else(|| config.domain_of(&request.headers.from().ok()?.uri))
        .or(of_host)
        .or(config.domains.first().map(String::as_str))
}

/// The URI that the routes get. Nothing in it is the caller's choice but the number, so that it
/// opens no way to another host.
pub(crate) fn uri(number: &str, domain: Option<&str>, config: &Config) -> Option<Uri> {
    let host = domain.map(Into::into).or(config.edge.clone())?;
    Some(Uri::sip(Some(number), host, None))
}

/// The user that the From of an emergency call names, also by an extension or a public number.
///
/// # Errors
/// When the request has to wait, until the directory says who has that number.
pub(crate) fn claimed_user(
    request: &Request,
    arrived: &Arrived,
    config: &Config,
    known: &Known,
) -> Result<Option<Name>, Stop> {
    let Ok(from) = request.headers.from() else { return Ok(None) };
    let Some(name) = config.user_named_by(&from.uri) else { return Ok(None) };
    if Dialled::by(&from.uri).number().is_some()
        && known.is_user(arrived, &name)?
        && let Some(owner) = known.last_heard_of(arrived, &name)?
        && owner.domain == name.domain
    {
        return Ok(Some(owner.own_name()));
    }
    Ok(Some(name))
}

/// Asserts the number of the caller's location in an emergency call, if there is a location.
pub(crate) fn locate(
    headers: &mut Headers,
    caller: &Identity,
    sender: Option<SocketAddr>,
    config: &Config,
) {
    let user = caller.user.as_ref();
    let peer = caller.peer.as_ref().and_then(|name| config.peers.named(name));
    let is_pbx = caller.is_checked || peer.is_some_and(|peer| !peer.is_for_phones);
    let name = match user {
        Some(uri) => uri.parse().ok().and_then(|uri| config.name_of(&uri)),
        None if is_pbx => None,
        // A phone that has lost its registration is still most likely where its user sits.
        None => headers.parsed_from().and_then(|from| config.name_of(&from.uri)),
    };
    let Some(location) = location::find(&config.locations, name.as_ref(), sender) else { return };
    // A PBX has chosen a number itself, which is better than a guess.
    if location.is_default() && is_pbx {
        return;
    }
    headers.remove(&HeaderName::Privacy);
    let address = user.map(|uri| format!(", <{uri}>")).unwrap_or_default();
    headers.set(HeaderName::PAssertedIdentity, format!("<tel:{}>{address}", location.number));
}

impl Config {
    /// The canonical number in a URI, or else its user, which may be the name of an account.
    #[must_use]
    pub fn caller_id_in(&self, uri: &Uri) -> String {
        match Number::in_uri(uri, self.plan) {
            Some(number) => number.canonical().into(),
            None => String::from_utf8_lossy(&uri.decoded_user().unwrap_or_default()).into(),
        }
    }

    /// The number of the location that admission has asserted in a call to an emergency number.
    #[must_use]
    pub fn located_number(&self, request: &Request) -> Option<&String> {
        if self.locations.is_empty() {
            return None;
        }
        let dialled = Dialled::by(&request.uri);
        self.emergency_numbers().find(|number| Some(number.as_str()) == dialled.number())?;
        let asserted = request.headers.addresses(HeaderName::PAssertedIdentity).ok()?;
        let asserted = Dialled::by(&asserted.first()?.uri);
        let mut numbers = self.locations.iter().map(|location| &location.number);
        numbers.find(|number| Some(number.as_str()) == asserted.number())
    }
}

/// The emergency calls of strangers in the last minute: when each came, and its request.
#[derive(Default)]
pub(crate) struct Strangers(VecDeque<(Instant, u64)>);

impl Strangers {
    /// Counts a call if there is room for it. A repetition needs none.
    pub(crate) fn take(&mut self, arrived: &Arrived, per_minute: usize) -> bool {
        let now = arrived.now;
        self.0.retain(|(at, _)| now < *at + MINUTE);
        if self.0.iter().any(|(at, id)| *id == arrived.id && now < *at + REPEATS_FOR) {
            return true;
        }
        let has_room = self.0.len() < per_minute;
        self.0.extend(has_room.then_some((now, arrived.id)));
        has_room
    }
}

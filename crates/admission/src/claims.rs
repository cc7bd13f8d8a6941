//! Decides which headers about the sender of an incoming message are believed, removed or rewritten
//! (RFC 3325 §5, RFC 3323 §5.3).
//!
//! Which identity an outgoing message shows is decided in
//! [`Peers::shown_to`](crate::Peers::shown_to).

use interface::identity::{CONNECTED, Identity};
use interface::privacy::{self, Privacy};
use sip_message::{HeaderName, Headers, Method, NameAddr, Request, Uri};

use crate::config::{Config, WrongFrom};
use crate::destination::Dialled;
use crate::digest::Fields;
use crate::stats::Stats;
use crate::user::Name;
use crate::verdict::{Stop, forbidden};

/// What a carrier shows or bills by, if it comes from us. The first is what a phone shows.
const OF_PEERS: [&str; 11] = [
    CONNECTED,
    "P-Asserted-Identity",
    "P-Preferred-Identity",
    "Remote-Party-ID",
    "P-Charging-Vector",
    "P-Charging-Function-Addresses",
    "P-Served-User",
    "P-Visited-Network-ID",
    "P-Charge-Info",
    "Diversion",
    "History-Info",
];
/// What `Privacy: user` withholds besides the From.
const PERSONAL: [&str; 6] =
    ["Subject", "Call-Info", "Organization", "User-Agent", "Reply-To", "In-Reply-To"];
/// Bytes of an asserted URI that are kept with a call.
const ASSERTED_BYTES_MAX: usize = 256;

fn remove(headers: &mut Headers, names: &[&str]) {
    headers.retain(|name, _| {
        !names.iter().any(|it| it.as_bytes().eq_ignore_ascii_case(name.as_bytes()))
    });
}

/// Removes what only a peer is believed. Another call of Rehome may name a phone's partner.
pub(crate) fn disbelieve(headers: &mut Headers, is_hairpin: bool) {
    let names = if is_hairpin { &OF_PEERS[1..] } else { &OF_PEERS[..] };
    remove(headers, names);
}

/// Removes credentials for our realms, from which the next hop could guess the password. Those for
/// another realm are the next hop's own (RFC 3261 §22.3).
pub(crate) fn consume_credentials(headers: &mut Headers, config: &Config) {
    let is_ours = |fields: Fields<'_>| {
        config.domains.iter().any(|it| *it == fields.realm)
            || config.tenants.contains_key(&*fields.realm)
    };
    headers.retain(|name, value| {
        !matches!(name, HeaderName::Authorization | HeaderName::ProxyAuthorization)
            || !Fields::read(value).map_or(config.has_users(), is_ours)
    });
}

/// Keeps the first Route, which names us. The others would choose the next hop.
pub(crate) fn forget_routes(headers: &mut Headers) {
    let first = headers.values(&HeaderName::Route).next();
    if let Some(first) = first {
        headers.set(HeaderName::Route, first);
    }
}

/// Some trunks dial the number in To. If that is neither the one that was checked nor one that
/// everybody may dial, it is replaced. The URI of a call for a dialog was not checked.
pub(crate) fn align_to(request: &mut Request, is_for_a_dialog: bool, config: &Config) {
    if request.method != Method::Invite {
        return;
    }
    let Ok(mut to) = request.headers.to() else { return };
    let named = Dialled::by(&to.uri);
    let is_checked = to.uri.as_bytes() == request.uri.as_bytes()
        || named != Dialled::Unclear && named == Dialled::by(&request.uri);
    if named == Dialled::Name
        || to.uri.scheme().eq_ignore_ascii_case(b"urn")
        || is_checked && !is_for_a_dialog
        || named.number().is_some_and(|number| config.is_short(number))
        || config.may_dial(&[], &to.uri)
    {
        return;
    }
    to.uri = match config.domains.first().filter(|_| is_for_a_dialog) {
        Some(domain) => Uri::sip(None, domain.as_str(), None),
        None => request.uri.clone(),
    };
    request.headers.set(HeaderName::To, to.print());
}

/// The URI that a peer asserts.
pub(crate) fn asserted(headers: &Headers) -> Option<String> {
    let first = headers.values(&HeaderName::PAssertedIdentity).next()?;
    let uri = NameAddr::parse(&first).ok()?.uri.to_string();
    (uri.len() <= ASSERTED_BYTES_MAX).then_some(uri)
}

/// Makes sure that the From names this user or nobody.
pub(crate) fn check_from(
    headers: &mut Headers,
    name: &Name,
    (config, wrong_from): (&Config, WrongFrom),
    stats: &mut Stats,
) -> Result<(), Stop> {
    let mut from = headers.from().map_err(|_| forbidden("From Is Not The User"))?;
    if config.name_of(&from.uri).as_ref() == Some(name) {
        return Ok(());
    }
    if privacy::is_anonymous(&from.uri) {
        privacy::declare(headers);
        return Ok(());
    }
    // A phone that writes an IP address in place of the domain claims to be nobody else.
    let is_same = from.uri.decoded_user().is_some_and(|user| *user == *name.name.as_bytes())
        && from.uri.host().is_some_and(|host| host.ip().is_some());
    if !is_same {
        stats.wrong_from += 1;
        if wrong_from == WrongFrom::Refused {
            return Err(forbidden("From Is Not The User"));
        }
        from.display = None;
    }
    from.uri = name.uri();
    headers.set(HeaderName::From, from.print());
    Ok(())
}

/// Writes who sent a first request into it, for peers and for its call.
pub(crate) fn assert(headers: &mut Headers, identity: &mut Identity, with_number: Option<String>) {
    note_privacy(headers, identity);
    let of_user = || Some(["<", identity.user.as_ref()?, ">"].concat());
    if let Some(asserted) = with_number.or_else(of_user) {
        headers.set(HeaderName::PAssertedIdentity, asserted);
    }
    identity.write(headers);
}

/// Notes what the sender of a first request withholds. An emergency call withholds nothing.
pub(crate) fn note_privacy(headers: &mut Headers, identity: &mut Identity) {
    let privacy = if identity.is_emergency { Privacy::Open } else { Privacy::of(headers) };
    identity.is_private = privacy.withholds_number();
    identity.is_withheld = privacy == Privacy::Person;
    if identity.is_private && headers.contains(&HeaderName::parse(b"Remote-Party-ID")) {
        // That header may be all that asks for privacy, and does not reach every callee.
        privacy::declare(headers);
    }
    if identity.is_withheld {
        remove(headers, &PERSONAL);
    }
}

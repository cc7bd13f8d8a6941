//! Writes who calls in the way that a carrier wants it (RFC 3325 §9, RFC 3323 §4.1.1.3).
//!
//! P-Asserted-Identity can be believed here, since admission has removed what a stranger asserted.
//! From counts as far as its [`Claim`] goes. All numbers get the format of the trunk.

use interface::identity::TRANSFER;
use interface::privacy::{self, Privacy};
use sip_message::{HeaderName, Headers, NameAddr, Request, Uri};
use telephone::Number;

use super::hairpin::REPLACES;
use super::stir_shaken;
use crate::dialog::leg::{ANONYMOUS, Leg};
use crate::message::fields::{tagged, untagged};
use crate::setting::trunk::{CallerProfile, Trunk};
use crate::state::crossing::Crossing;

/// A name with fewer digits is an extension, which nobody outside could call back.
const DIGITS_MIN: usize = 7;

/// Who has written the From of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    /// The user that it names, an application, or a customer's PBX whose numbers were checked.
    Checked,
    /// A peer: it may show a public number, but makes nobody one of our users.
    OfPeer,
    /// A stranger: it says nothing.
    OfStranger,
}

impl Claim {
    pub(super) fn in_from(crossing: &Crossing, request: &Request) -> Self {
        // The verdict of STIR/SHAKEN may have been added to the user part.
        let name = |address: &NameAddr| {
            let mut parts = address.uri.as_bytes().split(|byte| b";@".contains(byte));
            (parts.next().map(<[u8]>::to_vec), address.uri.host().cloned())
        };
        let from = request.headers.parsed_from().map(name);
        let mut callers = crossing.legs.iter().filter(|leg| leg.side == servlet::Side::Uas);
        let author =
            callers.rfind(|it| NameAddr::parse(&it.remote).ok().as_ref().map(name) == from);
        match author.and_then(Leg::identity).filter(|it| it.user.is_none() && !it.is_checked) {
            None => Self::Checked,
            Some(identity) if identity.peer.is_some() => Self::OfPeer,
            // A transfer shows the party that was moved, who may be anybody.
            Some(identity)
                if matches!(identity.dialled_by.as_deref(), Some(TRANSFER | REPLACES)) =>
            {
                Self::OfPeer
            }
            Some(identity) if identity.dialled_by.is_some() => Self::Checked,
            Some(_) => Self::OfStranger,
        }
    }
}

/// Rewrites the first request of a leg, and the addresses that its dialog goes on with.
pub(super) fn present(
    trunk: &Trunk,
    claim: Claim,
    leg: &mut Leg,
    request: &mut Request,
    rules: Option<&admission::Config>,
) -> Option<()> {
    request.uri = formatted(trunk, request.uri.clone());
    if rules.is_some_and(|rules| rules.is_pbx(&trunk.name)) {
        return present_to_pbx(trunk, leg, request);
    }
    let located = rules.and_then(|rules| rules.located_number(request));
    let is_local = |uri: &Uri| rules.is_some_and(|rules| rules.domain_of(uri).is_some());
    let headers = &mut request.headers;
    let from = headers.from().ok()?;
    let asserted = headers.addresses(HeaderName::PAssertedIdentity).unwrap_or_default();
    // Admission writes a user's number before the address if the phone has chosen it, else behind.
    let (chosen, usual) = match &asserted[..] {
        _ if claim != Claim::Checked => (None, None),
        [number, user] if is_local(&user.uri) => (public_number(&number.uri), None),
        [user, number] if is_local(&user.uri) => (None, public_number(&number.uri)),
        _ => (None, None),
    };
    let asserted = || asserted.iter().map(|address| &address.uri);
    let forwarder = divert(trunk, headers, is_local);
    let of_from = of_user(trunk, &from.uri).filter(|_| claim == Claim::Checked);
    let of_from = of_from.map(|listed| chosen.clone().unwrap_or(listed));
    let own = of_from.clone().or(chosen).or_else(|| asserted().find_map(|uri| of_user(trunk, uri)));
    let own = own.or(usual).or(forwarder).or(trunk.number.clone());
    let shown = of_from
        .or_else(|| public_number(&from.uri).filter(|_| claim != Claim::OfStranger))
        .or_else(|| asserted().find_map(|uri| of_user(trunk, uri).or_else(|| public_number(uri))));
    let account = Some(trunk.account.clone()).filter(|it| it.user().is_some());
    let own = located.or(own.as_ref()).and_then(|number| uri_of(trunk, number));
    let shown = located.or(shown.as_ref()).and_then(|number| uri_of(trunk, number));
    let claimed = if claim == Claim::OfStranger { &trunk.account } else { &from.uri };
    let shown = shown.or(own.clone()).or(account).unwrap_or(claimed.clone());

    let is_withheld = located.is_none() && Privacy::of(headers).withholds_number();
    if is_withheld {
        privacy::declare(headers);
    }
    let preferred = HeaderName::parse(b"P-Preferred-Identity");
    headers.remove(&HeaderName::PAssertedIdentity);
    headers.remove(&preferred);
    let display = from.display.clone().filter(|_| !is_withheld);
    let address = |uri: &Uri| untagged(&NameAddr { display, ..NameAddr::new(uri.clone()) });
    leg.local = match trunk.caller {
        CallerProfile::From | CallerProfile::Asserted if is_withheld => ANONYMOUS.into(),
        CallerProfile::From | CallerProfile::Asserted => address(&shown),
        CallerProfile::Preferred | CallerProfile::Account => address(&trunk.account),
    };
    match trunk.caller {
        CallerProfile::From if !is_withheld => {}
        CallerProfile::From | CallerProfile::Asserted => {
            headers.push(HeaderName::PAssertedIdentity, format!("<{}>", own.unwrap_or(shown)));
        }
        CallerProfile::Preferred => headers.push(preferred, format!("<{shown}>")),
        CallerProfile::Account => headers.push(HeaderName::PAssertedIdentity, format!("<{shown}>")),
    }
    write_addresses(leg, request, &from)
}

/// A customer's PBX is shown the caller as it is, by a number that it can call back.
fn present_to_pbx(trunk: &Trunk, leg: &mut Leg, request: &mut Request) -> Option<()> {
    let headers = &mut request.headers;
    let from = headers.from().ok()?;
    let asserted = headers.addresses(HeaderName::PAssertedIdentity).unwrap_or_default();
    let asserted = asserted.iter().find_map(|address| public_number(&address.uri));
    let number = match (public_number(&from.uri), asserted) {
        // A carrier with a format has its caller asserted with `+`.
        (Some(shown), Some(asserted)) if asserted == format!("+{shown}") => Some(asserted),
        (shown, asserted) => shown.or(asserted),
    };
    if let Some(uri) = number.and_then(|number| uri_of(trunk, &number)) {
        leg.local = untagged(&NameAddr { display: from.display.clone(), ..NameAddr::new(uri) });
    }
    headers.remove(&HeaderName::PAssertedIdentity);
    write_addresses(leg, request, &from)
}

fn write_addresses(leg: &mut Leg, request: &mut Request, from: &NameAddr) -> Option<()> {
    leg.remote = NameAddr::new(request.uri.clone()).print();
    request.headers.set(HeaderName::From, tagged(&leg.local, from.tag()?));
    request.headers.set(HeaderName::To, leg.remote.clone());
    Some(())
}

/// Names the user who has forwarded the call by a number of the account, and returns that number.
fn divert(trunk: &Trunk, headers: &mut Headers, is_local: impl Fn(&Uri) -> bool) -> Option<String> {
    let name = HeaderName::parse(b"Diversion");
    let mut all = headers.addresses(name.clone()).ok()?;
    let last = all.first_mut()?;
    let main = || trunk.number.clone().filter(|_| public_number(&last.uri).is_none());
    let owned = || public_number(&last.uri).filter(|_| is_local(&last.uri));
    let number = of_user(trunk, &last.uri).or_else(owned).or_else(main)?;
    last.uri = uri_of(trunk, &number)?;
    headers.set(name, all.iter().map(NameAddr::print).collect::<Vec<_>>().join(&b", "[..]));
    Some(number)
}

fn of_user(trunk: &Trunk, uri: &Uri) -> Option<String> {
    let (name, domain) = (uri.decoded_user()?, uri.host()?.to_string().to_ascii_lowercase());
    trunk.numbers.get(&format!("{}@{domain}", String::from_utf8_lossy(&name))).cloned()
}

/// The number of a caller who was forwarded, or that a PBX or an application has chosen.
fn public_number(uri: &Uri) -> Option<String> {
    stir_shaken::telephone_number(uri)
        .filter(|number| number.trim_start_matches('+').len() >= DIGITS_MIN)
}

fn uri_of(trunk: &Trunk, number: &str) -> Option<Uri> {
    let uri = Uri::sip(Some(number), trunk.account.host()?.clone(), trunk.account.port());
    let uri = if number.starts_with('+') { uri.with_param("user", Some("phone")) } else { uri };
    Some(formatted(trunk, uri))
}

fn formatted(trunk: &Trunk, uri: Uri) -> Uri {
    let written = trunk.format.and_then(|(format, plan)| {
        Some(Number::in_uri(&uri, plan).filter(Number::is_public)?.written(format))
    });
    written.and_then(|number| telephone::with_number(&uri, &number)).unwrap_or(uri)
}

//! Reports a user's registered phones to that user's resource of the event package `reg`
//! (RFC 3680).
//!
//! The container does this for the registrar, because a servlet has no API to tell a service. The
//! reported list expires with the user's last registration, and is reported again when that is
//! prolonged. So if a change is lost with a site, a later report corrects the list, or it expires.

use std::collections::VecDeque;
use std::time::Duration;

use interface::Body;
use sip_message::Uri;
use vocab::Instant;

use super::rest;
use crate::setting::Env;
use crate::state::call::{Call, of_registrar};
use crate::state::news::{Change, News, tell_resource};
use crate::state::servlet::ApplicationState;

const PACKAGE: &str = "reg";
/// The list of resting phones is prolonged in such steps, as each report costs several writes.
const RESTING_STEP: Duration = Duration::from_hours(3);

/// Tells the phones, if this step has changed them.
pub(crate) fn after(
    call: &Call,
    before: Option<&Call>,
    env: &Env<'_>,
    news: &mut VecDeque<News>,
) -> Option<()> {
    let (was, is) = (before.and_then(of_registrar), of_registrar(call));
    let any = is.into_iter().chain(was).flat_map(|state| &state.phones).next()?;
    env.setting.packages.iter().find(|package| package.name() == PACKAGE)?;
    let last = is.and_then(|state| expiry_of_list(state, env));
    if was
        .zip(is)
        .is_some_and(|(was, is)| have_same_contacts(was, is) && expiry_of_list(was, env) == last)
    {
        return None;
    }
    let user = Uri::parse(&any.phone.user).ok()?;
    let name = String::from_utf8_lossy(&user.decoded_user()?).into_owned();
    let name = interface::user_resource(&name, &user.host()?.to_string());
    let phones = is.into_iter().flat_map(|state| &state.phones);
    let lines = phones.map(|kept| String::from_utf8_lossy(&kept.phone.contact) + "\r\n");
    let change = Change {
        resource: format!("{PACKAGE}:{name}"),
        part: "registrar".into(),
        body: last.map(|_| Body::new("text/uri-list", lines.collect::<String>())),
        expires_s: last.and_then(|last| (last.since(env.now).as_secs() + 1).try_into().ok()),
        ..Change::default()
    };
    tell_resource("registrar", change, news);
    Some(())
}

fn have_same_contacts(one: &ApplicationState, other: &ApplicationState) -> bool {
    let has_all_of = |whole: &ApplicationState, part: &ApplicationState| {
        let mut contacts = part.phones.iter().map(|kept| &kept.phone.contact);
        contacts.all(|contact| whole.phones.iter().any(|kept| kept.phone.contact == *contact))
    };
    has_all_of(one, other) && has_all_of(other, one)
}

fn expiry_of_list(state: &ApplicationState, env: &Env<'_>) -> Option<Instant> {
    let last = *state.timers.values().max()?;
    if state.phones.iter().all(|kept| kept.rest.is_none()) {
        return Some(last);
    }
    // The steps of different users fall on different times.
    let offset =
        RESTING_STEP * u32::from(u16::from_be_bytes([env.key.0[13], env.key.0[14]])) / 65_536;
    Some(rest::tick_before(last + RESTING_STEP + offset, RESTING_STEP, env) - offset)
}

//! Reports a user's registered phones to that user's resource of the event package `reg`
//! (RFC 3680).
//!
//! The container does this for the registrar, because a servlet has no API to tell a service. The
//! reported list expires with the user's last registration, and is reported again at each refresh.
//! So if a change is lost with a site, the next refresh corrects the list, or the list expires.

use std::collections::VecDeque;

use interface::Body;
use sip_message::Uri;

use crate::setting::Env;
use crate::state::call::{Call, of_registrar};
use crate::state::news::{Change, News, tell_resource};

const PACKAGE: &str = "reg";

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
    if was.map(|state| &state.timers) == is.map(|state| &state.timers) {
        return None;
    }
    let user = Uri::parse(&any.phone.user).ok()?;
    let name = String::from_utf8_lossy(&user.decoded_user()?).into_owned();
    let name = interface::user_resource(&name, &user.host()?.to_string());
    let phones = is.into_iter().flat_map(|state| &state.phones);
    let lines = phones.map(|kept| String::from_utf8_lossy(&kept.phone.contact) + "\r\n");
    let last = is.and_then(|state| state.timers.values().max());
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

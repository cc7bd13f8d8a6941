//! Tells the package `reg` (RFC 3680) which phones a user has registered.
//!
//! The registrar is a servlet, which cannot tell a service. Each refresh is told, too: the part
//! lasts as long as the registrations do, so one that was lost with a site is mended or expires.

use interface::Body;
use sip_message::Uri;

use crate::Call;
use crate::registrations::of_registrar;
use crate::resource::Change;
use crate::step::Stepper;

const PACKAGE: &str = "reg";

/// Tells the phones, if this step has changed them.
pub(crate) fn after(step: &mut Stepper<'_>, before: Option<&Call>) -> Option<()> {
    let (was, is) = (before.and_then(of_registrar), of_registrar(step.call));
    let any = is.into_iter().chain(was).flat_map(|state| &state.phones).next()?;
    step.setting.packages.iter().find(|package| package.name() == PACKAGE)?;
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
        expires_s: last.and_then(|last| (last.since(step.now).as_secs() + 1).try_into().ok()),
        ..Change::default()
    };
    crate::chain::tell_resource(step, "registrar", change);
    Some(())
}

//! The stage that says what a caller has dialled whom the office has sent on (RFC 5806).
//!
//! A phone shows by this which group or queue is calling. Many carriers take a foreign caller ID
//! only with a number of the account there. A user's forward writes its own Diversion.

use interface::identity::{Identity, OFFICE};
use sip_message::{HeaderName, NameAddr};
use vocab::HAIRPIN;

use super::new_leg::Cause;
use crate::message::routing::Outgoing;
use crate::setting::Setting;
use crate::state::crossing::Crossing;

/// Puts the newest Diversion into the first INVITE of a leg.
pub(super) fn add(
    crossing: &Crossing,
    cause: Option<&Cause>,
    outgoing: &mut Outgoing,
    setting: &Setting,
) -> Option<()> {
    let caller = match cause {
        Some(cause) => Some(&cause.identity).filter(|caller| is_sent_out_by_office(caller))?,
        None => crossing.team_caller()?,
    };
    if outgoing.to == HAIRPIN.into() {
        return None;
    }
    let domain = setting.rules.as_ref()?.domains.first()?;
    let uri = format!("sip:{}@{domain}", caller.first_dialled.as_ref()?);
    let mut address = NameAddr::new(uri.parse().ok()?);
    if cause.is_none()
        && let Some(through) = &caller.through
    {
        let name = through.name.replace('\\', "\\\\").replace('"', "\\\"");
        address.display = Some(format!("\"{name}\"").into());
    }
    let header = HeaderName::parse(b"Diversion");
    let headers = &mut outgoing.request.headers;
    let mut all = vec![[&address.print()[..], b";reason=unconditional"].concat().into()];
    all.extend(headers.values(&header));
    headers.set(header, all.join(&b", "[..]));
    Some(())
}

fn is_sent_out_by_office(caller: &Identity) -> bool {
    caller.liability.payer.as_deref() == Some(OFFICE)
        && caller.user.is_none()
        && !caller.is_emergency
}

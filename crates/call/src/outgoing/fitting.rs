//! Fits a request to its carrier: the technical prefix, and the headers that a trunk sets or drops.

use sip_message::{HeaderName, Headers, Request};

use super::trunk::named;
use crate::dialog::leg::Leg;
use crate::message::header_rules::{Fate, in_request};
use crate::setting::Setting;
use crate::state::crossing::Crossing;

/// Whether a trunk may set or drop this header. Those of dialogs, bodies and logins are Rehome's.
#[must_use]
pub fn may_edit_header(name: &HeaderName) -> bool {
    in_request(name) == Fate::Passed
        && !is_named_by("Content-*", name)
        && !matches!(name, HeaderName::Authorization | HeaderName::ProxyAuthorization)
}

fn is_named_by(pattern: &str, name: &HeaderName) -> bool {
    let Some(start) = pattern.strip_suffix('*') else {
        return *name == HeaderName::parse(pattern.as_bytes());
    };
    name.as_bytes().get(..start.len()).is_some_and(|it| it.eq_ignore_ascii_case(start.as_bytes()))
}

/// Drops and sets the headers that the trunk of a leg names.
pub(super) fn edit_headers(leg: &Leg, headers: &mut Headers, setting: &Setting) {
    let Some(trunk) = named(setting, leg.trunk.as_bytes()) else { return };
    for pattern in &trunk.outbound.drop_headers {
        let names = headers.iter().map(|(name, _)| name);
        let dropped = names.filter(|name| is_named_by(pattern, name) && may_edit_header(name));
        let dropped: Vec<HeaderName> = dropped.cloned().collect();
        for name in &dropped {
            headers.remove(name);
        }
    }
    for (name, value) in &trunk.outbound.headers {
        headers.set(HeaderName::parse(name.as_bytes()), value.clone());
    }
}

/// Takes REFER out of what a trunk is told that the far party allows, if that may be a trunk too.
/// No trunk gets a REFER, and one such as Teams then transfers by itself.
pub(super) fn hide_refer(
    crossing: &Crossing,
    leg: u16,
    headers: &mut Headers,
    setting: &Setting,
) -> Option<()> {
    let leg = crossing.leg(leg).filter(|leg| !leg.trunk.is_empty())?;
    let is_partner = |far: &&Leg| leg.peer == Some(far.id) || far.peer == Some(leg.id);
    crossing.legs.iter().filter(is_partner).find(|far| far.is_anchored() || far.is_hairpin())?;
    if headers.has_option_tag(&HeaderName::Allow, "REFER") && setting.moves_calls() {
        let all = headers.values(&HeaderName::Allow);
        let others: Vec<_> = all.filter(|method| !method.eq_ignore_ascii_case(b"REFER")).collect();
        headers.set(HeaderName::Allow, others.join(&b", "[..]));
    }
    Some(())
}

/// Writes the technical prefix into the Request-URI of a first INVITE. To keeps the number itself,
/// because the STIR/SHAKEN signature covers that.
pub(super) fn add_prefix(leg: &mut Leg, invite: &mut Request, setting: &Setting) -> Option<()> {
    let trunk = named(setting, leg.trunk.as_bytes())?;
    let prefix = &trunk.outbound.prefix;
    if !prefix.is_empty() {
        let number = str::from_utf8(invite.uri.user()?).ok()?.split(';').next()?;
        invite.uri = telephone::with_number(&invite.uri, &format!("{prefix}{number}"))?;
    }
    // A carrier that answers without a Contact is known only by the URI that it was called at.
    leg.dialogs.first_mut()?.target = invite.uri.as_bytes().clone();
    Some(())
}

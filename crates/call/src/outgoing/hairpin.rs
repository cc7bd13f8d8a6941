//! The stage for a first INVITE to another call of Rehome (decision 50). It writes who the INVITE
//! is admitted as. Admission refuses what comes through the hairpin without that.

use interface::identity::Identity;
use sip_message::HeaderName;
use vocab::HAIRPIN;

use crate::dialog::leg::Leg;
use crate::message::routing::Outgoing;
use crate::query::named_dialog::through_hairpin;
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::crossing::Crossing;

/// In place of the application that has dialled: the INVITE replaces the partner of a leg.
pub(crate) const REPLACES: &str = "rehome.replaces";

pub(super) fn prepare(
    crossing: &mut Crossing,
    leg: u16,
    dials_as: Option<Box<Identity>>,
    outgoing: &mut Outgoing,
) -> Option<()> {
    let Outgoing { request, to } = outgoing;
    if *to != HAIRPIN.into() {
        return None;
    }
    let dialog = &mut crossing.leg_mut(leg)?.dialogs[0];
    (dialog.at, dialog.routes) = (Some(HAIRPIN), Vec::new());
    request.headers.remove(&HeaderName::Route);
    let tenant = Some(crossing.tenant.clone()).filter(|it| !it.is_empty());
    let joins_emergency = crossing.has_emergency_party();
    if let Some(identity) = dials_as {
        Identity { tenant, joins_emergency, ..*identity }.write(&mut request.headers);
    } else if Identity::of(&request.headers).is_none() {
        request.uri = through_hairpin(&request.headers)?;
        request.headers.remove(&HeaderName::Replaces);
        request.headers.remove(&HeaderName::Require);
        let dialled_by = Some(REPLACES.into());
        // A phone that follows a REFER ends the call in which it was counted.
        let is_counted = crossing.legs.iter().all(Leg::is_hairpin);
        let nobody = Identity { is_barred: true, ..Identity::default() };
        Identity { tenant, dialled_by, is_counted, joins_emergency, ..nobody }
            .write(&mut request.headers);
    }
    Some(())
}

/// Lets the record beyond the hairpin continue the conversation of this one.
pub(super) fn name_conversation(call: &Call, outgoing: &mut Outgoing, setting: &Setting) {
    if setting.emits_events && outgoing.to == HAIRPIN.into() {
        call.continue_in_invite(&mut outgoing.request.headers);
    }
}

/// Takes away who an INVITE is admitted as, so that admission refuses it.
pub(super) fn disown(outgoing: &mut Outgoing) {
    if outgoing.to == HAIRPIN.into() {
        outgoing.request.headers.remove(&interface::identity::HEADER);
    }
}

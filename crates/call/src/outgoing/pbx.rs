//! The stage for a first request to a PBX that has registered (decision 62).

use interface::identity::DIALLED_HEADER;

use super::party::Party;
use crate::message::dialled;
use crate::message::routing::Outgoing;
use crate::setting::Setting;
use crate::state::call::Call;

/// Puts the number that an application has named into the Request-URI. Admission has removed that
/// header from what callers send.
pub(super) fn name_dialled_number(
    call: &Call,
    leg: u16,
    outgoing: &mut Outgoing,
    setting: &Setting,
) {
    let Some(rules) = setting.rules.as_deref().filter(|rules| !rules.pbxs.is_empty()) else {
        return;
    };
    let request = &mut outgoing.request;
    if request.method == sip_message::Method::Invite
        && request.headers.contains(&DIALLED_HEADER)
        && Party::asked(rules, call, leg, &outgoing.to).is_phone()
    {
        let contact = request.uri.clone();
        dialled::aim(request, contact);
    }
}

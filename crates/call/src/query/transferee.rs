//! Whether a REFER is refused, is passed on, or is carried out by Rehome.

use interface::identity::{self, Identity};
use sip_message::{Method, Request};

use super::Known;
use crate::dialog::leg::{Leg, LegState};
use crate::state::call::Call;

impl Known<'_> {
    /// Whether this is the REFER of a caller who is not known as a user. Admission asks no password
    /// for a transfer to a name, but that name may forward the call at its user's cost.
    pub(crate) fn is_refer_of_stranger(&self, from: u16, request: &Request) -> bool {
        if request.method != Method::Refer {
            return false;
        }
        let is_unproven = Identity::of(&request.headers).is_some_and(|sender| !sender.is_proven);
        // Behind the hairpin, the record of the sender's own leg has judged the REFER.
        let leg = self.call.crossing.leg(from).filter(|leg| !leg.is_hairpin());
        // Only an emergency call admits a phone that has no user.
        let is_stranger = |caller: &Identity| caller.is_emergency && caller.user.is_none();
        is_unproven && leg.and_then(Leg::identity).is_some_and(is_stranger)
    }

    /// The leg that Rehome itself has to move for this request of the leg `from`. Admission writes
    /// an identity only into the REFER of a phone, so that of a peer is passed on. A caller whom a
    /// queue records is always moved here, because that recording goes on.
    pub(crate) fn transferee(
        &self,
        from: u16,
        request: &Request,
        is_recorded: bool,
    ) -> Option<u16> {
        if request.method != Method::Refer || !request.headers.contains(&identity::HEADER) {
            return None;
        }
        let answered = |id| self.call.crossing.leg(id).filter(|it| it.state == LegState::Confirmed);
        let far = answered(answered(from)?.peer?)?;
        let is_ours = is_recorded || far.is_anchored() && !far.is_hairpin();
        (is_ours && !far.is_of_servlet() && self.setting.moves_calls()).then_some(far.id)
    }
}

impl Call {
    /// Whether a party may have hung up while the others talked on.
    #[must_use]
    pub fn outlives_a_bye(&self) -> bool {
        let mut members = self.crossing.chain.members.iter();
        members.any(|it| it.name == identity::TRANSFER || !it.kept.is_empty())
    }
}

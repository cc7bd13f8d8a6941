//! Whether a REFER is passed on, or is carried out by Rehome.

use interface::identity;
use sip_message::{Method, Request};

use super::Known;
use crate::dialog::leg::LegState;
use crate::state::call::Call;

impl Known<'_> {
    /// The leg that Rehome itself has to move for this request of the leg `from`. Admission writes
    /// an identity only into the REFER of a phone, so that of a peer is passed on.
    pub(crate) fn transferee(&self, from: u16, request: &Request) -> Option<u16> {
        if request.method != Method::Refer || !request.headers.contains(&identity::HEADER) {
            return None;
        }
        let answered = |id| self.call.crossing.leg(id).filter(|it| it.state == LegState::Confirmed);
        let far = answered(answered(from)?.peer?)?;
        let is_ours = far.is_anchored() && !far.is_hairpin() && !far.is_of_servlet();
        (is_ours && self.setting.moves_calls()).then_some(far.id)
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

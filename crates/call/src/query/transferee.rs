//! Whether a REFER is passed on, or is carried out by Rehome.

use interface::identity;
use sip_message::{Method, Request};

use super::Known;
use crate::dialog::leg::LegState;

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

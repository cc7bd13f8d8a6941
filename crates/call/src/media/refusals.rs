//! Keeps a session as it was when a phone or the relay refuses SDP (RFC 3261 §14.1).

use sip_message::StatusCode;

use super::Media;
use super::order::{Ends, Profile, Task};
use super::profiles::profile_of;
use super::state::{Aim, Carries};
use crate::NoticeKind;
use crate::compose::Answer;

impl Media<'_, '_> {
    /// rtpengine acts on an offer at once and has no rollback, so it gets the earlier offer and
    /// answer again. `None` for encrypted media, for which it might make keys that no phone knows.
    pub(super) fn undo_offer(&mut self, session: u32, refuser: u16) -> Option<()> {
        let session = self.sound.session(session).filter(|it| it.b.is_some())?.clone();
        let offerer = session.hearer(refuser);
        let sent_on = |leg| {
            let sdp = &self.step.call.crossing.leg(leg)?.sdp;
            (profile_of(sdp)? == Profile::Rtp).then(|| String::from_utf8_lossy(sdp).into_owned())
        };
        let (sdp, answer) = (sent_on(refuser)?, sent_on(offerer)?);
        let answer = Some((answer, self.is_confined(refuser)));
        let ends = Ends { answer, ..self.ends(&session, offerer) };
        let from = self.sound.phone(offerer).from.parse().ok();
        let task = Task::Offer { sdp, from, to: Profile::Rtp };
        self.order_with(Aim::Silence, 0, (&session, offerer), task, ends);
        Some(())
    }

    /// The relay lives, and cannot use the SDP of the first held message. A request fails with
    /// 488. SDP in a response or an ACK cannot be refused, so it changes nothing. `None` if there
    /// is no earlier state to keep.
    pub(super) fn on_bad_sdp(&mut self, id: u32, why: &str) -> Option<()> {
        let held = self.sound.held.first()?.clone();
        let is_new = self.sound.session(id)?.relay.is_empty();
        let mut askings = self.step.call.local.askings.iter();
        let asking = askings.position(|it| it.is_pending() && it.request().bytes == held.bytes);
        let sent = self.sound.phone(held.leg).sent.clone();
        if let Some(asking) = asking.filter(|_| held.carries == Carries::Offer) {
            let refusal = Answer::new(StatusCode::NOT_ACCEPTABLE_HERE);
            crate::response::fail_here(self.step, asking, refusal)?;
            self.sound.held.remove(0);
            if is_new {
                self.end_session(id);
            }
        } else if held.to.is_none() {
            self.release(id, None);
        } else if held.carries == Carries::Offer && !is_new && !sent.is_empty() {
            self.release(id, Some(sent));
        } else {
            return None;
        }
        self.notice(NoticeKind::Refused, why.into());
        Some(())
    }
}

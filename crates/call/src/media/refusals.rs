//! Keeps a session as it was when a phone or the relay refuses SDP (RFC 3261 §14.1).

use super::Media;
use super::order::{BAD_SDP, Ends, Task};
use super::profiles::profile_of;
use crate::io::outside::NoticeKind;
use crate::setting::media::Profile;
use crate::state::media::{Aim, Carries, Ordered};

impl Media<'_> {
    /// rtpengine acts on an offer at once and has no rollback, so it gets the earlier offer and
    /// answer again. `None` for encrypted media, for which it might make keys that no phone knows.
    pub(super) fn undo_offer(&mut self, session: u32, refuser: u16) -> Option<()> {
        let session = self.sound.session(session).filter(|it| it.b.is_some())?.clone();
        let offerer = session.hearer(refuser);
        let sent_on = |leg| {
            let sdp = &self.crossing.leg(leg)?.sdp;
            (profile_of(sdp)? == Profile::Rtp).then(|| String::from_utf8_lossy(sdp).into_owned())
        };
        let (sdp, answer) = (sent_on(refuser)?, sent_on(offerer)?);
        let answer = Some((answer, self.is_confined(refuser)));

        let from = self.sound.phone(offerer).from.parse().ok();
        let mut task = Task::Offer { sdp, from, to: Profile::Rtp };
        let ends = Ends { answer, ..self.fit((&session, offerer), &mut task) };
        self.order_with(Aim::Silence, 0, (&session, offerer), task, ends);
        Some(())
    }

    /// The relay lives, and cannot use the SDP of the first held message. SDP in a response or an
    /// ACK cannot be refused, so it changes nothing. `None` if there is no earlier state to keep.
    pub(super) fn on_bad_sdp(&mut self, id: u32, why: &str) -> Option<()> {
        let held = self.sound.held.first()?.clone();
        let is_new = self.sound.session(id)?.relay.is_empty();
        let sent = self.sound.phone(held.leg).sent.clone();
        if held.to.is_none() {
            self.release(id, None);
        } else if held.carries == Carries::Offer && !is_new && !sent.is_empty() {
            self.release(id, Some(sent));
        } else {
            return None;
        }
        self.notice(NoticeKind::Refused, why.into());
        Some(())
    }

    /// The offer of the first held message, if that is a request and the relay has refused its SDP.
    pub(super) fn bad_offer(&mut self, order: &Ordered, why: &str) -> Option<BadOffer> {
        if order.aim != Aim::Held || !why.starts_with(BAD_SDP) {
            return None;
        }
        let is_new = self.sound.session(order.session)?.relay.is_empty();
        let held = self.sound.held.first().filter(|held| held.carries == Carries::Offer)?;
        let mut all = self.local.client_txs.iter();
        let client_tx = all.position(|it| it.is_pending() && it.request().bytes == held.bytes)?;
        Some(BadOffer { client_tx, session: order.session, is_new, why: why.into() })
    }

    /// Drops the request of a bad offer. If it could not be failed, it leaves without the relay.
    pub(crate) fn on_bad_offer(&mut self, bad: &BadOffer, has_failed: bool) {
        if !has_failed {
            self.end_session(bad.session);
            return self.go_without(&bad.why);
        }
        self.sound.held.remove(0);
        if bad.is_new {
            self.end_session(bad.session);
        }
        self.notice(NoticeKind::Refused, bad.why.clone());
    }
}

/// An offer in a request of ours that the relay cannot use. The request fails with 488.
pub(crate) struct BadOffer {
    /// The place of the request's transaction.
    pub(crate) client_tx: usize,
    session: u32,
    is_new: bool,
    why: String,
}

//! Chooses the media profile (RTP, SRTP or WebRTC) that a phone is offered.
//!
//! A phone that has sent no session description yet, and whose route sets no profile, is offered
//! SRTP if its caller uses SRTP, and otherwise plain RTP. If the phone refuses that offer, it gets
//! the other of the two profiles. A phone on a WebSocket is offered WebRTC first.

use sip_message::{HeaderName, Response, StatusCode, Uri};
use vocab::Transport;

use super::Media;
use super::outgoing_sdp::with_description;
use crate::io::outside::NoticeKind;
use crate::message::fields::{CONNECTION_GONE, kept_request};
use crate::message::sdp;
use crate::message::sdp::reader::{Line, Sdp};
use crate::setting::media::Profile;
use crate::state::client_transaction::{ClientMachine, ClientTransaction, Purpose};
use crate::state::crossing::Crossing;
use crate::state::media::{Held, Phone};

/// `None` for a description without sound, such as that of a fax.
pub(super) fn profile_of(described: &[u8]) -> Option<Profile> {
    let audio = Sdp(described).lines().filter_map(Line::media).find(|it| it.kind == "audio")?;
    let is_secure = audio.protocol.contains("SAVP");
    Some(match (is_secure, is_secure && Sdp(described).has("fingerprint")) {
        (true, true) => Profile::WebRtc,
        (true, false) => Profile::Srtp,
        (false, _) => Profile::Rtp,
    })
}

impl Phone {
    /// A phone whose Contact names a WebSocket (RFC 7118 §5.2) is taken for a browser, also behind
    /// a proxy. A browser would refuse another offer only after it has rung and was answered.
    pub(super) fn guess_by_contact(&mut self, contact: &Uri) {
        let transport = contact.param("transport").flatten().and_then(|it| Transport::parse(it));
        if !self.is_routed && transport.is_some_and(Transport::is_websocket) {
            self.profile.get_or_insert(Profile::WebRtc);
        }
    }

    /// The profile in which it gets this offer of another phone.
    pub(super) fn profile_for(&self, offer: &[u8]) -> Profile {
        let guess = profile_of(offer).filter(|it| *it == Profile::Srtp && !self.is_routed);
        self.profile.or(guess).unwrap_or_default()
    }

    /// Whether it is a next hop that takes only encrypted sound.
    pub(super) fn is_secure_hop(&self) -> bool {
        self.is_routed && self.profile.is_some_and(|it| it != Profile::Rtp)
    }
}

impl Media<'_> {
    /// The first INVITE of a leg, if it lacks the encryption of its route for want of a relay.
    pub(super) fn unencrypted_invite(&mut self, held: &Held, offer: &[u8]) -> Option<usize> {
        self.lack()?;
        if !self.sound.phone(held.leg).is_secure_hop() || profile_of(offer)? != Profile::Rtp {
            return None;
        }
        let mut client_txs = self.local.client_txs.iter();
        client_txs.position(|it| !it.is_in_dialog && it.request().bytes == held.bytes)
    }

    /// Drops the first held message, which is an INVITE that must never leave.
    pub(super) fn withdraw(&mut self) {
        self.sound.held.remove(0);
        let text = "a next hop is not called: the `profile` of its route needs a relay";
        self.notice(NoticeKind::Refused, text.into());
    }
}

/// RFC 3261 allows an INVITE without an offer, but many platforms refuse it. It is then made again
/// with a stand-in, which the relay's offer replaces. That is not the first try, because the relay
/// offers only a few codecs.
pub(crate) fn offer_after_all(
    client_tx: &mut ClientTransaction,
    crossing: &mut Crossing,
    refusal: &Response,
) -> Option<()> {
    // FreeSWITCH refuses with 480. A phone that has rung does not mean it so, and neither does
    // Rehome when it has waited in vain for a phone's connection.
    let has_rung = crossing.leg(client_tx.leg)?.has_rung();
    let is_about_offer = match refusal.status.code() {
        400 | 406 | 415 | 488 | 606 => true,
        480 => !has_rung && refusal.reason != CONNECTION_GONE,
        _ => false,
    };
    crossing.sound.as_ref().filter(|_| is_about_offer && client_tx.purpose == Purpose::Own)?;
    let ClientMachine::Invite(machine) = &mut client_tx.machine else { return None };
    let mut invite = kept_request(&machine.request.bytes).filter(|it| it.body.is_empty())?;
    invite.body = sdp::offer_without_sound();
    invite.headers.set(HeaderName::ContentType, "application/sdp");
    let leg = crossing.leg_mut(client_tx.leg)?;
    (leg.sdp, leg.demands_offer) = (invite.body.clone(), true);
    machine.request.bytes = invite.print();
    Some(())
}

/// If a first INVITE may have been refused for a profile that was guessed, it gets the caller's own
/// offer back, so that it can be made again in the other profile.
pub(crate) fn guess_again(
    client_tx: &mut ClientTransaction,
    crossing: &mut Crossing,
    status: StatusCode,
) -> Option<()> {
    let is_about_offer = matches!(status.code(), 406 | 415 | 488 | 606);
    let client_tx = Some(client_tx).filter(|_| is_about_offer)?;
    let ClientMachine::Invite(machine) = &mut client_tx.machine else { return None };
    let offer = crossing.leg(client_tx.leg)?.sdp.clone();
    let phone = crossing.sound.as_mut()?.phone(client_tx.leg);
    let is_guess = phone.profile.is_none_or(|it| it == Profile::WebRtc && phone.from.is_empty());
    if !is_guess || phone.is_routed || offer.is_empty() {
        return None;
    }
    let was_plain = profile_of(&phone.sent)? == Profile::Rtp;
    if was_plain && phone.profile.is_some() {
        // No relay has converted the offer, and the browser would ring again for the same one.
        return None;
    }
    machine.request.bytes = with_description(&machine.request.bytes, &offer)?;
    phone.profile = Some(if was_plain { Profile::Srtp } else { Profile::Rtp });
    phone.sent.clear();
    Some(())
}

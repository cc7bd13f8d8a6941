//! Which phones need a session at a relay, and how they are moved to one.
//!
//! After each step, the session that each phone has agreed to is compared with the session that it
//! should have. If they differ, the phone gets a re-INVITE. So the same code handles the death of a
//! relay, a verb in the middle of a call and a NAT that is detected late, and any engine can
//! continue where another engine stopped.

use std::time::Duration;

use interface::Relay;
use servlet::Side;
use sip_message::{Method, StatusCode};

use super::Media;
use super::order::{Ends, Task};
use crate::dialog::leg::{Leg, LegState};
use crate::io::outside::NoticeKind;
use crate::message::sdp::reader::Sdp;
use crate::setting::media::Profile;
use crate::state::media::{Aim, Kind, Phone, Session};

/// How often a phone is offered its session before it is left as it is.
const TRIES_MAX: u8 = 5;
/// A move that got 491 is repeated after this time for each try so far. RFC 3261 §14.1 recommends
/// up to 4 s, but the call may be silent meanwhile.
const AFTER_GLARE: Duration = Duration::from_millis(200);
/// A record that another one has called leaves the first move to that one for so long.
const BEHIND_HAIRPIN: Duration = Duration::from_millis(300);
/// The other tries keep their long pauses, for a phone that stays busy.
const HURRIED_TRIES: std::ops::RangeInclusive<u8> = 1..=3;
/// In place of the session that a phone has agreed to: it has refused what the relay has heard,
/// or the relay rejects what it sends.
pub(super) const DISAGREED: u32 = u32::MAX;

/// So many letters of an `a=crypto` hold its first key.
const SEED_MAX: usize = 128;

/// 1 s, 2 s, 4 s and so on, up to about four minutes.
fn pause(tries: u8) -> Duration {
    Duration::from_secs(1 << tries.min(8))
}

impl Media<'_> {
    /// Why no new session can be had at the moment.
    pub(super) fn lack(&self) -> Option<&'static str> {
        if self.env.setting.media.is_none() {
            Some("this engine has no [media]")
        } else {
            self.sound.without_until.map(|_| "no relay took the call")
        }
    }

    /// Whether two legs, or one alone, should get a session.
    pub(super) fn wants(&mut self, leg: u16, other: Option<u16>) -> bool {
        let crossing = self.crossing;
        let legs = || [Some(leg), other].into_iter().flatten();
        if self.lack().is_some() || legs().any(|leg| crossing.leg(leg).is_none()) {
            return false;
        } else if legs().any(|leg| self.sound.has_verb(leg)) {
            return true;
        }
        let Some(other) = other else { return false };
        let [one, two] = [leg, other].map(|leg| self.sound.phone(leg).clone());
        let media = self.env.setting.media.as_ref();
        let when = media.map(|media| self.sound.relaying([leg, other], media));
        let needs_work =
            [&one, &two].iter().any(|it| it.is_converted || it.sends_info || self.holds(it.leg))
                || self.is_ringing_member(other);
        let cannot_meet = legs().any(|leg| self.is_behind_nat(leg))
            || [&one, &two].iter().any(|it| it.profile == Some(Profile::WebRtc))
            || one.profile.zip(two.profile).is_some_and(|(one, two)| one != two);
        // No user or application can take away the encryption of a route.
        let must_encrypt = [(&one, &two), (&two, &one)].iter().any(|(hop, phone)| {
            hop.is_secure_hop()
                && hop.when > Some(Relay::Never)
                && phone.profile == Some(Profile::Rtp)
        });
        must_encrypt
            || when == Some(Relay::Always)
            || when == Some(Relay::Nat) && (cannot_meet || needs_work)
    }

    /// Whether the SIP or the SDP of a phone shows a NAT.
    pub(super) fn is_behind_nat(&self, leg: u16) -> bool {
        let mut dialogs = self.crossing.leg(leg).into_iter().flat_map(|leg| &leg.dialogs);
        dialogs.any(|dialog| dialog.at.is_some())
            || self.sound.known(leg).is_some_and(|phone| phone.is_behind_nat)
    }

    /// Adds a session, which a relay will make by the task `first`.
    pub(super) fn add_session(&mut self, a: u16, b: Option<u16>, first: &Task) -> Session {
        let mut session = Session { id: self.sound.fresh_plain(), a, b, ..Session::default() };
        let mut legs = session.legs().filter_map(|leg| self.crossing.leg(leg));
        session.is_moved = legs.any(|leg| self.is_in_mid_call(leg));
        let mut phones = session.legs().filter_map(|leg| self.sound.known(leg));
        let is_converted = phones.any(|phone| phone.is_converted);
        if let Task::Offer { sdp, to: Profile::Srtp, .. } = first
            && (session.is_moved || is_converted)
            && self.sound.phone(a).profile == Some(Profile::Srtp)
        {
            // The phone's master key gives the seed its strength, and the salt sets it apart from
            // that of any other session.
            let id = session.id.to_be_bytes();
            let salt = self.env.setting.secret.call_key(&[b"srtp", &self.env.key.0, &id]);
            let master = Sdp::of(sdp).attributes("crypto").next().unwrap_or_default();
            session.key_seed = format!("{salt} {master:.SEED_MAX$}");
        }
        self.sound.sessions.push(session.clone());
        session
    }

    /// Whether the relay encrypts for each of two SRTP phones with the other one's key. It must
    /// then convert nothing: rtpengine 26 keeps the SSRC and the sequence numbers of what it
    /// converts, so it would use the phone's key stream for a second plaintext (RFC 3711 §9.1).
    pub(super) fn shares_keys(&self, session: &Session) -> bool {
        // A phone of which nothing is known is offered the profile of its partner.
        let may_use_srtp = |phone: &Phone| match phone.profile {
            Some(profile) => profile == Profile::Srtp,
            None => !phone.is_routed,
        };
        session.b.is_some()
            && !session.is_moved
            && session.key_seed.is_empty()
            && session.legs().all(|leg| self.sound.known(leg).is_some_and(may_use_srtp))
    }

    /// Whether a leg is answered, and its first INVITE is over.
    fn is_in_mid_call(&self, leg: &Leg) -> bool {
        let local = &self.local;
        leg.state == LegState::Confirmed
            && local.open_invite_from(leg.id).is_none_or(|invite| !invite.is_initial)
            && local.open_invite_to(leg.id).is_none_or(|at| local.client_txs[at].is_in_dialog)
    }

    /// The session that carries the sound of a leg, once its phones have agreed to it.
    pub(super) fn settled_session(&mut self, leg: u16) -> Option<Session> {
        let state = self.crossing.leg(leg).filter(|it| it.state == LegState::Confirmed)?;
        let session = self.sound.between(leg, state.peer)?.clone();
        // A phone listens when it has sent its ACK.
        let is_open = self.local.open_invite_from(leg).is_some();
        (!is_open && self.sound.phone(leg).agreed == session.id).then_some(session)
    }

    /// Forgets the sessions and phones that the call has no use for.
    pub(crate) fn forget_unused(&mut self) {
        for session in self.sound.sessions.clone() {
            let peer_of = |leg| self.crossing.leg(leg).map(|leg| leg.peer);
            let is_used = match session.b {
                Some(b) => [(session.a, b), (b, session.a)].into_iter().any(|(one, other)| {
                    peer_of(one) == Some(Some(other)) || self.offering_to(one) == Some(other)
                }),
                None => peer_of(session.a) == Some(None),
            };
            if !is_used {
                self.end_session(session.id);
            }
        }

        self.sound.sessions.iter_mut().for_each(|session| session.answer.clear());
        self.sound.phones.retain(|phone| self.crossing.leg(phone.leg).is_some());
        if self.local.is_quiet() {
            self.sound.phones.iter_mut().for_each(|phone| phone.offer.clear());
        }
    }

    /// Forgets a session. A relay that only seemed dead is told to forget it, too.
    pub(super) fn end_session(&mut self, id: u32) -> Option<Session> {
        self.end_session_for(Aim::Delete, id)
    }

    /// Forgets a session whose relay is gone.
    ///
    /// The records of a parked or group call lose their sessions together. One re-INVITE from the
    /// first of them passes all and renews each session, whereas several would collide.
    pub(super) fn lose_session(&mut self, id: u32) -> Option<Session> {
        let session = self.end_session(id)?;
        let is_called = session.legs().any(|leg| self.is_hairpin_caller(leg));
        if is_called && !session.relay.is_empty() {
            for leg in session.legs() {
                self.sound.phone(leg).again_at.get_or_insert(self.env.now + BEHIND_HAIRPIN);
            }
        }
        Some(session)
    }

    fn is_hairpin_caller(&self, leg: u16) -> bool {
        self.crossing.leg(leg).is_some_and(|leg| leg.is_hairpin() && leg.side == Side::Uas)
    }

    /// Ends the session that a phone has alone, if that may be sending to it; says whether it did.
    ///
    /// It comes before the offer of another address to the phone. PJSIP sends to where the first
    /// packet after a re-INVITE came from, and behind NAT no other packet would ever reach it.
    pub(super) fn silence_lone_session(&mut self, leg: u16) -> bool {
        let Some(session) = self.sound.between(leg, None) else { return false };
        let id = session.id;
        let mut doings = self.sound.doings.iter().filter(|it| it.leg == Some(leg));
        let may_sound = session.may_play_silence
            || doings.any(|it| matches!(it.kind, Kind::Play | Kind::Join | Kind::Copy))
            || self.sound.orders.iter().any(|it| (it.aim, it.session) == (Aim::Verb, id));
        may_sound && self.end_session_for(Aim::Silence, id).is_some()
    }

    fn end_session_for(&mut self, aim: Aim, id: u32) -> Option<Session> {
        let at = self.sound.sessions.iter().position(|session| session.id == id)?;
        let session = self.sound.sessions.remove(at);
        self.sound.orders.retain(|order| order.session != id || order.aim == Aim::Keep);
        if !session.relay.is_empty() {
            let ends = Ends { is_untapped: self.sound.is_untapped(), ..Ends::default() };
            self.order_with(aim, 0, (&session, session.a), Task::Delete, ends);
        }
        Some(session)
    }

    /// No relay takes the call. The phones try to reach each other, and a relay is asked for later.
    pub(super) fn go_without(&mut self, why: &str) {
        self.sound.without_until = Some(self.env.now + pause(self.sound.misses));
        if self.sound.misses == 0 {
            self.notice(NoticeKind::Away, format!("the sound is not relayed for now: {why}"));
        }
        self.sound.misses = self.sound.misses.saturating_add(1);
    }

    /// The relay has heard an offer that the phone refused. Unless the offer is made again soon, as
    /// after a challenge or a 491, the session as it was is offered: at once if the sound may be
    /// broken until then, and otherwise after a pause that leaves room for a phone's own re-INVITE.
    pub(super) fn on_refusal(&mut self, leg: u16, status: StatusCode) {
        // Two records that wait equally long would collide again (RFC 3261 §14.1).
        let after_glare =
            if self.is_hairpin_caller(leg) { AFTER_GLARE + BEHIND_HAIRPIN } else { AFTER_GLARE };
        let phone = self.sound.phone(leg);
        if phone.sent.is_empty() {
            // It is called again in another profile, which gets a session of its own.
            let refused = phone.offered;
            self.end_session(refused);
        } else if phone.offered != 0 && phone.offered == phone.agreed {
            let (session, is_own_offer) = (phone.offered, phone.tries > 0);
            let wait = if matches!(status.code(), 401 | 407 | 491) {
                pause(3)
            } else if is_own_offer || self.undo_offer(session, leg).is_some() {
                pause(0)
            } else {
                Duration::ZERO
            };
            let phone = self.sound.phone(leg);
            (phone.agreed, phone.again_at) = (DISAGREED, Some(self.env.now + wait));
        } else if status == StatusCode::REQUEST_PENDING && HURRIED_TRIES.contains(&phone.tries) {
            phone.again_at = Some(self.env.now + after_glare * u32::from(phone.tries));
        }
    }

    /// Whether a leg has just been linked, and still has the hold of its wait. If it were offered
    /// that again, its answer would put the partner on hold for good.
    fn awaits_partners_answer(&self, id: u16) -> bool {
        let Some(leg) = self.crossing.leg(id) else { return false };
        let partner = leg.peer.and_then(|peer| self.crossing.leg(peer));
        partner.is_some_and(|partner| partner.has_news) && !Sdp(&leg.sdp).takes_audio()
    }

    /// The leg of one phone whose sound does not go where it should. It has to get a re-INVITE.
    pub(crate) fn phone_to_move(&mut self) -> Option<u16> {
        let now = self.env.now;
        let answered = self.crossing.legs.iter().filter(|leg| leg.state == LegState::Confirmed);
        let is_busy = answered.clone().any(|leg| {
            self.local.open_invite_to(leg.id).is_some()
                || self.local.open_invite_from(leg.id).is_some()
        });
        // An UPDATE may carry an offer, too (RFC 3311 §5.1).
        let mut client_txs = self.local.client_txs.iter();
        if is_busy || client_txs.any(|it| it.is_pending() && *it.method() == Method::Update) {
            return None;
        }
        // The callee is first, so that the relay hears offer and answer as at the call's beginning.
        let mut legs: Vec<_> =
            answered.rev().map(|it| (it.id, it.peer, it.sdp.is_empty())).collect();
        legs.sort_by_key(|(leg, ..)| self.awaits_partners_answer(*leg));
        let is_settled = !legs.is_empty() && self.sound.without_until.is_none();
        for (leg, peer, is_undescribed) in legs {
            let session = self.sound.between(leg, peer).map_or(0, |session| session.id);
            let lacks_session = session == 0 && self.wants(leg, peer);
            let phone = self.sound.phone(leg);
            if phone.agreed == session && !lacks_session {
                (phone.again_at, phone.tries) = (None, 0);
                if std::mem::take(&mut phone.is_owed_offer) {
                    return Some(leg);
                }
                continue;
            }

            if phone.again_at.is_some() {
                // Until this phone has accepted, the other one keeps the sound that it has.
                return None;
            } else if phone.tries >= TRIES_MAX || is_undescribed {
                for leg in [Some(leg), peer].into_iter().flatten() {
                    self.fail_unbegun(leg, "a phone does not accept the relay's offer");
                }
                return None;
            }
            phone.tries += 1;
            phone.again_at = Some(now + pause(phone.tries + 1));
            return Some(leg);
        }
        if is_settled {
            self.sound.misses = 0;
        }
        None
    }
}

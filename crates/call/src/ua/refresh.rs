//! Proposes session intervals, sends our refreshes, and ends a leg that nobody refreshes (RFC 4028
//! §7, §10).

use std::time::Duration;

use bytes::Bytes;
use servlet::{EndReason, Side};
use sip_message::{HeaderName, Headers, Method, Request, Response, SessionExpires, StatusCode};
use vocab::Instant;

use super::ending::end_for_silence;
use crate::dialog::leg::{Leg, LegState};
use crate::dialog::session_timer::{Refresher, SUPPORTED, SessionTimer, seconds};
use crate::message::answer::Answer;
use crate::message::fields::{CONNECTION_GONE, is_challenge, is_unreached, kept_request};
use crate::message::sdp::{continued, find, is_same_session, raised};
use crate::outgoing::trunk::write_credentials;
use crate::query::Known;
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::client_transaction::{Cancel, Purpose};
use crate::state::crossing::Crossing;
use crate::state::trunk::Login;
use crate::stepper::Stepper;

/// A refresh that meets another request on its leg is put off by this.
const PUT_OFF: Duration = Duration::from_secs(1);
/// §14.1 of RFC 3261: after a 491, "if the UAC is the owner of the Call-ID …, T has a randomly
/// chosen value between 2.1 and 4 seconds", and below 2 seconds if it is not.
const AFTER_GLARE_OWNER: Duration = Duration::from_millis(2_600);
const AFTER_GLARE_OTHER: Duration = Duration::from_millis(900);
/// A failed refresh is not tried again when less than this remains.
const WORTH_TRYING: Duration = Duration::from_secs(2);

impl Known<'_> {
    /// §9: "If the Session-Expires interval is shorter than the UAS's minimum, the UAS … MUST
    /// respond with a 422", if the peer supports session timers and so understands it.
    pub(crate) fn too_small_interval(&self, request: &Request) -> Option<Answer> {
        let is_refresh = matches!(request.method, Method::Invite | Method::Update);
        let min_se_s = seconds(self.setting.session.min_se);
        let wanted = request.headers.session_expires().ok().flatten()?.seconds;
        let is_understood = request.headers.has_option_tag(&HeaderName::Supported, SUPPORTED);
        if !is_refresh || !is_understood || wanted >= min_se_s {
            return None;
        }
        let mut answer = Answer::new(StatusCode::SESSION_INTERVAL_TOO_SMALL);
        answer.headers.push(HeaderName::MinSe, min_se_s.to_string());
        Some(answer)
    }

    /// Adds what a request of ours says about the session timer of its leg (§7.1).
    pub(crate) fn propose_session(&self, leg: u16, method: &Method, headers: &mut Headers) {
        if !matches!(method, Method::Invite | Method::Update) {
            return;
        }
        if !headers.has_option_tag(&HeaderName::Supported, SUPPORTED) {
            headers.push(HeaderName::Supported, SUPPORTED);
        }
        let Some(leg) = self.call.crossing.leg(leg) else { return };
        let session = &self.setting.session;
        let (min_se_s, ours_s) =
            (leg.min_se_s.max(seconds(session.min_se)), seconds(session.session_expires));
        let (refresher, interval_s) = match leg.timer {
            None => (None, ours_s),
            // §7.4: "If the UA is refreshing the session, the refresher parameter … uac", and the
            // role does not change in a re-INVITE that only passes through us.
            Some(timer) => {
                let refresher = match timer.refresher {
                    Refresher::Us => sip_message::Refresher::Uac,
                    Refresher::Peer => sip_message::Refresher::Uas,
                };
                (Some(refresher), seconds(timer.interval))
            }
        };
        let value = SessionExpires { seconds: interval_s.max(min_se_s), refresher };
        headers.push(HeaderName::SessionExpires, value.to_string());
        headers.push(HeaderName::MinSe, min_se_s.to_string());
    }

    /// Whether the refreshes of a leg come from the other one: only its peer has the password.
    fn is_refreshed_from_beyond(&self, leg: &Leg) -> bool {
        let beyond = leg.peer.and_then(|peer| self.call.crossing.leg(peer));
        let is_peers = |timer: SessionTimer| timer.refresher == Refresher::Peer;
        leg.is_challenging && beyond.and_then(|leg| leg.timer).is_some_and(is_peers)
    }
}

impl Stepper<'_> {
    /// Refreshes and expiries that are due.
    pub(crate) fn fire_sessions(&mut self) {
        let ids: Vec<u16> = self.call.crossing.legs.iter().map(|leg| leg.id).collect();
        for id in ids {
            let Some(timer) = self.call.crossing.leg(id).and_then(|leg| leg.timer) else {
                continue;
            };
            if timer.expire_at <= self.env.now && timer.is_suspended() && !self.may_be_replaced {
                self.call.crossing.restart_timer(id, self.env.now);
                self.refresh(id);
            } else if timer.expire_at <= self.env.now {
                end_for_silence(self, id, EndReason::Expired);
            } else if timer.refresh_at.is_some_and(|at| at <= self.env.now) {
                self.refresh(id);
            }
        }
    }

    /// Refreshes a leg, once: the timer starts again with the answer.
    pub(crate) fn refresh(&mut self, id: u16) {
        let local = &self.call.local;
        let is_busy = local.open_invite_to(id).is_some()
            || local.open_invite_from(id).is_some()
            || local.transactions() >= self.env.setting.limits.transactions_max;
        let Some(leg) = self.call.crossing.leg(id) else { return };
        if is_busy || leg.state != LegState::Confirmed {
            return self.call.crossing.refresh_again(id, PUT_OFF, self.env.now);
        }
        // Many peers ask for a password only at the beginning, so a move to a relay is tried.
        let is_moved = leg.has_news && self.env.setting.media.is_some() || leg.is_changing_edge();
        if self.known().is_refreshed_from_beyond(leg) && !is_moved {
            return self.call.crossing.leave_refresh(id);
        }
        let sdp = raised(&leg.sdp, 0..leg.sdp.len(), leg.sdp_offset);
        let fork = leg.dialogs[0].fork;
        // §7.4: "It is RECOMMENDED that the UPDATE request not contain an offer", but "a re-INVITE
        // refresh … SHOULD contain an offer".
        let is_update = sdp.is_empty() || (leg.is_update_allowed && !leg.has_news && !is_moved);
        // A takeover plans each refresh anew, although the call may have brought its transaction.
        if is_update && local.has_open_refresh_to(id) {
            return self.call.crossing.refresh_again(id, PUT_OFF, self.env.now);
        }
        let method = if is_update { Method::Update } else { Method::Invite };
        self.call.crossing.leave_refresh(id);
        self.ask_within(id, fork, &method, Purpose::Refresh, |stepper, made| {
            stepper.known().propose_session(id, &made.method.clone(), &mut made.headers);
            if !is_update {
                let kind = Bytes::from_static(b"application/sdp");
                made.headers.push(HeaderName::ContentType, kind);
                made.body = sdp;
            }
        });
    }

    /// The answer to a refresh of ours.
    pub(crate) fn on_refreshed(&mut self, index: usize, response: &Response) {
        let client_tx = &self.call.local.client_txs[index];
        let (id, fork, method) = (client_tx.leg, client_tx.fork, client_tx.method().clone());
        let status = response.status;
        if status.is_provisional() {
            return;
        }
        let Some(leg) = self.call.crossing.leg(id) else { return };
        let was_news = leg.has_news;
        if self.call.crossing.has_vanished(leg, response) {
            self.ended_at = self.call.crossing.sound.as_ref().and_then(|it| it.last_rtp_of(id));
            return end_for_silence(self, id, EndReason::Lost);
        }
        if method == Method::Options {
            // Some phones know no OPTIONS within a dialog, so a real refresh has to confirm a 481.
            if matches!(status.code(), 408 | 481) {
                self.refresh(id);
            }
            return;
        }
        if status.is_success() {
            let headers = &response.headers;
            self.call.crossing.refresh_target(id, fork, &method, self.heard, headers, &self.env);
            self.call.crossing.note_session(id, headers, &self.env);
            self.acknowledge(index, None);
            if method == Method::Invite
                && let Some(leg) = self.call.crossing.leg_mut(id)
            {
                leg.has_news = false;
            }
            if let Some(peer) = self.call.crossing.note_answer(id, response, was_news) {
                self.refresh(peer);
            }
            return;
        }
        if is_challenge(status) {
            // The peer is there, and wants a password that we do not have. Its own timer decides.
            self.call.crossing.note_challenging(id);
            return self.call.crossing.restart_timer(id, self.env.now);
        }
        let is_unknown =
            status == StatusCode::METHOD_NOT_ALLOWED || status == StatusCode::NOT_IMPLEMENTED;
        if is_unknown && method == Method::Update {
            let Some(leg) = self.call.crossing.leg_mut(id) else { return };
            leg.is_update_allowed = false;
            if !leg.sdp.is_empty() {
                return self.refresh(id);
            }
            // Nothing that we could send refreshes this session, as when it was described in a
            // form that is passed on unread. The peer answers, and a timer that it asked for is its
            // own to end the session by: ours goes on.
            if leg.timer.is_some() {
                return self.call.crossing.restart_timer(id, self.env.now);
            }
        }
        if let Some(answer) = self.call.answer_in_doubt(id, status, &self.env) {
            self.effects.send(answer);
        } else if self.call.crossing.is_ended_by(id, status) {
            return self.end_pair(id, EndReason::Lost);
        }
        self.call.crossing.retry_refresh(id, status, self.env.now);
    }
}

impl Call {
    /// §7.4: the re-INVITE or UPDATE at `index` with the interval that its 422 asks for, and its
    /// login at a trunk. It is to be sent again, whoever has caused it.
    pub(crate) fn with_longer_interval(
        &mut self,
        index: usize,
        response: &Response,
        env: &Env<'_>,
    ) -> Option<(Request, Option<Box<Login>>)> {
        if response.status != StatusCode::SESSION_INTERVAL_TOO_SMALL {
            return None;
        }
        let refused = &self.local.client_txs[index];
        let is_wanted = match refused.purpose {
            Purpose::Relay { .. } | Purpose::Refresh | Purpose::Own | Purpose::Offer { .. } => {
                refused.is_in_dialog && refused.cancel == Cancel::No
            }
            Purpose::Proxy { .. } | Purpose::Subscription | Purpose::Ending => false,
        };
        if !is_wanted || !matches!(refused.method(), Method::Invite | Method::Update) {
            return None;
        }
        let mut request = kept_request(&refused.request().bytes)?;
        let leg = refused.leg;
        // Used credentials would be a replay, so the trunk's next challenge is answered afresh.
        let login = refused.login.as_ref().map(|login| Login::to(&login.trunk));
        self.crossing.learn_min_se(leg, response);

        let proposed_s =
            request.headers.session_expires().ok().flatten().map_or(0, |it| it.seconds);
        let needs_longer = self.crossing.leg(leg).is_some_and(|leg| leg.min_se_s > proposed_s);
        // The limit stops a peer that raises its minimum with each response.
        let has_room = self.local.transactions() < env.setting.limits.transactions_max;
        if !needs_longer || !has_room {
            return None;
        }
        request.headers.remove(&HeaderName::SessionExpires);
        request.headers.remove(&HeaderName::MinSe);
        self.known(env).propose_session(leg, &request.method, &mut request.headers);
        if let Some(login) = &login {
            write_credentials(login, &mut request);
        }
        Some((request, login))
    }
}

impl Crossing {
    /// §10: "if the response to the refresh is a 481 or a 408", the session is over.
    fn is_ended_by(&self, id: u16, status: StatusCode) -> bool {
        matches!(status.code(), 408 | 481) || self.is_left_silent(id, status)
    }

    /// Plans the next try of a refresh that was refused with this status.
    fn retry_refresh(&mut self, id: u16, status: StatusCode, now: Instant) {
        let Some(leg) = self.leg(id) else { return };
        if status == StatusCode::REQUEST_PENDING {
            let after = match leg.side {
                Side::Uac => AFTER_GLARE_OWNER,
                Side::Uas => AFTER_GLARE_OTHER,
            };
            return self.refresh_again(id, after, now);
        }
        let left = leg.timer.map_or(Duration::ZERO, |timer| timer.expire_at.since(now));
        if left > WORTH_TRYING {
            self.refresh_again(id, left / 2, now);
        }
    }

    /// Whether a phone has lost its connection, and sends no RTP either. A lost connection alone
    /// ends no call, because the sound may go on.
    fn has_vanished(&self, leg: &Leg, response: &Response) -> bool {
        let is_cut_off = response.reason == CONNECTION_GONE || is_unreached(response);
        is_cut_off && self.sound.as_ref().is_some_and(|sound| sound.misses_rtp_of(leg.id))
    }

    /// Whether a carrier has refused the SDP of its new partner. With a relay, the media layer
    /// repeats the offer.
    fn is_left_silent(&self, id: u16, status: StatusCode) -> bool {
        let joining = self.leg(id).filter(|it| it.has_news && it.keeps_origin && it.peer.is_some());
        joining.is_some_and(|leg| leg.needs_offer() && self.sound.is_none())
            && matches!(status.code(), 403 | 415 | 488 | 600..)
    }

    /// RFC 3264 §8: the answer to an offer counts, a refresh's too. When the peer changed something
    /// in it, the other leg's peer is offered what it says now.
    ///
    /// Returns the leg that has to be refreshed for it.
    fn note_answer(&mut self, id: u16, response: &Response, was_news: bool) -> Option<u16> {
        let at = find(&response.headers, &response.body)?;
        let answer = response.body.slice(at);
        let peer = self.leg(id).and_then(|leg| leg.peer);
        let sound = self.sound.as_ref().zip(peer);
        let is_at_relay = sound.is_some_and(|(sound, peer)| sound.is_settled(id, peer));
        let peer = self.leg_mut(peer?)?;
        let answer =
            if peer.keeps_origin { continued(&peer.sdp, &answer, peer.streams) } else { answer };
        if peer.sdp.is_empty() || is_same_session(&peer.sdp, &answer) {
            return None;
        }
        let id = peer.id;
        peer.sdp = answer;
        // Phones that change each answer would be invited in turn for ever. The relay hears it.
        if was_news && is_at_relay {
            return None;
        }
        peer.has_news = true;
        Some(id)
    }
}

//! Responses to requests of ours: which request they answer, and who hears of it (RFC 3261 §8.1.3,
//! §12.1.2, §13.2.2, §17.1.3).

use servlet::EndReason;
use sip_message::{HeaderName, Method, Response, StatusCode};
use vocab::TokenKind;

use crate::Peer;
use crate::b2bua::{CSEQ_MAX, Launch};
use crate::bye::is_challenge;
use crate::call::to_tag;
use crate::chain::News;
use crate::compose::{Answer, MAGIC, Outgoing, reversed_routes};
use crate::contact;
use crate::crossing::{Dialog, LegState};
use crate::doubt::end_for_silence;
use crate::local::{Cancel, ClientMachine, Purpose};
use crate::outgoing::{plain_bye, policy};
use crate::phones::keep_alive;
use crate::step::{Known, Stepper, forms_dialog, kept_request};
use crate::transaction::{Event, Packet, client, invite_client};
use crate::trunk::login::{self, Verdict};
use crate::trunk::registration;
use crate::{link, number_of, proxy, reliable, session_description};

impl Known<'_> {
    /// Ordinal and salt of the branch, if it is one of this call's.
    pub(crate) fn branch_of(&self, response: &Response) -> Option<(u16, u32)> {
        let branch = response.headers.top_branch().ok()??;
        let token = self.setting.secret.read(branch.strip_prefix(MAGIC.as_bytes())?)?;
        let is_ours = token.kind == TokenKind::Branch && token.key == self.call.key;
        is_ours.then_some((token.ordinal, token.salt))
    }
}

impl Stepper<'_> {
    pub(crate) fn on_response(&mut self, response: &Response, source: Peer) {
        let source = self.known().storable(source);
        self.heard = Some(source);
        // §8.1.3.3: "If more than one Via header field value is present in a response, the UAC
        // SHOULD discard the message."
        let has_more_vias = response.headers.values(&HeaderName::Via).count() != 1;
        let is_proxy = |asking: &crate::local::Asking| {
            matches!(asking.purpose, Purpose::Proxy { .. }) || asking.leg == 0 && asking.is_invite()
        };
        if has_more_vias
            && !self.call.local.askings.iter().any(is_proxy)
            && self.call.crossing.proxied.is_empty()
        {
            return;
        }
        let Some((branch, salt)) = self.known().branch_of(response) else { return };
        let Ok(cseq) = response.headers.cseq() else { return };
        let is_ours = salt == self.call.crossing.salt;
        let mut askings = self.call.local.askings.iter();
        let found = askings.position(|asking| {
            is_ours && asking.branch() == branch && *asking.method() == cseq.method
        });
        let Some(index) = found else {
            if cseq.method == Method::Options {
                keep_alive::hear(self, salt, response);
                registration::on_pong(self, response);
            }
            if response.status.is_success() && cseq.method == Method::Invite {
                if has_more_vias {
                    proxy::responses::on_stray_2xx(self, response);
                } else {
                    self.on_stray_2xx(response, branch);
                }
            }
            return;
        };
        if !crate::way_back::absorbs(self, index, response, source)
            && !crate::next_hop::address::absorbs(self, index, response)
        {
            self.call.local.askings[index].answered_by(source);
            take(self, index, response);
        }
    }

    fn on_answer(&mut self, index: usize, response: &Response) {
        let asking = &self.call.local.askings[index];
        let is_2xx_to_invite = asking.is_invite() && response.status.is_success();
        if is_2xx_to_invite && self.acknowledge_again(response) {
            return;
        }
        let asking = &self.call.local.askings[index];
        if asking.cancel == Cancel::Wanted {
            self.cancel(index, None);
        }
        let asking = &self.call.local.askings[index];
        let is_initial_invite = asking.is_invite() && !asking.is_in_dialog;
        if is_initial_invite && self.settles_next_hop(index, response) {
            return;
        }
        let asking = &self.call.local.askings[index];
        match asking.purpose {
            Purpose::Relay { serving } if is_initial_invite => {
                self.on_answer_to_initial(index, Some(serving), response);
            }
            Purpose::Own if is_initial_invite => self.on_answer_to_initial(index, None, response),
            Purpose::Own | Purpose::Offer { .. } => link::on_response(self, index, response),
            Purpose::Proxy { serving } => {
                proxy::responses::on_response(self, index, serving, response)
            }
            Purpose::Relay { serving } if *asking.method() == Method::Bye => {
                self.on_answer_to_bye(index, serving, response);
            }
            Purpose::Relay { serving } if *asking.method() == Method::Prack => {
                reliable::prack::on_response(self, serving, response);
            }
            Purpose::Relay { serving } => self.on_answer_within(index, serving, response),
            Purpose::Refresh => self.on_refreshed(index, response),
            Purpose::Subscription => crate::subscription::on_response(self, index, Some(response)),
            Purpose::Ending if is_2xx_to_invite && asking.leg == 0 => {
                self.on_unwanted_2xx(Some(index), &proxy::responses::as_our_own(self, response));
            }
            Purpose::Ending if is_2xx_to_invite => self.on_unwanted_2xx(Some(index), response),
            Purpose::Ending => registration::on_response(self, response),
        }
    }

    /// The callee answers the INVITE that opened its leg; `serving` is its caller's, if one waits.
    fn on_answer_to_initial(&mut self, index: usize, serving: Option<u16>, response: &Response) {
        let asking = &self.call.local.askings[index];
        let (callee, cseq, first_fork) = (asking.leg, asking.cseq, asking.fork);
        if response.status == StatusCode::TRYING {
            return;
        }
        let Some(leg) = self.call.crossing.leg(callee) else { return };
        let (application, state, peer) = (leg.application, leg.state, leg.peer);
        if response.status.is_success() && state != LegState::Opening {
            let answered = leg.dialogs.first().and_then(|dialog| dialog.remote_tag.clone());
            // A repetition for which the caller's ACK has yet to come, or a fork that lost.
            if answered != to_tag(&response.headers) {
                self.on_unwanted_2xx(Some(index), response);
            }
            return;
        }
        if response.status.code() >= 400 && self.ask_again(index, response) {
            return;
        }
        if response.status.is_provisional() {
            // §16.7 has a proxy set timer C anew for each of them but a 100: a caller in a queue is
            // told again and again that he waits.
            let ring_max = self.setting.timers.ring_max;
            self.call.local.askings[index].give_up_at = Some(self.now + ring_max);
        }
        let fork = self.fork_of(index, callee, cseq, response).unwrap_or(first_fork);
        let (_, asked) = self.consult(application, Some(callee), |application, cx| {
            application.on_response(cx, response);
        });
        match (response.status.is_provisional(), response.status.is_success()) {
            (true, _) if asked.is_absorbed => {}
            (true, _) => self.on_ringing(serving, callee, fork, response),
            (false, true) => {
                if serving.is_none() {
                    let offer = session_description::of(&response.headers, &response.body);
                    self.call.local.askings[index].sdp_before = Some(offer);
                }
                self.on_answered(serving, callee, fork, response);
            }
            (false, false) => {
                let mut answer = self.relayed_answer(peer, response);
                if answer.status == StatusCode::SESSION_INTERVAL_TOO_SMALL {
                    // The caller did not ask for the interval that was refused.
                    answer = Answer::new(StatusCode::SERVER_INTERNAL_ERROR);
                }
                self.on_failed(serving, callee, answer);
            }
        }
        self.follow(application, asked);
    }

    fn on_ringing(&mut self, serving: Option<u16>, callee: u16, fork: u16, response: &Response) {
        let Some(leg) = self.call.crossing.leg(callee) else { return };
        let (application, peer) = (leg.application, leg.peer);
        if leg.is_steered {
            self.news.push_back(News::Ringing { leg: callee });
        }
        if let Some(serving) = serving {
            let tag = peer.and_then(|caller| self.tag_for_fork(caller, fork));
            let answer = self.relayed_answer(peer, response);
            self.respond(serving, Answer { tag, ..answer });
        }
        let has_tag = to_tag(&response.headers).is_some_and(|tag| !tag.is_empty());
        let members = self.call.crossing.chain.members.iter().map(|member| number_of(&member.name));
        // A caller that has crossed while it waited must not be left behind with an older state.
        let has_crossed =
            peer.and_then(|peer| self.call.crossing.leg(peer)).is_some_and(|it| it.is_early);
        if has_tag
            && (has_crossed
                || members.chain([application]).any(|it| self.setting.early.contains(&it)))
        {
            self.set_early(callee, true);
        }
    }

    /// The callee refuses. Where applications steer the call, they decide what the caller hears.
    fn on_failed(&mut self, serving: Option<u16>, callee: u16, answer: Answer) {
        let why = EndReason::Failed(answer.status);
        if self.call.crossing.leg(callee).is_some_and(|leg| leg.is_steered) {
            self.news.push_back(News::Failed { leg: callee, answer: answer.into() });
            self.detach(callee, StatusCode::REQUEST_TERMINATED);
        } else if let Some(serving) = serving {
            // The caller's leg ends with this refusal: `Stepper::refused`.
            self.respond(serving, answer);
        }
        self.forget_leg(callee, why);
    }

    /// Both legs ring from here on, or no longer.
    fn set_early(&mut self, callee: u16, is_early: bool) {
        let caller = self.call.crossing.leg(callee).and_then(|leg| leg.peer);
        for id in [Some(callee), caller].into_iter().flatten() {
            if let Some(leg) = self.call.crossing.leg_mut(id) {
                leg.is_early = is_early;
            }
        }
    }

    /// The first 2xx: one dialog on each leg remains.
    fn on_answered(&mut self, serving: Option<u16>, callee: u16, fork: u16, response: &Response) {
        self.set_early(callee, false);
        let Some(leg) = self.call.crossing.leg_mut(callee) else { return };
        leg.state = LegState::Confirmed;
        leg.dialogs.retain(|dialog| dialog.fork == fork);
        let caller = leg.peer;
        if leg.is_steered {
            leg.has_sound = caller.is_some();
            leg.note_answered(leg.bill.as_ref().map(|_| self.now), self.setting);
            self.news.push_back(News::Answered { leg: callee });
        }
        self.note_session(callee, &response.headers);
        let Some(serving) = serving else { return };
        // Of several callees that rang, this one is the caller's from here on.
        if let Some(caller) = caller.and_then(|caller| self.call.crossing.leg_mut(caller)) {
            (caller.peer, caller.has_sound) = (Some(callee), caller.is_steered);
        }
        let mut answer = self.relayed_answer(caller, response);
        let request = self.call.local.serving(serving).and_then(|s| s.request.clone());
        let request = request.as_ref().and_then(kept_request);
        if let Some(caller) = caller {
            answer.tag = self.tag_for_fork(caller, fork);
            self.confirm_caller(caller, fork);
            if let Some(request) = &request {
                self.grant_session(caller, request, &mut answer.headers);
            }
        }
        if let Some(request) = request {
            self.respond_to(serving, &request, answer);
        }
    }

    /// The fork of the callee's leg that a response belongs to, a new one if need be (§12.1.2).
    ///
    /// `None` for a response without a tag of its own, and for more forks than we follow; a 2xx
    /// always gets one.
    fn fork_of(
        &mut self,
        index: usize,
        callee: u16,
        cseq: u32,
        response: &Response,
    ) -> Option<u16> {
        if !forms_dialog(response) {
            return None;
        }
        let tag = to_tag(&response.headers)?;
        if tag.is_empty() && response.status.is_provisional() {
            return None;
        }
        let limits = &self.setting.limits;
        let routes = reversed_routes(&response.headers, limits.routes_max).unwrap_or_default();
        let heard = self.heard?;
        let asking = &self.call.local.askings[index];
        let hop = asking.next_hop().unwrap_or(heard);
        let is_nameless =
            response.status.is_success() && contact::uri_of(&response.headers).is_none();
        let invite = is_nameless.then(|| kept_request(&asking.request().bytes)).flatten();
        let called = invite.map(|invite| invite.uri.as_bytes().clone());
        let allows_update = response.headers.has_option_tag(&HeaderName::Allow, "UPDATE");
        let leg = self.call.crossing.leg_mut(callee)?;
        leg.is_update_allowed |= allows_update;
        let known = leg.dialogs.iter().position(|dialog| dialog.remote_tag.as_ref() == Some(&tag));
        let unused = leg.dialogs.iter().position(|dialog| dialog.remote_tag.is_none());
        let at = match known.or(unused) {
            Some(at) => at,
            None if leg.dialogs.len() < limits.forks_max => {
                let first = leg.dialogs.first()?;
                let fork = leg.dialogs.iter().map(|dialog| dialog.fork).max()?.checked_add(1)?;
                let made = Dialog { fork, remote_cseq: None, local_cseq: cseq, ..first.clone() };
                leg.dialogs.push(made);
                leg.dialogs.len() - 1
            }
            None if response.status.is_success() => 0,
            None => return None,
        };
        let dialog = &mut leg.dialogs[at];
        if known.is_none() {
            dialog.remote_tag = Some(tag);
            dialog.remote_cseq = None;
            dialog.local_cseq = cseq;
        }
        // §13.2.2.4: "the route set of the dialog MUST be recomputed based on the 2xx response".
        if known.is_none() || response.status.is_success() {
            dialog.routes = routes;
        }
        dialog.hear(self.setting, heard, Some(&response.headers));
        // Nothing but the URI that was dialled is known of who answers without a Contact: requests
        // go where the INVITE went.
        if called.is_some_and(|called| called == dialog.target) {
            dialog.at = Some(hop.addr);
        }
        Some(dialog.fork)
    }

    /// Our tag towards the caller for one of the callee's forks: each early dialog has its own.
    fn tag_for_fork(&mut self, caller: u16, fork: u16) -> Option<u16> {
        if let Some(dialog) = self.call.crossing.dialog(caller, fork) {
            return Some(dialog.local_tag);
        }
        let local_tag = self.call.crossing.fresh_ordinal();
        // The caller may count its requests in each dialog by itself.
        let remote_cseq = self.call.local.open_invite_from(caller).map(|invite| invite.cseq);
        let leg = self.call.crossing.leg_mut(caller)?;
        let made = Dialog { fork, local_tag, remote_cseq, ..leg.dialogs.first()?.clone() };
        leg.dialogs.push(made);
        Some(local_tag)
    }

    /// RFC 4028 §7.4: after a 422, "the UAC … MAY retry the request" with the Min-SE of the
    /// response, which must be longer than what was refused: this ends. A relayed offer is made
    /// once more in another profile, and a callee that demands reliable responses gets them.
    fn ask_again(&mut self, index: usize, response: &Response) -> bool {
        let asking = &self.call.local.askings[index];
        let (id, purpose, fork) = (asking.leg, asking.purpose, asking.fork);
        let demanded = reliable::demanded(self, index, response);
        let is_mended = asking.cancel == Cancel::No
            && match response.status == StatusCode::SESSION_INTERVAL_TOO_SMALL {
                true => self.learn_min_se(id, response),
                false if demanded.is_some() => true,
                false => crate::media::guess_again(self.call, index, response.status).is_some(),
            };
        if !is_mended {
            return false;
        }
        let Packet { to, bytes } = self.call.local.askings[index].request().clone();
        let Some(mut request) = kept_request(&bytes) else { return false };
        let Some(dialog) = self.call.crossing.dialog_mut(id, fork) else { return false };
        dialog.local_cseq = dialog.local_cseq.saturating_add(1).min(CSEQ_MAX);
        dialog.remote_tag = None;
        let cseq = dialog.local_cseq;
        let branch = self.fresh_branch();
        let headers = &mut request.headers;
        headers.set(HeaderName::Via, self.known().via(branch));
        headers.set(HeaderName::CSeq, format!("{cseq} INVITE"));
        headers.remove(&HeaderName::SessionExpires);
        headers.remove(&HeaderName::MinSe);
        self.known().propose_session(id, &Method::Invite, headers);
        if let Some(name) = demanded {
            reliable::name_in(headers, name);
        }
        self.call.local.askings[index].purpose = Purpose::Ending;
        let outgoing = Outgoing { request, to };
        self.launch(Launch { outgoing, branch, cseq, leg: id, fork, purpose, is_in_dialog: false });
        true
    }

    /// The answer to a relayed request within a dialog, or to one that began none.
    fn on_answer_within(&mut self, index: usize, serving: u16, response: &Response) {
        let asking = &self.call.local.askings[index];
        let (id, fork, is_in_dialog) = (asking.leg, asking.fork, asking.is_in_dialog);
        let method = asking.method().clone();
        if response.status == StatusCode::TRYING {
            return;
        }
        // A repeated 2xx whose ACK the other leg owes.
        let is_owed = self.call.local.serving(serving).is_some_and(|serving| serving.is_pending());
        if !is_owed {
            if !is_in_dialog && response.status.is_final() {
                self.forget_pair(id, EndReason::Bye);
            }
            return;
        }
        let Some(leg) = self.call.crossing.leg(id) else { return };
        // A callee that has lost its early dialog fails by its INVITE, and others may still answer.
        let is_one_of_many = leg.is_steered && leg.is_opening_callee();
        let (application, peer) = (leg.application, leg.peer);
        let (_, asked) = self.consult(application, Some(id), |application, cx| {
            application.on_response(cx, response);
        });
        if response.status.is_provisional() && asked.is_absorbed {
            return self.follow(application, asked);
        }
        if response.status.is_final() {
            self.settle_offer(index, response.status);
        }
        if is_challenge(response.status) {
            self.note_challenging(id);
        }
        let mut answer = self.relayed_answer(peer, response);
        if response.status == StatusCode::SESSION_INTERVAL_TOO_SMALL {
            let _ = self.learn_min_se(id, response);
            answer = Answer::new(StatusCode::SERVER_INTERNAL_ERROR);
        }
        let is_refresh = matches!(method, Method::Invite | Method::Update);
        if is_refresh && response.status.is_success() {
            link::note_streams(self, id, &response.body);
            self.refresh_target(id, fork, &method, self.heard, &response.headers);
            self.note_session(id, &response.headers);
            let request = self.call.local.serving(serving).and_then(|s| s.request.clone());
            if let (Some(peer), Some(request)) = (peer, request.as_ref().and_then(kept_request)) {
                // An application has linked a caller that waits with a phone that had answered.
                let served = self.call.local.serving(serving);
                if served.is_some_and(|served| served.is_initial && served.is_invite()) {
                    self.confirm_caller(peer, 0);
                }
                self.grant_session(peer, &request, &mut answer.headers);
            }
        }
        self.respond(serving, answer);
        if !is_in_dialog && response.status.is_final() {
            self.forget_pair(id, EndReason::Bye);
        } else if ends_dialog(response.status, &method) && !is_one_of_many {
            self.end_pair(id, EndReason::Lost);
        }
        self.follow(application, asked);
    }

    /// §14.1: "If a UA receives a non-2xx final response to a re-INVITE, the session parameters
    /// MUST remain unchanged, as if no re-INVITE had been issued."
    fn settle_offer(&mut self, index: usize, status: StatusCode) {
        let asking = &mut self.call.local.askings[index];
        let (leg, before) = (asking.leg, asking.sdp_before.take());
        let before = before.filter(|_| !status.is_success());
        if let (Some(before), Some(leg)) = (before, self.call.crossing.leg_mut(leg)) {
            leg.sdp = before;
        }
    }

    /// No final response came to a request of ours.
    pub(crate) fn on_timeout(&mut self, index: usize) {
        let asking = &mut self.call.local.askings[index];
        let (id, purpose, is_in_dialog) = (asking.leg, asking.purpose, asking.is_in_dialog);
        let is_refresh = matches!(asking.method(), Method::Invite | Method::Update);
        let is_bye = *asking.method() == Method::Bye;
        asking.purpose = Purpose::Ending;
        let timeout = StatusCode::REQUEST_TIMEOUT;
        let is_steered = self.call.crossing.leg(id).is_some_and(|leg| leg.is_steered);
        match purpose {
            Purpose::Relay { serving } if is_bye => self.hang_up(serving),
            // Another next hop was asked beside this one, and may answer.
            Purpose::Relay { .. } | Purpose::Own | Purpose::Proxy { .. }
                if !self.known().others(index, purpose).is_empty() => {}
            Purpose::Relay { .. } | Purpose::Own if is_steered && !is_in_dialog => {
                self.on_failed(None, id, Answer::new(timeout))
            }
            Purpose::Own | Purpose::Offer { .. } => link::on_status(self, index, timeout),
            Purpose::Proxy { serving } => proxy::responses::on_timeout(self, index, serving),
            Purpose::Relay { serving } => {
                self.respond(serving, Answer::new(timeout));
                if !is_in_dialog {
                    self.forget_pair(id, EndReason::Failed(timeout));
                } else if is_refresh {
                    self.settle_offer(index, timeout);
                    end_for_silence(self, id, EndReason::Lost);
                }
            }
            Purpose::Refresh => end_for_silence(self, id, EndReason::Lost),
            Purpose::Subscription => crate::subscription::on_response(self, index, None),
            Purpose::Ending => {}
        }
    }
}

/// Gives a response to its transaction, and then to whoever waits for it.
fn take(step: &mut Stepper<'_>, index: usize, response: &Response) {
    let (now, timers) = (step.now, &step.setting.timers);
    let outcome = match &mut step.call.local.askings[index].machine {
        ClientMachine::Invite(machine) => {
            machine.step(now, invite_client::Input::Response(response), timers)
        }
        ClientMachine::Other(machine) => {
            machine.step(now, client::Input::Response(response), timers)
        }
    };
    // A failure that nobody has sent gets no ACK.
    if step.heard.is_some() {
        step.carry_out(&outcome);
    }
    if outcome.event == Some(Event::Response) {
        match login::judge(step, index, response) {
            Verdict::Passes => {
                let policed = policy::in_place_of(step, index, response);
                step.on_answer(index, policed.as_deref().unwrap_or(response));
                if response.status.code() >= 300 {
                    crate::bye::on_refusal(step, index, response.status);
                    plain_bye::on_refusal(step, index, response);
                }
            }
            Verdict::Refused(refusal) => step.on_answer(index, &refusal),
            Verdict::Answered => {}
        }
    }
}

/// At a deadline: a request of ours fails as if its next hop had given this answer.
pub(crate) fn fail_here(step: &mut Stepper<'_>, index: usize, answer: Answer) -> Option<()> {
    let asking = &step.call.local.askings[index];
    let mut response = Response::to_request(&kept_request(&asking.request().bytes)?, answer.status);
    let tag = step.known().tag(step.setting.here, asking.branch());
    crate::compose::complete(&mut response, answer, || tag);
    take(step, index, &response);
    Some(())
}

/// Forgets a first INVITE that has not left. The status is the one that a 503 of the next hop
/// would become (§16.7).
pub(crate) fn fail_unsent(step: &mut Stepper<'_>, index: usize) {
    let asking = step.call.local.askings.remove(index);
    let serving =
        if let Purpose::Relay { serving } = asking.purpose { Some(serving) } else { None };
    if asking.purpose != Purpose::Ending && step.call.crossing.leg(asking.leg).is_some() {
        step.on_failed(serving, asking.leg, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
    }
}

/// §12.2.1.2: "If the response for a request within a dialog is a 481 … or a 408 …, the UAC SHOULD
/// terminate the dialog." A 408 to a request that changes nothing says little, and a 481 to a
/// request of a subscription is about that usage of the dialog, not about the call (RFC 5057 §5.1).
fn ends_dialog(status: StatusCode, method: &Method) -> bool {
    let is_refresh = matches!(method, Method::Invite | Method::Update);
    let is_of_subscription = matches!(method, Method::Notify | Method::Subscribe | Method::Refer);
    (status == StatusCode::CALL_DOES_NOT_EXIST && !is_of_subscription)
        || (status == StatusCode::REQUEST_TIMEOUT && is_refresh)
}

/// Of the failures of several callees, the caller gets the one of the lowest rank (§16.7 step 6):
/// a 6xx, else the lowest class, and in it what tells how to try again. Silence says the least.
pub(crate) fn rank(status: u16) -> (u16, u8) {
    let within_class = match status {
        401 | 407 | 415 | 420 | 484 => 0,
        408 => 2,
        _ => 1,
    };
    (status / 100 % 6, within_class)
}

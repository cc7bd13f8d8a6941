//! Responses to requests of ours: which request they answer, and who hears of it (RFC 3261 §8.1.3,
//! §12.1.2, §13.2.2, §17.1.3).

use servlet::EndReason;
use sip_message::{HeaderName, Method, Response, StatusCode};
use vocab::Peer;

use crate::dialog::leg::LegState;
use crate::message::answer::{self, Answer};
use crate::message::contact;
use crate::message::fields::{is_challenge, kept_request, to_tag};
use crate::outgoing::{address, policy};
use crate::records::bindings::{keep_alive, second_flow};
use crate::records::subscription;
use crate::records::trunk::registration;
use crate::roles::b2bua::prack;
use crate::roles::proxy::responses;
use crate::roles::third_party;
use crate::state::client_transaction::{Cancel, ClientMachine, ClientTransaction, Purpose};
use crate::state::crossing::Crossing;
use crate::stepper::Stepper;
use crate::transaction::{Event, client, invite_client};
use crate::ua::bye_retry;
use crate::ua::next_trunk::Failure;
use crate::ua::resend::resend;
use crate::ua::trunk_login::{self, Verdict};

impl Stepper<'_> {
    pub(crate) fn on_response(&mut self, response: &Response, source: Peer) {
        self.heard = Some(source);
        // §8.1.3.3: "If more than one Via header field value is present in a response, the UAC
        // SHOULD discard the message."
        let has_more_vias = response.headers.values(&HeaderName::Via).count() != 1;
        let is_proxy = |client_tx: &ClientTransaction| {
            matches!(client_tx.purpose, Purpose::Proxy { .. })
                || client_tx.leg == 0 && client_tx.is_invite()
        };
        if has_more_vias
            && !self.call.local.client_txs.iter().any(is_proxy)
            && self.call.crossing.proxied.is_empty()
        {
            return;
        }
        let Some((branch, salt)) = self.known().branch_of(response) else { return };
        let Ok(cseq) = response.headers.cseq() else { return };
        let is_ours = salt == self.call.crossing.salt;
        let local = &self.call.local;
        let found = local.client_txs.iter().position(|client_tx| {
            is_ours && client_tx.branch() == branch && *client_tx.method() == cseq.method
        });
        // A callee may answer an INVITE that has failed here, and hangs up without the ACK.
        let is_stray =
            |index: &usize| response.status.is_success() && local.client_txs[*index].is_refused();
        let Some(index) = found.filter(|index| !is_stray(index)) else {
            if cseq.method == Method::Options {
                let servlets = &mut self.call.crossing.applications;
                keep_alive::hear(servlets, salt, response, &self.env);
                second_flow::hear(servlets, (branch, salt), response, source, &self.env);
                registration::drive(self, |it| it.on_pong(response));
            }
            if response.status.is_success() && cseq.method == Method::Invite {
                if has_more_vias {
                    responses::on_stray_2xx(
                        &mut self.call.crossing,
                        response,
                        self.heard,
                        &self.env,
                        &mut self.effects,
                    );
                } else {
                    self.on_stray_2xx(response, branch);
                }
            }
            return;
        };
        self.call.learn_tag_of_lost_ring(index, response);
        if !self.call.local.client_txs[index].absorbs_flow_failure(
            response,
            source,
            &mut self.call.crossing,
            &self.env,
            &mut self.effects,
        ) && !address::absorbs(self.call, &mut self.effects, index, response)
            && !self.call.local.absorbs_for_lost_ring(
                index,
                response,
                source,
                &self.env,
                &mut self.effects,
            )
        {
            self.call.local.client_txs[index].answered_by(source);
            take(self, index, response);
        }
    }

    fn on_answer(&mut self, index: usize, response: &Response) {
        let client_tx = &self.call.local.client_txs[index];
        let is_2xx_to_invite = client_tx.is_invite() && response.status.is_success();
        if is_2xx_to_invite
            && self.call.local.acknowledge_again(response, self.heard, &mut self.effects)
        {
            return;
        }
        let client_tx = &self.call.local.client_txs[index];
        if is_2xx_to_invite {
            self.call.crossing.note_party(client_tx.leg, &response.headers, &mut self.news);
            self.call.crossing.note_emergency_party(client_tx.leg, &response.headers);
        }
        if client_tx.cancel == Cancel::Wanted {
            self.cancel(index, None);
        }
        let client_tx = &self.call.local.client_txs[index];
        let is_initial_invite = client_tx.is_invite() && !client_tx.is_in_dialog;
        if is_initial_invite && self.settles_next_hop(index, response) {
            return;
        }
        let client_tx = &self.call.local.client_txs[index];
        match client_tx.purpose {
            Purpose::Relay { server_tx } if is_initial_invite => {
                self.on_answer_to_initial(index, Some(server_tx), response);
            }
            Purpose::Own if is_initial_invite => self.on_answer_to_initial(index, None, response),
            Purpose::Own | Purpose::Offer { .. } => third_party::on_response(self, index, response),
            Purpose::Proxy { server_tx } => {
                responses::on_response(self, index, server_tx, response)
            }
            Purpose::Relay { server_tx } if *client_tx.method() == Method::Bye => {
                self.on_answer_to_bye(index, server_tx, response);
            }
            Purpose::Relay { server_tx } if *client_tx.method() == Method::Prack => {
                prack::on_response(self, server_tx, response);
            }
            Purpose::Relay { server_tx } => {
                if self.call.retry_link(index, server_tx, response, self.env.now).is_none() {
                    self.on_answer_within(index, server_tx, response);
                }
            }
            Purpose::Refresh => self.on_refreshed(index, response),
            Purpose::Subscription => subscription::on_response(self, index, Some(response)),
            Purpose::Ending if is_2xx_to_invite && client_tx.leg == 0 => {
                self.on_unwanted_2xx(Some(index), &responses::as_our_own(self, response));
            }
            Purpose::Ending if is_2xx_to_invite => self.on_unwanted_2xx(Some(index), response),
            Purpose::Ending if response.status.is_final() => {
                registration::drive(self, |it| it.on_final(response));
            }
            Purpose::Ending => {}
        }
    }

    /// The callee answers the INVITE that opened its leg; `server_tx` is its caller's, if one
    /// waits.
    fn on_answer_to_initial(&mut self, index: usize, server_tx: Option<u16>, response: &Response) {
        let client_tx = &self.call.local.client_txs[index];
        let (callee, first_fork) = (client_tx.leg, client_tx.fork);
        self.call.crossing.note_response_from(callee, response, self.env.now);
        let is_refusal = response.status.code() >= 300;
        if !is_refusal && let Some(leg) = self.call.crossing.leg_mut(callee) {
            leg.note_progress(response.status, &self.env, &mut self.effects);
        }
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
        if is_refusal
            && self.try_next_trunk(index, Failure::of(response, self.heard.is_some())).is_some()
        {
            return;
        }
        if response.status.is_provisional() {
            // §16.7 has a proxy set timer C anew for each of them but a 100: a caller in a queue is
            // told again and again that he waits.
            let ring_max = self.env.setting.timers.ring_max;
            self.call.local.client_txs[index].give_up_at = Some(self.env.now + ring_max);
        }
        let fork = self
            .call
            .crossing
            .fork_of(&self.call.local.client_txs[index], response, self.heard, &self.env)
            .unwrap_or(first_fork);
        let (_, asked) = self.consult(application, Some(callee), |application, cx| {
            application.on_response(cx, response);
        });
        match (response.status.is_provisional(), response.status.is_success()) {
            (true, _) if asked.is_absorbed => {}
            (true, _) => self.on_ringing(server_tx, callee, fork, response),
            (false, true) => {
                self.on_answered(server_tx, callee, fork, response);
                if server_tx.is_none()
                    && third_party::on_answered(self.call, &self.env, index, response)
                {
                    self.acknowledge(index, None);
                }
            }
            (false, false) => {
                let mut answer = self.call.crossing.relayed_answer(peer, response, &self.env);
                if answer.status == StatusCode::SESSION_INTERVAL_TOO_SMALL {
                    // The caller did not ask for the interval that was refused.
                    answer = Answer::new(StatusCode::SERVER_INTERNAL_ERROR);
                }
                // Phones decline with these two. Other failures say nothing of their user.
                if self.heard.is_some() && matches!(response.status.code(), 480 | 486) {
                    self.call.local.stop_waiting_beside(callee, &self.call.crossing, &self.env);
                }
                self.on_failed(server_tx, callee, answer);
            }
        }
        self.follow(application, asked);
    }

    /// The answer to a relayed request within a dialog, or to one that began none.
    fn on_answer_within(&mut self, index: usize, server_tx: u16, response: &Response) {
        let client_tx = &self.call.local.client_txs[index];
        let (id, fork, is_in_dialog) = (client_tx.leg, client_tx.fork, client_tx.is_in_dialog);
        let method = client_tx.method().clone();
        if response.status == StatusCode::TRYING {
            return;
        }
        // A repeated 2xx whose ACK the other leg owes.
        let is_owed =
            self.call.local.server_tx(server_tx).is_some_and(|server_tx| server_tx.is_pending());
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
            self.call.local.client_txs[index]
                .settle_offer(response.status, &mut self.call.crossing);
        }
        if is_challenge(response.status) {
            self.call.crossing.note_challenging(id);
        }
        let mut answer = self.call.crossing.relayed_answer(peer, response, &self.env);
        if response.status == StatusCode::SESSION_INTERVAL_TOO_SMALL {
            // The retry has failed too, and the sender did not ask for the refused interval.
            answer = Answer::new(StatusCode::SERVER_INTERNAL_ERROR);
        }
        let is_refresh = matches!(method, Method::Invite | Method::Update);
        if is_refresh && response.status.is_success() {
            self.call.crossing.note_streams(id, &response.body);
            self.call.crossing.refresh_target(
                id,
                fork,
                &method,
                self.heard,
                &response.headers,
                &self.env,
            );
            self.call.crossing.note_session(id, &response.headers, &self.env);
            let request = self.call.local.server_tx(server_tx).and_then(|s| s.request.clone());
            if let (Some(peer), Some(request)) = (peer, request.as_ref().and_then(kept_request)) {
                // An application has linked a caller that waits with a phone that had answered.
                let served = self.call.local.server_tx(server_tx);
                if served.is_some_and(|served| served.is_initial && served.is_invite()) {
                    self.call.crossing.confirm_caller(peer, 0, &self.env);
                }
                self.call.crossing.grant_session(peer, &request, &mut answer.headers, &self.env);
            }
        }
        self.respond(server_tx, answer);
        if !is_in_dialog && response.status.is_final() {
            self.forget_pair(id, EndReason::Bye);
        } else if ends_dialog(response.status, &method) && !is_one_of_many {
            self.end_pair(id, EndReason::Lost);
        }
        self.follow(application, asked);
    }
}

impl ClientTransaction {
    /// §14.1: "If a UA receives a non-2xx final response to a re-INVITE, the session parameters
    /// MUST remain unchanged, as if no re-INVITE had been issued."
    pub(super) fn settle_offer(&mut self, status: StatusCode, crossing: &mut Crossing) {
        let (leg, before) = (self.leg, self.sdp_before.take());
        let before = before.filter(|_| !status.is_success());
        if let (Some(before), Some(leg)) = (before, crossing.leg_mut(leg)) {
            leg.sdp = before;
        }
    }
}

/// Gives a response to its transaction, and then to whoever waits for it.
fn take(step: &mut Stepper<'_>, index: usize, response: &Response) {
    let (now, timers) = (step.env.now, &step.env.setting.timers);
    let outcome = match &mut step.call.local.client_txs[index].machine {
        ClientMachine::Invite(machine) => {
            machine.step(now, invite_client::Input::Response(response), timers)
        }
        ClientMachine::Other(machine) => {
            machine.step(now, client::Input::Response(response), timers)
        }
    };
    // A failure that nobody has sent gets no ACK.
    if step.heard.is_some() {
        step.effects.carry_out(&outcome);
    }
    if outcome.event == Some(Event::Response) {
        if let Some((request, login)) = step.call.with_longer_interval(index, response, &step.env) {
            return resend(step, index, response, request, login);
        }
        match trunk_login::judge(step, index, response) {
            Verdict::Passes => {
                if matches!(response.status.code(), 301 | 302) {
                    let request = &step.call.local.client_txs[index].request().bytes;
                    step.redirection = contact::redirection(&response.headers, request);
                }
                let policed =
                    policy::in_place_of(step.call, index, response, &step.env, &mut step.effects);
                let leg = step.call.local.client_txs[index].leg;
                step.on_answer(index, policed.as_deref().unwrap_or(response));
                if let Some(policed) = &policed {
                    step.call.crossing.journal.restore_refusal(leg, policed.status, response);
                }
                if response.status.code() >= 300 {
                    // A trunk registration that has failed has no transaction any more.
                    if let Some(client_tx) = step.call.local.client_txs.get(index) {
                        client_tx.report_challenged_bye(
                            response.status,
                            &step.env,
                            &mut step.effects,
                        );
                    }
                    bye_retry::on_refusal(step, index, response);
                }
            }
            Verdict::Refused(refusal) => step.on_answer(index, &refusal),
            Verdict::Answered => {}
        }
    }
}

/// At a deadline: a request of ours fails as if its next hop had given this answer.
pub(crate) fn fail_here(step: &mut Stepper<'_>, index: usize, answer: Answer) -> Option<()> {
    let client_tx = &step.call.local.client_txs[index];
    let mut response =
        Response::to_request(&kept_request(&client_tx.request().bytes)?, answer.status);
    let tag = step.known().tag(step.env.setting.here, client_tx.branch());
    answer::complete(&mut response, answer, || tag);
    take(step, index, &response);
    Some(())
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

//! The timers of transactions, and what follows when a response or an ACK does not come (RFC 3261
//! §8.1.3.1, §13.3.1.4).

use servlet::EndReason;
use sip_message::{Method, StatusCode};

use super::response::{self, fail_here};
use crate::dialog::leg::{Leg, LegState};
use crate::message::answer::Answer;
use crate::outgoing::{policy, sips, spending};
use crate::records::subscription;
use crate::roles::proxy::responses;
use crate::roles::third_party;
use crate::setting::Setting;
use crate::state::client_transaction::{Cancel, ClientMachine, ClientTransaction, Purpose};
use crate::state::crossing::Crossing;
use crate::state::server_transaction::ServerMachine;
use crate::stepper::Stepper;
use crate::transaction::server::Input;
use crate::transaction::{Event, Outcome, Unacknowledged, client, invite_client, invite_server};
use crate::ua::bye_retry;
use crate::ua::ending::end_for_silence;
use crate::ua::next_trunk::Failure;

impl Stepper<'_> {
    /// Deadlines of requests of peers.
    pub(crate) fn fire_server_txs(&mut self) {
        let ids: Vec<u16> =
            self.call.local.server_txs.iter().map(|server_tx| server_tx.id).collect();
        for id in ids {
            self.fire_server_tx(id);
        }
    }

    fn fire_server_tx(&mut self, id: u16) {
        let (now, timers) = (self.env.now, &self.env.setting.timers);
        let Some(server_tx) = self.call.local.server_tx_mut(id) else { return };
        let outcome = match &mut server_tx.machine {
            ServerMachine::Invite(machine) => machine.step(now, invite_server::Input::Due, timers),
            ServerMachine::Other(machine) => machine.step(now, Input::Due, timers),
        };
        let repeated: Option<Outcome> = server_tx
            .unacknowledged
            .as_mut()
            .map(|waiting: &mut Unacknowledged| waiting.step(now, timers));
        let is_given_up = server_tx.deferred_until.is_some_and(|at| at <= now);
        let needs_ringback = server_tx.take_due_ringback(now);
        let (leg, is_bye) = (server_tx.leg, server_tx.key().method == Method::Bye);
        self.effects.carry_out(&outcome);
        if let Some(repeated) = repeated {
            self.effects.carry_out(&repeated);
            if repeated.send.is_some() {
                self.call.look_for_inviter(id, &self.env, &mut self.effects);
                if let Some(answer) = self.call.answer_with_lost_ack(id, &self.env) {
                    self.on_ack_of_2xx(id, None);
                    self.call.keep_repeating(id, answer);
                }
            }
            if repeated.event == Some(Event::NoAck) {
                self.on_no_ack(id, leg);
            }
        }
        if is_given_up && is_bye {
            self.hang_up(id);
        } else if is_given_up {
            self.respond(id, Answer::new(StatusCode::REQUEST_TIMEOUT));
        } else if needs_ringback {
            self.respond(id, Answer::new(StatusCode::RINGING));
        }
    }

    /// A 2xx was never acknowledged: "the dialog is confirmed, but the session SHOULD be
    /// terminated. This is accomplished with a BYE" (§13.3.1.4).
    fn on_no_ack(&mut self, id: u16, leg: Option<u16>) {
        if let Some(server_tx) = self.call.local.server_tx_mut(id) {
            server_tx.unacknowledged = None;
        }
        let Some(leg) = leg.and_then(|leg| self.call.crossing.leg(leg)) else { return };
        let id = leg.id;
        match leg.state {
            LegState::Leaving => self.say_bye(id, None),
            LegState::Opening | LegState::Confirmed => end_for_silence(self, id, EndReason::Lost),
        }
        self.call.crossing.journal.explain_end(id, "no ACK came");
    }

    /// Deadlines of requests of ours.
    pub(crate) fn fire_client_txs(&mut self) {
        for index in 0..self.call.local.client_txs.len() {
            self.fire_client_tx(index);
        }
        if let Some(index) = self.call.take_silent_attempt(&self.env) {
            self.try_next_trunk(index, Failure::Silent);
        }
    }

    fn fire_client_tx(&mut self, index: usize) {
        if let Some(client_tx) = self.call.local.client_txs.get_mut(index)
            && client_tx.withheld_at.is_some_and(|at| at <= self.env.now)
            && let Some(refusal) = client_tx.take_withheld(&self.call.crossing, self.env.setting)
        {
            fail_here(self, index, refusal);
        }
        bye_retry::on_silence(self.call, &self.env, &mut self.effects, index);
        if let Some(client_tx) = self.call.local.client_txs.get_mut(index)
            && let Some(failure) = client_tx.fire_flow_recovery(&self.env, &mut self.effects)
        {
            response::fail_here(self, index, failure);
        }
        self.fire_fallback(index);
        let (now, timers) = (self.env.now, &self.env.setting.timers);
        let Some(client_tx) = self.call.local.client_txs.get_mut(index) else { return };
        let outcome = match &mut client_tx.machine {
            ClientMachine::Invite(machine) => machine.step(now, invite_client::Input::Due, timers),
            ClientMachine::Other(machine) => machine.step(now, client::Input::Due, timers),
        };
        self.effects.carry_out(&outcome);
        if outcome.send.is_some() {
            client_tx.look_for_binding(&self.env, &mut self.effects);
        }
        if outcome.event == Some(Event::Timeout) {
            return self.on_timeout(index);
        }
        let Some(client_tx) = self.call.local.client_txs.get_mut(index) else { return };
        if client_tx.give_up_at.is_none_or(|at| at > now) {
            return;
        }
        client_tx.give_up_at = None;
        let (is_pending, is_cancelled) = (client_tx.is_pending(), client_tx.cancel == Cancel::Sent);
        if !is_pending {
            return;
        }
        if !is_cancelled {
            self.cancel(index, None);
        } else if let ClientMachine::Invite(machine) = &mut client_tx.machine {
            machine.state = invite_client::State::Terminated;
        }
        self.on_timeout(index);
    }

    /// No final response came to a request of ours.
    pub(crate) fn on_timeout(&mut self, index: usize) {
        let ClientTransaction { cancel, purpose, .. } = self.call.local.client_txs[index];
        let failure = if cancel == Cancel::Sent { Failure::Unanswered } else { Failure::Silent };
        if self.known().others(index, purpose).is_empty()
            && self.try_next_trunk(index, failure).is_some()
        {
            return;
        }
        let client_tx = &mut self.call.local.client_txs[index];
        let (id, purpose, is_in_dialog) =
            (client_tx.leg, client_tx.purpose, client_tx.is_in_dialog);
        let is_refresh = matches!(client_tx.method(), Method::Invite | Method::Update);
        let is_bye = *client_tx.method() == Method::Bye;
        client_tx.purpose = Purpose::Ending;
        let timeout = StatusCode::REQUEST_TIMEOUT;
        let is_steered = self.call.crossing.leg(id).is_some_and(|leg| leg.is_steered);
        let sent_at = self.env.now - self.env.setting.timers.patience();
        let timer = self.call.crossing.leg(id).and_then(|leg| leg.timer);
        match purpose {
            Purpose::Relay { server_tx } if is_bye => self.hang_up(server_tx),
            // Another next hop was asked beside this one, and may answer.
            Purpose::Relay { .. } | Purpose::Own | Purpose::Proxy { .. }
                if !self.known().others(index, purpose).is_empty() => {}
            Purpose::Relay { .. } | Purpose::Own if is_steered && !is_in_dialog => {
                self.on_failed(None, id, Answer::new(timeout))
            }
            Purpose::Own | Purpose::Offer { .. } => third_party::on_status(self, index, timeout),
            Purpose::Proxy { server_tx } => responses::on_timeout(self, index, server_tx),
            Purpose::Relay { server_tx } => {
                self.respond(server_tx, Answer::new(timeout));
                if !is_in_dialog {
                    self.forget_pair(id, EndReason::Failed(timeout));
                } else if is_refresh {
                    self.call.local.client_txs[index]
                        .settle_offer(timeout, &mut self.call.crossing);
                    end_for_silence(self, id, EndReason::Lost);
                }
            }
            // A later request has refreshed the session, so only this one was lost.
            Purpose::Refresh if timer.is_some_and(|it| it.is_newer_than(sent_at)) => {}
            // A peer that does not hear the other edge may still talk, so its timer decides.
            Purpose::Refresh if self.call.crossing.leg(id).is_some_and(Leg::is_changing_edge) => {
                let left = timer.map(|it| it.expire_at.since(self.env.now)).unwrap_or_default();
                self.call.crossing.refresh_again(id, left / 2, self.env.now);
            }
            Purpose::Refresh => {
                end_for_silence(self, id, EndReason::Lost);
                self.call.crossing.journal.explain_end(id, "a refresh got no response");
            }
            Purpose::Subscription => subscription::on_response(self, index, None),
            Purpose::Ending => {}
        }
    }
}

impl ClientTransaction {
    /// The failure of a request that was kept from leaving. That takes a step of its own, because
    /// whoever made the request expects no answer in the same breath.
    fn take_withheld(&mut self, crossing: &Crossing, setting: &Setting) -> Option<Answer> {
        self.withheld_at.take()?;
        if !self.is_in_dialog
            && let Some(refusal) = crossing.leg(self.leg).and_then(spending::refusal)
        {
            return Some(refusal);
        }
        Some(if self.is_barred { policy::refusal() } else { sips::refusal(setting) })
    }
}

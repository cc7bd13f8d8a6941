//! Begins a server transaction, and sends its responses (RFC 3261 §8.2.6, §17.2).

use bytes::Bytes;
use sip_message::{HeaderName, Method, Request, Response, StatusCode};
use vocab::Peer;

use super::compose::STATELESS_TAG;
use super::{fitting, prack, ringback, sips};
use crate::io::input_output::Effect;
use crate::message::answer::{Answer, complete, trimmed};
use crate::message::destination::Destination;
use crate::message::fields::{from_tag, kept_request, names_target};
use crate::message::header_rules;
use crate::message::kind::MessageKind;
use crate::message::routing::reply_peer;
use crate::query::Known;
use crate::query::forked_invite::asked_for;
use crate::state::prack::ReliableSender;
use crate::state::reserve_usual;
use crate::state::server_transaction::{ServerMachine, ServerTransaction};
use crate::stepper::Stepper;
use crate::transaction::{
    InviteServer, Reliability, Server, ServerKey, Unacknowledged, invite_server, server,
};

impl Stepper<'_> {
    /// Answers without a transaction: a repetition of the request is refused again, alike.
    pub(crate) fn refuse(&mut self, request: &Request, source: Peer, answer: Answer) {
        if request.method == Method::Ack {
            return;
        }
        let mut response = Response::to_request(request, answer.status);
        let tag = self.known().tag(self.env.setting.here, answer.tag.unwrap_or(STATELESS_TAG));
        complete(&mut response, answer, || tag);
        let to = Destination::Peer(reply_peer(request, source));
        self.effects.push(Effect::printed(to, response.print()));
    }

    /// Refuses without a transaction, and invites to try again.
    pub(crate) fn refuse_for_now(&mut self, request: &Request, source: Peer, status: StatusCode) {
        self.refuse(request, source, self.known().try_again(status));
    }

    /// Begins to serve a request: from here on its repetitions are absorbed.
    pub(crate) fn serve(
        &mut self,
        request: &Request,
        key: ServerKey,
        source: Peer,
        dialog: Option<(u16, u16)>,
        application: u16,
    ) -> Option<u16> {
        let trying = Response::to_request(request, StatusCode::TRYING).print();
        let id = begin_server_tx(self, request, key, source, (dialog, application), trying)?;
        self.call.local.server_tx_mut(id)?.request = Some(trimmed(request));
        Some(id)
    }

    /// Answers a request that is served. A second final answer is dropped.
    pub(crate) fn respond(&mut self, id: u16, answer: Answer) {
        let server_tx = self.call.local.server_tx(id).filter(|server_tx| server_tx.is_pending());
        let request =
            server_tx.and_then(|server_tx| server_tx.request.as_ref().and_then(kept_request));
        if let Some(request) = request {
            self.respond_to(id, &request, answer);
        }
    }

    /// As [`Self::respond`], for one who has the request at hand, kept or as it came.
    pub(crate) fn respond_to(&mut self, id: u16, request: &Request, answer: Answer) {
        let Some(server_tx) =
            self.call.local.server_tx(id).filter(|server_tx| server_tx.is_pending())
        else {
            return;
        };
        let status = answer.status;
        let mut response = Response::to_request(request, status);
        let names_us = matches!(status.code(), 101..=299) && names_target(&request.method);
        if names_us && !answer.headers.contains(&HeaderName::Contact) {
            let leg = server_tx.leg.and_then(|leg| self.call.crossing.leg(leg));
            let contact = match &answer.described {
                Some(described) => described.print(&self.env.setting.edge),
                None => self.known().own_contact(leg, server_tx.fork),
            };
            response.headers.push(HeaderName::Contact, contact);
            if request.uri.is_sips() {
                sips::raise_contact(&mut response.headers);
            }
        }
        let tag = answer.tag.unwrap_or(server_tx.tag);
        complete(&mut response, answer, || self.known().tag(server_tx.site, tag));
        if let Some(leg) = server_tx.leg.and_then(|leg| self.call.crossing.leg(leg)) {
            super::privacy::in_response(self.call, leg, server_tx, &mut response, self.env.setting);
            fitting::hide_refer(
                &self.call.crossing,
                leg.id,
                &mut response.headers,
                self.env.setting,
            );
            header_rules::apply(&leg.edits, &mut response.headers);
            if status.is_success() {
                self.call.crossing.tell_of_emergency_party(leg, &mut response.headers);
            }
        }
        let (leg, fork, is_initial) = (server_tx.leg, server_tx.fork, server_tx.is_initial);
        let peer = server_tx.peer();
        if let Some(leg) = leg.filter(|_| status.is_success() && !is_initial) {
            self.call.crossing.refresh_target(
                leg,
                fork,
                &request.method,
                peer,
                &request.headers,
                &self.env,
            );
            if request.method == Method::Refer
                && let Some(dialog) = self.call.crossing.dialog_mut(leg, fork)
            {
                dialog.accepted_refer = request.headers.cseq().ok().map(|cseq| cseq.number);
                self.call.crossing.journal.note_refer_accepted(leg);
            }
        }
        if is_initial && let Some(leg) = leg {
            self.call.crossing.note_response_to(leg, &response, self.env.now);
        }
        if ringback::ends_silence(&response)
            && let Some(server_tx) = self.call.local.server_tx_mut(id)
        {
            server_tx.ringback_at = None;
        }
        if prack::take(self, id, request, &mut response).is_none() {
            self.respond_with(id, &response);
        }
    }

    pub(crate) fn respond_with(&mut self, id: u16, response: &Response) {
        let negotiation = super::negotiation_of(self, id, response);
        let (status, bytes) = (response.status, response.print());
        let (now, timers) = (self.env.now, &self.env.setting.timers);
        let Some(server_tx) = self.call.local.server_tx_mut(id) else { return };
        let outcome = match &mut server_tx.machine {
            ServerMachine::Invite(machine) => {
                machine.step(now, invite_server::Input::Respond { status, bytes }, timers)
            }
            ServerMachine::Other(machine) => {
                machine.step(now, server::Input::Respond { status, bytes }, timers)
            }
        };
        if status.code() >= 300 && server_tx.is_initial && server_tx.is_invite() {
            self.refused.extend(server_tx.leg.map(|leg| (leg, status)));
        }
        if status.is_final() {
            server_tx.request = None;
            server_tx.is_deferred = false;
            server_tx.deferred_until = None;
            let repeated = outcome.send.clone().filter(|_| status.is_success());
            if let (ServerMachine::Invite(_), Some(packet)) = (&server_tx.machine, repeated) {
                server_tx.unacknowledged = Some(Unacknowledged::begin(packet, now, timers));
            }
        }
        if let Some(packet) = outcome.send {
            self.effects.transmit(
                packet.to,
                packet.bytes,
                MessageKind::of_response(response),
                negotiation,
            );
        }
    }
}

impl Known<'_> {
    /// A refusal that invites to try again: "a random value of between 0 and 10 seconds" (§14.2).
    /// The value follows from the call's key: a repetition is refused alike.
    pub(crate) fn try_again(&self, status: StatusCode) -> Answer {
        let mut answer = Answer::new(status);
        let after = self.call.key.0[15] % 11;
        answer.headers.push(HeaderName::RetryAfter, after.to_string());
        answer
    }
}

/// As [`Stepper::serve`], for a request other than INVITE that gets its final response from
/// [`Stepper::respond_to`] in this step. It needs no `100 Trying`, and is not kept.
pub(crate) fn serve_at_once(
    step: &mut Stepper<'_>,
    request: &Request,
    key: ServerKey,
    source: Peer,
    dialog: (u16, u16),
    application: u16,
) -> Option<u16> {
    begin_server_tx(step, request, key, source, (Some(dialog), application), Bytes::new())
}

fn begin_server_tx(
    step: &mut Stepper<'_>,
    request: &Request,
    key: ServerKey,
    source: Peer,
    (dialog, application): (Option<(u16, u16)>, u16),
    trying: Bytes,
) -> Option<u16> {
    let replied = reply_peer(request, source);
    let to = Destination::Peer(replied);
    let machine = if request.method == Method::Invite {
        let mut machine = InviteServer::begin(key, to, Reliability::Unreliable);
        let respond = invite_server::Input::Respond { status: StatusCode::TRYING, bytes: trying };
        // If this copy yields to another one, only a retransmission gets a final response.
        if !(step.may_be_replaced && dialog.is_some()) || source.transport.is_stream() {
            let outcome = machine.step(step.env.now, respond, &step.env.setting.timers);
            step.effects.carry_out(&outcome);
        }
        ServerMachine::Invite(machine)
    } else {
        let timers = &step.env.setting.timers;
        let machine = Server::begin(key, to, Reliability::Unreliable, trying, step.env.now, timers);
        ServerMachine::Other(machine)
    };
    let tag = if dialog.is_none() { step.call.crossing.fresh_ordinal() } else { 0 };
    let id = step.call.local.fresh_server_tx();
    reserve_usual(&mut step.call.local.server_txs, 2);
    step.call.local.server_txs.push(ServerTransaction {
        id,
        machine,
        leg: dialog.map(|(leg, _)| leg),
        fork: dialog.map_or(0, |(_, fork)| fork),
        application,
        cseq: request.headers.cseq().ok()?.number,
        call_id: request.headers.call_id().ok()?.clone(),
        from_tag: from_tag(&request.headers)?,
        is_initial: dialog.is_none(),
        asked: match dialog {
            Some(_) => 0,
            None => asked_for(&step.env.setting.secret, request),
        },
        tag,
        site: step.env.setting.here,
        request: None,
        unacknowledged: None,
        reliable: ReliableSender::required_by(request),
        is_deferred: false,
        deferred_until: None,
        ringback_at: match dialog {
            Some(_) => None,
            None => ringback::deadline(request, source, &step.env),
        },
        source: Some(source.addr)
            .filter(|it| step.env.setting.rules.is_some() && *it != replied.addr),
        newer: Bytes::new(),
    });
    Some(id)
}

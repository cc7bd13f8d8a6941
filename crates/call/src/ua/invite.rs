//! What belongs to INVITE alone: the caller's leg, our ACK and our CANCEL (RFC 3261 §9.1, §12.1.1,
//! §13.2.2.4; RFC 6026).

use bytes::Bytes;
use interface::identity::Identity;
use servlet::Side;
use sip_message::{HeaderName, Headers, Method, Request, Response, Uri};
use vocab::Peer;

use crate::dialog::Dialog;
use crate::dialog::admitted::Admitted;
use crate::dialog::cdr::CdrData;
use crate::dialog::leg::Leg;
use crate::io::outbox::Outbox;
use crate::message::destination::Destination;
use crate::message::fields::{CSEQ_MAX, from_tag, kept_request, lacks_refer, to_tag, untagged};
use crate::message::routing::{Outgoing, caller_target, forward_routes};
use crate::message::{flow, header_rules, sdp};
use crate::outgoing::compose::aside;
use crate::outgoing::trunk::of_caller;
use crate::outgoing::{self, Launch};
use crate::state::call::Call;
use crate::state::client_transaction::{Acked, Cancel, ClientMachine, ClientTransaction, Purpose};
use crate::state::journal::callers::Invite;
use crate::state::local::Local;
use crate::state::reserve_usual;
use crate::stepper::Stepper;
use crate::transaction::{Packet, SipTimers, cancel_of};

/// More than a dialog's CSeq grows in its life, gaps of activations included: the BYE of a dialog
/// that is not known here must not be taken for an old request.
const UNKNOWN_REQUESTS: u32 = 1 << 20;

impl Local {
    /// Sends the stored ACK of this 2xx again, if there is one.
    pub(crate) fn acknowledge_again(
        &self,
        response: &Response,
        heard: Option<Peer>,
        effects: &mut Outbox,
    ) -> bool {
        let Some(tag) = to_tag(&response.headers) else { return false };
        let Ok(call_id) = response.headers.call_id() else { return false };
        let Ok(cseq) = response.headers.cseq() else { return false };
        let is_of_it = |client_tx: &&ClientTransaction| {
            client_tx.cseq == cseq.number
                || (*client_tx.method() == Method::Bye && client_tx.purpose == Purpose::Ending)
        };
        let client_txs = self.client_txs.iter().filter(is_of_it);
        let packet = client_txs
            .flat_map(|client_tx| &client_tx.acks)
            .find(|acked| acked.tag == tag && contains(&acked.packet.bytes, call_id))
            .map(|acked| acked.packet.clone());
        let Some(mut packet) = packet else { return false };
        // The first ACK may have been lost with its connection.
        if let Some((before, heard)) = flow::connected(&packet.to).zip(heard)
            && before.transport == heard.transport
        {
            packet.to = Destination::Peer(heard);
        }
        effects.send(packet);
        true
    }
}

impl Call {
    /// Whether an INVITE rings a phone for a queue, a group or a transfer, and is overdue.
    ///
    /// RFC 3261 §9.1 holds its CANCEL back, which could overtake the INVITE. But a retransmission
    /// would ring the phone for nothing after an outage, just as the queue calls it again.
    fn is_unreached_member(&self, index: usize, timers: &SipTimers) -> bool {
        let Some(invite) = self.local.client_txs.get(index) else { return false };
        let ClientMachine::Invite(machine) = &invite.machine else { return false };
        let Some(leg) = self.crossing.leg(invite.leg) else { return false };
        let rings_phone = !invite.is_in_dialog && leg.trunk.is_empty() && !leg.is_hairpin();
        let mut callers = self.local.server_txs.iter().filter(|it| it.is_initial);
        rings_phone
            && machine.is_overdue(timers)
            && callers.any(|it| it.peer().is_some_and(|peer| peer.is_hairpin()))
    }
}

impl Stepper<'_> {
    /// The leg of a caller whose request is served: a dialog from the UAS side (§12.1.1).
    pub(crate) fn open_caller(&mut self, server_tx: u16, request: &Request) -> Option<u16> {
        let headers = &request.headers;
        let served = self.call.local.server_tx(server_tx)?;
        if served.leg.is_some() {
            return served.leg;
        }
        let mut cdr =
            self.env.setting.accounts.then(|| CdrData::of(request, served.asked != 0)).flatten();
        if let Some(identity) = headers.get(&interface::identity::HEADER) {
            let cdr = cdr.get_or_insert_default();
            cdr.identity = Admitted::from_stored(identity.clone());
            // An attended transfer joins two calls that have their CDRs.
            cdr.is_unbilled = served.peer().is_some_and(vocab::Peer::is_hairpin)
                && !cdr.identity.get().has_entered
                && (cdr.identity.get().dialled_by.as_deref()
                    != Some(interface::identity::TRANSFER)
                    || self.is_aimed);
        }
        let mut dialog = Dialog {
            remote_tag: Some(from_tag(headers)?),
            remote_cseq: Some(headers.cseq().ok()?.number),
            routes: forward_routes(headers, self.env.setting.limits.routes_max)?,
            ..Dialog::begin(served.tag, caller_target(headers).unwrap_or_default())
        };
        let source = served.peer();
        if let Some(peer) = source {
            dialog.hear_first(self.env.setting, peer, request);
        }
        let id = self.call.crossing.fresh_ordinal();
        let application = self.call.local.server_tx(server_tx)?.application;
        let addresses = (untagged(headers.parsed_to()?), untagged(headers.parsed_from()?));
        if self.env.setting.emits_events && request.method == Method::Invite {
            let nobody = Identity::default();
            let identity = cdr.as_ref().map_or(&nobody, |cdr| cdr.identity.get());
            self.call.crossing.note_caller(id, Invite { request, identity, source }, &self.env);
        }
        reserve_usual(&mut self.call.crossing.legs, 2);
        self.call.crossing.legs.push(Leg {
            call_id: Some(headers.call_id().ok()?.clone()),
            dialogs: vec![dialog],
            is_update_allowed: headers.has_option_tag(&HeaderName::Allow, "UPDATE"),
            lacks_refer: self.env.setting.moves_calls() && lacks_refer(headers),
            cdr,
            trunk: of_caller(self.env.setting, request),
            ..Leg::open(id, self.env.setting.here, Side::Uas, application, addresses)
        });
        if let Some(server_tx) = self.call.local.server_tx_mut(server_tx) {
            server_tx.leg = Some(id);
        }
        Some(id)
    }

    /// Acknowledges the 2xx to an INVITE of ours, once, and keeps the ACK for its repetitions.
    pub(crate) fn acknowledge(&mut self, index: usize, ack: Option<&Request>) {
        let Some(client_tx) = self.call.local.client_txs.get(index) else { return };
        if !client_tx.is_accepted() || client_tx.is_acknowledged {
            return;
        }
        let (id, cseq) = (client_tx.leg, client_tx.cseq);
        let Some(dialog) = self.known().dialog_of(client_tx) else { return };
        let branch = self.call.fresh_branch();
        let Some(mut outgoing) = self.known().ack_within(id, dialog, cseq, branch) else { return };
        if let Some(ack) = ack {
            let headers = &mut outgoing.request.headers;
            header_rules::pass_request(&ack.headers, headers);
            outgoing.request.body =
                self.call.crossing.pass_body(id, &ack.headers, &ack.body, &self.env);
        }
        let tag = self.call.crossing.dialog(id, dialog).and_then(|d| d.remote_tag.clone());
        let packet = outgoing::ack(self, Some(index), outgoing);
        let client_tx = &mut self.call.local.client_txs[index];
        client_tx.is_acknowledged = true;
        reserve_usual(&mut client_tx.acks, 1);
        client_tx.acks.push(Acked { tag: tag.unwrap_or_default(), packet });
    }

    /// A 2xx that nobody wants: of a fork that lost, or after the caller gave up.
    ///
    /// §13.2.2.4: "If, after acknowledging any 2xx response to an INVITE, the UAC does not want to
    /// continue with that dialog, then the UAC MUST terminate the dialog by sending a BYE".
    pub(crate) fn on_unwanted_2xx(&mut self, index: Option<usize>, response: &Response) {
        let (Some(tag), Ok(cseq)) = (to_tag(&response.headers), response.headers.cseq()) else {
            return;
        };
        let branch = self.call.fresh_branch();
        let Some(mut ack) = self.known().out_of_2xx(response, Method::Ack, cseq.number, branch)
        else {
            return;
        };
        // §13.2.2.4: "If the 2xx contains an offer …, the ACK MUST carry an answer in its body."
        let invite = index.and_then(|index| {
            kept_request(&self.call.local.client_txs.get(index)?.request().bytes)
        });
        let offer = sdp::of(&response.headers, &response.body);
        if invite.is_some_and(|invite| invite.body.is_empty()) && !offer.is_empty() {
            ack.request.headers.push(HeaderName::ContentType, "application/sdp");
            ack.request.body = sdp::without_sound(&offer);
        }
        let packet = outgoing::ack(self, None, ack);
        let acked = Acked { tag, packet };
        let limits = &self.env.setting.limits;
        if let Some(client_tx) = index.and_then(|index| self.call.local.client_txs.get_mut(index)) {
            // Once nobody waits for the INVITE, this is the ACK that counts.
            client_tx.is_acknowledged |= client_tx.purpose == Purpose::Ending;
            if client_tx.acks.len() < limits.forks_max {
                client_tx.acks.push(acked.clone());
            }
            // Its dialog had a BYE of ours already, or will have.
            if client_tx.is_in_dialog {
                return;
            }
        }
        if self.call.local.transactions() >= limits.transactions_max {
            return;
        }
        // The dialog may have seen requests that this call does not know of.
        let cseq = cseq.number.saturating_add(UNKNOWN_REQUESTS).min(CSEQ_MAX);
        let branch = self.call.fresh_branch();
        let Some(outgoing) = self.known().out_of_2xx(response, Method::Bye, cseq, branch) else {
            return;
        };
        let (leg, fork, purpose) = (0, 0, Purpose::Ending);
        self.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: true });
        if let Some(bye) = self.call.local.client_txs.last_mut() {
            bye.acks.push(acked);
        }
    }

    /// A 2xx to an INVITE whose transaction is gone or failed: of a dialog that we hold, or none.
    pub(crate) fn on_stray_2xx(&mut self, response: &Response, branch: u16) {
        if self.call.local.acknowledge_again(response, self.heard, &mut self.effects) {
            return;
        }
        let (Some(tag), Ok(cseq)) = (to_tag(&response.headers), response.headers.cseq()) else {
            return;
        };
        let mut legs = self.call.crossing.legs.iter();
        let held = legs.find_map(|leg| {
            let mut dialogs = leg.dialogs.iter();
            let dialog = dialogs.find(|dialog| dialog.remote_tag.as_ref() == Some(&tag))?;
            let is_its =
                response.headers.call_id().is_ok_and(|id| *id == self.known().call_id(leg));
            is_its.then_some((leg.id, dialog.fork))
        });
        match held {
            // It is the same ACK for each repetition, but the phone may have a new connection.
            Some((leg, fork)) => {
                if let Some(source) = self.heard.filter(|source| source.connection().is_some()) {
                    self.call.crossing.hear(leg, fork, source, None, self.env.setting);
                }
                if let Some(ack) = self.known().ack_within(leg, fork, cseq.number, aside(branch)) {
                    outgoing::ack(self, None, ack);
                }
            }
            None => self.on_unwanted_2xx(None, response),
        }
    }

    /// Cancels an INVITE of ours, as soon as that is allowed. `cause` is what the other leg sent:
    /// its Reason tells a phone that a colleague answered (RFC 3326).
    pub(crate) fn cancel(&mut self, index: usize, cause: Option<&Request>) {
        let now = self.env.now;
        let is_unreached_member = self.call.is_unreached_member(index, &self.env.setting.timers);
        let Some(client_tx) = self.call.local.client_txs.get_mut(index) else { return };
        client_tx.fallback = None;
        let ClientMachine::Invite(machine) = &mut client_tx.machine else { return };
        if !machine.is_pending() || client_tx.cancel == Cancel::Sent {
            return;
        }
        if is_unreached_member {
            machine.rest();
        } else if !machine.may_be_cancelled() {
            client_tx.cancel = Cancel::Wanted;
            client_tx.cancelled_by = cause.map(Request::print);
            return;
        }
        // The one cause that is no whole request, and cannot be parsed, is the one made here.
        let kept = client_tx
            .cancelled_by
            .take()
            .map(|bytes| kept_request(&bytes).unwrap_or_else(answered_elsewhere));
        let Packet { to, bytes } = machine.request.clone();
        let branch = machine.key.branch;
        let (leg, fork, cseq) = (client_tx.leg, client_tx.fork, client_tx.cseq);
        client_tx.cancel = Cancel::Sent;
        // §9.1: "If there is no final response for the original request in 64*T1 seconds …, the
        // client SHOULD then consider the original transaction cancelled and SHOULD destroy the
        // client transaction handling the original request."
        client_tx.give_up_at = Some(now + self.env.setting.timers.patience());
        let cancel = cancel_of(&bytes).and_then(|bytes| kept_request(&bytes));
        let Some(mut request) = cancel else { return };
        if let Some(cause) = cause.or(kept.as_ref()) {
            header_rules::pass_cancel(&cause.headers, &mut request.headers);
        }
        let outgoing = Outgoing { request, to };
        let purpose = Purpose::Ending;
        self.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: true });
    }
}

/// Whether a message of ours holds this Call-ID; tags alone are unique only within one.
fn contains(message: &Bytes, call_id: &Bytes) -> bool {
    kept_request(message)
        .and_then(|request| request.headers.get(&HeaderName::CallId).cloned())
        .is_some_and(|own| own == *call_id)
}

/// Acknowledges the 2xx to an INVITE without an offer, with the answer to the phone's offer.
pub(crate) fn acknowledge_offer(step: &mut Stepper<'_>, index: usize, answer: Bytes) {
    let client_tx = &mut step.call.local.client_txs[index];
    let (leg, offer) = (client_tx.leg, client_tx.sdp_before.take().unwrap_or_default());
    step.call.crossing.note_streams(leg, &offer);
    let mut ack = Request::new(Method::Ack, Uri::sip(None, "invalid", None));
    describe(&mut ack.headers, &answer);
    ack.body = answer;
    step.acknowledge(index, Some(&ack));
}

pub(crate) fn describe(headers: &mut Headers, body: &Bytes) {
    if !body.is_empty() {
        headers.set(HeaderName::ContentType, "application/sdp");
    }
}

/// The cause for cancelling a phone when another one has answered: it shows no missed call then
/// (RFC 3326 §3.1).
pub(crate) fn answered_elsewhere() -> Request {
    let mut cause = Request::new(Method::Cancel, Uri::sip(None, "invalid", None));
    let reason = r#"SIP;cause=200;text="Call completed elsewhere""#;
    cause.headers.push(HeaderName::parse(b"Reason"), reason);
    cause
}

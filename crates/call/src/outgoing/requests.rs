//! Sends a request, and begins its client transaction (RFC 3261 §8.1, §17.1).

use bytes::Bytes;
use sip_message::{Method, Request};

use super::new_leg::NewLeg;
use super::{Launch, Staged, Withheld, route_service};
use crate::dialog::Dialog;
use crate::message::destination::Destination;
use crate::message::fields::CSEQ_MAX;
use crate::message::flow::connected;
use crate::message::kind::MessageKind;
use crate::setting::Env;
use crate::state::client_transaction::{Cancel, ClientMachine, ClientTransaction, Purpose};
use crate::state::crossing::{Crossing, dialogs_of_leg};
use crate::state::flow_recovery::FlowRecovery;
use crate::state::next_hop::{FALLBACK_T1, Fallback};
use crate::state::reserve_usual;
use crate::stepper::Stepper;
use crate::transaction::{Client, ClientKey, InviteClient, Packet, Reliability};

impl Stepper<'_> {
    /// Sends a request of ours within a dialog, which takes the dialog's next CSeq.
    pub(crate) fn ask_within(
        &mut self,
        leg: u16,
        fork: u16,
        method: &Method,
        purpose: Purpose,
        fill: impl FnOnce(&mut Self, &mut Request),
    ) -> bool {
        let Some(dialog) = self.call.crossing.dialog_mut(leg, fork) else { return false };
        // §12.2.1.1: "the value of the local sequence number MUST be incremented by one".
        dialog.local_cseq = dialog.local_cseq.saturating_add(1).min(CSEQ_MAX);
        let cseq = dialog.local_cseq;
        let branch = self.call.fresh_branch();
        let outgoing = self.call.crossing.leg(leg).and_then(|leg| {
            self.known().within_dialog(leg, leg.dialog(fork)?, method.clone(), cseq, branch)
        });
        let Some(mut outgoing) = outgoing else { return false };
        fill(self, &mut outgoing.request);
        self.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: true });
        true
    }

    /// Sends a request of ours and begins its client transaction.
    pub(crate) fn launch(&mut self, launch: Launch) {
        self.launch_leg(launch, None);
    }

    /// As [`Self::launch`], with what is known of the leg that the request begins.
    pub(crate) fn launch_leg(&mut self, mut launch: Launch, new: Option<NewLeg>) {
        let Staged { withheld, login, negotiation } = super::request(self, &mut launch, new);
        let Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog } = launch;
        let flow_recovery = FlowRecovery::of(&self.call.crossing, leg, &outgoing.to, &self.env);
        let (now, timers) = (self.env.now, &self.env.setting.timers);
        let method = outgoing.request.method.clone();
        let begins_leg = method == Method::Invite && !is_in_dialog;
        if begins_leg && self.env.setting.emits_events {
            self.call.crossing.note_attempt(leg, &outgoing, withheld, &self.env);
        }
        let try_next_at = now + timers.t1 * FALLBACK_T1;
        let has_fallback = begins_leg && withheld.is_none();
        let fallback =
            if has_fallback { Fallback::behind(&outgoing.to, try_next_at) } else { None };
        let awaits_service = withheld == Some(Withheld::ForService);
        let fails_at = if awaits_service { now + route_service::REPLY_WITHIN } else { now };
        let packet = Packet { bytes: outgoing.request.print(), to: outgoing.to };
        let key = ClientKey { branch, method: method.clone() };
        let udp = Reliability::Unreliable;
        let (machine, outcome, give_up_at) = if method == Method::Invite {
            let (mut machine, outcome) = InviteClient::begin(key, packet, udp, now, timers);
            if awaits_service {
                machine.rest();
            }
            (ClientMachine::Invite(machine), outcome, Some(now + timers.ring_max))
        } else {
            let (machine, outcome) = Client::begin(key, packet, udp, now, timers);
            (ClientMachine::Other(machine), outcome, None)
        };
        reserve_usual(&mut self.call.local.client_txs, 2);
        self.call.local.client_txs.push(ClientTransaction {
            machine,
            leg,
            fork,
            purpose,
            cseq,
            is_in_dialog,
            cancel: Cancel::No,
            give_up_at,
            is_acknowledged: false,
            acks: Vec::new(),
            sdp_before: None,
            login,
            reliable: Vec::new(),
            fallback,
            tried: None,
            cancelled_by: None,
            flow_recovery,
            withheld_at: withheld.map(|_| fails_at),
            is_barred: withheld == Some(Withheld::ByPolicy),
            lost_ring: None,
            newer: Bytes::new(),
        });
        if let (Some(packet), None) = (outcome.send, withheld) {
            self.effects.transmit(
                packet.to,
                packet.bytes,
                MessageKind::of_request(&method),
                negotiation,
            );
        }
    }
}

impl FlowRecovery {
    /// That of a new request on a leg, if it goes on the connection of a dialog.
    pub(crate) fn of(
        crossing: &Crossing,
        leg: u16,
        to: &Destination,
        env: &Env<'_>,
    ) -> Option<Box<Self>> {
        let peer = connected(to)?;
        let is_its = |dialog: &&Dialog| dialog.peer_flow.as_ref().is_some_and(|it| it.peer == peer);
        let dialog = dialogs_of_leg(crossing, leg).find(is_its)?;
        let mut recovery = Self::on(*dialog.peer_flow.clone()?, env.now, env.setting);
        recovery.is_believed = dialog.remote_tag.is_some() && dialog.at.is_none();
        Some(recovery)
    }
}

//! Saves a call whose re-INVITE or UPDATE was under way when its edge was lost.
//!
//! A peer that has the request answers each retransmission at the lost edge (RFC 3261 §18.2.2), and
//! both ends would hang up after 32 s. So the request is sent as a new transaction.
//!
//! **Deviation** from §13.2.2.4: the peer first gets the ACK of a 2xx that nobody has seen.

use std::net::SocketAddr;

use bytes::Bytes;
use sip_message::{CSeq, HeaderName, Method};

use crate::io::outbox::Outbox;
use crate::message::fields::{CSEQ_MAX, kept_request};
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::client_transaction::ClientMachine;
use crate::state::flow_recovery::{LostRing, RingStage};
use crate::transaction::invite_client::State;
use crate::transaction::{Packet, Repeat};

impl Call {
    /// Gives the open refreshes of a leg one T1 for a response through the other edge.
    pub(super) fn suspect_lost_refreshes(&mut self, leg: u16, edge: SocketAddr, env: &Env<'_>) {
        for client_tx in self.local.client_txs.iter_mut().filter(|it| it.leg == leg) {
            let is_refresh = matches!(client_tx.method(), Method::Invite | Method::Update);
            if is_refresh && client_tx.is_in_dialog && client_tx.is_pending() {
                let until = Some(env.now + env.setting.timers.t1);
                let stage = RingStage::Repeating;
                client_tx.lost_ring =
                    Some(LostRing { edge, stage, until, first_invite: Bytes::new(), postponed: 0 });
            }
        }
    }

    /// Gives a request a new branch and the next CSeq, and sends it.
    pub(super) fn refresh_anew(
        &mut self,
        index: usize,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        self.local.client_txs[index].lost_ring = None;
        let Packet { to, bytes } = self.local.client_txs[index].request().clone();
        let mut request = kept_request(&bytes)?;
        let is_invite = request.method == Method::Invite;
        let mut held = self.crossing.sound.iter().flat_map(|sound| &sound.held);
        // The ACK of an INVITE without an offer would have to answer an offer that nobody has seen.
        if held.any(|it| it.bytes == bytes) || is_invite && request.body.is_empty() {
            return None;
        }
        if is_invite {
            let branch = self.fresh_branch();
            let old = &self.local.client_txs[index];
            let ack = self.known(env).ack_within(old.leg, old.fork, old.cseq, branch)?;
            effects.send(Packet { to, bytes: ack.request.print() });
        }
        let branch = self.fresh_branch();
        request.headers.set(HeaderName::Via, self.known(env).via(branch));
        let client_tx = &mut self.local.client_txs[index];
        let dialog = self.crossing.dialog_mut(client_tx.leg, client_tx.fork)?;
        dialog.local_cseq = dialog.local_cseq.saturating_add(1).min(CSEQ_MAX);
        client_tx.cseq = dialog.local_cseq;
        let cseq = CSeq { number: client_tx.cseq, method: request.method.clone() };
        request.headers.set(HeaderName::CSeq, cseq.print());
        let timers = &env.setting.timers;
        match &mut client_tx.machine {
            ClientMachine::Invite(machine) => {
                let repeat = Repeat { at: Some(env.now + timers.t1), interval: timers.t1 };
                machine.key.branch = branch;
                machine.request.bytes = request.print();
                machine.state = State::Calling { repeat, give_up_at: env.now + timers.patience() };
            }
            ClientMachine::Other(machine) => {
                machine.begin_anew(branch, request.print(), env.now, timers)
            }
        }
        effects.send(client_tx.request().clone());
        Some(())
    }
}

//! Saves a call whose callee rings through a lost edge, where its final response will go, too.
//!
//! ```text
//! CANCEL ─► ACK, re-INVITE ─2xx─► it had been picked up, and talks
//!                 │else
//!                BYE ─► a new INVITE: it rings again
//! ```
//! One INVITE is pending for the leg all the time, so callers and applications notice nothing.
//!
//! **Deviation** from RFC 3261 §13.2.2.4 and §17.1.1.3: the callee gets the ACKs of responses
//! that nobody has seen. Neither the answer to the CANCEL nor RTP shows whether it was picked up.

use std::net::SocketAddr;

use bytes::Bytes;
use sip_message::{CSeq, HeaderName, Method, Request, Response, StatusCode, Uri};
use vocab::{Flow, Peer, TokenKind};

use super::edge_loss::phone_of;
use crate::io::outbox::Outbox;
use crate::message::destination::Destination;
use crate::message::fields::{CSEQ_MAX, is_unreached, kept_request, tagged, to_tag};
use crate::message::routing::Outgoing;
use crate::outgoing::Launch;
use crate::query::Known;
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::client_transaction::{Cancel, ClientMachine, ClientTransaction, Purpose};
use crate::state::flow_recovery::{LostRing, RingStage};
use crate::state::local::Local;
use crate::transaction::invite_client::State;
use crate::transaction::{Packet, ack_of_failure, cancel_of};

/// For how many T1 a BYE, or the re-INVITE to a user's phone, is waited for. PJSIP answers neither
/// after its CANCEL, and such a phone should soon ring again.
const WAIT_T1: u32 = 2;
/// For how many T1 the re-INVITE is waited for at a server, or after a provisional response. A
/// server may have to ask a distant network, and the BYE that follows would end an answered call.
const SLOW_WAIT_T1: u32 = 8;
/// How often the re-INVITE is sent anew to a callee that is busy with another one.
const POSTPONED_MAX: u8 = 3;

/// What the step has to send.
pub(crate) enum Next {
    /// A request, and what its transaction is to keep.
    Launch(Box<Launch>, Option<LostRing>),
    Bye {
        leg: u16,
        fork: u16,
    },
}

impl ClientTransaction {
    /// This first INVITE has left through `edge`, and its callee can be reached through another.
    pub(super) fn note_lost_ring(&mut self, edge: SocketAddr, env: &Env<'_>) {
        let mut ring = waiting(edge, RingStage::Repeating, env);
        if self.is_ringing() {
            ring.until = Some(env.now);
        }
        self.lost_ring.get_or_insert(ring);
    }
}

impl Local {
    /// Sees a response before its transaction does. `true`: the recovery has caused or outdated it,
    /// and the call is not to hear of it.
    pub(crate) fn absorbs_for_lost_ring(
        &mut self,
        index: usize,
        response: &Response,
        source: Peer,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> bool {
        let recovers = self.client_txs.iter().any(|it| it.lost_ring.is_some());
        if !env.setting.edges.are_fixed() && !recovers || is_unreached(response) {
            return false;
        }
        if !self.client_txs[index].is_invite() {
            self.note_cancel_or_bye_response(index, response, env);
            return false;
        }
        let client_tx = &mut self.client_txs[index];
        let now = Some(env.now);
        let had_response = client_tx.is_ringing();
        // A callee that has the INVITE from the lost edge takes its copy for a loop (§8.2.2.2).
        if response.status.code() != 482 {
            client_tx.lost_ring.take_if(|ring| ring.stage == RingStage::Repeating);
        }
        let Some(ring) = &mut client_tx.lost_ring else {
            // All further responses will come through the same edge.
            if let Destination::Peer(to) = &mut client_tx.request_mut().to
                && to.transport == source.transport
            {
                to.flow = source.flow;
            }
            return false;
        };
        if ring.stage == RingStage::Clearing
            && response.status.is_success()
            && client_tx.cancel == Cancel::No
        {
            // Our BYE has ended the dialog of this 2xx, so the caller would talk with nobody.
            return true;
        }
        if ring.stage == RingStage::Asking && response.status.code() < 200 && !had_response {
            ring.until = Some(env.now + env.setting.timers.t1 * SLOW_WAIT_T1);
        }
        match ring.stage {
            _ if response.status.code() < 300 || client_tx.cancel != Cancel::No => return false,
            RingStage::Asking if is_busy(response) && ring.postponed < POSTPONED_MAX => {
                ring.stage = RingStage::Cancelled;
                ring.until = Some(env.now + env.setting.timers.t1 * WAIT_T1);
                ring.postponed += 1;
                if let ClientMachine::Invite(machine) = &mut client_tx.machine {
                    machine.rest();
                }
            }
            RingStage::Repeating | RingStage::Asking => ring.until = now,
            RingStage::Clearing => {}
            // The callee repeats the refusal for which the question was postponed.
            RingStage::Cancelled if ring.postponed > 0 => {}
            _ if response.status != StatusCode::REQUEST_TERMINATED => return false,
            RingStage::Cancelling | RingStage::Cancelled => {
                ring.stage = RingStage::Clearing;
                ring.until = now;
            }
        }
        let Packet { to, bytes } = client_tx.request();
        if let Some(bytes) = ack_of_failure(bytes, response) {
            effects.send(Packet { to: to.clone(), bytes });
        }
        true
    }

    /// Makes the next stage due when the CANCEL or the BYE of a recovery has its final response.
    fn note_cancel_or_bye_response(&mut self, index: usize, response: &Response, env: &Env<'_>) {
        let client_tx = &self.client_txs[index];
        if !client_tx.is_pending() || !response.status.is_final() {
            return;
        }
        let leg = client_tx.leg;
        let method = client_tx.method().clone();
        let of_leg = self.client_txs.iter_mut().filter(|it| it.leg == leg);
        for ring in of_leg.filter_map(|it| it.lost_ring.as_mut()) {
            if ring.stage == RingStage::Cancelling && method == Method::Cancel {
                ring.stage = RingStage::Cancelled;
                ring.until = Some(env.now);
            } else if ring.stage == RingStage::Clearing && method == Method::Bye {
                ring.until = Some(env.now);
            }
        }
    }
}

impl Call {
    /// Takes an INVITE that names no edge to have left through the lost one, if another process
    /// has sent it. That edge may be lost only after the call has woken here.
    pub(crate) fn suspect_lost_rings(&mut self, wakes: bool, env: &Env<'_>) {
        let edges = &env.setting.edges;
        let Some(&lost) = edges.lost.iter().find(|it| Some(**it) != edges.stopping) else { return };
        for index in 0..self.local.client_txs.len() {
            let invite = &self.local.client_txs[index];
            let leg = self.crossing.leg(invite.leg);
            let depends_on_edge =
                edges.are_fixed() || leg.is_some_and(|leg| self.is_connected_server(leg));
            if invite.has_unknown_edge()
                && depends_on_edge
                && (wakes || !self.was_sent_here(invite, env))
            {
                self.local.client_txs[index].note_lost_ring(lost, env);
            }
        }
    }

    /// Takes the tag of a callee whose 180 was lost from the 200 to its CANCEL, which should have
    /// the same one (§9.2). Without it, a callee that has answered could get neither ACK nor BYE.
    pub(crate) fn learn_tag_of_lost_ring(
        &mut self,
        index: usize,
        response: &Response,
    ) -> Option<()> {
        let cancel = &self.local.client_txs[index];
        if *cancel.method() != Method::Cancel || !response.status.is_success() {
            return None;
        }
        let invite = &self.local.client_txs[self.local.first_invite_to(cancel.leg)?];
        let dialog = &mut self.crossing.leg_mut(cancel.leg)?.dialogs[0];
        if invite.lost_ring.as_ref()?.stage == RingStage::Cancelling && dialog.remote_tag.is_none()
        {
            dialog.remote_tag = to_tag(&response.headers);
        }
        Some(())
    }

    /// Whether the branch of a request names this site.
    fn was_sent_here(&self, client_tx: &ClientTransaction, env: &Env<'_>) -> bool {
        let setting = env.setting;
        let own = self.mint(TokenKind::Branch, setting.here, client_tx.branch(), &setting.secret);
        let request = kept_request(&client_tx.request().bytes);
        let branch = request.and_then(|request| request.headers.top_branch().ok()?);
        branch.is_some_and(|branch| branch.ends_with(own.as_bytes()))
    }

    /// Begins the next stage in the recovery of a client transaction, if that is due.
    pub(crate) fn recover_ring(
        &mut self,
        index: usize,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<Next> {
        let invite = &mut self.local.client_txs[index];
        let ring = invite.lost_ring.as_mut()?;
        ring.until.take_if(|until| *until <= env.now)?;
        let LostRing { edge, stage, postponed, .. } = *ring;
        let kept_invite = ring.first_invite.clone();
        if invite.cancel != Cancel::No || invite.purpose == Purpose::Ending || !invite.is_pending()
        {
            return None;
        }
        if invite.is_in_dialog {
            self.refresh_anew(index, env, effects);
            return None;
        }
        let leg = self.crossing.leg(invite.leg)?;
        if stage == RingStage::Repeating {
            return self.cancel_lost_ring(index, edge, env);
        }
        if stage == RingStage::Clearing || leg.dialogs[0].remote_tag.is_none() {
            return self.ring_again(index, env);
        }
        // The ACK of an INVITE without an offer would have to answer an offer that nobody has seen.
        let has_offer = !kept_request(&invite.request().bytes)?.body.is_empty();
        if stage == RingStage::Cancelled && has_offer && env.setting.phones.second_flow {
            let first_invite =
                if postponed > 0 { kept_invite } else { invite.request().bytes.clone() };
            let wait_t1 = if phone_of(leg, env.setting).is_some() { WAIT_T1 } else { SLOW_WAIT_T1 };
            let until = Some(env.now + env.setting.timers.t1 * wait_t1);
            let ring = LostRing { edge, stage: RingStage::Asking, until, first_invite, postponed };
            let launch = self.ask_whether_picked_up(index, env, effects)?;
            return Some(Next::Launch(launch, Some(ring)));
        }
        let first_invite = invite.lost_ring.take()?.first_invite;
        invite.lost_ring =
            Some(LostRing { first_invite, ..waiting(edge, RingStage::Clearing, env) });
        Some(Next::Bye { leg: leg.id, fork: leg.dialogs[0].fork })
    }

    fn cancel_lost_ring(&mut self, index: usize, edge: SocketAddr, env: &Env<'_>) -> Option<Next> {
        let edges = &env.setting.edges;
        let invite = &mut self.local.client_txs[index];
        let mut to = invite.sent_to()?;
        let mut request = kept_request(&invite.request().bytes)?;
        if edges.are_fixed() {
            if to.flow.is_none_or(|flow| flow.edge == edge) {
                to.flow = Some(edges.other_than(edge)?.flow());
            }
            // The callee finds the transaction by the Via that the lost edge has written (§17.2.3).
            let sent_by = &edges.get(edge)?.sent_by;
            let branch = request.headers.top_branch().ok()??.escape_ascii().to_string();
            let via = format!("SIP/2.0/UDP {sent_by};branch={branch}{}", Flow::VIA_AS_WRITTEN);
            request.headers.set(HeaderName::Via, via);
        } else {
            to.flow = None;
        }
        if let ClientMachine::Invite(machine) = &mut invite.machine {
            machine.rest();
        }
        *invite.request_mut() = Packet { to: Destination::Peer(to), bytes: request.print() };
        invite.lost_ring =
            Some(LostRing { until: None, ..waiting(edge, RingStage::Cancelling, env) });
        let request = kept_request(&cancel_of(&invite.request().bytes)?)?;
        let launch = Launch {
            outgoing: Outgoing { request, to: Destination::Peer(to) },
            branch: invite.branch(),
            cseq: invite.cseq,
            leg: invite.leg,
            fork: invite.fork,
            purpose: Purpose::Ending,
            is_in_dialog: true,
        };
        Some(Next::Launch(Box::new(launch), None))
    }

    fn ask_whether_picked_up(
        &mut self,
        index: usize,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<Box<Launch>> {
        let branch = self.fresh_branch();
        let invite = &self.local.client_txs[index];
        let leg = self.crossing.leg(invite.leg)?;
        let dialog = &leg.dialogs[0];
        let mut request = kept_request(&invite.request().bytes)?;
        request.headers.set(HeaderName::To, tagged(&leg.remote, dialog.remote_tag.as_ref()?));
        let unseen = Response::to_request(&request, StatusCode::REQUEST_TERMINATED);
        let of_failure = ack_of_failure(&invite.request().bytes, &unseen)?;
        let of_answer = self.known(env).ack_within(leg.id, dialog.fork, invite.cseq, branch)?;
        // A carrier's proxy passes a request within a dialog on only by its route set (§12.2.1.1).
        if phone_of(leg, env.setting).is_none() {
            request.uri = of_answer.request.uri.clone();
            request.headers.remove(&HeaderName::Route);
            for route in of_answer.request.headers.values(&HeaderName::Route) {
                request.headers.push(HeaderName::Route, route);
            }
        }
        for bytes in [of_failure, of_answer.request.print()] {
            effects.send(Packet { to: invite.request().to.clone(), bytes });
        }
        self.replace_invite(index, request, env)
    }

    /// The callee gets a new Call-ID, because it would take the old one for a loop (§8.2.2.2).
    fn ring_again(&mut self, index: usize, env: &Env<'_>) -> Option<Next> {
        let ordinal = self.crossing.fresh_ordinal();
        let call_id = self.mint(TokenKind::CallId, env.setting.here, ordinal, &env.setting.secret);
        let invite = &self.local.client_txs[index];
        let first = invite.lost_ring.as_ref().and_then(|ring| kept_request(&ring.first_invite));
        let mut request = first.or_else(|| kept_request(&invite.request().bytes))?;
        self.crossing.note_redial(invite, ordinal, &call_id, env.now);
        let leg = self.crossing.leg_mut(invite.leg)?;
        request.headers.set(HeaderName::CallId, call_id.clone());
        request.headers.set(HeaderName::To, leg.remote.clone());
        leg.call_id = Some(call_id.into());
        leg.dialogs.truncate(1);
        let dialog = &mut leg.dialogs[0];
        dialog.remote_tag = None;
        if dialog.peer_flow.as_ref().is_some_and(|it| !it.user.is_empty()) {
            request.uri = Uri::parse(&dialog.target).ok()?;
        }
        Some(Next::Launch(self.replace_invite(index, request, env)?, None))
    }

    /// Ends the transaction of a first INVITE, and has `request` take its place.
    fn replace_invite(
        &mut self,
        index: usize,
        mut request: Request,
        env: &Env<'_>,
    ) -> Option<Box<Launch>> {
        let branch = self.fresh_branch();
        request.headers.set(HeaderName::Via, self.known(env).via(branch));
        let old = &mut self.local.client_txs[index];
        let dialog = &mut self.crossing.leg_mut(old.leg)?.dialogs[0];
        let cseq = dialog.local_cseq.saturating_add(1).min(CSEQ_MAX);
        request
            .headers
            .set(HeaderName::CSeq, CSeq { number: cseq, method: Method::Invite }.print());
        dialog.local_cseq = cseq;

        if let ClientMachine::Invite(machine) = &mut old.machine {
            machine.state = State::Terminated;
        }
        Some(Box::new(Launch {
            outgoing: Outgoing { request, to: old.request().to.clone() },
            branch,
            cseq,
            leg: old.leg,
            fork: old.fork,
            purpose: std::mem::replace(&mut old.purpose, Purpose::Ending),
            is_in_dialog: false,
        }))
    }

    pub(super) fn known<'a>(&'a self, env: &Env<'a>) -> Known<'a> {
        Known { call: self, setting: env.setting, is_aimed: false, heard: &None }
    }
}

fn waiting(edge: SocketAddr, stage: RingStage, env: &Env<'_>) -> LostRing {
    let until = Some(env.now + env.setting.timers.t1 * WAIT_T1);
    LostRing { edge, stage, until, first_invite: Bytes::new(), postponed: 0 }
}

/// Whether a callee refuses a re-INVITE only because another one is under way (§14.2). That may be
/// its own, or one of a site that has answered an emergency call without its lease.
fn is_busy(response: &Response) -> bool {
    let has_retry_after = response.headers.get(&HeaderName::RetryAfter).is_some();
    response.status == StatusCode::REQUEST_PENDING
        || response.status == StatusCode::SERVER_INTERNAL_ERROR && has_retry_after
}

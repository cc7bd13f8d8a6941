//! Takes the legs of a lost edge to another one (decision 56).
//!
//! First a way to the peer is found. The registrar knows that of a user's phone, and any other peer
//! is taken to accept both edges. Then a re-INVITE tells the peer where to send its own requests
//! (RFC 3261 §12.2). A peer that refuses that, or does not answer, is left as it is.
//!
//! An edge that is about to stop is left in the same way, but a leg first awaits the responses to
//! the requests that it has sent through that edge. So a callee goes on ringing.
//!
//! Where the edges share an address, only servers on a connection need this. A connection that an
//! edge has opened does not follow the address, and a BYE that the lost edge had read is not sent
//! again. The 481 to the re-INVITE then ends the call.
//!
//! A site without a lease still answers an emergency call (decision 79). A caller that has got that
//! 2xx takes ours for its repetition, and so would send its RTP to the wrong relay. The caller of
//! such a call therefore gets a re-INVITE after a takeover, even if the lost edge has returned.
//!
//! Deliberately absent: deadlines, because a record is nudged for as long as its edge is lost; and
//! proxied calls, whose route set cannot change.

use std::net::SocketAddr;

use sip_message::{NameAddr, StatusCode, Uri};
use vocab::Peer;

use super::flow_lookup::{Found, Sought};
use crate::dialog::StaleTarget;
use crate::dialog::leg::{Leg, LegState};
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind, QuestionId, Replied};
use crate::message::destination::Destination;
use crate::message::flow::{PeerFlow, edge_of, number};
use crate::setting::applications::record_of;
use crate::setting::{Env, Setting};
use crate::state::call::Call;
use crate::state::client_transaction::ClientMachine;
use crate::transaction::{Packet, Unacknowledged};

/// How often a peer is asked to use the other edge.
const TRIES_MAX: u8 = 3;
/// A 2xx whose retransmission interval has grown to so many T1 holds up no other leg.
const OVERDUE_T1: u32 = 4;
/// The ACK of an emergency caller that may have another site's 2xx is presumed already at this
/// retransmission interval, in T1. That caller has no sound until our re-INVITE follows.
const SOON_OVERDUE_T1: u32 = 2;

impl Call {
    /// Looks for another way to each peer whose edge is lost.
    pub(crate) fn seek_other_edge(&mut self, env: &Env<'_>, effects: &mut Outbox) {
        for index in 0..self.crossing.legs.len() {
            let leg = &self.crossing.legs[index];
            let Some(lost) = self.lost_edge_of(leg, env) else { continue };
            match phone_of(leg, env.setting) {
                Some(phone) => {
                    let question = phone.question(
                        env.key,
                        question_id(leg.id, env),
                        env.setting.timers.t1 * 2,
                    );
                    effects.push(Effect::Ask(question.into()));
                }
                None => self.note_way(index, lost, env, effects),
            }
        }
    }

    /// Marks the waiting caller of an emergency call that has just been taken over. An edge behind
    /// a moving address stays silent while it is cut off, so no other answer can pass there.
    pub(crate) fn suspect_other_answer(&mut self, env: &Env<'_>) {
        if !env.setting.edges.are_fixed() || !self.crossing.has_emergency_party() {
            return;
        }
        for leg in &mut self.crossing.legs {
            if leg.side == servlet::Side::Uas && leg.state == LegState::Opening {
                for dialog in &mut leg.dialogs {
                    dialog.may_have_other_answer = true;
                }
            }
        }
    }

    /// Plans the re-INVITE for such a caller, once it has our 2xx and a way leads to it.
    pub(crate) fn plan_to_replace_other_answer(&mut self, env: &Env<'_>) {
        for index in 0..self.crossing.legs.len() {
            let leg = &self.crossing.legs[index];
            if leg.dialogs[0].may_have_other_answer
                && leg.state == LegState::Confirmed
                && self.lost_edge_of(leg, env).is_none()
                && let Some(flow) = self.flow_of(leg)
            {
                let stale = &mut self.crossing.legs[index].dialogs[0].stale_target;
                stale.get_or_insert_with(|| Box::new(StaleTarget { edge: flow.edge, tries: 0 }));
            }
        }
    }

    fn lost_edge_of(&self, leg: &Leg, env: &Env<'_>) -> Option<SocketAddr> {
        let edge = self.flow_of(leg)?.edge;
        let waits = env.setting.edges.stopping == Some(edge) && self.awaits_response(leg);
        (!waits && self.is_lost_to(leg, edge, env)).then_some(edge)
    }

    fn awaits_response(&self, leg: &Leg) -> bool {
        self.local.client_txs.iter().any(|it| it.leg == leg.id && it.is_pending())
    }

    /// Makes a host that is about to stop wait for this call, while a message of the call may still
    /// come to its edge, or a peer is being asked to use the other edge.
    pub(crate) fn hold_stopping_edge(&self, env: &Env<'_>, effects: &mut Outbox) {
        let Some(stopping) = env.setting.edges.stopping else { return };
        let needs_edge = |leg: &Leg| {
            let uses_edge = self.flow_of(leg).is_some_and(|flow| flow.edge == stopping)
                || leg.dialogs[0].stale_target.as_ref().is_some_and(|it| it.edge == stopping);
            uses_edge
                && (self.awaits_response(leg) || self.local.open_invite_from(leg.id).is_some())
        };
        let may_ring_there = self.local.client_txs.iter().any(|it| it.has_unknown_edge());
        if may_ring_there || self.crossing.legs.iter().any(needs_edge) {
            effects.push(Notice::effect("", env.key, NoticeKind::NeedsStoppingEdge, String::new()));
        }
    }

    fn is_lost_to(&self, leg: &Leg, edge: SocketAddr, env: &Env<'_>) -> bool {
        let edges = &env.setting.edges;
        if !edges.are_fixed() {
            return edges.lost.contains(&edge) && self.is_connected_server(leg);
        }
        if edges.cuts.is_empty() {
            return edges.is_lost(edge);
        }
        if let Some(peer_flow) = &leg.dialogs[0].peer_flow {
            let carrier = (!leg.trunk.is_empty()).then_some(peer_flow.peer.addr.ip());
            return edges.is_lost_to(edge, carrier);
        }
        let invite = self.local.first_invite_to(leg.id).map(|at| &self.local.client_txs[at]);
        let invited = invite.and_then(|it| Some(it.sent_to()?.addr));
        let address = invited.or(leg.dialogs[0].at).or_else(|| leg.dialogs[0].next_address());
        // A Contact may name a host, whereas the source of the peer's SDP is an address.
        let described_from = || self.crossing.sound.as_ref()?.known(leg.id)?.from.parse().ok();
        edges.is_lost_to(edge, address.map(|it| it.ip()).or_else(described_from))
    }

    /// Whether the peer of a leg still sends to an edge that it has been asked to leave, or to the
    /// addresses in another site's 2xx.
    fn has_stale_target(&self, leg: &Leg, env: &Env<'_>) -> bool {
        let dialog = &leg.dialogs[0];
        let Some(stale) = &dialog.stale_target else { return false };
        dialog.may_have_other_answer || self.is_lost_to(leg, stale.edge, env)
    }

    /// Takes the reply of the registrar, if this is one that such a leg waits for.
    pub(crate) fn on_other_edge_reply(
        &mut self,
        replied: &Replied,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        let edges = &env.setting.edges;
        if !edges.are_fixed() {
            return None;
        }
        let index =
            self.crossing.legs.iter().position(|leg| question_id(leg.id, env) == replied.id)?;
        let leg = &self.crossing.legs[index];
        let Some(lost) = self.lost_edge_of(leg, env) else { return Some(()) };
        let old = phone_of(leg, env.setting)?.peer_flow.peer;
        let leads_there = |new: Peer| {
            !edges.has_lost(new)
                && new.transport == old.transport
                && (new.transport.is_stream() || new.addr.ip() == old.addr.ip())
        };
        match Found::read(replied) {
            Found::At(found, contact) if leads_there(found.peer) => {
                self.reroute_dialogs(index, found.peer, &contact);
                self.reroute_transactions(self.crossing.legs[index].id, found.peer, env, effects);
                self.note_way(index, lost, env, effects);
            }
            // A request that cannot arrive would only be in the way when the edge returns.
            _ if old.transport.is_stream() || leg.dialogs[0].at.is_some() => {}
            Found::At(..) | Found::NotYet | Found::NoPhone => {
                self.note_way(index, lost, env, effects)
            }
        }
        Some(())
    }

    fn reroute_dialogs(&mut self, index: usize, to: Peer, contact: &Uri) {
        let leg = &mut self.crossing.legs[index];
        let rings = leg.is_opening_callee();
        for dialog in &mut leg.dialogs {
            dialog.flow = edge_of(to);
            if dialog.at.is_some() || dialog.next_address() != Some(to.addr) {
                dialog.at = Some(to.addr);
            }
            if let Some(peer_flow) = &mut dialog.peer_flow {
                peer_flow.peer = to;
            }
            // A phone takes a new call only at the Contact that it has on that flow.
            if rings {
                dialog.target = contact.as_bytes().clone();
            }
        }
    }

    fn reroute_transactions(&mut self, leg: u16, to: Peer, env: &Env<'_>, effects: &mut Outbox) {
        let new = Destination::Peer(to);
        let mut old = Vec::new();
        for server_tx in self.local.server_txs.iter_mut().filter(|it| it.leg == Some(leg)) {
            old.extend(server_tx.peer().map(Destination::Peer));
            server_tx.respond_at(to);
            if let Some(answer) = &server_tx.unacknowledged {
                effects.send(answer.response.clone());
            }
        }
        for client_tx in self.local.client_txs.iter_mut().filter(|it| it.leg == leg) {
            for acked in &mut client_tx.acks {
                acked.packet.to = new.clone();
            }
            if client_tx.next_hop().is_none_or(|hop| !env.setting.edges.has_lost(hop)) {
                continue;
            }
            if let Some(recovery) = &mut client_tx.flow_recovery {
                recovery.peer_flow.peer = to;
            }
            old.push(std::mem::replace(&mut client_tx.request_mut().to, new.clone()));
            if client_tx.is_pending() && !client_tx.is_ringing() {
                effects.send(client_tx.request().clone());
            }
        }
        // The media stage knows a repetition of a message that it holds by its destination.
        for held in self.crossing.sound.iter_mut().flat_map(|sound| &mut sound.held) {
            if held.to.as_ref().is_some_and(|to| old.contains(to)) {
                held.to = Some(new.clone());
            }
        }
    }

    /// The peer of a leg can now be told that its edge is lost.
    fn note_way(&mut self, index: usize, lost: SocketAddr, env: &Env<'_>, effects: &mut Outbox) {
        if let Some(invite) = self.local.first_invite_to(self.crossing.legs[index].id) {
            return self.local.client_txs[invite].note_lost_ring(lost, env);
        }
        let leg = &mut self.crossing.legs[index];
        let stale = &mut leg.dialogs[0].stale_target;
        // A caller who waits will learn our Contact from the 2xx.
        if stale.is_some() || leg.state != LegState::Confirmed {
            return;
        }
        *stale = Some(Box::new(StaleTarget { edge: lost, tries: 0 }));
        // The peer's repetitions of a 2xx cannot show that its ACK was lost with the edge.
        let last_acked =
            self.local.client_txs.iter().rfind(|it| it.leg == leg.id && !it.acks.is_empty());
        for acked in last_acked.into_iter().flat_map(|it| &it.acks) {
            effects.send(acked.packet.clone());
        }
        let id = leg.id;
        self.suspect_lost_refreshes(id, lost, env);
        let text = format!("a leg leaves the lost edge {lost}");
        effects.push(Notice::effect("", env.key, NoticeKind::FlowMoved, text));
    }

    /// The 2xx of a request, if it waits in vain because the peer sends each ACK to a lost edge.
    /// The repetitions have left through the other edge, so the peer probably has it.
    pub(crate) fn answer_with_lost_ack(&self, id: u16, env: &Env<'_>) -> Option<Unacknowledged> {
        let server_tx = self.local.server_tx(id)?;
        let answer = server_tx.unacknowledged.as_ref()?;
        let leg = self.crossing.leg(server_tx.leg?)?;
        let overdue_t1 =
            if leg.dialogs[0].may_have_other_answer { SOON_OVERDUE_T1 } else { OVERDUE_T1 };
        let is_overdue = answer.repeat.interval >= env.setting.timers.t1 * overdue_t1;
        (is_overdue && self.has_stale_target(leg, env)).then(|| answer.clone())
    }

    /// Goes on repeating a 2xx whose ACK is only presumed, because the peer may lack it after all.
    /// Its transaction no longer belongs to the leg, and so holds nothing up.
    pub(crate) fn keep_repeating(&mut self, id: u16, answer: Unacknowledged) {
        if let Some(server_tx) = self.local.server_tx_mut(id) {
            server_tx.leg = None;
            server_tx.unacknowledged = Some(answer);
        }
    }

    /// Stops repeating each 2xx with a presumed ACK whose peer has changed its edge, or has left.
    pub(crate) fn forget_needless_answers(&mut self, env: &Env<'_>) {
        for index in 0..self.local.server_txs.len() {
            let server_tx = &self.local.server_txs[index];
            if server_tx.is_ack_presumed() && self.stale_leg_of(server_tx, env.setting).is_none() {
                self.local.server_txs[index].unacknowledged = None;
            }
        }
    }

    /// The 2xx that a caller may lack who has refused a refresh with 481, if that caller is going
    /// to be asked again.
    pub(crate) fn answer_in_doubt(
        &self,
        id: u16,
        status: StatusCode,
        env: &Env<'_>,
    ) -> Option<Packet> {
        if status != StatusCode::CALL_DOES_NOT_EXIST {
            return None;
        }
        let leg = self.crossing.leg(id)?;
        let stale = leg.dialogs[0].stale_target.as_ref()?;
        if stale.tries >= TRIES_MAX || !self.has_stale_target(leg, env) {
            return None;
        }
        let invite = self.local.server_txs.iter().find(|it| {
            it.is_initial && it.is_ack_presumed() && self.stale_leg_of(it, env.setting) == Some(id)
        })?;
        Some(invite.unacknowledged.as_ref()?.response.clone())
    }

    /// The leg that is to get its target refresh now. Only a nudge repeats one.
    pub(crate) fn leg_to_retarget(&mut self, is_nudged: bool, env: &Env<'_>) -> Option<u16> {
        // A relay takes one offer of a call at a time.
        let is_busy = self
            .crossing
            .legs
            .iter()
            .any(|leg| leg.state == LegState::Confirmed && self.negotiates(leg.id, env));
        // The callee is first, as in a move to another relay.
        for index in (0..self.crossing.legs.len()).rev() {
            let is_stale = self.has_stale_target(&self.crossing.legs[index], env);
            let leg = &mut self.crossing.legs[index];
            let Some(stale) = &mut leg.dialogs[0].stale_target else { continue };
            if leg.state != LegState::Confirmed || self.local.open_invite_to(leg.id).is_some() {
                continue;
            }
            if !is_stale {
                stale.tries = 0;
            } else if !is_busy && (stale.tries == 0 || is_nudged && stale.tries < TRIES_MAX) {
                stale.tries += 1;
                return Some(leg.id);
            }
        }
        None
    }

    fn negotiates(&self, leg: u16, env: &Env<'_>) -> bool {
        let is_overdue = |index: usize| match &self.local.client_txs[index].machine {
            ClientMachine::Invite(machine) => machine.is_overdue(&env.setting.timers),
            ClientMachine::Other(_) => false,
        };
        self.local.open_invite_from(leg).is_some()
            || self.local.open_invite_to(leg).is_some_and(|index| !is_overdue(index))
    }
}

/// What the registrar is asked, if the peer of a leg is a user's phone.
pub(super) fn phone_of(leg: &Leg, setting: &Setting) -> Option<Sought> {
    let dialog = leg.dialogs.first().filter(|dialog| dialog.routes.is_empty())?;
    let peer_flow = match &dialog.peer_flow {
        Some(peer_flow) => (**peer_flow).clone(),
        None => {
            let address = dialog.at.or_else(|| dialog.next_address())?;
            if !leg.trunk.is_empty() || setting.is_trusted(address) {
                return None;
            }
            let peer = Peer { flow: dialog.flow, ..address.into() };
            PeerFlow { user: user_of(leg, setting)?, ..PeerFlow::to(peer) }
        }
    };
    if peer_flow.user.is_empty() {
        return None;
    }
    Some(Sought {
        contact: Uri::parse(&dialog.target).ok()?,
        gone: number(peer_flow.peer).into_iter().collect(),
        may_guess: peer_flow.peer.transport.is_stream() && leg.state == LegState::Confirmed,
        peer_flow,
    })
}

fn user_of(leg: &Leg, setting: &Setting) -> Option<String> {
    if leg.side == servlet::Side::Uas {
        return leg.identity()?.user.clone();
    }
    let called = NameAddr::parse(&leg.remote).ok()?.uri;
    record_of(called.clone(), setting).map(|_| called.to_string())
}

fn question_id(leg: u16, env: &Env<'_>) -> QuestionId {
    QuestionId(env.setting.secret.call_key(&[b"edge", &env.key.0, &leg.to_be_bytes()]))
}

//! Finds another destination for a request of ours whose connection is gone (RFC 5626 §7, decision
//! 29).
//!
//! An edge reports the lost connection with a 430. The client transaction does not see the 430, and
//! sends the request elsewhere: to the connection that the peer has used since, to the next flow of
//! the same phone, or to the Contact of a peer that is not a user. If no destination turns up in
//! time, the request fails with 480.
//!
//! Deliberately absent: responses. The edge finds their way by their Via (RFC 3261 §18.2.2), and
//! `answer_recovery` helps a 2xx to an INVITE.

use std::net::SocketAddr;

use bytes::Bytes;
use sip_message::{Method, Response, StatusCode, Uri};
use vocab::Peer;

use super::flow_lookup::{Found, Sought};
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind, QuestionId, Replied};
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::fields::{CONNECTION_GONE, is_flow_gone, is_unreached, kept_request};
use crate::message::flow::{PeerFlow, connected, edge_of, is_woken_by_push, number};
use crate::message::routing::destination;
use crate::setting::{Env, Setting};
use crate::state::client_transaction::{Cancel, ClientMachine, ClientTransaction};
use crate::state::crossing::{Crossing, dialogs_of_leg};
use crate::state::flow_recovery::{FlowRecovery, PAUSE_MAX};
use crate::state::local::Local;
use crate::transaction::client::State;

/// For how many T1 a request within a dialog waits. The rest of its 64 is left for the answer.
const WAIT_WITHIN: u32 = 56;
/// For how many T1 a BYE to a user's phone waits, which would otherwise show a call that is long
/// over. A phone with one flow notices a dead edge only by its next keep-alive (RFC 5626 §4.4.1).
const WAIT_BYE: u32 = 360;
/// For how many T1 a first request waits, whose caller is kept from the mailbox meanwhile.
const WAIT_FIRST: u32 = 20;
/// Connections that one request tries.
const TRIES_MAX: usize = 16;

impl ClientTransaction {
    /// Sees a response before its transaction does. `true`: it is no answer of the peer.
    pub(crate) fn absorbs_flow_failure(
        &mut self,
        response: &Response,
        from: Peer,
        crossing: &mut Crossing,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> bool {
        if is_flow_gone(response) {
            // These find out whether a trunk can be reached, and this is their answer.
            if !self.is_in_dialog
                && self.flow_recovery.is_none()
                && matches!(self.method(), Method::Register | Method::Options)
            {
                return false;
            }
            let to = connected(&self.request().to).filter(|to| number(*to) == number(from));
            if let Some(to) = to
                && self.is_pending()
                && !self.is_lost()
            {
                self.on_flow_gone(to, crossing, env, effects);
            }
            return true;
        }
        let Some(recovery) = &mut self.flow_recovery else {
            self.follow_rebinding(from, crossing, env, effects);
            return false;
        };
        if is_unreached(response) {
            // The Contact of a user led nowhere, but the phone may still register.
            let (waits, peer) = (
                recovery.has_tried_contact && !recovery.peer_flow.user.is_empty(),
                recovery.peer_flow.peer,
            );
            if waits {
                self.request_mut().to = Destination::Peer(peer);
            }
            return waits;
        }
        recovery.due_at = None;
        if !recovery.gone.is_empty() && recovery.peer_flow.allows(from.transport) {
            self.on_flow_found(from, crossing, env, effects);
        }
        false
    }

    fn on_flow_gone(&mut self, to: Peer, crossing: &Crossing, env: &Env<'_>, effects: &mut Outbox) {
        match &mut self.flow_recovery {
            Some(recovery) => {
                (recovery.peer_flow.peer, recovery.due_at) = (to, Some(env.now));
                recovery.leave();
                self.follow_dialog(crossing, env, effects);
                self.look_for_flow(env, effects);
            }
            // Without a dialog it is a connection that we have opened, and can open again.
            None => {
                self.request_mut().to = Destination::Peer(Peer { flow: None, ..to });
                self.send_again(effects);
            }
        }
    }

    /// The peer has answered on another way, which the rest of its dialog takes at once.
    fn on_flow_found(
        &mut self,
        from: Peer,
        crossing: &mut Crossing,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        self.request_mut().to = Destination::Peer(from);
        let recovery = self.flow_recovery.as_mut()?;
        recovery.peer_flow.peer = from;
        for (_, dialog) in crossing.dialogs_mut().filter(|(leg, _)| *leg == self.leg) {
            if dialog.peer_flow.as_ref().is_some_and(|peer_flow| {
                recovery.is_of(peer_flow) && recovery.has_left(peer_flow.peer)
            }) {
                dialog.peer_flow = number(from).map(|_| Box::new(recovery.peer_flow.clone()));
                dialog.at =
                    (dialog.at.is_some() || dialog.peer_flow.is_none()).then_some(from.addr);
                dialog.flow = edge_of(from);
            }
        }
        recovery.gone.clear();
        let text = format!("{} has taken a new way, to {from}", self.method());
        notice(NoticeKind::FlowMoved, text, env, effects);
        Some(())
    }

    fn follow_dialog(
        &mut self,
        crossing: &Crossing,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        if !self.is_lost() {
            return None;
        }
        let recovery = self.flow_recovery.as_ref()?;
        let peer = dialogs_of_leg(crossing, self.leg)
            .filter_map(|dialog| dialog.peer_flow.as_ref())
            .find(|peer_flow| recovery.is_of(peer_flow) && !recovery.has_left(peer_flow.peer))?
            .peer;
        self.move_to(peer, env, effects)
    }

    fn move_to(&mut self, peer: Peer, env: &Env<'_>, effects: &mut Outbox) -> Option<()> {
        let recovery =
            self.flow_recovery.as_mut().filter(|recovery| recovery.gone.len() < TRIES_MAX)?;
        recovery.leave();
        recovery.peer_flow.peer = peer;
        recovery.due_at = number(peer).map(|_| env.now + env.setting.timers.t1 * PAUSE_MAX);
        self.request_mut().to = Destination::Peer(peer);
        self.send_again(effects);
        Some(())
    }

    fn send_again(&self, effects: &mut Outbox) {
        effects.send(self.request().clone());
    }

    /// Gives a request up if it has waited long enough, or else looks for its peer when that is
    /// due.
    ///
    /// Returns the answer with which the request has to fail, when its time is over.
    pub(crate) fn fire_flow_recovery(
        &mut self,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<Answer> {
        let recovery =
            self.flow_recovery.as_ref().filter(|it| it.due_at.is_some_and(|at| at <= env.now))?;
        let is_patient = self.is_in_dialog || is_woken_by_push(&self.request().bytes);
        let is_owed_bye = *self.method() == Method::Bye
            && env.setting.edges.are_fixed()
            && !recovery.peer_flow.user.is_empty();
        let wait = if is_owed_bye {
            WAIT_BYE
        } else if is_patient {
            WAIT_WITHIN
        } else {
            WAIT_FIRST
        };
        let waits_until = recovery.sent_at + env.setting.timers.t1 * wait;
        if !self.is_lost() || env.now < waits_until && self.cancel == Cancel::No {
            if is_owed_bye
                && self.is_lost()
                && let ClientMachine::Other(machine) = &mut self.machine
                && let State::Trying { give_up_at, .. } = &mut machine.state
            {
                *give_up_at = env.now + env.setting.timers.patience();
            }
            self.look_for_flow(env, effects);
            return None;
        }
        let PeerFlow { user, peer, .. } = self.flow_recovery.take()?.peer_flow;
        let whose = if user.is_empty() { "a peer" } else { &user };
        let text = format!("{} fails: the connection of {whose} is gone ({peer})", self.method());
        notice(NoticeKind::FlowLost, text, env, effects);
        // RFC 5626 §11.5: a 430 is for proxies, and no endpoint is to get one.
        let reason = Some(Bytes::from_static(CONNECTION_GONE));
        Some(Answer { reason, ..Answer::new(StatusCode::TEMPORARILY_UNAVAILABLE) })
    }

    /// Asks the registrar for a user's phone. Any other peer is tried at its Contact.
    fn look_for_flow(&mut self, env: &Env<'_>, effects: &mut Outbox) -> Option<()> {
        let (now, t1, id) = (env.now, env.setting.timers.t1, self.question_id(env));
        let is_lost = self.is_lost();
        let request = kept_request(&self.request().bytes);
        let recovery = self
            .flow_recovery
            .as_mut()
            .filter(|recovery| recovery.due_at.is_some_and(|at| at <= now))?;
        let pause = (now.since(recovery.sent_at) / 8).clamp(t1, t1 * PAUSE_MAX);
        recovery.due_at = Some(now + pause);
        if recovery.peer_flow.user.is_empty() {
            recovery.due_at.take_if(|_| !is_lost);
            return self.try_contact(env.setting, effects);
        }
        let sought = Sought {
            peer_flow: recovery.peer_flow.clone(),
            contact: request?.uri,
            gone: recovery.gone.clone(),
            may_guess: self.is_in_dialog && recovery.has_left(recovery.peer_flow.peer),
        };
        effects.push(Effect::Ask(Box::new(sought.question(env.key, id, pause))));
        Some(())
    }

    pub(super) fn question_id(&self, env: &Env<'_>) -> QuestionId {
        let parts =
            [&b"flow"[..], &env.key.0, &self.branch().to_be_bytes(), self.method().as_bytes()];
        QuestionId(env.setting.secret.call_key(&parts))
    }

    /// RFC 3261 §12.2.1.1: the request goes to its first route, or else to the peer's Contact.
    fn try_contact(&mut self, setting: &Setting, effects: &mut Outbox) -> Option<()> {
        if !self.is_lost() {
            return None;
        }
        let request = kept_request(&self.request().bytes)?;
        let route = request.headers.route().ok()?.into_iter().next();
        let recovery =
            self.flow_recovery.as_mut().filter(|recovery| !recovery.has_tried_contact)?;
        let to = place_of(&route.map_or(request.uri, |route| route.uri), recovery, setting)?;
        recovery.has_tried_contact = true;
        self.request_mut().to = to;
        self.send_again(effects);
        Some(())
    }
}

impl Local {
    /// Lets the requests that have nowhere to go follow their peers, if those have spoken in this
    /// step.
    pub(crate) fn follow_dialogs(
        &mut self,
        crossing: &Crossing,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        for client_tx in &mut self.client_txs {
            client_tx.follow_dialog(crossing, env, effects);
        }
    }

    /// Ends the wait for a user's lost connections, because the phone of the leg `refusing` has
    /// refused the call. Such connections are mostly browser tabs that were closed or reloaded.
    pub(crate) fn stop_waiting_beside(
        &mut self,
        refusing: u16,
        crossing: &Crossing,
        env: &Env<'_>,
    ) {
        let Some(refusing) = crossing.leg(refusing) else { return };
        for client_tx in &mut self.client_txs {
            let Some(leg) = crossing.leg(client_tx.leg) else { continue };
            if leg.is_opening_callee()
                && leg.peer == refusing.peer
                && leg.remote == refusing.remote
                && client_tx.is_lost()
                && !is_woken_by_push(&client_tx.request().bytes)
                && let Some(recovery) = &mut client_tx.flow_recovery
            {
                // The request counts as having waited its time.
                recovery.sent_at = env.now - env.setting.timers.t1 * WAIT_FIRST;
                recovery.due_at = Some(env.now);
            }
        }
    }

    /// Takes the reply of the registrar, if this is one that a request waits for.
    pub(crate) fn on_flow_reply(
        &mut self,
        replied: &Replied,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        let index = self.client_txs.iter().position(|client_tx| {
            client_tx.flow_recovery.as_ref().is_some_and(|recovery| recovery.due_at.is_some())
                && client_tx.cancel == Cancel::No
                && client_tx.question_id(env) == replied.id
        })?;
        let client_tx = &mut self.client_txs[index];
        let recovery = client_tx.flow_recovery.as_mut()?;
        match Found::read(replied) {
            Found::At(peer_flow, contact)
                if peer_flow.peer != recovery.peer_flow.peer
                    && !recovery.has_left(peer_flow.peer) =>
            {
                recovery.peer_flow.instance = peer_flow.instance;
                // A phone takes a new call only at the Contact that it has now.
                if !client_tx.is_in_dialog {
                    let mut request = kept_request(&client_tx.request().bytes)?;
                    crate::message::dialled::aim(&mut request, *contact);
                    client_tx.request_mut().bytes = request.print();
                }
                client_tx.move_to(peer_flow.peer, env, effects)
            }
            // An exchange may log in for its calls, and never register.
            Found::NoPhone if recovery.is_believed => client_tx.try_contact(env.setting, effects),
            Found::At(..) | Found::NoPhone | Found::NotYet => None,
        }
    }
}

/// Where a peer listens that has named this URI. A browser listens nowhere.
fn place_of(uri: &Uri, recovery: &FlowRecovery, setting: &Setting) -> Option<Destination> {
    let lost = Some(recovery.peer_flow.peer).filter(|it| !it.transport.is_websocket())?;
    let named = match lost.transport.is_secure() {
        true => destination(&uri.with_param("transport", Some("tls")))?,
        false => destination(uri)?,
    };
    let port = match named {
        Destination::Peer(_) | Destination::Host { .. } if recovery.is_believed => {
            return Some(named);
        }
        Destination::Peer(peer) => peer.addr.port(),
        Destination::Host { port, .. } => port,
    };
    let addr = SocketAddr::new(lost.addr.ip(), port);
    let is_trunk = setting.is_trusted(addr) && !setting.is_trusted(lost.addr);
    (!is_trunk).then_some(Destination::Peer(Peer { addr, flow: None, ..lost }))
}

fn notice(kind: NoticeKind, text: String, env: &Env<'_>, effects: &mut Outbox) {
    effects.push(Notice::effect("", env.key, kind, text));
}

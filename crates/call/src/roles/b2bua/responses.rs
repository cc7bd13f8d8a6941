//! What a callee's responses to the first INVITE do to both legs: forks, ringing, the answer and
//! failure (RFC 3261 §12.1.2, §13.2.2).

use servlet::EndReason;
use sip_message::{HeaderName, Response, StatusCode};
use vocab::Peer;

use crate::dialog::Dialog;
use crate::dialog::leg::LegState;
use crate::message::answer::Answer;
use crate::message::contact;
use crate::message::fields::{forms_dialog, kept_request, lacks_refer, to_tag};
use crate::message::routing::reversed_routes;
use crate::setting::{Env, number_of};
use crate::state::client_transaction::{ClientTransaction, Purpose};
use crate::state::crossing::Crossing;
use crate::state::local::Local;
use crate::state::news::News;
use crate::stepper::Stepper;
use crate::ua::next_trunk::Failure;

impl Stepper<'_> {
    pub(crate) fn on_ringing(
        &mut self,
        server_tx: Option<u16>,
        callee: u16,
        fork: u16,
        response: &Response,
    ) {
        let Some(leg) = self.call.crossing.leg(callee) else { return };
        let (application, peer) = (leg.application, leg.peer);
        if leg.is_steered {
            self.news.push_back(News::Ringing { leg: callee });
        }
        if let Some(server_tx) = server_tx {
            let tag = peer
                .and_then(|caller| self.call.crossing.tag_for_fork(caller, fork, &self.call.local));
            let answer =
                if response.body.is_empty() || self.call.crossing.passes_early_media(callee) {
                    self.call.crossing.relayed_answer(peer, response, &self.env)
                } else {
                    Answer::new(StatusCode::RINGING)
                };
            self.respond(server_tx, Answer { tag, ..answer });
        }
        let has_tag = to_tag(&response.headers).is_some_and(|tag| !tag.is_empty());
        let members = self.call.crossing.chain.members.iter().map(|member| number_of(&member.name));
        // A caller that has crossed while it waited must not be left behind with an older state.
        let has_crossed =
            peer.and_then(|peer| self.call.crossing.leg(peer)).is_some_and(|it| it.is_early);
        if has_tag
            && (has_crossed
                || members.chain([application]).any(|it| self.env.setting.early.contains(&it)))
        {
            self.call.crossing.set_early(callee, true);
        }
    }

    /// The callee refuses. Where applications steer the call, they decide what the caller hears.
    pub(crate) fn on_failed(&mut self, server_tx: Option<u16>, callee: u16, answer: Answer) {
        let why = EndReason::Failed(answer.status);
        if self.call.crossing.leg(callee).is_some_and(|leg| leg.is_steered) {
            self.news.push_back(News::Failed { leg: callee, answer: answer.into() });
            self.detach(callee, StatusCode::REQUEST_TERMINATED);
        } else if let Some(server_tx) = server_tx {
            // The caller's leg ends with this refusal: `Stepper::refused`.
            self.respond(server_tx, answer);
        }
        self.forget_leg(callee, why);
    }

    /// The first 2xx: one dialog on each leg remains.
    pub(crate) fn on_answered(
        &mut self,
        server_tx: Option<u16>,
        callee: u16,
        fork: u16,
        response: &Response,
    ) {
        self.call.crossing.set_early(callee, false);
        self.call.crossing.note_reached_for_office(callee);
        let Some(leg) = self.call.crossing.leg_mut(callee) else { return };
        leg.state = LegState::Confirmed;
        leg.begin_minutes(self.env.now);
        leg.dialogs.retain(|dialog| dialog.fork == fork);
        let caller = leg.peer;
        if leg.is_steered {
            leg.has_sound = caller.is_some();
            leg.note_answered(leg.cdr.as_ref().map(|_| self.env.now), self.env.setting);
            self.news.push_back(News::Answered { leg: callee });
        }
        self.call.crossing.note_session(callee, &response.headers, &self.env);
        let Some(server_tx) = server_tx else { return };
        // Of several callees that rang, this one is the caller's from here on.
        if let Some(caller) = caller.and_then(|caller| self.call.crossing.leg_mut(caller)) {
            (caller.peer, caller.has_sound) = (Some(callee), caller.is_steered);
        }
        let mut answer = self.call.crossing.relayed_answer(caller, response, &self.env);
        let request = self.call.local.server_tx(server_tx).and_then(|s| s.request.clone());
        let request = request.as_ref().and_then(kept_request);
        if let Some(caller) = caller {
            answer.tag = self.call.crossing.tag_for_fork(caller, fork, &self.call.local);
            self.call.crossing.confirm_caller(caller, fork, &self.env);
            if let Some(request) = &request {
                self.call.crossing.grant_session(caller, request, &mut answer.headers, &self.env);
            }
        }
        if let Some(request) = request {
            self.respond_to(server_tx, &request, answer);
        }
    }
}

impl Crossing {
    /// Both legs ring from here on, or no longer.
    fn set_early(&mut self, callee: u16, is_early: bool) {
        let caller = self.leg(callee).and_then(|leg| leg.peer);
        for id in [Some(callee), caller].into_iter().flatten() {
            if let Some(leg) = self.leg_mut(id) {
                leg.is_early = is_early;
            }
        }
    }

    /// The fork of the callee's leg that a response belongs to, a new one if need be (§12.1.2).
    ///
    /// `None` for a response without a tag of its own, and for more forks than we follow; a 2xx
    /// always gets one.
    pub(crate) fn fork_of(
        &mut self,
        invite: &ClientTransaction,
        response: &Response,
        heard: Option<Peer>,
        env: &Env<'_>,
    ) -> Option<u16> {
        if !forms_dialog(response) {
            return None;
        }
        let tag = to_tag(&response.headers)?;
        if tag.is_empty() && response.status.is_provisional() {
            return None;
        }
        let limits = &env.setting.limits;
        let routes = reversed_routes(&response.headers, limits.routes_max).unwrap_or_default();
        let heard = heard?;
        let (callee, cseq) = (invite.leg, invite.cseq);
        let hop = invite.next_hop().unwrap_or(heard);
        let is_nameless =
            response.status.is_success() && contact::uri_of(&response.headers).is_none();
        let invite = is_nameless.then(|| kept_request(&invite.request().bytes)).flatten();
        let called = invite.map(|invite| invite.uri.as_bytes().clone());
        let allows_update = response.headers.has_option_tag(&HeaderName::Allow, "UPDATE");
        let leg = self.leg_mut(callee)?;
        leg.is_update_allowed |= allows_update;
        leg.lacks_refer |= env.setting.moves_calls() && lacks_refer(&response.headers);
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
        dialog.hear(env.setting, heard, Some(&response.headers));
        // Nothing but the URI that was dialled is known of who answers without a Contact: requests
        // go where the INVITE went.
        if called.is_some_and(|called| called == dialog.target) {
            dialog.at = Some(hop.addr);
        }
        Some(dialog.fork)
    }

    /// Our tag towards the caller for one of the callee's forks: each early dialog has its own.
    fn tag_for_fork(&mut self, caller: u16, fork: u16, local: &Local) -> Option<u16> {
        if let Some(dialog) = self.dialog(caller, fork) {
            return Some(dialog.local_tag);
        }
        let local_tag = self.fresh_ordinal();
        // The caller may count its requests in each dialog by itself.
        let remote_cseq = local.open_invite_from(caller).map(|invite| invite.cseq);
        let leg = self.leg_mut(caller)?;
        let made = Dialog { fork, local_tag, remote_cseq, ..leg.dialogs.first()?.clone() };
        leg.dialogs.push(made);
        Some(local_tag)
    }
}

/// Forgets a first INVITE that has not left. The status is the one that a 503 of the next hop
/// would become (§16.7).
pub(crate) fn fail_unsent(step: &mut Stepper<'_>, index: usize) {
    // If another trunk takes the call, the transaction has no purpose left.
    step.try_next_trunk(index, Failure::Unsent);
    let client_tx = step.call.local.client_txs.remove(index);
    let server_tx =
        if let Purpose::Relay { server_tx } = client_tx.purpose { Some(server_tx) } else { None };
    if client_tx.purpose != Purpose::Ending && step.call.crossing.leg(client_tx.leg).is_some() {
        step.on_failed(server_tx, client_tx.leg, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
    }
}

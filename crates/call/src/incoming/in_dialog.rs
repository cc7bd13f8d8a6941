//! Requests within a dialog (RFC 3261 §12.2.2, §14.2, §15.1.2; RFC 3311 §5.2).

use std::collections::VecDeque;

use servlet::EndReason;
use sip_message::{Method, Request, StatusCode};
use vocab::Peer;

use crate::dialog::Dialog;
use crate::dialog::leg::LegState;
use crate::message::answer::Answer;
use crate::message::routing::reply_peer;
use crate::outgoing::responses::serve_at_once;
use crate::query::Known;
use crate::roles::b2bua::prack;
use crate::setting::Env;
use crate::setting::extensions::unsupported;
use crate::state::call::Call;
use crate::state::local::Local;
use crate::state::news::News;
use crate::stepper::Stepper;
use crate::transaction::ServerKey;

impl Known<'_> {
    fn refusal_within(&self, request: &Request, id: u16, fork: u16) -> Option<Refusal> {
        let cseq = request.headers.cseq().ok()?.number;
        let dialog = self.call.crossing.dialog(id, fork)?;
        // §12.2.2: "If the remote sequence number was not empty, but the sequence number of the
        // request is lower than the remote sequence number, the request is out of order and MUST be
        // rejected with a 500 (Server Internal Error) response."
        if dialog.remote_cseq.is_some_and(|remote| cseq < remote) {
            return Some(Refusal::Final(out_of_order()));
        }
        if dialog.remote_cseq == Some(cseq)
            && let Some(answer) = self.answer_to_equal(request, (id, dialog), cseq)
        {
            return Some(Refusal::Final(answer));
        }
        if request.method == Method::Bye {
            // §15: "The callee's UA MUST NOT send a BYE on … an early dialog": there is nothing to
            // end yet but the INVITE, which it can refuse.
            let is_callee = self.call.crossing.leg(id)?.is_opening_callee();
            let early = Refusal::Final(Answer::new(StatusCode::CALL_DOES_NOT_EXIST));
            return is_callee.then_some(early);
        }
        if let Some(answer) = unsupported(request) {
            return Some(Refusal::Final(answer));
        }
        if self.is_refer_of_stranger(id, request) {
            let reason = Some("Only Users Transfer".into());
            return Some(Refusal::Final(Answer { reason, ..Answer::new(StatusCode::FORBIDDEN) }));
        }
        let glare = self.glare(request, id).map(Refusal::Glare);
        glare.or_else(|| self.too_small_interval(request).map(Refusal::Final))
    }

    /// A request with the last CSeq is a retransmission that outlived its transaction, as when its
    /// response was lost just before the call moved to this site. Or it is new, and its sender has
    /// not counted a request that it repeated with credentials. `None`: it is served.
    fn answer_to_equal(
        &self,
        request: &Request,
        (leg, dialog): (u16, &Dialog),
        cseq: u32,
    ) -> Option<Answer> {
        let method = &request.method;
        // These do no harm if they are passed on twice.
        if *method == Method::Bye || is_refresh(request) {
            return None;
        }
        let server_txs = self.call.local.server_txs.iter();
        let mut earlier = server_txs.filter(|it| it.leg == Some(leg) && it.cseq == cseq).peekable();
        if earlier.peek().is_some() {
            return earlier.any(|it| it.key().method == *method).then(out_of_order);
        }
        match dialog.accepted_refer == Some(cseq) {
            true => (*method == Method::Refer).then(|| Answer::new(StatusCode::ACCEPTED)),
            false => Some(out_of_order()),
        }
    }

    /// Two offers at once: §14.2 for INVITE, RFC 3311 §5.2 for UPDATE.
    fn glare(&self, request: &Request, id: u16) -> Option<Answer> {
        let local = &self.call.local;
        if request.method == Method::Invite {
            // §14.2: "A UAS that receives a second INVITE before it sends the final response to a
            // first INVITE with a lower CSeq sequence number on the same dialog MUST return a 500
            // (Server Internal Error) response to the second INVITE and MUST include a
            // Retry-After".
            if local.open_invite_from(id).is_some() {
                return Some(self.try_again(StatusCode::SERVER_INTERNAL_ERROR));
            }
            // "A UAS that receives an INVITE on a dialog while an INVITE it had sent on that dialog
            // is in progress MUST return a 491 (Request Pending) response to the received INVITE."
            if local.open_invite_to(id).is_some() {
                return Some(Answer::new(StatusCode::REQUEST_PENDING));
            }
        }
        if request.method == Method::Update && !request.body.is_empty() {
            let is_update = |method: &Method| *method == Method::Update;
            let mut server_txs = local.server_txs.iter().filter(|s| s.leg == Some(id));
            if server_txs.any(|s| s.is_pending() && is_update(&s.key().method)) {
                return Some(self.try_again(StatusCode::SERVER_INTERNAL_ERROR));
            }
            let mut client_txs = local.client_txs.iter().filter(|client_tx| client_tx.leg == id);
            if client_txs.any(|client_tx| client_tx.is_pending() && is_update(client_tx.method())) {
                return Some(Answer::new(StatusCode::REQUEST_PENDING));
            }
        }
        None
    }
}

impl Stepper<'_> {
    pub(crate) fn on_request_within(&mut self, request: &Request, key: ServerKey, source: Peer) {
        // §12.2.2: "If the request has a tag in the To header field, but the dialog identifier does
        // not match any existing dialogs, … the UAS … MUST respond with a 481".
        let unknown = Answer::new(StatusCode::CALL_DOES_NOT_EXIST);
        if request.method == Method::Prack {
            let served = prack::on_request(self, request, key, source);
            return served.unwrap_or_else(|| self.refuse(request, source, unknown));
        }
        let Some((id, fork)) = self.known().find_dialog(request) else {
            return self.refuse(request, source, unknown);
        };
        let Some(leg) = self.call.crossing.leg(id).filter(|leg| leg.state != LegState::Leaving)
        else {
            return self.refuse(request, source, unknown);
        };
        let (application, peer, is_steered) = (leg.application, leg.peer, leg.is_steered);
        if let Some(refusal) = self.known().refusal_within(request, id, fork) {
            return refusal.send(self, request, key, source, (id, fork), application);
        }
        let is_bye = request.method == Method::Bye;
        let is_passed_first =
            is_bye && !leg.spares_peer && self.known().is_passed_first(peer, request);
        let server_tx = match is_bye && !is_passed_first {
            true => serve_at_once(self, request, key, source, (id, fork), application),
            false => self.serve(request, key, source, Some((id, fork)), application),
        };
        let Some(server_tx) = server_tx else {
            return self.refuse(request, source, Answer::new(StatusCode::BAD_REQUEST));
        };
        note_request(self.call, &self.env, request, (id, fork));
        self.call.crossing.note_emergency_party(id, &request.headers);
        if only_names_party(self.call, id, request, &mut self.news) {
            return self.respond(server_tx, Answer::new(StatusCode::OK));
        }
        self.call.crossing.hear(id, fork, reply_peer(request, source), None, self.env.setting);
        if is_bye && !is_passed_first {
            // §15.1.2: "the UAS core … MUST generate a 2xx response to the BYE", at once: the other
            // leg's answer decides nothing.
            self.respond_to(server_tx, request, Answer::new(StatusCode::OK));
        }
        let (_, asked) = self.consult(application, Some(id), |application, cx| {
            application.on_request(cx, request);
        });
        if is_passed_first {
            self.call.local.bound_bye(server_tx, &self.env);
            self.pass_on(server_tx, request, peer, fork);
        } else if is_bye {
            self.on_bye(id, request);
        } else if let Some(reply) = asked.reply.clone() {
            let mut answer = Answer::from(reply);
            if answer.status.is_success() {
                self.call.crossing.grant_session(id, request, &mut answer.headers, &self.env);
                answer.body =
                    self.call.crossing.pass_body(id, &answer.headers, &answer.body, &self.env);
            }
            let is_provisional = answer.status.is_provisional();
            self.respond(server_tx, answer);
            if is_provisional {
                self.call.local.bound_pending(server_tx, &self.env);
            }
        } else if is_steered || self.known().transferee(id, request, false).is_some() {
            self.call.crossing.note_streams(id, &request.body);
            let request = request.clone().into();
            self.news.push_back(News::Request { leg: id, server_tx, request });
        } else {
            self.pass_on(server_tx, request, peer, fork);
        }
        self.follow(application, asked);
    }

    /// The other leg hears of the BYE; what this leg still waits for is answered (§15.1.2).
    fn on_bye(&mut self, id: u16, request: &Request) {
        let leg = self.call.crossing.leg(id);
        let peer = leg.filter(|leg| !leg.spares_peer).and_then(|leg| leg.peer);
        self.detach(id, StatusCode::REQUEST_TERMINATED);
        // Who has left does not wait for a 2xx either.
        let mut server_txs = self.call.local.server_txs.iter_mut();
        if let Some(server_tx) = server_txs
            .find(|server_tx| server_tx.leg == Some(id) && server_tx.unacknowledged.is_some())
        {
            server_tx.unacknowledged = None;
        }
        self.forget_leg(id, EndReason::Bye);
        if let Some(peer) = peer {
            self.end_leg(peer, EndReason::Bye, Some(request));
        }
    }
}

impl Local {
    /// An INVITE that the application keeps to itself is refused in the end.
    fn bound_pending(&mut self, server_tx: u16, env: &Env<'_>) {
        let give_up_at = env.now + env.setting.timers.ring_max;
        if let Some(server_tx) = self.server_tx_mut(server_tx) {
            server_tx.deferred_until = server_tx.is_invite().then_some(give_up_at);
        }
    }
}

fn note_request(call: &mut Call, env: &Env<'_>, request: &Request, (leg, fork): (u16, u16)) {
    if request.method == Method::Bye {
        call.crossing.journal.note_bye(leg, &request.headers);
    } else if request.method == Method::Refer {
        call.crossing.note_refer(leg, request, env);
    }
    // Both phones often refresh at the same moment, which announces no further request.
    if !is_refresh(request) {
        call.local.note_request(env.now, env.setting.timers.t1 * 2);
    }
    if let Some(dialog) = call.crossing.dialog_mut(leg, fork) {
        dialog.remote_cseq = request.headers.cseq().ok().map(|cseq| cseq.number);
    }
}

/// Notes a new party beyond a hairpin. Returns whether the request is the UPDATE of a call that
/// still rings, which says nothing else.
fn only_names_party(
    call: &mut Call,
    leg: u16,
    request: &Request,
    news: &mut VecDeque<News>,
) -> bool {
    request.method != Method::Bye
        && call.crossing.note_party(leg, &request.headers, news)
        && is_refresh(request)
        && call.crossing.confirmed_fork(leg).is_none()
}

fn is_refresh(request: &Request) -> bool {
    request.method == Method::Update && request.body.is_empty()
}

fn out_of_order() -> Answer {
    let reason = Some("CSeq Is Not Higher Than The Last".into());
    Answer { reason, ..Answer::new(StatusCode::SERVER_INTERNAL_ERROR) }
}

/// Why a request within a dialog is refused before any application sees it.
enum Refusal {
    /// A repetition of the request would be refused alike, so no transaction is needed.
    Final(Answer),
    /// The reason ends with the other offer. Without a transaction, a late repetition would then be
    /// accepted, and change a session that its sender believes to be unchanged.
    Glare(Answer),
}

impl Refusal {
    fn send(
        self,
        step: &mut Stepper<'_>,
        request: &Request,
        key: ServerKey,
        source: Peer,
        dialog: (u16, u16),
        application: u16,
    ) {
        match self {
            Self::Final(answer) => step.refuse(request, source, answer),
            Self::Glare(answer) => {
                step.has_glared = true;
                match step.serve(request, key, source, Some(dialog), application) {
                    Some(server_tx) => step.respond_to(server_tx, request, answer),
                    None => step.refuse(request, source, answer),
                }
            }
        }
    }
}

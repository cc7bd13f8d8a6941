//! Requests within a dialog (RFC 3261 §12.2.2, §14.2, §15.1.2; RFC 3311 §5.2).

use servlet::EndReason;
use sip_message::{HeaderName, Method, Request, StatusCode};
use vocab::{Token, TokenKind};

use crate::Peer;
use crate::call::{from_tag, to_tag};
use crate::chain::News;
use crate::compose::{self, Answer, reply_peer};
use crate::crossing::{Dialog, LegState};
use crate::initial::unsupported;
use crate::link;
use crate::step::{Known, Stepper};
use crate::transaction::ServerKey;

impl Known<'_> {
    /// The leg and the fork that a request belongs to: "the Call-ID, local tag and remote tag of
    /// the dialog" (§12.2.2), of which the local tag is a token of ours.
    pub(crate) fn find_dialog(&self, request: &Request) -> Option<(u16, u16)> {
        let headers = &request.headers;
        let (to_tag, from_tag) = (to_tag(headers)?, from_tag(headers)?);
        let token: Token = self.setting.secret.read(&to_tag)?;
        let crossing = &self.call.crossing;
        if token.kind != TokenKind::Tag || token.key != self.call.key || token.salt != crossing.salt
        {
            return None;
        }
        let call_id = headers.call_id().ok()?;
        let mut legs = crossing.legs.iter().filter(|leg| leg.site == token.site);
        legs.find_map(|leg| {
            let mut dialogs = leg.dialogs.iter();
            let dialog = dialogs.find(|dialog| {
                dialog.local_tag == token.ordinal && dialog.remote_tag.as_ref() == Some(&from_tag)
            })?;
            (self.call_id(leg) == *call_id).then_some((leg.id, dialog.fork))
        })
    }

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
        if let Some(answer) = unsupported(request, self.setting) {
            return Some(Refusal::Final(answer));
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
        let servings = self.call.local.servings.iter();
        let mut earlier = servings.filter(|it| it.leg == Some(leg) && it.cseq == cseq).peekable();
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
            let mut servings = local.servings.iter().filter(|s| s.leg == Some(id));
            if servings.any(|s| s.is_pending() && is_update(&s.key().method)) {
                return Some(self.try_again(StatusCode::SERVER_INTERNAL_ERROR));
            }
            let mut askings = local.askings.iter().filter(|asking| asking.leg == id);
            if askings.any(|asking| asking.is_pending() && is_update(asking.method())) {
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
            let served = crate::reliable::prack::on_request(self, request, key, source);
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
        let is_passed_first = is_bye && self.known().is_passed_first(peer, request);
        let serving = match is_bye && !is_passed_first {
            true => compose::serve_at_once(self, request, key, source, (id, fork), application),
            false => self.serve(request, key, source, Some((id, fork)), application),
        };
        let Some(serving) = serving else {
            return self.refuse(request, source, Answer::new(StatusCode::BAD_REQUEST));
        };
        note_request(self, request, (id, fork));
        self.hear(id, fork, reply_peer(request, source), None);
        if is_bye && !is_passed_first {
            // §15.1.2: "the UAS core … MUST generate a 2xx response to the BYE", at once: the other
            // leg's answer decides nothing.
            self.respond_to(serving, request, Answer::new(StatusCode::OK));
        }
        let (_, asked) = self.consult(application, Some(id), |application, cx| {
            application.on_request(cx, request);
        });
        if is_passed_first {
            self.bound_bye(serving);
            self.pass_on(serving, request, peer, fork);
        } else if is_bye {
            self.on_bye(id, request);
        } else if let Some(reply) = asked.reply.clone() {
            let mut answer = Answer::from(reply);
            if answer.status.is_success() {
                self.grant_session(id, request, &mut answer.headers);
                answer.body = self.pass_body(id, &answer.headers, &answer.body);
            }
            let is_provisional = answer.status.is_provisional();
            self.respond(serving, answer);
            if is_provisional {
                self.bound_pending(serving);
            }
        } else if is_steered {
            link::note_streams(self, id, &request.body);
            self.news.push_back(News::Request {
                leg: id,
                serving,
                request: request.clone().into(),
            });
        } else {
            self.pass_on(serving, request, peer, fork);
        }
        self.follow(application, asked);
    }

    /// An INVITE that the application keeps to itself is refused in the end.
    fn bound_pending(&mut self, serving: u16) {
        let give_up_at = self.now + self.setting.timers.ring_max;
        if let Some(serving) = self.call.local.serving_mut(serving) {
            serving.deferred_until = serving.is_invite().then_some(give_up_at);
        }
    }

    pub(crate) fn pass_on(
        &mut self,
        serving: u16,
        request: &Request,
        peer: Option<u16>,
        fork: u16,
    ) {
        let dialog = peer.and_then(|peer| self.call.crossing.dialog(peer, fork));
        let Some(peer) = peer.filter(|_| dialog.is_some_and(|dialog| dialog.remote_tag.is_some()))
        else {
            // Nobody is there to hear it, or not yet.
            return self.respond(serving, not_yet());
        };
        let is_busy = request.method == Method::Invite
            && (self.call.local.open_invite_to(peer).is_some()
                || self.call.local.open_invite_from(peer).is_some());
        if is_busy {
            // An INVITE of ours is under way there: a refresh. §14.1 forbids a second one.
            return self.respond(serving, Answer::new(StatusCode::REQUEST_PENDING));
        }
        self.relay_request(serving, request, peer, fork);
    }

    /// The other leg hears of the BYE; what this leg still waits for is answered (§15.1.2).
    fn on_bye(&mut self, id: u16, request: &Request) {
        let peer = self.call.crossing.leg(id).and_then(|leg| leg.peer);
        self.detach(id, StatusCode::REQUEST_TERMINATED);
        // Who has left does not wait for a 2xx either.
        let mut servings = self.call.local.servings.iter_mut();
        if let Some(serving) =
            servings.find(|serving| serving.leg == Some(id) && serving.unacknowledged.is_some())
        {
            serving.unacknowledged = None;
        }
        self.forget_leg(id, EndReason::Bye);
        if let Some(peer) = peer {
            self.end_leg(peer, EndReason::Bye, Some(request));
        }
    }
}

fn note_request(step: &mut Stepper<'_>, request: &Request, (leg, fork): (u16, u16)) {
    // Both phones often refresh at the same moment, which announces no further request.
    if !is_refresh(request) {
        step.call.local.note_request(step.now, step.setting.timers.t1 * 2);
    }
    if let Some(dialog) = step.call.crossing.dialog_mut(leg, fork) {
        dialog.remote_cseq = request.headers.cseq().ok().map(|cseq| cseq.number);
    }
}

fn is_refresh(request: &Request) -> bool {
    request.method == Method::Update && request.body.is_empty()
}

fn out_of_order() -> Answer {
    let reason = Some("CSeq Is Not Higher Than The Last".into());
    Answer { reason, ..Answer::new(StatusCode::SERVER_INTERNAL_ERROR) }
}

/// What may be sent while the other leg has not answered: §8.2.1 wants it listed.
fn not_yet() -> Answer {
    let mut answer = Answer::new(StatusCode::METHOD_NOT_ALLOWED);
    answer.headers.push(HeaderName::Allow, "INVITE, ACK, CANCEL, BYE");
    answer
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
                    Some(serving) => step.respond_to(serving, request, answer),
                    None => step.refuse(request, source, answer),
                }
            }
        }
    }
}

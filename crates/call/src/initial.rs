//! Requests: which of them repeat something, which belong to a dialog, and what becomes of those
//! that begin something (RFC 3261 §8.2, §17.2.3).

use bytes::Bytes;
use servlet::{Decision, EndReason, Side};
use sip_message::{HeaderName, Headers, Method, Request, StatusCode};

use crate::Peer;
use crate::account::{self, Bill};
use crate::call::from_tag;
use crate::chain::{Decided, NO_SERVLET, News};
use crate::compose::{Answer, caller_target, forward_routes, untagged};
use crate::crossing::{Dialog, Leg, LegState};
use crate::headers::goes_through;
use crate::local::{ServerMachine, is_merged};
use crate::named_dialog::{dialogs_named, is_for_a_dialog};
use crate::setting::FIRST_NAMED;
use crate::step::{Known, Routed, Stepper};
use crate::transaction::{ServerKey, invite_server, server};
use crate::{Notice, NoticeKind, Setting, phones, proxy, reliable};

/// The extension that each leg speaks by itself (RFC 4028). Others may be required of the far end.
const SUPPORTED: &str = "timer";

impl Known<'_> {
    /// A refusal that invites to try again: "a random value of between 0 and 10 seconds" (§14.2).
    /// The value follows from the call's key: a repetition is refused alike.
    pub(crate) fn try_again(&self, status: StatusCode) -> Answer {
        let mut answer = Answer::new(status);
        let after = self.call.key.0[15] % 11;
        answer.headers.push(HeaderName::RetryAfter, after.to_string());
        answer
    }

    /// What a UAS checks before it asks anybody (§8.2.2, RFC 4028 §9).
    fn objection(&self, request: &Request) -> Option<Answer> {
        // §8.2.2.1: "If the Request-URI uses a scheme not supported by the UAS, it SHOULD reject
        // the request with a 416 (Unsupported URI Scheme) response." A number of RFC 3966 has no
        // host: it is for the application to say who takes it.
        let is_number = request.uri.scheme().eq_ignore_ascii_case(b"tel");
        if !(request.uri.is_sip() || is_number) {
            return Some(Answer::new(StatusCode::UNSUPPORTED_URI_SCHEME));
        }
        // §8.2.2.2: "If the request has no tag in the To header field, the UAS core MUST check the
        // request against ongoing transactions. If the From tag, Call-ID, and CSeq exactly match
        // those associated with an ongoing transaction, but the request does not match that
        // transaction …, the UAS core SHOULD generate a 482 (Loop Detected) response".
        let mut servings = self.call.local.servings.iter();
        let is_merged = servings
            .any(|serving| is_merged(serving, request) && !crate::ims::spirals(serving, request))
            || self.call.crossing.legs.iter().any(|leg| was_begun_by(leg, request));
        if is_merged {
            return Some(Answer::new(StatusCode::LOOP_DETECTED));
        }
        // A proxy leaves Require to the callee (§16.3), so a chain is asked first.
        let is_chained = self.setting.takers(&request.method).next().is_some();
        let of_registrar: &[&str] = match request.method == Method::Register {
            true if self.setting.phones.has_path => &["outbound", "path"],
            true => &["outbound"],
            false => &[],
        };
        if let Some(answer) =
            unsupported_beside(request, self.setting, of_registrar).filter(|_| !is_chained)
        {
            return Some(answer);
        }
        if request.method != Method::Invite {
            return None;
        }
        // RFC 3891 §3, RFC 3911 §4: an INVITE names one dialog that it replaces or joins.
        if dialogs_named(&request.headers) > 1 {
            return Some(Answer::new(StatusCode::BAD_REQUEST));
        }
        // RFC 3891 §3: without a match, the UAS "rejects the INVITE and returns a 481".
        if is_for_a_dialog(&request.headers, &self.setting.secret) && !self.is_aimed {
            return Some(Answer::new(StatusCode::CALL_DOES_NOT_EXIST));
        }
        // §8.1.1.8: "The Contact header field MUST be present and contain exactly one SIP or SIPS
        // URI in any request that can result in the establishment of a dialog."
        let bad = |reason: &'static str| {
            let reason = Some(Bytes::from_static(reason.as_bytes()));
            Some(Answer { reason, ..Answer::new(StatusCode::BAD_REQUEST) })
        };
        if caller_target(&request.headers).is_none() {
            return bad("Missing Or Unusable Contact");
        }
        if forward_routes(&request.headers, self.setting.limits.routes_max).is_none() {
            return bad("Unusable Or Too Many Record-Routes");
        }
        if refuses_sdp(&request.headers) {
            return Some(Answer::new(StatusCode::NOT_ACCEPTABLE));
        }
        if self.call.crossing.legs.len() + self.call.crossing.proxied.len() + 2
            > self.setting.limits.legs_max
        {
            return Some(Answer::new(StatusCode::SERVICE_UNAVAILABLE));
        }
        self.too_small_interval(request)
    }
}

impl Stepper<'_> {
    pub(crate) fn on_request(&mut self, request: &Request, came_from: Peer) {
        let source = self.known().storable(came_from);
        self.call.local.is_unheard = false;
        match request.method {
            Method::Ack if proxy::within(self, request, source).is_some() => return,
            Method::Ack => return self.on_ack(request, source),
            Method::Cancel => return self.on_cancel(request, source),
            Method::Invite
            | Method::Bye
            | Method::Options
            | Method::Register
            | Method::Prack
            | Method::Subscribe
            | Method::Notify
            | Method::Publish
            | Method::Info
            | Method::Refer
            | Method::Message
            | Method::Update
            | Method::Other(_) => {}
        }
        let Some(key) = ServerKey::of(request) else {
            return self.refuse(request, source, Answer::new(StatusCode::BAD_REQUEST));
        };
        if self.absorb_repetition(&key, source) {
            return;
        }
        // Whoever hangs up regards the call as over, whatever the answer (§15.1.1): a BYE is served
        // beyond the bound, once for each leg.
        let max = self.setting.limits.transactions_max;
        if request.method != Method::Bye && !self.call.local.make_room(max) {
            return self.refuse_for_now(request, source, StatusCode::SERVICE_UNAVAILABLE);
        }
        if crate::subscription::takes(self, request, &key, source) {
            return;
        }
        let is_in_dialog = request.headers.to_tag().is_ok_and(|tag| tag.is_some());
        if !is_in_dialog && source != came_from {
            let text = "a request on a connection is refused, because an engine of this site or \
                        another one is too old to read its record: upgrade all engines";
            let kind = NoticeKind::OlderEngines;
            self.effects.push(Notice::effect("b2bua", self.call.key, kind, text.into()));
            self.refuse_for_now(request, came_from, StatusCode::SERVICE_UNAVAILABLE);
        } else if !is_in_dialog && request.uri.is_sips() && !source.transport.is_secure() {
            self.refuse(request, source, crate::sips::refusal(self.setting));
        } else if !is_in_dialog {
            self.on_request_that_begins(request, key, source);
        } else if proxy::within(self, request, source).is_none() {
            self.on_request_within(request, key, source);
        }
    }

    /// A request that is served already gets what was answered last, if anything.
    fn absorb_repetition(&mut self, key: &ServerKey, source: Peer) -> bool {
        let (now, timers) = (self.now, &self.setting.timers);
        let mut servings = self.call.local.servings.iter_mut();
        let Some(serving) = servings.find(|serving| serving.key() == key) else { return false };
        serving.repeated_by(source);
        let outcome = match &mut serving.machine {
            ServerMachine::Invite(machine) => {
                machine.step(now, invite_server::Input::Request, timers)
            }
            ServerMachine::Other(machine) => machine.step(now, server::Input::Request, timers),
        };
        self.carry_out(&outcome);
        true
    }

    /// Refuses without a transaction, and invites to try again.
    pub(crate) fn refuse_for_now(&mut self, request: &Request, source: Peer, status: StatusCode) {
        self.refuse(request, source, self.known().try_again(status));
    }

    fn on_request_that_begins(&mut self, request: &Request, key: ServerKey, source: Peer) {
        if let Some(answer) = self.known().objection(request) {
            return self.refuse(request, source, answer);
        }
        let setting = self.setting;
        let first = setting.takers(&request.method).next().map(|first| first.name.as_str());
        let application = if first.is_some() { NO_SERVLET } else { setting.servlet_for(request).0 };
        if phones::registering::is_for_it(application, request) {
            return phones::registering::on_register(self, request, key, source);
        }
        let servlet = setting.servlet(application).filter(|_| application >= FIRST_NAMED);
        let named = first.or(servlet.map(|servlet| servlet.name()));
        if let Some(notice) = named.and_then(|name| setting.older_engines(name, self.call.key)) {
            self.effects.push(notice);
            return self.refuse_for_now(request, source, StatusCode::SERVICE_UNAVAILABLE);
        }
        let Some(serving) = self.serve(request, key, source, None, application) else {
            return self.refuse(request, source, Answer::new(StatusCode::BAD_REQUEST));
        };
        match first {
            Some(_) => {
                self.news.push_back(News::Begins { serving, request: request.clone().into() })
            }
            None => self.ask_servlet(application, serving, request),
        }
    }

    /// Lets a servlet decide about a first request.
    pub(crate) fn ask_servlet(&mut self, application: u16, serving: u16, request: &Request) {
        if crate::ims::serves(self, application, serving, request) {
            return;
        }
        if let Some(reply) = crate::identity::barred(application, request) {
            return self.decide(serving, request, Decision::Respond(reply));
        }
        if let Some(named) =
            self.setting.servlet(application).filter(|_| application >= FIRST_NAMED)
        {
            self.effects.push(Notice::effect(
                named.name(),
                self.call.key,
                NoticeKind::Began,
                String::new(),
            ));
        }
        let (decision, mut asked) = self.consult(application, None, |application, cx| {
            application.on_initial_request(cx, request)
        });
        if let Some(sender) = self.call.local.serving(serving).and_then(|it| it.peer()) {
            phones::change(
                self,
                application,
                (sender, 0),
                request,
                std::mem::take(&mut asked.phones),
            );
        }
        // A container without applications serves nobody.
        let nobody = || Decision::Respond(servlet::Reply::new(StatusCode::NOT_FOUND));
        let mut decision = decision.unwrap_or_else(nobody);
        // The phone that has a dialog needs no route: an office may have none.
        if application == crate::number_of("b2bua")
            && matches!(&decision, Decision::Respond(it) if it.status == StatusCode::NOT_FOUND)
            && request.method == Method::Invite
            && is_for_a_dialog(&request.headers, &self.setting.secret)
        {
            decision = Decision::BackToBack(servlet::OutboundLeg::new(request.uri.clone()));
        }
        self.routed = Some(Routed { route: asked.route });
        self.decide(serving, request, decision);
        self.follow(application, asked);
    }

    /// Carries out what the application decided for an initial request.
    pub(crate) fn decide(&mut self, serving: u16, request: &Request, decision: Decision) {
        let caller =
            self.call.local.serving(serving).and_then(|it| self.call.crossing.leg(it.leg?));
        let is_steered = caller.is_some_and(|caller| caller.is_steered);
        let (mut decided, route) = (None, self.routed.take().and_then(|it| it.route));
        match decision {
            Decision::Respond(reply) if is_steered && reply.status.code() >= 300 => {
                decided = Some(Decided::Refused(Box::new(reply.into())));
            }
            Decision::Respond(reply) if reply.status.is_provisional() => {
                self.respond(serving, Answer::from(reply));
                self.defer(serving, request);
            }
            Decision::Respond(reply) => {
                let is_answered = reply.status.is_success() && request.method == Method::Invite;
                let mut answer = Answer::from(reply);
                if request.method == Method::Options {
                    self.setting.offer_events(&mut answer.headers);
                }
                if is_answered && let Some(leg) = self.open_caller(serving, request) {
                    decided = Some(Decided::Answered);
                    self.confirm_caller(leg, 0);
                    self.grant_session(leg, request, &mut answer.headers);
                    answer.body = self.pass_body(leg, &answer.headers, &answer.body);
                }
                if !is_answered {
                    account::note_refusal(self, serving, request);
                }
                match request.method == Method::Register {
                    // They come by the thousand, and this saves parsing the request again.
                    true => self.respond_to(serving, request, answer),
                    false => self.respond(serving, answer),
                }
            }
            Decision::BackToBack(outbound) => {
                self.routed = outbound.next_hop.as_ref().map(|_| Routed { route });
                decided = self
                    .open_callee(serving, request, outbound, None)
                    .map(|leg| Decided::Dialled { leg });
                self.routed = None;
            }
            Decision::Defer => self.defer(serving, request),
        }
        self.news.extend(
            decided.filter(|_| is_steered).map(|decided| News::Decided { serving, decided }),
        );
    }

    /// The final answer comes later, by a timer of the application or for want of one. A request
    /// that is no INVITE is given up by its own transaction.
    fn defer(&mut self, serving: u16, request: &Request) {
        let give_up_at = self.now + self.setting.timers.ring_max;
        let Some(serving) = self.call.local.serving_mut(serving) else { return };
        serving.is_deferred = true;
        serving.request = Some(request.print());
        serving.deferred_until = serving.is_invite().then_some(give_up_at);
    }

    /// The leg of a caller whose request is served: a dialog from the UAS side (§12.1.1).
    pub(crate) fn open_caller(&mut self, serving: u16, request: &Request) -> Option<u16> {
        let headers = &request.headers;
        let served = self.call.local.serving(serving)?;
        if served.leg.is_some() {
            return served.leg;
        }
        let mut bill =
            self.setting.accounts.then(|| Bill::of(request, served.asked != 0)).flatten();
        if let Some(identity) = headers.get(&interface::identity::HEADER) {
            bill.get_or_insert_default().identity =
                crate::admitted::Admitted::from_stored(identity.clone());
        }
        let mut dialog = Dialog {
            remote_tag: Some(from_tag(headers)?),
            remote_cseq: Some(headers.cseq().ok()?.number),
            routes: forward_routes(headers, self.setting.limits.routes_max)?,
            ..Dialog::begin(served.tag, caller_target(headers).unwrap_or_default())
        };
        if let Some(peer) = served.peer() {
            dialog.hear_first(self.setting, peer, request);
        }
        let id = self.call.crossing.fresh_ordinal();
        let application = self.call.local.serving(serving)?.application;
        let addresses = (untagged(headers.parsed_to()?), untagged(headers.parsed_from()?));
        self.call.crossing.legs.push(Leg {
            call_id: Some(headers.call_id().ok()?.clone()),
            dialogs: vec![dialog],
            is_update_allowed: headers.has_option_tag(&HeaderName::Allow, "UPDATE"),
            bill,
            trunk: crate::trunk::of_caller(self.setting, request),
            ..Leg::open(id, self.setting.here, Side::Uas, application, addresses)
        });
        if let Some(serving) = self.call.local.serving_mut(serving) {
            serving.leg = Some(id);
        }
        Some(id)
    }

    /// A caller's leg is answered: of its early dialogs, the one of this fork remains.
    pub(crate) fn confirm_caller(&mut self, leg: u16, fork: u16) {
        let now = self.now;
        if let Some(leg) = self.call.crossing.leg_mut(leg) {
            leg.state = LegState::Confirmed;
            leg.note_answered(Some(now), self.setting);
            leg.dialogs.retain(|dialog| dialog.fork == fork);
        }
    }

    /// Forgets a leg and tells its application.
    pub(crate) fn forget_leg(&mut self, id: u16, why: EndReason) {
        let Some(leg) = self.call.crossing.leg(id) else { return };
        // A leg that was leaving has ended for its application already.
        if leg.state != LegState::Leaving {
            self.note_end(id, why);
        }
        self.call.crossing.remove_leg(id);
    }
}

/// Whether `leg` was begun by this request or a later one: a copy that outlived its transaction, at
/// this site or at the one that the call came from.
pub(crate) fn was_begun_by(leg: &Leg, request: &Request) -> bool {
    let headers = &request.headers;
    let (Ok(cseq), Ok(call_id)) = (headers.cseq(), headers.call_id()) else { return false };
    let remote = leg.dialogs.first();
    request.method == Method::Invite
        && leg.side == Side::Uas
        && leg.call_id.as_ref() == Some(call_id)
        && remote.is_some_and(|dialog| {
            dialog.remote_tag == from_tag(headers)
                && dialog.remote_cseq.is_some_and(|remote| cseq.number <= remote)
        })
}

/// §8.2.2.3: "If a UAS does not understand an option-tag listed in a Require header field, it MUST
/// respond by generating a response with status code 420 (Bad Extension). The UAS MUST add an
/// Unsupported header field, and list in it those options it does not understand".
/// Whether the caller's Accept leaves no room for a session description in an answer. "If no Accept
/// header field is present, the server SHOULD assume a default value of application/sdp" (§20.1).
fn refuses_sdp(headers: &Headers) -> bool {
    let takes = |range: &Bytes| {
        let range = range.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
        [&b"application/sdp"[..], b"application/*", b"*/*"]
            .iter()
            .any(|one| range.eq_ignore_ascii_case(one))
            || range.starts_with(b"multipart/")
    };
    headers.contains(&HeaderName::Accept) && !headers.values(&HeaderName::Accept).any(|r| takes(&r))
}

pub(crate) fn unsupported(request: &Request, setting: &Setting) -> Option<Answer> {
    unsupported_beside(request, setting, &[])
}

fn unsupported_beside(request: &Request, setting: &Setting, also: &[&str]) -> Option<Answer> {
    let tags = request.headers.option_tags(&HeaderName::Require);
    let reliable = reliable::is_spoken(setting).then_some(reliable::TAG);
    let is_understood = |tag: &Bytes| {
        let mut ours = also.iter().copied().chain([SUPPORTED]).chain(reliable);
        ours.any(|ours| tag.eq_ignore_ascii_case(ours.as_bytes())) || goes_through(tag)
    };
    let unknown: Vec<Bytes> = tags.into_iter().filter(|tag| !is_understood(tag)).collect();
    if unknown.is_empty() {
        return None;
    }
    let mut answer = Answer::new(StatusCode::BAD_EXTENSION);
    answer.headers.push(HeaderName::Unsupported, unknown.join(&b", "[..]));
    Some(answer)
}

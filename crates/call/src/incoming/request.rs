//! Requests: which of them repeat something, which belong to a dialog, and what becomes of those
//! that begin something (RFC 3261 §8.2, §17.2.3).

use bytes::Bytes;
use sip_message::{HeaderName, Headers, Method, Request, StatusCode};
use vocab::Peer;

use super::register;
use crate::container::ims;
use crate::io::outbox::Outbox;
use crate::message::answer::Answer;
use crate::message::routing::{caller_target, forward_routes};
use crate::outgoing::sips;
use crate::query::Known;
use crate::query::matching::was_begun_by;
use crate::query::named_dialog::{dialogs_named, is_for_a_dialog};
use crate::records::subscription;
use crate::roles::proxy;
use crate::setting::extensions::unsupported_beside;
use crate::setting::{Env, NO_SERVLET};
use crate::state::local::Local;
use crate::state::news::News;
use crate::state::server_transaction::{ServerMachine, is_merged};
use crate::stepper::Stepper;
use crate::transaction::{ServerKey, invite_server, server};

impl Known<'_> {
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
        let mut server_txs = self.call.local.server_txs.iter();
        let is_merged = server_txs
            .any(|server_tx| is_merged(server_tx, request) && !ims::spirals(server_tx, request))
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
        if let Some(answer) = unsupported_beside(request, of_registrar).filter(|_| !is_chained) {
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
    pub(crate) fn on_request(&mut self, request: &Request, source: Peer) {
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
        if self.call.local.absorb_repetition(&key, source, &self.env, &mut self.effects) {
            return;
        }
        // Whoever hangs up regards the call as over, whatever the answer (§15.1.1): a BYE is served
        // beyond the bound, once for each leg.
        let max = self.env.setting.limits.transactions_max;
        if request.method != Method::Bye && !self.call.local.make_room(max) {
            return self.refuse_for_now(request, source, StatusCode::SERVICE_UNAVAILABLE);
        }
        if subscription::takes(self, request, &key, source) {
            return;
        }
        let is_in_dialog = request.headers.to_tag().is_ok_and(|tag| tag.is_some());
        if !is_in_dialog && request.uri.is_sips() && !source.transport.is_secure() {
            self.refuse(request, source, sips::refusal(self.env.setting));
        } else if !is_in_dialog {
            self.on_request_that_begins(request, key, source);
        } else if proxy::within(self, request, source).is_none() {
            self.on_request_within(request, key, source);
        }
    }

    fn on_request_that_begins(&mut self, request: &Request, key: ServerKey, source: Peer) {
        if let Some(answer) = self.known().objection(request) {
            self.effects.note_refusal(request, Some(source), &answer, &self.env);
            return self.refuse(request, source, answer);
        }
        let setting = self.env.setting;
        let first = setting.takers(&request.method).next().map(|first| first.name.as_str());
        let application = if first.is_some() { NO_SERVLET } else { setting.servlet_for(request).0 };
        if register::is_for_it(application, request) {
            return register::on_register(self, request, key, source);
        }
        let Some(server_tx) = self.serve(request, key, source, None, application) else {
            return self.refuse(request, source, Answer::new(StatusCode::BAD_REQUEST));
        };
        match first {
            Some(_) => {
                self.news.push_back(News::Begins { server_tx, request: request.clone().into() })
            }
            None => self.ask_servlet(application, server_tx, request, self.aimed_at.clone()),
        }
    }
}

impl Local {
    /// A request that is served already gets what was answered last, if anything.
    fn absorb_repetition(
        &mut self,
        key: &ServerKey,
        source: Peer,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> bool {
        let (now, timers) = (env.now, &env.setting.timers);
        let mut server_txs = self.server_txs.iter_mut();
        let Some(server_tx) = server_txs.find(|server_tx| server_tx.key() == key) else {
            return false;
        };
        server_tx.repeated_by(source);
        let outcome = match &mut server_tx.machine {
            ServerMachine::Invite(machine) => {
                machine.step(now, invite_server::Input::Request, timers)
            }
            ServerMachine::Other(machine) => machine.step(now, server::Input::Request, timers),
        };
        effects.carry_out(&outcome);
        true
    }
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

//! Requests of applications outside a call: the subscriber (RFC 6665 §4.1), the sender of a REFER
//! (RFC 3515, 4488), the publisher (RFC 3903 §4), and requests that leave nothing behind.
//!
//! One request is on its way at a time. Deliberately absent: passwords other than those of trunks.

use std::collections::VecDeque;

use bytes::Bytes;
use interface::Why;
use servlet::Side;
use sip_message::{HeaderName, Headers, Method, NameAddr, Request, Response, StatusCode};
use vocab::{Instant, Peer};

use super::terms::{Parameters, bad, ends_subscription, refer_sub, seconds};
use super::{is_within, launch, note};
use crate::dialog::Dialog;
use crate::dialog::leg::{Leg, LegState};
use crate::io::valid::Callee;
use crate::message::answer::Answer;
use crate::message::fields::{CSEQ_MAX, from_tag, to_tag};
use crate::message::header_rules::Edit;
use crate::message::routing::{Outgoing, forward_routes, reply_peer, reversed_routes};
use crate::setting::{Env, NO_SERVLET};
use crate::state::client_transaction::Purpose;
use crate::state::news::{News, Notable};
use crate::state::subscription::Client;
use crate::stepper::Stepper;
use crate::transaction::ServerKey;

/// The interval that is asked for, unless the application gives an Expires header.
const USUAL_S: u32 = 3600;

/// What an application wants sent.
pub(crate) struct NewRequest {
    pub(crate) application: u16,
    pub(crate) method: String,
    pub(crate) callee: Callee,
    pub(crate) from: Bytes,
    pub(crate) content: (Headers, Bytes),
    pub(crate) edits: Vec<Edit>,
    pub(crate) forwards: u8,
}

/// Sends the first request, and returns its leg.
pub(crate) fn begin(step: &mut Stepper<'_>, order: NewRequest) -> u16 {
    let NewRequest { application, method, callee, from, content, edits, forwards } = order;
    let ((headers, body), crossing) = (content, &mut step.call.crossing);
    let (id, tag) = (crossing.fresh_ordinal(), crossing.fresh_ordinal());
    let mut dialog = Dialog::begin(tag, callee.outbound.target.as_bytes().clone());
    callee.way.lead(&mut dialog);
    let addresses = (from, NameAddr::new(callee.called).print());
    let leg = Leg::open(id, step.env.setting.here, Side::Uac, application, addresses);
    let event = headers.get(&HeaderName::Event).filter(|_| method != "REFER").cloned();
    let at = crossing.clients.len();
    crossing.clients.push(Client {
        leg: Leg { dialogs: vec![dialog], edits, ..leg },
        to: callee.way.to,
        method,
        headers: lines(&headers),
        body,
        forwards,
        event: event.unwrap_or(Bytes::from_static(b"refer")),
        asks_s: headers.expires().ok().flatten().unwrap_or(USUAL_S),
        until: step.env.now,
        again_at: None,
        notified_by: None,
        tag: Bytes::new(),
        given: 0,
        sent: 0,
        settled: 0,
        has_left: false,
        newer: Bytes::new(),
    });
    send(step, at);
    id
}

fn lines(headers: &Headers) -> Vec<(Bytes, Bytes)> {
    headers.iter().map(|(name, value)| (name.as_bytes().to_vec().into(), value.clone())).collect()
}

fn position(step: &Stepper<'_>, leg: u16) -> Option<usize> {
    step.call.crossing.clients.iter().position(|client| client.leg.id == leg)
}

/// Publishes another state. `None`: the leg is no publication.
pub(crate) fn modify(step: &mut Stepper<'_>, leg: u16, content: (Headers, Bytes)) -> Option<()> {
    let at = position(step, leg).filter(|at| step.call.crossing.clients[*at].publishes())?;
    let it = &mut step.call.crossing.clients[at];
    (it.headers, it.body, it.given) = (lines(&content.0), content.1, it.given + 1);
    send(step, at);
    Some(())
}

/// Unsubscribes, or removes the publication.
pub(crate) fn leave(step: &mut Stepper<'_>, leg: u16) {
    if let Some(at) = position(step, leg) {
        step.call.crossing.clients[at].asks_s = 0;
        send(step, at);
    }
}

impl Client {
    fn publishes(&self) -> bool {
        self.method == "PUBLISH"
    }

    fn subscribes(&self) -> bool {
        matches!(self.method.as_str(), "SUBSCRIBE" | "REFER")
    }

    /// The next request goes out halfway, so that there is time to try again.
    fn lasts(&mut self, granted_s: u32, now: Instant) {
        let lasts = seconds(granted_s.min(self.asks_s));
        if !lasts.is_zero() {
            (self.until, self.again_at) = (now + lasts, Some(now + lasts / 2));
        }
    }

    fn fill(&self, request: &mut Request) {
        let headers = &mut request.headers;
        headers.set(HeaderName::MaxForwards, self.forwards.to_string());
        let is_refresh = !self.tag.is_empty() && (self.given == self.settled || self.asks_s == 0);
        // The subscription of a REFER is refreshed by a SUBSCRIBE, which has nothing of the REFER.
        if !is_refresh && request.method.as_str() == self.method {
            for (name, value) in &self.headers {
                headers.push(HeaderName::parse(name), value.clone());
            }
            request.body = self.body.clone();
        }
        if matches!(request.method, Method::Subscribe | Method::Publish) {
            headers.set(HeaderName::Event, self.event.clone());
            headers.set(HeaderName::Expires, self.asks_s.to_string());
        } else if request.method == Method::Notify
            && !headers.contains(&HeaderName::SubscriptionState)
        {
            headers.push(HeaderName::SubscriptionState, "terminated");
        }
        if !self.tag.is_empty() {
            headers.set(HeaderName::SipIfMatch, self.tag.clone());
        }
    }

    fn confirm(&mut self, news: &mut VecDeque<News>) {
        let leg = &mut self.leg;
        let id = leg.id;
        if std::mem::replace(&mut leg.state, LegState::Confirmed) == LegState::Opening {
            note(id, Notable::Answered, news);
        }
    }
}

/// Sends the next request, unless one is on its way: its response brings the next one.
fn send(step: &mut Stepper<'_>, at: usize) {
    let branch = step.call.fresh_branch();
    let it = &mut step.call.crossing.clients[at];
    it.again_at = None;
    let mut client_txs =
        step.call.local.client_txs.iter().filter(|client_tx| client_tx.is_pending());
    if it.has_left
        || client_txs.any(|on| on.purpose == Purpose::Subscription && on.leg == it.leg.id)
    {
        return;
    }
    (it.sent, it.has_left) = (it.given, it.asks_s == 0);
    let answered_by = step.env.now + step.env.setting.timers.patience();
    it.until = if it.has_left { answered_by } else { it.until.max(answered_by) };
    let cseq = (it.leg.dialogs[0].local_cseq + 1).min(CSEQ_MAX);
    it.leg.dialogs[0].local_cseq = cseq;
    let (it, known) = (&step.call.crossing.clients[at], step.known());
    let (leg, dialog) = (&it.leg, &it.leg.dialogs[0]);
    let outgoing = match dialog.remote_tag {
        Some(_) => known.within_dialog(leg, dialog, Method::Subscribe, cseq, branch),
        None => known
            .along_dialog(leg, dialog, Method::parse(it.method.as_bytes()), cseq, branch)
            .map(|(request, _)| Outgoing { request, to: it.to.clone() }),
    };
    let Some(mut outgoing) = outgoing else {
        return forget(
            &mut step.call.crossing.clients,
            at,
            Notable::Ended(Why::Lost),
            &mut step.news,
        );
    };
    it.fill(&mut outgoing.request);
    step.launch(launch(leg, outgoing, branch));
}

fn forget(clients: &mut Vec<Client>, at: usize, what: Notable, news: &mut VecDeque<News>) {
    let leg = clients.remove(at).leg.id;
    note(leg, what, news);
}

pub(super) fn on_response(step: &mut Stepper<'_>, leg: u16, response: Option<&Response>) {
    let Some(at) = position(step, leg) else { return };
    let status = response.map_or(StatusCode::REQUEST_TIMEOUT, |response| response.status);
    let it = &mut step.call.crossing.clients[at];
    let least = response.filter(|_| status == StatusCode::INTERVAL_TOO_BRIEF && it.asks_s > 0);
    let least = least.and_then(|response| response.headers.min_expires().ok()?);
    it.asks_s = it.asks_s.max(least.unwrap_or_default());
    // RFC 3903 §5: after a 412 the whole state is published anew.
    let is_unknown =
        status == StatusCode::CONDITIONAL_REQUEST_FAILED && !std::mem::take(&mut it.tag).is_empty();
    if is_unknown && it.asks_s > 0 || least.is_some() && it.leg.dialogs[0].local_cseq == 1 {
        return send(step, at);
    }
    if std::mem::replace(&mut it.settled, it.sent) != it.sent {
        note(leg, Notable::Published(status.code()), &mut step.news);
    }
    let it = &mut step.call.crossing.clients[at];
    if let Some(response) = response.filter(|_| status.is_success()) {
        on_success(step, at, response);
    } else if it.leg.state == LegState::Opening {
        forget(
            &mut step.call.crossing.clients,
            at,
            Notable::Failed(Answer::new(status).into()),
            &mut step.news,
        );
    } else if ends_subscription(status) || it.asks_s == 0 {
        forget(&mut step.call.crossing.clients, at, Notable::Ended(Why::Lost), &mut step.news);
    } else if it.given != it.sent {
        send(step, at);
    } else {
        let half = it.until.since(step.env.now) / 2;
        it.again_at = (half >= step.env.setting.timers.patience()).then_some(step.env.now + half);
    }
}

fn on_success(step: &mut Stepper<'_>, at: usize, response: &Response) {
    step.call.crossing.clients[at].confirm(&mut step.news);
    let (it, headers) = (&mut step.call.crossing.clients[at], &response.headers);
    let goes_on = it.subscribes() && !Parameters::of(headers, &refer_sub()).is("false")
        || it.publishes() && !it.has_left;
    if !goes_on {
        return forget(
            &mut step.call.crossing.clients,
            at,
            Notable::Done(Why::Application),
            &mut step.news,
        );
    } else if it.publishes() {
        it.tag = headers.get(&HeaderName::SipETag).cloned().unwrap_or_default();
    } else if let Some(heard) = step.heard.filter(|_| it.leg.dialogs[0].remote_cseq.is_none()) {
        // This dialog serves for leaving early. The first NOTIFY makes the real one (§4.4.1).
        let (dialog, routes_max) = (&mut it.leg.dialogs[0], step.env.setting.limits.routes_max);
        dialog.remote_tag = to_tag(headers);
        dialog.routes = reversed_routes(headers, routes_max).unwrap_or_default();
        dialog.hear(step.env.setting, heard, Some(headers));
        it.notified_by.get_or_insert(step.env.now + step.env.setting.timers.patience());
    }
    let granted_s = headers.expires().ok().flatten();
    if granted_s.is_some() || it.again_at.is_none() {
        it.lasts(granted_s.unwrap_or(it.asks_s), step.env.now);
    }
    if it.asks_s == 0 || it.given != it.sent {
        send(step, at);
    }
}

/// `None`: the request is no NOTIFY of a subscription of ours.
pub(super) fn on_request(
    step: &mut Stepper<'_>,
    request: &Request,
    key: &ServerKey,
    source: Peer,
) -> Option<()> {
    let headers = &request.headers;
    let at = step.call.crossing.clients.iter().position(|it| {
        request.method == Method::Notify
            && it.subscribes()
            && is_within(step.known(), &it.leg, request)
            && Parameters::of(headers, &HeaderName::Event).is(Parameters::new(&it.event).word())
    })?;
    let (now, it) = (step.env.now, &mut step.call.crossing.clients[at]);
    let (leg, dialog, cseq) = (it.leg.id, &mut it.leg.dialogs[0], headers.cseq().ok()?.number);
    let state = Parameters::of(headers, &HeaderName::SubscriptionState);
    // An equal number is a repetition that outlived its transaction, perhaps at another site.
    let answer = match dialog.remote_cseq {
        _ if state.word().is_empty() => Some(*bad("Missing Subscription-State")),
        Some(last) if last > cseq => Some(Answer::new(StatusCode::SERVER_INTERNAL_ERROR)),
        Some(last) if last == cseq => Some(Answer::new(StatusCode::OK)),
        Some(_) | None => None,
    };
    if let Some(answer) = answer {
        step.refuse(request, source, answer);
        return Some(());
    }
    if dialog.remote_cseq.is_none() {
        dialog.routes = forward_routes(headers, step.env.setting.limits.routes_max)?;
    }
    (dialog.remote_tag, dialog.remote_cseq) = (from_tag(headers), Some(cseq));
    dialog.hear(step.env.setting, reply_peer(request, source), Some(headers));
    it.notified_by = None;
    if let Ok(left_s) = state.get("expires").parse() {
        // A NOTIFY may bring the refresh forward. A stream of them must not put it off.
        let planned = it.again_at;
        it.lasts(left_s, now);
        it.again_at = it.again_at.into_iter().chain(planned).min();
    }
    step.call.crossing.clients[at].confirm(&mut step.news);
    let server_tx = step.serve(request, key.clone(), source, None, NO_SERVLET)?;
    note(leg, Notable::Notified { server_tx, request: request.clone().into() }, &mut step.news);
    if state.is("terminated") {
        forget(&mut step.call.crossing.clients, at, Notable::Ended(Why::HungUp), &mut step.news);
    }
    Some(())
}

pub(super) fn fire(step: &mut Stepper<'_>) {
    for at in (0..step.call.crossing.clients.len()).rev() {
        let (now, it) = (step.env.now, &step.call.crossing.clients[at]);
        if it.notified_by.is_some_and(|by| by <= now) {
            forget(&mut step.call.crossing.clients, at, Notable::Ended(Why::Lost), &mut step.news);
        } else if it.again_at.is_some_and(|again| again <= now) {
            send(step, at);
        } else if it.until <= now {
            forget(
                &mut step.call.crossing.clients,
                at,
                Notable::Ended(Why::Expired),
                &mut step.news,
            );
        }
    }
}

/// A refresh brings the state that the old home may have been told last.
pub(super) fn take_over(
    clients: &mut Vec<Client>,
    has_transactions: bool,
    env: &Env<'_>,
    news: &mut VecDeque<News>,
) {
    let spread = env.setting.limits.activation_spread;
    let soon = env.now + spread * u32::from(env.key.0[15]) / 256;
    for at in (0..clients.len()).rev() {
        let it = &mut clients[at];
        if has_transactions && it.leg.state == LegState::Opening {
            continue;
        }
        (it.again_at, it.until, it.notified_by) = (Some(soon), it.until.max(soon), None);
        if it.leg.state == LegState::Opening {
            forget(clients, at, Notable::Ended(Why::Lost), news);
        }
    }
}

//! Which responses a proxy forwards, and what it learns of the dialog from them (RFC 3261 §16.7).

use std::time::Duration;

use servlet::EndReason;
use sip_message::{HeaderName, Message, Method, NameAddr, Response, StatusCode};

use super::{SILENCE_MAX, cancel, end, named_by, record_route, way_to};
use crate::bye::is_challenge;
use crate::call::to_tag;
use crate::crossing::Dialog;
use crate::ending::answered_elsewhere;
use crate::headers;
use crate::local::{Cancel, Purpose};
use crate::response::rank;
use crate::step::{Stepper, kept_message, kept_request};
use crate::transaction::Packet;

/// A response on the branch `index` of the request `serving`.
pub(crate) fn on_response(step: &mut Stepper<'_>, index: usize, serving: u16, response: &Response) {
    let mut response = response.clone();
    response.headers.pop_via();
    restore_route(step, &mut response);
    let asking = &mut step.call.local.askings[index];
    if response.status.is_provisional() {
        // RFC 4320 §4.1 allows only an INVITE other provisional responses than 100.
        if response.status == StatusCode::TRYING || !asking.is_invite() {
            return;
        }
        if asking.cancel == Cancel::No {
            asking.give_up_at = Some(step.now + step.setting.timers.ring_max);
        }
    }
    // Some phones answer a cancelled INVITE with the one Via of its CANCEL.
    let is_lost = !response.headers.contains(&HeaderName::Via);
    if is_lost && let Some(own) = own(step, serving, response.status) {
        own.headers
            .get_all(&HeaderName::Via)
            .for_each(|via| response.headers.push(HeaderName::Via, via.clone()));
    }
    take(step, index, serving, response);
}

/// §16.7 step 8: our Record-Route names the callee's listener, which need not be the caller's.
fn restore_route(step: &Stepper<'_>, response: &mut Response) {
    if step.heard.is_none_or(|heard| !heard.transport.is_stream()) {
        return;
    }
    let routes: Vec<_> = response.headers.values(&HeaderName::RecordRoute).collect();
    response.headers.remove(&HeaderName::RecordRoute);
    for route in routes {
        let ours = NameAddr::parse(&route).ok().filter(|it| named_by(step, &it.uri).is_some());
        let token = ours.as_ref().and_then(|it| str::from_utf8(it.uri.user()?).ok());
        let restored = token.map_or(route, |token| record_route(token, step.setting).into());
        response.headers.push(HeaderName::RecordRoute, restored);
    }
}

/// A 2xx of a proxied dialog whose transactions stayed at another site: its ACK is still missing.
pub(crate) fn on_stray_2xx(step: &mut Stepper<'_>, response: &Response) -> Option<()> {
    let mut all = step.call.crossing.proxied.iter_mut();
    let (sender, ..) = all.find_map(|proxied| proxied.sides(&response.headers))?;
    let (to, mut response) = (way_to(sender)?, response.clone());
    response.headers.pop_via();
    restore_route(step, &mut response);
    step.send(Packet { to, bytes: response.print() });
    Some(())
}

/// A 2xx on a branch that was given up is ended by the proxy itself, so the part of its route set
/// from our own entry on is left out.
pub(crate) fn as_our_own(step: &Stepper<'_>, response: &Response) -> Response {
    let routes = response.headers.record_route().unwrap_or_default();
    let is_ours = |route: &NameAddr| {
        route.uri.user().is_some_and(|it| step.setting.secret.read(it).is_some())
    };
    let mut response = response.clone();
    response.headers.remove(&HeaderName::RecordRoute);
    for route in routes.iter().take_while(|route| !is_ours(route)) {
        response.headers.push(HeaderName::RecordRoute, route.print());
    }
    response
}

/// A branch had no final response: that counts as a 408 (§16.8).
pub(crate) fn on_timeout(step: &mut Stepper<'_>, index: usize, serving: u16) {
    if let Some(timeout) = own(step, serving, StatusCode::REQUEST_TIMEOUT) {
        return take(step, index, serving, timeout);
    }
    super::end_all(step, EndReason::Lost, |proxied| proxied.serving == Some(serving));
}

fn own(step: &Stepper<'_>, serving: u16, status: StatusCode) -> Option<Response> {
    let served = step.call.local.serving(serving)?;
    let mut response = Response::to_request(&kept_request(served.request.as_ref()?)?, status);
    if served.is_initial {
        let to = response.headers.to().ok()?.with_tag(&step.known().tag(served.site, served.tag));
        response.headers.set(HeaderName::To, to.print());
    }
    Some(response)
}

fn take(step: &mut Stepper<'_>, index: usize, serving: u16, mut response: Response) {
    let asking = &mut step.call.local.askings[index];
    let is_new_answer = response.status.is_success() && !asking.is_acknowledged;
    // The ACK of a 2xx is the business of the phones.
    asking.is_acknowledged |= is_new_answer;
    if asking.is_in_dialog {
        note_within(step, &mut response);
        return forward(step, serving, &response);
    }
    let waiting = step.call.crossing.proxied.iter().position(|it| it.serving == Some(serving));
    if response.status.code() >= 300 {
        return waiting.into_iter().for_each(|at| on_failure(step, at, serving, response.clone()));
    }
    if let Some(at) = waiting {
        let proxied = &mut step.call.crossing.proxied[at];
        headers::apply(&proxied.to_caller, &mut response.headers);
        if response.status.is_success() {
            (proxied.serving, proxied.best) = Default::default();
            proxied.callees.clear();
            proxied.until = step.now + lifetime(&response);
            if let Some(account) = &mut proxied.account {
                let sent = kept_request(&step.call.local.askings[index].request().bytes);
                account.answered_at = Some(step.now);
                account.reached = sent.map(|sent| sent.uri.as_bytes().clone()).unwrap_or_default();
            }
        }
    }
    let stays = (waiting.is_some() || response.status.is_success())
        && note_callee(step, index, &response).is_some();
    forward(step, serving, &response);
    if is_new_answer {
        cancel(step, serving, Some(&answered_elsewhere()));
        if let Some(at) = waiting.filter(|_| !stays) {
            end(step, at, EndReason::Ended, "unseen");
        }
    }
}

fn forward(step: &mut Stepper<'_>, serving: u16, response: &Response) {
    step.respond_with(serving, response);
    if let Some(served) = step.call.local.serving_mut(serving) {
        served.unacknowledged = None;
    }
}

fn on_failure(step: &mut Stepper<'_>, at: usize, serving: u16, mut response: Response) {
    if response.status.class() == 6 {
        cancel(step, serving, None);
    }
    let proxied = &mut step.call.crossing.proxied[at];
    if let Some(Message::Response(mut other)) = kept_message(&proxied.best) {
        if rank(other.status.code()) <= rank(response.status.code()) {
            std::mem::swap(&mut other, &mut response);
        }
        // Step 7: the caller gets the challenges of all branches.
        let names = [HeaderName::WwwAuthenticate, HeaderName::ProxyAuthenticate];
        for (name, value) in other.headers.iter().filter(|(name, _)| names.contains(name)) {
            if is_challenge(response.status) {
                response.headers.push(name.clone(), value.clone());
            }
        }
    }
    let mut askings = step.call.local.askings.iter();
    if askings.any(|asking| asking.purpose == Purpose::Proxy { serving } && asking.is_pending()) {
        proxied.best = response.print();
        return;
    }
    headers::apply(&proxied.to_caller, &mut response.headers);
    // Step 6: a 503 would tell the caller that this proxy serves nobody.
    if response.status == StatusCode::SERVICE_UNAVAILABLE {
        response = own(step, serving, StatusCode::SERVER_INTERNAL_ERROR).unwrap_or(response);
    }
    forward(step, serving, &response);
    match response.status {
        StatusCode::REQUEST_TERMINATED => end(step, at, EndReason::Cancelled, "caller"),
        StatusCode::REQUEST_TIMEOUT => end(step, at, EndReason::Failed(response.status), "rehome"),
        status => end(step, at, EndReason::Failed(status), "callee"),
    }
}

/// Notes the way to a callee whose response has our Record-Route.
fn note_callee(step: &mut Stepper<'_>, asking: usize, response: &Response) -> Option<()> {
    let routes = response.headers.record_route().ok()?;
    let mut numbered = routes.iter().enumerate().take(step.setting.limits.routes_max);
    let (ours, at) =
        numbered.find_map(|(index, route)| Some((index, named_by(step, &route.uri)?)))?;
    let (heard, called) = (step.heard?, response.headers.to().ok()?.uri);
    let way_back = step.call.local.askings[asking].way_back.as_ref();
    let way_back = way_back.filter(|way| way.line.peer.connection().is_some());
    let mut callee = Dialog {
        remote_tag: to_tag(&response.headers),
        routes: routes[..ours].iter().rev().map(NameAddr::print).collect(),
        at: Some(heard.addr),
        line: way_back.map(|way| Box::new(way.line.clone())),
        ..Dialog::begin(0, called.as_bytes().clone())
    };
    callee.hear(step.setting, heard, Some(&response.headers));
    let callees = &mut step.call.crossing.proxied[at].callees;
    let is_new = callees.iter().all(|other| other.remote_tag != callee.remote_tag);
    if is_new && callees.len() < step.setting.limits.forks_max {
        callees.push(callee);
    }
    Some(())
}

/// A response within a dialog refreshes it, or ends it.
fn note_within(step: &mut Stepper<'_>, response: &mut Response) -> Option<()> {
    let (status, method) = (response.status, response.headers.cseq().ok()?.method);
    let all = &mut step.call.crossing.proxied;
    let at = all.iter_mut().position(|proxied| proxied.sides(&response.headers).is_some())?;
    let proxied = &mut all[at];
    let (sender, receiver, by_caller) = proxied.sides(&response.headers)?;
    let callee = if by_caller { receiver.remote_tag.clone() } else { sender.remote_tag.clone() };
    if status.is_success() && matches!(method, Method::Invite | Method::Update) {
        receiver.hear(step.setting, step.heard?, Some(&response.headers));
        proxied.until = step.now + lifetime(response);
    }
    let edits = if by_caller { &proxied.to_caller } else { &proxied.to_callees };
    headers::apply(edits, &mut response.headers);
    // A BYE that the other phone refuses ends nothing, or a caller could stop the accounting with
    // it.
    let is_unknown = status == StatusCode::CALL_DOES_NOT_EXIST;
    let is_bye = method == Method::Bye
        && (status.is_success() || is_unknown || status == StatusCode::REQUEST_TIMEOUT);
    if is_bye || is_unknown && by_caller && method == Method::Invite {
        proxied.callees.retain(|other| other.remote_tag != callee);
        if proxied.callees.is_empty() && proxied.serving.is_none() {
            match is_bye {
                true => end(step, at, EndReason::Bye, if by_caller { "caller" } else { "callee" }),
                false => end(step, at, EndReason::Lost, "rehome"),
            }
        }
    }
    Some(())
}

/// How long a call is remembered after this 2xx (RFC 4028 §8.2).
fn lifetime(response: &Response) -> Duration {
    let expires = response.headers.session_expires().ok().flatten();
    let agreed = expires.map(|expires| Duration::from_secs(expires.seconds.into()));
    agreed.map_or(SILENCE_MAX, |agreed| agreed.clamp(Duration::from_secs(90), SILENCE_MAX))
}

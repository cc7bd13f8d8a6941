//! Which responses a proxy forwards, and what it learns of the dialog from them (RFC 3261 §16.7).

use std::time::Duration;

use servlet::EndReason;
use sip_message::{HeaderName, Message, Method, NameAddr, Response, StatusCode};
use vocab::Peer;

use super::{SILENCE_MAX, cancel, end, named_by, record_route, way_to};
use crate::dialog::Dialog;
use crate::io::cdr::Cdr;
use crate::io::outbox::Outbox;
use crate::message::answer::rank;
use crate::message::fields::{is_challenge, kept_message, kept_request, to_tag};
use crate::message::header_rules;
use crate::setting::Env;
use crate::state::client_transaction::{Cancel, Purpose};
use crate::state::crossing::Crossing;
use crate::state::local::Local;
use crate::stepper::Stepper;
use crate::transaction::Packet;
use crate::ua::invite::answered_elsewhere;

/// A response on the branch `index` of the request `server_tx`.
pub(crate) fn on_response(
    step: &mut Stepper<'_>,
    index: usize,
    server_tx: u16,
    response: &Response,
) {
    let mut response = response.clone();
    response.headers.pop_via();
    restore_route(&step.call.crossing, &mut response, step.heard, &step.env);
    let client_tx = &mut step.call.local.client_txs[index];
    if response.status.is_provisional() {
        // RFC 4320 §4.1 allows only an INVITE other provisional responses than 100.
        if response.status == StatusCode::TRYING || !client_tx.is_invite() {
            return;
        }
        if client_tx.cancel == Cancel::No {
            client_tx.give_up_at = Some(step.env.now + step.env.setting.timers.ring_max);
        }
    }
    // Some phones answer a cancelled INVITE with the one Via of its CANCEL.
    let is_lost = !response.headers.contains(&HeaderName::Via);
    if is_lost && let Some(own) = own(step, server_tx, response.status) {
        own.headers
            .get_all(&HeaderName::Via)
            .for_each(|via| response.headers.push(HeaderName::Via, via.clone()));
    }
    take(step, index, server_tx, response);
}

/// §16.7 step 8: our Record-Route names the callee's listener, which need not be the caller's.
fn restore_route(crossing: &Crossing, response: &mut Response, heard: Option<Peer>, env: &Env<'_>) {
    if heard.is_none_or(|heard| !heard.transport.is_stream()) {
        return;
    }
    let routes: Vec<_> = response.headers.values(&HeaderName::RecordRoute).collect();
    response.headers.remove(&HeaderName::RecordRoute);
    for route in routes {
        let ours =
            NameAddr::parse(&route).ok().filter(|it| named_by(crossing, &it.uri, env).is_some());
        let token = ours.as_ref().and_then(|it| str::from_utf8(it.uri.user()?).ok());
        let restored = token.map_or(route, |token| record_route(token, env.setting).into());
        response.headers.push(HeaderName::RecordRoute, restored);
    }
}

/// A 2xx of a proxied dialog whose transactions stayed at another site: its ACK is still missing.
pub(crate) fn on_stray_2xx(
    crossing: &mut Crossing,
    response: &Response,
    heard: Option<Peer>,
    env: &Env<'_>,
    effects: &mut Outbox,
) -> Option<()> {
    let mut all = crossing.proxied.iter_mut();
    let (sender, ..) = all.find_map(|proxied| proxied.sides(&response.headers))?;
    let (to, mut response) = (way_to(sender)?, response.clone());
    response.headers.pop_via();
    restore_route(crossing, &mut response, heard, env);
    effects.send(Packet { to, bytes: response.print() });
    Some(())
}

/// A 2xx on a branch that was given up is ended by the proxy itself, so the part of its route set
/// from our own entry on is left out.
pub(crate) fn as_our_own(step: &Stepper<'_>, response: &Response) -> Response {
    let routes = response.headers.record_route().unwrap_or_default();
    let is_ours = |route: &NameAddr| {
        route.uri.user().is_some_and(|it| step.env.setting.secret.read(it).is_some())
    };
    let mut response = response.clone();
    response.headers.remove(&HeaderName::RecordRoute);
    for route in routes.iter().take_while(|route| !is_ours(route)) {
        response.headers.push(HeaderName::RecordRoute, route.print());
    }
    response
}

/// A branch had no final response: that counts as a 408 (§16.8).
pub(crate) fn on_timeout(step: &mut Stepper<'_>, index: usize, server_tx: u16) {
    if let Some(timeout) = own(step, server_tx, StatusCode::REQUEST_TIMEOUT) {
        return take(step, index, server_tx, timeout);
    }
    super::end_all(
        &mut step.call.crossing,
        &mut step.accounts,
        EndReason::Lost,
        |proxied| proxied.server_tx == Some(server_tx),
        &step.env,
    );
}

fn own(step: &Stepper<'_>, server_tx: u16, status: StatusCode) -> Option<Response> {
    let served = step.call.local.server_tx(server_tx)?;
    let mut response = Response::to_request(&kept_request(served.request.as_ref()?)?, status);
    if served.is_initial {
        let to = response.headers.to().ok()?.with_tag(&step.known().tag(served.site, served.tag));
        response.headers.set(HeaderName::To, to.print());
    }
    Some(response)
}

fn take(step: &mut Stepper<'_>, index: usize, server_tx: u16, mut response: Response) {
    let client_tx = &mut step.call.local.client_txs[index];
    let is_new_answer = response.status.is_success() && !client_tx.is_acknowledged;
    // The ACK of a 2xx is the business of the phones.
    client_tx.is_acknowledged |= is_new_answer;
    if client_tx.is_in_dialog {
        note_within(
            &mut step.call.crossing,
            &mut step.accounts,
            &mut response,
            step.heard,
            &step.env,
        );
        return forward(step, server_tx, &response);
    }
    let waiting = step.call.crossing.proxied.iter().position(|it| it.server_tx == Some(server_tx));
    if let Some(at) = waiting {
        let fork = step.call.local.client_txs[index].fork;
        step.call.crossing.note_branch_response(at, fork, &response, &step.env);
    }
    if response.status.code() >= 300 {
        return waiting
            .into_iter()
            .for_each(|at| on_failure(step, at, server_tx, response.clone()));
    }
    if let Some(at) = waiting {
        super::events::responded(&mut step.call.crossing, at, response.status, &step.env);
        let proxied = &mut step.call.crossing.proxied[at];
        header_rules::apply(&proxied.to_caller, &mut response.headers);
        if response.status.is_success() {
            (proxied.server_tx, proxied.best) = Default::default();
            proxied.callees.clear();
            proxied.until = step.env.now + lifetime(&response);
            if let Some(account) = &mut proxied.account {
                let sent = kept_request(&step.call.local.client_txs[index].request().bytes);
                account.answered_at = Some(step.env.now);
                account.reached = sent.map(|sent| sent.uri.as_bytes().clone()).unwrap_or_default();
            }
        }
    }
    let stays = (waiting.is_some() || response.status.is_success())
        && note_callee(
            &mut step.call.crossing,
            &step.call.local,
            index,
            &response,
            step.heard,
            &step.env,
        )
        .is_some();
    forward(step, server_tx, &response);
    if is_new_answer {
        cancel(step, server_tx, Some(&answered_elsewhere()));
        if let Some(at) = waiting.filter(|_| !stays) {
            end(
                &mut step.call.crossing,
                &mut step.accounts,
                at,
                EndReason::Ended,
                "unseen",
                &step.env,
            );
        }
    }
}

fn forward(step: &mut Stepper<'_>, server_tx: u16, response: &Response) {
    step.respond_with(server_tx, response);
    if let Some(served) = step.call.local.server_tx_mut(server_tx) {
        served.unacknowledged = None;
    }
}

fn on_failure(step: &mut Stepper<'_>, at: usize, server_tx: u16, mut response: Response) {
    if response.status.class() == 6 {
        cancel(step, server_tx, None);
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
    let mut client_txs = step.call.local.client_txs.iter();
    if client_txs.any(|client_tx| {
        client_tx.purpose == Purpose::Proxy { server_tx } && client_tx.is_pending()
    }) {
        proxied.best = response.print();
        return;
    }
    header_rules::apply(&proxied.to_caller, &mut response.headers);
    // Step 6: a 503 would tell the caller that this proxy serves nobody.
    if response.status == StatusCode::SERVICE_UNAVAILABLE {
        response = own(step, server_tx, StatusCode::SERVER_INTERNAL_ERROR).unwrap_or(response);
    }
    forward(step, server_tx, &response);
    match response.status {
        StatusCode::REQUEST_TERMINATED => end(
            &mut step.call.crossing,
            &mut step.accounts,
            at,
            EndReason::Cancelled,
            "caller",
            &step.env,
        ),
        StatusCode::REQUEST_TIMEOUT => end(
            &mut step.call.crossing,
            &mut step.accounts,
            at,
            EndReason::Failed(response.status),
            "rehome",
            &step.env,
        ),
        status => end(
            &mut step.call.crossing,
            &mut step.accounts,
            at,
            EndReason::Failed(status),
            "callee",
            &step.env,
        ),
    }
}

/// Notes the way to a callee whose response has our Record-Route.
fn note_callee(
    crossing: &mut Crossing,
    local: &Local,
    client_tx: usize,
    response: &Response,
    heard: Option<Peer>,
    env: &Env<'_>,
) -> Option<()> {
    let routes = response.headers.record_route().ok()?;
    let mut numbered = routes.iter().enumerate().take(env.setting.limits.routes_max);
    let (ours, at) =
        numbered.find_map(|(index, route)| Some((index, named_by(crossing, &route.uri, env)?)))?;
    let (heard, called) = (heard?, response.headers.to().ok()?.uri);
    let flow_recovery = local.client_txs[client_tx].flow_recovery.as_ref();
    let flow_recovery = flow_recovery.filter(|way| way.peer_flow.peer.connection().is_some());
    let mut callee = Dialog {
        remote_tag: to_tag(&response.headers),
        routes: routes[..ours].iter().rev().map(NameAddr::print).collect(),
        at: Some(heard.addr),
        peer_flow: flow_recovery.map(|way| Box::new(way.peer_flow.clone())),
        ..Dialog::begin(0, called.as_bytes().clone())
    };
    callee.hear(env.setting, heard, Some(&response.headers));
    let callees = &mut crossing.proxied[at].callees;
    let is_new = callees.iter().all(|other| other.remote_tag != callee.remote_tag);
    if is_new && callees.len() < env.setting.limits.forks_max {
        callees.push(callee);
    }
    Some(())
}

/// A response within a dialog refreshes it, or ends it.
fn note_within(
    crossing: &mut Crossing,
    accounts: &mut Vec<Cdr>,
    response: &mut Response,
    heard: Option<Peer>,
    env: &Env<'_>,
) -> Option<()> {
    let (status, method) = (response.status, response.headers.cseq().ok()?.method);
    let all = &mut crossing.proxied;
    let at = all.iter_mut().position(|proxied| proxied.sides(&response.headers).is_some())?;
    let proxied = &mut all[at];
    let (sender, receiver, by_caller) = proxied.sides(&response.headers)?;
    let callee = if by_caller { receiver.remote_tag.clone() } else { sender.remote_tag.clone() };
    if status.is_success() && matches!(method, Method::Invite | Method::Update) {
        receiver.hear(env.setting, heard?, Some(&response.headers));
        proxied.until = env.now + lifetime(response);
    }
    let edits = if by_caller { &proxied.to_caller } else { &proxied.to_callees };
    header_rules::apply(edits, &mut response.headers);
    // A BYE that the other phone refuses ends nothing, or a caller could stop the accounting with
    // it.
    let is_unknown = status == StatusCode::CALL_DOES_NOT_EXIST;
    let is_bye = method == Method::Bye
        && (status.is_success() || is_unknown || status == StatusCode::REQUEST_TIMEOUT);
    if is_bye || is_unknown && by_caller && method == Method::Invite {
        proxied.callees.retain(|other| other.remote_tag != callee);
        if proxied.callees.is_empty() && proxied.server_tx.is_none() {
            match is_bye {
                true => end(
                    crossing,
                    accounts,
                    at,
                    EndReason::Bye,
                    if by_caller { "caller" } else { "callee" },
                    env,
                ),
                false => end(crossing, accounts, at, EndReason::Lost, "rehome", env),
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

//! A stateful proxy that forks and can stay in the path (RFC 3261 §16, RFC 5393, RFC 6026).
//!
//! This file forwards requests; `responses` chooses what goes back. A request that loops comes back
//! to the record that still serves it, and gets 482 there as a merged one; one that spirals to
//! another user has a record of its own (`query::forked_invite`). Requests within a dialog go to
//! the peers that were heard when it began, not wherever their headers say: the proxy is no open
//! relay.
//!
//! Deliberately absent: recursion on 3xx, and dialogs that are no calls.

mod events;
pub(crate) mod hang_up;
mod journal;
pub(crate) mod responses;

use std::time::Duration;

use bytes::Bytes;
use servlet::EndReason;
use sip_message::{HeaderName, Method, NameAddr, Request, StatusCode, Uri};
use vocab::{Peer, TokenKind};

use crate::dialog::Dialog;
use crate::dialog::duration::duration_max_s;
use crate::io::cdr::Cdr;
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::fields::remaining_forwards;
use crate::message::header_rules::{self, Edit};
use crate::message::routing::{Outgoing, TargetRoute, hop, reply_peer};
use crate::outgoing::compose::aside;
use crate::outgoing::{self, Launch};
use crate::setting::{Env, PROXY, Setting};
use crate::state::client_transaction::Purpose;
use crate::state::crossing::Crossing;
use crate::state::flow_recovery::FlowRecovery;
use crate::state::proxy::Proxied;
use crate::state::server_transaction::ServerMachine;
use crate::stepper::Stepper;
use crate::transaction::{ServerKey, invite_server};

/// RFC 5393 §5.3.3: "a proxy MUST add [Max-Breadth] with a value that is RECOMMENDED to be 60".
const BREADTH_MAX: usize = 60;
/// A call without a session timer is forgotten after this long without an INVITE or UPDATE.
const SILENCE_MAX: Duration = Duration::from_secs(12 * 3_600);

/// What an application wants forwarded.
pub(crate) struct Forwarding {
    pub(crate) application: String,
    pub(crate) targets: Vec<(Uri, TargetRoute)>,
    pub(crate) edits: Vec<Edit>,
    pub(crate) stay: bool,
}

/// Forwards a first request to all targets (§16.6). Returns its [`Proxied::route`].
pub(crate) fn begin(
    step: &mut Stepper<'_>,
    server_tx: u16,
    request: &Request,
    order: Forwarding,
) -> Option<u16> {
    let Forwarding { application, targets, edits, stay } = order;
    let mut copy = match forwarded(request, targets.len()) {
        Ok(copy) => copy,
        Err(refusal) => {
            step.respond(server_tx, *refusal);
            return None;
        }
    };
    let next_route = step.known().next_route(server_tx, request);
    copy.headers.remove(&HeaderName::Route);
    for route in step.known().remaining_routes(server_tx, request) {
        copy.headers.push(HeaderName::Route, route);
    }
    let served = step.call.local.server_tx_mut(server_tx)?;
    let stay = stay || must_stay([request, &copy], served.peer(), &targets);
    served.application = PROXY;
    // §16.2: a proxy generates no provisional response but 100.
    served.ringback_at = None;
    // The dialog is between the phones, so the caller has no leg with us.
    let leg = served.leg.take().and_then(|leg| step.call.crossing.leg(leg)).cloned();
    let route = leg.as_ref().filter(|_| stay).map(|leg| leg.id);
    if let Some(ordinal) = route {
        let setting = step.env.setting;
        let token = step.call.mint(TokenKind::Route, setting.here, ordinal, &setting.secret);
        copy.headers.push_front(HeaderName::RecordRoute, record_route(&token, setting));
    }
    step.call.crossing.legs.retain(|other| leg.as_ref().is_none_or(|leg| leg.id != other.id));
    let account =
        leg.as_ref().map(|leg| Cdr { ended_ms: 0, ..Cdr::of(step, leg, EndReason::Lost) });
    step.call.crossing.proxied.push(Proxied {
        application,
        route,
        server_tx: Some(server_tx),
        best: Bytes::new(),
        caller: leg.as_ref().and_then(|leg| leg.dialogs.first().cloned()),
        callees: Vec::new(),
        to_caller: leg.map(|leg| leg.edits).unwrap_or_default(),
        to_callees: edits,
        duration_max_s: account
            .as_ref()
            .map_or(0, |it| duration_max_s(step.env.setting, &it.identity)),
        account,
        until: step.env.now + SILENCE_MAX,
        has_rung: false,
        newer: Bytes::new(),
    });
    for (fork, (uri, way)) in (0..).zip(targets) {
        let mut request = Request { uri, ..copy.clone() };
        if way.is_the_only() {
            request.headers.remove(&HeaderName::Route);
            way.path.iter().for_each(|hop| request.headers.push(HeaderName::Route, hop.clone()));
        }
        let to = next_route.clone().filter(|_| !way.is_the_only()).unwrap_or(way.to);
        launch(step, server_tx, Some(fork), request, to);
        if let Some(client_tx) = step.call.local.client_txs.last_mut() {
            step.call.crossing.note_branch(client_tx, &step.env);
            client_tx.flow_recovery = way
                .peer_flow
                .map(|peer_flow| FlowRecovery::on(*peer_flow, step.env.now, step.env.setting));
        }
    }
    route
}

/// A user's phone, and one on a connection, behind NAT or with us as its outbound proxy, sends all
/// its requests here, or can be reached in no other way.
fn must_stay(
    [request, copy]: [&Request; 2],
    from: Option<Peer>,
    to: &[(Uri, TargetRoute)],
) -> bool {
    let has_route = |it: &Request| it.headers.contains(&HeaderName::Route);
    from.is_some_and(|peer| peer.transport.is_stream())
        || interface::identity::Identity::of(&request.headers).is_some_and(|it| it.user.is_some())
        || has_route(request) && !has_route(copy)
        || to.iter().any(|(_, way)| way.is_behind_nat || way.peer_flow.is_some())
}

/// Our Record-Route as it is for UDP. An edge writes it anew for a connection.
fn record_route(token: &str, setting: &Setting) -> String {
    let uri = Uri::sip(Some(token), setting.edge.host.clone(), Some(setting.edge.port));
    format!("<{uri};lr>")
}

/// The copy that each of `branches` gets, or why the request goes nowhere (§16.3).
fn forwarded(request: &Request, branches: usize) -> Result<Request, Box<Answer>> {
    let forwards = remaining_forwards(request).ok_or(Answer::new(StatusCode::TOO_MANY_HOPS))?;
    let required = request.headers.option_tags(&HeaderName::ProxyRequire);
    if !required.is_empty() && request.method != Method::Ack {
        let mut refusal = Answer::new(StatusCode::BAD_EXTENSION);
        refusal.headers.push(HeaderName::Unsupported, required.join(&b", "[..]));
        return Err(refusal.into());
    }
    let name = HeaderName::parse(b"Max-Breadth");
    let given = request.headers.get(&name).and_then(|it| str::from_utf8(it).ok()?.parse().ok());
    let breadth = given.unwrap_or(BREADTH_MAX).min(BREADTH_MAX) / branches.max(1);
    if breadth == 0 {
        let status = StatusCode::new(440).expect("it has three digits");
        return Err(
            Answer { reason: Some("Max-Breadth Exceeded".into()), ..Answer::new(status) }.into()
        );
    }
    let mut copy = request.clone();
    copy.headers.remove(&interface::identity::HEADER);
    copy.headers.set(HeaderName::MaxForwards, forwards.to_string());
    copy.headers.set(name, breadth.to_string());
    Ok(copy)
}

/// `fork` numbers the targets of a first request.
fn launch(
    step: &mut Stepper<'_>,
    server_tx: u16,
    fork: Option<u16>,
    mut request: Request,
    to: Destination,
) {
    let branch = step.call.fresh_branch();
    request.headers.push_front(HeaderName::Via, step.known().via(branch));
    let cseq = request.headers.cseq().map_or(0, |cseq| cseq.number);
    let (outgoing, purpose) = (Outgoing { request, to }, Purpose::Proxy { server_tx });
    let (is_in_dialog, fork) = (fork.is_none(), fork.unwrap_or(0));
    step.launch(Launch { outgoing, branch, cseq, leg: 0, fork, purpose, is_in_dialog });
}

/// The proxied call whose Record-Route has this URI.
fn named_by(crossing: &Crossing, uri: &Uri, env: &Env<'_>) -> Option<usize> {
    let token = env.setting.secret.read(uri.user()?)?;
    let is_ours = (token.kind, token.key, token.salt) == (TokenKind::Route, env.key, crossing.salt);
    crossing.proxied.iter().position(|proxied| is_ours && proxied.route == Some(token.ordinal))
}

/// Forwards a request within a proxied dialog (§16.4, §16.12). `None`: it belongs to none.
pub(crate) fn within(step: &mut Stepper<'_>, request: &Request, source: Peer) -> Option<()> {
    if step.call.crossing.proxied.is_empty() || acknowledges_failure(step, request) {
        return None;
    }
    let (mut uri, mut routes) = (request.uri.clone(), request.headers.route().ok()?);
    let at = match named_by(&step.call.crossing, &uri, &step.env) {
        // A strict router has put our URI in the place of the target, and that last among the
        // routes.
        Some(at) => {
            uri = routes.pop()?.uri;
            at
        }
        None if routes.is_empty() => return None,
        None => named_by(&step.call.crossing, &routes.remove(0).uri, &step.env)?,
    };
    let proxied = &mut step.call.crossing.proxied[at];
    // The 481 to a BYE with another Call-ID would close the CDR of a call that goes on.
    let call_id = request.headers.call_id().ok()?;
    if proxied.account.as_ref().is_some_and(|account| account.call_id != call_id) {
        return None;
    }
    let (sender, receiver, by_caller) = proxied.sides(&request.headers)?;
    let contact =
        matches!(request.method, Method::Invite | Method::Update).then_some(&request.headers);
    sender.hear(step.env.setting, reply_peer(request, source), contact);
    let to = way_to(receiver)?;
    // A carrier's proxy would follow any other target or route that the sender has written.
    if step.env.setting.rules.as_ref().is_some_and(|rules| !rules.may_name(source.addr, None, true))
    {
        uri = Uri::parse(&receiver.target).ok()?.without_headers();
        routes = receiver.routes.iter().filter_map(|route| NameAddr::parse(route).ok()).collect();
    }
    let mut copy = match forwarded(request, 1) {
        Ok(copy) => copy,
        Err(refusal) => {
            step.refuse(request, source, *refusal);
            return Some(());
        }
    };
    // §16.6 step 6: the next one is a strict router.
    if routes.first().is_some_and(|next| !next.uri.has_param("lr")) {
        routes.push(NameAddr::new(uri));
        uri = routes.remove(0).uri;
    }
    copy.uri = uri;
    copy.headers.remove(&HeaderName::Route);
    routes.iter().for_each(|route| copy.headers.push(HeaderName::Route, route.print()));
    let edits = if by_caller { &proxied.to_callees } else { &proxied.to_caller };
    header_rules::apply(edits, &mut copy.headers);
    if request.method == Method::Ack {
        // An ACK has no transaction, and each repetition of it is forwarded alike (§16.11).
        let theirs = request.headers.top_branch().ok()?.unwrap_or_default();
        let [high, low, ..] =
            step.env.setting.secret.authenticate(&[b"ack", &theirs]).to_be_bytes();
        let branch = aside(u16::from_be_bytes([high >> 1, low]));
        copy.headers.push_front(HeaderName::Via, step.known().via(branch));
        outgoing::ack(step, None, Outgoing { request: copy, to });
    } else if step.call.local.make_room(2 * step.env.setting.limits.transactions_max) {
        // A BYE is served beyond the usual limit, and here it does not end its dialog at once.
        let server_tx =
            step.serve(request, ServerKey::of(request)?, source, Some((0, 0)), PROXY)?;
        launch(step, server_tx, None, copy, to);
    } else {
        step.refuse_for_now(request, source, StatusCode::SERVICE_UNAVAILABLE);
    }
    Some(())
}

fn way_to(side: &Dialog) -> Option<Destination> {
    side.reach(&hop(&Uri::parse(&side.target).ok()?, &side.routes)?)
}

/// The ACK of a failure ends at its transaction (§17.2.1).
fn acknowledges_failure(step: &Stepper<'_>, request: &Request) -> bool {
    request.method == Method::Ack
        && step.call.local.server_txs.iter().any(|server_tx| {
            matches!(&server_tx.machine, ServerMachine::Invite(machine)
                if !matches!(machine.state, invite_server::State::Accepted { .. }))
                && server_tx.key().acknowledged_by(request)
        })
}

/// Cancels the branches of a request that have no final response (§16.10).
pub(crate) fn cancel(step: &mut Stepper<'_>, server_tx: u16, cause: Option<&Request>) {
    for index in 0..step.call.local.client_txs.len() {
        if step.call.local.client_txs[index].purpose == (Purpose::Proxy { server_tx }) {
            step.cancel(index, cause);
        }
    }
}

/// Forgets a call and writes it down. A proxy sends no BYE (RFC 4028 §8.3).
fn end(
    crossing: &mut Crossing,
    accounts: &mut Vec<Cdr>,
    at: usize,
    why: EndReason,
    by: &'static str,
    env: &Env<'_>,
) {
    let proxied = crossing.proxied.remove(at);
    events::ended(&mut crossing.chain, &proxied, (why, by), env);
    if let Some(account) = &proxied.account {
        crossing.journal.note_proxied_end(account.leg, why, by);
    }
    let account = proxied.account.filter(|_| env.setting.accounts);
    accounts.extend(account.map(|account| {
        let (ended_at, ended_ms) = (env.now, env.setting.wall_ms(env.now));
        Cdr { ended_at, ended_ms, why, ended_by: by.into(), ..account }
    }));
}

/// Forgets the calls that `is_over` names.
pub(crate) fn end_all(
    crossing: &mut Crossing,
    accounts: &mut Vec<Cdr>,
    why: EndReason,
    is_over: impl Fn(&Proxied) -> bool,
    env: &Env<'_>,
) {
    while let Some(at) = crossing.proxied.iter().position(&is_over) {
        end(crossing, accounts, at, why, "rehome", env);
    }
}

//! A stateful proxy that forks and can stay in the path (RFC 3261 §16, RFC 5393, RFC 6026).
//!
//! This file forwards requests; `responses` chooses what goes back. A request that loops comes back
//! to the record that still serves it, and gets 482 there as a merged one; one that spirals to
//! another user has a record of its own (`another`). Requests within a dialog go to the peers that
//! were heard when it began, not wherever their headers say: the proxy is no open relay.
//!
//! Deliberately absent: recursion on 3xx, and dialogs that are no calls.

pub(crate) mod hang_up;
pub(crate) mod responses;

use std::time::Duration;

use bytes::Bytes;
use servlet::EndReason;
use sip_message::{HeaderName, Method, NameAddr, Request, StatusCode, Uri};
use vocab::{Instant, TokenKind};

use crate::b2bua::{Launch, remaining_forwards};
use crate::call::{from_tag, to_tag};
use crate::compose::{Answer, Outgoing, aside, hop, reply_peer};
use crate::crossing::Dialog;
use crate::headers::{self, Edit};
use crate::local::{Purpose, ServerMachine};
use crate::reach::Way;
use crate::step::Stepper;
use crate::termination::duration_max_s;
use crate::transaction::{ServerKey, invite_server};
use crate::way_back::WayBack;
use crate::{Account, Destination, Peer, Setting};

/// In place of the number of a servlet: the request is proxied.
pub(crate) const PROXY: u16 = u16::MAX - 1;
/// RFC 5393 §5.3.3: "a proxy MUST add [Max-Breadth] with a value that is RECOMMENDED to be 60".
const BREADTH_MAX: usize = 60;
/// A call without a session timer is forgotten after this long without an INVITE or UPDATE.
const SILENCE_MAX: Duration = Duration::from_secs(12 * 3_600);

/// A first request that was forwarded, and the dialogs that it has made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Proxied {
    pub(crate) application: String,
    /// The ordinal of the token in our Record-Route; `None` if the proxy does not stay.
    pub(crate) route: Option<u16>,
    /// The first request, until it has its final response.
    pub(crate) serving: Option<u16>,
    /// The best failure so far, as it would be forwarded.
    pub(crate) best: Bytes,
    /// The way to the caller of an INVITE.
    pub(crate) caller: Option<Dialog>,
    /// The ways to the callees: those that ring, and after the first 2xx those that answered.
    pub(crate) callees: Vec<Dialog>,
    pub(crate) to_caller: Vec<Edit>,
    pub(crate) to_callees: Vec<Edit>,
    pub(crate) account: Option<Account>,
    pub(crate) until: Instant,
    /// How long the call may last after its answer; 0 for no limit.
    pub(crate) duration_max_s: u32,
    pub(crate) newer: Bytes,
}

/// What an application wants forwarded.
pub(crate) struct Order {
    pub(crate) application: String,
    pub(crate) targets: Vec<(Uri, Way)>,
    pub(crate) edits: Vec<Edit>,
    pub(crate) stay: bool,
}

/// Forwards a first request to all targets (§16.6).
pub(crate) fn begin(step: &mut Stepper<'_>, serving: u16, request: &Request, order: Order) {
    let Order { application, targets, edits, stay } = order;
    let mut copy = match forwarded(request, targets.len()) {
        Ok(copy) => copy,
        Err(refusal) => return step.respond(serving, *refusal),
    };
    let next_route = step.known().next_route(serving, request);
    copy.headers.remove(&HeaderName::Route);
    for route in step.known().remaining_routes(serving, request) {
        copy.headers.push(HeaderName::Route, route);
    }
    let Some(served) = step.call.local.serving_mut(serving) else { return };
    served.application = PROXY;
    // The dialog is between the phones, so the caller has no leg with us.
    let leg = served.leg.take().and_then(|leg| step.call.crossing.leg(leg)).cloned();
    let route = leg.as_ref().filter(|_| stay).map(|leg| leg.id);
    if let Some(ordinal) = route {
        let setting = step.setting;
        let token = step.call.mint(TokenKind::Route, setting.here, ordinal, &setting.secret);
        copy.headers.push_front(HeaderName::RecordRoute, record_route(&token, setting));
    }
    step.call.crossing.legs.retain(|other| leg.as_ref().is_none_or(|leg| leg.id != other.id));
    let account = leg.as_ref().map(|leg| Account::of(step, leg, EndReason::Lost));
    step.call.crossing.proxied.push(Proxied {
        application,
        route,
        serving: Some(serving),
        best: Bytes::new(),
        caller: leg.as_ref().and_then(|leg| leg.dialogs.first().cloned()),
        callees: Vec::new(),
        to_caller: leg.map(|leg| leg.edits).unwrap_or_default(),
        to_callees: edits,
        duration_max_s: account.as_ref().map_or(0, |it| duration_max_s(step.setting, &it.identity)),
        account,
        until: step.now + SILENCE_MAX,
        newer: Bytes::new(),
    });
    for (fork, (uri, way)) in (0..).zip(targets) {
        let mut request = Request { uri, ..copy.clone() };
        if way.is_the_only() {
            request.headers.remove(&HeaderName::Route);
            way.path.iter().for_each(|hop| request.headers.push(HeaderName::Route, hop.clone()));
        }
        let to = next_route.clone().filter(|_| !way.is_the_only()).unwrap_or(way.to);
        launch(step, serving, Some(fork), request, to);
        if let Some(asking) = step.call.local.askings.last_mut() {
            asking.way_back = way.line.map(|line| WayBack::on(*line, step.now, step.setting));
        }
    }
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
    serving: u16,
    fork: Option<u16>,
    mut request: Request,
    to: Destination,
) {
    let branch = step.fresh_branch();
    request.headers.push_front(HeaderName::Via, step.known().via(branch));
    let cseq = request.headers.cseq().map_or(0, |cseq| cseq.number);
    let (outgoing, purpose) = (Outgoing { request, to }, Purpose::Proxy { serving });
    let (is_in_dialog, fork) = (fork.is_none(), fork.unwrap_or(0));
    step.launch(Launch { outgoing, branch, cseq, leg: 0, fork, purpose, is_in_dialog });
}

/// The proxied call whose Record-Route has this URI.
fn named_by(step: &Stepper<'_>, uri: &Uri) -> Option<usize> {
    let token = step.setting.secret.read(uri.user()?)?;
    let crossing = &step.call.crossing;
    let is_ours =
        (token.kind, token.key, token.salt) == (TokenKind::Route, step.call.key, crossing.salt);
    crossing.proxied.iter().position(|proxied| is_ours && proxied.route == Some(token.ordinal))
}

impl Proxied {
    /// The sender and the receiver of the request that has these tags, and whether the caller sent
    /// it.
    fn sides(
        &mut self,
        headers: &sip_message::Headers,
    ) -> Option<(&mut Dialog, &mut Dialog, bool)> {
        let (from, to) = (from_tag(headers), to_tag(headers));
        let caller = self.caller.as_mut()?;
        let by_caller = caller.remote_tag == from;
        let (callers, callees) = if by_caller { (from, to) } else { (to, from) };
        let callee = self.callees.iter_mut().find(|callee| callee.remote_tag == callees)?;
        match (caller.remote_tag == callers, by_caller) {
            (false, _) => None,
            (true, true) => Some((caller, callee, true)),
            (true, false) => Some((callee, caller, false)),
        }
    }
}

/// Forwards a request within a proxied dialog (§16.4, §16.12). `None`: it belongs to none.
pub(crate) fn within(step: &mut Stepper<'_>, request: &Request, source: Peer) -> Option<()> {
    if step.call.crossing.proxied.is_empty() || acknowledges_failure(step, request) {
        return None;
    }
    let (mut uri, mut routes) = (request.uri.clone(), request.headers.route().ok()?);
    let at = match named_by(step, &uri) {
        // A strict router has put our URI in the place of the target, and that last among the
        // routes.
        Some(at) => {
            uri = routes.pop()?.uri;
            at
        }
        None if routes.is_empty() => return None,
        None => named_by(step, &routes.remove(0).uri)?,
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
    sender.hear(step.setting, reply_peer(request, source), contact);
    let to = way_to(receiver)?;
    // A carrier's proxy would follow any other target or route that the sender has written.
    if step.setting.rules.as_ref().is_some_and(|rules| !rules.may_name(source.addr, None, true)) {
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
    headers::apply(edits, &mut copy.headers);
    if request.method == Method::Ack {
        // An ACK has no transaction, and each repetition of it is forwarded alike (§16.11).
        let theirs = request.headers.top_branch().ok()?.unwrap_or_default();
        let [high, low, ..] = step.setting.secret.authenticate(&[b"ack", &theirs]).to_be_bytes();
        let branch = aside(u16::from_be_bytes([high >> 1, low]));
        copy.headers.push_front(HeaderName::Via, step.known().via(branch));
        crate::outgoing::ack(step, None, Outgoing { request: copy, to });
    } else if step.call.local.make_room(2 * step.setting.limits.transactions_max) {
        // A BYE is served beyond the usual limit, and here it does not end its dialog at once.
        let serving = step.serve(request, ServerKey::of(request)?, source, Some((0, 0)), PROXY)?;
        launch(step, serving, None, copy, to);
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
        && step.call.local.servings.iter().any(|serving| {
            matches!(&serving.machine, ServerMachine::Invite(machine)
                if !matches!(machine.state, invite_server::State::Accepted { .. }))
                && serving.key().acknowledged_by(request)
        })
}

/// Cancels the branches of a request that have no final response (§16.10).
pub(crate) fn cancel(step: &mut Stepper<'_>, serving: u16, cause: Option<&Request>) {
    for index in 0..step.call.local.askings.len() {
        if step.call.local.askings[index].purpose == (Purpose::Proxy { serving }) {
            step.cancel(index, cause);
        }
    }
}

/// Forgets a call and writes it down. A proxy sends no BYE (RFC 4028 §8.3).
fn end(step: &mut Stepper<'_>, at: usize, why: EndReason, by: &'static str) {
    let account = step.call.crossing.proxied.remove(at).account.filter(|_| step.setting.accounts);
    let (ended_at, ended_by) = (step.now, by.into());
    step.accounts.extend(account.map(|account| Account { ended_at, why, ended_by, ..account }));
}

/// Forgets the calls that `is_over` names.
pub(crate) fn end_all(step: &mut Stepper<'_>, why: EndReason, is_over: impl Fn(&Proxied) -> bool) {
    while let Some(at) = step.call.crossing.proxied.iter().position(&is_over) {
        end(step, at, why, "rehome");
    }
}

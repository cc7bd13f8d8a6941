//! Messages that are built here rather than passed on: headers of ours, requests within a dialog
//! (RFC 3261 §12.2.1.1), responses, and where each of them is sent.

use std::net::{IpAddr, SocketAddr};

use bytes::{Bytes, BytesMut};
use sip_message::{
    CSeq, HeaderName, Headers, Host, Method, NameAddr, Request, Response, StatusCode, Uri,
};
use vocab::{SiteId, TokenKind};

use crate::another::asked_for;
use crate::contact::{self, Described};
use crate::crossing::{Dialog, Leg};
use crate::local::{ServerMachine, Serving};
use crate::reliable::{sending, state::Sending};
use crate::step::{Known, Stepper, kept_request};
use crate::transaction::{
    InviteServer, Reliability, Server, ServerKey, Unacknowledged, invite_server, server,
};
use crate::{Choice, Destination, Effect, Peer, Transport};

/// "A UAC MUST insert a Max-Forwards header field … its value … SHOULD be 70" (§8.1.1.6).
pub(crate) const MAX_FORWARDS: u8 = 70;
const FORWARDS_PRINTED: &str = "70";
/// "the branch parameter MUST always begin with the characters z9hG4bK" (§8.1.1.7).
pub(crate) const MAGIC: &str = "z9hG4bK";
/// Ordinal of the To tag of stateless answers: the same for each repetition (§8.2.7).
const STATELESS_TAG: u16 = 0;
/// Flips an ordinal away from those in use, for a request that must not change the state.
const ASIDE: u16 = 0x8000;

/// A request and where it is sent.
pub(crate) struct Outgoing {
    pub(crate) request: Request,
    pub(crate) to: Destination,
}

/// A response before it is made one to a certain request.
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) reason: Option<Bytes>,
    pub(crate) headers: Headers,
    pub(crate) body: Bytes,
    /// Ordinal of the To tag, if it is not the request's usual one.
    pub(crate) tag: Option<u16>,
    /// What our Contact says, if it is not what is known of the other leg's peer.
    pub(crate) described: Option<Described>,
}

impl Answer {
    pub(crate) fn new(status: StatusCode) -> Self {
        let (headers, body) = (Headers::default(), Bytes::new());
        Self { status, reason: None, headers, body, tag: None, described: None }
    }
}

impl Known<'_> {
    fn mint(&self, kind: TokenKind, site: SiteId, ordinal: u16) -> String {
        self.call.mint(kind, site, ordinal, &self.setting.secret)
    }

    pub(crate) fn tag(&self, site: SiteId, ordinal: u16) -> String {
        self.mint(TokenKind::Tag, site, ordinal)
    }

    pub(crate) fn call_id(&self, leg: &Leg) -> Bytes {
        self.call.call_id_of(leg, &self.setting.secret)
    }

    /// Our Contact towards the peer of `leg`: it says of the other leg's peer what that one said
    /// last.
    pub(crate) fn contact(&self, leg: Option<&Leg>, fork: u16) -> Bytes {
        let beyond = leg.and_then(|leg| self.call.crossing.leg(leg.peer?));
        let beyond = beyond.filter(|leg| crate::identity::withheld(leg).is_none());
        let dialog = beyond.and_then(|leg| leg.dialog(fork).or(leg.dialogs.first()));
        let known = dialog.map(|dialog| Described::of(&dialog.target, &dialog.features));
        known.unwrap_or_default().print(&self.setting.edge)
    }

    /// A Via of ours with the branch of this ordinal.
    pub(crate) fn via(&self, branch: u16) -> Bytes {
        let edge = &self.setting.edge;
        let token = self.mint(TokenKind::Branch, self.setting.here, branch);
        let mut out = BytesMut::with_capacity(128);
        out.extend_from_slice(b"SIP/2.0/UDP ");
        edge.host.print_with_port(Some(edge.port), &mut out);
        for part in [";branch=", MAGIC, &token] {
            out.extend_from_slice(part.as_bytes());
        }
        out.freeze()
    }

    /// A request of ours within a dialog. `None` when its target is no URI that can be reached.
    pub(crate) fn within_dialog(
        &self,
        leg: &Leg,
        dialog: &Dialog,
        method: Method,
        cseq: u32,
        branch: u16,
    ) -> Option<Outgoing> {
        let (request, hop) = self.along_dialog(leg, dialog, method, cseq, branch)?;
        let to = dialog.reach(&hop)?;
        Some(Outgoing { request, to })
    }

    /// A request of ours within a dialog, and the URI of its next hop.
    ///
    /// §12.2.1.1: the To and From of the dialog with its tags, its Call-ID, its route set.
    pub(crate) fn along_dialog(
        &self,
        leg: &Leg,
        dialog: &Dialog,
        method: Method,
        cseq: u32,
        branch: u16,
    ) -> Option<(Request, Uri)> {
        let target = Uri::parse(&dialog.target).ok()?;
        let target = if target.headers().is_some() { target.without_headers() } else { target };
        let (uri, routes, hop) = routed(target, &dialog.routes)?;
        let mut request = Request::new(method.clone(), uri);
        let headers = &mut request.headers;
        headers.push(HeaderName::Via, self.via(branch));
        for route in routes {
            headers.push(HeaderName::Route, route);
        }
        headers.push(HeaderName::MaxForwards, FORWARDS_PRINTED);
        let from = tagged(&leg.local, self.tag(leg.site, dialog.local_tag).as_bytes());
        headers.push(HeaderName::From, from);
        let remote_tag = dialog.remote_tag.as_deref().unwrap_or_default();
        headers.push(HeaderName::To, tagged(&leg.remote, remote_tag));
        headers.push(HeaderName::CallId, self.call_id(leg));
        headers.push(HeaderName::CSeq, CSeq { number: cseq, method: method.clone() }.print());
        if names_target(&method) {
            headers.push(HeaderName::Contact, self.contact(Some(leg), dialog.fork));
        }
        Some((request, hop))
    }

    /// The ACK of a 2xx within a dialog, without a body.
    pub(crate) fn ack_within(
        &self,
        leg: u16,
        fork: u16,
        cseq: u32,
        branch: u16,
    ) -> Option<Outgoing> {
        let leg = self.call.crossing.leg(leg)?;
        self.within_dialog(leg, leg.dialog(fork)?, Method::Ack, cseq, branch)
    }

    /// A request made out of nothing but a 2xx to an INVITE of ours: ACK or BYE to a dialog that
    /// the call does not hold.
    pub(crate) fn out_of_2xx(
        &self,
        response: &Response,
        method: Method,
        cseq: u32,
        branch: u16,
    ) -> Option<Outgoing> {
        // Who names no Contact is spoken to where it answered from, by the name that was called.
        let called = response.headers.to().ok()?.uri.without_headers().as_bytes().clone();
        let mut dialog = Dialog::begin(STATELESS_TAG, called);
        let heard = (*self.heard)?;
        dialog.at = Some(heard.addr);
        // §12.1.2: "The route set MUST be set to the list of URIs in the Record-Route header field
        // from the response, taken in reverse order".
        dialog.routes = reversed_routes(&response.headers, self.setting.limits.routes_max)?;
        dialog.hear(self.setting, heard, Some(&response.headers));
        let (uri, routes, hop) = routed(Uri::parse(&dialog.target).ok()?, &dialog.routes)?;
        let to = dialog.reach(&hop)?;
        let mut request = Request::new(method.clone(), uri);
        let headers = &mut request.headers;
        headers.push(HeaderName::Via, self.via(branch));
        for route in routes {
            headers.push(HeaderName::Route, route);
        }
        headers.push(HeaderName::MaxForwards, FORWARDS_PRINTED);
        headers.push(HeaderName::From, response.headers.get(&HeaderName::From)?.clone());
        headers.push(HeaderName::To, response.headers.get(&HeaderName::To)?.clone());
        headers.push(HeaderName::CallId, response.headers.call_id().ok()?.clone());
        headers.push(HeaderName::CSeq, CSeq { number: cseq, method }.print());
        Some(Outgoing { request, to })
    }
}

impl crate::Call {
    /// An ordinal for a branch: of no tag or leg, and of no transaction that still runs.
    pub(crate) fn fresh_branch(&mut self) -> u16 {
        loop {
            let ordinal = self.crossing.fresh_ordinal();
            if self.local.askings.iter().all(|asking| asking.branch() != ordinal) {
                return ordinal;
            }
        }
    }
}

impl Stepper<'_> {
    pub(crate) fn fresh_branch(&mut self) -> u16 {
        self.call.fresh_branch()
    }

    /// Answers without a transaction: a repetition of the request is refused again, alike.
    pub(crate) fn refuse(&mut self, request: &Request, source: Peer, answer: Answer) {
        if request.method == Method::Ack {
            return;
        }
        let mut response = Response::to_request(request, answer.status);
        let tag = self.known().tag(self.setting.here, answer.tag.unwrap_or(STATELESS_TAG));
        complete(&mut response, answer, || tag);
        let to = Destination::Peer(reply_peer(request, source));
        self.effects.push(Effect::Transmit { to, bytes: response.print() });
    }

    /// Begins to serve a request: from here on its repetitions are absorbed.
    pub(crate) fn serve(
        &mut self,
        request: &Request,
        key: ServerKey,
        source: Peer,
        dialog: Option<(u16, u16)>,
        application: u16,
    ) -> Option<u16> {
        let trying = Response::to_request(request, StatusCode::TRYING).print();
        let id = begin_serving(self, request, key, source, (dialog, application), trying)?;
        self.call.local.serving_mut(id)?.request = Some(trimmed(request));
        Some(id)
    }

    /// Answers a request that is served. A second final answer is dropped.
    pub(crate) fn respond(&mut self, id: u16, answer: Answer) {
        let serving = self.call.local.serving(id).filter(|serving| serving.is_pending());
        let request = serving.and_then(|serving| serving.request.as_ref().and_then(kept_request));
        if let Some(request) = request {
            self.respond_to(id, &request, answer);
        }
    }

    /// As [`Self::respond`], for one who has the request at hand, kept or as it came.
    pub(crate) fn respond_to(&mut self, id: u16, request: &Request, answer: Answer) {
        let Some(serving) = self.call.local.serving(id).filter(|serving| serving.is_pending())
        else {
            return;
        };
        let status = answer.status;
        let mut response = Response::to_request(request, status);
        let names_us = matches!(status.code(), 101..=299) && names_target(&request.method);
        if names_us && !answer.headers.contains(&HeaderName::Contact) {
            let leg = serving.leg.and_then(|leg| self.call.crossing.leg(leg));
            let contact = match &answer.described {
                Some(described) => described.print(&self.setting.edge),
                None => self.known().contact(leg, serving.fork),
            };
            response.headers.push(HeaderName::Contact, contact);
            if request.uri.is_sips() {
                crate::sips::raise_contact(&mut response.headers);
            }
        }
        let tag = answer.tag.unwrap_or(serving.tag);
        complete(&mut response, answer, || self.known().tag(serving.site, tag));
        if let Some(leg) = serving.leg.and_then(|leg| self.call.crossing.leg(leg)) {
            crate::headers::apply(&leg.edits, &mut response.headers);
        }
        let (leg, fork, is_initial) = (serving.leg, serving.fork, serving.is_initial);
        let peer = serving.peer();
        if let Some(leg) = leg.filter(|_| status.is_success() && !is_initial) {
            self.refresh_target(leg, fork, &request.method, peer, &request.headers);
            if request.method == Method::Refer
                && let Some(dialog) = self.call.crossing.dialog_mut(leg, fork)
            {
                dialog.accepted_refer = request.headers.cseq().ok().map(|cseq| cseq.number);
            }
        }
        if sending::take(self, id, request, &mut response).is_none() {
            self.respond_with(id, &response);
        }
    }

    pub(crate) fn respond_with(&mut self, id: u16, response: &Response) {
        let negotiation = crate::outgoing::negotiation_of(self, id, response);
        let (status, bytes) = (response.status, response.print());
        let (now, timers) = (self.now, &self.setting.timers);
        let Some(serving) = self.call.local.serving_mut(id) else { return };
        let outcome = match &mut serving.machine {
            ServerMachine::Invite(machine) => {
                machine.step(now, invite_server::Input::Respond { status, bytes }, timers)
            }
            ServerMachine::Other(machine) => {
                machine.step(now, server::Input::Respond { status, bytes }, timers)
            }
        };
        if status.code() >= 300 && serving.is_initial && serving.is_invite() {
            self.refused.extend(serving.leg.map(|leg| (leg, status)));
        }
        if status.is_final() {
            serving.request = None;
            serving.is_deferred = false;
            serving.deferred_until = None;
            let repeated = outcome.send.clone().filter(|_| status.is_success());
            if let (ServerMachine::Invite(_), Some(packet)) = (&serving.machine, repeated) {
                serving.unacknowledged = Some(Unacknowledged::begin(packet, now, timers));
            }
        }
        if let Some(packet) = outcome.send {
            self.effects.transmit(packet.to, packet.bytes, negotiation);
        }
    }

    /// §12.2.2: a target refresh request that was answered with a 2xx moves the dialog's target to
    /// its Contact, and so does the Contact of such a 2xx (§12.2.1.2).
    pub(crate) fn refresh_target(
        &mut self,
        leg: u16,
        fork: u16,
        method: &Method,
        heard: Option<Peer>,
        headers: &Headers,
    ) {
        if let Some(heard) = heard.filter(|_| refreshes_target(method)) {
            self.hear(leg, fork, heard, Some(headers));
        }
    }
}

/// As [`Stepper::serve`], for a request other than INVITE that gets its final response from
/// [`Stepper::respond_to`] in this step. It needs no `100 Trying`, and is not kept.
pub(crate) fn serve_at_once(
    step: &mut Stepper<'_>,
    request: &Request,
    key: ServerKey,
    source: Peer,
    dialog: (u16, u16),
    application: u16,
) -> Option<u16> {
    begin_serving(step, request, key, source, (Some(dialog), application), Bytes::new())
}

fn begin_serving(
    step: &mut Stepper<'_>,
    request: &Request,
    key: ServerKey,
    source: Peer,
    (dialog, application): (Option<(u16, u16)>, u16),
    trying: Bytes,
) -> Option<u16> {
    let replied = reply_peer(request, source);
    let to = Destination::Peer(replied);
    let machine = if request.method == Method::Invite {
        let mut machine = InviteServer::begin(key, to, Reliability::Unreliable);
        let respond = invite_server::Input::Respond { status: StatusCode::TRYING, bytes: trying };
        // If this copy yields to another one, only a retransmission gets a final response.
        if !(step.may_be_replaced && dialog.is_some()) || source.transport.is_stream() {
            let outcome = machine.step(step.now, respond, &step.setting.timers);
            step.carry_out(&outcome);
        }
        ServerMachine::Invite(machine)
    } else {
        let timers = &step.setting.timers;
        let machine = Server::begin(key, to, Reliability::Unreliable, trying, step.now, timers);
        ServerMachine::Other(machine)
    };
    let tag = if dialog.is_none() { step.call.crossing.fresh_ordinal() } else { 0 };
    let id = step.call.local.fresh_serving();
    step.call.local.servings.push(Serving {
        id,
        machine,
        leg: dialog.map(|(leg, _)| leg),
        fork: dialog.map_or(0, |(_, fork)| fork),
        application,
        cseq: request.headers.cseq().ok()?.number,
        call_id: request.headers.call_id().ok()?.clone(),
        from_tag: crate::call::from_tag(&request.headers)?,
        is_initial: dialog.is_none(),
        asked: match dialog {
            Some(_) => 0,
            None => asked_for(&step.setting.secret, request),
        },
        tag,
        site: step.setting.here,
        request: None,
        unacknowledged: None,
        reliable: Sending::required_by(request, step.setting),
        is_deferred: false,
        deferred_until: None,
        source: Some(source.addr).filter(|it| step.setting.rules.is_some() && *it != replied.addr),
        newer: Bytes::new(),
    });
    Some(id)
}

/// An ordinal that belongs to the same request and to no other.
pub(crate) fn aside(ordinal: u16) -> u16 {
    ordinal ^ ASIDE
}

/// Adds to a bare response what the answer says, and the To tag if the request had none.
pub(crate) fn complete(response: &mut Response, answer: Answer, tag: impl FnOnce() -> String) {
    if let Some(reason) = answer.reason {
        response.reason = reason;
    }
    // §8.2.6.2: "if the To header field in the request did not contain a tag … the UAS MUST add a
    // tag to the To header field in the response (with the exception of the 100 (Trying) response,
    // in which a tag MAY be present)".
    if response.status != StatusCode::TRYING {
        response.headers.add_to_tag(tag);
    }
    response.headers.append(answer.headers);
    response.body = answer.body;
}

/// What a response will be made of.
fn trimmed(request: &Request) -> Bytes {
    request.print_only(is_needed_in_response)
}

fn is_needed_in_response(name: &HeaderName) -> bool {
    matches!(
        name,
        HeaderName::Via
            | HeaderName::From
            | HeaderName::To
            | HeaderName::CallId
            | HeaderName::CSeq
            | HeaderName::RecordRoute
            | HeaderName::Contact
            | HeaderName::MaxForwards
            | HeaderName::Supported
            | HeaderName::SessionExpires
            | HeaderName::MinSe
    )
}

/// "Requests that can establish a dialog" and target refreshes name a Contact (§8.1.1.8, §12.2).
fn names_target(method: &Method) -> bool {
    matches!(
        method,
        Method::Invite | Method::Update | Method::Subscribe | Method::Refer | Method::Notify
    )
}

fn refreshes_target(method: &Method) -> bool {
    matches!(method, Method::Invite | Method::Update)
}

/// Where requests inside its dialog reach a caller: its Contact. A caller of RFC 2543 (no From tag)
/// need not send one; its From address serves (RFC 2543 §6.13, RFC 4475 §3.4.1).
pub(crate) fn caller_target(headers: &Headers) -> Option<Bytes> {
    let contact = contact::uri_of(headers);
    if contact.is_some() || headers.contains(&HeaderName::Contact) {
        return contact;
    }
    let from = headers.from().ok().filter(|from| from.tag().is_none())?;
    destination(&from.uri)?;
    Some(from.uri.without_headers().as_bytes().clone())
}

/// The Record-Route of a response as the route set of its UAC; `None` when there are too many or
/// they do not parse.
pub(crate) fn reversed_routes(headers: &Headers, routes_max: usize) -> Option<Vec<Bytes>> {
    let mut routes = forward_routes(headers, routes_max)?;
    routes.reverse();
    Some(routes)
}

/// The Record-Route of a request as the route set of its UAS: "taken in order" (§12.1.1).
pub(crate) fn forward_routes(headers: &Headers, routes_max: usize) -> Option<Vec<Bytes>> {
    let routes = headers.record_route().ok()?;
    let is_usable = routes.len() <= routes_max && routes.iter().all(|r| r.uri.host().is_some());
    is_usable.then(|| routes.iter().map(NameAddr::print).collect())
}

/// Request-URI, Route values and next hop of a request to `target` along `routes`.
fn routed(target: Uri, routes: &[Bytes]) -> Option<(Uri, Vec<Bytes>, Uri)> {
    let Some((first, rest)) = routes.split_first() else {
        let hop = target.clone();
        return Some((target, Vec::new(), hop));
    };
    let first = NameAddr::parse(first).ok()?.uri;
    if first.has_param("lr") {
        return Some((target, routes.to_vec(), first));
    }
    // §12.2.1.1: "If the route set is not empty, and its first URI does not contain the lr
    // parameter, the UAC MUST place the first URI from the route set into the Request-URI … The UAC
    // MUST then place the remote target URI into the Route header field as the last value."
    let mut routes = rest.to_vec();
    routes.push(NameAddr::new(target).print());
    let uri = first.without_headers();
    Some((uri.clone(), routes, uri))
}

/// What a request to `target` along `routes` comes to first.
pub(crate) fn hop(target: &Uri, routes: &[Bytes]) -> Option<Uri> {
    let (_, _, hop) = routed(target.clone(), routes)?;
    Some(hop)
}

/// Where a URI says that its requests go.
pub(crate) fn destination(uri: &Uri) -> Option<Destination> {
    let maddr = uri.param("maddr").flatten().and_then(Host::parse);
    let host = maddr.or_else(|| uri.host().cloned())?;
    let named = uri.param("transport").flatten().and_then(|name| Transport::parse(name));
    let transport = match named {
        Some(Transport::Ws | Transport::Wss) if uri.is_sips() => Some(Transport::Wss),
        _ if uri.is_sips() => Some(Transport::Tls),
        named => named,
    };
    let port = uri.port().unwrap_or(transport.unwrap_or_default().default_port());
    names_a_peer(&host, port).then(|| match host {
        Host::Ip(ip) => {
            let transport = transport.unwrap_or_default();
            Destination::Peer(Peer { transport, addr: (ip, port).into(), flow: None })
        }
        Host::Name(name) => {
            let choice = Choice { transport, by_srv: uri.port().is_none() };
            Destination::Host { name, port, attempt: 0, choice, at: None }
        }
    })
}

/// Whether there can be one peer at this place: a Contact must not make us shout at a network.
fn names_a_peer(host: &Host, port: u16) -> bool {
    let is_for_many = host.ip().map(|ip| ip.to_canonical()).is_some_and(|ip| match ip {
        IpAddr::V4(ip) => ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast(),
        IpAddr::V6(ip) => ip.is_unspecified() || ip.is_multicast(),
    });
    port != 0 && !is_for_many
}

pub(crate) fn at(host: Host, port: u16) -> Destination {
    match host {
        Host::Ip(ip) => Destination::from(SocketAddr::new(ip, port)),
        Host::Name(name) => Destination::host(name, port),
    }
}

/// Where the response to a request goes: back on its connection, or over UDP where its Via says
/// (§18.2.2, RFC 3581 §4).
///
/// **Deviation** from §18.2.2: `maddr` of the Via is not followed. Requests do not come by
/// multicast here, and whoever may name a place for responses can aim them, and their repetitions,
/// at anybody.
pub(crate) fn reply_peer(request: &Request, source: Peer) -> Peer {
    if source.transport.is_stream() {
        return source;
    }
    let Some(via) = request.headers.parsed_via() else { return source };
    let port = via.port.unwrap_or(5060);
    let ip = via.received().or_else(|| via.host.ip()).unwrap_or_else(|| source.addr.ip());
    let port = via.rport().flatten().unwrap_or(port);
    source.at((ip, port).into())
}

/// An address with a tag; none when the tag is empty.
pub(crate) fn tagged(address: &Bytes, tag: &[u8]) -> Bytes {
    if tag.is_empty() {
        return address.clone();
    }
    [address, &b";tag="[..], tag].concat().into()
}

/// An address without its tag.
pub(crate) fn untagged(address: &NameAddr) -> Bytes {
    address.print_without("tag")
}

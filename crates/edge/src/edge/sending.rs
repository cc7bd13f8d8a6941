//! The way of a message from an engine to a connection, and what happens when there is none.

use std::net::SocketAddr;

use bytes::Bytes;
use sip_message::{Host, NameAddr, Uri};
use vocab::{Connection, Instant, Transport};

use super::Edge;
use crate::input_output::{Outgoing, Output, Remote, SocketOrder};
use crate::links::{Aim, Link, Standing};
use crate::naming::Naming;
use crate::outline::{Outline, hash};
use crate::refusal::{self, Refusal};
use crate::scan::{Kind, Scan, first_value, sent_by};

/// A longer request may be cut into fragments over UDP (RFC 3261 §18.1.1).
const DATAGRAM_BYTES_MAX: usize = 1_300;

/// Why a connection is opened.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    /// An engine has named the transport.
    Named,
    /// It is the edge's own idea. Such connections may use half of the bound, and are not tried
    /// again at an address that has just taken none.
    Optional,
}

impl Edge {
    /// Whether a message for UDP might leave by TCP, and has to go through [`crate::Input::Send`].
    /// An edge that accepts no TCP moves nothing there, since its Via could name no port.
    #[must_use]
    pub fn wants(&self, message: &[u8]) -> bool {
        let follows = || message.starts_with(b"ACK ") || message.starts_with(b"CANCEL ");
        self.listener_of(Transport::Tcp).is_some()
            && !message.starts_with(b"SIP/")
            && (message.len() > DATAGRAM_BYTES_MAX || self.links.outward() > 0 && follows())
    }

    pub(super) fn send(&mut self, now: Instant, outgoing: Outgoing) {
        let Remote { transport, addr, connection } = outgoing.to;
        match connection {
            Some(id) if self.links.get(id).is_some() => self.send_on(now, id, outgoing),
            Some(id) => self.send_without(now, id, outgoing),
            None if transport.is_stream() => {
                let aim = Aim::new(transport, addr, outgoing.name.as_deref());
                self.send_to(now, aim, Need::Named, outgoing);
            }
            None if self.wants(&outgoing.bytes) && self.moves_to_tcp(now, &outgoing) => {
                self.send_to(now, Aim::new(Transport::Tcp, addr, None), Need::Optional, outgoing);
            }
            None => self.outputs.push_back(Output::Datagram { to: addr, bytes: outgoing.bytes }),
        }
    }

    /// A CANCEL and the ACK of a refusal take the transport of their INVITE (§9.1, §17.1.1.3).
    fn moves_to_tcp(&mut self, now: Instant, outgoing: &Outgoing) -> bool {
        let Outgoing { to, bytes, .. } = outgoing;
        let scan = Scan::of(bytes);
        let Some(outline) = Outline::of(bytes, &scan) else { return false };
        if bytes.len() > DATAGRAM_BYTES_MAX && may_take_tcp(bytes, &scan, to.addr) {
            self.moved.insert(now, outline.branch);
        }
        self.moved.contains(now, outline.branch)
    }

    /// The connection that the engine names is gone.
    fn send_without(&mut self, now: Instant, id: Connection, outgoing: Outgoing) {
        self.stats.flows_gone += 1;
        let Outgoing { to, bytes, .. } = &outgoing;
        let scan = Scan::of(bytes);
        let (Kind::Response, Some(via)) = (scan.kind, scan.via) else {
            return self.answer(Refusal::FlowGone, &outgoing);
        };
        if let Some(outline) = Outline::of(bytes, &scan) {
            self.note_response(id, &outline);
        }
        // §18.2.2: to the address that the request came from, and the port of its Via.
        let (host, port) = sent_by(first_value(via));
        let addr = SocketAddr::new(to.addr.ip(), port.unwrap_or(to.transport.default_port()));
        let is_name = matches!(Host::parse(&bytes.slice_ref(host)), Some(Host::Name(_)));
        let configured = outgoing.name.as_deref().filter(|_| addr == to.addr);
        let aim = Aim::new(to.transport, addr, configured.or(is_name.then_some(host)));
        self.send_to(now, aim, Need::Optional, outgoing);
    }

    fn send_to(&mut self, now: Instant, aim: Aim, need: Need, outgoing: Outgoing) {
        let is_long = !outgoing.to.transport.is_stream();
        match self.links.serving(&aim).or_else(|| self.connect(now, aim, need, is_long)) {
            Some(id) => self.send_on(now, id, outgoing),
            None => self.fail(outgoing),
        }
    }

    fn connect(&mut self, now: Instant, aim: Aim, need: Need, is_long: bool) -> Option<Connection> {
        let Aim { transport, addr, name } = aim.clone();
        let is_optional = need == Need::Optional;
        // A client of WebSocket accepts no connections (RFC 7118 §5).
        if transport.is_websocket()
            || self.leaving.is_some()
            || is_optional && self.unreachable.contains(now, hash(addr))
        {
            return None;
        }
        let bounds = self.config.bounds;
        if self.links.outward() >= bounds.outward_max / (1 + usize::from(is_optional)) {
            self.stats.outward_full += 1;
            return None;
        }
        // A firewall that drops TCP must not delay a long request by more than a lost datagram.
        let within = if is_long { self.config.t1 } else { bounds.connect_within };
        let id = self.number();
        let remote = Remote { transport, addr, connection: Some(id) };
        let listener = self.listener_of(transport);
        self.links.add(id, Link::new(now, remote, listener, Standing::Outward, within));
        self.links.serve(id, aim);
        self.outputs.push_back(Output::Socket(id, SocketOrder::Connect { transport, addr, name }));
        Some(id)
    }

    pub(super) fn send_on(&mut self, now: Instant, id: Connection, outgoing: Outgoing) {
        let Some(link) = self.links.get(id) else { return };
        link.used_at = now;
        if link.open_by.is_some() {
            let bytes = outgoing.bytes.len();
            link.queue.push(outgoing);
            self.has_room(now, id, bytes);
            return;
        }
        let (transport, listener) = (link.remote.transport, link.listener);
        let offers_alias = link.is(Standing::Outward) && transport.is_secure();
        let Outgoing { to, ours, bytes, .. } = &outgoing;
        let scan = Scan::of(bytes);
        if let Some(outline) = Outline::of(bytes, &scan) {
            self.note_response(id, &outline);
            if outline.is_welcome() {
                self.links.welcome(id);
            }
            if !self.written.admits(now, id, &outline, bytes) {
                self.stats.written_already += 1;
                return;
            }
            if outline.status.is_none() && outline.is_invite() {
                self.links.expect_answer(id, now + 64 * self.config.t1);
            }
        }
        let listener = listener.map(|at| &self.config.listeners[at]);
        // A request that moved for its length changes only its Via (§18.1.1).
        let ours = if to.transport.is_stream() { &ours[..] } else { &[] };
        let named = Naming { transport, listener, offers_alias }.apply(bytes, &scan, ours);
        self.stats.messages_out += 1;
        self.write(now, id, named);
    }

    /// Any response ends the repetitions of an INVITE, and a final one those of other requests.
    fn note_response(&mut self, id: Connection, outline: &Outline<'_>) {
        if outline.status.is_some_and(|status| status >= 200 || outline.is_invite()) {
            self.repeats.end((id, outline.transaction()));
        }
    }

    /// No connection could be opened for this message.
    pub(super) fn fail(&mut self, outgoing: Outgoing) {
        if outgoing.to.transport.is_stream() {
            return self.answer(Refusal::NoConnection, &outgoing);
        }
        self.stats.fallen_back += u64::from(outgoing.bytes.len() > DATAGRAM_BYTES_MAX);
        self.outputs.push_back(Output::Datagram { to: outgoing.to.addr, bytes: outgoing.bytes });
    }

    /// Answers a request of an engine in the place of its receiver. If the answer is lost, the
    /// engine repeats the request.
    fn answer(&mut self, refusal: Refusal, outgoing: &Outgoing) {
        let Outgoing { to, bytes, .. } = outgoing;
        if let Some((_, bytes)) = refusal::answer(refusal, to.addr, bytes, &Scan::of(bytes)) {
            self.outputs.push_back(Output::Inbound { source: *to, bytes, is_fresh: false });
        }
    }

    fn listener_of(&self, transport: Transport) -> Option<usize> {
        self.config.listeners.iter().position(|listener| listener.transport == transport)
    }
}

/// Whether the URI that a request goes to next leaves its transport open. A private address other
/// than `to` is that of a phone behind NAT, which no connection reaches.
fn may_take_tcp(request: &Bytes, scan: &Scan<'_>, to: SocketAddr) -> bool {
    let uri = match (scan.route, scan.kind) {
        (Some(route), _) => {
            NameAddr::parse(&request.slice_ref(first_value(route))).ok().map(|route| route.uri)
        }
        (None, Kind::Request { uri, .. }) => Uri::parse(&request.slice_ref(uri)).ok(),
        (None, _) => None,
    };
    let is_private = |ip| matches!(ip, std::net::IpAddr::V4(ip) if ip.is_private());
    uri.is_some_and(|uri| {
        let transport = uri.param("transport").flatten().and_then(|name| Transport::parse(name));
        let named = uri.host().and_then(Host::ip);
        transport != Some(Transport::Udp) && (is_private(to.ip()) || !named.is_some_and(is_private))
    })
}

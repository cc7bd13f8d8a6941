//! Where a message goes by its URIs, its route set and its Via (RFC 3261 §12.2.1.1, §18.2.2).

use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use servlet::{NextHop, OutboundLeg};
use sip_message::{HeaderName, Headers, Host, NameAddr, Request, Uri};
use vocab::{Peer, Transport};

use super::contact;
use super::destination::{Choice, Destination};
use super::flow::PeerFlow;

/// A request and where it is sent.
pub(crate) struct Outgoing {
    pub(crate) request: Request,
    pub(crate) to: Destination,
}

/// How the first request to a callee gets there.
#[derive(Clone, Debug)]
pub(crate) struct TargetRoute {
    pub(crate) to: Destination,
    /// Its Route headers.
    pub(crate) path: Vec<Bytes>,
    pub(crate) is_behind_nat: bool,
    /// Of a phone that has registered on a connection.
    pub(crate) peer_flow: Option<Box<PeerFlow>>,
}

impl TargetRoute {
    pub(crate) fn hairpin() -> Self {
        Self { to: vocab::HAIRPIN.into(), path: Vec::new(), is_behind_nat: true, peer_flow: None }
    }

    /// Whether no other way leads to the callee, whatever routes the caller has brought along.
    pub(crate) fn is_the_only(&self) -> bool {
        let has_flow = matches!(self.to, Destination::Peer(Peer { flow: Some(_), .. }));
        has_flow || self.is_behind_nat || !self.path.is_empty()
    }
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
pub(crate) fn routed(target: Uri, routes: &[Bytes]) -> Option<(Uri, Vec<Bytes>, Uri)> {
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
        IpAddr::V6(ip) => ip.is_unspecified() || ip.is_multicast() || ip == vocab::HAIRPIN.ip(),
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

/// Where an application has said that a leg goes.
pub(crate) fn chosen(outbound: &OutboundLeg) -> Option<Destination> {
    match &outbound.next_hop {
        Some(NextHop::Addr(addr)) => Some(Destination::from(*addr)),
        Some(NextHop::Host { host, port }) => Some(at(host.clone(), *port)),
        None => destination(&outbound.target),
    }
}

/// Whether only hosts of one network, or of one machine, can reach an address.
pub(crate) fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            let [first, second, ..] = ip.octets();
            // RFC 6598: shared by the customers of a carrier.
            let is_shared = first == 100 && (64..128).contains(&second);
            ip.is_private() || ip.is_loopback() || ip.is_link_local() || is_shared
        }
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

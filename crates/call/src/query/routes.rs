//! The Route headers of a request beyond the one that names us (RFC 3261 §16.4, §16.12).
//!
//! The first Route of a request names the element that it was sent to, which is us; the second says
//! where the request is to go next. An IMS core sends calls to an application server in this way,
//! and names itself in the second Route. A Route back to the sender is always followed. Any other
//! is followed only if the operator allows it, for all requests or by `ims = true` for one peer,
//! because a stranger could otherwise make us send to hosts that only we can reach.

use std::net::SocketAddr;

use bytes::Bytes;
use sip_message::{NameAddr, Request, Uri};
use vocab::Peer;

use super::Known;
use crate::message::destination::Destination;
use crate::message::routing::destination;

impl Known<'_> {
    /// The routes that the request of our own takes over, as its dialog keeps them.
    pub(crate) fn remaining_routes(&self, server_tx: u16, request: &Request) -> Vec<Bytes> {
        let Ok(routes) = request.headers.route() else { return Vec::new() };
        let is_followed = self.next_route(server_tx, request).is_some();
        let rest = routes.iter().skip(1).take(self.setting.limits.routes_max);
        rest.filter(|_| is_followed).map(NameAddr::print).collect()
    }

    /// Where the first of them leads, if it is followed.
    pub(crate) fn next_route(&self, server_tx: u16, request: &Request) -> Option<Destination> {
        let routes = request.headers.route().ok()?;
        let next = &routes.get(1)?.uri;
        let sender = self.call.local.server_tx(server_tx)?.peer()?;
        if interface::Ims::is_in(&request.headers) {
            let has_address = next.host()?.ip().is_some();
            return back_to(sender, next).filter(|_| has_address).or_else(|| destination(next));
        }
        back_to(sender, next).or_else(|| destination(next).filter(|_| self.setting.follows_routes))
    }
}

/// The place that a URI names at the host that sent the request. A name cannot be looked up here:
/// it is taken for the sender's, who put it there.
fn back_to(sender: Peer, uri: &Uri) -> Option<Destination> {
    let ip = uri.host()?.ip().map_or(sender.addr.ip().to_canonical(), |ip| ip.to_canonical());
    let is_its = ip == sender.addr.ip().to_canonical();
    let port = uri.port().unwrap_or(5060);
    is_its.then(|| Destination::Peer(sender.at(SocketAddr::new(sender.addr.ip(), port))))
}

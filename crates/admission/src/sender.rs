//! What a request says of its sender, before anything is proven.

use std::net::SocketAddr;

use sip_message::{HeaderName, Request};

use crate::config::Config;
use crate::digest::Fields;
use crate::verdict::Arrived;

/// Headers with credentials that are read of one request.
const CREDENTIALS_MAX: usize = 8;

/// Where a phone is. Behind a peer that is what the peer has noted in the phone's Via.
pub(crate) fn sender(request: &Request, arrived: &Arrived, config: &Config) -> SocketAddr {
    let behind = config.peers.at(arrived.source).and_then(|_| {
        let via = request.headers.vias().ok()?.into_iter().nth(1)?;
        let port = via.rport().flatten().or(via.port).unwrap_or(5060);
        Some(SocketAddr::new(via.received().or(via.host.ip())?, port))
    });
    behind.unwrap_or(arrived.source)
}

pub(crate) fn credentials_of(request: &Request) -> impl Iterator<Item = Fields<'_>> {
    let lines = request.headers.iter().filter(|(name, _)| {
        matches!(name, HeaderName::Authorization | HeaderName::ProxyAuthorization)
    });
    lines.take(CREDENTIALS_MAX).filter_map(|(_, value)| Fields::read(value))
}

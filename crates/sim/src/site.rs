//! What all simulated sites share: addresses, a secret, and the settings of their engines.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use applications::b2bua::B2bua;
use call::{Edge, SessionTimers, Setting};
use servlet::NextHop;
use sip_message::Host;
use vocab::{SiteId, TokenSecret};

/// Where the balancer listens to the world.
pub(crate) const EDGE: SocketAddr = addr(10, 0, 0, 1, 5060);
/// Where the balancer listens to engines.
pub(crate) const EDGE_INNER: SocketAddr = addr(10, 0, 0, 1, 7060);
/// Where calls go: it hands each INVITE to the callee that its user part names.
pub(crate) const EXCHANGE: SocketAddr = addr(10, 3, 0, 1, 5060);

pub(crate) const fn addr(a: u8, b: u8, c: u8, d: u8, port: u16) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(a, b, c, d)), port)
}

/// The address of an engine's edge port.
pub(crate) fn engine_addr(site: SiteId, index: usize) -> SocketAddr {
    let site = u8::try_from(site.0).unwrap_or(u8::MAX);
    addr(10, 1, site, u8::try_from(index + 1).unwrap_or(u8::MAX), 6060)
}

/// The secret of the simulated deployment.
pub(crate) fn secret() -> TokenSecret {
    TokenSecret::new(*b"sixteen bytes ofa simulated site")
}

/// Test-sized session timers: a refresh every ten seconds.
pub(crate) const SESSION: Duration = Duration::from_secs(20);

pub(crate) fn setting(here: SiteId, session_expires: Duration) -> Setting {
    let routes = applications::b2bua::Config {
        default_next_hop: Some(NextHop::Addr(EXCHANGE)),
        ..applications::b2bua::Config::default()
    };
    let application = B2bua::new(routes);
    let edge = Edge { host: Host::Ip(EDGE.ip()), port: EDGE.port() };
    Setting {
        session: SessionTimers { session_expires, min_se: Duration::from_secs(2) },
        cseq_gap: 64,
        accounts: true,
        follows_routes: false,
        ..Setting::new(here, secret(), edge, vec![Arc::new(application)])
    }
}

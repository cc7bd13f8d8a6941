//! What `hosted = true` stands for: the address, the secret and the token of an application whose
//! code the hosts of a deployment run.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::Resolved;
use crate::secrets::Secret;
use crate::source::applied::digest;

/// The address on loopback at which the programs of a host take orders from each other.
pub const CONTROL_IP: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 74);
/// The port at which the service of a host takes the steps of hosted applications.
pub const GATEWAY_PORT: u16 = 7401;

/// Where this process sends those steps; `None` outside a deployment. Hosts that are tried on one
/// machine keep to their own addresses.
pub fn gateway(config: &Resolved) -> Option<SocketAddr> {
    config.member.as_ref()?;
    let own = config.admin.as_ref()?.listen.ip();
    let ip = if own.is_loopback() { own } else { IpAddr::V4(CONTROL_IP) };
    Some(SocketAddr::new(ip, GATEWAY_PORT))
}

/// The secret is the same at all hosts, because any of them may take a step of another one.
pub(super) fn secret(config: &Resolved, name: &str) -> Option<Secret> {
    let key = config.site_secret()?.call_key(&[b"hosted", b"secret", name.as_bytes()]);
    Some(Secret(key.to_string()))
}

/// The token counts only at this host, so that it is worthless once the host is shut out.
pub(super) fn token(config: &Resolved, name: &str) -> Option<Secret> {
    let Secret(of_host) = config.admin.as_ref()?.token.as_ref()?;
    Some(Secret(digest(&format!("hosted {name} {of_host}"))))
}

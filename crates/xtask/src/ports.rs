//! Ports of loopback for the servers that a bench or a test starts.
//!
//! A port is looked at some time before its server binds it. The kernel's own choice (port 0) would
//! not do, because servers that are started meanwhile make their connections from the same range.
//!
//! The end-to-end tests have their own `free_port` for another range, because `xtask` may import no
//! crate of the tests (see `tidy/edges.rs`).

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};

/// Below the ports that Linux gives to outgoing connections, and those of the end-to-end tests.
const PORTS: Range<u16> = 9_000..11_000;

static LOOKED_AT: AtomicU32 = AtomicU32::new(0);

/// A port that is free for TCP and UDP. It is not given again before all others were.
pub fn port() -> Result<u16, String> {
    port_of(PORTS)
}

fn port_of(ports: Range<u16>) -> Result<u16, String> {
    let span = u32::from(ports.end - ports.start);
    // Benches that run side by side begin at different places.
    let start = std::process::id() % span * 379;
    let next =
        |_| ports.start + ((start + LOOKED_AT.fetch_add(1, Ordering::Relaxed)) % span) as u16;
    let is_free = |port: &u16| {
        let address = (Ipv4Addr::LOCALHOST, *port);
        TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok()
    };
    let free = ports.clone().map(next).find(is_free);
    free.ok_or_else(|| format!("no port of {ports:?} is free on loopback"))
}

/// A loopback address with such a port.
pub fn address() -> Result<SocketAddr, String> {
    port().map(|port| (Ipv4Addr::LOCALHOST, port).into())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn ports_differ_and_are_none_that_a_connection_may_take() {
        let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap();
        let first: u16 = range.split_whitespace().next().unwrap().parse().unwrap();
        let ports: BTreeSet<u16> = (0..200).map(|_| port().unwrap()).collect();
        assert_eq!(ports.len(), 200);
        assert!(ports.iter().all(|port| *port < first), "{ports:?}");
    }

    #[test]
    fn a_port_that_is_taken_is_not_given() {
        // The socket that has looked at a port lives on briefly in a child of a parallel test.
        let holder = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let taken = holder.local_addr().unwrap().port();
        assert!(port_of(taken..taken + 1).unwrap_err().starts_with("no port of"));
    }
}

//! The protocol between engines and taps: its messages, and the engine's client for it.

mod client;
pub(crate) mod datagram;
mod watch;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use node_clients::reports::Reports;
use node_config::Config;
use tokio::net::UdpSocket;

pub(crate) use client::Client;

/// The taps by the names of their relays. They are watched from now on.
pub(crate) fn open(config: &Config, events: &Reports) -> BTreeMap<String, Client> {
    let mut taps = BTreeMap::new();
    for relay in config.media.iter().flat_map(|media| &media.relays) {
        let Some(address) = relay.tap else { continue };
        let client = Client::new(address, config.keyring());
        tokio::spawn(watch::watch(client.clone(), relay.name.clone(), events.clone()));
        taps.insert(relay.name.clone(), client);
    }
    taps
}

/// A socket that hears nobody but `peer`, on the address by which this machine reaches it.
pub(crate) async fn socket_to(peer: SocketAddr) -> io::Result<UdpSocket> {
    let any: IpAddr =
        if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(peer).await?;
    Ok(socket)
}

/// From the seed that the standard library draws for its hash maps.
pub(crate) fn random() -> u64 {
    RandomState::new().hash_one(())
}

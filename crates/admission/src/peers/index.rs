//! Finds a peer by its name or by an address, at a cost that their number hardly adds to. That
//! holds too where thousands of tenants have accounts at the address of one carrier.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use hashbrown::HashMap;
use ipnet::IpNet;

use super::TrustedPeer;
use crate::ownership::Serves;

/// All peers.
#[derive(Default)]
pub struct PeerIndex {
    by_name: BTreeMap<String, Filed>,
    by_network: HashMap<IpNet, BTreeMap<Naming, Rivals>>,
    /// How many of those networks have each length of prefix.
    lengths: BTreeMap<u8, usize>,
    called_in_to: usize,
}

struct Filed {
    peer: Arc<TrustedPeer>,
    rank: usize,
    places: Vec<(IpNet, Naming)>,
}

/// How a peer has come by a network.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Naming {
    WrittenWithPort(u16),
    Written,
    /// The DNS has given the address for a host of a trunk.
    Found,
}

/// Peers by their ranks and names.
type Ranked = BTreeMap<(usize, String), Arc<TrustedPeer>>;

/// The peers that name one network alike.
#[derive(Default)]
struct Rivals {
    all: Ranked,
    /// The same peers, by [`Serves::key`].
    by_office: HashMap<String, Ranked>,
}

impl PeerIndex {
    /// Adds or replaces a peer. Of two that fit a message alike, the one of the lower `rank` has
    /// it. `found` are the addresses that the DNS has given for the peer.
    pub fn insert(&mut self, peer: Arc<TrustedPeer>, rank: usize, found: &[IpAddr]) {
        self.remove(&peer.name);
        let written = peer.networks.iter().map(|network| {
            (network.hosts, network.port.map_or(Naming::Written, Naming::WrittenWithPort))
        });
        let found = found.iter().map(|ip| (ip.to_canonical().into(), Naming::Found));
        let places: Vec<_> = written.chain(found).collect();
        let key = (rank, peer.name.clone());
        for (network, naming) in &places {
            let namings = self.by_network.entry(*network).or_default();
            if namings.is_empty() {
                *self.lengths.entry(network.prefix_len()).or_default() += 1;
            }
            let rivals = namings.entry(*naming).or_default();
            rivals.all.insert(key.clone(), peer.clone());
            let of_office = rivals.by_office.entry(peer.serves.key().into()).or_default();
            of_office.insert(key.clone(), peer.clone());
        }
        self.called_in_to += usize::from(is_called_in_to(&peer));
        self.by_name.insert(key.1, Filed { peer, rank, places });
    }

    /// Removes the peer of this name, if there is one.
    pub fn remove(&mut self, name: &str) {
        let Some(Filed { peer, rank, places }) = self.by_name.remove(name) else { return };
        self.called_in_to -= usize::from(is_called_in_to(&peer));
        let key = (rank, name.to_owned());
        for (network, naming) in places {
            let Some(namings) = self.by_network.get_mut(&network) else { continue };
            let Some(rivals) = namings.get_mut(&naming) else { continue };
            rivals.remove(&key, &peer.serves);
            if rivals.all.is_empty() {
                namings.remove(&naming);
            }
            if namings.is_empty() {
                self.by_network.remove(&network);
                self.lengths.entry(network.prefix_len()).and_modify(|count| *count -= 1);
                self.lengths.retain(|_, count| *count > 0);
            }
        }
    }

    pub(super) fn named(&self, name: &str) -> Option<&Arc<TrustedPeer>> {
        self.by_name.get(name).map(|filed| &filed.peer)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &TrustedPeer> {
        self.by_name.values().map(|filed| &*filed.peer)
    }

    pub(super) fn has_any_called_in_to(&self) -> bool {
        self.called_in_to > 0
    }

    pub(super) fn on_line(
        &self,
        address: SocketAddr,
        line: Option<&[u8]>,
        tenant: Option<&str>,
    ) -> Option<&Arc<TrustedPeer>> {
        let (place, rivals) = self.narrowest(address)?;
        let named = line.and_then(|name| self.by_name.get(str::from_utf8(name).ok()?));
        if let Some(Filed { peer, places, .. }) = named
            && peer.trunk.is_some()
            && places.contains(&place)
        {
            return Some(peer);
        }
        let serving = Serves::keys_for(tenant).into_iter();
        let serving = serving.filter_map(|key| rivals.by_office.get(key)?.first_key_value());
        let first = serving.min_by_key(|(rank, _)| *rank).or(rivals.all.first_key_value());
        first.map(|(_, peer)| peer)
    }

    fn narrowest(&self, address: SocketAddr) -> Option<((IpNet, Naming), &Rivals)> {
        let order = [Naming::WrittenWithPort(address.port()), Naming::Written, Naming::Found];
        self.lengths.keys().rev().find_map(|length| {
            let network = IpNet::new(address.ip().to_canonical(), *length).ok()?.trunc();
            let namings = self.by_network.get(&network)?;
            order.iter().find_map(|naming| Some(((network, *naming), namings.get(naming)?)))
        })
    }
}

impl Rivals {
    fn remove(&mut self, key: &(usize, String), serves: &Serves) {
        self.all.remove(key);
        let Some(of_office) = self.by_office.get_mut(serves.key()) else { return };
        of_office.remove(key);
        if of_office.is_empty() {
            self.by_office.remove(serves.key());
        }
    }
}

fn is_called_in_to(peer: &TrustedPeer) -> bool {
    peer.trunk.as_ref().is_some_and(|trunk| trunk.is_called_in_to)
}

#[cfg(test)]
mod tests;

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
    /// Those that are trunks with an account, by that account.
    by_account: HashMap<String, Ranked>,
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
            if let Some(account) = account_of(&peer) {
                let with_account = rivals.by_account.entry(account.into()).or_default();
                with_account.insert(key.clone(), peer.clone());
            }
        }
        self.called_in_to += usize::from(peer.is_called_in_to());
        self.by_name.insert(key.1, Filed { peer, rank, places });
    }

    /// Removes the peer of this name, if there is one.
    pub fn remove(&mut self, name: &str) {
        let Some(Filed { peer, rank, places }) = self.by_name.remove(name) else { return };
        self.called_in_to -= usize::from(peer.is_called_in_to());
        let key = (rank, name.to_owned());
        for (network, naming) in places {
            let Some(namings) = self.by_network.get_mut(&network) else { continue };
            let Some(rivals) = namings.get_mut(&naming) else { continue };
            rivals.remove(&key, &peer);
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
        if let Some(trunk) = line.and_then(|line| self.trunk_of_line(address, line)) {
            return Some(trunk);
        }
        let (_, rivals) = self.narrowest(address)?;
        let serving = Serves::keys_for(tenant).into_iter();
        let serving = serving.filter_map(|key| rivals.by_office.get(key)?.first_key_value());
        let first = serving.min_by_key(|(rank, _)| *rank).or(rivals.all.first_key_value());
        first.map(|(_, peer)| peer)
    }

    /// The trunk that a `line` parameter names, if its carrier has this address.
    pub(super) fn trunk_of_line(
        &self,
        address: SocketAddr,
        line: &[u8],
    ) -> Option<&Arc<TrustedPeer>> {
        let Filed { peer, places, .. } = self.by_name.get(str::from_utf8(line).ok()?)?;
        let (place, _) = self.narrowest(address)?;
        (peer.trunk.is_some() && places.contains(&place)).then_some(peer)
    }

    /// The trunk at this address that has this account. `None` if several offices have one.
    pub(super) fn trunk_of_account(
        &self,
        address: SocketAddr,
        account: &str,
    ) -> Option<&Arc<TrustedPeer>> {
        let (_, rivals) = self.narrowest(address)?;
        let mut trunks = rivals.by_account.get(account)?.values();
        let first = trunks.next()?;
        trunks.all(|other| other.serves == first.serves).then_some(first)
    }

    /// Whether peers of more than one office have this address. Shared trunks count as an office.
    pub(super) fn has_several_offices_at(&self, address: SocketAddr) -> bool {
        self.narrowest(address).is_some_and(|(_, rivals)| rivals.by_office.len() > 1)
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
    fn remove(&mut self, key: &(usize, String), peer: &TrustedPeer) {
        self.all.remove(key);
        remove_from_group(&mut self.by_office, peer.serves.key(), key);
        if let Some(account) = account_of(peer) {
            remove_from_group(&mut self.by_account, account, key);
        }
    }
}

/// Removes a peer from a group, and the group itself when it has become empty.
fn remove_from_group(groups: &mut HashMap<String, Ranked>, name: &str, key: &(usize, String)) {
    let Some(group) = groups.get_mut(name) else { return };
    group.remove(key);
    if group.is_empty() {
        groups.remove(name);
    }
}

fn account_of(peer: &TrustedPeer) -> Option<&str> {
    peer.trunk.as_ref()?.account.as_deref()
}

#[cfg(test)]
mod tests;

//! The index against a search of all peers, while peers come, change and go.

use std::cmp::Reverse;

use super::*;
use crate::TrunkPeer;

const NETWORKS: [&str; 6] =
    ["192.0.2.1", "192.0.2.1:5060", "192.0.2.0/30", "192.0.2.0/24", "192.0.2.9", "2001:db8::/32"];
const SOURCES: [&str; 5] =
    ["192.0.2.1:5060", "[::ffff:192.0.2.1]:7", "192.0.2.2:5060", "192.0.2.9:1", "[2001:db8::1]:1"];

/// The peers by rank, each with the address that the DNS has given.
type Model = BTreeMap<usize, (TrustedPeer, IpAddr)>;

fn search<'a>(all: &'a Model, at: SocketAddr, line: &str, tenant: Option<&str>) -> Option<&'a str> {
    let fitting = all.iter().filter_map(|(rank, (peer, found))| {
        let written = peer.networks.iter().filter(|network| network.has(at));
        let written = written.map(|network| (network.hosts.prefix_len(), network.port, true));
        let found = (*found == at.ip().to_canonical()).then_some((32, None, false));
        let narrowness = written.chain(found).max()?;
        Some((narrowness, peer.name == line, peer.serves.has(tenant), Reverse(rank), &*peer.name))
    });
    fitting.max().map(|(.., name)| name)
}

#[test]
fn the_index_finds_what_a_search_finds_and_keeps_nothing_of_removed_peers() {
    let mut state = 1_u32;
    let mut draw = |count: usize| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 16) as usize % count
    };
    let offices = [Serves::Operator, Serves::All, Serves::Tenant("a".into())];
    let mut index = PeerIndex::default();
    let mut model = Model::new();
    for _ in 0..2_000 {
        let rank = draw(6);
        let peer = TrustedPeer {
            name: format!("p{rank}"),
            networks: (0..draw(3)).map(|_| NETWORKS[draw(6)].parse().unwrap()).collect(),
            serves: offices[draw(3)].clone(),
            trunk: Some(TrunkPeer { is_called_in_to: draw(2) == 0, ..TrunkPeer::default() }),
            ..TrustedPeer::default()
        };
        if draw(3) == 0 {
            index.remove(&peer.name);
            model.remove(&rank);
        } else {
            let found = IpAddr::from([192, 0, 2, [1, 2, 77][draw(3)]]);
            index.insert(Arc::new(peer.clone()), rank, &[found]);
            model.insert(rank, (peer, found));
        }
        for at in SOURCES.map(|source| source.parse().unwrap()) {
            let line = format!("p{}", draw(12));
            let tenant = [None, Some("a"), Some("b")][draw(3)];
            let found = index.on_line(at, Some(line.as_bytes()), tenant);
            assert_eq!(found.map(|peer| &*peer.name), search(&model, at, &line, tenant));
        }
    }
    model.values().for_each(|(peer, _)| index.remove(&peer.name));
    assert!(index.by_network.is_empty() && index.lengths.is_empty() && index.called_in_to == 0);
}

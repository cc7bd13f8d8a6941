//! Through which edge a datagram leaves while the link between the hosts is cut.

use super::*;

fn edge(host: u8) -> SocketAddr {
    ([10, 0, 0, host], 6_060).into()
}

/// The edge that an engine beside edge 1 chooses, when only that edge has pinged it.
fn chosen(use_of_near_edge: EdgeUse, peer: SocketAddr) -> SocketAddr {
    let now = Instant(1 << 40);
    let config = EdgeConfig {
        secret: TokenSecret::new([7; 32]),
        edges: vec![edge(1), edge(2)],
        near: Some(edge(1)),
        have_own_addresses: false,
        ours: Bytes::new(),
    };
    let advice_on = |host: u8, edge_use| HostAdvice {
        relay: None,
        edge: edge(host),
        public: ([192, 0, 2, host], 29_999).into(),
        edge_use,
        relay_choice: Default::default(),
        relay_proof: Default::default(),
        cut_trunks: Vec::new(),
        is_left: false,
        is_stopping: false,
    };
    let advice = Advice {
        hosts: vec![advice_on(1, use_of_near_edge), advice_on(2, EdgeUse::All)],
        ..Advice::default()
    };
    let sites = SitesSeen { advice, ..SitesSeen::default() };
    let mut edges = Edges::new(now, config);
    edges.note_ping(now, edge(1), &Verdict { is_missed: false, sites: Some(sites) });
    let (edge, _frame) = edges.frame(now, peer.into(), None, Bytes::new()).unwrap();
    edge
}

#[test]
fn only_the_holder_of_the_address_sends_to_a_phone_even_if_it_is_out_of_touch() {
    let phone = ([198, 51, 100, 7], 5_060).into();
    assert_eq!(chosen(EdgeUse::All, phone), edge(1));
    assert_eq!(chosen(EdgeUse::Connections, phone), edge(2));
}

#[test]
fn the_phone_of_a_drill_is_reached_through_the_edge_of_its_own_host() {
    assert_eq!(chosen(EdgeUse::Connections, ([192, 0, 2, 1], 40_000).into()), edge(1));
}

//! Whom an edge asks, and how often.

use super::*;

fn peer(host: u8, port: u16) -> SocketAddr {
    ([192, 0, 2, host], port).into()
}

#[test]
fn the_last_four_addresses_are_asked_once_each() {
    let mut check = LineCheck::default();
    for host in 1..=6 {
        check.note_response(peer(host, 5060));
    }
    check.note_response(peer(5, 7000));
    let expected = [peer(5, 7000), peer(6, 5060), peer(4, 5060), peer(3, 5060)];
    assert_eq!(check.take_due(Instant(0), Duration::ZERO), expected);
}

#[test]
fn a_long_outage_costs_a_peer_six_requests_a_minute() {
    let mut check = LineCheck::default();
    check.note_response(peer(1, 5060));
    let mut requests_by_minute = [0; 2];
    for tenths in 6..1_200 {
        let lasted = Duration::from_millis(100 * tenths);
        requests_by_minute[tenths as usize / 600] +=
            check.take_due(Instant(0) + lasted, lasted).len();
    }
    assert_eq!(requests_by_minute, [17, 6]);
}

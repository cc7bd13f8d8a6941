//! What a planned stop waits for, and when it does not wait at all.

use super::moves::{moving, runs};
use super::*;

const BOTH: Stopping = Stopping { edge: true, site: true };

/// Repeats the request of a host's service while SIP arrives at one edge, and ends each run of
/// `move` at once. Returns the seconds after which the host may stop.
fn seconds_to_hand_over(hosts: &mut Hosts, stopping: Stopping, sip_at: usize) -> Option<u64> {
    for tenths in 0..500 {
        hosts.cores[A].handle_input(hosts.now, Input::HandOver(stopping));
        if !hosts.cores[A].is_handing_over() {
            return Some(tenths / 10);
        }
        hosts.traffic[sip_at].sip_at = Some(hosts.now);
        hosts.pass(100);
        hosts.cores[B].handle_input(hosts.now, Input::Moved(true));
    }
    None
}

fn serving(shares_address: bool) -> Hosts {
    let mut hosts = moving(shares_address);
    runs(&mut hosts, 40, &[A], true);
    hosts
}

#[test]
fn an_edge_leaves_the_dns_and_waits_for_the_ttl() {
    for (ttl_s, seconds) in [(10, 11), (30, 31)] {
        let mut hosts = serving(false);
        hosts.cores[A].set_dns_ttl(Duration::from_secs(ttl_s));
        assert_eq!(seconds_to_hand_over(&mut hosts, BOTH, A), Some(seconds));
        assert!(hosts.cores[B].table()[A].out_of_dns);
        let advice = hosts.advice(B, A);
        assert!(advice.is_left && advice.is_stopping);
        assert_eq!(hosts.cores[B].advice().stopping_site, Some(SiteId(1)));
    }
}

#[test]
fn an_edge_waits_until_the_moving_address_has_left_it() {
    let mut hosts = serving(true);
    assert_eq!(seconds_to_hand_over(&mut hosts, BOTH, A), None);
    assert_eq!(hosts.announced(), [Announce::Last, Announce::Usual]);
    assert!(!hosts.advice(B, A).is_left);
    assert_eq!(seconds_to_hand_over(&mut hosts, BOTH, B), Some(0));
}

#[test]
fn a_site_that_stops_alone_leaves_the_edge_in_use() {
    let mut hosts = serving(false);
    let site = Stopping { edge: false, site: true };
    assert_eq!(seconds_to_hand_over(&mut hosts, site, A), Some(0));
    assert_eq!(hosts.cores[B].advice().stopping_site, Some(SiteId(1)));
    assert!(!hosts.advice(B, A).is_left && !hosts.cores[B].table()[A].out_of_dns);
    hosts.cores[A].note_busy_sites(Some(hosts.now));
    assert!(hosts.cores[A].is_handing_over());
    hosts.pass(4_000);
    assert_eq!(hosts.cores[B].advice().stopping_site, None, "the service has stopped asking");
}

#[test]
fn nothing_is_handed_to_a_host_that_is_gone_or_stops_too() {
    let mut hosts = serving(false);
    hosts.stopped.push(B);
    hosts.pass(1_000);
    assert_eq!(seconds_to_hand_over(&mut hosts, BOTH, A), Some(0));

    let mut hosts = serving(false);
    hosts.cores[B].handle_input(hosts.now, Input::HandOver(BOTH));
    hosts.pass(200);
    assert_eq!(seconds_to_hand_over(&mut hosts, BOTH, A), Some(0));
    assert_eq!(hosts.cores[A].advice().stopping_site, Some(SiteId(2)));
}

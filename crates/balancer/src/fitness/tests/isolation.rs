//! A host loses both other hosts at once.

use super::*;

fn with_isolated(host: usize) -> Hosts {
    let mut hosts = Hosts::well();
    hosts.pass(3_000);
    hosts.cut(host, Path::Public);
    hosts.cut(host, Path::Private);
    hosts
}

#[test]
fn the_holder_of_the_address_falls_silent_at_once_and_is_unready_for_only_5_s() {
    let mut hosts = with_isolated(A);
    hosts.pass(300);
    assert_eq!(EDGES.map(|edge| hosts.cores[edge].is_muted(hosts.now)), [true, false]);
    hosts.pass(4_000);
    assert!(!hosts.cores[A].is_giving_up());
    hosts.pass(1_500);
    assert!(hosts.cores[A].is_giving_up() && hosts.cores[A].have_phones_to_leave());
    assert_eq!(hosts.announced()[A], Announce::Last);
    hosts.pass(5_000);
    assert!(!hosts.cores[A].is_giving_up() && !hosts.cores[A].is_muted(hosts.now));
}

#[test]
fn an_edge_stays_silent_if_no_request_shows_that_it_has_kept_the_address() {
    let mut hosts = with_isolated(A);
    hosts.pass(3_000);
    let last_request_at = hosts.now;
    hosts.pass(60_000);
    assert!(hosts.cores[A].is_muted(last_request_at));
}

#[test]
fn a_host_that_loses_the_others_one_after_the_other_goes_on() {
    let mut hosts = Hosts { stopped: vec![W], ..Hosts::well() };
    hosts.pass(3_000);
    hosts.stopped = vec![W, B];
    for _ in 0..120 {
        hosts.pass(100);
        assert!(!hosts.cores[A].is_muted(hosts.now) && !hosts.cores[A].is_giving_up());
    }
}

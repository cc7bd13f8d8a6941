//! Who runs the `move` program, when, and with which lists.

use super::*;

/// A run as its host, its fit edges and its unfit ones.
type Run = (usize, Vec<usize>, Vec<usize>);

pub(super) fn moving(shares_address: bool) -> Hosts {
    let mut hosts = Hosts::starting();
    for (core, traffic) in hosts.cores.iter_mut().zip(&mut hosts.traffic) {
        core.config.moves = true;
        core.config.shares_address = shares_address;
        traffic.reached = vec![SiteId(1), SiteId(2)];
    }
    hosts
}

/// Lets time pass while SIP arrives at some edges. Each run ends at once.
pub(super) fn runs(
    hosts: &mut Hosts,
    seconds: u64,
    sip_at: &[usize],
    has_succeeded: bool,
) -> Vec<Run> {
    let mut all = Vec::new();
    for _ in 0..10 * seconds {
        for edge in sip_at {
            hosts.traffic[*edge].sip_at = Some(hosts.now);
        }
        hosts.pass(100);
        for edge in EDGES {
            if let Some(Move { fit, unfit, .. }) = hosts.cores[edge].wanted_move().cloned() {
                all.push((edge, fit, unfit));
                hosts.cores[edge].handle_input(hosts.now, Input::Moved(has_succeeded));
            }
        }
    }
    all
}

#[test]
fn a_dead_edge_leaves_the_records_at_once_and_returns_after_its_probation() {
    let mut hosts = moving(false);
    assert_eq!(runs(&mut hosts, 40, &EDGES, true), [(A, vec![A, B], vec![])]);
    hosts.stopped.push(A);
    assert_eq!(runs(&mut hosts, 2, &[B], true), [(B, vec![B], vec![A])]);
    assert_eq!(runs(&mut hosts, 5, &[B], true), []);
    hosts.stopped.clear();
    assert_eq!(runs(&mut hosts, 25, &EDGES, true), []);
    let out_of_dns = |hosts: &Hosts| EDGES.map(|edge| hosts.cores[B].table()[edge].out_of_dns);
    assert_eq!(out_of_dns(&hosts), [true, false]);
    assert_eq!(runs(&mut hosts, 60, &EDGES, true), [(A, vec![A, B], vec![])]);
    assert_eq!(out_of_dns(&hosts), [false, false]);
}

#[test]
fn a_host_that_is_cut_off_takes_nothing_and_the_address_does_not_go_back() {
    let mut hosts = moving(true);
    assert_eq!(runs(&mut hosts, 20, &[A], true), []);
    hosts.cut(A, Path::Public);
    hosts.cut(A, Path::Private);
    assert_eq!(runs(&mut hosts, 20, &[], true), [(B, vec![B], vec![A])]);
    hosts.cuts.clear();
    assert_eq!(runs(&mut hosts, 200, &[B], true), []);
}

#[test]
fn an_address_that_is_nowhere_is_taken_by_one_host() {
    assert_eq!(runs(&mut moving(true), 50, &[], true), [(A, vec![A], vec![B])]);
}

#[test]
fn a_run_ends_when_its_host_loses_the_majority_before_the_other_begins() {
    let mut hosts = moving(false);
    hosts.pass(3_000);
    assert!(hosts.cores[A].wanted_move().is_some());
    hosts.cut(A, Path::Public);
    hosts.cut(A, Path::Private);
    hosts.pass(1_000);
    assert_eq!(EDGES.map(|edge| hosts.cores[edge].wanted_move().is_some()), [false; 2]);
    hosts.pass(1_000);
    assert_eq!(EDGES.map(|edge| hosts.cores[edge].wanted_move().is_some()), [false, true]);
}

#[test]
fn without_a_witness_a_host_needs_fresh_sip_and_one_that_started_alone_only_adds() {
    let adds = (B, vec![B], vec![]);
    let removes = (B, vec![B], vec![A]);
    for (together_s, expected) in [(5, [removes]), (0, [adds])] {
        let mut hosts = moving(false);
        runs(&mut hosts, together_s, &EDGES, true);
        hosts.stopped = vec![W];
        runs(&mut hosts, together_s, &EDGES, true);
        hosts.stopped = vec![A, W];
        assert_eq!(runs(&mut hosts, 20, &[], true), []);
        assert_eq!(runs(&mut hosts, 20, &[B], true), expected);
        hosts.stopped.clear();
        assert_eq!(runs(&mut hosts, 35, &EDGES, true).last(), Some(&(A, vec![A, B], vec![])));
    }
}

#[test]
fn a_host_that_loses_both_others_at_once_leaves_the_records_alone() {
    let mut hosts = moving(false);
    runs(&mut hosts, 5, &EDGES, true);
    hosts.stopped = vec![A, W];
    assert_eq!(runs(&mut hosts, 60, &[B], true), []);
}

#[test]
fn a_program_that_fails_is_tried_after_ever_longer_pauses() {
    let mut hosts = moving(false);
    assert_eq!(runs(&mut hosts, 20, &EDGES, false).len(), 4);
    assert_eq!(runs(&mut hosts, 120, &EDGES, false).len(), 3);
}

#[test]
fn a_host_that_outlives_the_witness_and_then_the_holder_takes_the_address() {
    for (apart_s, expected) in [(5, vec![(B, vec![B], vec![A])]), (0, vec![])] {
        let mut hosts = moving(true);
        runs(&mut hosts, 5, &[A], true);
        hosts.stopped = vec![W];
        runs(&mut hosts, apart_s, &[A], true);
        hosts.stopped = vec![A, W];
        assert_eq!(runs(&mut hosts, 3, &[], true), expected);
    }
}

#[test]
fn two_hosts_that_are_parted_without_a_witness_move_the_address_once() {
    let mut hosts = moving(true);
    runs(&mut hosts, 5, &[A], true);
    hosts.stopped = vec![W];
    runs(&mut hosts, 5, &[A], true);
    hosts.cut(A, Path::Public);
    hosts.cut(A, Path::Private);
    assert_eq!(runs(&mut hosts, 3, &[A], true), [(B, vec![B], vec![A])]);
    runs(&mut hosts, 1, &[B], true);
    assert_eq!(runs(&mut hosts, 300, &[], true), []);
}

#[test]
fn the_last_host_gives_the_other_site_up_unless_it_has_lost_everybody_at_once() {
    let both = Some(vec![SiteId(1), SiteId(2)]);
    for (apart_s, served_elsewhere) in [(5, Some(vec![])), (0, both.clone())] {
        let mut hosts = moving(false);
        runs(&mut hosts, 5, &EDGES, true);
        hosts.stopped = vec![W];
        runs(&mut hosts, apart_s, &EDGES, true);
        hosts.stopped = vec![A, W];
        runs(&mut hosts, 5, &[], true);
        assert_eq!(hosts.cores[B].served_elsewhere(), both, "b may be cut off itself");
        runs(&mut hosts, 1, &[B], true);
        assert_eq!(hosts.cores[B].served_elsewhere(), served_elsewhere);
    }
}

#[test]
fn sip_that_overtakes_the_beacons_after_a_cut_changes_no_record() {
    let mut hosts = moving(false);
    runs(&mut hosts, 40, &EDGES, true);
    hosts.cut(A, Path::Public);
    hosts.cut(A, Path::Private);
    assert_eq!(runs(&mut hosts, 40, &[B], true), [(B, vec![B], vec![A])]);
    hosts.traffic[A].sip_at = Some(hosts.now);
    hosts.pass(300);
    assert_eq!(hosts.cores[A].wanted_move(), None);
    hosts.cuts.clear();
    assert_eq!(runs(&mut hosts, 25, &EDGES, true), []);
    assert_eq!(runs(&mut hosts, 10, &EDGES, true), [(A, vec![A, B], vec![])]);
}

#[test]
fn a_witness_with_one_path_confirms_a_death_but_no_cut_link() {
    for path in [Path::Public, Path::Private] {
        let mut hosts = moving(false);
        hosts.pass(5_000);
        hosts.cut(W, path);
        hosts.cut(A, Path::Private);
        hosts.pass(5_000);
        assert_eq!(hosts.cores[B].served_elsewhere(), Some(vec![SiteId(1), SiteId(2)]));
        hosts.stopped = vec![A];
        runs(&mut hosts, 2, &[], true);
        let has_given_up = hosts.cores[B].served_elsewhere() == Some(vec![]);
        assert_eq!(has_given_up, path == Path::Private, "b needs a proof of its own line");
        runs(&mut hosts, 1, &[B], true);
        assert_eq!(hosts.cores[B].served_elsewhere(), Some(vec![]));
    }
}

#[test]
fn a_run_that_failed_for_want_of_a_line_is_repeated_when_the_line_is_back() {
    let mut hosts = moving(false);
    runs(&mut hosts, 40, &EDGES, true);
    hosts.stopped = vec![A];
    hosts.cut(B, Path::Public);
    runs(&mut hosts, 40, &[], false);
    hosts.cuts.clear();
    assert_eq!(runs(&mut hosts, 1, &[], true), [(B, vec![B], vec![A])]);
}

/// Host a has the floating address, and a line is cut some time after a fault of the witness.
fn parted_after(fault: fn(&mut Hosts), line: usize) -> Hosts {
    let mut hosts = moving(true);
    runs(&mut hosts, 5, &[A], true);
    hosts.traffic[A].response_at = Some(hosts.now);
    fault(&mut hosts);
    runs(&mut hosts, 5, &[A], true);
    hosts.cut(line, Path::Public);
    hosts
}

#[test]
fn without_a_witness_the_address_leaves_a_holder_that_nothing_reaches_and_does_not_go_back() {
    let faults: [fn(&mut Hosts); 2] = [|it| it.stopped.push(W), |it| it.cut(W, Path::Public)];
    for fault in faults {
        let mut hosts = parted_after(fault, A);
        assert_eq!(runs(&mut hosts, 3, &[], true), [(B, vec![B], vec![A])]);
        assert_eq!(runs(&mut hosts, 1, &[B], true), []);
        assert!(runs(&mut hosts, 200, &[], true).iter().all(|(host, ..)| *host == B));
    }
}

#[test]
fn a_holder_that_no_beacon_reaches_asks_its_phones_and_keeps_the_address_if_they_answer() {
    let mut hosts = parted_after(|it| it.stopped.push(W), B);
    hosts.pass(800);
    hosts.traffic[A].sip_at = Some(hosts.now);
    assert_eq!(runs(&mut hosts, 60, &[], true), []);
}

#[test]
fn a_holder_without_peers_on_udp_is_not_suspected() {
    let mut hosts = parted_after(|it| it.stopped.push(W), B);
    hosts.traffic[A].response_at = None;
    assert_eq!(runs(&mut hosts, 60, &[], true), []);
}

#[test]
fn a_holder_is_not_suspected_when_the_witness_loses_both_lines() {
    let mut hosts = parted_after(|_| {}, A);
    hosts.cut(B, Path::Public);
    assert_eq!(runs(&mut hosts, 8, &[], true), []);
}

#[test]
fn a_run_on_suspicion_ends_when_the_holder_is_reached_again() {
    let mut hosts = parted_after(|it| it.stopped.push(W), B);
    hosts.pass(5_000);
    assert!(hosts.cores[B].wanted_move().is_some());
    hosts.cuts.clear();
    hosts.pass(300);
    assert_eq!(hosts.cores[B].wanted_move(), None);
}

#[test]
fn an_edge_whose_line_is_down_serves_no_site_unless_sip_still_reaches_it() {
    let both = vec![SiteId(1), SiteId(2)];
    for (sip_at, served) in [(vec![B], vec![]), (vec![A, B], both.clone())] {
        let mut hosts = moving(false);
        runs(&mut hosts, 5, &EDGES, true);
        hosts.cut(A, Path::Public);
        runs(&mut hosts, 2, &sip_at, true);
        assert_eq!(hosts.cores[B].served_elsewhere(), Some(served));
        assert_eq!(hosts.cores[A].served_elsewhere(), Some(both.clone()));
    }
}

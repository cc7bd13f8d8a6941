//! A site stands still, and what has waited meanwhile is done in time or not at all.

use super::parties::{Call, Kind, Party, call};
use super::scenario::{EVER, SITE_1, SITE_2, Scenario};
use super::story::{SITE_2_WAKES, every_ms, one_tells};
use crate::mixed::layout::Front;

#[test]
fn a_put_is_under_way_when_its_site_freezes_and_is_overtaken_at_the_other() {
    let variants = every_ms(5, 10.005, 10.02).map(|stops_at| {
        Scenario::behind(Front::One)
            .with(Party::Watcher { subscribes_at: 7.0, puts_at: vec![10.0, 15.0, 25.0] })
            .paused(SITE_1, stops_at..20.0)
    });
    let story =
        ["site 1 takes Engine(Told", "FAULT begins", "> site 2: event 2", "< site 1: NotNow"];
    one_tells(variants, &story);
}

/// The ring time ends at 11.25 s, before the callee's next retransmission. The early answer waits
/// in the socket of the site, and the late one at a balancer that has missed the site already.
#[test]
fn a_callee_answers_during_a_pause_shortly_before_the_ring_time_ends() {
    for (front, rings_for) in [(Front::Foreign, 2.8), (Front::One, 2.8), (Front::One, 3.7)] {
        Scenario::behind(front)
            .with(Call { kind: Kind::ToUser, rings_for, ..call(7.2..20.0) })
            .paused(SITE_1, 10.0..11.1)
            .tells(&[
                "FAULT begins",
                "#0.1 > .. 200 OK",
                "site 1 takes Engine(StoodStill",
                "no #0.1 > .. 200 OK",
                "site 1 takes Engine .. SIP/2.0 200",
                "#0.0 < site 1: 200 OK .. INVITE",
            ]);
    }
}

#[test]
fn a_reinvite_that_waits_for_the_relay_in_an_overdue_copy_never_leaves() {
    let variants = every_ms(1, 10.1445, 10.1565).map(|stops_at| {
        Scenario::behind(Front::Foreign)
            .with(Call { kind: Kind::Relayed { relay_dies_at: 10.0 }, ..call(7.0..60.0) })
            .paused(SITE_1, stops_at..65.0)
    });
    let story = [
        "site 1 takes .. Put .. CSeq: 3 INVITE",
        "#0.0 > .. UPDATE",
        SITE_2_WAKES,
        r#"site 2 orders {"offer""#,
        "no #0.1 < .. CSeq: 3 INVITE",
    ];
    one_tells(variants, &story);
}

/// The refreshes are due at 53 s, and the sessions expire at 68 s. There are several calls because
/// each one puts its overdue refresh off by another time.
#[test]
fn calls_that_wake_shortly_before_their_sessions_expire_are_refreshed_in_time() {
    let mut scenario =
        Scenario::behind(Front::One).dead(SITE_1, 50.0..EVER).paused(SITE_2, 50.0..63.0);
    for _ in 0..4 {
        scenario = scenario.with(Call { refreshes: false, ..call(7.0..75.0) });
    }
    scenario.tells(&["no < .. : UPDATE", "FAULT ends", SITE_2_WAKES, "#0.0 < site 2: UPDATE"]);
}

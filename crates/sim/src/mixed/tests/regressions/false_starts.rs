//! Site 1 takes a first request unheard, and its retransmission begins a twin at site 2. The false
//! start must neither ring the callee again nor replace the twin.

use super::parties::{Call, Kind, Party, call};
use super::scenario::{
    BALANCER_1, BALANCER_2, BEYOND_CENTRE_1, CENTRE_1, SITE_1, SITE_2, Scenario,
};
use super::story::{every_ms, one_tells};
use crate::mixed::layout::{Front, Place};

const FALSE_START: &str = "site 1 takes .. command: Put .. base: None";
const TWIN_RINGS: &str = "#0.1 < site 2: INVITE";
const TWIN_ENDS: &str = "#0.0 < site 2: BYE";
const FINDS_TWIN: &str = "site 1 takes Engine .. Pulled .. origin: site2";
/// The record of the twin is gone, so a stub stands for its tombstone.
const FINDS_ITS_END: &str = "site 1 takes Engine .. Pulled .. origin: site2 .. schema: 0";
const NO_INVITE: &str = "no #0.1 < .. : INVITE";

#[test]
fn a_twin_begins_while_site_1_hears_everybody_and_nobody_hears_it() {
    Scenario::behind(Front::Two)
        .three_sites()
        .with(call(10.1..20.0))
        .cut_one_way(CENTRE_1, BEYOND_CENTRE_1, 10.0..11.95)
        .tells(&["no site 1 takes Engine(MayBeReplaced(true", FINDS_TWIN, NO_INVITE]);
}

#[test]
fn a_false_start_that_crosses_does_not_hide_its_twin_that_has_ended() {
    Scenario::behind(Front::Two)
        .with(call(10.1..16.0))
        .cut_one_way(CENTRE_1, BEYOND_CENTRE_1, 10.0..30.0)
        .tells(&[TWIN_ENDS, "site 2 takes .. StoreDormant", FINDS_TWIN, NO_INVITE]);
}

#[test]
fn a_false_start_is_heard_when_the_record_of_its_twin_is_gone() {
    Scenario::behind(Front::Two)
        .three_sites()
        .with(Call { kind: Kind::Charged, ..call(10.1..13.0) })
        .cut_one_way(CENTRE_1, BEYOND_CENTRE_1, 10.0..48.0)
        .tells(&[FALSE_START, TWIN_ENDS, NO_INVITE, FINDS_ITS_END, NO_INVITE]);
}

#[test]
fn a_false_start_stands_still_until_the_record_of_its_twin_is_gone() {
    for front in [Front::Foreign, Front::One] {
        Scenario::behind(front)
            .steady()
            .with(Call { kind: Kind::Charged, ..call(10.0..16.0) })
            .cut_one_way(&[SITE_1], &[BALANCER_1, Place::Outside], 10.0..10.1)
            .paused(SITE_1, 10.1..55.0)
            .tells(&[FALSE_START, TWIN_ENDS, NO_INVITE, FINDS_ITS_END, NO_INVITE]);
    }
}

/// Site 2 wakes the copy when the link is back, asks for credit again, and calls the callee.
#[test]
#[should_panic(expected = "`reserve` has two ids")]
fn known_fault_the_copy_of_a_false_start_wakes_when_the_record_of_its_twin_is_gone() {
    Scenario::behind(Front::One)
        .with(Call { kind: Kind::Charged, ..call(10.1..13.0) })
        .cut(&[SITE_1], &[SITE_2], 10.0..70.0)
        .paused(SITE_1, 10.15..48.0)
        .tells(&[FALSE_START, TWIN_ENDS, NO_INVITE]);
}

#[test]
fn a_site_stands_still_while_it_asks_for_a_twin() {
    let variants = every_ms(5, 14.045, 14.06).map(|stops_at| {
        Scenario::behind(Front::Foreign)
            .steady()
            .with(Call { kind: Kind::ToUser, ..call(14.0..35.0) })
            .paused(SITE_1, 10.0..12.5)
            .cut_one_way(&[SITE_1], &[BALANCER_1], 14.03..14.1)
            .paused(SITE_1, stops_at..28.0)
    });
    let asks = "site 1 takes .. for_twin: true";
    one_tells(
        variants,
        &[asks, "no site 1 takes .. Pulled", TWIN_RINGS, asks, FINDS_TWIN, NO_INVITE],
    );
}

#[test]
fn a_false_start_has_a_charge_to_settle() {
    Scenario::behind(Front::One)
        .steady()
        .with(Call { kind: Kind::Charged, ..call(10.1..60.0) })
        .cut_one_way(&[SITE_1], &[SITE_2, BALANCER_1, Place::Outside], 10.0..56.0)
        .tells(&[
            TWIN_RINGS,
            r#"site 1 takes .. Put .. \"end\""#,
            "FAULT ends",
            "no site 2 takes .. StoreDormant",
            TWIN_ENDS,
        ]);
}

#[test]
fn a_site_takes_a_subscribe_while_no_balancer_hears_it() {
    Scenario::behind(Front::Two)
        .steady()
        .with(Party::Watcher { subscribes_at: 10.1, puts_at: vec![7.0, 15.0, 50.0] })
        .cut_one_way(&[SITE_1], &[BALANCER_1, BALANCER_2], 10.0..12.5)
        .tells(&["FAULT begins", FALSE_START, "< site 2: NOTIFY", "no < site 1: NOTIFY"]);
}

#[test]
fn a_subscription_meets_its_twin_after_its_first_notify_has_timed_out() {
    Scenario::behind(Front::One)
        .steady()
        .with(Party::Watcher { subscribes_at: 10.1, puts_at: vec![7.0, 15.0, 70.0] })
        .cut_one_way(&[SITE_1], &[SITE_2, BALANCER_1, Place::Outside], 10.0..60.0)
        .tells(&[
            "< site 2: NOTIFY",
            "site 1 notes .. WatcherGone",
            "FAULT ends",
            "< site 2: NOTIFY",
        ]);
}

//! A bill keeps its duration although its BYE or its copy is held up between the sites.

use super::parties::{Call, Kind, call};
use super::scenario::{BEYOND_CENTRE_1, CENTRE_1, EVER, SITE_1, SITE_2, SITE_3, Scenario};
use super::story::{SITE_1_IS_FENCED, SITE_2_GIVES_BACK, every_ms, one_tells};
use crate::mixed::layout::Front;

const SITE_2_FORWARDS_BYE: &str = "site 2 takes .. ForwardTo .. BYE sip";
const SITE_2_ENDS_THE_CALL: &str = "#0.0 < site 2: BYE";

#[test]
fn a_bye_is_forwarded_to_a_site_that_has_died_again() {
    Scenario::behind(Front::One)
        .with(call(7.0..11.2))
        .dead(SITE_1, 10.0..11.0)
        .dead(SITE_1, 11.2..15.0)
        .tells(&["FAULT ends", "FAULT begins", SITE_2_FORWARDS_BYE, SITE_2_ENDS_THE_CALL]);
}

#[test]
fn a_bye_is_forwarded_over_a_cut_link_and_its_home_is_fenced_then() {
    Scenario::behind(Front::One)
        .with(call(7.0..15.4))
        .paused(SITE_1, 10.0..13.0)
        .cut_one_way(&[SITE_2], &[SITE_1], 13.5..30.0)
        .tells(&[SITE_2_FORWARDS_BYE, SITE_1_IS_FENCED, SITE_2_ENDS_THE_CALL]);
}

#[test]
fn a_bye_is_forwarded_over_a_link_that_stays_cut_without_a_fence() {
    Scenario::behind(Front::One)
        .with(call(7.0..19.8))
        .dead(SITE_1, 10.0..15.0)
        .cut_one_way(&[SITE_2], &[SITE_1], 17.9..30.0)
        .tells(&[SITE_2_FORWARDS_BYE, "no fences {site1", SITE_2_ENDS_THE_CALL, "FAULT ends"]);
}

#[test]
fn a_bye_is_forwarded_to_a_dying_site_that_its_token_does_not_name() {
    at_home_with_a_leg_of_site_2().dead(SITE_1, 25.0..EVER).tells(&[
        "#0.1 < site 2: INVITE",
        "FAULT begins, dead",
        SITE_2_FORWARDS_BYE,
        SITE_2_ENDS_THE_CALL,
    ]);
}

/// Site 2 hands the BYE back to the balancer, and site 1 never learns when its first copy came.
#[test]
#[should_panic(expected = "site 1 has a bill of 12.")]
fn known_fault_a_bye_that_goes_round_a_cut_link_is_billed_until_its_retransmission() {
    at_home_with_a_leg_of_site_2()
        .cut_one_way(&[SITE_2], &[SITE_1], 25.0..40.0)
        .tells(&[SITE_2_FORWARDS_BYE, "#0.0 < site 1: BYE"]);
}

fn at_home_with_a_leg_of_site_2() -> Scenario {
    Scenario::behind(Front::One)
        .with(Call { kind: Kind::Forwarded, ..call(9.0..25.1) })
        .paused(SITE_1, 10.0..15.0)
}

#[test]
fn a_bye_is_forwarded_while_its_call_is_given_back() {
    let variants = every_ms(20, 20.65, 20.77).map(|bye_at| {
        Scenario::behind(Front::Two).with(Call { holds_at: &[15.0], ..call(7.0..bye_at) }).cut(
            CENTRE_1,
            BEYOND_CENTRE_1,
            10.0..20.0,
        )
    });
    let story = [
        "site 1 takes Engine(Delayed .. BYE sip",
        SITE_2_GIVES_BACK,
        "site 2 takes .. Forwarded .. BYE sip",
        "#0.1 > .. BYE",
        "#0.0 < site 1: BYE",
    ];
    one_tells(variants, &story);
}

#[test]
fn a_fetched_call_waits_for_the_answer_of_a_dead_third_site() {
    let variants = every_ms(10, 10.505, 10.545).map(|dies_at| {
        Scenario::behind(Front::One)
            .three_sites()
            .with(call(7.0..20.0))
            .dead(SITE_1, 10.0..10.4)
            .dead(SITE_3, dies_at..EVER)
    });
    one_tells(
        variants,
        &["site 1 takes Gate .. Yours", "fences {site3", "site 1 takes Replica .. Yours"],
    );
}

#[test]
fn a_copy_lies_in_the_socket_of_a_paused_backup() {
    Scenario::behind(Front::One)
        .with(call(10.0..30.0))
        .paused(SITE_2, 10.5..15.0)
        .dead(SITE_1, 25.0..EVER)
        .tells(&["FAULT ends", "site 2 takes .. StoreDormant .. age: 4.", SITE_2_ENDS_THE_CALL]);
}

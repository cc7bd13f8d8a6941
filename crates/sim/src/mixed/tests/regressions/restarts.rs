//! A process dies or starts at an awkward moment.

use super::parties::{Call, Party, call};
use super::scenario::{BALANCER_1, BALANCER_2, CENTRE_1, EVER, SITE_1, SITE_2, SITE_3, Scenario};
use super::story::{SITE_1_IS_FENCED, every_ms, one_tells};
use crate::mixed::layout::Front;

#[test]
fn a_subscribe_comes_to_a_site_that_has_restarted_between_two_pings() {
    Scenario::behind(Front::One)
        .with(Party::Watcher { subscribes_at: 10.2, puts_at: vec![15.0] })
        .dead(SITE_1, 10.0..10.2)
        .tells(&["site 1 takes .. SUBSCRIBE sip", "no #0.0 <", "#0.0 > .. SUBSCRIBE"]);
}

#[test]
fn a_restarted_site_gets_the_first_copy_of_an_invite_and_another_site_the_second() {
    Scenario::behind(Front::Foreign).with(call(11.37..20.0)).dead(SITE_1, 10.0..11.38).tells(&[
        "site 1 takes .. INVITE sip",
        "no #0.0 <",
        "site 2 takes .. INVITE sip",
    ]);
}

#[test]
fn an_offered_invite_is_given_back_for_a_site_that_has_just_fallen_silent() {
    let variants = every_ms(20, 15.165, 15.285).map(|calls_at| {
        Scenario::behind(Front::One)
            .with(call(calls_at..20.0))
            .dead(SITE_1, 10.0..12.0)
            .cut_one_way(&[SITE_2], &[BALANCER_1], 15.0..21.0)
    });
    let offer = "site 1 takes .. INVITE sip .. offered_by: Some";
    one_tells(variants, &[offer, "no #0.0 > .. INVITE", "#0.1 < site 1: INVITE"]);
}

/// Site 2 gives the call back during the second death. Site 1 then fetches it before the repeated
/// batch comes, so site 2 learns that its copy, soon the only one, is superseded.
#[test]
fn a_site_dies_just_after_it_has_woken_a_call_that_was_given_back() {
    let variants = every_ms(100, 20.2, 20.7).map(|dies_at| {
        Scenario::behind(Front::Foreign)
            .steady()
            .with(Call { holds_at: &[13.0], ..call(7.0..30.0) })
            .dead(SITE_1, 10.0..15.0)
            .dead(SITE_1, 15.675..20.0)
            .dead(SITE_1, dies_at..EVER)
    });
    let superseded = "site 2 takes Replica(Site(Superseded";
    one_tells(variants, &[superseded, "no site 2 takes .. StoreDormant", "#0.0 < site 2: BYE"]);
}

#[test]
fn a_site_restarts_that_only_a_third_one_hears() {
    Scenario::behind(Front::One)
        .three_sites()
        .with(call(7.0..16.0))
        .cut(&[SITE_1], &[SITE_2], 10.0..30.0)
        .dead(SITE_1, 12.0..12.7)
        .tells(&["FAULT ends", "site 3 takes .. (site1, Returning)", SITE_1_IS_FENCED]);
}

/// The call begins at site 2, and the restart makes the load balancer forget that.
#[test]
fn a_message_comes_to_the_third_site_and_its_home_is_dead() {
    Scenario::behind(Front::Foreign)
        .three_sites()
        .with(call(14.0..30.0))
        .dead(SITE_1, 10.0..16.0)
        .dead(BALANCER_1, 20.0..21.0)
        .dead(SITE_2, 25.0..EVER)
        .tells(&["site 1 takes .. ForwardTo { site: site3 .. BYE sip", "#0.0 < site 3: BYE"]);
}

#[test]
fn a_balancer_restarts_deaf_and_gives_up_no_site() {
    Scenario::behind(Front::Two)
        .three_sites()
        .with(call(7.0..25.0))
        .with(call(12.3..25.0))
        .cut_one_way(&[SITE_2, SITE_3, BALANCER_2], CENTRE_1, 10.0..30.0)
        .dead(BALANCER_1, 12.0..12.3)
        .paused(SITE_1, 20.0..20.34)
        .tells(&["FAULT ends, dead", "no Fence {", "#1.1 < site 1: INVITE", "no Fence {"]);
}

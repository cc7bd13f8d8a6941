//! Sites live on both sides of a cut, and neither ends or keeps what the other one serves.

use super::parties::{Call, Kind, Party, call};
use super::scenario::{
    BALANCER_1, BALANCER_2, BEYOND_CENTRE_1, CENTRE_1, EVER, SITE_1, SITE_2, SITE_3, Scenario,
};
use super::story::{
    SITE_1_IS_FENCED, SITE_1_STORES, SITE_2_GIVES_BACK, SITE_2_WAKES, every_ms, one_tells,
};
use crate::mixed::layout::Front;

#[test]
fn a_call_is_given_back_over_a_link_that_is_cut_in_that_direction() {
    Scenario::behind(Front::One)
        .steady()
        .with(Call { holds_at: &[22.0], ..call(7.0..25.0) })
        .dead(SITE_1, 10.0..15.0)
        .cut_one_way(&[SITE_2], &[SITE_1], 17.0..30.0)
        .tells(&["FAULT begins, cut", SITE_2_GIVES_BACK, SITE_1_IS_FENCED, SITE_2_WAKES]);
}

#[test]
fn a_fence_reaches_a_balancer_as_its_cut_ends() {
    let variants = every_ms(100, 15.09, 15.49).map(|ends_at| {
        Scenario::behind(Front::Two)
            .witness()
            .with(call(7.0..20.0))
            .cut(CENTRE_1, BEYOND_CENTRE_1, 10.0..ends_at)
            .cut(&[SITE_1], &[SITE_2], 10.0..21.0)
    });
    let story = [
        "FAULT ends",
        "no site 1 takes .. Datagram",
        "balancer 1 .. fences {site1",
        "no fences {}",
        "#0.0 < site 2: BYE",
    ];
    one_tells(variants, &story);
}

#[test]
fn a_split_call_goes_home_where_its_phone_has_refreshed_it() {
    Scenario::behind(Front::Two)
        .with(Call { holds_at: &[15.0], ..call(7.0..110.0) })
        .paused(BALANCER_2, 9.0..EVER)
        .paused(SITE_1, 12.0..20.0)
        .cut(&[SITE_1], &[SITE_2], 19.6..65.0)
        .tells(&[SITE_2_WAKES, "#0.0 < site 1: 200 OK .. UPDATE", SITE_2_GIVES_BACK]);
}

#[test]
fn a_call_comes_home_to_a_restarted_site_and_the_link_is_cut_again() {
    Scenario::behind(Front::Foreign)
        .with(Call { holds_at: &[13.0], ..call(7.0..120.0) })
        .dead(SITE_1, 10.0..15.0)
        .cut(&[SITE_1], &[SITE_2], 15.0..20.0)
        .cut(&[SITE_1], &[SITE_2], 20.8..125.0)
        .tells(&[
            SITE_2_GIVES_BACK,
            SITE_1_STORES,
            "no site 2 takes .. StoreDormant",
            SITE_2_WAKES,
            "no < site 1: BYE",
        ]);
}

/// The two brief cuts make the load balancer move only the caller's leg to site 2.
#[test]
fn a_2xx_comes_for_a_copy_that_has_expired_in_doubt() {
    Scenario::behind(Front::Foreign)
        .with(Call { holds_at: &[110.0], ..call(7.0..125.0) })
        .cut(&[SITE_1], &[SITE_2], 10.0..120.0)
        .cut_one_way(&[SITE_1], &[BALANCER_1], 110.0..110.3)
        .cut_one_way(&[BALANCER_1], &[SITE_1], 110.3..112.2)
        .tells(&["site 2 takes .. Delete", "site 2 takes .. SIP/2.0 200", "no < site 2: BYE"]);
}

/// Three woken calls make site 2 give site 1 up, and the ring time in the copy ends at 13 s.
#[test]
fn the_copy_of_a_set_up_sleeps_although_phones_behind_a_cut_wake_many_calls() {
    let mut scenario = Scenario::behind(Front::Two)
        .with(Call { kind: Kind::ToUser, rings_for: 2.0, ..call(9.0..70.0) })
        .cut(CENTRE_1, &[SITE_2, BALANCER_2], 10.0..60.0);
    for _ in 0..3 {
        scenario =
            scenario.with(Call { is_at_balancer_2: true, holds_at: &[15.0], ..call(7.0..55.0) });
    }
    scenario.tells(&[
        "#0.1 < site 1: INVITE",
        "FAULT begins",
        "#0.0 < site 1: 200 OK",
        SITE_2_WAKES,
        SITE_2_WAKES,
        SITE_2_WAKES,
        "no #0. .. < site 2",
    ]);
}

#[test]
fn only_a_stub_is_left_of_the_registration_of_a_trunk() {
    Scenario::behind(Front::Foreign)
        .steady()
        .with(Party::Carrier { until: 30.0 })
        .cut(&[SITE_1], &[SITE_2], 10.0..23.0)
        .cut(&[SITE_1], &[SITE_2], 24.5..EVER)
        .tells(&["site 2 takes Replica(Site(Superseded", "< site 2: REGISTER | CSeq: 1 "]);
}

#[test]
fn a_site_that_is_cut_off_leaves_its_copy_of_a_trunk_asleep() {
    Scenario::behind(Front::One)
        .three_sites()
        .with(Party::Carrier { until: 20.0 })
        .cut(&[SITE_1], &[SITE_2], 10.0..EVER)
        .cut(&[SITE_1], &[SITE_3, BALANCER_1], 12.0..17.0)
        .tells(&[
            "site 1 takes .. StoreDormant .. @site3",
            "no site 1 takes .. command: Put",
            "FAULT ends",
            "< site 3: REGISTER",
        ]);
}

#[test]
fn a_fenced_site_has_woken_the_trunk_of_a_third_one() {
    Scenario::behind(Front::Two)
        .witness()
        .three_sites()
        .with(Party::Carrier { until: 25.0 })
        .cut(&[SITE_1], &[SITE_2], 10.0..EVER)
        .cut(CENTRE_1, BEYOND_CENTRE_1, 12.0..21.0)
        .tells(&[SITE_1_IS_FENCED, "site 3 takes .. Superseded .. @site1", "< site 3: REGISTER"]);
}

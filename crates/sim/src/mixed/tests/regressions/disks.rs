//! All sites lose their memory, and an old disk neither ends a registration nor brings one back.

use super::parties::Party;
use super::scenario::{EVER, SITE_1, SITE_2, SITE_3, Scenario};
use super::story::SITE_2_WAKES;
use crate::mixed::household::Step::{List, Register};
use crate::mixed::layout::Front;

const SITE_1_ANSWERS: &str = "#0.0 < site 1: 200 OK";

#[test]
fn a_restored_copy_expires_while_its_home_is_silent() {
    Scenario::behind(Front::One)
        .with(Party::Phone(&[(6, Register(60)), (16, Register(3_600)), (100, List)]))
        .dead(SITE_2, 10.0..21.0)
        .dead(SITE_1, 20.0..90.0)
        .tells(&[SITE_2_WAKES, "site 2 takes .. Delete", "FAULT ends", SITE_1_ANSWERS]);
}

#[test]
fn a_phone_asks_for_its_contacts_after_an_end_that_the_other_disk_lacks() {
    Scenario::behind(Front::One)
        .with(Party::Phone(&[(6, Register(3_600)), (16, Register(0)), (60, List), (85, List)]))
        .dead(SITE_2, 10.0..65.0)
        .dead(SITE_1, 20.0..21.0)
        .dead(SITE_1, 80.0..EVER)
        .tells(&[
            "FAULT ends, dead: site 1",
            "site 1 takes .. Put .. base: None .. ended: true",
            "site 2 takes .. StoreTombstone",
            "#0.0 < site 2: 200 OK",
        ]);
}

#[test]
fn a_registration_begins_anew_while_an_expired_or_removed_one_lies_on_the_other_disk() {
    let expired = &[(6, Register(60)), (50, Register(60)), (120, Register(3_600)), (140, List)];
    let removed = &[(6, Register(60)), (50, Register(0)), (120, Register(3_600)), (140, List)];
    for plan in [expired, removed] {
        Scenario::behind(Front::One)
            .with(Party::Phone(plan))
            .dead(SITE_1, 10.0..70.0)
            .dead(SITE_2, 10.0..11.0)
            .dead(SITE_2, 55.0..125.0)
            .tells(&[
                "#0.0 < site 2: 200 OK",
                "site 1 takes .. Put .. base: None .. Registered",
                "site 2 takes .. Disk(Page",
                SITE_1_ANSWERS,
            ]);
    }
}

#[test]
fn a_third_site_has_heard_that_a_restored_copy_woke() {
    Scenario::behind(Front::One)
        .three_sites()
        .with(Party::Phone(&[(6, Register(3_600)), (40, List)]))
        .dead(SITE_1, 10.0..25.0)
        .dead(SITE_2, 10.0..15.0)
        .dead(SITE_3, 10.0..16.0)
        .tells(&[
            SITE_2_WAKES,
            "site 3 takes .. StoreDormant .. @site2",
            "FAULT ends, dead: site 1",
            SITE_1_ANSWERS,
        ]);
}

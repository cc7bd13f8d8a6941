//! Which puts await the backup site, and what a call does that wakes with its transactions.

use std::time::Duration;

use call::Setting;
use engine::Limits;
use tier_protocol::Entry;
use vocab::SiteId;

use crate::basic::called;
use crate::inbox::apply;
use crate::ua::{Ua, names, new_invite, requests, responses};
use crate::world::{ALICE, BOB, World};

fn with(site: u16, protection: call::Protection) -> World {
    let setting = World::at(SiteId(site)).config.setting;
    World::of_setting(Limits::default(), Setting { protection, ..setting })
}

fn acknowledged(site: u16) -> World {
    with(site, call::Protection { is_acknowledged: true, ..Default::default() })
}

/// A site that has the last put of its dead peer, which is so many seconds old.
fn heir_of(home: &World, age_s: u64) -> World {
    let mut record = home.last_put().for_crossing();
    record.header.age = Duration::from_secs(age_s);
    let mut backup = acknowledged(2);
    apply(&mut backup, 1, &[Entry::Record(record)]);
    backup.sites(&[], &[1], 0);
    backup
}

/// Sets a call up, and says whether the puts for INVITE, 180, 200 and ACK awaited the backup site.
fn set_up(home: &mut World) -> (Vec<bool>, Ua) {
    let (mut alice, bob, invite) = called(home, "call");
    let mut waits = vec![home.flags.awaits_backup];
    for status in [180, 200] {
        home.deliver(1, BOB, bob.answer(&invite, status));
        waits.push(home.flags.awaits_backup);
    }
    alice.learn(&responses(home.take(ALICE)).pop().expect("the caller has a response"));
    home.deliver(1, ALICE, alice.ack());
    waits.push(home.flags.awaits_backup);
    (waits, alice)
}

#[test]
fn a_set_up_waits_twice_and_a_quiet_call_crosses_without_transactions() {
    let mut home = acknowledged(1);
    assert_eq!(set_up(&mut home).0, [true, false, true, false]);
    assert!(home.last_put().header.is_whole() && !home.last_put().header.is_tentative());
    home.advance(Duration::from_secs(33));
    assert!(!home.last_put().header.is_whole() && !home.flags.crossing_unchanged);
}

#[test]
fn with_early_only_the_ack_waits_so_that_no_answered_call_is_taken_for_a_ringing_one() {
    assert_eq!(set_up(&mut World::early(SiteId(1))).0, [false, false, false, true]);
}

#[test]
fn an_application_can_have_the_other_level() {
    for is_acknowledged in [false, true] {
        let mut home = with(1, call::Protection { is_acknowledged, exceptions: [0].into() });
        assert_eq!(set_up(&mut home).0.contains(&true), !is_acknowledged);
    }
}

#[test]
fn a_retransmission_crosses_nothing_and_draws_no_answer_early() {
    let mut home = acknowledged(1);
    home.deliver(1, ALICE, new_invite("call"));
    home.deliver(2, ALICE, new_invite("call"));
    assert!(home.puts.len() == 2 && home.flags.awaits_backup && home.flags.crossing_unchanged);
    home.advance(Duration::from_secs(1));
    assert!(home.puts.len() == 3 && home.flags.crossing_unchanged);
}

#[test]
fn an_unanswered_invite_is_sent_again_or_after_64_t1_cancelled() {
    let mut home = acknowledged(1);
    home.deliver(1, ALICE, new_invite("call"));
    let mut backup = heir_of(&home, 31);
    backup.deliver(1, ALICE, new_invite("call"));
    assert_eq!(backup.take(BOB), home.take(BOB));
    backup.advance(Duration::from_secs(30));
    assert!(names(&backup.take(ALICE)).iter().all(|it| it.starts_with('1')), "timer B began anew");

    let mut backup = heir_of(&home, 33);
    backup.deliver(1, ALICE, new_invite("call"));
    backup.advance(Duration::from_millis(100));
    assert_eq!(names(&backup.take(BOB)), ["CANCEL"]);
    assert_eq!(names(&backup.take(ALICE)), ["100", "180", "408"]);
}

#[test]
fn a_re_invite_that_is_overdue_fails_and_its_call_goes_on() {
    let mut home = acknowledged(1);
    let (_, mut alice) = set_up(&mut home);
    let hold = alice.request("INVITE");
    home.deliver(1, ALICE, hold.clone());
    let mut backup = heir_of(&home, 40);
    backup.deliver(1, ALICE, hold);
    backup.advance(Duration::from_secs(70));
    let mut heard = names(&backup.take(ALICE));
    heard.dedup();
    assert_eq!(heard, ["500"]);
    assert!(names(&backup.take(BOB)).iter().all(|it| it == "ACK"));
    backup.deliver(1, ALICE, alice.request("INVITE"));
    assert_eq!(requests(backup.take(BOB)).len(), 1);
}

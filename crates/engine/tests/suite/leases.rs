//! A site acts in a replicated call only while it has the lease on it.

use std::time::Duration;

use engine::{Input, Leases};
use tier_protocol::{Entry, Steering};
use vocab::SiteId;

use crate::basic::{Answered, answered};
use crate::inbox::apply;
use crate::ua::{names, requests, responses};
use crate::world::{ALICE, BOB, World};

const LOST: Leases = Leases { own: false, copies: false, is_lost: true, ..Leases::ALL };

fn tell(world: &mut World, leases: Leases) {
    for engine in [1, 2] {
        world.input(engine, Input::Leases(leases));
    }
}

/// Site 2 with the copy of an answered call of site 1, which it does not hear.
fn backup_with_copy() -> (World, Answered) {
    let (mut home, mut backup) = (World::at(SiteId(1)), World::at(SiteId(2)));
    backup.sites(&[], &[1], 0);
    backup.tell_status(Vec::new(), Steering::default());
    let call = answered(&mut home, "leased");
    apply(&mut backup, 1, &[Entry::Record(home.last_put().trimmed())]);
    (backup, call)
}

/// The same, after the site has taken the call over and has then lost its lease.
fn cut_off_with_call() -> (World, Answered) {
    let (mut site, mut call) = backup_with_copy();
    site.deliver(1, ALICE, call.alice.request("INFO"));
    let info = requests(site.take(BOB)).pop().expect("the INFO wakes the call");
    site.deliver(1, BOB, call.bob.answer(&info, 200));
    site.sent.clear();
    tell(&mut site, LOST);
    (site, call)
}

#[test]
fn a_copy_wakes_only_under_the_lease_on_the_calls_of_its_home() {
    let (mut backup, mut call) = backup_with_copy();
    let bye = call.alice.request("BYE");
    tell(&mut backup, Leases { copies: false, ..Leases::ALL });
    backup.deliver(1, ALICE, bye.clone());
    assert!(backup.sent.is_empty());

    tell(&mut backup, Leases::ALL);
    backup.deliver(1, ALICE, bye);
    assert_eq!(names(&backup.take(ALICE)), ["200"]);
    assert_eq!(names(&backup.take(BOB)), ["BYE"]);
}

#[test]
fn a_short_lapse_only_delays_a_request() {
    let (mut site, mut call) = cut_off_with_call();
    let info = call.alice.request("INFO");
    site.deliver(1, ALICE, info.clone());
    assert!(site.sent.is_empty());

    tell(&mut site, Leases::ALL);
    site.deliver(1, ALICE, info);
    assert_eq!(names(&site.take(BOB)), ["INFO"]);
}

#[test]
fn an_ack_that_comes_in_a_lapse_is_passed_on_afterwards_without_being_repeated() {
    let (mut site, mut call) = cut_off_with_call();
    tell(&mut site, Leases::ALL);
    site.deliver(1, ALICE, call.alice.request("INVITE"));
    let invite = requests(site.take(BOB)).pop().expect("the re-INVITE is passed on");
    site.deliver(1, BOB, call.bob.answer(&invite, 200));
    assert_eq!(responses(site.take(ALICE)).pop().map(|it| it.status.code()), Some(200));

    tell(&mut site, LOST);
    site.deliver(1, ALICE, call.alice.ack());
    assert!(site.take(BOB).is_empty());
    tell(&mut site, Leases::ALL);
    assert_eq!(names(&site.take(BOB)), ["ACK"]);
}

#[test]
fn a_site_without_a_lease_refuses_a_hold_after_a_while_and_completes_a_bye() {
    let (mut site, mut call) = cut_off_with_call();
    site.advance(Duration::from_secs(2));
    site.deliver(1, ALICE, call.alice.request("INVITE"));
    assert_eq!(names(&site.take(ALICE)), ["491"]);
    assert!(site.take(BOB).is_empty());

    site.deliver(1, ALICE, call.alice.request("BYE"));
    assert_eq!(names(&site.take(ALICE)), ["200"]);
    assert_eq!(names(&site.take(BOB)), ["BYE"]);
}

#[test]
fn a_cancel_is_completed_without_a_lease_and_admitted_again_when_the_lease_returns() {
    let (mut site, mut call) = cut_off_with_call();
    tell(&mut site, Leases::ALL);
    site.deliver(1, ALICE, call.alice.request("INVITE"));
    site.sent.clear();
    tell(&mut site, LOST);
    site.deliver(1, ALICE, call.alice.cancel());
    assert!(names(&site.take(ALICE)).contains(&"200".into()));

    tell(&mut site, Leases::ALL);
    assert_eq!(names(&site.take(ALICE)), ["200"]);
    tell(&mut site, Leases::ALL);
    assert!(site.take(ALICE).is_empty());
}

#[test]
fn a_new_call_needs_no_lease() {
    let mut site = World::new();
    tell(&mut site, LOST);
    let mut call = answered(&mut site, "unleased");
    site.deliver(1, ALICE, call.alice.request("INFO"));
    assert_eq!(names(&site.take(BOB)), ["INFO"]);
}

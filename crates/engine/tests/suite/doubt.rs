//! A copy that has heard no phone, and whose home may live behind a cut link, hangs up nobody.

use std::time::Duration;

use tier_protocol::{Entry, Record, Steering};
use vocab::SiteId;

use crate::basic::{Answered, answered};
use crate::inbox::apply;
use crate::ua::{Ua, names, replaced, requests, responses};
use crate::waking::order_all;
use crate::world::{ALICE, BOB, World, serving};

const HOME: SiteId = SiteId(1);
const MINUTE: Duration = Duration::from_secs(60);
/// Longer than any session interval, and the wait of a copy after it.
const HOUR: Duration = Duration::from_secs(3_600);

/// A call in which Alice refreshes her leg every 15 minutes, and Rehome refreshes Bob's.
fn refreshed_by_alice(home: &mut World) -> Answered {
    let mut alice = Ua::caller("alice", ALICE, "refreshed");
    let timer = "Supported: timer\r\nSession-Expires: 1800;refresher=uac\r\nCall-ID";
    home.deliver(1, ALICE, replaced(&alice.request("INVITE"), "Call-ID", timer));
    let invite = requests(home.take(BOB)).pop().expect("Bob is called");
    let bob = Ua::callee("bob", BOB, &invite);
    home.deliver(1, BOB, bob.answer(&invite, 200));
    alice.learn(&responses(home.take(ALICE)).pop().expect("Alice is answered"));
    home.deliver(1, ALICE, alice.ack());
    Answered { alice, bob, key: home.last_put().header.key }
}

/// Site 2 with the copy of such a call, and that copy. Stray BYEs of three other calls have made it
/// give up site 1, which it does not hear.
fn given_up() -> (World, Answered, Record) {
    let (mut home, mut backup) = (World::at(HOME), World::at(SiteId(2)));
    backup.sites(&[], &[1], 0);
    backup.tell_status(Vec::new(), Steering::default());
    let call = refreshed_by_alice(&mut home);
    let copy = home.last_put().trimmed();
    apply(&mut backup, 1, &[Entry::Record(copy.clone())]);
    for number in 2..=4 {
        home.sent.clear();
        let mut stray = answered(&mut home, &format!("stray-{number}"));
        apply(&mut backup, number, &[Entry::Record(home.last_put().trimmed())]);
        backup.deliver(1, ALICE, stray.alice.request("BYE"));
    }
    backup.advance(MINUTE);
    backup.sent.clear();
    backup.accounts.clear();
    (backup, call, copy)
}

/// Lets the copy wake by its deadline. Bob answers the refresh that it sends him.
fn wake_by_deadline(backup: &mut World, call: &Answered) {
    while backup.sent.is_empty() {
        backup.advance(Duration::from_millis(400));
    }
    let refresh = requests(backup.take(BOB)).pop().expect("Bob's leg is refreshed");
    backup.deliver(1, BOB, call.bob.answer(&refresh, 200));
    backup.sent.clear();
}

fn byes(world: &mut World) -> usize {
    let all = [world.take(ALICE), world.take(BOB)].concat();
    names(&all).iter().filter(|name| *name == "BYE").count()
}

#[track_caller]
fn assert_has_expired_in_silence(backup: &mut World, copy: Record) {
    let key = copy.header.key;
    assert_eq!((byes(backup), backup.holds(key)), (0, false));
    assert_eq!(backup.accounts.len(), 1, "it is billed, should its home be dead");
    assert_eq!(backup.site.replica.stats(backup.site.now).counts.expired_in_doubt, 1);
    backup.to_gate.clear();
    backup.tell_status(vec![serving(HOME, 1)], Steering::default());
    backup.advance(Duration::from_secs(1));
    let crossed = backup.to_gate.iter().flat_map(|said| match said {
        tier_protocol::GateBound::Publish { bytes, .. } => {
            tier_protocol::batch::decode(bytes, 1 << 20).expect("a batch")
        }
        _ => Vec::new(),
    });
    let crossed: Vec<_> = crossed.map(|entry| entry.key()).collect();
    assert!(crossed.len() == 3 && !crossed.contains(&key), "only the ends of the strays cross");
    apply(backup, 9, &[Entry::Record(copy)]);
    assert!(backup.holds(key), "the home's call is taken as a copy again");
}

#[test]
fn a_copy_that_only_hears_responses_expires_in_silence() {
    let (mut backup, call, copy) = given_up();
    wake_by_deadline(&mut backup, &call);
    backup.advance(HOUR);
    assert_has_expired_in_silence(&mut backup, copy);
}

#[test]
fn a_copy_whose_own_refresh_has_no_answer_expires_in_silence() {
    let (mut backup, _, copy) = given_up();
    backup.advance(HOUR);
    assert_has_expired_in_silence(&mut backup, copy);
}

#[test]
fn a_copy_that_is_overdue_when_it_wakes_sends_nothing_at_all() {
    let (mut backup, _, mut copy) = given_up();
    copy.header.stamp.version.0 += 1;
    let mut old = copy.clone();
    old.header.age = HOUR;
    apply(&mut backup, 8, &[Entry::Record(old)]);
    backup.advance(MINUTE);
    assert!(backup.sent.is_empty(), "a refresh would spoil the CSeq of the home");
    assert_has_expired_in_silence(&mut backup, copy);
}

#[test]
fn a_request_of_a_phone_or_an_order_ends_the_doubt() {
    let request: fn(&mut World, &mut Answered) = |backup, call| {
        backup.deliver(1, ALICE, call.alice.request("INFO"));
    };
    let order: fn(&mut World, &mut Answered) = |backup, _| order_all(backup, HOME, 1);
    let bug: fn(&mut World, &mut Answered) = |backup, _| {
        backup.site.replica.plant(replica::Planted::NeverInDoubt);
    };
    for end_doubt in [request, order, bug] {
        let (mut backup, mut call, _) = given_up();
        wake_by_deadline(&mut backup, &call);
        end_doubt(&mut backup, &mut call);
        backup.advance(HOUR);
        assert!(byes(&mut backup) >= 2);
    }
}

/// Alice's last refresh went to the home, so her next one comes after the copy's old expiry.
#[test]
fn a_copy_that_goes_home_unheard_waits_a_whole_interval_for_the_next_refresh() {
    let (mut backup, call, _) = given_up();
    wake_by_deadline(&mut backup, &call);
    backup.advance(12 * MINUTE);
    backup.sites(&[1], &[1], 0);
    backup.tell_status(vec![serving(HOME, 1)], Steering::default());
    backup.advance(Duration::from_secs(1));
    let mut home = World::at(HOME);
    home.sites(&[2], &[2], 0);
    apply(&mut home, 1, &[Entry::Record(backup.last_put().trimmed())]);
    home.advance(2 * MINUTE);
    assert_eq!((home.count(|stats| stats.activated), byes(&mut home)), (1, 0));
}

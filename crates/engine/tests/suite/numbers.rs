//! What an engine reports for an operator's statistics: the phase of each put, and how callers were
//! answered.

use std::collections::BTreeMap;
use std::time::Duration;

use tier_protocol::Phase;
use vocab::SiteId;

use crate::basic::{Answered, answered, called};
use crate::ua::{Ua, names, new_invite, requests, responses};
use crate::world::{ALICE, BOB, World};

/// Final responses by status, and set-ups by the end of their range of time.
fn answers(world: &World) -> (Vec<(u16, u64)>, Vec<u64>) {
    let (mut by_status, mut set_ups) = (BTreeMap::new(), Vec::new());
    for answers in world.site.engines.values().map(|engine| engine.stats().answers) {
        answers.by_status().for_each(|(status, n)| *by_status.entry(status).or_default() += n);
        set_ups.extend(answers.by_time().flat_map(|(ms, n)| vec![ms.unwrap_or(0); n as usize]));
    }
    (by_status.into_iter().collect(), set_ups)
}

#[test]
fn a_call_rings_until_it_is_answered_also_where_it_may_cross() {
    for mut world in [World::new(), World::early(SiteId(1))] {
        let (_, bob, invite) = called(&mut world, "phases");
        assert_eq!((world.flags.phase, answers(&world)), (Some(Phase::Ringing), (vec![], vec![])));
        world.advance(Duration::from_millis(300));
        world.deliver(2, BOB, bob.answer(&invite, 180));
        world.advance(Duration::from_secs(4));
        world.deliver(1, BOB, bob.answer(&invite, 183));
        assert_eq!(world.flags.phase, Some(Phase::Ringing));
        world.deliver(1, BOB, bob.answer(&invite, 200));
        assert_eq!(world.flags.phase, Some(Phase::Talking));
        // The 200 is repeated meanwhile.
        world.advance(Duration::from_secs(2));
        assert_eq!(answers(&world), (vec![(200, 1)], vec![500]));
    }
}

#[test]
fn a_refusal_counts_once_however_often_it_is_sent() {
    let mut world = World::new();
    let first = new_invite("busy");
    world.deliver(1, ALICE, first.clone());
    let invite = requests(world.take(BOB)).pop().expect("Bob is called");
    world.deliver(2, BOB, Ua::callee("bob", BOB, &invite).answer(&invite, 486));
    world.deliver(1, ALICE, first);
    world.advance(Duration::from_secs(2));
    assert!(responses(world.take(ALICE)).len() > 3, "it was repeated");
    assert_eq!(world.flags.phase, Some(Phase::Lingering));
    assert_eq!(answers(&world), (vec![(486, 1)], vec![5]));
}

#[test]
fn requests_within_a_call_and_other_methods_are_no_calls() {
    let mut world = World::new();
    let Answered { mut alice, bob, .. } = answered(&mut world, "talking");
    world.deliver(1, ALICE, alice.request("INVITE"));
    let again = requests(world.take(BOB)).pop().expect("Bob gets the re-INVITE");
    assert_eq!(world.flags.phase, Some(Phase::Talking));
    world.deliver(1, BOB, bob.answer(&again, 488));
    world.take(BOB);
    world.deliver(1, ALICE, alice.request("BYE"));
    assert_eq!(world.flags.phase, Some(Phase::Other), "Bob has not answered the BYE");
    world.take(ALICE);
    world.deliver(1, ALICE, Ua::caller("alice", ALICE, "text").request("MESSAGE"));
    assert_eq!(names(&world.take(ALICE)), ["405"]);
    assert_eq!(answers(&world).0, [(200, 1)]);
}

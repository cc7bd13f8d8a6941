//! Messages of one burst that reach two engines, the later one first.

use std::time::Duration;

use sip_message::{Bytes, Message};

use crate::basic::{Answered, answered, called};
use crate::ua::{Ua, names, requests, responses};
use crate::world::{ALICE, BOB, World};

/// Longer than a request waits for what came before it, shorter than any timer of SIP.
pub(crate) const A_MOMENT: Duration = Duration::from_millis(30);

/// The CSeq numbers and statuses that a phone was answered with.
fn answers(messages: Vec<Message>) -> Vec<(u32, u16)> {
    let answer = |response: sip_message::Response| {
        let cseq = response.headers.cseq().expect("it has one");
        (cseq.number, response.status.code())
    };
    responses(messages).into_iter().map(answer).collect()
}

/// Bob says 200 to all that he has heard.
fn bob_answers(world: &mut World, bob: &Ua) -> Vec<String> {
    let heard = world.take(BOB);
    for request in requests(heard.clone()) {
        world.deliver(1, BOB, bob.answer(&request, 200));
    }
    names(&heard)
}

fn two_infos(alice: &mut Ua) -> [Bytes; 2] {
    [(); 2].map(|()| alice.request("INFO"))
}

#[test]
fn a_request_waits_for_the_one_before_it_at_another_engine() {
    let mut world = World::new();
    let Answered { mut alice, bob, .. } = answered(&mut world, "two-infos");
    let [first, second] = two_infos(&mut alice);
    world.deliver(2, ALICE, second);
    assert!(world.sent.is_empty(), "it came too early to be answered");
    world.deliver(1, ALICE, first);
    assert_eq!(bob_answers(&mut world, &bob), ["INFO"]);
    assert_eq!(answers(world.take(ALICE)), [(2, 200)]);
    world.advance(A_MOMENT);
    assert_eq!(bob_answers(&mut world, &bob), ["INFO"]);
    assert_eq!(answers(world.take(ALICE)), [(3, 200)]);
    assert_eq!(world.count(|stats| stats.overtook), 1);
    assert_eq!(world.count(|stats| stats.turns), 0);
}

#[test]
fn an_invite_waits_for_the_ack_of_the_one_before_it() {
    let mut world = World::new();
    let (mut alice, bob, invite) = called(&mut world, "ack-late");
    world.deliver(2, BOB, bob.answer(&invite, 200));
    alice.learn(&responses(world.take(ALICE)).pop().expect("Bob's answer is relayed"));
    let (ack, again) = (alice.ack(), alice.request("INVITE"));
    world.deliver(2, ALICE, again);
    assert!(world.sent.is_empty());
    world.deliver(1, ALICE, ack);
    assert_eq!(names(&world.take(BOB)), ["ACK"]);
    world.advance(A_MOMENT);
    assert_eq!(bob_answers(&mut world, &bob), ["INVITE"]);
    assert_eq!(answers(world.take(ALICE)), [(2, 100), (2, 200)]);
}

#[test]
fn what_is_missing_may_come_to_the_engine_that_waits() {
    let mut world = World::new();
    let Answered { mut alice, bob, .. } = answered(&mut world, "one-engine");
    let [first, second] = two_infos(&mut alice);
    world.deliver(1, ALICE, second);
    world.deliver(1, ALICE, first);
    assert_eq!(bob_answers(&mut world, &bob), ["INFO", "INFO"], "at once");
    assert_eq!(answers(world.take(ALICE)), [(2, 200), (3, 200)]);
}

#[test]
fn who_leaves_a_number_out_is_served_a_moment_later() {
    let mut world = World::new();
    let Answered { mut alice, bob, .. } = answered(&mut world, "skips");
    let [_, second] = two_infos(&mut alice);
    world.deliver(2, ALICE, second.clone());
    // A repetition changes nothing.
    world.deliver(2, ALICE, second);
    world.advance(A_MOMENT);
    assert_eq!(bob_answers(&mut world, &bob), ["INFO"]);
    assert_eq!(answers(world.take(ALICE)), [(3, 200)]);
    world.deliver(2, ALICE, alice.request("BYE"));
    assert_eq!(answers(world.take(ALICE)), [(4, 200)]);
    assert_eq!(world.count(|stats| stats.overtook), 1);
}

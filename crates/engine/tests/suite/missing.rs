//! Calls that are not at this site: a request gets 481 only after every site has denied the call,
//! and a 2xx gets ACK and BYE.

use std::time::Duration;

use bytes::Bytes;
use engine::Input;
use tier_protocol::{EngineMessage, GateMessage, PullAnswer};
use vocab::{CallKey, Epoch, Flow, Peer, SiteId, Token, TokenKind};

use crate::basic::{answered, called};
use crate::ua::{Ua, names, new_invite, replaced, requests};
use crate::world::{ALICE, BOB, World, secret};

const KEY: CallKey = CallKey([5; 16]);

#[test]
fn a_request_of_a_call_that_nobody_holds_is_answered_481() {
    let mut world = World::new();
    world.deliver(1, ALICE, within("BYE"));
    assert_eq!(names(&world.take(ALICE)), ["481"]);
    assert_eq!(world.count(|stats| stats.no_such_call), 1);
    assert!(world.messages.is_empty(), "no other site answers, so none is asked");
}

#[test]
fn an_ack_is_never_answered() {
    let mut world = World::new();
    world.deliver(1, ALICE, within("ACK"));
    world.deliver(1, ALICE, Ua::caller("alice", ALICE, "stray").request("ACK"));
    assert!(world.sent.is_empty());
    assert_eq!(world.count(|stats| stats.strays), 2);
}

#[test]
fn a_cancel_of_nothing_is_answered_481() {
    let mut world = World::new();
    world.sites(&[2], &[], 0);
    world.deliver(1, ALICE, Ua::caller("alice", ALICE, "nothing").request("CANCEL"));
    assert_eq!(names(&world.take(ALICE)), ["481"]);
    assert!(world.messages.is_empty(), "nothing says that another site knows it");
}

#[test]
fn a_request_with_a_foreign_to_tag_is_answered_481() {
    let mut world = World::new();
    world.sites(&[2], &[], 0);
    world.deliver(1, ALICE, replaced(&within("BYE"), &token(TokenKind::Tag), "made-up"));
    assert_eq!(names(&world.take(ALICE)), ["481"]);
    assert!(world.messages.is_empty());
}

#[test]
fn the_other_sites_are_asked_before_481() {
    let mut world = World::new();
    world.sites(&[2], &[], 0);
    world.deliver(1, ALICE, within("BYE"));
    assert!(world.sent.is_empty(), "not before site 2 has said no");
    let turn = asked(&mut world);
    world.deliver(1, ALICE, within("BYE"));
    assert_eq!(world.count(|stats| stats.repeated), 1);
    world.gate(1, GateMessage::Pulled { key: KEY, turn, answer: PullAnswer::NoSuch });
    assert_eq!(names(&world.take(ALICE)), ["481"]);
    assert_eq!(world.count(|stats| stats.turns), 0);
}

#[test]
fn a_call_on_its_way_here_is_waited_for() {
    let mut world = World::new();
    let call = answered(&mut world, "on-its-way");
    let record = world.last_put().clone();
    let mut away = World::at(SiteId(2));
    away.sites(&[], &[1], 1);
    let mut alice = call.alice;
    away.deliver(1, ALICE, alice.request("INFO"));
    away.advance(Duration::from_millis(100));
    assert!(away.sent.is_empty() && away.messages.is_empty());
    crate::inbox::apply(&mut away, 1, &[tier_protocol::Entry::Record(record.trimmed())]);
    away.advance(Duration::from_millis(20));
    assert_eq!(names(&away.take(BOB)), ["INFO"]);
    assert_eq!(away.count(|stats| stats.activated), 1);
}

#[test]
fn waiting_for_a_call_ends() {
    let mut world = World::new();
    world.sites(&[2], &[], 1);
    world.deliver(1, ALICE, within("BYE"));
    world.advance(Duration::from_millis(1_990));
    assert!(world.messages.is_empty());
    world.advance(Duration::from_millis(20));
    let turn = asked(&mut world);
    world.gate(1, GateMessage::Pulled { key: KEY, turn, answer: PullAnswer::AskLater });
    assert!(world.sent.is_empty(), "nobody said no: the message comes again");
    assert_eq!(world.count(|stats| stats.dropped_homeless), 1);
    assert_eq!(world.count(|stats| stats.turns), 0);
}

#[test]
fn ask_later_is_asked_again() {
    let mut world = World::new();
    world.sites(&[2], &[], 0);
    world.deliver(1, ALICE, within("BYE"));
    let turn = asked(&mut world);
    world.gate(1, GateMessage::Pulled { key: KEY, turn, answer: PullAnswer::AskLater });
    assert!(world.messages.is_empty());
    world.advance(Duration::from_millis(20));
    let turn = asked(&mut world);
    world.gate(1, GateMessage::Pulled { key: KEY, turn, answer: PullAnswer::NoSuch });
    assert_eq!(names(&world.take(ALICE)), ["481"]);
}

#[test]
fn an_answer_that_never_comes_ends_the_turn() {
    let mut world = World::new();
    world.sites(&[2], &[], 0);
    world.deliver(1, ALICE, within("BYE"));
    world.advance(Duration::from_secs(8));
    assert_eq!(world.count(|stats| stats.dropped_late), 1);
    assert_eq!(world.count(|stats| stats.turns), 0);
}

#[test]
fn a_call_that_lives_elsewhere_gets_its_message_there() {
    let mut world = World::new();
    world.sites(&[2], &[], 0);
    world.deliver(1, ALICE, within("BYE"));
    let turn = asked(&mut world);
    let epoch = Epoch::of_start(SiteId(2), 1);
    world.gate(1, GateMessage::Pulled { key: KEY, turn, answer: PullAnswer::Lives(epoch) });
    match world.messages.pop() {
        Some(EngineMessage::ForwardTo { site, message }) => {
            assert_eq!(site, SiteId(2));
            assert_eq!(message.key, KEY);
            assert_eq!(message.source, ALICE);
        }
        other => panic!("it was not forwarded: {other:?}"),
    }
    assert!(world.sent.is_empty());
}

#[test]
fn a_forwarded_message_is_passed_on_to_a_third_site_but_never_back() {
    for (home, passed_on) in [(3, 1), (2, 0)] {
        let mut world = World::new();
        world.sites(&[2, 3], &[], 0);
        let message = tier_protocol::ForwardedMessage {
            key: KEY,
            source: ALICE,
            edge: None,
            delay_ms: 0,
            connected: None,
            telling: None,
            bytes: within("BYE"),
        };
        world.gate(1, GateMessage::Forwarded { from: SiteId(2), message });
        let turn = asked(&mut world);
        let epoch = Epoch::of_start(SiteId(home), 1);
        world.gate(1, GateMessage::Pulled { key: KEY, turn, answer: PullAnswer::Lives(epoch) });
        assert_eq!((world.messages.len() as u64, world.sent.len()), (passed_on, 0));
        assert_eq!(world.count(|stats| stats.dropped_homeless), 1 - passed_on);
    }
}

#[test]
fn a_2xx_for_a_call_that_nobody_holds_is_acknowledged_and_ended() {
    let mut lost = World::new();
    let (_, bob, invite) = called(&mut lost, "ghost");
    // Another site, which never heard of the call.
    let mut world = World::at(SiteId(2));
    world.deliver(1, BOB, bob.answer(&invite, 180));
    assert!(world.sent.is_empty(), "a provisional response leaves nobody behind");
    world.deliver(1, BOB, bob.answer(&invite, 200));
    let sent = world.take(BOB);
    assert_eq!(names(&sent), ["ACK", "BYE"]);
    world.deliver(2, BOB, bob.answer(&requests(sent)[1], 200));
    let key = world.last_put().header.key;
    world.advance(Duration::from_secs(60));
    assert!(!world.holds(key));
    assert_eq!(world.count(|stats| stats.ghosts), 1);
    assert!(world.take(BOB).is_empty());
}

#[test]
fn in_doubt_no_dialog_of_a_silent_site_is_denied_behind_our_balancers() {
    let (_, bob, invite) = called(&mut World::new(), "ghost");
    let flow = Flow { edge: ([192, 0, 2, 9], 5070).into(), connection: None };
    for (from, bytes) in [(BOB, bob.answer(&invite, 200)), (ALICE, within("BYE"))] {
        for (here, is_in_doubt, flow, is_denied) in [
            (2, true, Some(flow), false),
            (2, false, Some(flow), true),
            (2, true, None, true),
            (1, true, Some(flow), true),
        ] {
            let mut world = World::at(SiteId(here));
            world.input(1, Input::MayBeReplaced(is_in_doubt));
            let source = Peer { flow, ..from.into() };
            world.input(1, Input::Datagram { source, bytes: bytes.clone(), offered_by: None });
            assert_eq!(!world.sent.is_empty(), is_denied);
            assert_eq!(world.count(|stats| stats.dropped_homeless), u64::from(!is_denied));
        }
    }
}

#[test]
fn an_offered_request_that_fits_nothing_goes_back() {
    let mut world = World::new();
    let invite = new_invite("offered");
    world.offer(1, ALICE, invite.clone(), Some(SiteId(2)));
    assert_eq!(world.bounced, [(SiteId(2), invite.clone())]);
    assert!(world.sent.is_empty() && world.puts.is_empty());
    let cancel = Ua::caller("alice", ALICE, "offered").request("CANCEL");
    world.offer(1, ALICE, cancel.clone(), Some(SiteId(2)));
    assert_eq!(world.bounced.pop(), Some((SiteId(2), cancel)));
}

#[test]
fn an_offered_request_that_fits_a_call_stays() {
    let mut world = World::new();
    let invite = new_invite("stays");
    world.deliver(1, ALICE, invite.clone());
    world.take(ALICE);
    world.offer(2, ALICE, invite, Some(SiteId(2)));
    assert!(world.bounced.is_empty());
    assert_eq!(names(&world.take(ALICE)), ["100"]);
}

/// The number of the only question to other sites.
pub(crate) fn asked(world: &mut World) -> u64 {
    match world.messages.pop() {
        Some(EngineMessage::Pull { turn, .. }) => turn,
        other => panic!("no site was asked: {other:?}"),
    }
}

fn within(method: &str) -> Bytes {
    let request = Ua::caller("alice", ALICE, "within").request(method);
    let tag = format!("To: <sip:bob@example.com>;tag={}", token(TokenKind::Tag));
    replaced(&request, "To: <sip:bob@example.com>", &tag)
}

fn token(kind: TokenKind) -> String {
    secret().mint(&Token { key: KEY, site: SiteId(1), kind, salt: 1, ordinal: 1 })
}

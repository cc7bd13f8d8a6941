//! Decoded calls that an engine keeps between turns: faster, never different.

use std::time::Duration;

use bytes::Bytes;
use engine::Limits;
use tier_protocol::{Record, RecordHeader};
use vocab::SiteId;

use crate::basic::{Answered, answered, called};
use crate::ua::{names, requests, responses};
use crate::world::{ALICE, BOB, World, b2bua};

fn world(cache_calls_max: usize) -> World {
    let limits = Limits { cache_calls_max, ..Limits::default() };
    World::of_site(SiteId(1), limits, vec![b2bua()])
}

#[test]
fn what_is_sent_does_not_depend_on_what_is_kept() {
    assert_eq!(story(&mut world(0)), story(&mut world(1_000)));
    assert_eq!(story(&mut world(0)), story(&mut world(1)));
}

#[test]
fn what_is_stored_of_a_call_at_one_engine_does_not_depend_on_what_is_kept() {
    let stored = |cache_calls_max| {
        let mut world = world(cache_calls_max);
        ended_at_one_engine(&mut world);
        (world.puts.clone(), world.count(|stats| stats.cache_hits))
    };
    let ((decoded, _), (kept, hits)) = (stored(0), stored(10));
    assert_eq!((kept.len(), hits), (6, 5));
    assert_eq!(decoded, kept);
}

#[test]
fn a_call_that_only_lingered_is_removed_without_being_decoded() {
    let mut world = world(10);
    ended_at_one_engine(&mut world);
    let lingers = |record: &Record| record.header.has_hint_of(RecordHeader::ONLY_LINGERS);
    let (last, earlier) = world.puts.split_last().expect("something was put");
    assert!(lingers(last) && !earlier.iter().any(lingers));
    world.garbles = Some(last.header.key);
    // RFC 3261 §17.2.2: the BYE's transaction absorbs repetitions for 64 T1.
    world.advance(Duration::from_millis(31_999));
    assert_eq!(world.calls(), 1);
    world.advance(Duration::from_millis(1));
    assert_eq!((world.calls(), world.count(|stats| stats.ended)), (0, 1));
    assert_eq!(world.count(|stats| stats.undecodable), 0);
}

#[test]
fn a_repeated_ack_or_bye_is_not_stored() {
    let mut world = world(10);
    let mut alice = answered(&mut world, "repeated").alice;
    let puts = world.puts.len();
    world.deliver(2, ALICE, alice.ack());
    let bye = alice.request("BYE");
    world.deliver(2, ALICE, bye.clone());
    world.deliver(2, ALICE, bye);
    assert_eq!(names(&world.take(ALICE)), ["200", "200"]);
    assert_eq!(world.puts.len(), puts + 1);
}

#[test]
fn a_turn_on_a_kept_call_needs_no_decoding() {
    let mut world = world(10);
    let mut alice = answered(&mut world, "kept").alice;
    let before = world.count(|stats| stats.cache_hits);
    world.deliver(1, ALICE, alice.request("INFO"));
    world.deliver(1, ALICE, alice.request("INFO"));
    assert!(world.count(|stats| stats.cache_hits) > before);
    assert_eq!(names(&world.take(BOB)), ["INFO", "INFO"]);
    assert!(world.count(|stats| stats.cached) >= 1);
}

#[test]
fn a_call_that_another_engine_changed_is_read_anew() {
    let mut world = world(10);
    let mut alice = answered(&mut world, "changed").alice;
    for engine in [1, 2, 1, 2] {
        world.deliver(engine, ALICE, alice.request("INFO"));
        assert_eq!(names(&world.take(BOB)), ["INFO"]);
    }
}

#[test]
fn only_so_many_calls_are_kept() {
    let mut world = world(3);
    for call in 0..10 {
        answered(&mut world, &format!("many-{call}"));
    }
    assert!(world.count(|stats| stats.cached) <= 6, "three for each engine");
}

#[test]
fn a_call_that_ended_at_another_engine_leaves_the_cache() {
    let mut world = world(10);
    let cached_after = |world: &mut World, seconds| {
        world.advance(Duration::from_secs(seconds));
        for engine in [1, 2] {
            world.deliver(engine, ALICE, Bytes::from_static(b"\r\n"));
        }
        world.count(|stats| stats.cached)
    };
    let mut alice = answered(&mut world, "ended").alice;
    assert!(cached_after(&mut world, 60) >= 1, "a call that talks is kept");
    world.deliver(1, ALICE, alice.request("INFO"));
    world.deliver(2, ALICE, alice.request("BYE"));
    assert_eq!(cached_after(&mut world, 120), 0);
    assert_eq!(world.calls(), 0);
}

/// INVITE, 180, 200, ACK, BYE and 200, all at the first engine.
fn ended_at_one_engine(world: &mut World) {
    let (mut alice, bob, invite) = called(world, "one-engine");
    world.deliver(1, BOB, bob.answer(&invite, 180));
    world.deliver(1, BOB, bob.answer(&invite, 200));
    alice.learn(&responses(world.take(ALICE)).pop().expect("Bob's answer is relayed"));
    world.deliver(1, ALICE, alice.ack());
    world.deliver(1, ALICE, alice.request("BYE"));
    let bye = requests(world.take(BOB)).pop().expect("Bob hears of the end");
    world.deliver(1, BOB, bob.answer(&bye, 200));
}

/// Two calls from their first message to their last timer; everything that was sent.
fn story(world: &mut World) -> Vec<Bytes> {
    let mut sent = Vec::new();
    for call in ["one", "two"] {
        sent.extend(world.sent.drain(..).map(|(_, message)| message.print()));
        let Answered { mut alice, bob, .. } = answered(world, call);
        for engine in [1, 1, 2] {
            world.deliver(engine, ALICE, alice.request("INFO"));
        }
        let infos = requests(world.take(BOB));
        for info in infos {
            world.deliver(2, BOB, bob.answer(&info, 200));
            sent.push(info.print());
        }
        world.advance(Duration::from_secs(40));
        world.deliver(1, ALICE, alice.request("BYE"));
        world.advance(Duration::from_secs(60));
    }
    sent.extend(world.sent.drain(..).map(|(_, message)| message.print()));
    sent
}

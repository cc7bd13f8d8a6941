//! Calls at once and calls a minute, with two engines that share nothing but the replica.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use admission::Bounds;
use tier_protocol::{Command, Refusal, Reply};

use crate::ua::{Ua, names, requests, responses};
use crate::world::{ALICE, BOB, World, nothing_about};

const AT_ONCE: &str = "Too Many Calls At Once";

/// Each source has these bounds.
fn world(calls_max: u32, calls_per_minute: u32) -> World {
    let mut world = World::new();
    let source_bounds =
        Bounds { calls_max: Some(calls_max), calls_per_minute: Some(calls_per_minute) };
    world.config.admission = Some(admission::Config { source_bounds, ..Default::default() });
    for engine in [1, 2] {
        world.kill(engine);
        world.add_engine(engine);
    }
    world
}

/// The reason phrase of the first response to a new INVITE.
fn invite(world: &mut World, engine: u64, phone: &mut Ua) -> String {
    world.take(phone.addr);
    world.deliver(engine, phone.addr, phone.request("INVITE"));
    // An INVITE whose CSeq leaves a gap waits a moment for what it may have overtaken.
    world.advance(world.config.limits.order_wait);
    let first = responses(world.take(phone.addr)).into_iter().next();
    first.map(|it| String::from_utf8_lossy(&it.reason).into_owned()).unwrap_or_default()
}

fn alice(call: u32) -> Ua {
    Ua::caller("alice", ALICE, &format!("call-{call}"))
}

fn bob_is_busy(world: &mut World) {
    let heard = requests(world.take(BOB));
    for invite in heard.iter().filter(|it| it.method == sip_message::Method::Invite) {
        world.deliver(1, BOB, Ua::callee("bob", BOB, invite).answer(invite, 486));
    }
}

#[test]
fn a_repetition_is_no_call_and_an_end_frees_its_place_at_the_other_engine() {
    let mut world = world(1, 2);
    let first = alice(1).request("INVITE");
    for engine in [1, 2, 1] {
        world.deliver(engine, ALICE, first.clone());
        assert_eq!(names(&world.take(ALICE)), ["100"]);
    }
    assert_eq!(invite(&mut world, 2, &mut alice(2)), AT_ONCE);
    assert_eq!((world.calls(), world.puts.len()), (1, 1), "a refusal stores nothing");
    bob_is_busy(&mut world);
    assert_eq!(invite(&mut world, 2, &mut alice(3)), "Trying");
    bob_is_busy(&mut world);
    world.advance(Duration::from_secs(59));
    assert_eq!(invite(&mut world, 1, &mut alice(4)), "Too Many Calls A Minute");
    world.advance(Duration::from_secs(1));
    assert_eq!(invite(&mut world, 1, &mut alice(5)), "Trying");
    assert_eq!(world.count(|stats| stats.bound_source), 2);
}

#[test]
fn calls_with_one_call_id_and_from_tag_count_one_by_one() {
    let (mut world, mut phone) = (world(2, 3), alice(1));
    for expected in ["Trying", "Trying", AT_ONCE] {
        assert_eq!(invite(&mut world, 1, &mut phone), expected);
    }
    bob_is_busy(&mut world);
    for expected in ["Trying", "Too Many Calls A Minute"] {
        assert_eq!(invite(&mut world, 2, &mut phone), expected);
    }
}

#[test]
fn a_source_is_an_address_or_the_64_bits_of_a_network() {
    let mut world = world(1, 9);
    for (source, expected) in [
        ("192.0.2.1:5060", "Trying"),
        ("192.0.2.1:5062", AT_ONCE),
        ("192.0.2.2:5060", "Trying"),
        ("[2001:db8::1]:5060", "Trying"),
        ("[2001:db8::2]:5060", AT_ONCE),
        ("[2001:db8:0:1::1]:5060", "Trying"),
    ] {
        let at: SocketAddr = source.parse().unwrap();
        let mut phone = Ua::caller("alice", at, &source.replace(['[', ']', ':'], "-"));
        assert_eq!(invite(&mut world, 1, &mut phone), expected, "{source}");
    }
}

#[test]
fn far_below_its_bound_a_sum_serves_many_calls_and_the_bound_still_holds() {
    let (mut world, counts) = (world(200, 1_000), Rc::new(Cell::new(0)));
    let seen = counts.clone();
    world.intercept = Some(Box::new(move |command| {
        seen.set(seen.get() + u32::from(matches!(command, Command::Count { .. })));
        None
    }));
    for call in 0..210 {
        let reason = invite(&mut world, u64::from(call % 2 + 1), &mut alice(call));
        assert_eq!(reason, if call < 200 { "Trying" } else { AT_ONCE });
        assert!(call > 20 || counts.get() <= 2, "{counts:?}");
    }
}

#[test]
fn a_silent_partition_is_waited_for_and_then_the_engine_counts_alone() {
    let (mut world, mut first) = (world(1, 9), alice(1));
    world.intercept = Some(Box::new(|command| {
        matches!(command, Command::Count { .. }).then(|| nothing_about(command.key()))
    }));
    assert_eq!(invite(&mut world, 1, &mut first), "");
    world.advance(Duration::from_millis(10));
    assert_eq!(invite(&mut world, 1, &mut alice(2)), "");
    world.deliver(1, ALICE, first.cancel());
    world.advance(Duration::from_secs(1));
    let heard = names(&world.take(ALICE));
    assert_eq!(heard[..2], ["100", "200"], "the CANCEL has waited behind its INVITE");
    assert_eq!(heard.last().unwrap(), "403");
    assert_eq!(world.count(|stats| stats.bound_uncounted), 2);
}

#[test]
fn neither_an_older_replica_nor_a_refused_put_keeps_a_call_from_beginning() {
    let (mut world, mut refuses) = (world(1, 1), true);
    world.intercept = Some(Box::new(move |command| match command {
        Command::Count { key, turn, .. } => Some(Reply::Confirmed { key: *key, turn: *turn }),
        Command::Put { record, .. } if std::mem::take(&mut refuses) => {
            let why = Refusal::NotTheBase { held: None };
            Some(Reply::Refused { key: record.header.key, stamp: record.header.stamp, why })
        }
        _ => None,
    }));
    assert_eq!(invite(&mut world, 1, &mut alice(1)), "Trying");
}

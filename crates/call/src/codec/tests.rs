//! Round trips, golden bytes, and bytes that are refused.

mod connections;
mod newer;

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use sip_message::Method;

use super::DecodeError;
use crate::setting::SCHEMA;
use crate::tests::{World, answer, key, requests, setting};
use crate::{Call, Destination, Effect, Input, Peer, Setting};

#[test]
fn unreleased_effects_come_back_byte_for_byte() {
    let mut world = World::new();
    let invite = world.invite();
    let source = Peer::from(SocketAddr::from(([192, 0, 2, 1], 5060)));
    let input = Input::Request { request: &invite, source };
    let step = world.call.step(world.now, input, &setting());
    assert_eq!(step.effects.len(), 2);
    let encoded = world.call.encode(world.now, &step.effects);
    let without = world.call.encode(world.now, &[]);
    assert!(encoded.local.len() < without.local.len() + 64, "stored messages are written once");
    let (_, effects) =
        Call::decode(key(), SCHEMA, &encoded.crossing, &encoded.local, Duration::ZERO, world.now)
            .expect("it was just encoded");
    assert_eq!(effects, step.effects);
}

#[test]
fn an_unreleased_record_of_an_end_comes_back_whole_and_ages() {
    let mut world = World::new();
    let (ok, _) = world.answered();
    world.now = world.now + Duration::from_secs(60);
    let bye = world.within(Method::Bye, &ok);
    let source = Peer::from(SocketAddr::from(([192, 0, 2, 1], 5060)));
    let step = world.call.step(world.now, Input::Request { request: &bye, source }, &setting());
    let Some(Effect::Cdr(account)) = step.effects.last() else { panic!("{step:?}") };
    assert_eq!(account.answered_at.map(|at| account.ended_at.since(at).as_secs()), Some(60));
    let encoded = world.call.encode(world.now, &step.effects);
    let decode = |age: u64, now: vocab::Instant| {
        let age = Duration::from_secs(age);
        Call::decode(key(), SCHEMA, &encoded.crossing, &encoded.local, age, now).expect("read").1
    };
    assert_eq!(decode(0, world.now), step.effects);
    let later = world.now + Duration::from_secs(1_000);
    let Some(Effect::Cdr(aged)) = decode(5, later).pop() else { panic!("it is there") };
    assert_eq!(later.since(aged.ended_at), Duration::from_secs(5));
    assert_eq!(aged.answered_at.map(|at| aged.ended_at.since(at).as_secs()), Some(60));
    assert_eq!((aged.key, aged.salt, aged.leg), (account.key, account.salt, account.leg));
}

#[test]
fn deadlines_move_with_the_age() {
    let mut world = World::new();
    let _ = world.answered();
    let encoded = world.call.encode(world.now, &[]);
    let age = Duration::from_secs(100);
    let later = world.now + Duration::from_secs(1_000_000);
    let (call, _) = Call::decode(key(), SCHEMA, &encoded.crossing, &Bytes::new(), age, later)
        .expect("it was just encoded");
    let crossing = encoded.crossing_deadline.expect("session timers run");
    assert_eq!(call.next_deadline(), Some(later + (crossing - age)));
    let soon = encoded.deadline.expect("transactions linger");
    assert!(soon < crossing);
}

#[test]
fn an_answered_call_crosses_in_few_bytes() {
    let mut world = World::new();
    let _ = world.answered();
    let encoded = world.call.encode(world.now, &[]);
    assert!(encoded.crossing.len() <= 700, "{} bytes", encoded.crossing.len());
}

#[test]
fn another_schema_and_damaged_bytes_are_refused() {
    let mut world = World::new();
    let (ok, _) = world.answered();
    let _ = world.sends(Method::Info, &ok);
    let encoded = world.call.encode(world.now, &[]);
    let decode = |schema, crossing: &Bytes, local: &Bytes| {
        Call::decode(key(), schema, crossing, local, Duration::ZERO, world.now)
    };
    for schema in [0, SCHEMA + 1, u32::MAX] {
        let refused = decode(schema, &encoded.crossing, &encoded.local);
        assert_eq!(refused, Err(DecodeError::UnknownSchema(schema)));
    }
    for cut in 0..encoded.crossing.len() {
        // Some cuts end at a field's end and decode to less; none panics.
        let _ = decode(SCHEMA, &encoded.crossing.slice(..cut), &encoded.local);
    }
    for cut in 0..encoded.local.len() {
        let _ = decode(SCHEMA, &encoded.crossing, &encoded.local.slice(..cut));
    }
    for at in 0..encoded.crossing.len() {
        let mut bytes = encoded.crossing.to_vec();
        bytes[at] ^= 0x55;
        if let Ok((mut call, _)) = decode(SCHEMA, &bytes.into(), &encoded.local) {
            let _ = call.step(world.now, Input::Activate, &setting());
            let _ = call.step(world.now, Input::Due, &setting());
        }
    }
}

/// A call in each of the states whose bytes are kept.
fn kept() -> Vec<(&'static str, World)> {
    let mut answered = World::new();
    let (ok, _) = answered.answered();

    let mut ringing = World::new();
    let _ = ringing.ringing();

    let mut cancelled = World::new();
    let to_bob = cancelled.ringing();
    let _ = cancelled.request(cancelled.cancel());
    let _ = cancelled.response(answer(&to_bob, 487));

    let mut deferred = World::new();
    let mut invite = deferred.invite();
    invite.uri = "sip:later@example.com".parse().expect("a URI");
    let _ = deferred.request(invite);

    let mut busy = World::new();
    let _ = busy.answered();
    let info = busy.within(Method::Info, &ok);
    let _ = busy.request(info.clone());
    let mut paced = World::new();
    let _ = paced.answered();
    let _ = paced.request(info);
    let _ = paced.after(Duration::from_millis(300));
    let _ = paced.sends(Method::Info, &ok);
    // Its bytes were kept before the pace of requests was.
    busy.call.local.recent = None;

    let mut unacknowledged = World::new();
    let to_bob = unacknowledged.calls();
    let _ = unacknowledged.response(crate::tests::ok(&to_bob));

    let mut early = World::with(Setting { early: [0].into(), ..setting() });
    let _ = early.ringing();

    let mut accounted = World::new();
    let _ = accounted.answered();

    let mut all = vec![
        ("answered", answered),
        ("ringing", ringing),
        ("cancelled", cancelled),
        ("deferred", deferred),
        ("busy", busy),
        ("unacknowledged", unacknowledged),
        ("paced", paced),
        ("early", early),
    ];
    // Their bytes were kept before the moment of the answer was.
    let legs = all.iter_mut().flat_map(|(_, world)| &mut world.call.crossing.legs);
    legs.for_each(|leg| leg.answered_at = None);
    all.push(("accounted", accounted));
    all.push(("referred", referred()));
    all
}

/// A REFER was passed on to bob.
fn referred() -> World {
    let mut world = World::new();
    let (ok, _) = world.answered();
    let to_bob = requests(&world.sends(Method::Refer, &ok)).remove(0);
    let _ = world.response(answer(&to_bob, 202));
    // Schema 1 was released without this field.
    world.call.crossing.legs[0].dialogs[0].accepted_refer = None;
    world
}

macro_rules! golden {
    ($($name:literal)*) => {
        [$((
            $name,
            &include_bytes!(concat!("../../golden/v1/", $name, ".crossing"))[..],
            &include_bytes!(concat!("../../golden/v1/", $name, ".local"))[..],
        ),)*]
    };
}

/// Of what rings early the two transactions of the INVITE cross, and no other; of the rest none.
#[test]
fn a_trimmed_call_has_the_transactions_that_crossed() {
    for (name, world) in kept() {
        let encoded = world.call.encode(world.now, &[]);
        let (trimmed, _) = Call::decode(
            key(),
            SCHEMA,
            &encoded.crossing,
            &Bytes::new(),
            Duration::ZERO,
            world.now,
        )
        .expect("it was just encoded");
        assert_eq!(trimmed.crossing, world.call.crossing, "{name}");
        match name {
            "early" => {
                assert_eq!(trimmed.local, world.call.local);
                assert!(encoded.crossing_deadline.is_some(), "it does not ring for ever");
            }
            _ => assert_eq!(trimmed.local.transactions(), 0, "{name}"),
        }
    }
}

/// What is read of the bytes is written as the same ones, by rising number at every level.
#[test]
fn what_is_written_is_what_is_read() {
    for (name, world) in kept() {
        let effect = Effect::printed(
            Destination::host("edge.example.com".into(), 5060),
            Bytes::from(vec![7; 20_000]),
        );
        let encoded = world.call.encode(world.now, &[effect]);
        let (crossing, local) = (&encoded.crossing, &encoded.local);
        let (call, effects) =
            Call::decode(key(), SCHEMA, crossing, local, Duration::ZERO, world.now)
                .expect("it was just encoded");
        assert_eq!(call.encode(world.now, &effects), encoded, "{name}");
        newer::assert_order(crossing, local);
    }
}

/// What these calls could not hold when they were written is left out: the user part in Contacts of
/// ours, whom a request asked for, and the offer of reliable responses.
fn without_users(call: &Call) -> String {
    let text = format!("{call:?}");
    let parts = text.split("asked: ").map(|part| part.trim_start_matches(char::is_numeric));
    let text: String = parts.collect();
    text.replace("<sip:alice@198.51.100.1", "<sip:198.51.100.1")
        .replace(", 100rel", "")
        .replace("<sip:bob@198.51.100.1", "<sip:198.51.100.1")
}

/// The bytes of schema 1 as they were when it was released: they are read for ever.
#[test]
fn golden_bytes_of_schema_1_are_read() {
    let golden = golden![
        "answered" "ringing" "cancelled" "deferred" "busy" "unacknowledged" "paced" "early"
        "accounted" "referred"
    ];
    for ((name, mut world), (golden, crossing, local)) in kept().into_iter().zip(golden) {
        // The recorded release had no timer for ringback.
        world.call.local.server_txs.iter_mut().for_each(|it| it.ringback_at = None);
        assert_eq!(name, golden);
        let (crossing, local) = (Bytes::from_static(crossing), Bytes::from_static(local));
        let (call, effects) = Call::decode(key(), 1, &crossing, &local, Duration::ZERO, world.now)
            .expect("golden bytes are read");
        assert_eq!(effects, []);
        assert_eq!(without_users(&call), without_users(&world.call), "{name}");
        let encoded = call.encode(world.now, &[]);
        assert_eq!(
            (encoded.schema, encoded.crossing, encoded.local),
            (1, crossing, local),
            "{name}"
        );
    }
}

//! Unlocks that wait, and the lock that a set-up keeps, in a view of two replicas.

use std::time::Duration;

use engine::Input;
use sip_message::{Bytes, Limits, parse_datagram};
use tier_protocol::{Cause, Command, Record, Refusal, Reply};
use vocab::LockToken;

use crate::shared::{ONE, Pair, TWO, VIEW};
use crate::ua::{Ua, new_invite, requests};
use crate::world::{ALICE, BOB, Commands, drain};

fn names(commands: &Commands) -> String {
    let name = |command: &Command| format!("{command:?}").split(' ').next().map(str::to_owned);
    let all = commands.iter().filter_map(|(to, it)| Some(format!("{} {}", name(it)?, to.0)));
    all.collect::<Vec<_>>().join(", ")
}

fn from_alice(bytes: Bytes) -> Input {
    Input::Datagram { source: ALICE.into(), bytes, offered_by: None }
}

fn put_of(commands: &Commands) -> Record {
    let Some((_, Command::Put { record, .. })) = commands.last() else { panic!("{commands:?}") };
    record.clone()
}

/// Grants the lock that was asked for last; gives what the engine puts then.
fn grant(pair: &mut Pair, asked: &Commands, record: Option<Record>) -> Record {
    let Some(&(ONE, Command::LockAndGet { key, turn, .. })) = asked.last() else {
        panic!("{asked:?}")
    };
    let (token, cause) = (LockToken { view: VIEW, counter: turn }, Cause::Asked { turn });
    let (dormant, resume, floor, doubt) = (false, false, None, None);
    put_of(
        &pair
            .reply(ONE, Reply::Granted { key, token, cause, record, dormant, resume, floor, doubt })
            .0,
    )
}

fn store(pair: &mut Pair, record: &Record) -> (Commands, Vec<(call::Peer, Bytes)>) {
    let reply = Reply::Stored { key: record.header.key, stamp: record.header.stamp };
    assert_eq!(pair.reply(ONE, reply.clone()).1, 0);
    pair.engine.handle_input(pair.now, Input::Reply { from: TWO, view: VIEW, reply });
    drain(&mut pair.engine)
}

/// A call whose INVITE has just left, with its record and Bob's 200.
fn calling() -> (Pair, Record, Input) {
    let (pair, record, [_, answer]) = ringing();
    (pair, record, answer)
}

/// The same with his 180 before it.
fn ringing() -> (Pair, Record, [Input; 2]) {
    let mut pair = Pair::new();
    let (asked, _) = pair.input(from_alice(new_invite("kept")));
    let record = grant(&mut pair, &asked, None);
    let (commands, sent) = store(&mut pair, &record);
    assert_eq!(names(&commands), "");
    let sent = sent.iter().filter_map(|(_, bytes)| parse_datagram(bytes, &Limits::default()).ok());
    let invite = requests(sent.collect()).remove(0);
    let response = |status| {
        let bytes = Ua::callee("bob", BOB, &invite).answer(&invite, status);
        Input::Datagram { source: BOB.into(), bytes, offered_by: None }
    };
    (pair, record, [180, 200].map(response))
}

#[test]
fn a_180_shares_the_put_of_a_200_that_follows_at_once() {
    let (mut pair, _, [rings, answer]) = ringing();
    assert_eq!(names(&pair.input(rings).0), "");
    let put = put_of(&pair.input(answer).0);
    let (commands, sent) = store(&mut pair, &put);
    let statuses: Vec<_> = sent.iter().map(|(_, bytes)| bytes.slice(8..11)).collect();
    assert_eq!(statuses, ["180", "200"]);
    assert_eq!(names(&commands), "");
}

#[test]
fn a_180_alone_waits_2_ms_and_at_an_idle_engine_not_at_all() {
    let (mut pair, _, [rings, _]) = ringing();
    pair.input(rings);
    pair.now = pair.now + Duration::from_millis(2);
    assert_eq!(names(&pair.input(Input::Wake).0), "Put 1, Unlock 2, Put 2");

    let (mut pair, _, [rings, _]) = ringing();
    pair.now = pair.now + Duration::from_millis(5);
    pair.input(Input::Wake);
    assert_eq!(names(&pair.input(rings).0), "LockAndGet 1");
}

#[test]
fn a_quick_answer_needs_no_new_lock_although_another_call_came_between() {
    let (mut pair, first, answer) = calling();
    assert_eq!(names(&pair.input(from_alice(new_invite("other"))).0), "LockAndGet 1");
    let (commands, sent) = pair.input(answer);
    assert_eq!((&*names(&commands), sent), ("Put 1, Unlock 2, Put 2", 0));
    assert!(put_of(&commands).header.stamp > first.header.stamp);
    assert_eq!(store(&mut pair, &put_of(&commands)).1.len(), 1);
    pair.now = pair.now + Duration::from_millis(5);
    assert_eq!(names(&pair.input(Input::Wake).0), "Unlock 1, Unlock 2");
}

#[test]
fn a_kept_lock_that_has_ended_lets_nothing_out() {
    let (mut pair, _, answer) = calling();
    let header = put_of(&pair.input(answer).0).header;
    let refused = Reply::Refused { key: header.key, stamp: header.stamp, why: Refusal::OldToken };
    let (commands, sent) = pair.reply(ONE, refused);
    assert_eq!((&*names(&commands), sent), ("LockAndGet 1", 0));
}

#[test]
fn a_pause_ends_the_kept_lock_and_a_shared_call_ends_all_waiting() {
    let (mut pair, first, answer) = calling();
    pair.now = pair.now + Duration::from_millis(5);
    let (asked, _) = pair.input(answer);
    assert_eq!(names(&asked), "Unlock 1, LockAndGet 1");
    // The primary sends the record only if the engine's cache lacks it.
    let second = grant(&mut pair, &asked, Some(first));
    assert_eq!(names(&store(&mut pair, &second).0), "Unlock 1, Unlock 2");
}

//! Requests about a dialog of another call: that call is read without its lock, here or at another
//! site, and says whose phone they are for.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use engine::Input;
use sip_message::{HeaderName, Request};
use tier_protocol::{Cause, Command, EngineMessage, Entry, GateMessage, PullAnswer, Reply};
use vocab::{CallKey, Epoch, LockToken, SiteId};

use crate::inbox::apply;
use crate::shared::{ONE, Pair, TWO, VIEW};
use crate::ua::{Ua, names, requests, responses};
use crate::world::{ALICE, BOB, World, nothing_about, secret};

const CAROL: SocketAddr = addr(3);
const DAVE: SocketAddr = addr(4);

const fn addr(last: u8) -> SocketAddr {
    SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, last)), 5060)
}

/// Alice has Carol on the line, who is reached by way of Bob's proxy and answers from her own
/// address.
fn consulted(world: &mut World) -> (Ua, Ua) {
    let mut alice = Ua::caller("alice", ALICE, "consultation");
    world.deliver(1, ALICE, alice.request("INVITE"));
    let invite = requests(world.take(BOB)).pop().expect("Carol is called");
    let carol = Ua::callee("carol", CAROL, &invite);
    world.deliver(2, CAROL, carol.answer(&invite, 200));
    let answer = responses(world.take(ALICE)).pop().expect("Carol's answer is relayed");
    alice.learn(&answer);
    world.deliver(1, ALICE, alice.ack());
    assert_eq!(names(&world.take(CAROL)), ["ACK"]);
    (alice, carol)
}

/// A request with one more header.
fn with(request: &Bytes, header: &str) -> Bytes {
    let text = String::from_utf8(request.to_vec()).expect("the scripts speak ASCII");
    text.replacen("Max-Forwards:", &format!("{header}\r\nMax-Forwards:"), 1).into()
}

/// Dave's INVITE in the place of Alice.
fn transferred(alice: &Ua) -> (Ua, Bytes) {
    let mut dave = Ua::caller("dave", DAVE, "transfer");
    let invite = with(&dave.request("INVITE"), &format!("Replaces: {}", alice.replaces()));
    (dave, invite)
}

fn is_carols(invite: &Request, carol: &Ua) {
    assert_eq!(invite.uri.to_string(), format!("sip:carol@{CAROL}"));
    let value = invite.headers.get(&HeaderName::Replaces).expect("it replaces her dialog");
    let value = String::from_utf8_lossy(value);
    let start = format!("{};to-tag=carol-tag;from-tag=", carol.call_id());
    let ours = value.strip_prefix(&start).unwrap_or_else(|| panic!("{value} is not hers"));
    assert!(secret().read(ours.as_bytes()).is_some(), "{value} names us by another tag");
}

/// The question that the engine asked its gate.
fn asked(world: &mut World) -> (CallKey, u64) {
    match world.messages.pop() {
        Some(EngineMessage::Read { key, turn, .. }) => (key, turn),
        other => panic!("no other site is asked: {other:?}"),
    }
}

#[test]
fn a_call_that_replaces_another_goes_to_the_phone_that_has_it() {
    let mut world = World::new();
    let (alice, carol) = consulted(&mut world);
    let (dave, invite) = transferred(&alice);
    world.deliver(2, DAVE, invite);
    assert_eq!(names(&world.take(DAVE)), ["100"]);
    assert!(world.take(BOB).is_empty(), "nobody else is called");
    let invite = requests(world.take(CAROL)).pop().expect("Carol's phone hears of it");
    is_carols(&invite, &carol);
    world.deliver(1, CAROL, carol.answer(&invite, 200));
    assert_eq!(names(&world.take(DAVE)), ["200"]);
    // Her phone ends the call that was replaced.
    let mut old = carol;
    world.deliver(1, CAROL, old.request("BYE"));
    assert_eq!(names(&world.take(ALICE)), ["BYE"]);
    assert_eq!(dave.call_id(), "transfer");
    assert_eq!(world.count(|stats| stats.read), 1);
    assert_eq!(world.count(|stats| stats.turns), 0);
}

#[test]
fn what_comes_meanwhile_waits() {
    let mut world = World::new();
    let (alice, _) = consulted(&mut world);
    let (dave, invite) = transferred(&alice);
    // The first question is lost.
    let mut lost = 0;
    world.intercept = Some(Box::new(move |command| match command {
        Command::Get { key, .. } if lost == 0 => {
            lost += 1;
            Some(nothing_about(*key))
        }
        _ => None,
    }));
    world.deliver(1, DAVE, invite.clone());
    world.deliver(1, DAVE, invite);
    world.deliver(1, DAVE, dave.cancel());
    assert!(world.sent.is_empty(), "nobody is called yet");
    assert_eq!(world.count(|stats| stats.repeated), 1);
    world.advance(Duration::from_secs(1));
    assert_eq!(names(&world.take(DAVE)), ["100", "200", "487"]);
    assert_eq!(names(&world.take(CAROL)), ["INVITE"], "a CANCEL waits for a provisional answer");
}

#[test]
fn a_call_that_cannot_be_read_in_time_gets_no_answer() {
    let mut world = World::new();
    let (alice, _) = consulted(&mut world);
    world.intercept = Some(Box::new(|command| match command {
        Command::Get { key, turn, .. } => Some(Reply::Busy { key: *key, turn: *turn }),
        _ => None,
    }));
    let (_, invite) = transferred(&alice);
    world.deliver(1, DAVE, invite.clone());
    world.advance(Duration::from_secs(2));
    assert!(world.sent.is_empty(), "over UDP it comes again");
    assert_eq!(world.count(|stats| stats.dropped_unread), 1);
    assert_eq!(world.count(|stats| stats.turns), 0);
    world.intercept = None;
    world.deliver(1, DAVE, invite);
    assert_eq!(names(&world.take(CAROL)), ["INVITE"]);
}

#[test]
fn what_is_over_cannot_be_replaced() {
    let mut world = World::new();
    let (mut alice, carol) = consulted(&mut world);
    let (_, invite) = transferred(&alice);
    world.deliver(1, ALICE, alice.request("BYE"));
    let bye = requests(world.take(CAROL)).pop().expect("she hears of it");
    world.deliver(1, CAROL, carol.answer(&bye, 200));
    world.take(ALICE);
    world.deliver(1, DAVE, invite.clone());
    assert_eq!(names(&world.take(DAVE)), ["481"], "what lingers of the call is no dialog");
    world.advance(Duration::from_secs(60));
    world.deliver(1, DAVE, invite);
    assert_eq!(names(&world.take(DAVE)), ["481"], "nothing is left of it");
    assert_eq!(world.count(|stats| stats.read_nothing), 2);
    assert!(world.take(CAROL).is_empty() && world.take(BOB).is_empty());
}

#[test]
fn a_call_is_read_at_the_site_that_has_it() {
    let mut home = World::new();
    let (alice, carol) = consulted(&mut home);
    let record = home.last_put().clone();
    let mut world = World::at(SiteId(2));
    world.sites(&[1], &[], 0);
    let (_, invite) = transferred(&alice);
    world.deliver(1, DAVE, invite);
    let (key, turn) = asked(&mut world);
    assert_eq!(key, record.header.key);
    world.gate(1, GateMessage::Pulled { key, turn, answer: PullAnswer::AskLater });
    assert!(world.messages.is_empty());
    world.advance(Duration::from_millis(20));
    let (key, turn) = asked(&mut world);
    let answer = PullAnswer::Copy(record.trimmed());
    world.gate(1, GateMessage::Pulled { key, turn, answer });
    is_carols(&requests(world.take(CAROL)).pop().expect("she is called"), &carol);
    assert!(!world.holds(key), "the call stays where it is");
}

#[test]
fn only_when_every_site_denies_it_there_is_no_such_call() {
    let mut home = World::new();
    let (alice, _) = consulted(&mut home);
    let mut world = World::at(SiteId(2));
    world.sites(&[1], &[], 0);
    let (_, invite) = transferred(&alice);
    world.deliver(1, DAVE, invite.clone());
    let (key, turn) = asked(&mut world);
    world.gate(1, GateMessage::Pulled { key, turn, answer: PullAnswer::NoSuch });
    assert_eq!(names(&world.take(DAVE)), ["481"]);
    // This answer says no more than where the call is.
    world.deliver(1, DAVE, invite);
    let (key, turn) = asked(&mut world);
    let answer = PullAnswer::Lives(Epoch::of_start(SiteId(1), 1));
    world.gate(1, GateMessage::Pulled { key, turn, answer });
    assert!(world.sent.is_empty());
    assert_eq!(world.count(|stats| stats.dropped_unread), 1);
    assert_eq!(world.count(|stats| stats.turns), 0);
}

#[test]
fn a_copy_that_sleeps_says_enough_when_its_site_is_dead() {
    let mut home = World::new();
    let (alice, carol) = consulted(&mut home);
    let mut world = World::at(SiteId(2));
    world.sites(&[], &[1], 0);
    apply(&mut world, 1, &[Entry::Record(home.last_put().trimmed())]);
    world.messages.clear();
    let (_, invite) = transferred(&alice);
    world.deliver(2, DAVE, invite);
    is_carols(&requests(world.take(CAROL)).pop().expect("she is called"), &carol);
    assert_eq!(world.count(|stats| stats.activated), 0, "to be read wakes nobody");
    let mut old = carol;
    world.deliver(1, CAROL, old.request("BYE"));
    assert_eq!(names(&world.take(ALICE)), ["BYE"]);
    assert_eq!(world.count(|stats| stats.activated), 1);
}

#[test]
fn a_refer_names_its_dialog_to_the_other_end() {
    let mut world = World::new();
    let (mut alice, carol) = consulted(&mut world);
    let said = alice.replaces().replace("to-tag", "remote-tag").replace("from-tag", "local-tag");
    let refer = with(&alice.request("REFER"), &format!("Target-Dialog: {said}"));
    world.deliver(1, ALICE, refer);
    let refer = requests(world.take(CAROL)).pop().expect("she hears of it");
    let value = refer.headers.get(&HeaderName::TargetDialog).expect("translated");
    let start = format!("{};remote-tag=carol-tag;", carol.call_id());
    assert!(value.starts_with(start.as_bytes()), "{value:?}");
}

#[test]
fn that_there_is_no_such_call_is_confirmed_by_the_other_members() {
    let mut world = World::new();
    let (alice, _) = consulted(&mut world);
    let (_, bytes) = transferred(&alice);
    let mut pair = Pair::new();
    let (asked, _) = pair.input(Input::Datagram { source: DAVE.into(), bytes, offered_by: None });
    let [(ONE, Command::LockAndGet { key, turn, .. })] = asked[..] else { panic!("{asked:?}") };
    let token = LockToken { view: VIEW, counter: 1 };
    let cause = Cause::Asked { turn };
    let (record, dormant, resume, floor) = (None, false, false, None);
    let granted = Reply::Granted { key, token, cause, record, dormant, resume, floor, doubt: None };
    let (asked, _) = pair.reply(ONE, granted);
    let [(ONE, Command::Get { key: of, turn, .. })] = asked[..] else { panic!("{asked:?}") };
    assert_ne!(of, key);
    let nothing = |key| Reply::Got { key, turn, record: None, dormant: false };
    assert_eq!(pair.reply(TWO, nothing(of)).0, [], "only the primary is asked");
    let (asked, sent) = pair.reply(ONE, nothing(of));
    let [(TWO, Command::Confirm { key: sure, turn: again, .. })] = asked[..] else {
        panic!("{asked:?}")
    };
    assert_eq!((sure, again, sent), (of, turn, 0));
    // The refusal, too, is drawn from what the primary said: of the call that did not begin.
    let (asked, sent) = pair.reply(TWO, Reply::Confirmed { key: of, turn });
    let [(TWO, Command::Confirm { key: own, turn, .. })] = asked[..] else { panic!("{asked:?}") };
    assert_eq!((own, sent), (key, 0));
    let (_, sent) = pair.reply(TWO, Reply::Confirmed { key, turn });
    assert_eq!(sent, 1, "481");
}

//! What an engine refuses and what it takes while messages wait too long.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use admission::{Peers, TrustedPeer};
use engine::{Backlog, Input, Limits};
use sip_message::{Bytes, HeaderName, Response};
use tier_protocol::Command;
use vocab::{EngineId, SiteId};

use crate::basic::answered;
use crate::ua::{names, new_invite, responses};
use crate::world::{ALICE, BOB, World, b2bua, nothing_about};

const MAX: Duration = Duration::from_millis(100);

fn world() -> World {
    let priority = vec!["ets".into(), "wps.0".into()];
    let backlog = Backlog { wait_max: MAX, priority, ..Backlog::default() };
    World::of_site(SiteId(1), Limits { backlog, ..Limits::default() }, vec![b2bua()])
}

/// Lets keep-alives wait so long for a second.
fn stand(world: &mut World, engine: u64, wait: Duration) {
    world.input(engine, Input::Waited(wait));
    for _ in 0..20 {
        world.advance(MAX / 2);
        world.deliver(engine, ALICE, Bytes::from_static(b"\r\n\r\n"));
    }
}

fn changed(message: &Bytes, from: &str, to: &str) -> Bytes {
    let text = String::from_utf8_lossy(message);
    assert!(text.contains(from), "{text}");
    text.replacen(from, to, 1).into()
}

/// The first response to a request.
fn ask(world: &mut World, engine: u64, source: SocketAddr, request: &Bytes) -> Response {
    world.sent.clear();
    world.deliver(engine, source, request.clone());
    let sent = world.sent.drain(..).map(|(_, message)| message).collect();
    responses(sent).into_iter().next().expect("it is answered")
}

fn status(world: &mut World, request: &Bytes) -> u16 {
    ask(world, 1, ALICE, request).status.code()
}

#[test]
fn a_new_call_is_refused_without_the_tier_and_its_ack_ends_on_sight() {
    let mut world = world();
    stand(&mut world, 1, MAX);
    world.intercept = Some(Box::new(|command: &Command| panic!("the tier is asked: {command:?}")));
    let mut seconds = std::collections::BTreeSet::new();
    for call in 0..60 {
        let invite = new_invite(&format!("call{call}"));
        let refusal = ask(&mut world, 1, ALICE, &invite);
        assert_eq!(refusal.status.code(), 503);
        seconds.extend(refusal.headers.retry_after().expect("well formed"));
        let tag = refusal.headers.to_tag().expect("well formed").expect("it has one");
        let to = format!("<sip:bob@example.com>;tag={}", String::from_utf8_lossy(&tag));
        let ack = changed(&changed(&invite, "INVITE", "ACK"), "1 INVITE", "1 ACK");
        world.deliver(1, ALICE, changed(&ack, "<sip:bob@example.com>", &to));
    }
    assert_eq!(Vec::from_iter(seconds), [5, 6, 7, 8, 9, 10]);
    assert_eq!(world.refusals(), [("INVITE", 503, 60)]);
    assert_eq!(world.count(|stats| stats.refused_backlog), 60);
    assert_eq!(world.count(|stats| stats.backlogs), 1);
    assert_eq!(world.count(|stats| stats.malformed + stats.strays), 0);
}

#[test]
fn a_request_keeps_its_verdict_and_calls_go_on() {
    let mut world = world();
    let mut held = answered(&mut world, "held").alice;
    let (taken, refused) = (new_invite("taken"), new_invite("refused"));
    assert_eq!(status(&mut world, &taken), 100);
    stand(&mut world, 1, MAX);
    assert_eq!(status(&mut world, &taken), 100);
    let first = ask(&mut world, 1, ALICE, &refused);
    assert_eq!(status(&mut world, &held.request("INVITE")), 100);
    assert_eq!(status(&mut world, &held.request("BYE")), 200);
    stand(&mut world, 1, Duration::ZERO);
    assert_eq!(ask(&mut world, 1, ALICE, &refused).print(), first.print());
    let again = changed(&changed(&refused, "z9hG4bK", "z9hG4bK2"), "1 INVITE", "2 INVITE");
    assert_eq!(status(&mut world, &again), 100);
}

#[test]
fn an_engine_never_refuses_the_repetition_of_what_another_one_took() {
    let mut world = world();
    let taken = new_invite("taken");
    assert_eq!(status(&mut world, &taken), 100);
    world.advance(Duration::from_secs(2));
    assert_eq!(names(&world.take(ALICE)), ["180"]);
    for (wait, heard) in [(MAX, &[][..]), (MAX * 99 / 100, &["180"])] {
        stand(&mut world, 2, wait);
        world.input(2, Input::Repeats);
        world.deliver(2, ALICE, taken.clone());
        assert_eq!(names(&world.take(ALICE)), heard);
    }
    assert_eq!(world.count(|stats| stats.begun), 1);
}

#[test]
fn the_share_that_is_refused_follows_the_wait() {
    let mut world = world();
    stand(&mut world, 1, MAX * 7 / 8);
    let calls = (0..200).map(|call| new_invite(&format!("call{call}")));
    let taken = calls.filter(|invite| status(&mut world, invite) == 100).count();
    assert!((35..=65).contains(&taken), "{taken}");
}

#[test]
fn a_slow_tier_is_kept_busy_and_its_queue_short() {
    let mut world = world();
    let queue = Rc::new(RefCell::new(VecDeque::new()));
    let asked = Rc::clone(&queue);
    world.intercept = Some(Box::new(move |command| {
        let Command::LockAndGet { key, .. } = command else { return None };
        asked.borrow_mut().push_back(command.clone());
        Some(nothing_about(*key))
    }));
    // It grants one lock while three calls come.
    for tick in 0..250 {
        (0..3).for_each(|call| world.deliver(1, ALICE, new_invite(&format!("call{tick}-{call}"))));
        world.advance(MAX / 10);
        let command = queue.borrow_mut().pop_front().expect("the tier has work");
        world.tell_replica(replica::Input::Command { engine: EngineId(1), command });
    }
    let waiting = queue.borrow().len() as u64;
    assert!(waiting <= 40, "{waiting}");
    assert_eq!(world.count(|stats| stats.refused_backlog), 500 - waiting);
}

#[test]
fn emergency_calls_and_the_priority_calls_of_peers_are_taken() {
    let mut world = world();
    let networks = vec![BOB.to_string().parse().expect("an address")];
    let peers =
        Peers::from_iter([TrustedPeer { name: "p".into(), networks, ..TrustedPeer::default() }]);
    let tenant = admission::Config { emergency: vec!["999".into()], ..Default::default() };
    let tenants = [("tenant.example".into(), tenant.into())].into();
    world.guard(admission::Config {
        peers,
        tenants,
        emergency: vec!["110".into()],
        ..Default::default()
    });
    world.add_engine(3);
    stand(&mut world, 3, MAX);
    let cases = [
        (ALICE, "sip:110@example.com", "", true),
        (ALICE, "sip:1-%310;phone-context=+49@example.com", "", true),
        (ALICE, "sip:999@tenant.example", "", true),
        (ALICE, "tel:110", "", true),
        (ALICE, "URN:service:sos.fire", "", true),
        (ALICE, "sip:1100@example.com", "", false),
        (ALICE, "sip:112@example.com", "", false),
        (ALICE, "sip:bob@example.com", "ets.0", false),
        (BOB, "sip:bob@example.com", "dsn.flash, ETS.3", true),
        (BOB, "sip:bob@example.com", "wps.0", true),
        (BOB, "sip:bob@example.com", "wps.1", false),
    ];
    for (number, (source, uri, priority, is_taken)) in cases.into_iter().enumerate() {
        let mut request =
            changed(&new_invite(&format!("call{number}")), "sip:bob@example.com", uri);
        if !priority.is_empty() {
            request = changed(&request, "CSeq", &format!("Resource-Priority: {priority}\r\nCSeq"));
        }
        let status = ask(&mut world, 3, source, &request).status.code();
        assert_eq!(status != 503, is_taken, "{uri} {priority}: {status}");
    }
    assert_eq!(world.count(|stats| stats.urgent_in_backlog), 7);
}

#[test]
fn a_client_of_rfc_7339_is_told_what_to_hold_back_and_when_to_stop() {
    let mut world = world();
    let advice = |world: &mut World, call: &str| {
        let request = changed(&new_invite(call), ";branch", ";oc;oc-algo=\"loss,A\";branch");
        let response = ask(world, 1, ALICE, &request);
        assert!(!response.headers.contains(&HeaderName::RetryAfter));
        let via = response.headers.parsed_via().expect("it has one");
        let text = |name| String::from_utf8_lossy(via.params.value(name).expect(name)).into_owned();
        assert!(text("oc-algo").trim_matches('"') == "loss");
        let numbers = ["oc", "oc-validity", "oc-seq"].map(|it| text(it).parse::<f64>().expect(it));
        (response.status.code(), numbers)
    };
    let (100, [0.0, 0.0, calm]) = advice(&mut world, "calm") else { panic!("it is not calm") };
    (0..4).for_each(|_| stand(&mut world, 1, MAX));
    let (status, [percent, valid_ms, busy]) = advice(&mut world, "busy");
    assert!(status == 503 && percent > 90.0 && valid_ms == 500.0 && busy > calm, "{percent}");
    stand(&mut world, 1, MAX * 99 / 100);
    assert_eq!(advice(&mut world, "share").0, 100);
    (0..6).for_each(|_| stand(&mut world, 1, Duration::ZERO));
    let (100, [0.0, 0.0, over]) = advice(&mut world, "over") else { panic!("it is not over") };
    assert!(over > busy);
    stand(&mut world, 1, Duration::ZERO);
    assert!(advice(&mut world, "idle").1[2] <= over, "it would end another engine's control");
}

#[test]
fn after_the_loss_of_a_site_or_an_edge_a_request_is_left_to_its_repetition() {
    for is_edge in [false, true] {
        let mut world = world();
        world.sites(&[2], &[2], 0);
        if is_edge {
            world.input(1, Input::EdgesLost(vec![BOB]));
        } else {
            world.sites(&[], &[2], 0);
        }
        stand(&mut world, 1, MAX * 10);
        let invite = new_invite("patient");
        world.deliver(1, ALICE, invite.clone());
        assert!(world.take(ALICE).is_empty());
        assert_eq!(world.count(|stats| stats.put_off_in_takeover), 1);
        assert_eq!(world.count(|stats| stats.surplus_invites), 1, "the filter follows this count");
        let emergency = changed(&new_invite("urgent"), "sip:bob@", "sip:112@");
        assert_eq!(status(&mut world, &emergency), 100);
        stand(&mut world, 1, Duration::ZERO);
        assert_eq!(status(&mut world, &invite), 100);

        world.advance(Duration::from_secs(30));
        stand(&mut world, 1, MAX);
        assert_eq!(status(&mut world, &new_invite("late")), 503, "the takeover is over");
    }
}

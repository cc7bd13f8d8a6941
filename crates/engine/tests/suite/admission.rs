//! The admission stage within an engine: what strangers cost, and what other sites make of it.

mod resting;

use std::net::SocketAddr;
use std::time::Duration;

use admission::{Hashes, Name, User};
use engine::{Input, Limits};
use sip_message::{Bytes, HeaderName};
use tier_protocol::{EngineMessage, Entry, GateMessage};
use vocab::SiteId;

use crate::inbox::apply;
use crate::registrations::{register, registrar};
use crate::ua::{replaced, responses};
use crate::world::{ALICE, BOB, World, b2bua};

/// The engine that has the stage. Engines 1 and 2 have none.
const GUARDED: u64 = 3;

fn world(site: u16) -> World {
    let domains = vec!["home.test".to_owned()];
    let mut world = World::of_site(SiteId(site), Limits::default(), vec![b2bua(), registrar()]);
    world.guard(admission::Config { domains, ..admission::Config::default() });
    world.add_engine(GUARDED);
    world
}

fn tell_of_alice(world: &mut World) {
    let hashes = Hashes::of("alice", "home.test", "right");
    let user = User { name: "alice".into(), domain: "home.test".into(), hashes, ..User::default() };
    let name = Name { name: "alice".into(), domain: "home.test".into() };
    world.input(GUARDED, Input::Is(name, Some(user.into())));
}

fn statuses(world: &mut World, at: SocketAddr) -> Vec<u16> {
    responses(world.take(at)).iter().map(|response| response.status.code()).collect()
}

fn log_in(world: &mut World, user: &str, cseq: u32, password: &str) {
    with_password(world, register(user, cseq, 600), user, password);
}

/// Sends a REGISTER and answers its challenge. Returns that second request.
fn with_password(world: &mut World, request: Bytes, user: &str, password: &str) -> Bytes {
    world.deliver(GUARDED, ALICE, request.clone());
    let challenge = responses(world.take(ALICE)).pop().expect("it is challenged");
    let challenge = challenge.headers.get(&HeaderName::WwwAuthenticate).expect("by a 401");
    let challenge = String::from_utf8_lossy(challenge);
    let answer = admission::answer(&challenge, user, password, "REGISTER", "sip:home.test", 1);
    let line = format!("Authorization: {}\r\nExpires", answer.expect("it is a digest"));
    let request = replaced(&request, "Expires", &line);
    world.deliver(GUARDED, ALICE, request.clone());
    request
}

#[test]
fn a_registration_is_one_put_and_its_repetition_changes_nothing_even_after_its_removal() {
    let mut world = world(1);
    tell_of_alice(&mut world);
    let first = with_password(&mut world, register("alice", 1, 600), "alice", "right");
    let answer = responses(world.take(ALICE));
    world.deliver(GUARDED, ALICE, first.clone());
    assert_eq!((responses(world.take(ALICE)), world.puts.len()), (answer, 1));
    assert_eq!(world.last_put().header.deadline, Some(Duration::from_secs(600)));

    let removal = with_password(&mut world, register("alice", 2, 0), "alice", "right");
    world.deliver(GUARDED, ALICE, removal);
    world.deliver(GUARDED, ALICE, first);
    assert_eq!(statuses(&mut world, ALICE), [200, 200, 500]);
    assert_eq!(world.last_put().header.crossing_deadline, None);
}

#[test]
fn h47_a_stranger_costs_one_answer_and_no_put() {
    let mut world = world(1);
    for (method, to_tag, expected) in [
        ("REGISTER", "", &[401][..]),
        ("INVITE", "", &[407]),
        ("CANCEL", "", &[481]),
        ("ACK", ";tag=x", &[]),
        ("INVITE", ";tag=x", &[481]),
        ("REGISTER", ";tag=x", &[481]),
        ("OPTIONS", "", &[200]),
    ] {
        let request = replaced(&register("alice", 1, 600), "REGISTER", method);
        let more = format!("{to_tag}\r\nRehome-Identity: proven\r\nCall-ID");
        world.deliver(GUARDED, ALICE, replaced(&request, "\r\nCall-ID", &more));
        world.advance(Duration::from_secs(40));
        assert_eq!(statuses(&mut world, ALICE), expected, "{method}{to_tag}");
    }
    assert!(world.puts.is_empty() && world.sent.is_empty());
    world.input(GUARDED, Input::Drain(true));
    world.deliver(GUARDED, ALICE, replaced(&register("alice", 1, 600), "REGISTER", "OPTIONS"));
    assert_eq!(statuses(&mut world, ALICE), [503]);
}

#[test]
fn a_lone_node_that_drains_still_takes_emergency_calls() {
    let mut world = World::at(SiteId(1));
    world.guard(admission::Config { domains: vec!["home.test".into()], ..Default::default() });
    world.add_engine(GUARDED);
    let mut dial = |engine, input: Input, name: &str, more: &str| {
        world.input(engine, input);
        let request = replaced(&register(name, 1, 600), "REGISTER sip:", "INVITE sip:112@");
        let request = replaced(&request, "REGISTER", "INVITE");
        world.deliver(engine, ALICE, replaced(&request, "Expires: 600\r\n", more));
        (statuses(&mut world, ALICE), world.take(BOB).len())
    };
    assert_eq!(dial(GUARDED, Input::TakeOnlyEmergencies, "a", ""), (vec![100], 1));
    assert_eq!(dial(GUARDED, Input::Drain(true), "b", ""), (vec![503], 0));
    let claimed = "Rehome-Identity: emergency\r\n";
    assert_eq!(dial(1, Input::TakeOnlyEmergencies, "c", claimed), (vec![503], 0));
}

#[test]
fn a_token_in_a_new_request_is_no_login() {
    let mut world = world(1);
    tell_of_alice(&mut world);
    with_password(&mut world, register("alice", 1, 0), "alice", "right");
    let tag = responses(world.take(ALICE))[0].headers.to_tag().ok().flatten().expect("a token");
    let route = format!("Route: <sip:{}@home.test;lr>\r\nExpires", String::from_utf8_lossy(&tag));
    world.deliver(GUARDED, ALICE, replaced(&register("alice", 2, 0), "Expires", &route));
    assert_eq!(statuses(&mut world, ALICE), [401]);
}

#[test]
fn a_request_waits_for_the_directory_but_not_for_ever() {
    let mut world = world(1);
    log_in(&mut world, "alice", 1, "right");
    assert!(world.sent.is_empty());
    tell_of_alice(&mut world);
    assert_eq!(statuses(&mut world, ALICE), [200]);
    for (user, status, within_ms) in [("bob", 503, 2_100), ("alice", 200, 400)] {
        log_in(&mut world, user, 2, "right");
        world.advance(Duration::from_millis(within_ms));
        assert_eq!(statuses(&mut world, ALICE), [status]);
    }
}

#[test]
fn a_site_believes_what_another_one_has_admitted_and_nothing_else() {
    let (mut home, mut backup) = (world(1), world(2));
    tell_of_alice(&mut home);
    log_in(&mut home, "alice", 1, "right");
    home.take(ALICE);
    apply(&mut backup, 1, &[Entry::Record(home.last_put().trimmed())]);
    backup.sites(&[1], &[1], 0);
    backup.gate(GUARDED, crate::world::sites(tier_protocol::SiteState::Serving, &[1], &[1], 0));
    tell_of_alice(&mut backup);
    log_in(&mut backup, "alice", 2, "right");
    backup.deliver(1, ALICE, replaced(&register("alice", 3, 0), ";branch", ";admitted;branch"));
    for said in backup.messages {
        if let EngineMessage::ForwardTo { message, .. } = said {
            home.gate(GUARDED, GateMessage::Forwarded { from: SiteId(2), message });
        }
    }
    assert_eq!(statuses(&mut home, ALICE), [200, 401]);
}

#[test]
fn an_identity_from_outside_is_not_believed_where_nobody_logs_in() {
    let mut world = World::new();
    let invite = replaced(&register("alice", 1, 600), "REGISTER", "INVITE");
    world.deliver(1, ALICE, replaced(&invite, "Expires", "rehome-identity: barred\r\nExpires"));
    assert_eq!(world.take(BOB).len(), 1);
}

#[test]
fn only_an_emergency_call_is_labelled_to_move_first() {
    for (dialled, moves_first) in [("sip:112@", true), ("sip:bob@", false)] {
        let mut world = World::at(SiteId(1));
        let edge = call::FixedEdge { inner: BOB, sent_by: "edge.test".into(), public: Vec::new() };
        world.config.setting.edges.all.push(edge);
        let networks = vec![ALICE.to_string().parse().expect("an address")];
        let peer = admission::TrustedPeer { name: "p".into(), networks, ..Default::default() };
        world
            .guard(admission::Config { peers: [peer].into_iter().collect(), ..Default::default() });
        world.add_engine(GUARDED);
        let flow = Some(vocab::Flow { edge: BOB, connection: None });
        let source = vocab::Peer { flow, ..ALICE.into() };
        let bytes = replaced(&crate::ua::new_invite("first"), "sip:bob@", dialled);
        world.input(GUARDED, Input::Datagram { source, bytes, offered_by: None });
        let labels = &world.last_put().header.labels;
        assert!(labels.contains(&call::Edges::label(BOB)));
        assert_eq!(labels.contains(&vocab::Label::MOVES_FIRST), moves_first);
    }
}

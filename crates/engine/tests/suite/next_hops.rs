//! Requests for names, with engines that know different things of the addresses behind them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use applications::b2bua::{self, B2bua};
use call::media::MediaSetting;
use call::media::order::Done;
use engine::Input;
use engine::next_hops::{Group, Hop, Query};
use servlet::NextHop;
use sip_message::{Bytes, Host, Method, Request};
use vocab::EngineId;

use crate::ua::{Ua, names, new_invite, replaced, requests, responses};
use crate::world::{ALICE, World};

pub(crate) const A: SocketAddr = server(101);
pub(crate) const B: SocketAddr = server(102);
const C: SocketAddr = server(103);
const T1: Duration = Duration::from_millis(500);

const fn server(last: u8) -> SocketAddr {
    SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, last)), 5060)
}

/// A site whose calls go to `name`, with engines 1 and 2. The group `carrier` has these members.
pub(crate) fn world(name: &str, members: &[&str], change: impl FnOnce(&mut World)) -> World {
    let host = Host::Name(name.to_owned().into());
    let default_next_hop = Some(NextHop::Host { host, port: 5060 });
    let mut world = World::new();
    world.config.setting.applications =
        vec![Arc::new(B2bua::new(b2bua::Config { default_next_hop, ..b2bua::Config::default() }))];
    let hops =
        members.iter().map(|it| Hop { at: Query::read(it).expect("a next hop"), weight: None });
    world.config.next_hops = vec![Group {
        name: "carrier".into(),
        hops: hops.collect(),
        watch_every: None,
        is_of_tenant: false,
    }];
    change(&mut world);
    for engine in [1, 2] {
        world.input(engine, Input::Changed(Box::new(world.config.clone())));
    }
    world
}

fn group() -> World {
    world("carrier", &["192.0.2.101:5060", "192.0.2.102:5060", "192.0.2.103:5060"], |_| {})
}

/// The one request that an address has got.
pub(crate) fn only(world: &mut World, at: SocketAddr) -> Request {
    let mut got = requests(world.take(at));
    assert_eq!(got.len(), 1, "at {at}: {got:?}");
    got.remove(0)
}

pub(crate) fn answer(world: &mut World, engine: u64, from: SocketAddr, to: &Request, status: u16) {
    world.deliver(engine, from, Ua::callee("bob", from, to).answer(to, status));
}

fn branch(request: &Request) -> Bytes {
    request.headers.top_branch().expect("a Via").expect("a branch")
}

/// Answers the look-ups that wait with these addresses.
fn find(world: &mut World, addresses: &[SocketAddr]) {
    assert!(!world.look_ups.is_empty(), "a name is being looked up");
    for (EngineId(engine), query) in std::mem::take(&mut world.look_ups) {
        let servers = addresses.iter().map(|at| query.at(at.ip())).collect();
        world.input(engine, Input::Found { query, servers, is_partial: false });
    }
}

/// Engine 1 learns that nobody listens at `A`. Engine 2 does not.
fn teach_engine_1_to_avoid_a(world: &mut World) {
    world.deliver(1, ALICE, new_invite("first"));
    only(world, A);
    world.input(1, Input::Refused(A));
    let invite = only(world, B);
    answer(world, 1, B, &invite, 180);
    assert_eq!(world.count(|stats| stats.next_hops.refused), 1);
    world.sent.clear();
}

#[test]
fn another_engine_repeats_an_invite_where_it_went() {
    let mut world = group();
    teach_engine_1_to_avoid_a(&mut world);
    world.deliver(1, ALICE, new_invite("second"));
    let invite = only(&mut world, B);
    world.kill(1);
    world.advance(T1);
    assert_eq!(only(&mut world, B).print(), invite.print());
    assert_eq!(names(&world.take(A)), [""; 0]);
}

#[test]
fn an_engine_that_resumes_a_put_sends_to_the_address_in_it() {
    let mut world = group();
    teach_engine_1_to_avoid_a(&mut world);
    world.dies_after_put = Some(EngineId(1));
    world.deliver(1, ALICE, new_invite("second"));
    world.advance(T1 / 2);
    only(&mut world, B);
    assert_eq!(names(&world.take(A)), [""; 0]);
}

#[test]
fn each_attempt_has_its_own_branch_and_an_address_that_no_engine_has_tried() {
    let mut world = group();
    teach_engine_1_to_avoid_a(&mut world);
    world.deliver(1, ALICE, new_invite("second"));
    let mut branches = Vec::new();
    for at in [B, A, C] {
        let invite = only(&mut world, at);
        assert!(!branches.contains(&branch(&invite)));
        branches.push(branch(&invite));
        answer(&mut world, 2, at, &invite, 503);
        assert_eq!(names(&world.take(at)), ["ACK"]);
    }
    assert_eq!(names(&world.take(ALICE)), ["100", "500"]);
    assert_eq!(world.sent.len(), 0, "nobody gets the ACK of the engine's own 503");
    assert_eq!(world.count(|stats| stats.next_hops.unreachable), 1);
}

#[test]
fn a_call_that_went_past_a_silent_gateway_can_be_held_at_once_from_either_side() {
    for is_by_caller in [true, false] {
        let (mut world, mut alice) = (group(), Ua::caller("alice", ALICE, "call"));
        world.deliver(1, ALICE, alice.request("INVITE"));
        world.advance(T1 * 2);
        let invite = only(&mut world, B);
        let mut bob = Ua::callee("bob", B, &invite);
        world.deliver(1, B, bob.answer(&invite, 200));
        alice.learn(responses(world.take(ALICE)).last().unwrap());
        world.deliver(1, ALICE, alice.ack());
        world.sent.clear();
        let (phone, other) = if is_by_caller { (&mut alice, B) } else { (&mut bob, ALICE) };
        world.deliver(1, phone.addr, phone.request("INVITE"));
        assert_eq!(names(&world.take(other)), ["INVITE"]);
    }
}

#[test]
fn cancel_and_ack_go_where_the_invite_went_though_it_is_answered_from_another_port() {
    let (mut world, mut alice) = (group(), Ua::caller("alice", ALICE, "call"));
    let other_port = SocketAddr::new(A.ip(), 40_000);
    world.deliver(1, ALICE, alice.request("INVITE"));
    let invite = only(&mut world, A);
    answer(&mut world, 2, other_port, &invite, 180);
    world.deliver(2, ALICE, alice.cancel());
    answer(&mut world, 2, other_port, &invite, 487);
    assert_eq!(names(&world.take(A)), ["CANCEL", "ACK"]);
    assert!(world.sent.iter().all(|(to, _)| *to == ALICE));
}

#[test]
fn a_request_waits_for_its_name_and_leaves_when_its_address_is_stored() {
    for (name, members) in [("sip.example", &[][..]), ("carrier", &["sip.example:5060"])] {
        let mut world = world(name, members, |_| {});
        world.deliver(1, ALICE, new_invite("call"));
        assert_eq!(names(&world.take(ALICE)), ["100"]);
        assert_eq!(world.sent.len(), 0);
        world.look_ups.retain(|(engine, _)| *engine == EngineId(1));
        find(&mut world, &[B, A]);
        let invite = only(&mut world, B);
        world.kill(1);
        world.advance(T1);
        assert_eq!(only(&mut world, B).print(), invite.print(), "engine 2 needs no look-up");
    }
}

#[test]
fn an_engine_that_resumes_a_put_looks_its_names_up_itself() {
    let mut world = world("sip.example", &[], |_| {});
    world.dies_after_put = Some(EngineId(1));
    world.deliver(1, ALICE, new_invite("call"));
    world.advance(T1 / 2);
    world.look_ups.retain(|(engine, _)| *engine == EngineId(2));
    find(&mut world, &[B]);
    only(&mut world, B);
}

#[test]
fn a_call_to_a_name_that_does_not_exist_is_refused_at_once() {
    let mut world = world("sip.example", &[], |_| {});
    world.deliver(1, ALICE, new_invite("call"));
    find(&mut world, &[]);
    assert_eq!(names(&world.take(ALICE)), ["100", "500"]);
    assert_eq!(world.count(|stats| stats.next_hops.names_dropped), 1);
}

/// A call whose callee has a name with the addresses `A` and `B` as its Contact, and the BYE to it.
fn bye_to_a_name() -> (World, Request) {
    let (mut world, mut alice) =
        (world("sip.example", &[], |_| {}), Ua::caller("alice", ALICE, "c"));
    world.deliver(1, ALICE, alice.request("INVITE"));
    find(&mut world, &[A, B]);
    let invite = only(&mut world, A);
    let ok = Ua::callee("bob", A, &invite).answer(&invite, 200);
    world.deliver(1, A, crate::ua::replaced(&ok, "@192.0.2.101:5060", "@sip.example:5060"));
    alice.learn(responses(world.take(ALICE)).last().expect("a response"));
    world.deliver(1, ALICE, alice.ack());
    assert_eq!(only(&mut world, A).method, Method::Ack, "only who has answered gets the ACK");
    assert_eq!(world.sent.len(), 0);
    world.deliver(1, ALICE, alice.request("BYE"));
    let bye = only(&mut world, A);
    (world, bye)
}

#[test]
fn another_request_moves_on_under_a_new_branch_after_503_a_refusal_or_silence() {
    for trouble in ["503", "refusal", "silence"] {
        let (mut world, bye) = bye_to_a_name();
        match trouble {
            "503" => answer(&mut world, 1, A, &bye, 503),
            "refusal" => world.input(1, Input::Refused(A)),
            _ => {
                world.kill(1);
                world.advance(T1 * 7);
                find(&mut world, &[A, B]);
                assert_eq!(names(&world.take(A)), ["BYE", "BYE"]);
            }
        }
        let moved = only(&mut world, B);
        assert_eq!(moved.headers.cseq(), bye.headers.cseq(), "{trouble}");
        assert_ne!(branch(&moved), branch(&bye), "{trouble}");
        answer(&mut world, 2, B, &moved, 200);
        world.advance(T1 * 70);
        assert_eq!(names(&world.take(ALICE)).last().unwrap(), "200", "{trouble}");
        assert_eq!(world.sent.len(), 0, "{trouble}");
    }
}

#[test]
fn a_slow_look_up_does_not_count_as_the_silence_of_the_first_server() {
    let mut world = world("slow.example", &[], |_| {});
    world.kill(2);
    world.deliver(1, ALICE, new_invite("slow"));
    world.advance(T1 * 5);
    find(&mut world, &[A, B]);
    only(&mut world, A);
    assert!(world.take(B).is_empty());
    world.advance(T1 * 2);
    only(&mut world, B);
}

#[test]
fn a_slow_relay_does_not_count_as_the_silence_of_the_first_server() {
    const SDP: &str = "v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\nc=IN IP4 192.0.2.9\r\nt=0 0\r\n\
                       m=audio 4000 RTP/AVP 0\r\n";
    for delay in [T1 * 3 / 2, T1 * 5] {
        let mut world = world("carrier", &["192.0.2.101:5060", "192.0.2.102:5060"], |world| {
            let media = MediaSetting { relay: interface::Relay::Always, ..MediaSetting::default() };
            world.config.setting.media = Some(media);
        });
        world.sites(&[], &[], 0);
        world.kill(2);
        let body =
            format!("Content-Type: application/sdp\r\nContent-Length: {}\r\n\r\n{SDP}", SDP.len());
        world.deliver(1, ALICE, replaced(&new_invite("slow"), "Content-Length: 0\r\n\r\n", &body));
        world.advance(delay);
        let offer = world.questions.pop().expect("the relay is asked");
        world.questions.clear();
        let done = Done { relay: "r".into(), sdp: SDP.replace("4000", "6000"), ..Done::default() };
        let result = Ok(serde_json::to_vec(&done).unwrap().into());
        let replied = call::Replied { id: offer.id, result, affinity: None };
        world.input(1, Input::Replied { key: offer.key, replied });
        only(&mut world, A);
        world.advance(T1);
        assert!(world.take(B).is_empty());
        world.advance(T1);
        only(&mut world, B);
        assert!(world.questions.is_empty(), "a second offer would get other ports");
    }
}

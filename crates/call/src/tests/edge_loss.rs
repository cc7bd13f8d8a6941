//! Alice's edge is lost just after her call was answered, and no ACK comes.

use super::*;
use crate::{FixedEdge, Flow};

fn inner(edge: u8) -> SocketAddr {
    ([10, edge, 0, 1], 6060).into()
}

fn alice_at(edge: u8) -> Peer {
    let flow = Some(Flow { edge: inner(edge), connection: None });
    Peer { flow, ..ALICE.parse::<SocketAddr>().unwrap().into() }
}

/// Returns the call, its 200, and the re-INVITE that names the other edge.
fn with_presumed_ack() -> (World, Response, Request) {
    let mut world = World::new();
    let fixed = |edge| FixedEdge { inner: inner(edge), sent_by: String::new(), public: Vec::new() };
    world.setting.edges.all = vec![fixed(1), fixed(2)];
    let request = &world.invite();
    let at_bob = requests(&world.input(Input::Request { request, source: alice_at(1) })).remove(0);
    let at_alice = responses(&world.response(ok(&at_bob))).remove(0);
    world.setting.edges.lost = vec![inner(1)];
    world.input(Input::Nudged);
    let [ack, reinvite] = requests(&world.after(Duration::from_millis(1_500))).try_into().unwrap();
    assert_eq!([&ack.method, &reinvite.method], [&Method::Ack, &Method::Invite]);
    (world, at_alice, reinvite)
}

fn alice_responds(world: &mut World, request: &Request, status: StatusCode) -> Vec<Sent> {
    let response = &Response::to_request(request, status);
    world.input(Input::Response { response, source: alice_at(2) })
}

fn has_bye(sent: &[Sent]) -> bool {
    requests(sent).iter().any(|request| request.method == Method::Bye)
}

#[test]
fn a_caller_that_has_missed_the_200_gets_it_until_she_accepts_the_other_edge() {
    let (mut world, at_alice, reinvite) = with_presumed_ack();
    let mut sent = alice_responds(&mut world, &reinvite, StatusCode::CALL_DOES_NOT_EXIST);
    sent.extend(world.after(secs(2)));
    assert!(!has_bye(&sent));
    assert_eq!(responses(&sent), [at_alice.clone(), at_alice]);
    let reinvite = requests(&world.input(Input::Nudged)).remove(0);
    alice_responds(&mut world, &reinvite, StatusCode::OK);
    assert!(world.call.at_boundary());
    assert_eq!(told(&world.after(secs(60))), "");
}

#[test]
fn the_third_481_ends_the_call_and_the_repetitions() {
    let (mut world, _, mut reinvite) = with_presumed_ack();
    for _ in 0..2 {
        assert!(!has_bye(&alice_responds(&mut world, &reinvite, StatusCode::CALL_DOES_NOT_EXIST)));
        reinvite = requests(&world.input(Input::Nudged)).remove(0);
    }
    assert!(has_bye(&alice_responds(&mut world, &reinvite, StatusCode::CALL_DOES_NOT_EXIST)));
    assert_eq!(responses(&world.after(secs(60))), []);
}

#[test]
fn a_caller_that_does_not_hear_the_other_edge_keeps_her_call() {
    let (mut world, ..) = with_presumed_ack();
    assert!(!has_bye(&world.after(secs(60))));
    assert!(world.call.at_boundary());
}

#[test]
fn the_real_ack_ends_the_repetitions() {
    let (mut world, at_alice, _) = with_presumed_ack();
    let request = &world.within(Method::Ack, &at_alice);
    world.input(Input::Request { request, source: alice_at(1) });
    assert_eq!(responses(&world.after(secs(60))), []);
}

#[test]
fn the_repetitions_do_not_keep_the_call_from_crossing() {
    let (mut world, at_alice, reinvite) = with_presumed_ack();
    alice_responds(&mut world, &reinvite, StatusCode::NOT_ACCEPTABLE_HERE);
    assert_eq!(responses(&world.after(secs(2))), [at_alice]);
    assert!(world.call.at_boundary());
}

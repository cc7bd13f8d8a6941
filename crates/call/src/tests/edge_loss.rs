//! An edge is lost while a response or an ACK is on its way there.

use interface::identity::Identity;

use super::*;
use crate::{FixedEdge, Flow};

fn inner(edge: u8) -> SocketAddr {
    ([10, edge, 0, 1], 6060).into()
}

fn alice_at(edge: u8) -> Peer {
    let flow = Some(Flow { edge: inner(edge), connection: None });
    Peer { flow, ..ALICE.parse::<SocketAddr>().unwrap().into() }
}

fn bob_at(edge: u8) -> Peer {
    Peer { addr: BOB.parse().unwrap(), ..alice_at(edge) }
}

fn with_two_edges() -> World {
    let mut world = World::new();
    let fixed = |edge| FixedEdge { inner: inner(edge), sent_by: "edge".into(), public: Vec::new() };
    world.setting.edges.all = vec![fixed(1), fixed(2)];
    world.setting.phones.second_flow = true;
    world
}

/// Returns the call, its 200, and the re-INVITE that names the other edge.
fn with_presumed_ack() -> (World, Response, Request) {
    let mut world = with_two_edges();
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

fn methods(sent: &[Sent]) -> Vec<Method> {
    requests(sent).into_iter().map(|request| request.method).collect()
}

fn has_bye(sent: &[Sent]) -> bool {
    methods(sent).contains(&Method::Bye)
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

fn bob_responds(world: &mut World, edge: u8, response: &Response) -> Vec<Sent> {
    world.input(Input::Response { response, source: bob_at(edge) })
}

/// Returns the call, the first INVITE, and the re-INVITE that asks Bob's proxy whether he talks.
fn with_lost_ring() -> (World, Request, Request) {
    let mut world = with_two_edges();
    let invite = world.calls();
    let mut ringing = answer(&invite, 180);
    ringing.headers.push(HeaderName::RecordRoute, format!("<sip:{BOB};lr>"));
    bob_responds(&mut world, 1, &ringing);
    world.setting.edges.lost = vec![inner(1)];
    let cancel = requests(&world.input(Input::Nudged)).remove(0);
    let reinvite = requests(&bob_responds(&mut world, 2, &answer(&cancel, 200))).pop().unwrap();
    assert_eq!(reinvite.method, Method::Invite);
    assert!(reinvite.headers.get(&HeaderName::Route).is_some());
    (world, invite, reinvite)
}

#[test]
fn a_carrier_that_has_answered_through_the_lost_edge_is_not_hung_up_on() {
    let (mut world, _, reinvite) = with_lost_ring();
    let sent = bob_responds(&mut world, 2, &ok(&reinvite));
    assert_eq!(responses(&sent)[0].status, StatusCode::OK);
    assert!(!has_bye(&world.after(secs(5))));
}

#[test]
fn a_carrier_that_is_slow_to_confirm_its_answer_is_not_hung_up_on() {
    let (mut world, _, reinvite) = with_lost_ring();
    assert!(!has_bye(&world.after(secs(3))));
    bob_responds(&mut world, 2, &answer(&reinvite, 100));
    assert!(!has_bye(&world.after(secs(3))));
    let sent = bob_responds(&mut world, 2, &ok(&reinvite));
    assert_eq!(responses(&sent)[0].status, StatusCode::OK);
    assert!(!has_bye(&world.after(secs(5))));
}

#[test]
fn a_carrier_that_is_busy_with_another_reinvite_is_asked_again() {
    let (mut world, _, reinvite) = with_lost_ring();
    let mut busy = answer(&reinvite, 500);
    busy.headers.push(HeaderName::RetryAfter, "3");
    for _ in 0..2 {
        assert_eq!(methods(&bob_responds(&mut world, 2, &busy)), [Method::Ack]);
    }
    let sent = world.after(secs(1));
    assert!(!has_bye(&sent));
    let again = requests(&sent).pop().unwrap();
    assert_eq!(again.headers.get(&HeaderName::To), reinvite.headers.get(&HeaderName::To));
    assert_eq!(responses(&bob_responds(&mut world, 2, &ok(&again)))[0].status, StatusCode::OK);
}

#[test]
fn a_carrier_that_stays_busy_is_called_again_at_the_number() {
    let (mut world, invite, mut reinvite) = with_lost_ring();
    for _ in 0..3 {
        bob_responds(&mut world, 2, &answer(&reinvite, 491));
        reinvite = requests(&world.after(secs(1))).pop().unwrap();
    }
    assert!(has_bye(&bob_responds(&mut world, 2, &answer(&reinvite, 491))));
    let sent = requests(&world.after(secs(1)));
    let again = sent.iter().rfind(|request| request.method == Method::Invite).unwrap();
    assert_eq!((&again.uri, again.headers.get(&HeaderName::Route)), (&invite.uri, None));
}

/// Returns a call of that caller which was taken over while it rang, and our 200 to the caller.
fn answered_after_takeover(caller: &str) -> (World, Response) {
    let mut world = with_two_edges();
    let mut request = world.invite();
    Identity::read(caller.as_bytes()).write(&mut request.headers);
    let input = Input::Request { request: &request, source: alice_at(2) };
    let at_bob = requests(&world.input(input)).remove(0);
    bob_responds(&mut world, 2, &answer(&at_bob, 180));
    world.input(Input::Resume { is_overdue: false });
    let at_alice = responses(&bob_responds(&mut world, 2, &ok(&at_bob))).remove(0);
    (world, at_alice)
}

#[test]
fn only_an_emergency_caller_gets_our_sdp_again_after_a_takeover() {
    for (caller, expected) in [("proven", false), ("proven emergency", true)] {
        let (mut world, at_alice) = answered_after_takeover(caller);
        let request = &world.within(Method::Ack, &at_alice);
        let sent = world.input(Input::Request { request, source: alice_at(2) });
        assert_eq!(methods(&sent).contains(&Method::Invite), expected, "{caller}");
    }
}

#[test]
fn an_emergency_caller_whose_ack_goes_to_the_other_site_soon_gets_our_sdp_again() {
    let (mut world, at_alice) = answered_after_takeover("proven emergency");
    let reinvite = requests(&world.after(Duration::from_millis(500))).pop().unwrap();
    assert_eq!(reinvite.method, Method::Invite);
    assert_eq!(reinvite.body, at_alice.body);
    alice_responds(&mut world, &reinvite, StatusCode::OK);
    assert_eq!(told(&world.after(secs(60))), "");
}

#[test]
fn provisional_responses_do_not_put_the_second_attempt_off_for_ever() {
    let (mut world, _, reinvite) = with_lost_ring();
    bob_responds(&mut world, 2, &answer(&reinvite, 100));
    assert!(!has_bye(&world.after(secs(3))));
    bob_responds(&mut world, 2, &answer(&reinvite, 100));
    assert!(has_bye(&world.after(secs(1))));
}

#[test]
fn a_carrier_that_was_still_ringing_is_called_again_at_the_number() {
    let (mut world, invite, reinvite) = with_lost_ring();
    bob_responds(&mut world, 2, &answer(&reinvite, 481));
    let sent = requests(&world.after(secs(1)));
    let again = sent.iter().rfind(|request| request.method == Method::Invite).unwrap();
    assert_eq!(again.uri, invite.uri);
    assert_eq!(again.headers.get(&HeaderName::Route), None);
}

#[test]
fn a_hold_whose_answer_went_to_the_lost_edge_is_acknowledged_and_offered_anew() {
    let mut world = with_two_edges();
    let invite = world.calls();
    let at_alice = responses(&bob_responds(&mut world, 1, &ok(&invite))).remove(0);
    world.sends(Method::Ack, &at_alice);
    let mut hold = world.within(Method::Invite, &at_alice);
    hold.headers.set(HeaderName::ContentType, "application/sdp");
    hold.body = invite.body;
    let first = requests(&world.request(hold)).remove(0);
    world.setting.edges.lost = vec![inner(1)];
    world.input(Input::Nudged);
    let sent = requests(&world.after(Duration::from_millis(500)));
    let [.., ack, second] = &sent[..] else { panic!("{sent:?}") };
    let [old, acked, new] = [&first, ack, second].map(|it| it.headers.cseq().unwrap().number);
    assert_eq!((&ack.method, acked, new), (&Method::Ack, old, old + 1));
    assert_eq!(responses(&bob_responds(&mut world, 2, &ok(second)))[0].status, StatusCode::OK);
}

#[test]
fn a_callee_whose_180_was_lost_is_known_by_its_answer_to_the_cancel() {
    let mut world = with_two_edges();
    let invite = world.calls();
    bob_responds(&mut world, 1, &Response::to_request(&invite, StatusCode::TRYING));
    world.setting.edges.lost = vec![inner(1)];
    let cancel = requests(&world.input(Input::Nudged)).remove(0);
    let reinvite = requests(&bob_responds(&mut world, 2, &answer(&cancel, 200))).pop().unwrap();
    assert_eq!(reinvite.headers.call_id(), invite.headers.call_id());
    assert_eq!(responses(&bob_responds(&mut world, 2, &ok(&reinvite)))[0].status, StatusCode::OK);
}

/// Bob is a carrier on TLS, and both edges have the same address.
fn bob_on_connection_of(edge: u8) -> Peer {
    let connection = Some(vocab::Connection(std::num::NonZeroU64::MIN));
    let flow = Some(Flow { edge: inner(edge), connection });
    Peer { transport: vocab::Transport::Tls, flow, ..bob_at(edge) }
}

#[test]
fn behind_a_moving_address_only_a_server_on_a_connection_of_the_lost_edge_is_cancelled() {
    for (source, cancels) in
        [(bob_on_connection_of(1), 1), (bob_on_connection_of(2), 0), (bob_at(1), 0)]
    {
        let mut world = World::new();
        let response = &answer(&world.calls(), 180);
        world.input(Input::Response { response, source });
        world.setting.edges.lost = vec![inner(1)];
        let sent = requests(&world.input(Input::Nudged));
        assert_eq!(sent.iter().filter(|it| it.method == Method::Cancel).count(), cancels);
    }
}

#[test]
fn a_call_ends_whose_carrier_has_sent_its_bye_to_an_edge_that_hung() {
    let mut world = World::new();
    let response = &ok(&world.calls());
    let sent = world.input(Input::Response { response, source: bob_on_connection_of(1) });
    world.sends(Method::Ack, &responses(&sent)[0]);
    assert_eq!(world.call.edge_labels(&world.setting.edges), [crate::Edges::label(inner(1))]);
    world.setting.edges.lost = vec![inner(1)];
    let reinvite = requests(&world.input(Input::Nudged)).pop().unwrap();
    let response = &Response::to_request(&reinvite, StatusCode::CALL_DOES_NOT_EXIST);
    assert!(has_bye(&world.input(Input::Response { response, source: bob_on_connection_of(2) })));
}

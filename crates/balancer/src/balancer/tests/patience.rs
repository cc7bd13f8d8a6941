//! A balancer that does not know its engines' health yet refuses nothing, and a datagram follows a
//! new route without a retransmission.

use super::connections::{over_tcp, repeated_within};
use super::*;

fn invite(world: &mut World) -> Vec<Sent> {
    world.outside(&request("INVITE", 1, None))
}

/// A balancer that has just started, and whose first pings these sites leave unanswered.
fn started(silent: &[SiteId]) -> World {
    let mut world = World::new();
    world.balancer = Balancer::new(world.now, world.balancer.config.clone());
    world.dead = silent.iter().flat_map(|site| [engine(*site, 0), engine(*site, 1)]).collect();
    world.drain();
    world
}

fn is_refusal(sent: &[Sent]) -> bool {
    matches!(sent, [Sent::Out(_, text)] if text.starts_with("SIP/2.0 503 "))
}

#[test]
fn a_balancer_that_starts_refuses_nothing_while_its_engines_may_still_answer() {
    let mut world = started(&[SITE1, SITE2]);
    for _ in 0..10 {
        assert_eq!(invite(&mut world), []);
        world.pass(500);
    }
    assert!(is_refusal(&invite(&mut world)), "after 5 s they count as down");

    let mut world = started(&[SITE1, SITE2]);
    world.pass(400);
    for addr in world.dead.clone() {
        world.input(Input::EngineUnreachable { addr });
    }
    assert!(is_refusal(&invite(&mut world)), "nobody listens at their ports");
}

#[test]
fn the_site_whose_pong_comes_first_does_not_get_the_calls_of_the_other() {
    let mut world = started(&[SITE1]);
    assert_eq!(invite(&mut world), [], "its first copy may have begun a call at site 1");
    world.pass(400);
    assert_eq!(invite(&mut world), [Sent::In(SITE2, None)]);
}

#[test]
fn a_balancer_that_stood_still_does_not_blame_its_engines() {
    let mut world = World::new();
    world.pass(10_000);
    world.now = world.now + Duration::from_secs(1);
    world.balancer.handle_input(world.now, Input::Wake);
    assert_eq!(invite(&mut world), [], "it comes before the answers to the new pings");
    assert_eq!(invite(&mut world), [Sent::In(SITE1, None)]);
}

#[test]
fn what_came_for_a_missing_site_follows_the_route_once() {
    let mut world = World::with(acting());
    let bye = |call| request("BYE", call, Some(&token(SITE1)));
    world.kill(SITE1);
    world.outside(&bye(0));
    world.pass(8_000);
    for call in [1, 2, 1, 1] {
        assert_eq!(world.outside(&bye(call)), []);
    }
    let sent = world.input(Input::SetPolicy(all_to(2, SITE2)));
    assert_eq!(sent, [Sent::In(SITE2, None), Sent::In(SITE2, None)]);

    // A site that was back meanwhile has had the repetitions.
    world.set(own(3));
    world.outside(&request("INFO", 3, Some(&token(SITE1))));
    world.start(SITE1);
    world.set(all_to(4, SITE2));

    world.set(own(5));
    world.kill(SITE1);
    (0..2_000).for_each(|call| assert_eq!(world.outside(&bye(call)), []));
    assert_eq!(world.input(Input::SetPolicy(all_to(6, SITE2))).len(), 1_024);
    assert_eq!(world.balancer.stats().rerouted, 2 + 1_024);
}

#[test]
fn the_sip_that_waited_through_a_long_pause_is_dropped_in_both_directions() {
    for (dead_afters, stale) in [(1, 0), (3, 2)] {
        let mut world = World::new();
        world.now = world.now + world.balancer.config.health.dead_after * dead_afters;
        world.input(Input::Wake);
        let frame = EdgeFrame::Outbound { to: caller(), bytes: bye(SITE1).into() };
        let (from, bytes) = (engine(SITE1, 0), frame.encode(&secret()));
        let passed = world.input(Input::Engine { from, bytes }).len() + invite(&mut world).len();
        assert_eq!((passed as u64, world.balancer.stats().drops.stale), (2 - stale, stale));
        world.pass(200);
        assert_eq!(invite(&mut world), [Sent::In(SITE1, None)]);
    }
}

/// Site 1 seems dead but may be serving another balancer, and no phone has been heard for long.
fn cut_off() -> World {
    let mut world = World::with(acting());
    world.report = Some(crate::SiteReport { misses_balancer: true, ..Default::default() });
    world.pass(6_000);
    world.hears = vec![(SITE1, false)];
    world.kill(SITE1);
    world.pass(10_000);
    world
}

#[test]
fn the_first_message_after_a_silence_waits_for_a_round_of_pings() {
    for (is_stream, is_back) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut world = cut_off();
        let framed = bye(SITE1).replace("UDP", "TCP").replace("\r\n\r\n", "\r\nl: 0\r\n\r\n");
        let sent =
            if is_stream { over_tcp(&mut world, framed) } else { world.outside(&bye(SITE1)) };
        assert_eq!(sent, []);
        world.dead.retain(|_| !is_back);
        let server = [Sent::In(if is_back { SITE1 } else { SITE2 }, None)];
        assert_eq!(repeated_within(&mut world, 400), server, "{is_stream} {is_back}");
        assert_eq!(world.outside(&bye(SITE1)), server, "the next one does not wait");
    }
}

#[test]
fn no_request_is_refused_while_the_last_site_stalls_or_answers_late() {
    let mut world = World::new();
    world.kill(SITE1);
    world.kill(SITE2);
    for second in 0..20 {
        for method in ["INVITE", "REGISTER", "SUBSCRIBE", "OPTIONS"] {
            assert_eq!(world.outside(&request(method, 1, None)), [], "{method} at {second} s");
        }
        answer_late(&mut world, true);
    }
    world.start(SITE2);
    assert_eq!(invite(&mut world), [Sent::In(SITE2, None)]);
}

#[test]
fn a_request_is_refused_at_once_when_the_ports_of_all_engines_are_closed() {
    let mut world = World::new();
    world.kill(SITE1);
    world.kill(SITE2);
    for addr in world.dead.clone() {
        world.input(Input::EngineUnreachable { addr });
    }
    assert!(is_refusal(&invite(&mut world)));
}

/// An engine of site 2 takes a second to answer a ping.
fn answer_late(world: &mut World, serving: bool) {
    let pong = EdgeFrame::Pong {
        nonce: world.now.0,
        engine: vocab::EngineId(1),
        serving,
        peers: Vec::new(),
        report: None,
    };
    world.pass(1_000);
    world.input(Input::Engine { from: engine(SITE2, 0), bytes: pong.encode(&secret()) });
}

#[test]
fn a_site_that_answers_without_serving_is_waited_for_as_long_as_a_request_lasts() {
    let mut world = World::new();
    world.kill(SITE1);
    world.kill(SITE2);
    for _ in 0..30 {
        answer_late(&mut world, false);
        assert_eq!(invite(&mut world), []);
    }
    answer_late(&mut world, false);
    answer_late(&mut world, false);
    assert!(is_refusal(&invite(&mut world)));
}

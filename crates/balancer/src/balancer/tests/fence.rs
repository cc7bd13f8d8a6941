//! Only one site speaks for a call: what a balancer drops, holds back and keeps with a silent site.

use super::*;
use crate::SiteReport;

/// Site 1 has just been given up, and the order to wake its calls is not answered yet.
fn taken_over() -> World {
    let mut world = World::with(acting());
    world.hears = vec![(SITE1, true), (SITE2, true)];
    world.report = Some(SiteReport::default());
    world.pass(6_000);
    world.kill(SITE1);
    world.hears = vec![(SITE1, false)];
    while world.ordered.is_empty() {
        world.pass(10);
    }
    world
}

/// Whether a message with this CSeq gets from site 1 to a phone.
fn passes(world: &mut World, method: &str) -> bool {
    let frame = EdgeFrame::Outbound { to: caller(), bytes: request(method, 1, None).into() };
    let sent =
        world.input(Input::Engine { from: engine(SITE1, 0), bytes: frame.encode(&secret()) });
    !sent.is_empty()
}

#[test]
fn a_site_that_was_given_up_reaches_no_phone_until_it_has_merged() {
    let mut world = taken_over();
    world.start(SITE1);
    world.pass(60_000);
    assert!(!passes(&mut world, "BYE"));
    assert!(passes(&mut world, "OPTIONS"), "witnesses must see that it is back");
    assert_eq!(world.balancer.stats().drops.fenced, 1);
    assert_eq!(world.outside(&request("INVITE", 1, None)), [Sent::In(SITE2, None)]);
    let id = world.balancer.policy().failover.fences[&SITE1].id;
    let seen = world.verdict.clone().and_then(|it| it.sites).expect("the engine reads it");
    assert_eq!((seen.heard, seen.fences[0].1.id), (vec![SITE2], id));
    world.hears = vec![(SITE1, true)];
    for (merged, is_lifted) in [(id - 1, false), (id, true)] {
        world.report = Some(SiteReport { merged: vec![merged], ..SiteReport::default() });
        world.pass(200);
        assert_eq!(passes(&mut world, "BYE"), is_lifted);
    }
}

#[test]
fn a_muted_edge_passes_an_ack_but_no_other_request_of_a_call() {
    let mut world = World::new();
    world.balancer.consulted.is_muted = true;
    assert_eq!(world.outside(&request("INVITE", 7, None)), []);
    assert_eq!(world.outside(&bye(SITE1)), []);
    assert_eq!(world.outside(&bye(SITE1).replace("BYE", "ACK")), [Sent::In(SITE1, None)]);
}

#[test]
fn the_fence_outlives_a_restart_and_reaches_a_peer() {
    let kept = taken_over().kept.expect("the takeover was written down");
    for input in [Input::SetPolicy(kept.clone()), Input::Peer(kept)] {
        let mut world = World::with(acting());
        (world.hears, world.report) = (vec![(SITE1, false)], Some(SiteReport::default()));
        world.pass(200);
        world.input(input);
        world.pass(1_000);
        assert!(!passes(&mut world, "BYE"));
    }
}

#[test]
fn a_takeover_from_the_disk_wakes_no_call_before_a_peer_could_undo_it() {
    let kept = taken_over().kept.expect("the takeover was written down");
    let mut undone = kept.clone();
    undone.give_back(SITE1);
    undone.failover.fences.clear();
    for (of_peer, server, orders) in [(undone, SITE1, 0), (kept.clone(), SITE2, 1)] {
        let mut world = World::with(acting());
        (world.hears, world.report) = (vec![(SITE1, false)], Some(SiteReport::default()));
        let mut merged = kept.clone();
        merged.failover.fences.clear();
        world.set(merged);
        world.pass(400);
        assert!(world.outside(&bye(SITE1)).is_empty() && world.ordered.is_empty());
        let mut sent = world.input(Input::Peer(of_peer));
        assert_eq!(world.ordered.len(), orders);
        sent.extend(world.input(Input::Activation { home: SITE1, answer: Ok(0) }));
        assert_eq!(sent, [Sent::In(server, None)], "the BYE has waited");
    }
}

#[test]
fn a_balancer_without_peers_acts_on_its_disk_after_a_second() {
    let mut world = World::with(acting());
    (world.hears, world.report) = (vec![(SITE1, false)], Some(SiteReport::default()));
    world.set(taken_over().kept.expect("the takeover was written down"));
    world.pass(1_100);
    assert_eq!(world.ordered, [(SITE1, SITE2)]);
}

#[test]
fn a_route_between_living_sites_fences_nobody() {
    let mut world = World::with(acting());
    world.pass(6_000);
    world.set(all_to(2, SITE2));
    world.pass(6_000);
    assert!(passes(&mut world, "BYE"));
}

#[test]
fn what_waited_is_sent_when_the_order_to_wake_is_answered() {
    let mut world = taken_over();
    assert_eq!(world.outside(&bye(SITE1)), []);
    let sent = world.input(Input::Activation { home: SITE1, answer: Ok(1) });
    assert_eq!(sent, [Sent::In(SITE2, None)]);
}

#[test]
fn an_order_that_is_not_answered_holds_messages_back_for_half_a_second() {
    let mut world = taken_over();
    world.pass(500);
    assert_eq!(world.outside(&bye(SITE1)), [Sent::In(SITE2, None)]);
}

#[test]
fn no_message_of_a_living_site_goes_to_a_dead_one() {
    let mut world = World::new();
    world.set(all_to(2, SITE2));
    world.kill(SITE2);
    assert_eq!(world.outside(&bye(SITE1)), [Sent::In(SITE1, None)]);
}

#[test]
fn a_site_that_only_its_backup_hears_is_reached_through_it() {
    let mut world = World::with(acting());
    world.hears = vec![(SITE1, true)];
    world.kill(SITE1);
    world.pass(5_000);
    assert_eq!(world.outside(&bye(SITE1)), [Sent::In(SITE2, None)]);
    assert_eq!((world.balancer.policy(), &world.ordered), (&own(1), &Vec::new()));
    world.start(SITE1);
    assert_eq!(world.outside(&bye(SITE1)), [Sent::In(SITE1, None)]);
}

#[test]
fn repetitions_and_cancel_stay_with_a_stalled_site_for_a_bounded_time() {
    let mut world = World::new();
    let [invite, cancel] = ["INVITE", "CANCEL"].map(|method| request(method, 1, None));
    assert_eq!(world.outside(&invite), [Sent::In(SITE1, None)]);
    world.kill(SITE1);
    assert_eq!(world.outside(&invite), [Sent::In(SITE1, None)]);
    assert_eq!(world.outside(&cancel), [Sent::In(SITE1, None)]);
    assert_eq!(world.outside(&request("CANCEL", 9, None)), [Sent::In(SITE1, None)], "an old call");
    assert_eq!(world.outside(&request("INVITE", 2, None)), [Sent::In(SITE2, None)], "a new call");
    world.pass(5_000);
    assert_eq!(world.outside(&invite), [Sent::In(SITE2, None)]);
    world.start(SITE1);
    for call in [1, 2] {
        let cancel = request("CANCEL", call, None);
        assert_eq!(world.outside(&cancel), [Sent::In(SITE2, None)], "the call began there");
    }
}

#[test]
fn a_site_that_has_its_calls_back_gets_their_messages_but_no_new_calls() {
    for (returned, runner) in [(vec![SITE1], SITE1), (vec![], SITE2)] {
        let mut world = taken_over();
        let merged = vec![world.balancer.policy().failover.fences[&SITE1].id];
        world.hears = vec![(SITE1, true), (SITE2, true)];
        world.start(SITE1);
        world.report = Some(SiteReport { is_whole: true, merged, returned, ..Default::default() });
        world.pass(3_000);
        assert_eq!(world.outside(&bye(SITE1)), [Sent::In(runner, None)]);
        let sent = world.outside(&request("INVITE", 7, None));
        assert_eq!(sent, [Sent::In(SITE1, Some(SITE2))], "it is only offered to the old route");
    }
}

#[test]
fn a_bye_keeps_its_time_if_its_engine_has_missed_a_ping_too() {
    let first_copy = Some(Duration::from_millis(500));
    for (silent_ms, delay) in [(0, None), (100, first_copy), (500, first_copy)] {
        let mut world = World::new();
        world.pass(200);
        let engine = world.met(&bye(SITE1));
        world.dead.extend([engine]);
        world.pass(silent_ms);
        world.dead.clear();
        world.pass(500 - silent_ms);
        let again = Input::Outside { source: caller(), bytes: bye(SITE1).into() };
        world.balancer.handle_input(world.now, again);
        let Output::ToEngine { bytes, .. } = world.balancer.poll_output() else { panic!() };
        assert_eq!(EdgeFrame::delay(&bytes), delay);
    }
}

#[test]
fn a_site_that_is_back_gets_the_bye_that_waited_and_no_other_request() {
    let mut world = World::with(acting());
    world.kill(SITE1);
    for text in [bye(SITE1), bye(SITE1).replace("BYE", "INFO")] {
        assert_eq!(world.outside(&text), []);
    }
    world.dead.clear();
    let round = |_| {
        world.now = world.now + world.balancer.config.ping_every;
        world.input(Input::Wake)
    };
    assert_eq!((0..5).flat_map(round).collect::<Vec<_>>(), [Sent::In(SITE1, None)]);
}

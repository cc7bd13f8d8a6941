//! Real phones on TCP, TLS and WebSocket keep their calls when a site dies, and when their edge
//! dies with it. Each talks with a baresip on UDP.

mod crowd;
mod edges;
mod pair;

use std::thread;
use std::time::{Duration, Instant};

use crate::harness::let_pass;
use crate::harness::stage::Stage;
use crate::phone::Kind::{Baresip, Browser, Linphone};
use crate::phone::Outcome;
use crate::relayed::is_full;
use crate::{office, sites};
use crowd::Crowd;
use edges::Edges;
use pair::{Act, Pair, Side};

/// Enough for a very busy machine.
const SOON: Duration = Duration::from_secs(60);
const T1: Duration = Duration::from_millis(500);
const CALLS: usize = 100;

#[test]
fn connections_outlive_their_site() {
    office::test("connections_outlive_their_site", |stage| {
        site_dies(stage).expect("the phones do as told");
    });
}

fn site_dies(stage: &Stage) -> Outcome {
    let mut edges = Edges::one(stage);
    let phones = [
        (Browser, "wss"),
        (Baresip, "tcp"),
        (Baresip, "tls"),
        (Linphone, "tcp"),
        (Linphone, "tls"),
    ];
    let mut pairs = Pair::all(stage, &edges, &phones)?;
    let connections = edges::connections();
    assert_eq!(connections.len(), pairs.len(), "{connections:?}");

    // In four rounds each pair begins once with each of these.
    let firsts = [Act::Hold, Act::HangUp].map(|act| Side::BOTH.map(|side| (side, act))).concat();
    for round in 0..if is_full() { firsts.len() } else { 1 } {
        if round > 0 {
            edges.bring_site_1_back(2 * pairs.len());
        }
        let caller = Side::BOTH[round % 2];
        pair::each(&mut pairs, |_, pair| pair.call(caller))?;
        sites::wait_crossed(&mut edges.sites);
        edges.sites.one.kill();
        let routed = Instant::now();
        edges.route_to_site_2();
        let first = |place: usize| firsts[(round + place) % firsts.len()];
        let times = pair::each(&mut pairs, |place, pair| {
            pair.act(first(place)).map(|()| routed.elapsed())
        })?;
        for (place, (pair, time)) in pairs.iter().zip(times).enumerate() {
            let (side, act) = first(place);
            stage.say(&format!("{pair}: {act:?} by {side:?} done {time:.0?} after the new route"));
            // The short size has a program that is hardly optimised, perhaps on a slow machine.
            let limit = if is_full() { T1 } else { 4 * T1 };
            assert!(time <= limit, "{pair} took longer than {limit:?}");
        }
        pair::each(&mut pairs, |place, pair| {
            if let (side, Act::Hold) = first(place) {
                pair.resume(side)?;
                pair.act((side.other(), Act::Hold))?;
                pair.resume(side.other())?;
                pair.act((side, Act::HangUp))?;
            }
            pair.call(Side::Udp)?;
            pair.act((first(place).0.other(), Act::HangUp))
        })?;
        assert_eq!(edges::connections(), connections);
    }
    stage.say(&format!("new calls rang over the same {} connections", connections.len()));
    pairs.truncate(1);
    relays_die(stage, &mut edges, &mut pairs[0])
}

/// A browser needs new keys and another ICE session at the next relay.
fn relays_die(stage: &Stage, edges: &mut Edges, browser: &mut Pair) -> Outcome {
    for caller in Side::BOTH {
        edges.relays.iter().for_each(|relay| relay.wait_sessions(0));
        browser.call(caller)?;
        let used = edges.relays.iter().position(|relay| !relay.sessions().is_empty());
        edges.relays.remove(used.expect("a relay has the call")).kill();
        let killed = Instant::now();
        browser.hear()?;
        stage.say(&format!("{browser}: heard {:.1?} after its relay's death", killed.elapsed()));
        browser.act((caller, Act::HangUp))?;
    }
    edges.relays[0].wait_sessions(0);
    Ok(())
}

#[test]
fn edge_dies_with_its_site() {
    office::test("edge_dies_with_its_site", |stage| {
        edge_dies(stage).expect("the phones do as told");
    });
}

fn edge_dies(stage: &Stage) -> Outcome {
    let (mut edges, mut edge_1) = Edges::two(stage);
    // The second three are called, and the others call. The last three speak first after the death.
    let phones = [(Baresip, "tls"), (Linphone, "tls"), (Browser, "wss")].repeat(3);
    let mut pairs = Pair::all(stage, &edges, &phones[..if is_full() { 9 } else { 5 }])?;
    let crowd = Crowd::call(stage, pairs.len()..CALLS);
    pair::each(&mut pairs, |place, pair| pair.call(Side::BOTH[place / 3 % 2]))?;
    let at_edge_1 = edges::connections().into_iter().filter(|[at, _]| at.ip() == edges::FIRST.ip());
    assert_eq!(at_edge_1.count(), CALLS);
    sites::wait_crossed(&mut edges.sites);

    edges.sites.one.kill();
    edge_1.kill();
    let killed = Instant::now();
    // At the full size the route takes as long as a balancer needs to judge a site dead.
    let judging = Duration::from_secs(if is_full() { 5 } else { 0 });
    // The other sides wait neither for the new route nor for the phones to come back.
    let (scripted, times) = thread::scope(|scope| {
        scope.spawn(|| {
            let_pass(judging);
            edges.route_to_site_2();
        });
        let scripted = scope.spawn(|| crowd.hold_and_hang_up(stage));
        let times = pair::each(&mut pairs, |place, pair| {
            if place >= 6 {
                let_pass(judging);
                pair.act((Side::Connected, Act::Hold))?;
                pair.resume(Side::Connected)?;
            }
            pair.act((Side::Udp, Act::Hold))?;
            Ok(format!("{pair} {:.1?}", killed.elapsed()))
        });
        (scripted.join().expect("the calls of SIPp go on"), times)
    });
    let times = times?;
    // Only after the rush: baresip gives up a re-INVITE that has overtaken its ACK.
    pair::each(&mut pairs, |_, pair| {
        pair.resume(Side::Udp)?;
        pair.act((Side::Udp, Act::HangUp))
    })?;
    let reached = scripted + times.len();
    let times = times.join(", ");
    stage.say(&format!("hold and hang-up reached {reached} of {CALLS}; on hold after: {times}"));
    assert_eq!(reached, CALLS);

    // New calls, now in the other direction.
    let again = pair::each(&mut pairs, |place, pair| {
        pair.call(Side::BOTH[place / 3 % 2].other())?;
        pair.act((Side::Connected, Act::HangUp))
    });
    again.map(drop)
}

//! Where the messages of a connection go, and their repetitions.

use edge::SocketEvent;

use super::*;

const INVITE: &str = "INVITE sip:b@x SIP/2.0\r\nVia: SIP/2.0/TCP a;branch=z9hG4bK1\r\n\
    From: <sip:a@x>;tag=1\r\nTo: <sip:b@x>\r\nCall-ID: c\r\nCSeq: 1 INVITE\r\nl: 0\r\n\r\n";

fn invite_over_tcp(world: &mut World) -> Vec<Sent> {
    over_tcp(world, INVITE.into())
}

pub(super) fn over_tcp(world: &mut World, request: String) -> Vec<Sent> {
    let id = world.balancer.number();
    let events = [
        SocketEvent::Accepted { listener: 0, addr: caller() },
        SocketEvent::Opened { names: Vec::new() },
        SocketEvent::Read(request.into()),
    ];
    let tell = |event| world.input(Input::Edge(edge::Input::Socket(id, event)));
    events.into_iter().flat_map(tell).collect()
}

pub(super) fn repeated_within(world: &mut World, ms: u64) -> Vec<Sent> {
    let tick = |_| {
        world.now = Instant(world.now.0 + 10 * MS);
        // A round of pings may make a repetition due at once, which takes a second wake.
        world.balancer.handle_input(world.now, Input::Wake);
        world.input(Input::Wake)
    };
    (0..ms / 10).flat_map(tick).collect()
}

#[test]
fn an_invite_stays_with_a_silent_site_for_seconds_or_until_the_route_changes() {
    for is_rerouted in [false, true] {
        let mut world = World::new();
        assert_eq!(invite_over_tcp(&mut world), [Sent::In(SITE1, None)]);
        world.dead.extend([engine(SITE1, 0), engine(SITE1, 1)]);
        let repeated = repeated_within(&mut world, 4_000);
        assert_eq!(repeated, [(); 3].map(|()| Sent::In(SITE1, None)));
        if is_rerouted {
            world.balancer.handle_input(world.now, Input::SetPolicy(all_to(2, SITE2)));
        }
        let within = if is_rerouted { 10 } else { 4_000 };
        assert_eq!(repeated_within(&mut world, within), [Sent::In(SITE2, None)]);
    }
}

#[test]
fn a_register_waits_for_stalled_engines_but_not_for_dead_ones() {
    for (silent_ms, sent) in [(1_000, vec![Sent::In(SITE1, None)]), (6_000, vec![])] {
        let mut world = World::new();
        world.dead = [SITE1, SITE2].map(|site| [engine(site, 0), engine(site, 1)]).concat();
        world.pass(silent_ms);
        assert_eq!(over_tcp(&mut world, INVITE.replace("INVITE", "REGISTER")), []);
        world.dead.clear();
        assert_eq!(repeated_within(&mut world, 1_000), sent);
        assert_eq!(world.balancer.refused, u64::from(sent.is_empty()));
    }
}

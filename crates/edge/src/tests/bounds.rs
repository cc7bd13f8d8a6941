//! Each bound with its answer, and the end of an edge.

use super::*;

#[test]
fn a_length_that_cannot_be_used_is_answered_and_ends_the_connection() {
    let broken = ["2147483648", "4294967328", "five", "-1", "+5", "0x10", "", "2\r\nl: 3"];
    let broken = broken.map(|length| (length, "400", Closing::Framing));
    for (length, status, why) in broken.into_iter().chain([("64000", "513", Closing::TooLong)]) {
        let mut world = World::new();
        let id = world.phone(TCP);
        let text = request("INVITE", "").replace("Length: 2", &format!("Length: {length}"));
        let [Seen::Write(answer), end] = &world.read(id, &text)[..] else { panic!("{length}") };
        assert_eq!((&answer[8..11], end), (status, &Seen::Close(id, why)), "{length}");
    }
}

#[test]
fn slow_peers_and_idle_strangers_are_closed_and_an_idle_phone_stays() {
    let mut world = World::new();
    let (shaking, _) = world.accept(TLS, host(1, 1));
    let [slow, idle, known] = [TCP; 3].map(|listener| world.phone(listener));
    world.send(idle, &response(200, "OPTIONS", ""));
    world.send(idle, &response(401, "REGISTER", ""));
    world.send(known, &response(200, "REGISTER", ""));
    let seen = (0..30).flat_map(|_| [world.read(slow, "I"), world.pass(1_000)].concat());
    let expected =
        [Seen::Close(shaking, Closing::Handshake), Seen::Close(slow, Closing::SlowMessage)];
    assert_eq!(seen.collect::<Vec<_>>(), expected);
    assert_eq!(world.pass(86_400_000), [Seen::Close(idle, Closing::Idle)]);
}

#[test]
fn the_oldest_stranger_makes_room_and_never_a_phone() {
    let usual = Bounds::default();
    let network = |last| SocketAddr::from(([0x2001, 0xdb8, 0, 0, 0, 0, 0, last], 1));
    for (bounds, why) in [
        (Bounds { connections_max: 3, ..usual }, Closing::Full),
        (Bounds { per_source_max: 3, ..usual }, Closing::SourceFull),
        (Bounds { strangers_max: 2, ..usual }, Closing::Strangers),
        (Bounds { strangers_per_source_max: 2, ..usual }, Closing::SourceFull),
    ] {
        let mut world = World::with(bounds);
        let (phone, _) = world.accept(TCP, network(1));
        world.opened(phone);
        world.send(phone, &response(200, "REGISTER", ""));
        let [oldest, _] = [2, 3].map(|last| world.accept(TCP, network(last)).0);
        assert_eq!(world.accept(TCP, network(4)).1, [Seen::Close(oldest, why)]);
        assert_eq!(world.edge.stats().closed, [(why, 1)].into());
    }
}

#[test]
fn what_waits_for_a_reader_or_for_an_engine_is_bounded() {
    let bounds = Bounds { unwritten_bytes_max: 100, repeating_bytes_max: 100, ..Bounds::default() };
    let mut world = World::with(bounds);
    let (id, ok) = (world.phone(TCP), response(200, "INVITE", ""));
    assert_eq!(world.read(id, &(request("INFO", "") + &request("BYE", ""))).len(), 2);
    assert_eq!((world.pass(500).len(), world.edge.stats().not_repeated), (1, 1));
    world.send(id, &ok);
    world.input(Input::Socket(id, SocketEvent::Written(ok.len())));
    assert_eq!(world.send(id, &ok), [Seen::Write(ok.clone())]);
    assert_eq!(world.send(id, &ok), [Seen::Close(id, Closing::SlowReader)]);
}

#[test]
fn an_edge_that_leaves_closes_at_a_pace_and_waits_for_an_answer() {
    let mut world = World::new();
    let busy = [TCP; 50].map(|listener| world.phone(listener))[0];
    world.read(busy, &request("BYE", ""));
    world.input(Input::Leave);
    assert_eq!([world.pass(1).len(), world.pass(100).len()], [20, 29]);
    let (late, seen) = world.accept(TCP, host(2, 1));
    assert_eq!((seen, world.edge.has_left()), (vec![Seen::Close(late, Closing::Leaving)], false));
    world.send(busy, &response(200, "BYE", ""));
    assert_eq!(world.pass(20), [Seen::Close(busy, Closing::Leaving)]);
    assert!(world.edge.has_left());
}

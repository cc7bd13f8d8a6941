//! Framing, and repeating in the place of the phone.

use super::*;

#[test]
fn a_stream_gives_the_same_messages_wherever_it_is_cut() {
    let (one, two) = (request("INVITE", ""), request("BYE", "").replace("Content-Length:", "l :"));
    let stream = format!("\r\n{one}\r\n\r\n{two}");
    for cut in 0..stream.len() {
        let mut world = World::new();
        let id = world.phone(TCP);
        let seen = [world.read(id, &stream[..cut]), world.read(id, &stream[cut..])].concat();
        assert_eq!(
            seen,
            [Seen::In(one.clone()), Seen::Write("\r\n".into()), Seen::In(two.clone())]
        );
    }
}

#[test]
fn a_websocket_message_needs_no_length() {
    let mut world = World::new();
    let (id, bare) = (world.phone(WSS), request("BYE", "").replace("Content-Length: 2\r\n", ""));
    assert_eq!(world.read(id, &bare), [Seen::In(bare)]);
    assert_eq!(world.read(id, "\r\n\r\n"), [Seen::Write("\r\n".into())]);
}

#[test]
fn a_request_is_repeated_until_its_response_passes() {
    for (method, after_trying) in [("INVITE", 0), ("BYE", 1)] {
        let mut world = World::new();
        let id = world.phone(TCP);
        let first = world.read(id, &request(method, ""));
        assert_eq!(world.pass(499), []);
        assert_eq!(world.pass(1), first);
        world.send(id, &response(200, "CANCEL", ""));
        assert_eq!(world.pass(1_000), first);
        world.send(id, &response(100, method, ""));
        assert_eq!(world.pass(2_000).len(), after_trying, "{method}");
        world.send(id, &response(200, method, ""));
        assert_eq!(world.pass(60_000), []);
    }
}

#[test]
fn an_ack_or_a_response_is_repeated_until_it_is_taken() {
    for text in [request("ACK", ""), response(200, "BYE", "")] {
        let mut world = World::new();
        let id = world.phone(TCP);
        assert_eq!(world.read(id, &text), world.pass(500));
        world.input(Input::Taken(id, Mark::of(text.as_bytes())));
        assert_eq!(world.pass(60_000), []);
    }
}

#[test]
fn repeating_outlives_the_connection_and_ends_after_64_t1() {
    let mut world = World::new();
    let id = world.phone(TCP);
    world.read(id, &request("BYE", ""));
    world.closed(id);
    assert_eq!(world.pass(32_000).len(), 10);
    let stats = world.edge.stats();
    assert_eq!((stats.given_up, stats.repeating, world.wake_at), (1, 0, Instant::NEVER));
}

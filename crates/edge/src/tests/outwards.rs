//! What is written to a connection, under which name, and what happens without one.

use super::*;

fn written(seen: &[Seen]) -> &str {
    let [Seen::Write(text)] = seen else { panic!("{seen:?}") };
    text
}

fn opening(seen: &[Seen], to: SocketAddr) -> Connection {
    let [Seen::Connect(id, addr)] = *seen else { panic!("{seen:?}") };
    assert_eq!(addr, to);
    id
}

fn is_answer(seen: &[Seen], start: &str) -> bool {
    matches!(seen, [Seen::In(text)] if text.starts_with(start))
}

fn carrier() -> Remote {
    Remote { transport: Transport::Tls, addr: host(9, 5060), connection: None }
}

#[test]
fn only_what_sip_repeats_from_end_to_end_is_written_twice() {
    let mut world = World::new();
    let id = world.phone(TCP);
    for (text, again) in [
        (request("INVITE", ""), 0),
        (request("CANCEL", ""), 0),
        (request("ACK", ""), 1),
        (response(100, "INVITE", ""), 0),
        (response(180, "INVITE", ""), 0),
        (response(183, "INVITE", "RSeq: 1\r\n"), 1),
        (response(200, "INVITE", ""), 1),
        (response(486, "INVITE", ""), 0),
        (response(200, "BYE", ""), 0),
    ] {
        assert_eq!(
            [world.send(id, &text).len(), world.send(id, &text).len()],
            [1, again],
            "{text}"
        );
    }
    world.read(id, &response(486, "INVITE", ""));
    assert_eq!([0, 1].map(|_| world.send(id, &request("ACK", "")).len()), [1, 0]);
    world.read(id, &request("BYE", ""));
    assert_eq!(world.send(id, &response(200, "BYE", "")).len(), 1, "the phone has asked again");
}

#[test]
fn our_own_headers_name_the_listener() {
    let headers = |ours: &str| {
        format!(
            "Contact: \"us.example:5060\" <sip:a@{ours}>;isfocus, <sip:us.example:50601>\r\n\
             Record-Route: <sip:bus.example:5060;lr>, <sip:{ours};lr>\r\n"
        )
    };
    for (listener, via, uri) in [
        (TCP, "TCP us.example:5070", "us.example:5070;transport=tcp"),
        (TLS, "TLS tls.example:5061", "tls.example:5061;transport=tls"),
        (WSS, "WSS web.example:443", "web.example:443;transport=ws"),
    ] {
        let mut world = World::new();
        let (id, of_engine) = (world.phone(listener), headers("us.example:5060"));
        let expected = request("INVITE", &headers(uri)).replace("UDP us.example:5060", via);
        assert_eq!(written(&world.send(id, &request("INVITE", &of_engine))), expected);
        let expected = response(200, "INVITE", &headers(uri));
        assert_eq!(written(&world.send(id, &response(200, "INVITE", &of_engine))), expected);
    }
}

#[test]
fn without_its_connection_a_request_gets_430_and_a_response_follows_its_via() {
    let mut world = World::new();
    let id = world.phone(TCP);
    world.closed(id);
    assert!(is_answer(&world.send(id, &request("BYE", "")), "SIP/2.0 430 Flow Failed"));
    let ok = response(200, "INVITE", "");
    let new = opening(&world.send(id, &ok), host(1, 5060));
    assert_eq!(written(&world.opened(new)), ok);
}

#[test]
fn an_outward_connection_is_reused_for_its_name_and_kept_alive() {
    let mut world = World::new();
    let send = |world: &mut World, name, method| {
        world.send_to(carrier(), Some(name), &request(method, ""))
    };
    let id = opening(&send(&mut world, "a.example", "INVITE"), carrier().addr);
    assert_eq!(send(&mut world, "a.example", "INVITE"), []);
    assert!(written(&world.opened(id)).contains("TLS tls.example:5061;branch=z9hG4bK1;alias\r\n"));
    assert!(written(&send(&mut world, "A.example", "BYE")).starts_with("BYE"));
    let other = opening(&send(&mut world, "b.example", "INVITE"), carrier().addr);
    assert!(is_answer(&world.closed(other), "SIP/2.0 503"));
    assert_eq!(world.read(id, "\r\n"), []);
    for _ in 0..2 {
        assert_eq!(written(&world.pass(90_000)), "\r\n\r\n");
        assert_eq!(world.read(id, "\r\n"), []);
    }
}

#[test]
fn only_a_client_with_a_certificate_gets_an_alias() {
    for (names, is_reused) in [(vec!["a.example".to_owned()], true), (Vec::new(), false)] {
        let mut world = World::new();
        let (id, _) = world.accept(TLS, host(9, 40_000));
        world.input(Input::Socket(id, SocketEvent::Opened { names }));
        world.read(id, &request("OPTIONS", "").replace(";branch", ";alias;branch"));
        let seen = world.send_to(carrier(), Some("a.example"), &request("INVITE", ""));
        assert_eq!(matches!(seen[..], [Seen::Write(_)]), is_reused);
    }
}

#[test]
fn a_long_request_takes_tcp_with_its_cancel_or_falls_back() {
    let long = request("INVITE", &format!("Subject: {}\r\n", "x".repeat(1_300)));
    let (mut world, takes, drops) = (World::new(), host(8, 5060), host(9, 5060));
    let id = opening(&world.send_to(takes.into(), None, &long), takes);
    assert!(written(&world.opened(id)).contains("SIP/2.0/TCP"));
    let cancel = request("CANCEL", "");
    assert!(written(&world.send_to(takes.into(), None, &cancel)).contains("SIP/2.0/TCP"));
    let id = opening(&world.send_to(drops.into(), None, &long), drops);
    assert_eq!(
        world.pass(500),
        [Seen::Close(id, Closing::Unreachable), Seen::Datagram(long.clone())]
    );
    let to = |uri| long.replacen("sip:b@x", uri, 1).replace("bK1", "bK2");
    let (by_udp, behind_nat) = (to("sip:b@x;transport=udp"), to("sip:b@10.0.0.1"));
    for (to, text) in [(drops, long), (drops, cancel), (takes, by_udp), (takes, behind_nat)] {
        assert_eq!(world.send_to(to.into(), None, &text), [Seen::Datagram(text)]);
    }
}

#[test]
fn beyond_the_bound_of_outward_connections_a_request_gets_503() {
    let mut world = World::with(Bounds { outward_max: 1, ..Bounds::default() });
    let invite = request("INVITE", "");
    opening(&world.send_to(carrier(), None, &invite), carrier().addr);
    assert!(is_answer(&world.send_to(carrier(), Some("b.example"), &invite), "SIP/2.0 503"));
    assert_eq!(world.edge.stats().outward_full, 1);
}

#[test]
fn a_connection_is_closed_when_an_invite_has_timed_out_in_it() {
    for (method, is_answered, is_closed) in
        [("INVITE", false, true), ("INVITE", true, false), ("OPTIONS", false, false)]
    {
        let mut world = World::new();
        let id = world.phone(TLS);
        world.send(id, &request(method, ""));
        assert_eq!(world.pass(31_000), []);
        if is_answered {
            world.read(id, &response(100, method, ""));
        }
        let seen = world.pass(2_000);
        assert_eq!(seen.contains(&Seen::Close(id, Closing::Unanswered)), is_closed, "{method}");
    }
}

#[test]
fn all_connections_with_an_unreached_trunk_are_closed_and_no_others() {
    let mut world = World::new();
    world.phone(TLS);
    let outward = opening(&world.send_to(carrier(), None, &request("BYE", "")), carrier().addr);
    world.opened(outward);
    let (inward, _) = world.accept(TLS, host(9, 41_000));
    world.edge.close_unanswered(world.now, &[carrier().addr.ip()].into());
    let closed = [outward, inward].map(|id| Seen::Close(id, Closing::Unanswered));
    assert_eq!(world.input(Input::Wake), closed);
}

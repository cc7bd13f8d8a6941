//! The sockets of an edge, with real processes: calls over each transport, and how an edge ends.

mod bounds;
mod corpora;
mod outward;
mod rig;
mod tls;

use std::io::{Read, Write};
use std::net::{IpAddr, Ipv6Addr, TcpStream};
use std::process::Command;

use sip_message::Method;

use crate::harness::agent::Agent;
use crate::harness::process::PROGRAM;
use crate::harness::program::rehome_at;
use crate::harness::stream::{PATIENCE, Stream};
use crate::harness::{program, wait_until};
use rig::{HERE, Plan, Rig, TRANSPORTS, port, text};

#[test]
fn calls_pass_each_transport_of_a_balancer() {
    let mut rig = Plan::new("transports-balancer").with_balancers(1).start();
    calls_pass(&mut rig);
    for (more, status) in [
        ("Upgrade: websocket\r\nSec-WebSocket-Protocol: chat, sip\r\n", "101"),
        ("Upgrade: websocket\r\nSec-WebSocket-Protocol: chat\r\n", "400"),
        ("Upgrade: websocket\r\n", "400"),
        ("", "426"),
    ] {
        let mut socket = rig.open_tcp("ws").socket;
        let request = format!(
            "GET /any HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n\
             Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n{more}\r\n"
        );
        socket.write_all(request.as_bytes()).unwrap();
        let mut answer = [0; 12];
        socket.read_exact(&mut answer).unwrap();
        assert_eq!(text(&answer), format!("HTTP/1.1 {status}"), "{more}");
    }
    rig.wait_closed("handshake", 3);
}

#[test]
fn calls_pass_each_transport_of_a_lone_node_over_ipv6() {
    calls_pass(&mut Plan { ip: Ipv6Addr::LOCALHOST.into(), ..Plan::new("transports-v6") }.start());
}

fn calls_pass(rig: &mut Rig) {
    let phones = TRANSPORTS.map(|transport| {
        let mut phone = Agent::over(transport, rig.open(transport));
        let (near, mut far) = rig.call(&mut phone);
        let place = match transport {
            "wss" => "web.rehome.test:443".to_owned(),
            other => rig.at(other).to_string(),
        };
        let contact = near.target.to_string();
        let parameter = transport.replace("wss", "ws");
        assert!(contact.contains(&format!("{place};transport={parameter}")), "{contact}");
        let bye = text(&rig::hang_up(&mut rig.callee, &mut far, &mut phone).print());
        assert!(bye.contains(&format!("SIP/2.0/{} {place};", transport.to_uppercase())), "{bye}");
        rig::ping(phone.stream());
        phone
    });
    let admin = rig.edge.admin();
    let metrics = admin.metrics().expect("it runs");
    let status = rehome_at(&admin, &["status"]).out;
    assert!(status.contains("1 tcp, 1 tls, 1 ws, 1 wss (0 before login, 0 outward)"), "{status}");
    assert!(status.contains("as web.rehome.test:443: 1 accepted; its certificate ends in 36"));
    for transport in TRANSPORTS {
        assert!(metrics.contains(&format!("rehome_connections{{transport=\"{transport}\"}} 1\n")));
        rig.wait_logged(&format!("listening transport={transport} listen={}", rig.at(transport)));
        wait_until("the keep-alive of TCP", PATIENCE, || {
            let sockets = format!("sport = :{}", port(transport));
            program::run(Command::new("ss").args(["-tno", &sockets])).out.contains("keepalive")
        });
    }
    drop(phones);
    rig.wait_closed("peer", 4);
    let mut last = rig.open("wss");
    rig.edge.replace(PROGRAM.as_ref(), "-TERM");
    assert_eq!((last.try_next(), last.close_code), (None, Some(1001)), "it said: going away");
    rig.wait_closed("peer", 0);
}

#[test]
fn an_edge_that_ends_sends_its_phones_to_the_other() {
    let mut rig = Plan::new("transports-leaving").with_balancers(2).start();
    let calls = TRANSPORTS.map(|transport| {
        let mut phone = Agent::over(transport, rig.open(transport));
        (rig.call(&mut phone).0, phone)
    });
    // A request that waits for its answer keeps its connection, and so the process, for a moment.
    let mut busy = Agent::over("busy", rig.open("tcp"));
    let info = rig.call(&mut busy).0.request(&mut busy, Method::Info);
    busy.ask(&info);
    rig::request(&mut rig.callee, &Method::Info);
    rig.edge.signal("-TERM");
    for (mut dialog, mut phone) in calls {
        let transport = phone.transport;
        wait_until("the end of a connection", PATIENCE, || phone.stream().is_closed());
        assert!(TcpStream::connect((HERE, port(transport))).is_err(), "its ports closed first");
        let other = (IpAddr::from([127, 0, 0, 2]), port(transport)).into();
        *phone.stream() = Stream::open(transport, other, &rig.plan.files);
        rig::hang_up(&mut phone, &mut dialog, &mut rig.callee);
    }
    rig.wait_logged("serve: ended");
    assert!(busy.stream().is_closed());
}

//! Phones behind NAT, and two balancers: a phone's NAT lets in messages only from the balancer to
//! which the phone has sent a message.

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use bytes::Bytes;
use sip_message::{HeaderName, Limits, Message, Method, Request, StatusCode, parse_datagram};
use user_agent::{Dialog, UserAgent};

use crate::harness::config::{self, Intake};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::wait_for;

const T1_MS: u64 = 100;
const PATIENCE: Duration = Duration::from_secs(5);
/// Phones, half of them at each balancer.
const PHONES: u16 = 10;
/// What a phone takes for its address: one that nobody else reaches it at.
const INSIDE: &str = "127.192.168.5:5060";

/// A site of one process behind two balancers.
fn start(stage: &Stage, callee: SocketAddr) -> ([SocketAddr; 2], Vec<Node>) {
    let (engine, admin) = (stage.address(), stage.address());
    let (edges, inner) = ([(); 2].map(|()| stage.address()), [(); 2].map(|()| stage.address()));
    let intake = Intake::Edge { listen: engine, balancer: inner[0] };
    let both = format!("balancers = [\"{}\", \"{}\"]", inner[0], inner[1]);
    let sip = config::sip(edges[0], &intake, callee, T1_MS);
    let sip = sip.replace(&format!("balancers = [\"{}\"]", inner[0]), &both);
    let text = config::head("all", 1, Some(&stage.path("data")), admin) + &sip;
    let site = Node::start(stage, "site", &text, admin).serving();
    let mut nodes = vec![site];
    for number in 0..2 {
        let admin = stage.address();
        let text = config::balancer(admin, edges[number], inner[number], &[(1, &[engine], 1)]);
        let mut balancer = Node::start(stage, &format!("balancer{number}"), &text, admin);
        balancer.wait_engines_up(PATIENCE);
        nodes.push(balancer);
    }
    (edges, nodes)
}

/// The next message that `wanted` takes.
fn hear<T>(socket: &UdpSocket, what: &str, mut wanted: impl FnMut(Message) -> Option<T>) -> T {
    let mut buffer = [0_u8; 65_536];
    wait_for(what, PATIENCE, || {
        let (length, _) = socket.recv_from(&mut buffer).ok()?;
        let bytes = Bytes::copy_from_slice(&buffer[..length]);
        wanted(parse_datagram(&bytes, &Limits::default()).expect("it is SIP"))
    })
}

fn request(socket: &UdpSocket, method: &Method, call: &str) -> Request {
    hear(socket, &format!("{method} of {call}"), |message| match message {
        Message::Request(request) if request.method == *method => Some(request),
        Message::Request(_) | Message::Response(_) => None,
    })
}

fn socket(at: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind(at).expect("the port is free");
    socket.set_nonblocking(true).expect("a socket can be made non-blocking");
    socket
}

#[test]
fn a_phone_behind_nat_hears_the_balancer_that_it_knows_and_no_other() {
    let stage = Stage::new("nat");
    let callee_at = stage.address();
    let (edges, _nodes) = start(&stage, callee_at);
    let callee = socket(callee_at);
    let mut agent = UserAgent::new("callee", callee_at, edges[0]);
    for number in 0..PHONES {
        let edge = edges[usize::from(number % 2)];
        let phone = socket(stage.address());
        // The kernel drops what comes from elsewhere, as a NAT does.
        phone.connect(edge).expect("a socket can be connected");
        let call = format!("nat-{number}");
        let mut caller = UserAgent::new("phone", INSIDE.parse().expect("an address"), edge);
        caller.seed.clone_from(&call);
        let send = |mut request: Request| {
            let via = request.headers.get(&HeaderName::Via).expect("a Via");
            request.headers.set(HeaderName::Via, [via, &b";rport"[..]].concat());
            phone.send(&request.print()).expect("loopback takes it");
        };
        let [from, to] = ["phone", "callee"].map(|user| format!("sip:{user}@{edge}"));
        let mut dialog = Dialog::outgoing(&mut caller, &from, &to);
        send(dialog.request(&mut caller, Method::Invite));
        let invite = request(&callee, &Method::Invite, &call);
        let via = invite.headers.via_top().expect("a Via").expect("one");
        let back = (via.host.ip().expect("an address"), via.port.unwrap_or(5060));
        let ok = agent.answer(&invite, StatusCode::OK);
        callee.send_to(&ok.print(), back).expect("loopback takes it");
        let answer = hear(&phone, "the answer", |message| match message {
            Message::Response(response) if response.status.is_success() => Some(response),
            Message::Request(_) | Message::Response(_) => None,
        });
        send(dialog.acknowledge(&mut caller, &answer));
        let _ = request(&callee, &Method::Ack, &call);
        // The callee hangs up: the BYE has to find its way into the phone's network.
        let bye = Dialog::incoming(&invite, &agent.tag()).request(&mut agent, Method::Bye);
        callee.send_to(&bye.print(), back).expect("loopback takes it");
        let heard = request(&phone, &Method::Bye, &call);
        let ok = agent.answer(&heard, StatusCode::OK);
        phone.send(&ok.print()).expect("loopback takes it");
    }
    stage.say(&format!("{PHONES} phones behind NAT heard the BYE by their own of two balancers"));
}

//! Connections that an edge opens: for a next hop over TLS, for a long request, and for a response
//! whose connection is gone.

use std::io;
use std::net::{Shutdown, TcpListener, TcpStream};

use rustls::server::WebPkiClientVerifier;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use sip_message::{HeaderName, Method};
use user_agent::Dialog;

use super::rig::{self, HERE, Plan, Rig, text};
use crate::harness::agent::Agent;
use crate::harness::certificates::{Authority, CertificateFiles};
use crate::harness::stream::{self, NAME, PATIENCE, Stream};
use crate::harness::wait_for;

fn routes(all: &[(&str, &str)]) -> String {
    all.iter()
        .map(|(user, hop)| format!("{{ user_prefix = '{user}', next_hop = '{hop}' }},"))
        .collect()
}

/// Calls `user` with a session description that is longer by `more` lines.
fn invite(phone: &mut Agent, user: &str, more: usize) -> Dialog {
    let mut dialog =
        Dialog::outgoing(phone, "sip:phone@127.0.0.1", &format!("sip:{user}@127.0.0.1"));
    let mut invite = dialog.request(phone, Method::Invite);
    invite.body = (text(&invite.body) + &"a=padding\r\n".repeat(more)).into();
    phone.ask(&invite);
    dialog
}

fn accept(listener: &TcpListener) -> TcpStream {
    listener.set_nonblocking(true).expect("a socket can be made non-blocking");
    wait_for("a connection of the edge", PATIENCE, || listener.accept().ok()).0
}

/// A server that wants a certificate of its own authority.
fn accept_tls(listener: &TcpListener, files: &CertificateFiles) -> io::Result<Stream> {
    let (roots, chain, key) = stream::read(files);
    let clients = WebPkiClientVerifier::builder(roots.into()).build().expect("it has a root");
    let config = ServerConfig::builder().with_client_cert_verifier(clients);
    let config = config.with_single_cert(chain, key).expect("they fit");
    Stream::over("tls", accept(listener), |mut socket| {
        let mut tls = ServerConnection::new(config.into()).map_err(io::Error::other)?;
        tls.complete_io(&mut socket)?;
        Ok(Box::new(StreamOwned::new(tls, socket)))
    })
}

#[test]
fn a_next_hop_over_tls_must_prove_its_name_and_its_connection_is_reused() {
    let mut plan = Plan::new("transports-outward");
    let hops = [
        ("good", "localhost:7001"),
        ("misnamed", "127.0.0.1:7002"),
        ("unsigned", "127.0.0.1:7003"),
        ("alias", "localhost:7004"),
    ];
    plan.routes = routes(&hops.map(|(name, _)| (name, name)));
    let good = plan.authority.issue(plan.stage.folder(), "localhost");
    let unsigned = Authority::new("unknown").issue(plan.stage.folder(), "127.0.0.1");
    let CertificateFiles { cert_file, key_file, ca_file } = &plan.files;
    plan.connections = format!(
        "ca = {ca_file:?}\ncertificate = {cert_file:?}\nkey = {key_file:?}\n\
         connect_within_ms = 20000\n{}client_ca = {ca_file:?}\n",
        stream::listener("tls", (HERE, 7000).into(), &plan.files)
    );
    for (name, at) in hops {
        // Unwatched, so that each connection is that of a call.
        plan.connections +=
            &format!("[[next_hops]]\nname = '{name}'\nto = ['{at};transport=tls']\nwatch_s = 0\n");
    }
    let mut rig = plan.start();
    let mut phone = Agent::new("phone", (HERE, 5070).into(), rig.at("udp"));
    for (user, port, files) in [("misnamed", 7002, &good), ("unsigned", 7003, &unsigned)] {
        let server = TcpListener::bind((HERE, port)).unwrap();
        invite(&mut phone, user, 0);
        assert!(accept_tls(&server, files).is_err(), "{user}");
        drop(server);
        let status = rig::response(&mut phone, &Method::Invite).status.code();
        assert!(matches!(status, 500 | 503), "{user}: {status}");
    }
    rig.wait_logged("certificate not valid for name");

    let server = TcpListener::bind((HERE, 7001)).unwrap();
    let mut first = invite(&mut phone, "good", 0);
    let mut carrier = Agent::over("carrier", accept_tls(&server, &good).unwrap());
    drop(server);
    let (_, request) = rig::connect(&mut phone, &mut first, &mut carrier);
    assert!(text(&request.print()).contains("Via: SIP/2.0/TLS 127.0.0.1:6061;"));
    let mut second = invite(&mut phone, "good", 0);
    let (mut far, _) = rig::connect(&mut phone, &mut second, &mut carrier);
    outlive_the_connection(&mut rig, &good, (&mut phone, &mut first), (&mut carrier, &mut far));
    rig::hang_up(&mut carrier, &mut far, &mut phone);

    // RFC 5923: nobody listens at 7004, but a client with a certificate offers its connection.
    let pbx = super::tls::connect((NAME, 7000), &rustls::version::TLS13, &good, Some(&good));
    let mut pbx = Agent::over("pbx", pbx.unwrap());
    let mut hello = Dialog::outgoing(&mut pbx, "sip:pbx@localhost", "sip:127.0.0.1:6060")
        .request(&mut pbx, Method::Options);
    hello.headers.set(HeaderName::Via, "SIP/2.0/TLS localhost:7004;branch=z9hG4bKhello;alias");
    pbx.ask(&hello);
    rig::response(&mut pbx, &Method::Options);
    let mut third = invite(&mut phone, "alias", 0);
    rig::connect(&mut phone, &mut third, &mut pbx);
}

/// The carrier's Via and Contact name its address, which its certificate lacks. A response and a
/// BYE still reach it when the connection has broken.
fn outlive_the_connection(
    rig: &mut Rig,
    files: &CertificateFiles,
    (phone, near): (&mut Agent, &mut Dialog),
    (carrier, far): (&mut Agent, &mut Dialog),
) {
    let server = TcpListener::bind((HERE, 7001)).expect("the port is free");
    carrier.ask_in(far, Method::Info);
    let info = rig::request(phone, &Method::Info);
    carrier.stream().socket.shutdown(Shutdown::Both).expect("it is open");
    rig.wait_closed("peer", 1);
    phone.respond(&info, 200);
    *carrier.stream() = accept_tls(&server, files).expect("the response finds the carrier");
    rig::response(carrier, &Method::Info);
    carrier.stream().socket.shutdown(Shutdown::Both).expect("it is open");
    rig.wait_closed("peer", 2);
    phone.ask_in(near, Method::Bye);
    *carrier.stream() = accept_tls(&server, files).expect("the BYE finds the carrier");
    let bye = rig::request(carrier, &Method::Bye);
    carrier.respond(&bye, 200);
    rig::response(phone, &Method::Bye);
}

#[test]
fn a_request_of_more_than_1300_bytes_tries_tcp_and_falls_back() {
    for (name, balancers) in [("transports-long", 0), ("transports-long-balancer", 1)] {
        // The edge waits T1 for TCP, and a busy machine must not use that up.
        let plan = Plan::new(name).with_balancers(balancers).with("[timers]\nt1_ms = 4000");
        let mut rig = Plan { routes: routes(&[("both", "127.0.0.1:7001")]), ..plan }.start();
        let mut phone = Agent::new("phone", (HERE, 5070).into(), rig.at("udp"));
        let mut by_udp = Agent::new("both", (HERE, 7001).into(), rig.at("udp"));
        let server = TcpListener::bind((HERE, 7001)).unwrap();

        let mut long = invite(&mut phone, "both", 100);
        let mut by_tcp = Agent::over("both", Stream::plain(accept(&server)));
        let (_, request) = rig::connect(&mut phone, &mut long, &mut by_tcp);
        assert!(text(&request.print()).contains("Via: SIP/2.0/TCP 127.0.0.1:6060;"));
        rig::hang_up(&mut phone, &mut long, &mut by_tcp);

        let mut short = invite(&mut phone, "both", 0);
        assert!(rig::connect(&mut phone, &mut short, &mut by_udp).1.print().len() <= 1_300);

        let mut long = invite(&mut phone, "callee", 100);
        let request = text(&rig::connect(&mut phone, &mut long, &mut rig.callee).1.print());
        assert!(request.len() > 1_300 && request.contains("Via: SIP/2.0/UDP "), "{request}");
        rig.edge.wait_until("counts it", PATIENCE, |it| it.counters["edge_fallen_back"] > 0);
    }
}

#[test]
fn a_response_whose_connection_is_gone_goes_to_the_port_of_its_via() {
    let mut rig = Plan::new("transports-via").with_balancers(1).start();
    let server = TcpListener::bind((HERE, 5070)).unwrap();
    let mut phone = Agent::over("phone", rig.open("tcp"));
    phone.local.set_port(5070);
    phone.invite();
    let request = rig::request(&mut rig.callee, &Method::Invite);
    phone.stream().socket.shutdown(Shutdown::Both).unwrap();
    rig.wait_closed("peer", 1);
    rig.callee.respond(&request, 486);
    *phone.stream() = Stream::plain(accept(&server));
    assert_eq!(rig::response(&mut phone, &Method::Invite).status.code(), 486);
}

#[test]
fn the_answer_of_a_watched_next_hop_is_not_repeated() {
    let group = "[[next_hops]]\nname = 'far'\nto = ['127.0.0.1:7001;transport=tcp']\nwatch_s = 2";
    let plan = Plan::new("transports-watched").with(group);
    let server = TcpListener::bind((HERE, 7001)).unwrap();
    let mut rig = Plan { routes: routes(&[("far", "far")]), ..plan }.start();
    let mut hop = Agent::over("hop", Stream::plain(accept(&server)));
    let question = rig::request(&mut hop, &Method::Options);
    hop.respond(&question, 200);
    rig.edge.wait_until("has read it", PATIENCE, |it| it.counters["edge_messages_in"] == 1);
    assert_eq!(rig.connections().repeating, 0);
}

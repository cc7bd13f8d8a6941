//! An edge with a listener of each transport, the site behind it, and a callee on UDP.
//!
//! Each rig has a network of its own without a way out, so its ports are fixed, and nothing that a
//! hostile message names can be reached.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};

use admin_api::{ConnectionsStatus, Health};
use sip_message::{Method, Request, Response};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::certificates::{Authority, CertificateFiles};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::stream::{self, NAME, PATIENCE, Stream};
use crate::harness::{config, netns, wait_for};

pub(super) const TRANSPORTS: [&str; 4] = ["tcp", "tls", "ws", "wss"];
pub(super) const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

pub(super) fn port(transport: &str) -> u16 {
    match transport {
        "udp" | "tcp" => 6060,
        "tls" => 6061,
        "ws" => 8088,
        "wss" => 8443,
        other => panic!("{other} is no transport"),
    }
}

/// What is to be started.
pub(super) struct Plan {
    pub(super) stage: Stage,
    pub(super) authority: Authority,
    /// Of the listeners.
    pub(super) files: CertificateFiles,
    /// Of the first edge and the callee.
    pub(super) ip: IpAddr,
    /// They are at 127.0.0.1 and the addresses after it.
    pub(super) balancers: u8,
    /// The keys of `[connections]` at each edge; further sections may follow.
    pub(super) connections: String,
    /// The entries of `b2bua.routes`.
    pub(super) routes: String,
}

pub(super) struct Rig {
    /// The first balancer, or the lone node.
    pub(super) edge: Node,
    _others: Vec<Node>,
    pub(super) callee: Agent,
    pub(super) plan: Plan,
}

impl Plan {
    /// Moves this thread to a new network.
    pub(super) fn new(name: &'static str) -> Self {
        netns::enter_empty();
        let (stage, authority) = (Stage::new(name), Authority::new("the test"));
        let files = authority.issue(stage.folder(), NAME);
        let (connections, routes) = Default::default();
        Self { stage, authority, files, ip: HERE, balancers: 0, connections, routes }
    }

    pub(super) fn with_balancers(self, balancers: u8) -> Self {
        Self { balancers, ..self }
    }

    pub(super) fn with(self, connections: &str) -> Self {
        Self { connections: connections.into(), ..self }
    }

    fn edge_sections(&self, ip: IpAddr) -> String {
        let all = TRANSPORTS.map(|one| stream::listener(one, (ip, port(one)).into(), &self.files));
        all.concat() + "advertise = 'web.rehome.test:443'\n[connections]\n" + &self.connections
    }

    pub(super) fn start(self) -> Rig {
        let stage = &self.stage;
        let [sip, callee] = [port("udp"), 5080].map(|port| SocketAddr::new(self.ip, port));
        let [admin, engine] = stage.addresses();
        let (mut nodes, mut inners) = (Vec::new(), Vec::new());
        for number in 1..=self.balancers {
            let (ip, [admin, inner]) =
                ([127, 0, 0, number].into(), [(); 2].map(|()| stage.address()));
            let outer = SocketAddr::new(ip, sip.port());
            let text = config::balancer(admin, outer, inner, &[(1, &[engine], 1)]);
            // No engine dies here, and one that a busy machine holds up must not count as dead.
            let text =
                config::with_balancer_keys(&text, "down_after_ms = 10000\ndead_after_ms = 30000\n");
            let text = text + &self.edge_sections(ip);
            nodes.push(Node::start(stage, &format!("edge{number}"), &text, admin));
            inners.push(inner.to_string());
        }
        let (name, intake) = match self.balancers {
            0 => ("edge1", format!("listen = '{sip}'\n{}", self.edge_sections(self.ip))),
            _ => ("site", format!("edge = {{ listen = '{engine}', balancers = {inners:?} }}\n")),
        };
        let text = config::head("all", 1, Some(stage.folder()), admin)
            + &format!("[b2bua]\nnext_hop = '{callee}'\nroutes = [{}]\n", self.routes)
            + &format!("[sip]\nadvertise = '{sip}'\n{intake}");
        nodes.push(Node::start(stage, name, &text, admin));
        for node in nodes.iter_mut().rev() {
            node.wait_until("takes calls", PATIENCE, |status| match &status.balancer {
                Some(seen) => seen.engines.iter().all(|engine| engine.health == Health::Up),
                None => status.state == "serving",
            });
        }
        let callee = Agent::new("callee", callee, sip);
        Rig { edge: nodes.remove(0), _others: nodes, callee, plan: self }
    }
}

impl Rig {
    pub(super) fn at(&self, transport: &str) -> SocketAddr {
        (self.plan.ip, port(transport)).into()
    }

    pub(super) fn open(&self, transport: &'static str) -> Stream {
        let mut stream = Stream::open(transport, self.at(transport), &self.plan.files);
        ping(&mut stream);
        stream
    }

    /// A connection to the port of a transport, without its handshakes.
    pub(super) fn open_tcp(&self, transport: &str) -> Stream {
        Stream::tcp(self.at(transport))
    }

    /// Sets up a call to the callee; returns the dialogs of the phone and of the callee.
    pub(super) fn call(&mut self, phone: &mut Agent) -> (Dialog, Dialog) {
        let (mut near, _) = phone.invite();
        let far = connect(phone, &mut near, &mut self.callee).0;
        (near, far)
    }

    pub(super) fn connections(&self) -> ConnectionsStatus {
        wait_for("the status", PATIENCE, || self.edge.admin().status().ok()?.connections)
    }

    /// Waits until exactly so many connections have ended for this reason.
    pub(super) fn wait_closed(&mut self, reason: &str, count: usize) {
        self.edge.wait_until(&format!("{count} closed for {reason}"), PATIENCE, |status| {
            status.connections.as_ref().is_some_and(|it| it.closed[reason] == count as u64)
        });
    }

    pub(super) fn wait_logged(&self, words: &str) {
        self.plan.stage.wait_logged("edge1.log", words, PATIENCE);
    }
}

/// The callee answers the INVITE that is on its way; returns its dialog and that INVITE.
pub(super) fn connect(
    phone: &mut Agent,
    near: &mut Dialog,
    callee: &mut Agent,
) -> (Dialog, Request) {
    let invite = request(callee, &Method::Invite);
    let tag = callee.respond(&invite, 200);
    let answer = response(phone, &Method::Invite);
    assert_eq!(answer.status.code(), 200);
    near.confirm(&answer);
    phone.acknowledge(near, &answer);
    (Dialog::incoming(&invite, &tag), invite)
}

/// Returns the BYE as the other end got it.
pub(super) fn hang_up(one: &mut Agent, dialog: &mut Dialog, other: &mut Agent) -> Request {
    one.ask_in(dialog, Method::Bye);
    let bye = wait_for("the BYE", PATIENCE, || {
        one.turn();
        try_request(other, &Method::Bye)
    });
    other.respond(&bye, 200);
    assert_eq!(response(one, &Method::Bye).status.code(), 200);
    bye
}

pub(super) fn try_request(agent: &mut Agent, method: &Method) -> Option<Request> {
    agent.turn();
    agent.take_request(method)
}

pub(super) fn request(agent: &mut Agent, method: &Method) -> Request {
    wait_for(&format!("{method} at {}", agent.name), PATIENCE, || try_request(agent, method))
}

/// Waits for a final response.
pub(super) fn response(agent: &mut Agent, method: &Method) -> Response {
    wait_for(&format!("the answer to {method} at {}", agent.name), PATIENCE, || {
        agent.turn();
        agent.take_final(method)
    })
}

/// Sends a keep-alive, and waits for its answer.
pub(super) fn ping(stream: &mut Stream) {
    assert!(stream.ping(), "the {} connection has ended", stream.transport);
}

/// A new OPTIONS for Rehome itself. The answer repeats `note`; `end` follows the usual headers.
pub(super) fn options(note: &str, end: &str) -> String {
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    format!(
        "OPTIONS sip:127.0.0.1:6060 SIP/2.0\r\n\
         Via: SIP/2.0/TCP 127.0.0.1:5999;rport;branch=z9hG4bKprobe{number}\r\nMax-Forwards: 70\r\n\
         From: \"{note}\" <sip:probe@rehome.test>;tag=p\r\nTo: <sip:127.0.0.1>\r\n\
         Call-ID: probe-{number}\r\nCSeq: 1 OPTIONS\r\n{end}"
    )
}

/// The end of a message without a body.
pub(super) const EMPTY: &str = "Content-Length: 0\r\n\r\n";

pub(super) fn status(response: &[u8]) -> u16 {
    let response = text(response);
    let status = response.strip_prefix("SIP/2.0 ").and_then(|rest| rest.get(..3)?.parse().ok());
    status.unwrap_or_else(|| panic!("not a response: {response}"))
}

pub(super) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

//! The steps of `docs/security.md` that rotate the secret, while phones call, register and watch.

use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use admin_api::route::Health;
use admin_api::{SecretStatus, StatusReply};
use admission::Challenge;
use sip_message::{Bytes, HeaderName, Method, Request, Response, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use crate::node::{Node, Ports, status_until};
use crate::{SECRET, balancer, behind, engine_up, paired};

const WITHIN: Duration = Duration::from_secs(20);
const OFFICE: &str = "[registrar]\ndomains = ['a.test']\nkeep_alive = 'never'\n[notifier]\n\
                      [users]\ncalls_max = 100\ncalls_per_minute = 1000\n\
                      [[user]]\nname = 'alice'\npassword = 'a long password'\n\
                      [[user]]\nname = 'bob'\npassword = 'a long password'\n";
const ALICE: usize = 0;
const BOB: usize = 1;

/// Two phones that log in, and answer every request with 200.
struct Phones {
    ends: [(UserAgent, UdpSocket); 2],
    began: Instant,
    requests: Vec<Request>,
    response: Option<Response>,
}

impl Phones {
    fn new(edge: SocketAddr) -> Self {
        let ends = ["alice", "bob"].map(|name| {
            let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
            socket.set_read_timeout(Some(Duration::from_millis(1))).unwrap();
            (UserAgent::new(name, socket.local_addr().unwrap(), edge), socket)
        });
        Self { ends, began: Instant::now(), requests: Vec::new(), response: None }
    }

    fn until<T>(&mut self, what: &str, found: impl Fn(&mut Self) -> Option<T>) -> T {
        let (since, mut area) = (Instant::now(), [0; 8192]);
        loop {
            for (agent, socket) in &mut self.ends {
                let (now, read) = (self.began.elapsed(), socket.recv(&mut area));
                match read.map(|read| agent.receive(now, &Bytes::copy_from_slice(&area[..read]))) {
                    Ok(Received::Request(request)) => {
                        if request.method != Method::Ack {
                            agent.respond(now, &request, &agent.answer(&request, StatusCode::OK));
                        }
                        self.requests.push(request);
                    }
                    Ok(Received::Response { response, is_awaited: true }) => {
                        self.response = Some(response).filter(|it| it.status.code() >= 200);
                    }
                    _ => {}
                }
                agent.wake(now);
                for (to, datagram) in agent.take_outputs() {
                    socket.send_to(&datagram, to).unwrap();
                }
            }
            if let Some(found) = found(self) {
                return found;
            }
            assert!(since.elapsed() < WITHIN, "waited in vain for {what}");
        }
    }

    /// The first request to either phone that has this text.
    fn hear(&mut self, text: &str) -> Request {
        self.until(text, |phones| {
            let has_it = |it: &Request| String::from_utf8_lossy(&it.print()).contains(text);
            Some(phones.requests.remove(phones.requests.iter().position(has_it)?))
        })
    }

    fn ask(&mut self, who: usize, dialog: &mut Dialog, method: &Method) -> Response {
        let mut challenge: Option<(HeaderName, Bytes)> = None;
        loop {
            let agent = &mut self.ends[who].0;
            let mut request = dialog.request(agent, method.clone());
            if *method == Method::Subscribe {
                request.headers.push(HeaderName::Event, "message-summary");
            }
            if let Some((name, text)) = &challenge {
                let login = (agent.name.as_str(), "a long password");
                let answer = Challenge::read(text).unwrap().answer(login, &request, 1, "c");
                request.headers.push(name.clone(), answer);
            }
            agent.ask(self.began.elapsed(), &request);
            let response = self.until("a response", |phones| phones.response.take());
            let (asks, answers) = match (response.status.code(), &challenge) {
                (200, _) => return response,
                (401, None) => (HeaderName::WwwAuthenticate, HeaderName::Authorization),
                (407, None) => (HeaderName::ProxyAuthenticate, HeaderName::ProxyAuthorization),
                (status, _) => panic!("{method} got {status}"),
            };
            challenge = Some((answers, response.headers.get(&asks).unwrap().clone()));
        }
    }

    fn register(&mut self, who: usize) {
        let user = format!("sip:{}@a.test", self.ends[who].0.name);
        let mut dialog = Dialog::outgoing(&mut self.ends[who].0, &user, &user);
        dialog.target = "sip:a.test".parse().unwrap();
        self.ask(who, &mut dialog, &Method::Register);
    }

    fn begin(&mut self, method: &Method, to: &str) -> (Dialog, Response) {
        let mut dialog = Dialog::outgoing(&mut self.ends[ALICE].0, "sip:alice@a.test", to);
        let response = self.ask(ALICE, &mut dialog, method);
        dialog.confirm(&response);
        (dialog, response)
    }

    /// Alice's dialog, and the INVITE that Bob got.
    fn call(&mut self) -> (Dialog, Request) {
        let (mut dialog, response) = self.begin(&Method::Invite, "sip:bob@a.test");
        let ack = dialog.acknowledge(&mut self.ends[ALICE].0, &response);
        self.ends[ALICE].0.ask(self.began.elapsed(), &ack);
        self.hear("ACK sip:");
        (dialog, self.hear("INVITE sip:"))
    }

    fn hang_up(&mut self, (mut dialog, invite): (Dialog, Request)) {
        self.ask(ALICE, &mut dialog, &Method::Bye);
        let bye = self.hear("BYE sip:");
        assert_eq!(bye.headers.call_id().unwrap(), invite.headers.call_id().unwrap());
        assert_eq!(bye.headers.from_tag().unwrap(), invite.headers.from_tag().unwrap());
    }
}

/// A balancer, a site of one process, and a site of an engine and a state process.
fn start([edge, one, two, engine]: &[Ports; 4]) -> [Node; 4] {
    let file = format!("secret_file = {:?}", edge.dir.join("secret"));
    let start = |name, ports, config: String| {
        Node::start(name, ports, &config.replace(&format!("secret = \"{SECRET}\""), &file))
    };
    let (nobody, connect) = (engine.sip, format!("[tier]\nconnect = '{}'\nname = 'e'\n", two.tier));
    let front = balancer(edge, &[(1, &[one.edge]), (2, &[engine.edge])]);
    let nodes = [
        start("edge", edge, front),
        start("site 1", one, paired(1, "all", edge, [one, two], nobody) + OFFICE),
        start("state 2", two, paired(2, "state", edge, [two, one], nobody) + OFFICE),
        start("engine 2", engine, behind(2, "engine", edge, engine, nobody) + &connect + OFFICE),
    ];
    for (at, ports) in [(1, one), (2, engine)] {
        engine_up(&nodes[0], ports.edge, Health::Up);
        status_until(&nodes[at], |status| status.peers.values().all(|peer| peer.alive));
    }
    nodes
}

fn secret(status: &StatusReply) -> &SecretStatus {
    status.secret.as_ref().unwrap()
}

#[test]
fn the_secret_is_rotated_without_a_restart_or_a_loss() {
    let ports = ["edge", "one", "two", "engine"].map(|name| Ports::new(&format!("secret-{name}")));
    let (file, new) = (ports[0].dir.join("secret"), SECRET[..32].to_owned() + &"5a".repeat(32));
    std::fs::write(&file, SECRET).unwrap();
    let (nodes, mut phones) = (start(&ports), Phones::new(ports[0].sip));
    let step = |phones: &mut Phones, text: &str| {
        std::fs::write(&file, text).unwrap();
        let keys =
            |status: &StatusReply| (secret(status).current.clone(), secret(status).second.clone());
        for node in &nodes {
            let (before, call) = (keys(&node.status()), phones.call());
            node.reload();
            phones.register(ALICE);
            status_until(node, |status| keys(status) != before);
            phones.hang_up(call);
        }
    };
    let needed_by = |count| {
        for node in &nodes[1..3] {
            status_until(node, |status| secret(status).second_needed_by == Some(count));
        }
    };
    // Bob never registers again, and takes every call.
    phones.register(BOB);
    let long = [(); 3].map(|()| phones.call());
    let (mut lamp, _) = phones.begin(&Method::Subscribe, "sip:alice@a.test");

    step(&mut phones, &format!("{SECRET}\n{new}\n"));
    step(&mut phones, &format!("{new}\n{SECRET}\n"));
    needed_by(4);
    long.into_iter().for_each(|call| phones.hang_up(call));
    phones.ask(ALICE, &mut lamp, &Method::Subscribe);
    phones.hear("reason=deactivated");
    let (mut lamp, _) = phones.begin(&Method::Subscribe, "sip:alice@a.test");
    let long = phones.call();
    needed_by(0);
    step(&mut phones, &new);

    phones.ask(ALICE, &mut lamp, &Method::Subscribe);
    phones.hang_up(long);
    for status in nodes.iter().map(Node::status) {
        assert!(secret(&status).frames.values().all(|how| how == "encrypted"));
        assert_eq!(status.counters.get("links_lapsed").unwrap_or(&0), &0);
    }
}

//! A server with the customers A and B, who have equal extensions, and all who speak SIP with it.

use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use cli::Client;
use node_config::source::applied::digest;
use serde_json::{Value, json};
use sip_message::{Limits, Message, Method, Response, StatusCode, parse_datagram};

use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::wait_until;

pub(super) const PATIENCE: Duration = Duration::from_secs(30);

/// Each has a host of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
pub(super) enum Party {
    A100,
    A101,
    CarrierOfA,
    Shared,
    CarrierOfB,
    B100,
    B101,
    PbxOfA,
}
use Party::{A100, A101, B100, B101, CarrierOfA, CarrierOfB, PbxOfA, Shared};
const ALL: [Party; 8] = [A100, A101, CarrierOfA, Shared, CarrierOfB, B100, B101, PbxOfA];

/// The password that the user with this address has at first.
pub(super) fn password_of(address: &str) -> String {
    format!("open sesame for {address}")
}

impl Party {
    fn address(self) -> &'static str {
        match self {
            A100 => "100@a.test",
            A101 => "101@a.test",
            B100 => "100@b.test",
            B101 => "101@b.test",
            CarrierOfA | Shared | CarrierOfB | PbxOfA => "+4969555555@far.test",
        }
    }
}

pub(super) fn header<'a>(message: &'a str, name: &str) -> &'a str {
    message.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(": ")).unwrap_or_default()
}

pub(super) struct Provider {
    node: Node,
    pub(super) edge: SocketAddr,
    sockets: [UdpSocket; ALL.len()],
    sent: u32,
    /// The SDP of the INVITEs.
    pub(super) offer: &'static str,
    /// How INVITEs are answered.
    pub(super) status: StatusCode,
    /// The requests that have come during the last one of ours, but for ACKs.
    pub(super) heard: Vec<(Party, String)>,
    /// The final response to the last request of ours.
    pub(super) answer: String,
    pub(super) stage: Stage,
}

impl Provider {
    /// With `are_tenants`, B is added while the server runs. Otherwise both are plain domains.
    pub(super) fn start(name: &'static str, are_tenants: bool) -> Self {
        Self::start_on(Stage::new(name), are_tenants, "")
    }

    /// The same with `more` sections.
    pub(super) fn start_on(stage: Stage, are_tenants: bool, more: &str) -> Self {
        let [edge, admin] = stage.addresses();
        let bind = |it: Party| UdpSocket::bind(format!("127.0.44.{}:0", it as u8 + 1));
        let sockets = ALL.map(|it| bind(it).expect("it is loopback"));
        let trunk = |name: &str, party: Party, whose: &str| {
            let at = sockets[party as usize].local_addr().expect("it is bound");
            format!(
                "[[trunk]]\nname = '{name}'\ndomain = '{at}'\nfrom = ['{at}']\n\
                 watch_s = 0\nformat = 'e164'\n{whose}\n"
            )
        };
        let tenant = |id: &str, block: &str, carrier| {
            trunk(id, carrier, &format!("tenant = '{id}.test'"))
                + &format!(
                    "[[tenant]]\ndomain = '{id}.test'\nnumbers = ['{block}']\nnumber = '{block}0'\n\
                     calls_max = 2\nusers_max = 3\ntoken_sha256 = '{}'\nb2bua.next_hop = '{id}'\n\
                     b2bua.routes = [{{ user_prefix = '+4989', next_hop = 'shared' }}]\n\
                     [[tenant.menu]]\nname = 'm'\nnumber = ['500', '{block}0']\n\
                     otherwise = '101'\n",
                    digest(id)
                )
        };
        let mut text = format!(
            "country = 'DE'\nsite = {{ id = 1, data_dir = {:?} }}\naccounting.file = {:?}\n\
             sip = {{ listen = '{edge}', advertise = '{edge}' }}\n\
             admin = {{ listen = '{admin}', token = 'operator' }}\n\
             admission = {{ emergency_strangers_per_minute = 0, wrong_passwords_max = 100 }}\n\
             registrar = {{ domains = ['own.test'{}], keep_alive = 'never' }}\n[notifier]\n\
             [users]\nfile = {:?}\nhome_prefixes = ['*']\ncalls_per_minute = 9999\n",
            stage.path("data"),
            stage.path("cdrs"),
            if are_tenants { "" } else { ", 'a.test', 'b.test'" },
            stage.path("users.toml"),
        ) + &trunk("shared", Shared, "shared = true")
            + more;
        text.extend(are_tenants.then(|| tenant("a", "+49301111", CarrierOfA)));
        let node = Node::start(&stage, "site", &text, admin);
        text.extend(are_tenants.then(|| tenant("b", "+49402222", CarrierOfB)));
        let (status, heard) = (StatusCode::BUSY_HERE, Vec::new());
        let mut all = Self {
            node,
            edge,
            sockets,
            sent: 0,
            offer: "",
            status,
            heard,
            answer: String::new(),
            stage,
        };
        let operator = all.client("operator");
        wait_until("the start", PATIENCE, || operator.get::<Value>("/v1/status").is_ok());
        all.stage.write("site.toml", &text);
        all.node.signal("-HUP");
        let phones =
            [(A100, &["+493011111"][..]), (A101, &[]), (B100, &["+494022221"]), (B101, &[])];
        for (phone, numbers) in phones {
            let password = password_of(phone.address());
            let body = json!({ "password": password, "settings": { "numbers": numbers } });
            let path = format!("/v1/users/{}", phone.address());
            wait_until("the user", PATIENCE, || {
                operator.text("PUT", &path, &body.to_string()).is_ok()
            });
        }
        all.wait_for_users(4);
        for (phone, _) in phones {
            assert_eq!(all.ask(phone, &format!("REGISTER sip:{}", phone.address()), ""), 200);
        }
        all
    }

    pub(super) fn wait_for_users(&self, count: u64) {
        wait_until("the users", PATIENCE, || {
            let status = self.client("operator").get::<admin_api::StatusReply>("/v1/status");
            status.is_ok_and(|it| it.directory.iter().map(|it| it.users).sum::<u64>() == count)
        });
    }

    pub(super) fn client(&self, token: &str) -> Client {
        Client::new(&self.node.admin().address.to_string(), Some(token.into())).expect("an address")
    }

    pub(super) fn admin(&self) -> SocketAddr {
        self.node.admin().address
    }

    pub(super) fn at(&self, party: Party) -> SocketAddr {
        self.sockets[party as usize].local_addr().expect("it is bound")
    }

    pub(super) fn ask(&mut self, who: Party, line: &str, more: &str) -> u16 {
        self.ask_as(who, who.address(), line, more)
    }

    /// Sends the method and URI of `line`. A phone answers any challenge as a user of its domain.
    pub(super) fn ask_as(&mut self, who: Party, from: &str, line: &str, more: &str) -> u16 {
        self.heard.clear();
        let mut response = self.exchange(who, from, line, more);
        let (method, uri) = line.split_once(' ').expect("it has both");
        let (name, domain) = who.address().split_once('@').expect("it has both");
        let challenge =
            ["WWW-Authenticate", "Proxy-Authenticate"].map(|it| header(&response, it)).concat();
        let challenge = challenge.replace("a.test", domain).replace("own.test", domain);
        let password = password_of(who.address());
        if let Some(proof) = ::admission::answer(&challenge, name, &password, method, uri, 1) {
            response = self.exchange(who, from, line, &format!("{more}Authorization: {proof}\r\n"));
        }
        self.answer.clone_from(&response);
        response[8..11].parse().expect("it is a status")
    }

    fn exchange(&mut self, who: Party, from: &str, line: &str, more: &str) -> String {
        self.sent += 1;
        let (id, at, began) = (self.sent.to_string(), self.at(who), Instant::now());
        let (method, uri) = line.split_once(' ').expect("it has both");
        let offer = self.offer;
        let compose = |method: &str, to: &str, branch: &str| {
            let body = if method == "INVITE" { offer } else { "" };
            let kind = if body.is_empty() { "" } else { "Content-Type: application/sdp\r\n" };
            format!(
                "{method} {uri} SIP/2.0\r\nVia: SIP/2.0/UDP {at};branch=z9hG4bK{branch}{id}\r\n\
                 From: <sip:{from}>;tag=1\r\nTo: {to}\r\nCall-ID: {id}\r\nCSeq: 1 {method}\r\n\
                 Contact: <sip:{at}>\r\n{more}{kind}\r\n{body}"
            )
        };
        self.send(who, compose(method, &format!("<{uri}>"), "").as_bytes());
        loop {
            assert!(began.elapsed() < PATIENCE, "no answer to {line} from {from} with {more}");
            let responses = ALL.into_iter().filter_map(|party| self.hear(party, party == who));
            let mut finals = responses.filter(|it| !it.starts_with("SIP/2.0 1"));
            let Some(response) = finals.find(|it| header(it, "Call-ID") == id) else { continue };
            if method == "INVITE" {
                let branch = if response.starts_with("SIP/2.0 2") { "ack" } else { "" };
                self.send(who, compose("ACK", header(&response, "To"), branch).as_bytes());
            }
            return response;
        }
    }

    /// Answers what has come since the last request of ours.
    pub(super) fn listen(&mut self) {
        for party in ALL {
            self.hear(party, false);
        }
    }

    fn send(&self, who: Party, bytes: &[u8]) {
        self.sockets[who as usize].send_to(bytes, self.edge).expect("it is loopback");
    }

    /// Answers a request, or returns a response.
    fn hear(&mut self, party: Party, waits: bool) -> Option<String> {
        let (socket, mut buffer) = (&self.sockets[party as usize], [0; 8_192]);
        socket
            .set_nonblocking(!waits)
            .and(socket.set_read_timeout(Some(Duration::from_millis(1))))
            .ok()?;
        let length = socket.recv(&mut buffer).ok()?;
        let text = String::from_utf8_lossy(&buffer[..length]).into_owned();
        let Ok(Message::Request(request)) =
            parse_datagram(&text.clone().into(), &Limits::default())
        else {
            return Some(text);
        };
        if request.method != Method::Ack {
            let status =
                if request.method == Method::Invite { self.status } else { StatusCode::OK };
            let mut response = Response::to_request(&request, status);
            response.headers.add_to_tag(|| "callee".into());
            response
                .headers
                .push(sip_message::HeaderName::Contact, format!("<sip:{}>", self.at(party)));
            self.send(party, &response.print());
            self.heard.push((party, text));
        }
        None
    }
}

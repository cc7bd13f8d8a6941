//! The stage with requests made by hand, on a clock that is set by hand.

mod calling;
mod ims;
mod logging_in;
mod numbers;
mod short_codes;
mod trunks;

use std::net::SocketAddr;
use std::time::Duration;

use interface::identity::Identity;
use sip_message::{Limits, Message, Request, parse_datagram};
use vocab::{Instant, TokenSecret};

use crate::*;

const DESK: &str = "192.0.2.1:5060";
const NEXT_DESK: &str = "192.0.2.1:5062";
const ABROAD: &str = "203.0.113.9:5060";
const TRUNK: &str = "198.51.100.7:5060";
const SBC: &str = "198.51.100.8:5060";
const RIGHT: &str = "right";
const PASSES: u16 = 0;

fn config() -> Config {
    let peer = |name: &str, network: &str| TrustedPeer {
        name: name.into(),
        networks: vec![network.parse().unwrap()],
        is_for_phones: name == "sbc",
        ..TrustedPeer::default()
    };
    Config {
        domains: vec!["d.test".into(), "e.test".into()],
        peers: Peers::from_iter([peer("sbc", SBC), peer("trunk", "198.51.100.0/28")]),
        is_md5_first: false,
        home_prefixes: vec!["0".into()],
        ..Config::default()
    }
}

struct Office {
    stage: Admission,
    stats: Stats,
    now: Instant,
    /// `None` while the directory is away.
    users: Option<Vec<&'static str>>,
    requests: u32,
    /// Requests come over TLS.
    is_secure: bool,
    /// When the record of any user arrives, which says that the phone is at `DESK`.
    late_record_at: Option<Instant>,
    /// The last request as the stage left it, and the headers of the last refusal.
    passed: Request,
    refusal: Vec<String>,
}

impl Office {
    fn new(config: Config) -> Self {
        Self {
            stage: Admission::new(config, &TokenSecret::new([7; 32])),
            stats: Stats::default(),
            now: Instant(0) + Duration::from_secs(1_000_000),
            users: Some(vec!["alice", "bob", "5550100", "modern", "locked"]),
            requests: 0,
            is_secure: false,
            late_record_at: None,
            passed: Request::new(sip_message::Method::Ack, "sip:d.test".parse().unwrap()),
            refusal: Vec::new(),
        }
    }

    fn after(&mut self, seconds: u64) {
        self.now = self.now + Duration::from_secs(seconds);
    }

    /// A new request, without its empty line.
    fn request(&mut self, line: &str, user: &str) -> String {
        self.requests += 1;
        let (number, method) = (self.requests, line.split(' ').next().unwrap());
        format!(
            "{line} SIP/2.0\nVia: SIP/2.0/UDP phone.test;branch=z9hG4bK{number}\n\
             From: <sip:{user}@d.test>;tag=1\nTo: <sip:{user}@d.test>\nCall-ID: c\n\
             CSeq: {number} {method}\nContact: <sip:phone.test>\nAllow: INVITE\n"
        )
    }

    /// The status that a request gets.
    fn send(&mut self, from: &str, text: &str) -> u16 {
        let bytes = format!("{text}\n").replace('\n', "\r\n").into();
        let Ok(Message::Request(request)) = parse_datagram(&bytes, &Limits::default()) else {
            panic!("{text} is no request");
        };
        let (id, since) = (request.headers.cseq().unwrap().number.into(), self.now);
        let is_within = request.headers.to_tag().unwrap().is_some();
        self.passed = request;
        loop {
            let (now, source) = (self.now, from.parse().unwrap());
            let wall_s = now.since(Instant(0)).as_secs();
            let arrived = Arrived {
                now,
                wall_s,
                since,
                source,
                is_secure: self.is_secure,
                id,
                is_for_a_dialog: false,
            };
            let judged = match is_within {
                true => self.stage.judge_within(&mut self.passed, &arrived, &mut self.stats),
                false => self.stage.judge(&mut self.passed, &arrived, &mut self.stats).map(drop),
            };
            match judged {
                Ok(()) => return PASSES,
                Err(Stop::Waits(question, until)) => self.answer(question, until),
                Err(Stop::Refused(refusal)) => {
                    let lines =
                        refusal.headers.iter().map(|(_, value)| value).chain([&refusal.reason]);
                    self.refusal = lines.map(|it| String::from_utf8_lossy(it).into()).collect();
                    return refusal.status.code();
                }
            }
        }
    }

    fn answer(&mut self, question: Question, until: Instant) {
        match (question, &self.users) {
            (Question::WhoIs(asked), Some(users)) => {
                let mut name = asked.clone();
                if name.name == "77" {
                    name.name = "bob".into();
                }
                let numbers = ["+4930777", "+4930778"].iter().filter(|_| name.name == "bob");
                let numbers = numbers.map(|it| (*it).into()).collect();
                let mut hashes = Hashes::of(&name.name, &name.domain, RIGHT);
                hashes.md5.take_if(|_| name.name == "modern");
                let dial = if name.name == "bob" { vec!["+44".into()] } else { Vec::new() };
                let (is_known, Name { name, domain }) = (users.contains(&&*name.name), name);
                let is_locked = name == "locked";
                let number = self.late_record_at.map(|_| "+4930777".into());
                let user = User {
                    number,
                    name,
                    domain,
                    hashes,
                    dial,
                    numbers,
                    is_locked,
                    ..User::default()
                };
                self.stage.is(self.now, &asked, is_known.then(|| user.into()));
            }
            (Question::WhereIs(name), Some(_)) => match self.late_record_at {
                Some(at) if until < at => self.now = until,
                Some(at) => {
                    self.now = at;
                    self.stage.is_at(at, &name, &[DESK.parse().unwrap()]);
                }
                None => self.stage.is_at(self.now, &name, &[]),
            },
            (_, None) => self.now = until,
        }
    }

    /// The request with the answer to its first challenge.
    fn signed(&mut self, from: &str, text: &str, user: &str, password: &str) -> String {
        let expected = if text.starts_with("REGISTER") { 401 } else { 407 };
        assert_eq!(self.send(from, text), expected, "{text}");
        sign(text, &self.refusal[0], (user, password), 1)
    }

    fn send_as(&mut self, from: &str, text: &str, user: &str, password: &str) -> u16 {
        let text = self.signed(from, text, user, password);
        self.send(from, &text)
    }

    fn register(&mut self, from: &str, user: &str, password: &str) -> u16 {
        let text = self.request("REGISTER sip:d.test", user);
        self.send_as(from, &text, user, password)
    }

    fn identity(&self) -> Identity {
        Identity::of(&self.passed.headers).unwrap()
    }

    fn shows(&self, text: &str) -> bool {
        String::from_utf8_lossy(&self.passed.print()).contains(text)
    }
}

fn sign(text: &str, challenge: &str, (user, password): (&str, &str), nc: u32) -> String {
    let words: Vec<&str> = text.split(' ').collect();
    let credentials = answer(challenge, user, password, words[0], words[1], nc).unwrap();
    format!("{text}Authorization: {credentials}\n")
}

#[test]
fn a_table_forgets_what_is_beyond_twice_its_size() {
    let mut table = crate::recent::Recent::new(10);
    (0..1_000).for_each(|key| table.put(key, ()));
    assert!((0..1_000).filter(|key| table.get(*key).is_some()).eq(980..1_000));
}

#[test]
fn only_peers_are_told_an_asserted_identity() {
    let message = "SIP/2.0 200 OK\r\nP-Asserted-Identity: <tel:1>\r\nPrivacy: id\r\n\
                   remote-party-id: <tel:1>\r\n\r\nP-Asserted-Identity: text\r\n";
    let shown =
        |to: &str| config().peers.shown_to(to.parse::<SocketAddr>().unwrap(), message.into());
    assert_eq!(shown("[::ffff:198.51.100.7]:1"), message);
    assert_eq!(shown(DESK), "SIP/2.0 200 OK\r\nPrivacy: id\r\n\r\nP-Asserted-Identity: text\r\n");
}

#[test]
fn on_a_connection_a_peer_is_known_by_the_port_in_its_via_and_a_browser_is_none() {
    use vocab::Transport::{Tcp, Tls, Udp, Wss};

    let mut peers = config().peers;
    let mut all = peers.to_vec();
    all[0].networks = vec!["192.0.2.9:5061".parse().unwrap()];
    peers = Peers::from_iter(all);
    for (transport, from, via, expected) in [
        (Tls, "192.0.2.9:40001", "192.0.2.9", Some("sbc")),
        (Tcp, "192.0.2.9:40001", "sbc.test:5061", Some("sbc")),
        (Tls, "192.0.2.9:40001", "192.0.2.9:5071", None),
        (Tls, "192.0.2.9:40001", "10.0.0.5:5061", None),
        (Tls, "192.0.2.8:40001", "192.0.2.9:5061", None),
        (Udp, "192.0.2.9:40001", "192.0.2.9:5061", None),
        (Tcp, "198.51.100.7:40001", "10.0.0.5", Some("trunk")),
        (Wss, "198.51.100.7:40001", "198.51.100.7", None),
    ] {
        let mut headers = sip_message::Headers::default();
        headers.push(sip_message::HeaderName::Via, format!("SIP/2.0/{transport} {via}"));
        let sender = vocab::Peer { transport, addr: from.parse().unwrap(), flow: None };
        let found = peers.at(peers.recognise(sender, Some(&headers)).addr);
        assert_eq!(found.as_ref().map(|peer| peer.name.as_str()), expected, "{sender} with {via}");
    }
}

#[test]
fn the_host_of_a_listener_is_ours_in_the_uri_and_any_host_in_the_first_route() {
    let (edge, own_hosts) = (Some("sip.test".into()), vec!["tls.test".into()]);
    let mut office = Office::new(Config { edge, own_hosts, ..config() });
    for (host, status) in [("other.test", 403), ("tls.test:5061", PASSES)] {
        let text = office.request(&format!("INVITE sip:bob@{host};user=ip"), "alice")
            + "Route: <sip:edge1.test:5061;transport=tls;lr>\n";
        assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), status);
    }
    assert!(office.shows("INVITE sip:bob@d.test;user=ip "));
}

//! One engine between a phone and two carriers, without sockets. No service and no server answers.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use call::{NoticeKind, Whom};
use engine::{Engine, Input, Output};
use interface::call_back::{self, EmergencyCall};
use joined_cores::Site;
use node_config::cores;
use node_config::offices::Catalog;
use node_stores::users::Directory;
use serde_json::Value;
use sip_message::{HeaderName, Limits, Message, Method, Request, Response, Uri, parse_datagram};
use vocab::{EngineId, Instant};

use super::drawn::{Drawn, PASSWORD};

const ENGINE: EngineId = EngineId(1);
const PHONE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(198, 51, 100, 7)), 5060);
const FIRST: Ipv4Addr = Ipv4Addr::new(127, 0, 8, 1);
/// A caller in need waits no longer.
const PATIENCE: Duration = Duration::from_secs(15);

/// What was seen of one call.
#[derive(Debug, Default)]
pub(super) struct Call {
    pub(super) id: String,
    pub(super) is_connected: bool,
    /// The trunk that has answered, and the number that it got.
    pub(super) reached: Option<(String, String)>,
    /// The user parts of From and P-Asserted-Identity at that trunk.
    pub(super) shown: Vec<String>,
    pub(super) has_met_application: bool,
    pub(super) log: String,
    pub(super) notice: Option<Value>,
    answer: Option<Bytes>,
}

/// Who has got an INVITE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Rung {
    /// The phone, which is always busy.
    Phone,
    /// A carrier, with the number that it was given.
    Carrier { number: String, has_answered: bool },
}

pub(super) struct Stage<'a> {
    site: Site,
    directory: Directory,
    drawn: &'a Drawn,
    requests: u32,
    call: Call,
    ended: Vec<String>,
    /// What the last emergency call has reported for its call-back.
    pub(super) reported: Option<EmergencyCall>,
    /// Each new INVITE behind its Call-ID, since the last call began.
    rung: Vec<(String, Rung)>,
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into()
}

fn user_of(uri: &Uri) -> String {
    text(&uri.decoded_user().unwrap_or_default())
}

impl<'a> Stage<'a> {
    pub(super) fn new(catalog: &Catalog, drawn: &'a Drawn) -> Self {
        let config = catalog.file();
        let replica = replica::Replica::new(Instant(0), cores::site(config).lone_tier(1).replica);
        let mut site = Site::new(Instant(0), replica);
        site.add_engine(ENGINE, Engine::new(catalog.engine(ENGINE, 1, &Default::default())));
        site.to_engine(ENGINE, Input::Clock(vocab::WallTime(1_800_000_000_000)));
        let directory = Directory::with_snapshot_in(config, None).unwrap();
        let mut stage = Self {
            site,
            directory,
            drawn,
            requests: 0,
            call: Call::default(),
            ended: Vec::new(),
            reported: None,
            rung: Vec::new(),
        };
        stage.run(Duration::from_secs(1));
        if drawn.registers {
            let answer = stage.ask("REGISTER", "al").answer.unwrap();
            assert!(answer.starts_with(b"SIP/2.0 200") || drawn.is_locked(), "{answer:?}\n{drawn}");
        }
        stage
    }

    pub(super) fn dial(&mut self, number: &str) -> Call {
        self.rung.clear();
        self.ask("INVITE", number)
    }

    /// Who was rung for the last call, in order.
    pub(super) fn rung(&self) -> Vec<Rung> {
        self.rung.iter().map(|(_, rung)| rung.clone()).collect()
    }

    /// Lets a carrier call a number of the office, and returns who is rung.
    pub(super) fn call_in(&mut self, number: &str) -> Vec<Rung> {
        self.rung.clear();
        self.requests += 1;
        let id = format!("in-{}", self.requests);
        self.call = Call { id: id.clone(), ..Call::default() };
        let carrier = SocketAddr::from(([127, 0, 8, 2], 5060));
        let uri = format!("sip:{number}@127.0.0.1");
        let compose = |method: &str, uri: &str, to: &str| {
            format!(
                "{method} {uri} SIP/2.0\r\n\
                 Via: SIP/2.0/UDP {carrier};branch=z9hG4bK{method}{id}\r\n\
                 From: <sip:+4930999999@far.test>;tag=1\r\nTo: {to}\r\nCall-ID: {id}\r\n\
                 CSeq: 1 {method}\r\nContact: <sip:{carrier}>\r\n\r\n"
            )
        };
        self.deliver(carrier, compose("INVITE", &uri, &format!("<{uri}>")).into());
        let answer = self.run(PATIENCE);
        self.call = Call::default();
        // A queue answers first, and then rings its agents.
        if let Some(Response { status, headers, .. }) = answer
            && status.is_success()
        {
            let target = headers.parsed_contacts().unwrap()[0].uri.to_string();
            let to = text(headers.get(&HeaderName::To).unwrap());
            self.deliver(carrier, compose("ACK", &target, &to).into());
            self.run(PATIENCE);
        }
        self.rung()
    }

    /// The Call-IDs of the calls that the engine has hung up, after more than a bound's minutes.
    pub(super) fn ended_within_minutes(&mut self) -> Vec<String> {
        self.run(Duration::from_secs(90));
        self.ended.clone()
    }

    /// Sends a request, and answers one challenge.
    fn ask(&mut self, method: &str, user: &str) -> Call {
        self.call = Call { id: format!("call-{}", self.requests), ..Call::default() };
        let uri = format!("sip:{user}@{}", self.drawn.domain);
        let mut headers = format!("To: <{uri}>\r\n");
        for cseq in 1..=2 {
            self.call.answer = None;
            self.send(method, &uri, cseq, &headers);
            let Some(answer) = self.run(PATIENCE) else { break };
            let line = |name| answer.headers.get(&name).map(|value| text(value));
            if answer.status.code() == 200 && method == "INVITE" {
                self.call.is_connected = true;
                let target = answer.headers.parsed_contacts().unwrap()[0].uri.to_string();
                self.send(
                    "ACK",
                    &target,
                    cseq,
                    &format!("To: {}\r\n", line(HeaderName::To).unwrap()),
                );
            }
            let challenge =
                line(HeaderName::ProxyAuthenticate).or(line(HeaderName::WwwAuthenticate));
            let Some(challenge) = challenge else { break };
            let proof = admission::answer(&challenge, "al", PASSWORD, method, &uri, 1).unwrap();
            let name = if method == "INVITE" { "Proxy-Authorization" } else { "Authorization" };
            headers += &format!("{name}: {proof}\r\n");
        }
        std::mem::take(&mut self.call)
    }

    fn send(&mut self, method: &str, uri: &str, cseq: u32, headers: &str) {
        self.requests += 1;
        let from = if self.drawn.is_anonymous && method != "REGISTER" {
            "anonymous@anonymous.invalid".to_owned()
        } else {
            format!("al@{}", self.drawn.domain)
        };
        let request = format!(
            "{method} {uri} SIP/2.0\r\nVia: SIP/2.0/UDP {PHONE};branch=z9hG4bK{}\r\n\
             From: <sip:{from}>;tag=1\r\nCall-ID: {}\r\nCSeq: {cseq} {method}\r\n\
             Contact: <sip:{PHONE}>\r\n{headers}\r\n",
            self.requests, self.call.id
        );
        self.deliver(PHONE, request.into());
    }

    fn deliver(&mut self, from: SocketAddr, bytes: Bytes) {
        self.site
            .to_engine(ENGINE, Input::Datagram { source: from.into(), bytes, offered_by: None });
    }

    /// Runs until the phone has a final answer, or until the time is over.
    fn run(&mut self, time: Duration) -> Option<Response> {
        let until = self.site.now + time;
        loop {
            match self.site.poll_output() {
                Some(joined_cores::Output::Engine(_, output))
                    if !matches!(output, Output::Command { .. }) =>
                {
                    self.hear(output)
                }
                Some(output) => self.site.carry(output),
                None if self.call.answer.is_none() && self.site.wake_before(until) => {}
                None => break,
            }
        }
        match parse_datagram(self.call.answer.as_ref()?, &Limits::default()).unwrap() {
            Message::Response(response) => Some(response),
            Message::Request(_) => None,
        }
    }

    fn hear(&mut self, output: Output) {
        match output {
            Output::Transmit { to, bytes, .. } => match parse_datagram(&bytes, &Limits::default())
                .unwrap()
            {
                Message::Request(request) => self.answer(to.addr, &request),
                Message::Response(Response { status, headers, .. }) => {
                    if status.code() >= 200 && text(headers.call_id().unwrap()) == self.call.id {
                        self.call.answer = Some(bytes);
                    }
                }
            },
            Output::WhoIs(name) => {
                self.site.to_engine(ENGINE, self.directory.who_is(name).unwrap())
            }
            Output::Ask(question) if self.directory.is_asked(&question) => {
                self.site.to_engine(ENGINE, self.directory.reply(&question).unwrap());
            }
            Output::Ask(question) => match &question.whom {
                Whom::Service { service, .. } if service == call_back::NAME => {
                    self.reported = serde_json::from_slice(&question.body).ok();
                }
                Whom::Service { service, .. } if service != "desk" => {}
                Whom::Service { .. } => {
                    self.call.notice = serde_json::from_slice(&question.body).ok()
                }
                Whom::Server { .. } => {
                    self.call.has_met_application |=
                        text(&question.body).contains("\"emergency\":true");
                }
            },
            Output::Notice(notice) if notice.kind == NoticeKind::Emergency => {
                self.call.log = notice.text
            }
            _ => {}
        }
    }

    /// Answers a request as the phone or the carrier at `here`.
    fn answer(&mut self, here: SocketAddr, request: &Request) {
        let is_first = here.ip() == FIRST;
        let mut status = if is_first { self.drawn.first_answers } else { Some(200) };
        let headers = &request.headers;
        if request.method == Method::Invite && headers.to_tag().unwrap().is_none() {
            let number = user_of(&request.uri);
            let mut rung = Rung::Carrier { number, has_answered: status == Some(200) };
            if here == PHONE {
                rung = Rung::Phone;
                status = Some(486);
            }
            let entry = (text(headers.call_id().unwrap()), rung);
            if !self.rung.contains(&entry) {
                self.rung.push(entry);
            }
        }
        let Some(status) = status else { return };
        match request.method {
            Method::Ack => return,
            Method::Bye => self.ended.push(text(headers.call_id().unwrap())),
            Method::Invite if status == 200 => {
                let trunk = if is_first { "first" } else { "second" };
                self.call.reached = Some((trunk.into(), user_of(&request.uri)));
                let names = [HeaderName::From, HeaderName::PAssertedIdentity].into_iter();
                let addresses = names.flat_map(|name| headers.addresses(name).unwrap_or_default());
                self.call.shown = addresses.map(|address| user_of(&address.uri)).collect();
            }
            _ => {}
        }
        let mut response =
            Response::to_request(request, sip_message::StatusCode::new(status).unwrap());
        if headers.to_tag().unwrap().is_none() {
            let to = text(headers.get(&HeaderName::To).unwrap());
            response.headers.set(HeaderName::To, format!("{to};tag=2"));
        }
        response.headers.push(HeaderName::Contact, format!("<sip:{here}>"));
        self.deliver(here, response.print());
    }
}

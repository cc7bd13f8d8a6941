//! A phone behind NAT that registers and has many calls at once, or the carrier.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use sip_message::{
    Bytes, HeaderName, Headers, Message, Method, Request, Response, StatusCode, Uri,
};
use user_agent::{Dialog, Received, UserAgent};

use super::leg::{CALL_NUMBER, Leg, log_in, respond};
use super::sound::Sound;
use super::wire::{EDGE, Wire};
use crate::harness::stage::Stage;
use crate::network::{self, sip_at};
use crate::phone::DOMAIN;

pub(super) const CARRIER: SocketAddr = sip_at(Kind::Carrier.host());
/// A deployment with a listener grants 25 s.
const REGISTER_EVERY: Duration = Duration::from_secs(20);
const REGISTER_AGAIN_AFTER: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Udp,
    UdpSrtp,
    Tls,
    TlsSrtp,
    Carrier,
}

impl Kind {
    pub(super) const PHONES: [Self; 4] = [Self::Udp, Self::Tls, Self::UdpSrtp, Self::TlsSrtp];

    pub(super) fn user(self) -> &'static str {
        match self {
            Self::Udp => "udp",
            Self::UdpSrtp => "udp-srtp",
            Self::Tls => "tls",
            Self::TlsSrtp => "tls-srtp",
            Self::Carrier => "carrier",
        }
    }

    pub(super) fn number(self) -> String {
        format!("+49305550{}", self.host())
    }

    const fn host(self) -> u8 {
        30 + self as u8
    }

    pub(super) fn has_tls(self) -> bool {
        matches!(self, Self::Tls | Self::TlsSrtp)
    }

    pub(super) fn has_srtp(self) -> bool {
        matches!(self, Self::UdpSrtp | Self::TlsSrtp)
    }
}

pub(super) struct Station {
    pub(super) kind: Kind,
    pub(super) agent: UserAgent,
    pub(super) legs: Vec<Leg>,
    /// The phone has registered, or the trunk has registered at this carrier.
    pub(super) is_ready: bool,
    wire: Wire,
    registration: Dialog,
    /// `None` while a REGISTER waits for its response.
    registers_at: Option<Duration>,
    /// The Contact of the trunk, to which the carrier sends its calls.
    binding: Option<Uri>,
    /// The branches of the requests that have had a provisional response.
    proceeding: BTreeSet<Bytes>,
    /// All SIP of this station, for whoever looks into a failed run.
    trace: File,
}

impl Station {
    pub(super) fn new(kind: Kind, stage: &Stage, ca: &Path) -> Self {
        let ip = network::server(kind.host());
        let claimed = match kind {
            Kind::Carrier => CARRIER,
            _ => ([192, 168, 1, kind.host()], 5060).into(),
        };
        let mut agent = UserAgent::new(kind.user(), claimed, EDGE);
        agent.transport = if kind.has_tls() { "tls" } else { "udp" };
        let own = format!("sip:{}@{DOMAIN}", kind.user());
        let mut registration = Dialog::outgoing(&mut agent, &own, &own);
        registration.target = Uri::sip(None, DOMAIN, None);
        let trace = stage.path(&format!("{}.sip", kind.user()));
        Self {
            kind,
            agent,
            legs: Vec::new(),
            is_ready: false,
            wire: if kind.has_tls() { Wire::tls(ip, ca) } else { Wire::udp(sip_at(kind.host())) },
            registration,
            registers_at: (kind != Kind::Carrier).then_some(Duration::ZERO),
            binding: None,
            proceeding: BTreeSet::new(),
            trace: File::create(trace).expect("the test's folder is writable"),
        }
    }

    fn sound(&self, number: u32) -> Sound {
        let voice = 2 * number + u32::from(self.kind == Kind::Carrier);
        let ip = sip_at(self.kind.host()).ip();
        Sound::new(ip, self.agent.local.ip(), voice, self.kind.has_srtp())
    }

    pub(super) fn dial(&mut self, now: Duration, number: u32, dialled: &str) {
        let from = match self.kind {
            Kind::Carrier => format!("sip:{}@carrier.test", self.kind.number()),
            phone => format!("sip:{}@{DOMAIN}", phone.user()),
        };
        let mut dialog =
            Dialog::outgoing(&mut self.agent, &from, &format!("sip:{dialled}@{DOMAIN}"));
        if let Some(binding) = &self.binding {
            dialog.target = binding.clone();
        }
        let sound = self.sound(number);
        self.legs.push(Leg::dial(&mut self.agent, now, number, dialog, sound));
    }

    /// The latest leg of a call. A callee has several if it was rung twice.
    pub(super) fn leg(&mut self, number: u32) -> Option<&mut Leg> {
        self.legs.iter_mut().rfind(|leg| leg.number == number)
    }

    pub(super) fn hang_up(&mut self, now: Duration, number: u32) {
        for leg in self.legs.iter_mut().filter(|leg| leg.number == number) {
            leg.hang_up(&mut self.agent, now);
        }
    }

    /// Takes the messages that have come, and sends those that are due.
    pub(super) fn turn(&mut self, now: Duration) {
        while let Some(message) = self.wire.receive() {
            self.note(now, "gets", &message);
            match self.agent.receive(now, &message) {
                Received::Request(request) => self.on_request(now, &request),
                Received::Response { response, is_awaited: true } if response.status.is_final() => {
                    self.on_final_response(now, &response);
                }
                Received::Response { response, .. } => {
                    self.proceeding.insert(branch_of(&response.headers));
                }
                Received::Again { .. } | Received::Unreadable(_) => {}
            }
        }
        if self.wire.reconnect() {
            self.on_connected(now);
        }
        for message in self.agent.wake(now) {
            if is_of(message.headers(), &self.registration) {
                self.wire.disconnect();
                self.registers_at = Some(now);
            } else if let Some(leg) = leg_of(&mut self.legs, message.headers()) {
                leg.on_timeout(&mut self.agent, now, &message);
            }
        }
        if self.registers_at.is_some_and(|at| now >= at) {
            self.register(now, None);
        }
        for leg in &mut self.legs {
            leg.wake(&mut self.agent, now);
        }
        for (to, message) in self.agent.take_outputs() {
            self.note(now, "sends", &message);
            self.wire.send(to, &message);
        }
    }

    fn note(&mut self, now: Duration, verb: &str, message: &[u8]) {
        let head = format!("#### {:.2} s {verb}\n", now.as_secs_f32());
        self.trace.write_all(&[head.as_bytes(), message].concat()).expect("the disk has room");
    }

    /// Registers the new flow, and repeats what the old one has left without a response.
    fn on_connected(&mut self, now: Duration) {
        self.agent.give_up(|message| is_of(message.headers(), &self.registration));
        self.registers_at = Some(now);
        let is_unheard = |it: &&Message| !self.proceeding.contains(&branch_of(it.headers()));
        let waiting: Vec<_> = self.agent.waiting().filter(is_unheard).map(Message::print).collect();
        for message in waiting {
            self.note(now, "sends on a new connection", &message);
            self.wire.send(EDGE, &message);
        }
    }

    fn register(&mut self, now: Duration, challenge: Option<&Response>) {
        let mut request = self.registration.request(&mut self.agent, Method::Register);
        if let Some(challenge) = challenge {
            log_in(&mut request, challenge, self.kind.user());
        }
        self.agent.ask(now, &request);
        self.registers_at = None;
    }

    fn on_final_response(&mut self, now: Duration, response: &Response) {
        if let Some(leg) = leg_of(&mut self.legs, &response.headers) {
            leg.on_final_response(&mut self.agent, now, response);
        } else if is_of(&response.headers, &self.registration) {
            match response.status.code() {
                200 => {
                    self.is_ready = true;
                    self.registers_at = Some(now + REGISTER_EVERY);
                }
                401 => self.register(now, Some(response)),
                _ => self.registers_at = Some(now + REGISTER_AGAIN_AFTER),
            }
        }
    }

    fn on_request(&mut self, now: Duration, request: &Request) {
        if let Some(leg) = leg_of(&mut self.legs, &request.headers) {
            return leg.on_request(&mut self.agent, now, request);
        }
        let is_in_dialog = request.headers.to_tag().is_ok_and(|tag| tag.is_some());
        let offers_srtp = String::from_utf8_lossy(&request.body).contains("RTP/SAVP");
        let status = match request.method {
            Method::Ack => return,
            Method::Register => return self.on_register(now, request),
            Method::Cancel => StatusCode::CALL_DOES_NOT_EXIST,
            _ if is_in_dialog => StatusCode::CALL_DOES_NOT_EXIST,
            Method::Invite if offers_srtp != self.kind.has_srtp() => {
                StatusCode::NOT_ACCEPTABLE_HERE
            }
            Method::Invite => return self.on_call(now, request),
            _ => StatusCode::OK,
        };
        respond(&mut self.agent, now, request, status);
    }

    fn on_call(&mut self, now: Duration, invite: &Request) {
        let header = invite.headers.get(&HeaderName::parse(CALL_NUMBER));
        let number = header.and_then(|value| str::from_utf8(value).ok()?.parse().ok());
        let number = number.expect("Rehome passes a header on that it does not know");
        let sound = self.sound(number);
        self.legs.push(Leg::ring(&mut self.agent, now, number, invite, sound));
    }

    fn on_register(&mut self, now: Duration, register: &Request) {
        let mut response = self.agent.answer(register, StatusCode::OK);
        if let Ok(Some(contact)) = register.headers.contact() {
            response.headers.push(HeaderName::Contact, format!("<{}>;expires=120", contact.uri));
            self.binding = Some(contact.uri);
            self.is_ready = true;
        }
        self.agent.respond(now, register, &response);
    }
}

fn is_of(headers: &Headers, dialog: &Dialog) -> bool {
    headers.call_id().is_ok_and(|call_id| *call_id == dialog.call_id)
}

fn leg_of<'a>(legs: &'a mut [Leg], headers: &Headers) -> Option<&'a mut Leg> {
    legs.iter_mut().find(|leg| is_of(headers, &leg.dialog))
}

fn branch_of(headers: &Headers) -> Bytes {
    headers.top_branch().ok().flatten().unwrap_or_default()
}

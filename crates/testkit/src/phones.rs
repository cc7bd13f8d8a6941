//! The phones of a scenario. One appears wherever a request is sent, and is named by the user of
//! the Request-URI. It rings until the scenario answers, and accepts every request in its dialog.

mod subscribing;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use interface::Body;
use sip_message::{
    Bytes, HeaderName, Limits, Message as Sip, Method, Request, Response, StatusCode,
    parse_datagram,
};
use user_agent::{Dialog, Received, UserAgent};
use vocab::CallKey;

use crate::relay::seat_in;

/// Where phones reach whichever site serves.
pub(crate) const EDGE: SocketAddr =
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(198, 51, 100, 1)), 5060);
/// The domain of users that a scenario names without one.
pub(crate) const DOMAIN: &str = "example.com";
/// The address of every host name. The phone that is called there gets an address of its own.
pub(crate) const NAMED: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 254));

/// A SIP message that a phone received.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Message {
    /// When it arrived, since the scenario began.
    pub at: Duration,
    /// The method of the request, or of the request that is answered.
    pub method: String,
    /// The status of a response.
    pub status: Option<u16>,
    /// The whole message.
    pub text: String,
}

impl Message {
    /// The first header of this name, in any case.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let lines = self.text.lines().skip(1).take_while(|line| !line.is_empty());
        let mut headers = lines.filter_map(|line| line.split_once(':'));
        headers.find(|(its, _)| its.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    /// What follows the headers.
    #[must_use]
    pub fn body(&self) -> &str {
        self.text.split_once("\r\n\r\n").map_or("", |(_, body)| body)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Calling,
    Ringing,
    Up,
    Over,
}

/// One call of a phone, or one request outside a call.
pub(crate) struct Line {
    pub(crate) phone: String,
    pub(crate) standing: Standing,
    pub(crate) is_caller: bool,
    pub(crate) was_up: bool,
    /// The final status of its latest request.
    pub(crate) status: Option<u16>,
    /// The record that Rehome keeps it in.
    pub(crate) record: Option<CallKey>,
    pub(crate) received: Vec<Message>,
    pub(crate) agent: UserAgent,
    dialog: Dialog,
    first: Request,
    /// The latest session description of the other end.
    session: String,
    /// That description names a seat which no relay has any more.
    pub(crate) is_cut_off: bool,
    pub(crate) subscription: subscribing::Subscription,
}

impl Line {
    fn new(phone: String, agent: UserAgent, dialog: Dialog, first: Request, at: Standing) -> Self {
        Self {
            phone,
            standing: if first.method == Method::Invite { at } else { Standing::Over },
            is_caller: at == Standing::Calling,
            was_up: false,
            status: None,
            record: None,
            received: Vec::new(),
            agent,
            dialog,
            first,
            session: String::new(),
            is_cut_off: false,
            subscription: subscribing::Subscription::default(),
        }
    }

    pub(crate) fn is_call(&self) -> bool {
        self.first.method == Method::Invite
    }

    /// Its seat at the relay, if it sends its sound there.
    pub(crate) fn seat(&self) -> Option<usize> {
        seat_in(&self.session)
    }

    /// Whether its sound would go to the other line.
    pub(crate) fn sends_to(&self, other: &Self) -> bool {
        self.standing == Standing::Up
            && !self.is_cut_off
            && self.session.contains(&format!("m=audio {} ", other.agent.media_port))
            && !self.session.contains("a=inactive")
            && !self.session.contains("a=sendonly")
    }

    /// Gives the call that rings its final response.
    pub(crate) fn pick_up(&mut self, now: Duration, status: StatusCode) {
        self.was_up = status.is_success();
        self.standing = if self.was_up { Standing::Up } else { Standing::Over };
        self.respond(now, &self.first.clone(), status);
    }

    pub(crate) fn hang_up(&mut self, now: Duration) {
        match std::mem::replace(&mut self.standing, Standing::Over) {
            Standing::Calling => self.agent.cancel(now, &self.first),
            Standing::Ringing => self.pick_up(now, StatusCode::BUSY_HERE),
            Standing::Up => self.send(now, Method::Bye, &Body::default()),
            Standing::Over => {}
        }
    }

    pub(crate) fn send(&mut self, now: Duration, method: Method, body: &Body) {
        let request = filled(self.dialog.request(&mut self.agent, method), body);
        self.status = None;
        self.agent.ask(now, &request);
    }

    fn respond(&mut self, now: Duration, request: &Request, status: StatusCode) {
        let mut response = self.agent.answer(request, status);
        if !response.headers.contains(&HeaderName::RecordRoute) {
            for route in request.headers.values(&HeaderName::RecordRoute) {
                response.headers.push(HeaderName::RecordRoute, route);
            }
        }
        self.agent.respond(now, request, &response);
    }

    fn receive(&mut self, now: Duration, bytes: &Bytes) {
        let (method, status) = match self.agent.receive(now, bytes) {
            Received::Request(request) => {
                self.on_request(now, &request);
                (request.method, None)
            }
            Received::Response { response, .. } => {
                let Ok(cseq) = response.headers.cseq() else { return };
                self.on_response(now, &cseq.method, &response);
                (cseq.method, Some(response.status.code()))
            }
            Received::Again { .. } | Received::Unreadable(_) => return,
        };
        let text = String::from_utf8_lossy(bytes).into_owned();
        let message = Message { at: now, method: method.to_string(), status, text };
        if message.body().starts_with("v=0") {
            self.session = message.body().to_owned();
        }
        self.received.push(message);
    }

    fn on_request(&mut self, now: Duration, request: &Request) {
        if self.is_subscription() {
            return self.on_event_request(now, request);
        }
        let is_first = !self.is_caller && self.received.is_empty();
        let status = match request.method {
            Method::Ack => return,
            Method::Invite if is_first => StatusCode::RINGING,
            Method::Cancel => StatusCode::OK,
            _ if self.standing == Standing::Over && !is_first => StatusCode::CALL_DOES_NOT_EXIST,
            _ => StatusCode::OK,
        };
        self.respond(now, request, status);
        if request.method == Method::Bye {
            self.standing = Standing::Over;
        } else if request.method == Method::Cancel && self.standing == Standing::Ringing {
            self.pick_up(now, StatusCode::REQUEST_TERMINATED);
        }
    }

    fn on_response(&mut self, now: Duration, method: &Method, response: &Response) {
        if !response.status.is_final() || *method == Method::Cancel {
            return;
        }
        self.status = Some(response.status.code());
        if self.is_subscription() {
            self.on_event_response(now, response);
        } else if *method == Method::Invite && response.status.is_success() {
            let ack = self.dialog.acknowledge(&mut self.agent, response);
            self.agent.ask(now, &ack);
            match self.standing {
                Standing::Calling => self.standing = Standing::Up,
                // The answer crossed its CANCEL (RFC 3261 §15).
                Standing::Over if !self.was_up => self.send(now, Method::Bye, &Body::default()),
                _ => {}
            }
            self.was_up = true;
        } else if self.standing == Standing::Calling {
            self.standing = Standing::Over;
        }
    }

    /// Each line has a tag of its own. A request without one is known by its branch.
    fn is_meant_by(&self, message: &Sip) -> bool {
        let headers = message.headers();
        let tag = if message.is_request() { headers.to_tag() } else { headers.from_tag() };
        match tag.ok().flatten() {
            Some(tag) => Some(&tag) == self.dialog.local.tag(),
            None => headers.top_branch().ok() == self.first.headers.top_branch().ok(),
        }
    }

    /// Whether a datagram of this line passes Rehome. After a proxy has left the path it does not.
    pub(crate) fn passes_edge(&self, to: SocketAddr, bytes: &Bytes) -> bool {
        if bytes.starts_with(b"SIP/") {
            return to == EDGE;
        }
        let is_at_edge = self.dialog.target.host().and_then(|host| host.ip()) == Some(EDGE.ip());
        self.dialog.remote.tag().is_none() || !self.dialog.routes.is_empty() || is_at_edge
    }
}

/// The lines of all phones, the oldest first.
#[derive(Default)]
pub(crate) struct Phones {
    pub(crate) lines: Vec<Line>,
}

impl Phones {
    /// Callers are numbered by themselves, so that a call has the same id in every run.
    fn agent(&self, is_caller: bool, at: Option<SocketAddr>) -> UserAgent {
        let number = self.lines.iter().filter(|line| line.is_caller == is_caller).count() + 1;
        let port = 10_000 + (number % 10_000) as u16 * 4 + u16::from(is_caller) * 2;
        let name = format!("{}{number}", if is_caller { "caller" } else { "callee" });
        let mut agent = UserAgent::new(&name, at.unwrap_or(([203, 0, 113, 1], port).into()), EDGE);
        agent.media_port = port;
        agent.allow = "INVITE, ACK, CANCEL, BYE, UPDATE, INFO, MESSAGE, NOTIFY, REFER";
        agent
    }

    /// Sends a request outside a dialog.
    pub(crate) fn begin(&mut self, now: Duration, from: &str, method: &str, to: &str, body: &Body) {
        let mut agent = self.agent(true, None);
        let mut dialog = Dialog::outgoing(&mut agent, &uri_of(from), &uri_of(to));
        let request = filled(dialog.request(&mut agent, Method::parse(method.as_bytes())), body);
        agent.ask(now, &request);
        self.lines.push(Line::new(name_of(from).into(), agent, dialog, request, Standing::Calling));
    }

    /// Gives a datagram to the line that it is for, which may be a new one.
    pub(crate) fn deliver(
        &mut self,
        now: Duration,
        to: SocketAddr,
        bytes: &Bytes,
    ) -> Option<&mut Line> {
        let message = parse_datagram(bytes, &Limits::default()).ok()?;
        let known = self.lines.iter().position(|line| line.is_meant_by(&message));
        let number = known.unwrap_or(self.lines.len());
        if known.is_none() {
            let Sip::Request(request) = message else { return None };
            if request.method == Method::Cancel || request.headers.to_tag().ok()?.is_some() {
                return None;
            }
            let at = Some(to).filter(|to| to.ip() != NAMED);
            let agent = self.agent(false, at);
            let dialog = Dialog::incoming(&request, &agent.tag());
            let phone = name_of(&String::from_utf8_lossy(request.uri.as_bytes())).to_owned();
            self.lines.push(Line::new(phone, agent, dialog, request, Standing::Ringing));
        }
        let line = &mut self.lines[number];
        line.receive(now, bytes);
        Some(line)
    }

    /// The lines of one phone, the oldest first.
    pub(crate) fn of<'a>(&'a self, phone: &'a str) -> impl DoubleEndedIterator<Item = &'a Line> {
        self.lines.iter().filter(move |line| line.phone == name_of(phone))
    }

    /// The newest line of a phone that stands in one of these ways.
    pub(crate) fn find(&self, phone: &str, standings: &[Standing]) -> Option<usize> {
        let fits = |line: &Line| line.phone == name_of(phone) && standings.contains(&line.standing);
        self.lines.iter().rposition(fits)
    }

    /// The newest subscription that lasts, of a phone as the watcher or as the notifier.
    pub(crate) fn subscription(&self, phone: &str, is_watcher: bool) -> Option<usize> {
        self.lines.iter().rposition(|line| {
            let lasts = !line.subscription.has_ended && line.dialog.remote.tag().is_some();
            let is_its = line.phone == name_of(phone) && line.is_caller == is_watcher;
            is_its && line.is_subscription() && lasts
        })
    }

    /// Where a phone stands, in words.
    pub(crate) fn describe(&self, phone: &str) -> String {
        let Some(line) = self.of(phone).next_back() else {
            return format!("{phone} has had no call");
        };
        if let Some(body) = line.notified().filter(|_| line.is_subscription()) {
            return format!("{phone} was last notified of {body:?}");
        }
        let partner = self.lines.iter().find(|other| line.sends_to(other) && other.sends_to(line));
        match (line.standing, partner, line.status) {
            (Standing::Calling, ..) => format!("{phone} waits for an answer"),
            (Standing::Ringing, ..) => format!("{phone} rings"),
            (Standing::Up, Some(partner), _) => format!("{phone} talks with {}", partner.phone),
            (Standing::Up, None, _) => format!("{phone} is in a call and talks with nobody"),
            (Standing::Over, _, Some(status)) if !line.was_up => format!("{phone} got {status}"),
            (Standing::Over, ..) => format!("the call of {phone} has ended"),
        }
    }
}

/// The headers of `body` take the place of those that the phone wrote.
fn filled(mut request: Request, body: &Body) -> Request {
    for (name, _) in &body.headers {
        request.headers.remove(&HeaderName::parse(name.as_bytes()));
    }
    for (name, value) in &body.headers {
        request.headers.push(HeaderName::parse(name.as_bytes()), value.clone());
    }
    if !body.text.is_empty() {
        request.body = body.text.clone().into();
    }
    request
}

/// A URI stays as it is, and a user gets what it lacks of one.
pub(crate) fn uri_of(user: &str) -> String {
    match (user.contains(':'), user.contains('@')) {
        (true, _) => user.to_owned(),
        (false, true) => format!("sip:{user}"),
        (false, false) => format!("sip:{user}@{DOMAIN}"),
    }
}

/// The user of a URI, or its host if it has none.
pub(crate) fn name_of(uri: &str) -> &str {
    let rest = uri.split_once(':').map_or(uri, |(_, rest)| rest);
    rest.split(['@', ';', ':']).next().unwrap_or(rest)
}

/// The method of a request, or the status and reason of a response.
pub(crate) fn headline(bytes: &[u8]) -> String {
    let line = bytes.split(|byte| *byte == b'\r').next().unwrap_or_default();
    let line = String::from_utf8_lossy(line);
    line.strip_prefix("SIP/2.0 ").or(line.split(' ').next()).unwrap_or_default().to_owned()
}

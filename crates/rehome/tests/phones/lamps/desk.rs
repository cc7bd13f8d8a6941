//! The test's own desk phone, for the packages that none of the real phones speaks. It answers
//! every NOTIFY, and rings for ever.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;

use sip_message::{HeaderName, Method};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::{let_pass, try_wait_for};
use crate::network::{self, EDGE};
use crate::office::password;
use crate::phone::{DOMAIN, Outcome};

const PATIENCE: Duration = Duration::from_secs(60);

/// The agent, and all that it has heard.
type Line = Mutex<(Agent, Vec<String>)>;

pub(crate) struct Desk {
    user: &'static str,
    pub(crate) domain: String,
    pub(crate) password: String,
    /// What its Contact names.
    pub(super) contact: SocketAddr,
    line: Arc<Line>,
}

/// One subscription, by its Call-ID.
pub(crate) struct Lamp(String, Arc<Line>);

/// What stands between two texts.
pub(super) fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    text.split(before).nth(1).and_then(|rest| rest.split(after).next()).unwrap_or_default()
}

impl Desk {
    pub(super) fn new(user: &'static str, host: u8) -> Self {
        Self::behind(EDGE, user, host)
    }

    pub(crate) fn behind(edge: SocketAddr, user: &'static str, host: u8) -> Self {
        let contact = SocketAddr::new(network::server(host), 5060);
        // Its tags and Call-IDs do not name the user, who may want to stay unknown.
        let agent = Agent::new(&format!("desk{host}"), contact, edge);
        let line = Arc::new(Mutex::new((agent, Vec::new())));
        let weak = Arc::downgrade(&line);
        std::thread::spawn(move || listen(&weak));
        Self { user, domain: DOMAIN.into(), password: password(user), contact, line }
    }

    /// Sends a request, logs in if it is asked to, and returns the first response beyond 100.
    pub(crate) fn ask(&mut self, method: &str, to: &str, headers: &str, body: &str) -> String {
        let uri = format!("sip:{to}@{}", self.domain);
        let response = self.exchange(method, &uri, headers, body);
        let name = match &response[8..11] {
            "401" => "Authorization",
            "407" => "Proxy-Authorization",
            _ => return response,
        };
        let challenge = between(&response, "-Authenticate: ", "\r");
        let answer = admission::answer(challenge, self.user, &self.password, method, &uri, 1);
        let headers = format!("{headers}\r\n{name}: {}", answer.expect("it is a digest"));
        self.exchange(method, &uri, &headers, body)
    }

    fn exchange(&mut self, method: &str, uri: &str, headers: &str, body: &str) -> String {
        let Self { user, domain, contact, line, .. } = &*self;
        let from = format!("sip:{user}@{domain}");
        let mut dialog = Dialog::outgoing(&mut lock(line).0, &from, uri);
        let mut request = dialog.request(&mut lock(line).0, Method::parse(method.as_bytes()));
        request.body = body.to_owned().into();
        request.headers.remove(&HeaderName::ContentType);
        request.headers.set(HeaderName::From, format!("\"R&D <{user}>\" <{from}>;tag=1"));
        request.headers.set(HeaderName::Contact, format!("<sip:{user}@{contact}>"));
        for (name, value) in headers.lines().filter_map(|it| it.split_once(": ")) {
            request.headers.set(HeaderName::parse(name.as_bytes()), value.to_owned());
        }
        lock(line).0.ask(&request);
        let id = format!("Call-ID: {}\r\n", String::from_utf8_lossy(&dialog.call_id));
        let is_it = |it: &&String| it.starts_with("SIP/") && &it[8..11] > "100" && it.contains(&id);
        let response = try_wait_for(PATIENCE, || lock(line).1.iter().find(is_it).cloned());
        response.unwrap_or_else(|| panic!("no answer to {request:?}"))
    }

    /// The status and the reason that a SUBSCRIBE gets.
    pub(super) fn tries(&mut self, event: &str, to: &str) -> String {
        between(&self.ask("SUBSCRIBE", to, &format!("Event: {event}"), ""), "2.0 ", "\r").into()
    }

    pub(crate) fn watch(&mut self, event: &str, to: &str) -> Lamp {
        let response = self.ask("SUBSCRIBE", to, &format!("Event: {event}"), "");
        assert!(response.starts_with("SIP/2.0 200"), "{response}");
        Lamp(between(&response, "Call-ID: ", "\r").into(), self.line.clone())
    }

    pub(super) fn has_heard_nothing(&self) -> bool {
        lock(&self.line).1.is_empty()
    }
}

impl Lamp {
    /// Each NOTIFY once, in the order in which they were made.
    pub(super) fn all(&self) -> Vec<String> {
        let mut all = lock(&self.1).1.clone();
        all.retain(|it| it.starts_with("NOTIFY") && between(it, "Call-ID: ", "\r") == self.0);
        all.sort_by_key(|it| between(it, "CSeq: ", " ").parse::<u32>().ok());
        all.dedup();
        all
    }

    /// Waits until the newest NOTIFY has this text, and returns that.
    #[track_caller]
    pub(crate) fn shows(&self, text: &str) -> Outcome<String> {
        let place = std::panic::Location::caller();
        try_wait_for(PATIENCE, || self.all().pop().filter(|last| last.contains(text)))
            .ok_or_else(|| format!("{place}: no {text:?} in {:?}", self.all().pop()))
    }
}

fn lock(line: &Line) -> MutexGuard<'_, (Agent, Vec<String>)> {
    line.lock().expect("the agent has heard nothing wrong")
}

fn listen(line: &Weak<Line>) {
    while let Some(line) = line.upgrade() {
        let_pass(Duration::from_millis(10));
        let (agent, all) = &mut *lock(&line);
        agent.turn();
        while let Some(heard) = agent.take(|_| true) {
            if let Some(invite) = heard.request(&Method::Invite) {
                agent.respond(invite, 180);
            } else if let Some(notify) = heard.request(&Method::Notify) {
                agent.respond(notify, 200);
            }
            all.push(String::from_utf8_lossy(&heard.message.print()).into_owned());
        }
    }
}

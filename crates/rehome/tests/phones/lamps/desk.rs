//! The test's own desk phone, for the packages that none of the real phones speaks. It answers
//! every NOTIFY, and rings for ever.

use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use crate::harness::try_wait_for;
use crate::network::{self, EDGE};
use crate::office::password;
use crate::phone::{DOMAIN, Outcome};

const T1: Duration = Duration::from_millis(500);
const PATIENCE: Duration = Duration::from_secs(60);

pub(super) struct Desk {
    user: &'static str,
    socket: UdpSocket,
    at: SocketAddr,
    /// What its Contact names.
    pub(super) contact: SocketAddr,
    sent: u32,
    heard: Arc<Mutex<Vec<String>>>,
}

/// One subscription, by its Call-ID.
pub(super) struct Lamp(String, Arc<Mutex<Vec<String>>>);

/// What stands between two texts.
pub(super) fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    text.split(before).nth(1).and_then(|rest| rest.split(after).next()).unwrap_or_default()
}

impl Desk {
    pub(super) fn new(user: &'static str, host: u8) -> Self {
        let at = SocketAddr::new(network::server(host), 5060);
        let socket = UdpSocket::bind(at).expect("the address is free");
        socket.set_read_timeout(Some(T1)).expect("T1 is not zero");
        let heard = Arc::default();
        let (other, memory) = (socket.try_clone().expect("it is open"), Arc::downgrade(&heard));
        std::thread::spawn(move || listen(&other, &memory));
        Self { user, socket, at, contact: at, sent: 0, heard }
    }

    /// Sends a request, logs in if it is asked to, and returns the first response beyond 100.
    pub(super) fn ask(&mut self, method: &str, to: &str, headers: &str, body: &str) -> String {
        let uri = format!("sip:{to}@{DOMAIN}");
        let response = self.exchange(method, &uri, headers, body);
        let name = match &response[8..11] {
            "401" => "Authorization",
            "407" => "Proxy-Authorization",
            _ => return response,
        };
        let challenge = between(&response, "-Authenticate: ", "\r");
        let answer = admission::answer(challenge, self.user, &password(self.user), method, &uri, 1);
        let headers = format!("{headers}\r\n{name}: {}", answer.expect("it is a digest"));
        self.exchange(method, &uri, &headers, body)
    }

    fn exchange(&mut self, method: &str, uri: &str, headers: &str, body: &str) -> String {
        self.sent += 1;
        let Self { user, at, contact, sent, .. } = &*self;
        let id = format!("Call-ID: {sent}@{at}\r\n");
        let request = format!(
            "{method} {uri} SIP/2.0\r\nVia: SIP/2.0/UDP {at};branch=z9hG4bK{user}{sent}\r\n\
             From: \"R&D <{user}>\" <sip:{user}@{DOMAIN}>;tag=1\r\nTo: <{uri}>\r\n{id}\
             CSeq: 1 {method}\r\nContact: <sip:{user}@{contact}>\r\n{headers}\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let is_it = |it: &&String| it.starts_with("SIP/") && &it[8..11] > "100" && it.contains(&id);
        let found = || self.heard.lock().expect("it does not panic").iter().find(is_it).cloned();
        let response = try_wait_for(PATIENCE, || {
            self.socket.send_to(request.as_bytes(), EDGE).expect("the edge is in this network");
            try_wait_for(T1, found)
        });
        response.unwrap_or_else(|| panic!("no answer to {request}"))
    }

    /// The status and the reason that a SUBSCRIBE gets.
    pub(super) fn tries(&mut self, event: &str, to: &str) -> String {
        between(&self.ask("SUBSCRIBE", to, &format!("Event: {event}"), ""), "2.0 ", "\r").into()
    }

    pub(super) fn watch(&mut self, event: &str, to: &str) -> Lamp {
        let response = self.ask("SUBSCRIBE", to, &format!("Event: {event}"), "");
        assert!(response.starts_with("SIP/2.0 200"), "{response}");
        Lamp(between(&response, "Call-ID: ", "\r").into(), self.heard.clone())
    }

    pub(super) fn has_heard_nothing(&self) -> bool {
        self.heard.lock().expect("it does not panic").is_empty()
    }
}

impl Lamp {
    /// Each NOTIFY once, in the order in which they were made.
    pub(super) fn all(&self) -> Vec<String> {
        let mut all = self.1.lock().expect("it does not panic").clone();
        all.retain(|it| it.starts_with("NOTIFY") && between(it, "Call-ID: ", "\r") == self.0);
        all.sort_by_key(|it| between(it, "CSeq: ", " ").parse::<u32>().ok());
        all.dedup();
        all
    }

    /// Waits until the newest NOTIFY has this text, and returns that.
    #[track_caller]
    pub(super) fn shows(&self, text: &str) -> Outcome<String> {
        let place = std::panic::Location::caller();
        try_wait_for(PATIENCE, || self.all().pop().filter(|last| last.contains(text)))
            .ok_or_else(|| format!("{place}: no {text:?} in {:?}", self.all().pop()))
    }
}

fn listen(socket: &UdpSocket, memory: &Weak<Mutex<Vec<String>>>) {
    let mut buffer = [0; 16_384];
    while let Some(memory) = memory.upgrade() {
        let Ok((length, from)) = socket.recv_from(&mut buffer) else { continue };
        let message = String::from_utf8_lossy(&buffer[..length]).into_owned();
        let (status, tag) = match message.split(' ').next() {
            Some("INVITE") => ("180 Ringing", ";tag=2"),
            Some("NOTIFY") => ("200 OK", ""),
            _ => ("", ""),
        };
        let lines = ["\r\nVia:", "\r\nFrom:", "\r\nCall-ID:", "\r\nCSeq:", "\r\nTo:"]
            .map(|name| format!("{name}{}", between(&message, name, "\r")));
        if !status.is_empty() {
            let response = format!("SIP/2.0 {status}{}{tag}\r\n\r\n", lines.concat());
            let _repeated_if_lost = socket.send_to(response.as_bytes(), from);
        }
        memory.lock().expect("it does not panic").push(message);
    }
}

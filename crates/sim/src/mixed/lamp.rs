//! A BLF key, which watches the calls of one user or slot (RFC 4235).

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{Bytes, HeaderName, Method, StatusCode};
use user_agent::{Dialog, Received};

use super::layout::DOMAIN;
use super::line::{Line, Manner};

pub(super) struct Lamp {
    pub(super) name: &'static str,
    pub(super) line: Line,
    /// The CSeq of the newest NOTIFY, and whether that has lit the lamp.
    newest: Option<(u32, bool)>,
}

impl Lamp {
    /// Lets the user `by` subscribe to `name`.
    pub(super) fn watch(now: Duration, name: &'static str, by: &str, address: SocketAddr) -> Self {
        let manner =
            Manner { interval_s: None, refreshes: false, rings_for: None, is_reliable: false };
        let mut line = Line::new(by, address, manner);
        line.agent.seed = format!("lamp{name}");
        let uri = |user: &str| format!("sip:{user}@{DOMAIN}");
        line.dialog = Some(Dialog::outgoing(&mut line.agent, &uri(by), &uri(name)));
        line.ask(now, Method::Subscribe, vec![(HeaderName::Event, "dialog".into())]);
        Self { name, line, newest: None }
    }

    /// `None` until the first NOTIFY.
    pub(super) fn is_lit(&self) -> Option<bool> {
        self.newest.map(|(_, is_lit)| is_lit)
    }

    pub(super) fn receive(&mut self, now: Duration, bytes: &Bytes) {
        if !bytes.starts_with(b"NOTIFY ") {
            return self.line.receive(now, bytes);
        }
        let agent = &mut self.line.agent;
        let Received::Request(notify) = agent.receive(now, bytes) else { return };
        let response = agent.answer(&notify, StatusCode::OK);
        agent.respond(now, &notify, &response);
        let state = String::from_utf8_lossy(&notify.body);
        let is_lit = state.contains("confirmed") || state.contains("early");
        if let Ok(cseq) = notify.headers.cseq() {
            self.newest = self.newest.max(Some((cseq.number, is_lit)));
        }
    }
}

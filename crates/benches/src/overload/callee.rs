//! A callee who rings and answers at once, and repeats the answer until it is acknowledged.
//!
//! It does not use the shared phone of `user-agent`, which parses and keeps every message: at that
//! cost the callee would be overloaded before the server is.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use super::text::{self, ALLOW, NO_BODY, T1, T2};

/// The lines that a response repeats, besides To.
const ECHOED: [&str; 5] = ["Via:", "Record-Route:", "From:", "Call-ID:", "CSeq:"];

pub(super) struct Callee {
    pub(super) at: SocketAddr,
    socket: UdpSocket,
    /// Answers that wait for their ACK, by Call-ID.
    answers: BTreeMap<String, String>,
    /// When each is repeated, and after what time.
    due: BinaryHeap<Reverse<(Instant, Duration, String)>>,
}

impl Callee {
    pub(super) fn new() -> Result<Self, String> {
        let (socket, at) = text::socket()?;
        Ok(Self { at, socket, answers: BTreeMap::new(), due: BinaryHeap::new() })
    }

    /// Answers what has come, and repeats what is due.
    pub(super) fn turn(&mut self, now: Instant, server: SocketAddr, buffer: &mut [u8]) {
        while let Some(request) = text::receive(&self.socket, buffer) {
            let call_id = text::value(request, "Call-ID:");
            if request.starts_with("INVITE ") {
                let ringing = self.response(request, "180 Ringing", NO_BODY);
                let answer = self.response(request, "200 OK", &text::with_body());
                text::send(&self.socket, &ringing, server);
                text::send(&self.socket, &answer, server);
                if self.answers.insert(call_id.to_owned(), answer).is_none() {
                    self.due.push(Reverse((now + T1, T1, call_id.to_owned())));
                }
                continue;
            }
            self.answers.remove(call_id);
            if !request.starts_with("ACK ") {
                text::send(&self.socket, &self.response(request, "200 OK", NO_BODY), server);
            }
        }
        while self.due.peek().is_some_and(|Reverse((at, ..))| *at <= now)
            && let Some(Reverse((_, after, call_id))) = self.due.pop()
        {
            if let Some(answer) = self.answers.get(&call_id) {
                text::send(&self.socket, answer, server);
                let after = (after * 2).min(T2);
                self.due.push(Reverse((now + after, after, call_id)));
            }
        }
    }

    fn response(&self, request: &str, status: &str, end: &str) -> String {
        let mut response = format!("SIP/2.0 {status}\r\n");
        for line in request.lines().take_while(|line| !line.is_empty()) {
            if line.starts_with("To:") {
                response.extend([line, if line.contains(";tag=") { "" } else { ";tag=b" }, "\r\n"]);
            } else if ECHOED.iter().any(|name| line.starts_with(name)) {
                response.extend([line, "\r\n"]);
            }
        }
        if request.starts_with("INVITE ") {
            response += &format!("Contact: <sip:callee@{}>\r\n{ALLOW}", self.at);
        }
        response + end
    }
}

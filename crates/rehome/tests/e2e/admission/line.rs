//! A socket that sends what a test writes, one request at a time, and waits for the answer.
//!
//! It does not use `user-agent`, because these tests write the credentials themselves, and
//! count every datagram.

use std::collections::BTreeSet;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use sip_message::{Bytes, HeaderName, Limits, Message, Method, Request, Response, parse_datagram};

pub(super) const PASSWORD: &str = "correct horse battery";
pub(super) const PATIENCE: Duration = Duration::from_secs(30);
const T1: Duration = Duration::from_millis(500);

pub(super) struct Line {
    pub(super) at: SocketAddr,
    /// Datagrams that came, and those that asked for an answer.
    pub(super) received: u64,
    pub(super) asked: u64,
    socket: UdpSocket,
    /// The last request, and its CSeq.
    last: String,
    cseq: u32,
    /// The branches of the requests that were taken.
    taken: BTreeSet<Option<Bytes>>,
}

pub(super) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

impl Line {
    pub(super) fn new(at: SocketAddr, edge: SocketAddr) -> Self {
        let socket = UdpSocket::bind(at).expect("the address is free");
        socket.connect(edge).expect("the edge is on loopback");
        socket.set_read_timeout(Some(T1)).expect("T1 is not zero");
        let (last, taken) = Default::default();
        Self { at, received: 0, asked: 0, socket, last, cseq: 0, taken }
    }

    pub(super) fn send(&self, bytes: &[u8]) {
        self.socket.send(bytes).expect("the edge listens");
    }

    fn send_last(&mut self) {
        self.asked += 1;
        self.send(self.last.as_bytes());
    }

    /// The next message, if one comes within T1.
    pub(super) fn receive(&mut self) -> Option<Message> {
        let mut buffer = [0; 4_096];
        let length = self.socket.recv(&mut buffer).ok()?;
        self.received += 1;
        parse_datagram(&Bytes::copy_from_slice(&buffer[..length]), &Limits::default()).ok()
    }

    /// Takes what has come and was not waited for.
    pub(super) fn drain(&mut self) {
        self.socket.set_nonblocking(true).expect("it is open");
        while self.receive().is_some() {}
        self.socket.set_nonblocking(false).expect("it is open");
    }

    /// `line` is the method and the URI.
    fn compose(&self, line: &str, branch: &str, headers: &str) -> String {
        let (Self { at, cseq, .. }, method) = (self, line.split(' ').next().unwrap_or_default());
        format!(
            "{line} SIP/2.0\r\nVia: SIP/2.0/UDP {at};branch=z9hG4bK{branch}{cseq}\r\n{headers}\
             CSeq: {cseq} {method}\r\nContact: <sip:{at}>\r\nUser-Agent: test\r\n\r\n"
        )
    }

    pub(super) fn begin(&mut self, line: &str, user: &str, more: &str) {
        self.cseq += 1;
        let (Self { at, cseq, .. }, from) = (&self, format!("sip:{user}@d.test"));
        let to = line.strip_prefix("INVITE ").unwrap_or(&from);
        let headers =
            format!("From: <{from}>;tag=1\r\nTo: <{to}>\r\nCall-ID: {cseq}@{at}\r\n{more}");
        self.last = self.compose(line, "", &headers);
        self.send_last();
    }

    pub(super) fn hang_up(&mut self, answer: &Response, more: &str) {
        self.cseq += 1;
        self.last = self.compose("BYE sip:d.test", "", &(dialog_of(answer) + more));
        self.send_last();
    }

    /// The next response to the last request with at least this status. It is acknowledged.
    pub(super) fn response(&mut self, least: u16) -> Response {
        let began = Instant::now();
        while began.elapsed() < PATIENCE {
            let Some(message) = self.receive() else {
                self.send_last();
                continue;
            };
            let Message::Response(response) = message else { continue };
            let cseq = response.headers.cseq().expect("it was parsed");
            if cseq.number != self.cseq || response.status.code() < least {
                continue;
            }
            if cseq.method == Method::Invite && response.status.is_final() {
                let line = format!("ACK {}", self.last.split(' ').nth(1).unwrap_or_default());
                let branch = if response.status.is_success() { "ack" } else { "" };
                self.send(self.compose(&line, branch, &dialog_of(&response)).as_bytes());
            }
            return response;
        }
        panic!("no answer to {}", self.last);
    }

    /// The next new request of this method.
    pub(super) fn request(&mut self, method: &str) -> Request {
        let began = Instant::now();
        while began.elapsed() < PATIENCE {
            if let Some(Message::Request(request)) = self.receive()
                && request.method.as_str() == method
                && self.taken.insert(request.headers.top_branch().ok().flatten())
            {
                return request;
            }
        }
        panic!("no {method} came to {}", self.at);
    }

    pub(super) fn ask(&mut self, line: &str, user: &str, more: &str) -> u16 {
        self.begin(line, user, more);
        self.response(200).status.code()
    }

    /// Has a request challenged, and returns the header line that answers the challenge.
    pub(super) fn credentials(&mut self, line: &str, user: &str, password: &str) -> String {
        self.begin(line, user, "");
        let response = self.response(200);
        let (asks, answers) = match response.status.code() {
            401 => (HeaderName::WwwAuthenticate, HeaderName::Authorization),
            407 => (HeaderName::ProxyAuthenticate, HeaderName::ProxyAuthorization),
            other => panic!("{line} got {other} and no challenge"),
        };
        let challenge = text(response.headers.get(&asks).expect("it is a challenge"));
        let (method, uri) = line.split_once(' ').expect("it has both");
        let answer = ::admission::answer(&challenge, user, password, method, uri, 1);
        format!("{answers}: {}\r\n", answer.expect("it is a digest"))
    }

    pub(super) fn log_in(&mut self, line: &str, user: &str, password: &str) -> u16 {
        let credentials = self.credentials(line, user, password);
        self.ask(line, user, &credentials)
    }
}

fn dialog_of(response: &Response) -> String {
    let line = |name| format!("{name}: {}\r\n", text(response.headers.get(&name).expect("parsed")));
    [HeaderName::From, HeaderName::To, HeaderName::CallId].map(line).concat()
}

//! A phone on a socket of its own, whose messages the test writes as text.
//!
//! It is not the shared agent, because its tests send malformed lines and look at every datagram,
//! also at bare keep-alives and repeated pings, which that agent refuses or hides.

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use sip_message::{Bytes, Limits, Message, Response, StatusCode, parse_datagram};

use super::{DOMAIN, PASSWORD, SOON};
use crate::harness::stage::Stage;
use crate::harness::{try_wait_for, wait_for};

pub(crate) struct Phone {
    socket: UdpSocket,
    pub(crate) at: SocketAddr,
    user: &'static str,
    cseq: u32,
}

impl Phone {
    /// Like a NAT, it lets in nothing but what comes from `edge`.
    pub(crate) fn new(stage: &Stage, user: &'static str, edge: SocketAddr) -> Self {
        let at = stage.address();
        let socket = UdpSocket::bind(at).expect("the port is free");
        socket.connect(edge).and_then(|()| socket.set_nonblocking(true)).expect("it is a socket");
        Self { socket, at, user, cseq: 0 }
    }

    /// Registers these contacts, which more header lines may follow; returns the answer.
    pub(crate) fn register(&mut self, contacts: &str) -> String {
        let lines = format!("Contact: {contacts}\r\n");
        let answer = self.ask("REGISTER", self.user, &lines);
        let challenge = answer.lines().find_map(|line| line.strip_prefix("WWW-Authenticate: "));
        let Some(challenge) = challenge else { return answer };
        let uri = format!("sip:{DOMAIN}");
        let proof = admission::answer(challenge, self.user, PASSWORD, "REGISTER", &uri, self.cseq);
        let proof = proof.expect("it is a digest challenge");
        self.ask("REGISTER", self.user, &format!("{lines}Authorization: {proof}\r\n"))
    }

    /// The same, where it has to succeed; returns the contacts that the user has then.
    pub(crate) fn registers(&mut self, contacts: &str) -> Vec<String> {
        let answer = self.register(contacts);
        assert!(answer.starts_with("SIP/2.0 200"), "{answer}");
        contacts_in(&answer)
    }

    /// Where a request for `user` is redirected to.
    pub(crate) fn finds(&mut self, user: &str) -> Vec<String> {
        contacts_in(&self.ask("OPTIONS", user, ""))
    }

    /// Sends a request once, and returns it.
    pub(crate) fn send(&mut self, method: &str, to: &str, more: &str) -> String {
        self.cseq += 1;
        let Self { at, user, cseq, socket } = self;
        let (id, whom) =
            if method == "REGISTER" { (0, "".into()) } else { (*cseq, format!("{to}@")) };
        let request = format!(
            "{method} sip:{whom}{DOMAIN} SIP/2.0\r\n\
             Via: SIP/2.0/UDP {at};rport;branch=z9hG4bK-{cseq}\r\nMax-Forwards: 70\r\n\
             From: <sip:{user}@{DOMAIN}>;tag={cseq}\r\nTo: <sip:{to}@{DOMAIN}>\r\n\
             Call-ID: {id}-{at}\r\nCSeq: {cseq} {method}\r\nUser-Agent: Desk 1.0\r\n\
             {more}Content-Length: 0\r\n\r\n"
        );
        let _lost = socket.send(request.as_bytes());
        request
    }

    /// The final answer to a request, which is repeated meanwhile.
    pub(crate) fn ask(&mut self, method: &str, to: &str, more: &str) -> String {
        let request = self.send(method, to, more);
        let cseq = format!("CSeq: {} {method}", self.cseq);
        let is_final = |it: &String| {
            it.starts_with("SIP/") && !it.starts_with("SIP/2.0 1") && it.contains(&cseq)
        };
        wait_for(&format!("the answer to {request}"), SOON, || {
            let answer = try_wait_for(Duration::from_secs(1), || self.heard().find(is_final));
            if answer.is_none() {
                let _lost = self.socket.send(request.as_bytes());
            }
            answer
        })
    }

    /// What has come and was not yet read.
    pub(crate) fn heard(&self) -> impl Iterator<Item = String> {
        std::iter::from_fn(|| {
            let mut buffer = [0; 8192];
            let length = self.socket.recv(&mut buffer).ok()?;
            Some(String::from_utf8_lossy(&buffer[..length]).into_owned())
        })
    }

    /// The next datagram that begins so.
    pub(crate) fn hears(&self, start: &str) -> String {
        wait_for(&format!("{start:?}"), SOON, || self.heard().find(|it| it.starts_with(start)))
    }

    pub(crate) fn answers_ping(&self) {
        let ping = Bytes::from(self.hears("OPTIONS "));
        let Ok(Message::Request(request)) = parse_datagram(&ping, &Limits::default()) else {
            panic!("no valid request: {ping:?}");
        };
        let _lost = self.socket.send(&Response::to_request(&request, StatusCode::OK).print());
    }
}

fn contacts_in(answer: &str) -> Vec<String> {
    let contacts = answer.lines().filter_map(|line| line.strip_prefix("Contact: <sip:"));
    contacts.filter_map(|rest| Some(rest.split_once('>')?.0.to_owned())).collect()
}

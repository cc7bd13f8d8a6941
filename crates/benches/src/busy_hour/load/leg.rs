//! The dialog of one party of a call (RFC 3261 §12), with at most one proxy in its route.

use std::net::Ipv4Addr;

use super::message::{Message, between, ending};
use super::sound::{RTP_PORT, Sound};
use super::transactions::{Owner, Transactions};
use crate::busy_hour::provider::{CARRIER, PARTY_PORT, PRIVATE};

pub(super) struct Leg {
    pub(super) index: usize,
    pub(super) ip: Ipv4Addr,
    pub(super) name: String,
    pub(super) dialog: Dialog,
}

#[derive(Default)]
pub(super) struct Dialog {
    pub(super) call_id: String,
    pub(super) local: String,
    pub(super) remote: String,
    pub(super) target: String,
    pub(super) route: String,
    pub(super) cseq: u32,
    /// The CSeq of the last INVITE from the server.
    pub(super) remote_cseq: Option<u32>,
}

impl Leg {
    /// The address that the party writes into its messages.
    fn host(&self) -> Ipv4Addr {
        if self.ip == CARRIER { CARRIER } else { PRIVATE }
    }

    pub(super) fn contact(&self) -> String {
        format!(
            "Contact: <sip:{}@{}:{PARTY_PORT}>\r\nAllow: INVITE, ACK, CANCEL, BYE, OPTIONS\r\n",
            self.name,
            self.host()
        )
    }

    pub(super) fn sdp(&self) -> String {
        let host = self.host();
        format!(
            "v=0\r\no=- {} 1 IN IP4 {host}\r\ns=-\r\nc=IN IP4 {host}\r\nt=0 0\r\n\
             m=audio {RTP_PORT} RTP/AVP 8 101\r\na=rtpmap:8 PCMA/8000\r\n\
             a=rtpmap:101 telephone-event/8000\r\na=sendrecv\r\n",
            self.index + 1
        )
    }

    /// Takes the Contact, the route and the SDP of a message.
    pub(super) fn follow(&mut self, message: Message<'_>, sound: &mut Sound) {
        if let Some(target) = between(message.header("Contact:"), "<", '>') {
            self.dialog.target = target.to_owned();
        }
        let route = message.header("Record-Route:");
        if !route.is_empty() {
            self.dialog.route = format!("Route: {route}\r\n");
        }
        if let Some(to) = message.media_address() {
            sound.direct(self.index, to);
        }
    }

    pub(super) fn invite(&mut self, headers: &str, sip: &mut Transactions) {
        self.request("INVITE", &(self.contact() + headers + &ending(&self.sdp())), sip);
    }

    pub(super) fn bye(&mut self, sip: &mut Transactions) {
        self.request("BYE", &ending(""), sip);
    }

    fn request(&mut self, method: &str, rest: &str, sip: &mut Transactions) {
        self.dialog.cseq += 1;
        let cseq = self.dialog.cseq;
        let text = self.head(method, cseq, "", &self.dialog.remote) + rest;
        sip.begin((Owner::Request(self.index), cseq), self.ip, sip.edge, text);
    }

    /// Only the ACK of a 200 has a branch of its own (RFC 3261 §17.1.1.3).
    pub(super) fn acknowledge(&self, response: Message<'_>, sip: &Transactions) {
        let branch_end = if response.status() == Some(200) { "a" } else { "" };
        let head = self.head("ACK", response.cseq(), branch_end, response.header("To:"));
        sip.socket.send(self.ip, sip.edge, (head + &ending("")).as_bytes());
    }

    fn head(&self, method: &str, cseq: u32, branch_end: &str, to: &str) -> String {
        let Dialog { call_id, local, target, route, .. } = &self.dialog;
        format!(
            "{method} {target} SIP/2.0\r\n\
             Via: SIP/2.0/UDP {}:{PARTY_PORT};branch=z9hG4bK-c{}-{cseq}{branch_end};rport\r\n\
             {route}Max-Forwards: 70\r\nFrom: {local}\r\nTo: {to}\r\nCall-ID: {call_id}\r\n\
             CSeq: {cseq} {method}\r\n",
            self.host(),
            self.index
        )
    }
}

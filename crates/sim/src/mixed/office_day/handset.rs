//! A call of a desk phone or of the carrier: its SDP, its display, and its part in a transfer.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{Bytes, HeaderName, Message, Method, NameAddr, StatusCode};

use super::Chain;
use super::office::{Party, is_phone, uri, user_of};
use crate::mixed::line::{Line, Manner, State, text};
use crate::mixed::relays::with_srtp;

const REFUSE_EVERY: Duration = Duration::from_secs(1);

pub(super) type Headers = Vec<(HeaderName, String)>;

/// A request that waits until the call has no other one open.
pub(super) enum Wish {
    Hold(bool),
    Press(&'static str),
    Refer(String),
    /// The result of a REFER.
    Notify(u16),
    HangUp,
}

pub(super) struct Handset {
    pub(super) party: Party,
    pub(super) line: Line,
    /// The port in its SDP, which no other call has.
    pub(super) port: u16,
    pub(super) wishes: VecDeque<Wish>,
    /// The user or number on its display.
    pub(super) shown: String,
    pub(super) has_diversion: bool,
    pub(super) has_early_media: bool,
    /// What it was told about its last REFER.
    pub(super) transfer_result: Option<u16>,
    /// The call whose REFER this one follows, and the headers that the REFER has asked for.
    pub(super) referrer: Option<usize>,
    pub(super) extra: Headers,
    pub(super) answered_at: Option<Duration>,
    pub(super) ended_at: Option<Duration>,
    pub(super) is_secure: bool,
    holds: bool,
    /// The INVITE that it has rung for, and when it repeats its refusal (RFC 3261 §17.2.1).
    invite: Bytes,
    refuse_again_at: Option<Duration>,
}

pub(super) fn user_in(address: &str) -> Option<String> {
    let address = NameAddr::parse(&address.to_owned().into()).ok()?;
    Some(String::from_utf8_lossy(&address.uri.decoded_user()?).into())
}

impl Handset {
    pub(super) fn new(party: Party, address: SocketAddr, number: usize, chain: &Chain) -> Self {
        let manner = Manner {
            interval_s: chain.has("+timers").then_some(90),
            refreshes: number.is_multiple_of(2),
            rings_for: None,
            is_reliable: chain.has("+prack"),
        };
        let mut line = Line::new(user_of(party), address, manner);
        line.agent.seed = format!("call{number}");
        line.has_early_media = !is_phone(party) && chain.has("+early-media");
        line.allows_early = true;
        Self {
            party,
            line,
            port: 10_000 + number as u16,
            wishes: VecDeque::new(),
            shown: String::new(),
            has_diversion: false,
            has_early_media: false,
            transfer_result: None,
            referrer: None,
            extra: Vec::new(),
            answered_at: None,
            ended_at: None,
            is_secure: is_phone(party) && chain.has("+srtp"),
            holds: false,
            invite: Bytes::new(),
            refuse_again_at: None,
        }
    }

    pub(super) fn dial(&mut self, now: Duration, target: &str, extra: Headers) {
        self.shown = user_in(&format!("<{target}>")).unwrap_or_default();
        self.extra.clone_from(&extra);
        self.describe("");
        self.line.call_with(now, (&uri(user_of(self.party)), target), extra);
    }

    pub(super) fn refuse(&mut self, now: Duration, status: StatusCode, contact: &str) {
        self.line.refuse(now, status, contact);
        self.refuse_again_at = Some(now + REFUSE_EVERY);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.wishes.is_empty() && !self.line.is_busy()
    }

    /// Writes its next SDP, which answers `offer` unless that is empty.
    fn describe(&mut self, offer: &str) {
        let is_inactive = offer.contains("a=inactive");
        let sends = !is_inactive && !offer.contains("a=sendonly");
        let listens = !is_inactive && !offer.contains("a=recvonly") && !self.holds;
        let direction = match (sends, listens) {
            (true, true) => "sendrecv",
            (true, false) => "sendonly",
            (false, true) => "recvonly",
            (false, false) => "inactive",
        };
        let ip = self.line.agent.local.ip();
        let sdp = format!(
            "v=0\r\no=- 1 1 IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\n\
             m=audio {} RTP/AVP 8\r\na={direction}\r\n",
            self.port
        );
        self.line.sdp = Some(with_srtp(&sdp, self.is_secure).into());
    }

    pub(super) fn receive(&mut self, now: Duration, message: &Message, bytes: &Bytes) {
        let headers = message.headers();
        match message {
            Message::Request(request) => {
                let body = String::from_utf8_lossy(&request.body);
                if self.line.state == State::Idle {
                    self.invite = bytes.clone();
                    self.shown =
                        text(headers, "From").and_then(|it| user_in(&it)).unwrap_or_default();
                    self.has_diversion = text(headers, "Diversion").is_some();
                    if !body.is_empty() {
                        self.is_secure = body.contains("SAVP");
                    }
                }
                if request.method == Method::Invite {
                    self.describe(&body);
                } else if request.method == Method::Notify {
                    self.on_notify(&body);
                } else if request.method == Method::Ack {
                    self.refuse_again_at = None;
                }
            }
            Message::Response(response) => {
                if response.status.is_provisional() && !response.body.is_empty() {
                    self.has_early_media = true;
                    self.line.remote_sdp = response.body.clone();
                }
            }
        }
        if let Some(asserted) = text(headers, "P-Asserted-Identity").and_then(|it| user_in(&it)) {
            self.shown = asserted;
        }
        self.line.receive(now, bytes);
        if self.line.state == State::Up {
            // A re-INVITE of its own that is sent again has an offer, and not this answer.
            self.describe("");
        }
    }

    fn on_notify(&mut self, fragment: &str) {
        let status = fragment.split_whitespace().nth(1).and_then(|it| it.parse().ok());
        if status >= Some(200) {
            self.transfer_result = status;
        }
        if status == Some(200) {
            self.wishes.push_back(Wish::HangUp);
        }
    }

    pub(super) fn wake(&mut self, now: Duration) {
        self.line.wake(now);
        if self.refuse_again_at.is_some_and(|at| at <= now) {
            self.refuse_again_at = Some(now + REFUSE_EVERY);
            // The user agent answers a repetition with its last response.
            self.line.receive(now, &self.invite);
        }
        if self.line.state == State::Up {
            self.answered_at.get_or_insert(now);
            if !self.line.is_busy()
                && let Some(wish) = self.wishes.pop_front()
            {
                self.send(now, wish);
            }
        }
        if self.line.state == State::Over {
            self.ended_at.get_or_insert(now);
            self.wishes.clear();
        }
    }

    /// A call that is answered in spite of its CANCEL gets a BYE.
    pub(super) fn hang_up(&mut self, now: Duration) {
        self.wishes.push_back(Wish::HangUp);
        let waiting: Vec<_> = self.line.agent.waiting().cloned().collect();
        for message in waiting {
            if let Message::Request(invite) = message
                && invite.method == Method::Invite
                && self.line.state == State::Calling
            {
                self.line.agent.cancel(now, &invite);
            }
        }
    }

    fn send(&mut self, now: Duration, wish: Wish) {
        match wish {
            Wish::Hold(holds) => {
                self.holds = holds;
                self.describe("");
                self.line.ask(now, Method::Invite, Vec::new());
            }
            Wish::Press(key) => {
                self.line.body = key.into();
                let kind = (HeaderName::ContentType, "application/dtmf".into());
                self.line.ask(now, Method::Info, vec![kind]);
            }
            Wish::Refer(target) => {
                self.transfer_result = None;
                let by = (HeaderName::ReferredBy, format!("<{}>", uri(user_of(self.party))));
                let to = (HeaderName::ReferTo, format!("<{target}>"));
                self.line.ask(now, Method::Refer, vec![to, by]);
            }
            Wish::Notify(status) => {
                self.line.body = format!("SIP/2.0 {status} Done\r\n").into();
                let headers = vec![
                    (HeaderName::Event, "refer".into()),
                    (HeaderName::parse(b"Subscription-State"), "terminated".into()),
                    (HeaderName::ContentType, "message/sipfrag".into()),
                ];
                self.line.ask(now, Method::Notify, headers);
            }
            Wish::HangUp => self.line.ask(now, Method::Bye, Vec::new()),
        }
    }
}

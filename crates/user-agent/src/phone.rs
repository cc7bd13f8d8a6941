//! A telephone with one call: it decides what the [`UserAgent`] below it leaves open, and notes
//! what its user would see.
//!
//! It answers whatever comes in its dialog with 200, or as RFC 3261 wants it refused. It has no
//! session timer: refreshing is left to the other side (RFC 4028 §7.1).

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{Bytes, HeaderName, Headers, Message, Method, Request, Response, StatusCode};

use crate::{Dialog, Received, UserAgent};

/// Marks what a phone asks, so that the other phone tells it from what a site between them asks.
const RELAYED: &[u8] = b"X-Relayed";
/// A phone that nobody answers or cancels stops ringing by itself.
const RINGS_MAX: Duration = Duration::from_secs(200);

/// What a phone does with an INVITE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Rings at once, and answers after the given time.
    After(Duration),
    /// Refuses with 486.
    Busy,
    /// Rings and never answers.
    Never,
    /// Rings, and answers after the given time even if the call was cancelled.
    DespiteCancel(Duration),
    /// Rings, and after the given time two forks answer, each with a tag of its own.
    Twice(Duration),
}

/// Where a phone's call stands, as its user would see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// Not begun.
    Idle,
    /// INVITE sent or received, no final response.
    Early,
    /// 2xx received and ACKed, or sent and ACKed.
    Up,
    /// 2xx sent, no ACK yet.
    AwaitAck,
    /// Over, by whatever means.
    Over,
}

/// One thing that a phone saw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fact {
    /// It answered the call.
    Accepted,
    /// The call was answered and acknowledged.
    Up,
    /// A final response to our INVITE other than 2xx.
    Refused(u16),
    /// A final response to another request of ours.
    Answered(Method, u16),
    /// A request of ours found no final response in 64*T1.
    Silence(Method),
    /// A request of the peer in our dialog.
    Asked {
        /// Its method.
        method: Method,
        /// Its CSeq number.
        cseq: u32,
        /// Whether it was relayed for the other phone, rather than being the site's own.
        relayed: bool,
    },
    /// A request arrived with a CSeq that is not higher than the last one's.
    CseqWentBack {
        /// The last one.
        last: u32,
        /// This one.
        this: u32,
        /// How long after it.
        after: Duration,
    },
    /// The call ended by a BYE of the peer.
    Bye,
    /// That BYE came while the peer had yet to acknowledge a 2xx.
    ByeBeforeAck,
    /// It sent a BYE because its user hung up.
    HungUp,
    /// The peer cancelled.
    Cancelled,
    /// A 2xx of ours was never acknowledged.
    NoAck,
}

/// One telephone.
#[derive(Debug)]
pub struct Phone {
    /// What speaks for it.
    pub agent: UserAgent,
    /// Whether a request whose CSeq number is not above the one before is refused, as §12.2.2 asks.
    /// Where datagrams overtake each other this refuses requests that nobody got wrong.
    pub wants_order: bool,
    /// What it does with an INVITE.
    pub answer: Answer,
    standing: Standing,
    dialog: Option<Dialog>,
    /// Whether it placed the call.
    is_caller: bool,
    /// The INVITE that rings here, and until when.
    ringing: Option<(Request, Duration)>,
    /// The last CSeq number of the peer, and when it came.
    remote_cseq: Option<(u32, Duration)>,
    facts: Vec<Fact>,
}

impl Phone {
    /// A phone at `local` whose requests go to `edge`. It places a call, or waits for one, which it
    /// answers after it has rung for `rings_for`.
    pub fn new(name: &str, local: SocketAddr, edge: SocketAddr, rings_for: Duration) -> Self {
        let mut agent = UserAgent::new(name, local, edge);
        agent.allow = "INVITE, ACK, CANCEL, BYE, UPDATE";
        Self {
            agent,
            wants_order: false,
            answer: Answer::After(rings_for),
            standing: Standing::Idle,
            dialog: None,
            is_caller: false,
            ringing: None,
            remote_cseq: None,
            facts: Vec::new(),
        }
    }

    /// Where its call stands.
    pub fn standing(&self) -> Standing {
        self.standing
    }

    /// Its end of the call, once there is one.
    pub fn dialog(&self) -> Option<&Dialog> {
        self.dialog.as_ref()
    }

    /// What it saw since this was asked last.
    pub fn take_facts(&mut self) -> Vec<Fact> {
        std::mem::take(&mut self.facts)
    }

    /// Calls the URI `to`; `from` is its own.
    pub fn call(&mut self, now: Duration, from: &str, to: &str) {
        self.standing = Standing::Early;
        self.dialog = Some(Dialog::outgoing(&mut self.agent, from, to));
        self.is_caller = true;
        self.send(now, Method::Invite);
    }

    /// Gives up the call that it has placed, if that still waits for its answer.
    pub fn cancel(&mut self, now: Duration) {
        let waiting = |method| self.agent.waiting().find(|message| is_request(message, &method));
        if self.standing == Standing::Early
            && waiting(Method::Cancel).is_none()
            && let Some(Message::Request(invite)) = waiting(Method::Invite).cloned()
        {
            self.agent.cancel(now, &invite);
        }
    }

    /// Sends a request in its call. `false`: it cannot now, as the call is not up or another
    /// request waits for its end; a BYE does not wait.
    pub fn ask(&mut self, now: Duration, method: Method) -> bool {
        let is_busy = self.agent.waiting().next().is_some();
        if self.standing != Standing::Up || (is_busy && method != Method::Bye) {
            return false;
        }
        if method == Method::Bye {
            self.standing = Standing::Over;
            self.facts.push(Fact::HungUp);
            // A re-INVITE whose server died after its 100 is never answered: the user hangs up.
            self.agent.give_up(|message| is_request(message, &Method::Invite));
        }
        self.send(now, method);
        true
    }

    fn send(&mut self, now: Duration, method: Method) {
        let Some(dialog) = &mut self.dialog else { return };
        let mut request = dialog.request(&mut self.agent, method);
        request.headers.push(HeaderName::parse(RELAYED), "yes");
        self.agent.ask(now, &request);
    }

    /// When [`Self::wake`] has something to do; `None`: not before something else happens.
    pub fn wake_at(&self) -> Option<Duration> {
        self.ringing.iter().map(|(_, until)| *until).chain(self.agent.wake_at()).min()
    }

    /// Does what is due.
    pub fn wake(&mut self, now: Duration) {
        for given_up in self.agent.wake(now) {
            match given_up {
                Message::Request(request) => {
                    if request.method == Method::Invite && self.standing == Standing::Early {
                        self.standing = Standing::Over;
                    }
                    self.facts.push(Fact::Silence(request.method));
                }
                Message::Response(_) => {
                    // §13.3.1.4: "If the server retransmits the 2xx response for 64*T1 seconds
                    // without receiving an ACK, the dialog is confirmed, but the session SHOULD be
                    // terminated."
                    self.facts.push(Fact::NoAck);
                    if self.standing == Standing::AwaitAck {
                        self.standing = Standing::Over;
                        self.send(now, Method::Bye);
                    }
                }
            }
        }
        if let Some((invite, _)) = self.ringing.take_if(|(_, until)| *until <= now) {
            self.stop_ringing(now, &invite);
        }
    }

    fn stop_ringing(&mut self, now: Duration, invite: &Request) {
        if self.answer == Answer::Never {
            self.respond(now, invite, StatusCode::TEMPORARILY_UNAVAILABLE);
            return self.end();
        }
        self.standing = Standing::AwaitAck;
        self.facts.push(Fact::Accepted);
        self.respond(now, invite, StatusCode::OK);
        if let (Answer::Twice(_), Ok(to)) = (self.answer, invite.headers.to()) {
            // The other fork answers once and then knows nothing of the call; the caller ends it.
            let mut other = self.agent.answer(invite, StatusCode::OK);
            let tag = format!("{}-fork", self.agent.tag());
            other.headers.set(HeaderName::To, to.with_tag(&tag).print());
            self.agent.respond_once(invite, &other);
        }
    }

    /// Takes a datagram. Returns a message that came before with other bytes, which no peer may
    /// send.
    pub fn receive(&mut self, now: Duration, datagram: &Bytes) -> Option<Message> {
        match self.agent.receive(now, datagram) {
            Received::Request(request) => self.on_request(now, request),
            Received::Response { response, is_awaited } => {
                self.on_response(now, &response, is_awaited);
            }
            Received::Again { message, is_same } => return (!is_same).then_some(message),
            Received::Unreadable(_) => {}
        }
        None
    }

    fn on_response(&mut self, now: Duration, response: &Response, is_awaited: bool) {
        let Ok(cseq) = response.headers.cseq() else { return };
        let (method, code) = (cseq.method, response.status.code());
        if method == Method::Invite && response.status.is_success() {
            self.acknowledge(now, response);
        }
        if !is_awaited || !response.status.is_final() {
            return;
        }
        let is_call = method == Method::Invite && self.is_caller && cseq.number == 1;
        if !is_call {
            // §12.2.1.2: "If the response for a request within a dialog is a 481 or a 408, the UAC
            // SHOULD terminate the dialog."
            let is_lost = code == 481 && method != Method::Cancel;
            self.facts.push(Fact::Answered(method, code));
            if is_lost {
                self.end();
            }
        } else if !response.status.is_success() && self.standing == Standing::Early {
            self.facts.push(Fact::Refused(code));
            self.end();
        }
    }

    fn acknowledge(&mut self, now: Duration, response: &Response) {
        let Some(dialog) = &mut self.dialog else { return };
        if self.standing == Standing::Early {
            self.standing = Standing::Up;
            self.facts.push(Fact::Up);
        } else if response.headers.to_tag().ok().flatten().as_ref() != dialog.remote.tag() {
            return;
        }
        let ack = dialog.acknowledge(&mut self.agent, response);
        self.agent.ask(now, &ack);
    }

    fn on_request(&mut self, now: Duration, request: Request) {
        let to_tag = request.headers.to_tag().ok().flatten();
        match request.method {
            Method::Ack => {
                // The ACK of another fork's 2xx is not for this phone.
                let is_ours = to_tag.is_some_and(|tag| tag == self.agent.tag().as_bytes());
                if is_ours && self.standing == Standing::AwaitAck {
                    self.standing = Standing::Up;
                    self.facts.push(Fact::Up);
                }
            }
            Method::Cancel => self.on_cancel(now, &request),
            _ if to_tag.is_some() => self.on_request_in_dialog(now, &request),
            Method::Invite if self.standing == Standing::Idle => self.on_call(now, request),
            _ => {}
        }
    }

    fn on_request_in_dialog(&mut self, now: Duration, request: &Request) {
        let Ok(cseq) = request.headers.cseq() else { return };
        let is_known = self.dialog.as_ref().is_some_and(|dialog| is_of(&request.headers, dialog));
        if !is_known || (self.standing == Standing::Over && request.method != Method::Bye) {
            return self.respond(now, request, StatusCode::CALL_DOES_NOT_EXIST);
        }
        if let Some((last, at)) = self.remote_cseq
            && cseq.number <= last
        {
            let after = now.saturating_sub(at);
            self.facts.push(Fact::CseqWentBack { last, this: cseq.number, after });
            if self.wants_order {
                return self.respond(now, request, StatusCode::SERVER_INTERNAL_ERROR);
            }
        }
        self.remote_cseq = Some((cseq.number, now));
        let is_asking = self.agent.waiting().any(Message::is_request);
        if request.method == Method::Invite && is_asking {
            // §14.2: an INVITE while one of ours is pending is answered 491.
            return self.respond(now, request, StatusCode::REQUEST_PENDING);
        }
        let relayed = request.headers.contains(&HeaderName::parse(RELAYED));
        self.facts.push(Fact::Asked { method: request.method.clone(), cseq: cseq.number, relayed });
        if request.method == Method::Bye {
            self.facts.push(Fact::Bye);
            if self.agent.waiting().any(|message| !message.is_request()) {
                self.facts.push(Fact::ByeBeforeAck);
            }
            self.end();
        }
        if let (Some(dialog), Ok(Some(contact))) = (&mut self.dialog, request.headers.contact()) {
            dialog.target = contact.uri;
        }
        self.respond(now, request, StatusCode::OK);
    }

    fn on_call(&mut self, now: Duration, invite: Request) {
        self.standing = Standing::Early;
        self.dialog = Some(Dialog::incoming(&invite, &self.agent.tag()));
        self.remote_cseq = invite.headers.cseq().ok().map(|cseq| (cseq.number, now));
        let rings_for = match self.answer {
            Answer::After(time) | Answer::DespiteCancel(time) | Answer::Twice(time) => time,
            Answer::Never => RINGS_MAX,
            Answer::Busy => {
                self.respond(now, &invite, StatusCode::BUSY_HERE);
                return self.end();
            }
        };
        self.respond(now, &invite, StatusCode::RINGING);
        self.ringing = Some((invite, now + rings_for));
    }

    fn on_cancel(&mut self, now: Duration, cancel: &Request) {
        self.respond(now, cancel, StatusCode::OK);
        let obeys = !matches!(self.answer, Answer::DespiteCancel(_));
        if let Some((invite, _)) = self.ringing.take_if(|_| obeys) {
            self.respond(now, &invite, StatusCode::REQUEST_TERMINATED);
            self.facts.push(Fact::Cancelled);
            self.end();
        }
    }

    fn respond(&mut self, now: Duration, request: &Request, status: StatusCode) {
        let mut response = self.agent.answer(request, status);
        response.headers.push(HeaderName::Allow, self.agent.allow);
        if let Some(dialog) = &self.dialog
            && !response.body.is_empty()
        {
            response.body = self.agent.session(dialog.version);
        }
        self.agent.respond(now, request, &response);
    }

    fn end(&mut self) {
        self.standing = Standing::Over;
        self.ringing = None;
        self.agent.give_up(|message| !message.is_request());
    }
}

fn is_request(message: &Message, method: &Method) -> bool {
    matches!(message, Message::Request(request) if request.method == *method)
}

/// Whether a request of the peer names the dialog by both tags.
fn is_of(headers: &Headers, dialog: &Dialog) -> bool {
    let tags = [headers.to_tag(), headers.from_tag()].map(|tag| tag.ok().flatten());
    tags == [dialog.local.tag().cloned(), dialog.remote.tag().cloned()]
}

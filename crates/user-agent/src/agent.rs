//! What a user agent does without being asked: it repeats its requests (RFC 3261 §17.1) and its 2xx
//! to an INVITE (§13.3.1.4) while nobody replies, gives them up after 64*T1, acknowledges refusals
//! (§17.1.1.3), and answers a repetition with what it answered before (§17.2).
//!
//! It forgets nothing that it heard: it is made for runs of minutes, not of days. A refusal of its
//! own is sent again when the INVITE is, not by a timer.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{
    Bytes, HeaderName, Headers, Limits, Message, Method, ParseError, Request, Response, StatusCode,
    parse_datagram,
};

use crate::{ack_of_refusal, cancel_of};

/// A transaction: its branch, and its method, since a CANCEL has the branch of its INVITE.
type Transaction = (Bytes, String);

/// An answer to an INVITE as its ACK names it: by Call-ID, CSeq number and To tag.
type Answer = (Bytes, u32, Bytes);

/// What a datagram turned out to be.
#[derive(Clone, Debug)]
pub enum Received {
    /// A request that came for the first time: to be answered, unless it is an ACK.
    Request(Request),
    /// An answer that came for the first time.
    Response {
        /// The answer.
        response: Response,
        /// Whether a request still waited for it. One that was given up, or has its final answer,
        /// does not: another fork's 2xx comes like this.
        is_awaited: bool,
    },
    /// A message that came before. The user agent has replied as it did then.
    Again {
        /// The message.
        message: Message,
        /// Whether it has the same bytes as the first one, as a repetition must.
        is_same: bool,
    },
    /// Not SIP.
    Unreadable(ParseError),
}

/// A message that is sent again until somebody replies.
#[derive(Clone, Debug)]
struct Repeated {
    message: Message,
    bytes: Bytes,
    to: SocketAddr,
    /// `None` for an INVITE that has a provisional answer (§17.1.1.2).
    next_at: Option<Duration>,
    interval: Duration,
    give_up_at: Option<Duration>,
    /// The INVITE's user has given up, and waits for a provisional answer to say so (§9.1).
    is_cancelled: bool,
}

/// A user agent at one address. Its settings are its public fields.
#[derive(Clone, Debug)]
pub struct UserAgent {
    /// The user part of its address, and the first part of its tags, branches and Call-IDs.
    pub name: String,
    /// Tells its branches and Call-IDs from those of a namesake: its port, if nothing else is set.
    pub seed: String,
    /// Where it is reached.
    pub local: SocketAddr,
    /// What its Via and Contact name, in small letters. Over any other transport than `udp` it
    /// repeats no request (§17.1.1.2).
    pub transport: &'static str,
    /// The methods that its INVITEs say it understands; empty: they do not say.
    pub allow: &'static str,
    /// The port that its session descriptions name.
    pub media_port: u16,
    /// The direction in its SDP, such as `sendonly` for a call that it holds.
    pub direction: &'static str,
    /// The first pause between two repetitions, 500 ms if nothing else is set (§17.1.1.1).
    pub t1: Duration,
    /// Where its requests go: to these addresses in turn, as if a name had several.
    pub edges: Vec<SocketAddr>,
    numbers: u64,
    /// Requests without a final answer.
    asked: BTreeMap<Transaction, Repeated>,
    /// 2xx to INVITE without an ACK.
    accepted: BTreeMap<Answer, Repeated>,
    acks: BTreeMap<Answer, (SocketAddr, Bytes)>,
    /// The latest answer to each request.
    answers: BTreeMap<Transaction, (SocketAddr, Bytes)>,
    /// What came, as it came first, by transaction, status (0 of a request) and To tag.
    heard: BTreeMap<(Transaction, u16, Bytes), Bytes>,
    outputs: Vec<(SocketAddr, Bytes)>,
}

impl UserAgent {
    /// A user agent at `local` that sends its requests to `edge`.
    pub fn new(name: &str, local: SocketAddr, edge: SocketAddr) -> Self {
        Self {
            name: name.to_owned(),
            seed: local.port().to_string(),
            local,
            transport: "udp",
            allow: "",
            direction: "sendrecv",
            media_port: 30_000,
            t1: Duration::from_millis(500),
            edges: vec![edge],
            numbers: 0,
            asked: BTreeMap::new(),
            accepted: BTreeMap::new(),
            acks: BTreeMap::new(),
            answers: BTreeMap::new(),
            heard: BTreeMap::new(),
            outputs: Vec::new(),
        }
    }

    fn edge(&mut self) -> SocketAddr {
        let edge = self.edges[0];
        self.edges.rotate_left(1);
        edge
    }

    /// A name that this user agent has not used, for a branch or a Call-ID.
    pub(crate) fn unique(&mut self) -> String {
        self.numbers += 1;
        format!("{}-{}-{}", self.name, self.seed, self.numbers)
    }

    /// Its tag. It has one: its dialogs differ by their Call-IDs.
    pub fn tag(&self) -> String {
        format!("{}-tag", self.name)
    }

    /// Where it is reached, as a Contact says it.
    pub(crate) fn contact(&self) -> String {
        match self.transport {
            "udp" => format!("<sip:{}@{}>", self.name, self.local),
            other => format!("<sip:{}@{};transport={other}>", self.name, self.local),
        }
    }

    /// A session description, of the size that real ones have.
    pub(crate) fn session(&self, version: u32) -> Bytes {
        let (ip, port, direction) = (self.local.ip(), self.media_port, self.direction);
        let family = if ip.is_ipv4() { "IP4" } else { "IP6" };
        format!(
            "v=0\r\no=- {port} {version} IN {family} {ip}\r\ns=-\r\nc=IN {family} {ip}\r\nt=0 0\r\n\
             m=audio {port} RTP/AVP 8 101\r\na=rtpmap:101 telephone-event/8000\r\na={direction}\r\n"
        )
        .into()
    }

    /// Sends a request, and repeats it until it has a final answer. An ACK is sent once, and again
    /// whenever the 2xx comes again (§13.2.2.4).
    pub fn ask(&mut self, now: Duration, request: &Request) {
        let to = self.edge();
        self.ask_at(now, request, to);
    }

    fn ask_at(&mut self, now: Duration, request: &Request, to: SocketAddr) {
        let bytes = request.print();
        if request.method == Method::Ack {
            self.acks.insert(answer_of(&request.headers), (to, bytes.clone()));
        } else {
            let message = Message::Request(request.clone());
            let repeated = self.repeated(now, message, bytes.clone(), to);
            self.asked.insert(transaction(&request.headers), repeated);
        }
        self.outputs.push((to, bytes));
    }

    /// Cancels an INVITE, as soon as it has a provisional answer: "If no provisional response has
    /// been received, the CANCEL request MUST NOT be sent" (§9.1).
    pub fn cancel(&mut self, now: Duration, invite: &Request) {
        let to = match self.asked.get_mut(&transaction(&invite.headers)) {
            Some(asked) if asked.next_at.is_some() => {
                asked.is_cancelled = true;
                return;
            }
            Some(asked) => {
                // §9.1: without a final answer in 64*T1 the INVITE counts as cancelled.
                asked.give_up_at.get_or_insert(now + 64 * self.t1);
                asked.to
            }
            None => self.edge(),
        };
        self.ask_at(now, &cancel_of(invite), to);
    }

    /// The answer to `request`: with a To tag (§8.2.6.2), with a Contact where a dialog begins or
    /// is refreshed, with a session if it accepts an INVITE.
    pub fn answer(&self, request: &Request, status: StatusCode) -> Response {
        let mut response = Response::to_request(request, status);
        let headers = &mut response.headers;
        if status != StatusCode::TRYING
            && let Ok(to) = headers.to()
            && to.tag().is_none()
        {
            headers.set(HeaderName::To, to.with_tag(&self.tag()).print());
        }
        let is_invite = request.method == Method::Invite;
        if (is_invite || request.method == Method::Update) && matches!(status.code(), 101..=299) {
            headers.push(HeaderName::Contact, self.contact());
        }
        if is_invite && status.is_success() {
            headers.push(HeaderName::ContentType, "application/sdp");
            response.body = self.session(1);
        }
        response
    }

    /// Sends an answer, and again whenever the request comes again. A 2xx to an INVITE is repeated
    /// until its ACK comes.
    pub fn respond(&mut self, now: Duration, request: &Request, response: &Response) {
        let (to, bytes) = (self.way_back(request), response.print());
        self.answers.insert(transaction(&request.headers), (to, bytes.clone()));
        if request.method == Method::Invite && response.status.is_success() {
            let message = Message::Response(response.clone());
            let repeated = self.repeated(now, message, bytes.clone(), to);
            self.accepted.insert(answer_of(&response.headers), repeated);
        }
        self.outputs.push((to, bytes));
    }

    /// Sends an answer that is neither remembered nor repeated.
    pub(crate) fn respond_once(&mut self, request: &Request, response: &Response) {
        let to = self.way_back(request);
        self.outputs.push((to, response.print()));
    }

    /// Answers go where the topmost Via says (§18.2.2), or to an edge if that is a name.
    fn way_back(&mut self, request: &Request) -> SocketAddr {
        let via = request.headers.via_top().ok().flatten();
        let address = via.and_then(|via| {
            let ip = via.received().or_else(|| via.host.ip())?;
            Some(SocketAddr::from((ip.to_canonical(), via.port.unwrap_or(5060))))
        });
        address.unwrap_or_else(|| self.edge())
    }

    /// Takes a datagram. What is to be done about a repetition has been done when this returns.
    pub fn receive(&mut self, now: Duration, datagram: &Bytes) -> Received {
        let message = match parse_datagram(datagram, &Limits::default()) {
            Ok(message) => message,
            Err(error) => return Received::Unreadable(error),
        };
        let (status, is_awaited) = match &message {
            Message::Request(request) => {
                self.on_request(request);
                (0, false)
            }
            Message::Response(response) => {
                (response.status.code(), self.on_response(now, response))
            }
        };
        let headers = message.headers();
        let to_tag = headers.to_tag().ok().flatten().unwrap_or_default();
        match self.heard.entry((transaction(headers), status, to_tag)) {
            Entry::Occupied(first) => {
                let is_same = first.get() == datagram;
                return Received::Again { message, is_same };
            }
            Entry::Vacant(entry) => entry.insert(datagram.clone()),
        };
        match message {
            Message::Request(request) => Received::Request(request),
            Message::Response(response) => Received::Response { response, is_awaited },
        }
    }

    fn on_request(&mut self, request: &Request) {
        if request.method == Method::Ack {
            self.accepted.remove(&answer_of(&request.headers));
        }
        if let Some(answer) = self.answers.get(&transaction(&request.headers)) {
            self.outputs.push(answer.clone());
        }
    }

    /// Says whether a request waited for this answer.
    fn on_response(&mut self, now: Duration, response: &Response) -> bool {
        let key = transaction(&response.headers);
        let (is_invite, is_final) = (key.1 == "INVITE", response.status.is_final());
        if is_invite
            && is_final
            && let Some(ack) = self.acks.get(&answer_of(&response.headers))
        {
            self.outputs.push(ack.clone());
        }
        let Some(asked) = self.asked.get_mut(&key) else { return false };
        let Message::Request(request) = &asked.message else { return false };
        let request = request.clone();
        if !is_final {
            if !is_invite {
                asked.interval = 8 * self.t1;
            } else if asked.next_at.take().is_some() {
                asked.give_up_at = None;
            }
            if std::mem::take(&mut asked.is_cancelled) {
                self.cancel(now, &request);
            }
            return true;
        }
        let to = asked.to;
        self.asked.remove(&key);
        if is_invite && !response.status.is_success() {
            self.ask_at(now, &ack_of_refusal(&request, response), to);
        }
        true
    }

    fn repeated(&self, now: Duration, message: Message, bytes: Bytes, to: SocketAddr) -> Repeated {
        Repeated {
            message,
            bytes,
            to,
            next_at: Some(now + self.t1),
            interval: self.t1,
            give_up_at: Some(now + 64 * self.t1),
            is_cancelled: false,
        }
    }

    /// Repeats its unanswered requests as if they had first been sent now.
    pub fn restart_timers(&mut self, now: Duration) {
        for asked in self.asked.values_mut().filter(|it| it.next_at.is_some()) {
            asked.next_at = Some(now + self.t1);
            asked.interval = self.t1;
            asked.give_up_at = Some(now + 64 * self.t1);
        }
    }

    /// Repeats what is due. Returns what it gives up: requests without a final answer, and 2xx
    /// without an ACK.
    pub fn wake(&mut self, now: Duration) -> Vec<Message> {
        let t2 = 8 * self.t1;
        let mut given_up = Vec::new();
        let mut keep = |one: &mut Repeated| {
            if one.give_up_at.is_some_and(|at| at <= now) {
                given_up.push(one.message.clone());
                return false;
            }
            if one.next_at.is_some_and(|at| at <= now) {
                if self.transport == "udp" || matches!(one.message, Message::Response(_)) {
                    self.outputs.push((one.to, one.bytes.clone()));
                }
                let is_invite = matches!(&one.message, Message::Request(request)
                    if request.method == Method::Invite);
                one.interval *= 2;
                if !is_invite {
                    one.interval = one.interval.min(t2);
                }
                one.next_at = Some(now + one.interval);
            }
            true
        };
        self.asked.retain(|_, one| keep(one));
        self.accepted.retain(|_, one| keep(one));
        given_up
    }

    /// When [`Self::wake`] has something to do; `None`: not before something else happens.
    pub fn wake_at(&self) -> Option<Duration> {
        let all = self.asked.values().chain(self.accepted.values());
        all.flat_map(|one| [one.next_at, one.give_up_at]).flatten().min()
    }

    /// What waits for a reply: requests for a final answer, 2xx to INVITE for their ACK.
    pub fn waiting(&self) -> impl Iterator<Item = &Message> {
        self.asked.values().chain(self.accepted.values()).map(|one| &one.message)
    }

    /// Stops waiting for a reply to these messages, and repeating them.
    pub fn give_up(&mut self, is_given_up: impl Fn(&Message) -> bool) {
        self.asked.retain(|_, one| !is_given_up(&one.message));
        self.accepted.retain(|_, one| !is_given_up(&one.message));
    }

    /// The datagrams that are to be sent, and where to.
    pub fn take_outputs(&mut self) -> Vec<(SocketAddr, Bytes)> {
        std::mem::take(&mut self.outputs)
    }
}

fn transaction(headers: &Headers) -> Transaction {
    let method = headers.cseq().map_or_else(|_| String::new(), |cseq| cseq.method.to_string());
    (headers.top_branch().ok().flatten().unwrap_or_default(), method)
}

fn answer_of(headers: &Headers) -> Answer {
    (
        headers.call_id().ok().cloned().unwrap_or_default(),
        headers.cseq().map_or(0, |cseq| cseq.number),
        headers.to_tag().ok().flatten().unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests;

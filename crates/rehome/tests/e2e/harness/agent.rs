//! A SIP user agent on a socket, for scripts: it repeats, acknowledges refusals and answers
//! repetitions by itself, and leaves every decision to the script.
//!
//! It sends responses to the sent-by of the Via alone and asks for no `rport`, so that whatever is
//! sent to it or from it passes the address that a Via names. A name means its edges, one message
//! after the other to the next of them, as a resolver may give them; a CANCEL goes where its INVITE
//! went.

use std::net::{SocketAddr, UdpSocket};
use std::ops::{Deref, DerefMut};
use std::time::Instant;

use sip_message::{Bytes, Message, Method, Request, Response, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use super::stream::Stream;

enum Way {
    Udp(UdpSocket),
    Stream(Stream),
}

/// A message that the script has not looked at yet. Repetitions are not told.
#[derive(Clone, Debug)]
pub(crate) struct Heard {
    /// When it came.
    pub(crate) at: Instant,
    /// What came.
    pub(crate) message: Message,
}

/// One user agent on its own port.
pub(crate) struct Agent {
    user_agent: UserAgent,
    way: Way,
    began: Instant,
    /// What its peers are called by; the edge's address while it has no name.
    domain: String,
    /// Sends every message twice.
    doubled: bool,
    heard: Vec<Heard>,
    /// Messages that came more than once.
    pub(crate) repetitions: u64,
    /// Those of them that are neither a 2xx to an INVITE nor an ACK.
    pub(crate) needless: u64,
}

impl Heard {
    /// The request, if it is one of `method`.
    pub(crate) fn request(&self, method: &Method) -> Option<&Request> {
        match &self.message {
            Message::Request(request) if request.method == *method => Some(request),
            Message::Request(_) | Message::Response(_) => None,
        }
    }

    /// The response, if it is one to a request of `method`.
    pub(crate) fn response(&self, method: &Method) -> Option<&Response> {
        match &self.message {
            Message::Response(response) if is_about(&self.message, method) => Some(response),
            Message::Request(_) | Message::Response(_) => None,
        }
    }

    /// The Call-ID.
    pub(crate) fn call_id(&self) -> Bytes {
        self.message.headers().call_id().expect("checked by the parser").clone()
    }
}

impl Agent {
    /// An agent at `local` that sends its requests to `edge`.
    pub(crate) fn new(name: &str, local: SocketAddr, edge: SocketAddr) -> Self {
        let socket = UdpSocket::bind(local).expect("the port is free");
        socket.set_nonblocking(true).expect("a socket can be made non-blocking");
        // One agent stands for hundreds of phones, and an engine may answer all of them at once.
        let buffer = socket2::SockRef::from(&socket).set_recv_buffer_size(4 << 20);
        buffer.expect("the kernel grants what it may");
        let local = socket.local_addr().expect("it is bound");
        Self::on(Way::Udp(socket), name, local, edge)
    }

    /// An agent that sends and receives everything over one connection.
    pub(crate) fn over(name: &str, stream: Stream) -> Self {
        let Stream { transport, local, remote, .. } = stream;
        let mut agent = Self::on(Way::Stream(stream), name, local, remote);
        agent.transport = transport;
        agent
    }

    /// Its connection. Another one may be put in its place.
    pub(crate) fn stream(&mut self) -> &mut Stream {
        let Way::Stream(stream) = &mut self.way else { panic!("this agent speaks UDP") };
        stream
    }

    fn on(way: Way, name: &str, local: SocketAddr, edge: SocketAddr) -> Self {
        let mut user_agent = UserAgent::new(name, local, edge);
        user_agent.allow = "INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE";
        Self {
            user_agent,
            way,
            began: Instant::now(),
            domain: edge.to_string(),
            doubled: false,
            heard: Vec::new(),
            repetitions: 0,
            needless: 0,
        }
    }

    /// Sends every message twice from here on.
    pub(crate) fn set_doubled(&mut self, doubled: bool) {
        self.doubled = doubled;
    }

    /// From here on a name means these edges, the first one first.
    pub(crate) fn set_edges(&mut self, name: &str, edges: &[SocketAddr]) {
        self.domain = name.to_owned();
        self.user_agent.edges = edges.to_vec();
    }

    /// Leaves a call behind. What belongs to it is still known when it comes once more.
    pub(crate) fn leave(&mut self) {
        self.heard.clear();
        self.hush();
    }

    /// Stops repeating everything, as an agent does whose user has left.
    pub(crate) fn hush(&mut self) {
        self.user_agent.give_up(|_| true);
    }

    /// What was heard and not yet taken.
    pub(crate) fn heard(&self) -> &[Heard] {
        &self.heard
    }

    /// Takes the first message for which `wanted` holds.
    pub(crate) fn take(&mut self, wanted: impl FnMut(&Heard) -> bool) -> Option<Heard> {
        let index = self.heard.iter().position(wanted)?;
        Some(self.heard.remove(index))
    }

    /// Takes the first request of this method.
    pub(crate) fn take_request(&mut self, method: &Method) -> Option<Request> {
        self.take(|heard| heard.request(method).is_some())?.request(method).cloned()
    }

    /// Takes the first final response to a request of this method.
    pub(crate) fn take_final(&mut self, method: &Method) -> Option<Response> {
        let heard = self.take(|it| it.response(method).is_some_and(|it| it.status.is_final()))?;
        heard.response(method).cloned()
    }

    /// A call that is about to begin.
    pub(crate) fn dialog(&mut self) -> Dialog {
        let (from, to) =
            (format!("sip:caller@{}", self.local), format!("sip:callee@{}", self.domain));
        Dialog::outgoing(self, &from, &to)
    }

    /// Begins a call: the INVITE is on its way.
    pub(crate) fn invite(&mut self) -> (Dialog, Request) {
        let mut dialog = self.dialog();
        let invite = self.ask_in(&mut dialog, Method::Invite);
        (dialog, invite)
    }

    /// Begins a call between these two URIs.
    pub(crate) fn dial(&mut self, from: &str, to: &str) -> Dialog {
        let mut dialog = Dialog::outgoing(self, from, to);
        self.ask_in(&mut dialog, Method::Invite);
        dialog
    }

    /// Makes the next request of a dialog, sends it as [`Self::ask`] does, and returns it.
    pub(crate) fn ask_in(&mut self, dialog: &mut Dialog, method: Method) -> Request {
        let request = dialog.request(self, method);
        self.ask(&request);
        request
    }

    /// Sends the ACK of a 2xx.
    pub(crate) fn acknowledge(&mut self, dialog: &mut Dialog, answer: &Response) {
        let ack = dialog.acknowledge(self, answer);
        self.ask(&ack);
    }

    /// Sends `request` and repeats it until it is answered. ACK is sent once.
    pub(crate) fn ask(&mut self, request: &Request) {
        self.user_agent.ask(self.began.elapsed(), request);
        self.send();
    }

    /// Cancels `invite`.
    pub(crate) fn cancel(&mut self, invite: &Request) {
        self.user_agent.cancel(self.began.elapsed(), invite);
        self.send();
    }

    /// Answers a request, and returns the tag that it has at this end.
    pub(crate) fn respond(&mut self, request: &Request, status: u16) -> String {
        let status = StatusCode::new(status).expect("a status the script names");
        let response = self.answer(request, status);
        self.user_agent.respond(self.began.elapsed(), request, &response);
        self.send();
        let tag = response.headers.to_tag().expect("checked by the parser").unwrap_or_default();
        String::from_utf8_lossy(&tag).into_owned()
    }

    /// Receives all that has come and repeats what is due. Says whether anything happened.
    pub(crate) fn turn(&mut self) -> bool {
        let mut busy = false;
        let mut buffer = [0_u8; 65_536];
        while let Some(bytes) = self.poll(&mut buffer) {
            busy = true;
            let message = match self.user_agent.receive(self.began.elapsed(), &bytes) {
                Received::Request(request) => Message::Request(request),
                Received::Response { response, .. } => Message::Response(response),
                Received::Again { message, is_same } => {
                    let is_request = matches!(message, Message::Request(_));
                    assert!(is_same || !is_request, "{}: a repetition has other bytes", self.name);
                    self.repetitions += 1;
                    self.needless += u64::from(match &message {
                        Message::Request(request) => request.method != Method::Ack,
                        Message::Response(it) => {
                            !it.status.is_success() || !is_about(&message, &Method::Invite)
                        }
                    });
                    continue;
                }
                Received::Unreadable(error) => {
                    panic!("{} heard what is not SIP: {error}", self.name)
                }
            };
            assert!(says_where(&message), "{} heard no Contact in {message:?}", self.name);
            self.heard.push(Heard { at: Instant::now(), message });
        }
        self.user_agent.wake(self.began.elapsed());
        self.send();
        busy
    }

    fn poll(&mut self, buffer: &mut [u8]) -> Option<Bytes> {
        match &mut self.way {
            Way::Udp(socket) => {
                socket.recv(buffer).ok().map(|length| Bytes::copy_from_slice(&buffer[..length]))
            }
            Way::Stream(stream) => stream.poll(),
        }
    }

    fn send(&mut self) {
        for (to, bytes) in self.user_agent.take_outputs() {
            for _ in 0..=usize::from(self.doubled) {
                // Loss is what repetitions are for.
                let _is_sent = match &mut self.way {
                    Way::Udp(socket) => socket.send_to(&bytes, to).is_ok(),
                    Way::Stream(stream) => stream.send(&bytes),
                };
            }
        }
    }
}

impl Deref for Agent {
    type Target = UserAgent;

    fn deref(&self) -> &UserAgent {
        &self.user_agent
    }
}

impl DerefMut for Agent {
    fn deref_mut(&mut self) -> &mut UserAgent {
        &mut self.user_agent
    }
}

fn is_about(message: &Message, method: &Method) -> bool {
    message.headers().cseq().expect("checked by the parser").method == *method
}

/// An INVITE and its 2xx say where their sender is reached (RFC 3261 §8.1.1.8, §12.1.1).
fn says_where(message: &Message) -> bool {
    let has_to = match message {
        Message::Request(_) => true,
        Message::Response(response) => response.status.is_success(),
    };
    let contact = message.headers().contact();
    !has_to || !is_about(message, &Method::Invite) || matches!(contact, Ok(Some(_)))
}

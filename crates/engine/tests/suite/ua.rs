//! A scripted user agent: one side of a dialog, whose messages a test delivers itself.

use std::net::SocketAddr;

use sip_message::{Bytes, Message, Method, Request, Response, StatusCode};
use user_agent::{Dialog, UserAgent, cancel_of};

use crate::world::ALICE;

/// One side of a dialog.
#[derive(Clone, Debug)]
pub(crate) struct Ua {
    pub(crate) addr: SocketAddr,
    agent: UserAgent,
    dialog: Dialog,
    last: Option<Request>,
}

impl Ua {
    /// A caller that has not called yet.
    pub(crate) fn caller(name: &str, addr: SocketAddr, call_id: &str) -> Self {
        let mut agent = agent(name, addr, call_id);
        let from = format!("sip:{name}@example.com");
        let mut dialog = Dialog::outgoing(&mut agent, &from, "sip:bob@example.com");
        dialog.call_id = call_id.to_owned().into();
        Self { addr, agent, dialog, last: None }
    }

    /// The called side of the dialog that `request` begins, or belongs to.
    pub(crate) fn callee(name: &str, addr: SocketAddr, request: &Request) -> Self {
        let contact = request.headers.contact().expect("well formed");
        assert!(contact.is_some() || request.method != Method::Invite, "an INVITE has a Contact");
        let agent = agent(name, addr, &text(request.headers.call_id().expect("it has one")));
        let dialog = Dialog::incoming(request, &agent.tag());
        Self { addr, agent, dialog, last: None }
    }

    pub(crate) fn call_id(&self) -> &str {
        std::str::from_utf8(&self.dialog.call_id).expect("the scripts speak ASCII")
    }

    /// This side's dialog, as it names it to others (RFC 3891 §3).
    pub(crate) fn replaces(&self) -> String {
        self.dialog.replaces()
    }

    /// The next request of this side.
    pub(crate) fn request(&mut self, method: &str) -> Bytes {
        let request = self.dialog.request(&mut self.agent, Method::parse(method.as_bytes()));
        self.last.insert(request).print()
    }

    /// The ACK for a 2xx.
    pub(crate) fn ack(&mut self) -> Bytes {
        self.dialog.request(&mut self.agent, Method::Ack).print()
    }

    /// The CANCEL of the last request.
    pub(crate) fn cancel(&self) -> Bytes {
        cancel_of(self.last.as_ref().expect("there is something to cancel")).print()
    }

    /// Notes the other side's tag and contact.
    pub(crate) fn learn(&mut self, response: &Response) {
        self.dialog.confirm(response);
    }

    /// This side's answer to `request`.
    pub(crate) fn answer(&self, request: &Request, status: u16) -> Bytes {
        self.agent.answer(request, StatusCode::new(status).expect("a status")).print()
    }
}

/// Calls of one name and address do not share their branches.
fn agent(name: &str, addr: SocketAddr, call_id: &str) -> UserAgent {
    let mut agent = UserAgent::new(name, addr, addr);
    call_id.clone_into(&mut agent.seed);
    agent
}

/// The INVITE of a new call of Alice's, for a test that needs her phone no further.
pub(crate) fn new_invite(call_id: &str) -> Bytes {
    Ua::caller("alice", ALICE, call_id).request("INVITE")
}

/// The message with each `from` replaced by `to`.
pub(crate) fn replaced(message: &[u8], from: &str, to: &str) -> Bytes {
    String::from_utf8_lossy(message).replace(from, to).into()
}

/// The requests among `messages`.
pub(crate) fn requests(messages: Vec<Message>) -> Vec<Request> {
    let request = |message| match message {
        Message::Request(request) => Some(request),
        Message::Response(_) => None,
    };
    messages.into_iter().filter_map(request).collect()
}

/// The responses among `messages`.
pub(crate) fn responses(messages: Vec<Message>) -> Vec<Response> {
    let response = |message| match message {
        Message::Response(response) => Some(response),
        Message::Request(_) => None,
    };
    messages.into_iter().filter_map(response).collect()
}

/// What each message is, for comparison with a script.
pub(crate) fn names(messages: &[Message]) -> Vec<String> {
    let name = |message: &Message| match message {
        Message::Request(request) => request.method.as_str().into_owned(),
        Message::Response(response) => response.status.code().to_string(),
    };
    messages.iter().map(name).collect()
}

fn text(bytes: &Bytes) -> String {
    String::from_utf8(bytes.to_vec()).expect("the scripts speak ASCII")
}

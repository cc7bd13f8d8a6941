//! What one end of a call knows of it, and the requests that follow from that (RFC 3261 §12).

use sip_message::{Bytes, HeaderName, Method, NameAddr, Request, Response, Uri};

use crate::UserAgent;

/// One end of a call.
#[derive(Clone, Debug)]
pub struct Dialog {
    /// Names the call, together with the tags of both ends.
    pub call_id: Bytes,
    /// This end: the From of its requests.
    pub local: NameAddr,
    /// The other end: the To of this end's requests. It has a tag once it has answered.
    pub remote: NameAddr,
    /// Where the other end is reached: the Request-URI of this end's requests.
    pub target: Uri,
    /// The proxies that want to see every request, the nearest one first.
    pub routes: Vec<Bytes>,
    /// The CSeq number of this end's latest request.
    pub cseq: u32,
    /// The version of the session description that this end sent last.
    pub version: u32,
}

impl Dialog {
    /// A call, or a registration, that is about to begin.
    ///
    /// # Panics
    ///
    /// If `from` or `to` is no URI.
    pub fn outgoing(agent: &mut UserAgent, from: &str, to: &str) -> Self {
        let uri = |text: &str| {
            text.parse::<Uri>().unwrap_or_else(|error| panic!("{text} is no URI: {error}"))
        };
        Self {
            call_id: format!("{}@{}", agent.unique(), agent.local.ip()).into(),
            local: NameAddr::new(uri(from)).with_tag(&agent.tag()),
            remote: NameAddr::new(uri(to)),
            target: uri(to),
            routes: Vec::new(),
            cseq: 0,
            version: 0,
        }
    }

    /// The called end, from the INVITE and the tag that it is answered with (§12.1.1).
    ///
    /// # Panics
    ///
    /// If the INVITE did not come out of the parser.
    pub fn incoming(invite: &Request, tag: &str) -> Self {
        let headers = &invite.headers;
        let remote = headers.from().expect("the parser checks From");
        let contact = headers.contact().ok().flatten();
        Self {
            call_id: headers.call_id().expect("the parser checks Call-ID").clone(),
            local: headers.to().expect("the parser checks To").with_tag(tag),
            // An INVITE without a Contact breaks §8.1.1.8; its sender's address is the next best.
            target: contact.map_or_else(|| remote.uri.clone(), |contact| contact.uri),
            remote,
            routes: headers.values(&HeaderName::RecordRoute).collect(),
            cseq: 0,
            version: 1,
        }
    }

    /// Learns the other end from its 2xx to an INVITE (§12.1.2). A later one may move the other
    /// end, but never changes the route (§12.2.1.2).
    pub fn confirm(&mut self, response: &Response) {
        let headers = &response.headers;
        if self.remote.tag().is_none() {
            self.routes = headers.values(&HeaderName::RecordRoute).collect();
            self.routes.reverse();
        }
        if let Ok(to) = headers.to() {
            self.remote = to;
        }
        if let Ok(Some(contact)) = headers.contact() {
            self.target = contact.uri;
        }
    }

    /// The next request of this end. An ACK has the number of the request before it; an INVITE
    /// offers a session.
    pub fn request(&mut self, agent: &mut UserAgent, method: Method) -> Request {
        if method != Method::Ack {
            self.cseq += 1;
        }
        let mut request = Request::new(method.clone(), self.target.clone());
        let headers = &mut request.headers;
        let (local, branch) = (agent.local, agent.unique());
        let over = agent.transport.to_ascii_uppercase();
        headers.push(HeaderName::Via, format!("SIP/2.0/{over} {local};branch=z9hG4bK{branch}"));
        headers.push(HeaderName::MaxForwards, "70");
        for route in &self.routes {
            headers.push(HeaderName::Route, route.clone());
        }
        headers.push(HeaderName::From, self.local.print());
        headers.push(HeaderName::To, self.remote.print());
        headers.push(HeaderName::CallId, self.call_id.clone());
        headers.push(HeaderName::CSeq, format!("{} {method}", self.cseq));
        if says_where(&method) {
            headers.push(HeaderName::Contact, agent.contact());
        }
        if method == Method::Invite {
            self.version += 1;
            if !agent.allow.is_empty() {
                headers.push(HeaderName::Allow, agent.allow);
            }
            headers.push(HeaderName::ContentType, "application/sdp");
            request.body = agent.session(self.version);
        }
        request
    }

    /// The ACK of a 2xx to this end's INVITE, from which the dialog learns first (§13.2.2.4).
    pub fn acknowledge(&mut self, agent: &mut UserAgent, response: &Response) -> Request {
        self.confirm(response);
        let mut ack = self.request(agent, Method::Ack);
        set_cseq(&mut ack, response.headers.cseq().map_or(self.cseq, |cseq| cseq.number));
        ack
    }

    /// How this end names the dialog to others: they will ask the other end for it (RFC 3891 §3).
    pub fn replaces(&self) -> String {
        let tag = |end: &NameAddr| {
            String::from_utf8_lossy(&end.tag().cloned().unwrap_or_default()).into_owned()
        };
        let call_id = String::from_utf8_lossy(&self.call_id);
        format!("{call_id};to-tag={};from-tag={}", tag(&self.remote), tag(&self.local))
    }
}

/// Requests that begin or refresh a dialog, or register, say where their sender is reached.
fn says_where(method: &Method) -> bool {
    use Method::{Invite, Notify, Refer, Register, Subscribe, Update};
    matches!(method, Invite | Notify | Refer | Register | Subscribe | Update)
}

/// The CANCEL of `invite`, whose transaction it names by the same branch (§9.1).
pub fn cancel_of(invite: &Request) -> Request {
    hop_by_hop(invite, Method::Cancel)
}

/// The ACK of an answer other than 2xx: it belongs to the INVITE's transaction, and has the To of
/// the answer (§17.1.1.3).
pub fn ack_of_refusal(invite: &Request, response: &Response) -> Request {
    let mut ack = hop_by_hop(invite, Method::Ack);
    if let Some(to) = response.headers.get(&HeaderName::To) {
        ack.headers.set(HeaderName::To, to.clone());
    }
    ack
}

fn hop_by_hop(invite: &Request, method: Method) -> Request {
    use HeaderName::{CSeq, CallId, From, MaxForwards, Route, To, Via};
    let mut request = Request::new(method, invite.uri.clone());
    for (name, value) in invite.headers.iter() {
        if matches!(name, Via | MaxForwards | Route | From | To | CallId | CSeq) {
            request.headers.push(name.clone(), value.clone());
        }
    }
    set_cseq(&mut request, invite.headers.cseq().map_or(0, |cseq| cseq.number));
    request
}

fn set_cseq(request: &mut Request, number: u32) {
    let value = format!("{number} {}", request.method);
    request.headers.set(HeaderName::CSeq, value);
}

//! The far ends of a flow: user agents that a script can make say anything.
//!
//! They have no timers and no opinions. What they send is printed, with whatever lines the script
//! adds, and parsed as a datagram would be.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr};

use bytes::Bytes;
use sip_message::{
    HeaderName, Limits, Message, Method, Request, Response, StatusCode, Uri, parse_datagram,
};
use user_agent::{Dialog, UserAgent, ack_of_refusal, cancel_of};

use crate::command::Command;

/// Who plays, and the last number of its address in 192.0.2.0/24.
const CAST: [(&str, u8); 5] = [("alice", 1), ("bob", 2), ("carol", 3), ("eve", 4), ("proxy", 9)];

/// The name of whoever is at `addr`.
pub(crate) fn name_of(addr: SocketAddr) -> String {
    CAST.iter()
        .find(|(_, host)| SocketAddr::from((Ipv4Addr::new(192, 0, 2, *host), 5060)) == addr)
        .map_or_else(|| addr.to_string(), |(name, _)| (*name).to_owned())
}

/// One user agent.
#[derive(Debug)]
pub(crate) struct Deskset {
    pub(crate) name: &'static str,
    pub(crate) addr: SocketAddr,
    agent: UserAgent,
    cseq: u32,
    branches: u32,
    sent: BTreeMap<(String, String), Request>,
    /// The latest INVITE, or else the first SUBSCRIBE, and the dialog that it was sent in.
    invite: Option<(Request, Dialog)>,
    received: Vec<Request>,
    answers: Vec<Response>,
    dialog: Option<Dialog>,
}

pub(crate) fn cast() -> Vec<Deskset> {
    CAST.iter().map(|&(name, host)| Deskset::new(name, host)).collect()
}

fn text(bytes: &Bytes) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

impl Deskset {
    fn new(name: &'static str, host: u8) -> Self {
        let addr = (Ipv4Addr::new(192, 0, 2, host), 5060).into();
        Self {
            name,
            addr,
            agent: UserAgent::new(name, addr, addr),
            cseq: if name == "alice" { 0 } else { 100 },
            branches: 0,
            sent: BTreeMap::new(),
            invite: None,
            received: Vec::new(),
            answers: Vec::new(),
            dialog: None,
        }
    }

    /// Takes what the call sent.
    pub(crate) fn hear(&mut self, message: &Message) {
        match message {
            Message::Request(request) => self.received.push(request.clone()),
            Message::Response(response) => {
                self.answers.push(response.clone());
                self.learn_dialog(response);
            }
        }
    }

    /// Its dialog as it names it to others (RFC 3891 §3): by the tags of whom they will ask.
    pub(crate) fn names_its_dialog(&self) -> String {
        self.dialog.as_ref().map(Dialog::replaces).unwrap_or_default()
    }

    /// An answer to our INVITE names the far end of the dialog and the way to it.
    fn learn_dialog(&mut self, response: &Response) {
        let is_tagged = response.headers.to_tag().is_ok_and(|tag| tag.is_some());
        if let Some((first, dialog)) = &mut self.invite
            && response.headers.cseq().is_ok_and(|cseq| cseq.method == first.method)
            && is_tagged
            && response.status.code() < 300
        {
            dialog.confirm(response);
            self.dialog = Some(dialog.clone());
        }
    }

    /// What `command` makes this user agent send: a request, unless it has no reason to.
    pub(crate) fn request(&mut self, command: &Command) -> Option<Request> {
        let method = command.word(1).to_owned();
        let branch = self.branch(command);
        let again = (branch.clone(), method.clone());
        if let Some(request) = self.sent.get(&again) {
            return Some(request.clone());
        }
        let mut begun = None;
        let mut request = match method.as_str() {
            "ACK" => self.ack(command, &branch)?,
            "CANCEL" => self.cancel(command)?,
            _ => {
                let (dialog, request) = self.fresh(command, &method, &branch)?;
                begun = (method == "INVITE" || method == "SUBSCRIBE" && self.invite.is_none())
                    .then_some(dialog);
                request
            }
        };
        let hops = command.option("mf").unwrap_or("70");
        request.headers.set(HeaderName::MaxForwards, hops.to_owned());
        let Message::Request(request) = self.finish(command, &request.print())? else {
            return None;
        };
        if let Some(dialog) = begun {
            self.invite = Some((request.clone(), dialog));
        }
        self.sent.insert(again, request.clone());
        Some(request)
    }

    fn branch(&mut self, command: &Command) -> String {
        let raw = command.option("rawbranch").map(str::to_owned);
        raw.or_else(|| command.option("branch").map(|branch| format!("z9hG4bK{branch}")))
            .unwrap_or_else(|| {
                self.branches += 1;
                format!("z9hG4bK{}{}", self.name, self.branches)
            })
    }

    fn set_branch(&self, request: &mut Request, branch: &str) {
        let via = format!("SIP/2.0/UDP {};branch={branch}", self.addr);
        request.headers.set(HeaderName::Via, via);
    }

    fn fresh(
        &mut self,
        command: &Command,
        method: &str,
        branch: &str,
    ) -> Option<(Dialog, Request)> {
        self.cseq += 1;
        if let Some(cseq) = command.option("cseq") {
            self.cseq = cseq.parse().expect("a CSeq is a number");
        }
        let mut dialog = match &self.dialog {
            Some(dialog) if !command.has("new") => dialog.clone(),
            Some(_) | None => self.outside(command)?,
        };
        let mut request = dialog.request(&mut self.agent, Method::parse(method.as_bytes()));
        self.set_branch(&mut request, branch);
        request.body = Bytes::new();
        let headers = &mut request.headers;
        headers.set(HeaderName::CSeq, format!("{} {method}", self.cseq));
        headers.remove(&HeaderName::ContentType);
        headers.remove(&HeaderName::Contact);
        if matches!(method, "INVITE" | "UPDATE" | "SUBSCRIBE" | "REFER")
            && let Some(contact) = self.contact(command)
        {
            headers.push(HeaderName::Contact, contact);
        }
        Some((dialog, request))
    }

    /// What a request is sent in that belongs to no dialog yet.
    fn outside(&mut self, command: &Command) -> Option<Dialog> {
        let user = command.word(2);
        let to =
            if user.contains(':') { user.to_owned() } else { format!("sip:{user}@example.com") };
        to.parse::<Uri>().ok()?;
        let from = format!("sip:{}@example.com", self.name);
        let mut dialog = Dialog::outgoing(&mut self.agent, &from, &to);
        dialog.call_id = format!("call-{}", command.option("call").unwrap_or(self.name)).into();
        if let Some(tag) = command.option("totag") {
            dialog.remote.set_tag(tag);
        }
        Some(dialog)
    }

    /// Where it says that it is reached: at its address, or as the script has it.
    fn contact(&self, command: &Command) -> Option<String> {
        match command.option("contact") {
            Some("none") => None,
            Some(place) => Some(format!("<sip:{}@{place}>", self.name)),
            None => Some(format!("<sip:{}@{}>", self.name, self.addr.ip())),
        }
    }

    /// What the script adds to a message: header lines, a record-route, a session description.
    fn finish(&self, command: &Command, printed: &Bytes) -> Option<Message> {
        let printed = text(printed);
        let mut whole = printed.split("Content-Length").next().unwrap_or(&printed).to_owned();
        if command.option("rr").is_some() {
            whole.push_str("Record-Route: <sip:192.0.2.9;lr>\r\n");
        }
        for header in &command.headers {
            let _ = write!(whole, "{header}\r\n");
        }
        let body =
            command.option("sdp").map(|version| self.sdp(command, version)).unwrap_or_default();
        if !body.is_empty() {
            whole.push_str("Content-Type: application/sdp\r\n");
        }
        let _ = write!(whole, "Content-Length: {}\r\n\r\n{body}", body.len());
        // An engine refuses what does not parse before any call hears of it.
        parse_datagram(&Bytes::from(whole), &Limits::default()).ok()
    }

    fn sdp(&self, command: &Command, version: &str) -> String {
        let port = command.option("port").unwrap_or("4000");
        let (name, ip) = (self.name, self.addr.ip());
        format!(
            "v=0\r\no={name} 1 {version} IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\n\
             m=audio {port} RTP/AVP 0\r\n"
        )
    }

    /// The ACK of the latest final answer to an INVITE: of a 2xx end to end, of a failure hop by
    /// hop.
    fn ack(&mut self, command: &Command, branch: &str) -> Option<Request> {
        let is_meant = |answer: &&Response| answer.status.is_final() && is_to_invite(answer);
        let answer = self.answers.iter().rev().find(is_meant).cloned()?;
        let (invite, _) = self.invite.as_ref()?;
        let mut ack = if answer.status.is_success() {
            let mut ack = self.dialog.clone()?.acknowledge(&mut self.agent, &answer);
            self.set_branch(&mut ack, branch);
            ack
        } else {
            ack_of_refusal(invite, &answer)
        };
        if let Some(number) = command.option("cseq") {
            ack.headers.set(HeaderName::CSeq, format!("{number} ACK"));
        }
        Some(ack)
    }

    /// The CANCEL of the latest INVITE.
    fn cancel(&self, command: &Command) -> Option<Request> {
        let mut cancel = cancel_of(&self.invite.as_ref()?.0);
        if let Some(own) = command.option("branch") {
            self.set_branch(&mut cancel, &format!("z9hG4bK{own}"));
        }
        if let Some(tag) = command.option("fromtag") {
            let from = cancel.headers.from().ok()?.with_tag(tag);
            cancel.headers.set(HeaderName::From, from.print());
        }
        Some(cancel)
    }

    /// The latest request of `method` that this user agent heard.
    pub(crate) fn heard(&self, method: Option<&str>) -> Option<Request> {
        let matches = |request: &&Request| match method {
            Some(method) => request.method.as_bytes() == method.as_bytes(),
            None => request.method != Method::Ack,
        };
        self.received.iter().rev().find(matches).cloned()
    }

    /// What `command` makes this user agent answer to `request`.
    pub(crate) fn answer(&mut self, command: &Command, request: &Request) -> Option<Response> {
        let code = command.word(1).parse().ok().and_then(StatusCode::new);
        let code = code.expect("an answer begins with a status code");
        let mut response = Response::to_request(request, code);
        let reason = command.words.get(1..).unwrap_or_default().join(" ");
        if !reason.is_empty() {
            response.reason = Bytes::from(reason);
        }
        let headers = &mut response.headers;
        let own = format!("{}-tag", self.name);
        let tag = command.option("tag").unwrap_or(&own);
        let to = headers.to().expect("the call writes a To");
        if code.code() > 100 && to.tag().is_none() && tag != "none" {
            headers.set(HeaderName::To, to.with_tag(tag).print());
        }
        let forms = request.method == Method::Invite && code.code() > 100 && code.code() < 300;
        if (forms || (request.method == Method::Update && code.is_success()))
            && let Some(contact) = self.contact(command)
        {
            headers.set(HeaderName::Contact, contact);
        }
        if let Some(method) = command.option("method") {
            let number = headers.cseq().expect("the call writes a CSeq").number;
            headers.set(HeaderName::CSeq, format!("{number} {method}"));
        }
        if command.has("vias") {
            response.reason = Bytes::from_static(b"OK");
            headers.push(HeaderName::Via, "SIP/2.0/UDP 192.0.2.66;branch=z9hG4bKother");
        }
        let own_end = headers.to().expect("the call writes a To");
        if forms {
            let known = self.dialog.take().map(|dialog| dialog.routes).unwrap_or_default();
            let mut dialog = Dialog::incoming(request, "");
            dialog.local = own_end;
            dialog.routes = match command.option("rr") {
                Some(_) => vec![Bytes::from_static(b"<sip:192.0.2.9;lr>")],
                None => known,
            };
            self.dialog = Some(dialog);
        }
        match self.finish(command, &response.print())? {
            Message::Response(response) => Some(response),
            Message::Request(_) => None,
        }
    }
}

fn is_to_invite(response: &Response) -> bool {
    response.headers.cseq().is_ok_and(|cseq| cseq.method == Method::Invite)
}

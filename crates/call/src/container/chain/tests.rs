//! Calls with applications, stepped by hand. The test plays the server of each application, so it
//! can answer any event with any actions, at any later moment.

mod agents;
mod asking;
mod connected;
mod corners;
mod golden;
mod hearing;
mod hunting;
mod identities;
mod linking;
mod naming;
mod options;
mod proxying;
mod publishing;
mod random;
mod reaching;
mod referring;
mod refusing;
mod reliable;
mod sessions;
mod silence;
mod sound;
mod sound_check;
mod sound_corners;
mod subscribing;
mod terminating;
mod watching;
mod web;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bytes::Bytes;
use interface::host::{Deployed, Remote, Runs};
use interface::{EventKind, Value, json};
use sip_message::{HeaderName, Message, Method, Request, Response};

use crate::state::chain::OpenKind;
use crate::tests::{Sent, World, key, secs, setting, tagged};
use crate::{
    Call, Cdr, Destination, Effect, Heard, Input, NoticeKind, Question, QuestionId, Replied,
    Setting, Told,
};

/// By the last byte of their addresses, from 1 on.
const PHONES: [&str; 4] = ["alice", "bob", "desk", "mobile"];

fn address(phone: &str) -> SocketAddr {
    let (last, _) = (1..).zip(PHONES).find(|(_, name)| *name == phone).expect("a phone");
    SocketAddr::from(([192, 0, 2, last], 5060))
}

fn uri(phone: &str) -> String {
    format!("sip:{phone}@{}", address(phone).ip())
}

fn dial(phone: &str) -> Value {
    json!({ "type": "dial", "leg": phone, "to": { "uri": uri(phone) }, "ring_ms": 10_000 })
}

fn link(one: &str, other: &str) -> Value {
    json!({ "type": "link", "one": one, "other": other })
}

fn answer(leg: &str, status: u16) -> Value {
    json!({ "type": "answer", "leg": leg, "reply": { "status": status } })
}

fn timer(seconds: u64) -> Value {
    json!({ "type": "timer", "name": "t", "after_ms": seconds * 1000 })
}

fn just(action: &str) -> Value {
    json!({ "type": action })
}

fn deployed(name: &str) -> Deployed {
    Deployed {
        part: interface::host::Part::Ordinary,
        name: name.into(),
        version: String::new(),
        methods: vec!["INVITE".into(), "MESSAGE".into()],
        events: EventKind::ALL.iter().copied().filter(|kind| *kind != EventKind::Refused).collect(),
        services: ["billing".into()].into(),
        runs: Runs::Remote(Remote::default()),
    }
}

struct Stage {
    world: World,
    /// What each phone has received.
    got: BTreeMap<&'static str, Vec<Message>>,
    cseq: u32,
}

impl Stage {
    fn new(names: &[&str]) -> Self {
        let chain = names.iter().copied().map(deployed).collect();
        Self { world: World::with(Setting { chain, ..setting() }), got: BTreeMap::new(), cseq: 0 }
    }

    /// Alice has called.
    fn called(names: &[&str]) -> Self {
        let mut stage = Self::new(names);
        assert_eq!(stage.call(), "100>alice");
        stage
    }

    /// Alice talks with Bob through applications that have heard all events.
    fn talking(names: &[&str]) -> Self {
        let mut stage = Self::called(names);
        for name in names {
            stage.hears(name, "begin", &[]);
        }
        assert_eq!(stage.responds("bob", Method::Invite, 200), "200>alice");
        assert_eq!(stage.sends("alice", Method::Ack), "ACK>bob");
        for name in names {
            stage.hears(name, "answered next", &[]);
        }
        stage
    }

    /// `INVITE>bob 180>alice`: what was sent, and to whom.
    fn note(&mut self, sent: Vec<Sent>) -> String {
        let each = sent.into_iter().map(|Sent { to, message }| {
            let phone = PHONES.into_iter().find(|phone| to == Destination::from(address(phone)));
            let phone = phone.unwrap_or("?");
            let what = match &message {
                Message::Request(request) => request.method.to_string(),
                Message::Response(response) => response.status.to_string(),
            };
            self.got.entry(phone).or_default().push(message);
            format!("{what}>{phone}")
        });
        each.collect::<Vec<_>>().join(" ")
    }

    fn input(&mut self, input: Input<'_>) -> String {
        let sent = self.world.input(input);
        self.note(sent)
    }

    fn after(&mut self, seconds: u64) -> String {
        let sent = self.world.after(secs(seconds));
        self.note(sent)
    }

    fn request(&mut self, phone: &str, request: &Request) -> String {
        self.input(Input::Request { request, source: address(phone).into() })
    }

    fn call(&mut self) -> String {
        let invite = self.world.invite();
        self.request("alice", &invite)
    }

    fn cancel(&mut self) -> String {
        self.request("alice", &self.world.cancel())
    }

    fn requests(&self, phone: &str) -> impl DoubleEndedIterator<Item = &Request> {
        self.got.get(phone).into_iter().flatten().filter_map(|message| match message {
            Message::Request(request) => Some(request),
            Message::Response(_) => None,
        })
    }

    fn responses(&self, phone: &str) -> impl DoubleEndedIterator<Item = &Response> {
        self.got.get(phone).into_iter().flatten().filter_map(|message| match message {
            Message::Request(_) => None,
            Message::Response(response) => Some(response),
        })
    }

    fn last(&self, phone: &str, method: Method) -> &Request {
        self.requests(phone).rfind(|request| request.method == method).expect("it got one")
    }

    /// The last message that a phone got, as text.
    fn text(&self, phone: &str) -> String {
        String::from_utf8_lossy(&self.got[phone].last().expect("it got one").print()).into()
    }

    /// A phone responds to the last request of this method.
    fn responds(&mut self, phone: &str, method: Method, status: u16) -> String {
        let request = self.last(phone, method).clone();
        self.response(phone, &response_to(&request, phone, status))
    }

    fn response(&mut self, phone: &str, response: &Response) -> String {
        self.input(Input::Response { response, source: address(phone).into() })
    }

    /// A request of a phone within its newest dialog, along its route set.
    fn within(&mut self, phone: &str, method: Method) -> Option<Request> {
        let (mut request, headers) = if phone == "alice" {
            let made = |it: &&Response| {
                matches!(it.status.code(), 101..=299) && it.headers.contains(&HeaderName::Contact)
            };
            let response = self.responses(phone).rfind(made)?.clone();
            (self.world.within(method, &response), response.headers)
        } else {
            let begins =
                |it: &&Request| it.method == Method::Invite && it.headers.to_tag() == Ok(None);
            let invite = self.requests(phone).rfind(begins)?.clone();
            self.cseq += u32::from(method != Method::Ack);
            let mut request = self.world.bobs(method, self.cseq, &invite);
            let via = format!(
                "SIP/2.0/UDP {};branch=z9hG4bK{}{}",
                address(phone),
                request.method,
                self.cseq
            );
            request.headers.set(HeaderName::Via, via);
            request
                .headers
                .set(HeaderName::From, invite.headers.to().ok()?.with_tag(phone).print());
            request.headers.set(HeaderName::Contact, format!("<{}>", uri(phone)));
            (request, invite.headers)
        };
        for route in headers.values(&HeaderName::RecordRoute) {
            request.headers.push(HeaderName::Route, route);
        }
        Some(request)
    }

    fn sends(&mut self, phone: &str, method: Method) -> String {
        let request = self.within(phone, method).expect("it has a dialog");
        self.request(phone, &request)
    }

    /// The step that the server of an application is asked about.
    fn step(&self, name: &str) -> Option<(QuestionId, Value)> {
        let mut questions = self.world.call.crossing.chain.questions.iter();
        let open = questions.find(|it| it.kind == OpenKind::Step && it.application == name)?;
        Some((QuestionId(open.id), serde_json::from_slice(&open.body).expect("JSON")))
    }

    /// The server is asked about this event, such as `failed desk 486`, and answers with actions.
    #[track_caller]
    fn hears(&mut self, name: &str, event: &str, actions: &[Value]) -> String {
        let (id, step) = self.step(name).expect("the server is asked");
        let parts = ["type", "leg", "name", "status", "why"].into_iter();
        let parts = parts.filter_map(|field| Some(step["event"].get(field)?.to_string()));
        assert_eq!(parts.collect::<Vec<_>>().join(" ").replace('"', ""), event);
        self.replies(id, &json!({ "actions": actions }))
    }

    fn replies(&mut self, id: QuestionId, body: &Value) -> String {
        self.input(Input::Replied(&Replied {
            id,
            result: Ok(body.to_string().into()),
            affinity: None,
        }))
    }

    fn tell(&mut self, name: &str, key: &str, once: &str) -> Heard {
        let (application, key, idempotency_key) = (name.into(), key.into(), once.into());
        self.input(Input::Told(&Told {
            ticket: 1,
            application,
            key,
            idempotency_key,
            body: "{}".into(),
        }));
        let heard = self.world.accounts.iter().rfind(|it| matches!(it, Effect::Heard { .. }));
        let Some(Effect::Heard { heard, .. }) = heard else { panic!("no answer") };
        heard.clone()
    }

    /// Another site goes on with what has crossed.
    fn take_over(&mut self) -> String {
        self.world.call = self.world.crossed(secs(0), self.world.now);
        self.input(Input::Activate)
    }

    fn accounts(&self) -> Vec<&Cdr> {
        let all = self.world.accounts.iter();
        all.filter_map(|it| if let Effect::Cdr(one) = it { Some(&**one) } else { None }).collect()
    }

    /// `payer dialled reached ended_by` of the only accounting record.
    #[track_caller]
    fn account(&self) -> String {
        let [Cdr { payer, dialled, reached, ended_by, .. }] = self.accounts()[..] else {
            panic!("{:?}", self.accounts());
        };
        [payer, dialled, reached, ended_by].map(|it| String::from_utf8_lossy(it)).join(" ")
    }

    fn questions(&self) -> Vec<&Question> {
        let all = self.world.accounts.iter();
        all.filter_map(|it| if let Effect::Ask(one) = it { Some(&**one) } else { None }).collect()
    }

    fn notices(&self, kind: NoticeKind) -> Vec<&str> {
        let all = self.world.accounts.iter();
        let all = all.filter_map(|it| if let Effect::Notice(one) = it { Some(one) } else { None });
        all.filter(|notice| notice.kind == kind).map(|notice| notice.text.as_str()).collect()
    }
}

fn response_to(request: &Request, phone: &str, status: u16) -> Response {
    let mut response = tagged(request, status, phone);
    response.headers.set(HeaderName::Contact, format!("<{}>", uri(phone)));
    if status == 200 && request.method == Method::Invite {
        let ip = address(phone).ip();
        response.headers.push(HeaderName::ContentType, "application/sdp");
        response.body = format!(
            "v=0\r\no={phone} 5 5 IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\n\
             m=audio 5000 RTP/AVP 0\r\na=sendrecv\r\n"
        )
        .into();
    }
    response
}

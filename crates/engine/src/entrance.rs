//! The admission stage of an engine, with the requests that wait there for an answer about a user.
//!
//! It stands between parsing a request and finding its call. So what it refuses costs no lock and
//! no put, and no application sees it (RFC 3261 §26.3.2.4). The rules are in the crate `admission`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use admission::{Admission, Arrived, Name, Question, Refusal, Stop, User};
use call::{QuestionId, Replied, Setting, Whom};
use interface::identity::Identity;
use interface::{Value, json};
use sip_message::{HeaderName, Method, Request, StatusCode};
use vocab::{CallKey, Instant, TokenKind, TokenSecret};

use crate::find_call::read_request;
use crate::ingress::Incoming;
use crate::stateless;

/// Requests that wait for an answer, and their bytes.
const WAITING_MAX: usize = 8_192;
const WAITING_BYTES_MAX: usize = 16 << 20;
/// What the built-in applications take, for the answer to an OPTIONS.
const ALLOW: &str = "INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE, INFO, MESSAGE, REFER, NOTIFY";

/// What becomes of a request.
pub(crate) enum Entry {
    /// It goes on to its call.
    Passes,
    /// It passes, and the log tells of it.
    Emergency(Box<call::Notice>),
    /// It asks whether this server lives.
    Pings,
    /// It acknowledges an answer that was given without a state.
    Ends,
    Stops(Stop),
}

pub(crate) struct Entrance {
    pub(crate) admission: Admission,
    /// By the hash of their question.
    waiting: BTreeMap<CallKey, Waiting>,
    wakes: BTreeSet<(Instant, CallKey)>,
    /// Those whose waiting is over, each with the moment at which it came.
    ready: VecDeque<(Incoming, Instant)>,
    len: usize,
    bytes: usize,
}

struct Waiting {
    question: Question,
    until: Instant,
    requests: Vec<(Incoming, Instant)>,
}

impl Entrance {
    pub(crate) fn new(config: admission::Config, secret: &TokenSecret) -> Self {
        Self {
            admission: Admission::new(config, secret),
            waiting: BTreeMap::new(),
            wakes: BTreeSet::new(),
            ready: VecDeque::new(),
            len: 0,
            bytes: 0,
        }
    }

    /// Judges a request that came at `since`.
    pub(crate) fn judge(
        &mut self,
        (now, since): (Instant, Instant),
        incoming: &mut Incoming,
        setting: &Setting,
        stats: &mut admission::Stats,
    ) -> Entry {
        let (secret, request) = (&setting.secret, &mut incoming.request);
        if incoming.is_admitted || is_probe(request, secret) {
            return Entry::Passes;
        }
        let arrived = Arrived {
            now,
            wall_s: setting.wall_ms(now) / 1000,
            since,
            source: incoming.source.addr,
            is_secure: incoming.source.transport.is_secure(),
            id: incoming.identity,
            is_for_a_dialog: request.method == Method::Invite
                && call::is_for_a_dialog(&request.headers, secret),
        };
        let tag = request.headers.to_tag().ok().flatten();
        let is_hop_by_hop = matches!(request.method, Method::Ack | Method::Cancel);
        let is_open = self.admission.is_open_to(arrived.source);
        let judged = match tag {
            Some(tag)
                if request.method == Method::Ack && tag == stateless::tag(request, secret) =>
            {
                return Entry::Ends;
            }
            // Every dialog that leads through us has a token of ours.
            Some(_) if !is_hop_by_hop && !is_open && read_request(request, secret).is_none() => {
                let status = StatusCode::CALL_DOES_NOT_EXIST;
                Err(Refusal::new(status, status.default_reason()).into())
            }
            None if request.method == Method::Options
                && request.uri.user().is_none()
                && !is_open =>
            {
                return Entry::Pings;
            }
            None if !is_hop_by_hop => {
                let admitted = match self.admission.judge(request, &arrived, stats) {
                    Ok(admitted) => admitted,
                    Err(stop) => return Entry::Stops(stop),
                };
                incoming.quotas = admitted.quotas;
                if admitted.identity.is_emergency {
                    return Entry::Emergency(emergency_notice(request, &admitted.identity));
                }
                Ok(())
            }
            Some(_) | None => self.admission.judge_within(request, &arrived, stats),
        };
        judged.map_or_else(Entry::Stops, |()| Entry::Passes)
    }

    pub(crate) fn has_room(&self, incoming: &Incoming) -> bool {
        self.len < WAITING_MAX && self.bytes + incoming.raw.len() <= WAITING_BYTES_MAX
    }

    /// Lets a request wait. Says whether it is the first one for its question, which is then asked.
    pub(crate) fn keep(
        &mut self,
        (question, until): (&Question, Instant),
        request: (Incoming, Instant),
        secret: &TokenSecret,
    ) -> bool {
        self.len += 1;
        self.bytes += request.0.raw.len();
        let key = key_of(question, secret);
        let waiting = self.waiting.entry(key).or_insert_with(|| {
            self.wakes.insert((until, key));
            Waiting { question: question.clone(), until, requests: Vec::with_capacity(1) }
        });
        waiting.requests.push(request);
        waiting.requests.len() == 1
    }

    fn release(&mut self, key: CallKey) -> Option<Question> {
        let Waiting { question, until, requests } = self.waiting.remove(&key)?;
        self.wakes.remove(&(until, key));
        self.len -= requests.len();
        self.bytes -= requests.iter().map(|(incoming, _)| incoming.raw.len()).sum::<usize>();
        self.ready.extend(requests);
        Some(question)
    }

    pub(crate) fn hear_directory(
        &mut self,
        now: Instant,
        (name, user): (Name, Option<Arc<User>>),
        secret: &TokenSecret,
    ) {
        self.admission.is(now, &name, user);
        if !self.waiting.is_empty() {
            self.release(key_of(&Question::WhoIs(name), secret));
        }
    }

    /// The reply to a [`lookup`].
    pub(crate) fn hear_registrations(&mut self, now: Instant, replied: &Replied) {
        let Some(Question::WhereIs(name)) = self.release(replied.id.0) else { return };
        let body =
            replied.result.as_ref().ok().and_then(|it| str::from_utf8(it).ok()?.parse().ok());
        let body: Value = body.unwrap_or_default();
        let phones = body["phones"].as_array().into_iter().flatten();
        let sources: Vec<SocketAddr> =
            phones.filter_map(|phone| phone["source"].as_str()?.parse().ok()).collect();
        self.admission.is_at(now, &name, &sources);
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.wakes.first().map_or(Instant::NEVER, |(at, _)| *at)
    }

    /// The next request that is to be judged again.
    pub(crate) fn take_ready(&mut self, now: Instant) -> Option<(Incoming, Instant)> {
        if let Some(&(_, key)) = self.wakes.first().filter(|(at, _)| *at <= now) {
            self.release(key);
        }
        self.ready.pop_front()
    }
}

/// The notice comes before the call has a record, so that a call which then fails is logged too.
fn emergency_notice(request: &Request, caller: &Identity) -> Box<call::Notice> {
    let who = caller.uri().or(caller.peer.as_deref()).unwrap_or("an unknown caller");
    let mut text = format!("{who} calls {}", request.uri);
    text.extend(caller.source.map(|address| format!(" from {address}")));
    let asserted = request.headers.addresses(HeaderName::PAssertedIdentity).unwrap_or_default();
    let number = asserted.iter().find(|address| !address.uri.is_sip());
    text.extend(number.map(|number| format!(" as {}", number.uri)));
    let call_id = request.headers.call_id().map(|id| String::from_utf8_lossy(id).into_owned());
    Box::new(call::Notice {
        application: String::new(),
        call: call_id.unwrap_or_default(),
        kind: call::NoticeKind::Emergency,
        text,
    })
}

fn key_of(question: &Question, secret: &TokenSecret) -> CallKey {
    let (kind, Name { name, domain }) = match question {
        Question::WhoIs(name) => ("who is", name),
        Question::WhereIs(name) => ("where is", name),
    };
    secret.call_key(&[kind.as_bytes(), name.as_bytes(), domain.as_bytes()])
}

/// In place of the call that asks the service `registrations`, when the stage does.
pub(crate) const NO_CALL: CallKey = CallKey([0; 16]);

/// The question for the phones of a user.
pub(crate) fn lookup(name: Name, secret: &TokenSecret) -> call::Question {
    let service = interface::REGISTRATIONS.into();
    call::Question {
        key: NO_CALL,
        body: json!({ "user": name.uri().to_string() }).to_string().into(),
        id: QuestionId(key_of(&Question::WhereIs(name), secret)),
        call: String::new(),
        application: String::new(),
        whom: Whom::Service { service, name: String::new(), is_tell: false },
        within: Duration::ZERO,
        is_repeated: false,
        affinities: Vec::new(),
    }
}

/// RFC 3261 §11.2: an OPTIONS gets what an INVITE would get.
pub(crate) fn pong(takes_calls: bool) -> Refusal {
    let status = if takes_calls { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let mut answer = Refusal::new(status, status.default_reason());
    answer.headers.push(HeaderName::Allow, ALLOW);
    answer.headers.push(HeaderName::Accept, "application/sdp");
    answer
}

/// Whether a witness has sent it. Its token holds for one Call-ID and From tag.
pub(crate) fn is_probe(request: &Request, secret: &TokenSecret) -> bool {
    let user = request.uri.user().filter(|_| request.method == Method::Options);
    user.and_then(|user| secret.read(user)).is_some_and(|token| {
        let (Ok(call_id), Ok(Some(tag))) = (request.headers.call_id(), request.headers.from_tag())
        else {
            return false;
        };
        token.kind == TokenKind::Probe && token.key == secret.call_key(&[call_id, &tag])
    })
}

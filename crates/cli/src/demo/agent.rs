//! One end of all calls of the demo: a telephone for each, and what its user would tell of it.
//!
//! Time is an argument and datagrams are values; [`super::line`] owns the socket.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use sip_message::{
    Bytes, Limits, Message, Method, Request, Response, StatusCode, Uri, parse_datagram,
};
use user_agent::{Fact, Phone, Standing};

/// RFC 3261 §17.1: 64*T1, after which nobody answers any more.
pub(super) const GIVE_UP: Duration = Duration::from_secs(32);
const RINGS_FOR: Duration = Duration::from_millis(50);

/// Which end of the demo's calls an agent is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Caller,
    Callee,
}

impl Side {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Caller => "caller",
            Self::Callee => "callee",
        }
    }
}

/// What one end of a call was told, in the order of time.
#[derive(Clone, Debug, Default)]
pub(super) struct Facts {
    /// When the call was answered: the 2xx came, or its ACK did.
    pub(super) answered_at: Option<Instant>,
    /// How it ended.
    pub(super) over: Option<Over>,
    /// Refreshes that the site made by itself. Repetitions are not counted.
    pub(super) refreshed_at: Vec<Instant>,
    /// Re-INVITEs of the other agent that arrived here.
    pub(super) relayed: u32,
    /// BYE requests, repetitions not counted.
    pub(super) byes: u32,
    /// Requests whose CSeq number was not above that of the request before.
    pub(super) cseq_back: u32,
    /// 2xx responses that were never acknowledged.
    pub(super) no_ack: u32,
    /// What became of this end's requests in the answered call.
    pub(super) outcomes: Vec<Outcome>,
}

/// How a call ended at one end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Over {
    /// This agent hung up, and its BYE was answered so (`None`: not at all).
    HungUp(Option<u16>),
    /// A BYE arrived.
    PeerHungUp,
    /// The INVITE was refused so (`None`: not answered).
    Refused(Option<u16>),
}

/// What became of one request.
#[derive(Clone, Debug)]
pub(super) struct Outcome {
    pub(super) method: Method,
    /// Its final response, `None` when there was none in 64*T1.
    pub(super) status: Option<u16>,
    /// When it was sent for the first time.
    pub(super) sent_at: Instant,
    /// From its first sending to its final response, repetitions included.
    pub(super) took: Duration,
}

/// How an end of a call stops in the middle of a transaction, until [`Agent::go_on`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stall {
    /// Its time stands still, so it rings on.
    Rings,
    /// What it sends is still on its way.
    Delayed,
}

/// One end of one call.
struct Call {
    phone: Phone,
    facts: Facts,
    /// Requests in the call, and when they were sent.
    asked: Vec<(Method, Instant)>,
    /// A request that could not be sent, or met another one on its way, is sent then.
    wanted: Option<(Method, Instant)>,
    /// How long it waits after it met another request.
    pause: Duration,
    stall: Option<Stall>,
}

/// All calls of one end.
pub(super) struct Agent {
    side: Side,
    local: SocketAddr,
    edge: SocketAddr,
    /// Makes branches and Call-IDs of this run unlike those of another.
    run: u64,
    began: Instant,
    calls: BTreeMap<u32, Call>,
    by_call_id: BTreeMap<Bytes, u32>,
    /// The stalls of calls that have yet to arrive.
    stalls: BTreeMap<u32, Stall>,
    outputs: Vec<(SocketAddr, Bytes)>,
    /// Messages that belong to no call of this agent, or are not SIP.
    strays: u64,
}

impl Agent {
    pub(super) fn new(side: Side, local: SocketAddr, edge: SocketAddr, run: u64) -> Self {
        Self {
            side,
            local,
            edge,
            run,
            began: Instant::now(),
            calls: BTreeMap::new(),
            by_call_id: BTreeMap::new(),
            stalls: BTreeMap::new(),
            outputs: Vec::new(),
            strays: 0,
        }
    }

    /// Calls the callee of the same number.
    pub(super) fn invite(&mut self, now: Instant, call: u32) {
        let from = format!("sip:caller-{call}@{}", self.local.ip());
        let to = format!("sip:callee-{call}@{}", self.edge);
        self.add(call);
        self.act(now, call, |call, at| call.phone.call(at, &from, &to));
        let dialog = self.calls.get(&call).and_then(|call| call.phone.dialog());
        if let Some(dialog) = dialog {
            self.by_call_id.insert(dialog.call_id.clone(), call);
        }
    }

    /// Changes the session: a re-INVITE with a new body.
    pub(super) fn reinvite(&mut self, now: Instant, call: u32) {
        self.act(now, call, |call, _| call.wanted = Some((Method::Invite, now)));
    }

    /// Lets its next SDP be that of a call which the caller holds (RFC 3264 §8.4).
    pub(super) fn hold(&mut self, now: Instant, call: u32) {
        let direction = if self.side == Side::Caller { "sendonly" } else { "recvonly" };
        self.act(now, call, |call, _| call.phone.agent.direction = direction);
    }

    pub(super) fn stall(&mut self, call: u32, stall: Stall) {
        match self.calls.get_mut(&call) {
            Some(call) => call.stall = Some(stall),
            None => self.stalls.extend([(call, stall)]),
        }
    }

    /// Ends all stalls.
    pub(super) fn go_on(&mut self, now: Instant) {
        self.stalls.clear();
        self.calls.values_mut().for_each(|call| call.stall = None);
        self.tick(now);
    }

    /// Hangs up.
    pub(super) fn bye(&mut self, now: Instant, call: u32) {
        self.act(now, call, |call, _| call.wanted = Some((Method::Bye, now)));
    }

    /// Takes a datagram.
    pub(super) fn receive(&mut self, now: Instant, source: SocketAddr, bytes: &Bytes) {
        let Ok(message) = parse_datagram(bytes, &Limits::default()) else {
            self.strays += 1;
            return;
        };
        let call_id = message.headers().call_id().cloned().unwrap_or_default();
        let known = self.by_call_id.get(&call_id).copied();
        let call = known.or_else(|| match &message {
            Message::Request(request) => self.begins(request),
            Message::Response(_) => None,
        });
        let Some(call) = call else {
            self.strays += 1;
            if let Message::Request(request) = &message
                && request.method != Method::Ack
            {
                let answer = Response::to_request(request, StatusCode::CALL_DOES_NOT_EXIST);
                self.outputs.push((source, answer.print()));
            }
            return;
        };
        if known.is_none() {
            self.by_call_id.insert(call_id, call);
            self.add(call);
        }
        self.act(now, call, |call, at| drop(call.phone.receive(at, bytes)));
    }

    /// The number of the call that `request` begins here, if it does.
    fn begins(&self, request: &Request) -> Option<u32> {
        let is_new = request.method == Method::Invite
            && self.side == Side::Callee
            && request.headers.to_tag().is_ok_and(|tag| tag.is_none());
        is_new.then(|| number_of(request))?.filter(|call| !self.calls.contains_key(call))
    }

    fn add(&mut self, call: u32) {
        let name = format!("{}-{call}", self.side.name());
        let mut phone = Phone::new(&name, self.local, self.edge, RINGS_FOR);
        phone.wants_order = true;
        phone.agent.seed = format!("{:x}", self.run);
        // Bodies of real calls differ, and so does what crosses of them.
        phone.agent.media_port = u16::try_from(20_000 + 2 * (call % 10_000)).unwrap_or_default();
        // §14.1: the owner of the Call-ID waits 2.1 to 4 seconds, the other one up to 2.
        let pause = Duration::from_millis(if self.side == Side::Caller { 2_100 } else { 500 });
        let (facts, asked, stall) = (Facts::default(), Vec::new(), self.stalls.remove(&call));
        self.calls.insert(call, Call { phone, facts, asked, wanted: None, pause, stall });
    }

    /// Does what is due.
    pub(super) fn tick(&mut self, now: Instant) {
        let at = now.saturating_duration_since(self.began);
        for call in self.calls.values_mut().filter(|call| call.stall != Some(Stall::Rings)) {
            call.phone.wake(at);
            call.settle(now, at, &mut self.outputs);
        }
    }

    /// Lets one end of a call do something.
    fn act(&mut self, now: Instant, call: u32, act: impl FnOnce(&mut Call, Duration)) {
        let at = now.saturating_duration_since(self.began);
        if let Some(call) = self.calls.get_mut(&call) {
            act(call, at);
            call.settle(now, at, &mut self.outputs);
        }
    }

    /// What is to be sent.
    pub(super) fn take_outputs(&mut self) -> Vec<(SocketAddr, Bytes)> {
        std::mem::take(&mut self.outputs)
    }

    /// What this end of the call was told.
    pub(super) fn facts(&self, call: u32) -> Option<&Facts> {
        self.calls.get(&call).map(|call| &call.facts)
    }

    /// What this end was told of every call it has heard of.
    pub(super) fn all_facts(&self) -> impl Iterator<Item = (u32, &Facts)> {
        self.calls.iter().map(|(&number, call)| (number, &call.facts))
    }

    /// Whether a request of this agent still waits for its final response.
    pub(super) fn is_asking(&self) -> bool {
        self.calls.values().any(|call| {
            call.wanted.is_some() || call.phone.agent.waiting().any(Message::is_request)
        })
    }
}

impl Call {
    /// Sends what is wanted, notes what the phone saw, and hands on what it sends.
    fn settle(&mut self, now: Instant, at: Duration, outputs: &mut Vec<(SocketAddr, Bytes)>) {
        if let Some((method, _)) = self.wanted.take_if(|(_, due_at)| *due_at <= now) {
            if self.phone.ask(at, method.clone()) {
                self.asked.push((method, now));
            } else if self.phone.standing() != Standing::Over {
                self.wanted = Some((method, now));
            }
        }
        for fact in self.phone.take_facts() {
            self.note(now, fact);
        }
        if self.stall != Some(Stall::Delayed) {
            outputs.extend(self.phone.agent.take_outputs());
        }
    }

    fn note(&mut self, now: Instant, fact: Fact) {
        let facts = &mut self.facts;
        match fact {
            Fact::Up => facts.answered_at = Some(now),
            Fact::Refused(status) => facts.over = Some(Over::Refused(Some(status))),
            Fact::Silence(Method::Invite) if facts.answered_at.is_none() => {
                facts.over = Some(Over::Refused(None));
            }
            Fact::Silence(method) => self.note_outcome(now, method, None),
            Fact::Answered(method, status) => self.note_outcome(now, method, Some(status)),
            Fact::Asked { method: Method::Invite, relayed: true, .. } => facts.relayed += 1,
            Fact::Asked { method: Method::Invite | Method::Update, .. } => {
                facts.refreshed_at.push(now);
            }
            Fact::CseqWentBack { .. } => facts.cseq_back += 1,
            Fact::Bye => {
                facts.byes += 1;
                facts.over.get_or_insert(Over::PeerHungUp);
                self.wanted = None;
            }
            Fact::Cancelled => facts.over = Some(Over::PeerHungUp),
            Fact::NoAck => facts.no_ack += 1,
            Fact::Asked { .. } | Fact::Accepted | Fact::ByeBeforeAck | Fact::HungUp => {}
        }
    }

    fn note_outcome(&mut self, now: Instant, method: Method, status: Option<u16>) {
        let Some(index) = self.asked.iter().position(|(asked, _)| *asked == method) else { return };
        let (_, sent_at) = self.asked.swap_remove(index);
        if method == Method::Bye {
            self.facts.over.get_or_insert(Over::HungUp(status));
        } else if matches!(status, Some(491 | 500)) && self.facts.over.is_none() {
            self.wanted = Some((method.clone(), now + self.pause));
        }
        self.facts.outcomes.push(Outcome { method, status, sent_at, took: now - sent_at });
    }
}

/// The number of a call, which every user part of the demo ends with.
fn number_of(request: &Request) -> Option<u32> {
    let in_uri = |uri: &Uri| {
        let user = std::str::from_utf8(uri.user()?).ok()?;
        user.rsplit_once('-')?.1.parse().ok()
    };
    let headers = &request.headers;
    in_uri(&request.uri)
        .or_else(|| in_uri(&headers.to().ok()?.uri))
        .or_else(|| in_uri(&headers.from().ok()?.uri))
}

#[cfg(test)]
mod tests;

//! One party of one simulated call: a [`Phone`] in virtual time, and a record of what it saw, which
//! the invariants read.

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{Bytes, Message, Method};
use user_agent::Phone;
pub(crate) use user_agent::{Answer, Fact, Standing};
use vocab::Instant;

/// How long the transaction of a refused INVITE outlives its ACK (RFC 3261 §17.2.1, timer I).
const T4: Duration = Duration::from_secs(5);

/// How an agent behaves; drawn by the workload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Manner {
    /// What it does with an INVITE.
    pub(crate) answer: Answer,
    /// Whether its Allow lists UPDATE, which decides how the site refreshes the session.
    pub(crate) allows_update: bool,
}

/// One party of one call.
#[derive(Debug)]
pub(crate) struct Agent {
    /// Its name in traces.
    pub(crate) name: String,
    pub(crate) addr: SocketAddr,
    /// What it saw, in order.
    pub(crate) facts: Vec<(Instant, Fact)>,
    /// The first response that came again with other bytes, and when.
    pub(crate) contradicted: Option<(Instant, String)>,
    /// Whether its user gave up before an answer came.
    pub(crate) gave_up: bool,
    ringback: Ringback,
    phone: Phone,
}

/// Whether a caller may get two different 180s: the site's own, and later that of the callee.
#[derive(Debug)]
enum Ringback {
    /// The agent is a callee, or its first 180 came before the site's own was due.
    Impossible,
    PossibleFrom(Instant),
    /// The second 180, whose repetitions must not differ either.
    Followed(Bytes),
}

impl Agent {
    /// An agent at `addr` whose requests go to `edge`.
    pub(crate) fn new(name: String, addr: SocketAddr, edge: SocketAddr, manner: Manner) -> Self {
        let mut phone = Phone::new(&name, addr, edge, Duration::ZERO);
        phone.answer = manner.answer;
        if !manner.allows_update {
            phone.agent.allow = "INVITE, ACK, CANCEL, BYE";
        }
        Self {
            name,
            addr,
            facts: Vec::new(),
            contradicted: None,
            gave_up: false,
            ringback: Ringback::Impossible,
            phone,
        }
    }

    pub(crate) fn standing(&self) -> Standing {
        self.phone.standing()
    }

    /// Whether it answers a call in the plain way: once, and not despite a CANCEL.
    pub(crate) fn answers_plainly(&self) -> bool {
        matches!(self.phone.answer, Answer::After(_))
    }

    /// The peer's tag, once the dialog has one: a token of the site's.
    pub(crate) fn remote_tag(&self) -> Option<&Bytes> {
        self.phone.dialog()?.remote.tag()
    }

    /// Whether it has no call, and nothing to repeat or to wait for.
    pub(crate) fn is_quiet(&self) -> bool {
        matches!(self.standing(), Standing::Idle | Standing::Over)
            && self.phone.agent.waiting().next().is_none()
    }

    /// The datagrams that it has decided to send, and where to.
    pub(crate) fn drain(&mut self) -> Vec<(SocketAddr, Bytes)> {
        self.phone.agent.take_outputs()
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.phone.wake_at().map_or(Instant::NEVER, |at| Instant(0) + at)
    }

    /// Calls the callee of call number `call`.
    pub(crate) fn invite(&mut self, now: Instant, call: usize) {
        let from = format!("sip:alice{call}@{}", self.addr);
        let to = format!("sip:c{call}@{}", self.phone.agent.edges[0]);
        if let Some(after) = call::SipTimers::default().ringback_after {
            self.ringback = Ringback::PossibleFrom(now + after);
        }
        self.act(now, |phone, now| phone.call(now, &from, &to));
    }

    /// Gives the call up before it is answered.
    pub(crate) fn cancel(&mut self, now: Instant) {
        self.gave_up = true;
        self.act(now, Phone::cancel);
    }

    /// Sends a request in the call, unless the call is not up or another request is pending.
    pub(crate) fn ask_in_dialog(&mut self, now: Instant, method: Method) {
        self.act(now, |phone, now| phone.ask(now, method));
    }

    pub(crate) fn receive(&mut self, now: Instant, bytes: &Bytes) {
        let changed = self.act(now, |phone, now| phone.receive(now, bytes));
        if bytes.starts_with(b"SIP/2.0 180 ") {
            match &self.ringback {
                Ringback::PossibleFrom(due) if now < *due => self.ringback = Ringback::Impossible,
                Ringback::PossibleFrom(_) if changed.is_some() => {
                    self.ringback = Ringback::Followed(bytes.clone());
                    return;
                }
                Ringback::Followed(second) if second == bytes => return,
                _ => {}
            }
        }
        if let (Some(Message::Response(response)), None) = (changed, &self.contradicted)
            && let Ok(cseq) = response.headers.cseq()
            && let code = response.status.code()
            && !(cseq.method == Method::Invite && self.was_refused_long_before(now, code))
        {
            self.contradicted = Some((now, format!("{code} to {} {}", cseq.number, cseq.method)));
        }
    }

    /// Whether the agent acknowledged such a refusal of an INVITE more than T4 ago. The transaction
    /// is over then (RFC 3261 §17.2.1), and a copy of the INVITE that was held up is a new request.
    fn was_refused_long_before(&self, now: Instant, code: u16) -> bool {
        let refusals = [Fact::Refused(code), Fact::Answered(Method::Invite, code)];
        let last = self.facts.iter().rfind(|(_, fact)| refusals.contains(fact));
        code >= 300 && last.is_some_and(|(at, _)| now.since(*at) > T4)
    }

    pub(crate) fn wake(&mut self, now: Instant) {
        self.act(now, Phone::wake);
    }

    /// Lets the phone do something, and notes the time of what it saw.
    fn act<T>(&mut self, now: Instant, act: impl FnOnce(&mut Phone, Duration) -> T) -> T {
        let result = act(&mut self.phone, now.since(Instant(0)));
        self.facts.extend(self.phone.take_facts().into_iter().map(|fact| (now, fact)));
        result
    }
}

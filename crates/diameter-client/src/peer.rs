//! The connection to one peer: capabilities exchange and disconnection (RFC 6733 §5.3 to §5.6), and
//! the watchdog (RFC 3539 §3.4.1). Only Rehome connects, so there is no election.
//!
//! ```text
//! Down ─► Connecting ─► Greeting ─┬──────────────► Okay ◄─► Suspect ─► Down
//!                                 └─► Reopening ───┘  └───► Closing ─► Down
//! ```

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use vocab::Instant;

use crate::input_output::{Counters, Link, Output, Settings};
use crate::message::{Avp, Framer, Message, SUCCESS, TGPP, code};
use crate::value;

const CAPABILITIES: u32 = 257;
const WATCHDOG: u32 = 280;
const DISCONNECT: u32 = 282;
const COMMAND_UNSUPPORTED: u32 = 3001;
/// The Application-ID of an agent that passes everything on.
const RELAY: u32 = u32::MAX;
/// The Disconnect-Cause of a node that will be back.
const REBOOTING: u32 = 0;

/// For the connection with its TLS, and again for the answer to the capabilities.
const OPEN_MAX: Duration = Duration::from_secs(10);
/// For the end of a disconnection.
const CLOSE_MAX: Duration = Duration::from_secs(2);
/// The pause after a peer said that it is busy, or does not want to talk.
const UNWANTED_FOR: Duration = Duration::from_secs(60);
/// A peer that was late or refused a request comes last for this long.
const AVOID_FOR: Duration = Duration::from_secs(3);
/// Watchdogs that a peer must answer after a failure, before it gets requests again.
const PROOFS: u8 = 3;

/// What the client and its peers have in common.
pub(crate) struct Shared {
    pub(crate) settings: Settings,
    pub(crate) outputs: VecDeque<Output>,
    pub(crate) counters: Counters,
    pub(crate) last_id: u32,
}

impl Shared {
    pub(crate) fn count(&mut self, what: &'static str) {
        *self.counters.entry(what).or_default() += 1;
    }

    pub(crate) fn next_id(&mut self) -> u32 {
        self.last_id = self.last_id.wrapping_add(1);
        self.last_id
    }

    /// Tw: the configured time with a jitter of 2 s each way.
    fn watchdog(&self, now: Instant) -> Duration {
        let mixed = (self.settings.seed ^ now.0).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let jitter = Duration::from_millis(mixed % 4_000);
        (self.settings.watchdog + jitter).saturating_sub(Duration::from_secs(2))
    }

    fn origin(&self) -> [Avp; 2] {
        let Settings { identity, realm, .. } = &self.settings;
        [Avp::new(code::ORIGIN_HOST, identity.clone()), Avp::new(code::ORIGIN_REALM, realm.clone())]
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Down,
    Connecting,
    Greeting,
    /// With the number of watchdogs that it has answered.
    Reopening(u8),
    Okay,
    Suspect,
    /// With the pause before the next connection.
    Closing(Duration),
}

pub(crate) struct Peer {
    pub(crate) link: Link,
    state: State,
    /// When the timer of the state fires.
    pub(crate) wake_at: Instant,
    framer: Framer,
    /// The Hop-by-Hop Identifier of our request of the base protocol that waits for its answer.
    awaited: Option<u32>,
    /// Its Origin-Host, and the applications that it offers.
    host: Vec<u8>,
    applications: Vec<u32>,
    /// The last connection that was open ended without a disconnection.
    has_failed: bool,
    is_leaving: bool,
    avoided_until: Option<Instant>,
    trouble: Option<String>,
}

impl Peer {
    pub(crate) fn new(peer: usize, now: Instant) -> Self {
        Self {
            link: Link { peer, number: 0 },
            state: State::Down,
            wake_at: now,
            framer: Framer::default(),
            awaited: None,
            host: Vec::new(),
            applications: Vec::new(),
            has_failed: false,
            is_leaving: false,
            avoided_until: None,
            trouble: Some(String::new()),
        }
    }

    pub(crate) fn is_okay(&self) -> bool {
        self.state == State::Okay
    }

    pub(crate) fn takes(&self, request: &Message) -> bool {
        self.is_okay()
            && self.applications.iter().any(|id| [RELAY, request.application].contains(id))
    }

    /// Lower is better: peers that are not avoided, and among them the one that the request names.
    /// A peer stays avoided until it has answered the watchdog, so that a frozen one delays nobody.
    pub(crate) fn rank(&self, now: Instant, named: Option<&Bytes>) -> (bool, bool) {
        let is_avoided = self.avoided_until.is_some_and(|at| now < at || self.awaited.is_some());
        (is_avoided, !named.is_some_and(|host| self.is_called(host)))
    }

    /// Whether the peer gave this name in its last exchange of capabilities.
    pub(crate) fn is_called(&self, host: &[u8]) -> bool {
        host.eq_ignore_ascii_case(&self.host)
    }

    /// It was late with an answer, or refused a request that another peer may take.
    pub(crate) fn doubt(&mut self, now: Instant, why: String, shared: &mut Shared) {
        if !self.is_okay() {
            return;
        }
        let was_avoided = self.avoided_until.is_some_and(|until| now < until);
        self.avoided_until = Some(now + AVOID_FOR);
        if !was_avoided && self.awaited.is_none() {
            self.watch(now, shared);
        }
        self.note(Some(why), shared);
    }

    /// It has given an answer that counts.
    pub(crate) fn trust(&mut self, shared: &mut Shared) {
        if self.is_okay() {
            self.avoided_until = None;
            self.note(None, shared);
        }
    }

    fn note(&mut self, trouble: Option<String>, shared: &mut Shared) {
        if self.trouble != trouble {
            self.trouble.clone_from(&trouble);
            shared.outputs.push_back(Output::Trouble(self.link.peer, trouble));
        }
    }

    fn enter(&mut self, state: State, until: Instant) {
        (self.state, self.wake_at) = (state, until);
    }

    pub(crate) fn on_timer(&mut self, now: Instant, shared: &mut Shared) {
        match self.state {
            State::Down => {
                self.link.number += 1;
                shared.outputs.push_back(Output::Connect(self.link));
                self.enter(State::Connecting, now + OPEN_MAX);
            }
            State::Connecting => self.close(now, "no connection within 10 s".into(), shared),
            State::Greeting => {
                self.close(now, "it does not answer the exchange of capabilities".into(), shared);
            }
            State::Okay if self.awaited.is_none() => self.watch(now, shared),
            State::Okay => {
                shared.count("suspected");
                self.note(Some("it does not answer the watchdog".into()), shared);
                self.enter(State::Suspect, now + shared.watchdog(now));
            }
            State::Suspect | State::Reopening(_) => {
                self.close(now, "it does not answer the watchdog".into(), shared);
            }
            State::Closing(_) => self.close(now, String::new(), shared),
        }
    }

    fn watch(&mut self, now: Instant, shared: &mut Shared) {
        self.ask(WATCHDOG, Vec::new(), shared);
        self.wake_at = now + shared.watchdog(now);
    }

    fn ask(&mut self, command: u32, more: Vec<Avp>, shared: &mut Shared) {
        let (id, avps) = (shared.next_id(), shared.origin().into_iter().chain(more).collect());
        self.awaited = Some(id);
        let (flags, hop_by_hop, end_to_end) = (Message::REQUEST, id, id);
        let request = Message { flags, command, application: 0, hop_by_hop, end_to_end, avps };
        shared.outputs.push_back(Output::Transmit(self.link, request.print()));
    }

    /// There is no Origin-State-Id: a server would end all sessions when it changes, and the calls
    /// outlive this process.
    pub(crate) fn on_connected(&mut self, now: Instant, local: IpAddr, shared: &mut Shared) {
        if self.state != State::Connecting {
            return;
        }
        let mut avps = vec![
            Avp::new(code::HOST_IP_ADDRESS, value::address(local)),
            Avp::number(code::VENDOR_ID, 0),
            Avp { is_mandatory: false, ..Avp::new(code::PRODUCT_NAME, "Rehome") },
            Avp::number(code::SUPPORTED_VENDOR_ID, TGPP),
        ];
        avps.extend(shared.settings.interfaces.iter().map(|interface| interface.avp()));
        self.ask(CAPABILITIES, avps, shared);
        self.enter(State::Greeting, now + OPEN_MAX);
    }

    /// Ends the connection. After a disconnection the reason has been noted already.
    pub(crate) fn close(&mut self, now: Instant, why: String, shared: &mut Shared) {
        let pause = match self.state {
            State::Down => return,
            State::Closing(pause) => pause,
            State::Connecting | State::Greeting | State::Reopening(_) => {
                shared.count("unreachable");
                self.note(Some(why), shared);
                shared.settings.reconnect
            }
            State::Okay | State::Suspect => {
                shared.count("broken");
                self.has_failed = true;
                self.note(Some(why), shared);
                shared.settings.reconnect
            }
        };
        (self.framer, self.awaited, self.avoided_until) = Default::default();
        shared.outputs.push_back(Output::Close(self.link));
        self.enter(State::Down, if self.is_leaving { Instant::NEVER } else { now + pause });
    }

    pub(crate) fn leave(&mut self, now: Instant, shared: &mut Shared) {
        self.is_leaving = true;
        match self.state {
            State::Down => self.wake_at = Instant::NEVER,
            State::Closing(_) => {}
            State::Connecting | State::Greeting => {
                self.state = State::Closing(Duration::ZERO);
                self.close(now, String::new(), shared);
            }
            State::Reopening(_) | State::Okay | State::Suspect => {
                self.ask(DISCONNECT, vec![Avp::number(code::DISCONNECT_CAUSE, REBOOTING)], shared);
                self.enter(State::Closing(Duration::ZERO), now + CLOSE_MAX);
            }
        }
    }

    /// Does what the base protocol demands, and gives the answers to the requests of calls.
    pub(crate) fn on_bytes(
        &mut self,
        now: Instant,
        bytes: &[u8],
        shared: &mut Shared,
    ) -> Vec<Message> {
        let mut answers = Vec::new();
        if !matches!(self.state, State::Down | State::Connecting) {
            self.framer.push(bytes);
        }
        loop {
            match self.framer.take() {
                Ok(Some(message)) => answers.extend(self.on_message(now, message, shared)),
                Ok(None) => return answers,
                Err(malformed) => {
                    shared.count("malformed");
                    self.close(now, malformed.to_string(), shared);
                    return answers;
                }
            }
        }
    }

    fn on_message(&mut self, now: Instant, got: Message, shared: &mut Shared) -> Option<Message> {
        let is_awaited = !got.is_request() && self.awaited == Some(got.hop_by_hop);
        match self.state {
            State::Greeting if is_awaited && got.command == CAPABILITIES => {
                self.on_capabilities(now, &got, shared);
                return None;
            }
            State::Down | State::Connecting | State::Greeting => {
                self.close(now, "it does not begin with its capabilities".into(), shared);
                return None;
            }
            // Any message shows that the peer lives.
            State::Okay => self.wake_at = now + shared.watchdog(now),
            State::Suspect => self.become_okay(now, shared),
            State::Reopening(_) | State::Closing(_) => {}
        }
        if got.is_request() {
            self.on_request(now, &got, shared);
            return None;
        }
        if !is_awaited {
            return Some(got);
        }
        self.awaited = None;
        match self.state {
            // The next one is sent at once: at the pace of Tw, a peer would rest for a minute.
            State::Reopening(answered) if answered + 1 < PROOFS => {
                self.state = State::Reopening(answered + 1);
                self.watch(now, shared);
            }
            State::Reopening(_) => self.become_okay(now, shared),
            State::Closing(_) => self.close(now, String::new(), shared),
            State::Okay if self.avoided_until.is_none_or(|until| until <= now) => {
                self.trust(shared);
            }
            State::Okay | State::Suspect | State::Down | State::Connecting | State::Greeting => {}
        }
        None
    }

    fn become_okay(&mut self, now: Instant, shared: &mut Shared) {
        self.has_failed = false;
        self.enter(State::Okay, now + shared.watchdog(now));
        self.trust(shared);
    }

    fn on_capabilities(&mut self, now: Instant, answer: &Message, shared: &mut Shared) {
        self.awaited = None;
        if answer.result() != Some(SUCCESS) {
            let (identity, result) = (&shared.settings.identity, answer.result_text());
            let why = format!("it refuses {identity} with {result}: let it accept this peer");
            return self.close(now, why, shared);
        }
        let groups = answer.avps.iter().filter(|avp| avp.is(code::VENDOR_SPECIFIC_APPLICATION_ID));
        let ids = groups.flat_map(Avp::members).chain(answer.avps.iter().cloned());
        let ids =
            ids.filter(|it| it.is(code::AUTH_APPLICATION_ID) || it.is(code::ACCT_APPLICATION_ID));
        let ours = &shared.settings.interfaces;
        let is_common = |id: &u32| *id == RELAY || ours.iter().any(|ours| ours.id() == *id);
        self.applications = ids.filter_map(|avp| avp.as_number()).filter(is_common).collect();
        self.applications.sort_unstable();
        self.applications.dedup();
        if self.applications.is_empty() {
            return self.close(now, "it offers none of the service's `interfaces`".into(), shared);
        }
        self.host = answer.find(code::ORIGIN_HOST).map(|it| it.data.to_vec()).unwrap_or_default();
        shared.count("connected");
        if self.has_failed {
            self.state = State::Reopening(0);
            self.watch(now, shared);
        } else {
            self.become_okay(now, shared);
        }
    }

    fn on_request(&mut self, now: Instant, request: &Message, shared: &mut Shared) {
        let is_known = matches!(request.command, WATCHDOG | DISCONNECT);
        let result = if is_known { SUCCESS } else { COMMAND_UNSUPPORTED };
        // RFC 6733 §6.2: Session-Id and Proxy-Info come back as they were.
        let mut avps: Vec<Avp> = request.find(code::SESSION_ID).cloned().into_iter().collect();
        avps.push(Avp::number(code::RESULT_CODE, result));
        avps.extend(shared.origin());
        avps.extend(request.avps.iter().filter(|avp| avp.is(code::PROXY_INFO)).cloned());
        let error = if is_known { 0 } else { Message::ERROR };
        let answer =
            Message { flags: request.flags & Message::PROXIABLE | error, avps, ..*request };
        shared.outputs.push_back(Output::Transmit(self.link, answer.print()));
        if !is_known {
            shared.count("unsupported");
        }
        if request.command == DISCONNECT && !matches!(self.state, State::Closing(_)) {
            let cause = request.find(code::DISCONNECT_CAUSE).and_then(Avp::as_number);
            let reconnect = shared.settings.reconnect;
            let (pause, why) = match cause {
                None | Some(REBOOTING) => (reconnect, "it has disconnected to restart"),
                Some(_) => (reconnect.max(UNWANTED_FOR), "it has disconnected, and wants a rest"),
            };
            shared.count("disconnected");
            self.note(Some(why.into()), shared);
            self.awaited = None;
            // The peer closes the connection when it has read the answer.
            self.enter(State::Closing(pause), now + CLOSE_MAX);
        }
    }
}

//! A tenant whose users park calls, and take those of groups and queues, one step after the other.
//!
//! A phone takes any number of calls, and a step means its newest one. The lamp of the first slot
//! is watched all the time.

mod scenes;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

use sip_message::{Bytes, HeaderName, Limits, Message, Method, parse_datagram};
use user_agent::Dialog;

pub use scenes::Parked;

use super::play::escaped;
use crate::mixed::actor::{Actor, Seat, Stage};
use crate::mixed::faults::OPENING;
use crate::mixed::judge::{Activity, Cover, Rule};
use crate::mixed::lamp::Lamp;
use crate::mixed::layout::DOMAIN;
use crate::mixed::line::{Line, Manner, News, State};
use crate::mixed::setup::Setup;
use crate::mixed::trunk::add_static;
use crate::mixed::users::Binding;

/// A step is complete within this time, a failover included.
const STEP_MAX: Duration = Duration::from_secs(20);
const MANNER: Manner =
    Manner { interval_s: None, refreshes: false, rings_for: None, is_reliable: false };

/// The phones. The customers call through the carrier.
const CUSTOMER: usize = 0;
const OTHER_CUSTOMER: usize = 1;
const ALICE: usize = 2;
const BOB: usize = 3;
const CAROL: usize = 4;
const WATCHER: usize = 5;
const NAMES: [&str; 6] = ["+49170", "+49171", "alice", "bob", "carol", "watcher"];
const SLOT: &str = "71";

#[derive(Clone, Copy, Debug)]
#[cfg_attr(not(test), expect(dead_code, reason = "some steps are taken only by the tests"))]
enum Step {
    Dial(usize, &'static str),
    /// Dials, and is refused with this status.
    Refused(usize, &'static str, u16),
    /// Waits until the phone rings, and answers.
    Answer(usize),
    /// Transfers the call without asking.
    Transfer(usize, &'static str),
    /// Transfers the call before the newest one to the other end of the newest.
    Connect(usize, &'static str),
    Bye(usize),
    Is(usize, &'static State),
    /// Each of two phones has the other's SDP, and no request is open.
    Talk(usize, usize),
    /// At this very moment, these phones ring and no others.
    Ringing(&'static [usize]),
    Lamp(bool),
    Pass(u64),
    AllOver,
}

/// One call of one phone.
struct Party {
    phone: usize,
    line: Line,
    /// The newest SDP that it has received, with its version.
    heard: (u64, String),
}

pub(super) struct Reception {
    seat: Seat,
    bindings: Vec<Binding>,
    parties: Vec<Party>,
    lamp: Option<Lamp>,
    steps: VecDeque<Step>,
    /// When the first of the steps began.
    since: Option<Duration>,
}

fn media(party: usize) -> String {
    format!("m=audio {} RTP/AVP 8\r\n", 10_000 + party)
}

fn uri(user: &str) -> String {
    format!("sip:{user}@{DOMAIN}")
}

impl Reception {
    fn new(setup: &mut Setup, seat: Seat, steps: &[Step]) -> Self {
        setup.is_tenant = true;
        setup.user_dial = Some("+49");
        setup.ring_s = Some(30);
        setup.relays.get_or_insert_default();
        setup.carrier = vec![seat.phone(CUSTOMER), seat.phone(OTHER_CUSTOMER)];
        setup.named_routes.push(("+".into(), "carrier".into()));
        add_static(setup, "carrier", seat.phone(OTHER_CUSTOMER));
        setup.users.extend(NAMES[ALICE..].iter().map(|name| ((*name).into(), Vec::new())));
        let times = (OPENING, Duration::from_secs(3_600));
        let binding = |phone: usize| Binding::new(NAMES[phone], seat.phone(phone), seat, times);
        Self {
            seat,
            bindings: (ALICE..=CAROL).map(binding).collect(),
            parties: Vec::new(),
            lamp: None,
            steps: steps.iter().copied().chain([Step::AllOver]).collect(),
            since: None,
        }
    }

    fn add(&mut self, phone: usize) -> usize {
        let at = self.parties.len();
        let mut line = Line::new(NAMES[phone], self.seat.phone(phone), MANNER);
        let head = "v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\nc=IN IP4 192.0.2.9\r\nt=0 0\r\n";
        line.sdp = Some(format!("{head}{}", media(at)).into());
        // Two lines of one phone must not count their branches and Call-IDs alike.
        for _ in 0..20 * (at + 1) {
            drop(Dialog::outgoing(&mut line.agent, "sip:x", "sip:x"));
        }
        self.parties.push(Party { phone, line, heard: Default::default() });
        at
    }

    /// The calls of a phone, the newest first.
    fn lines(&mut self, phone: usize) -> impl Iterator<Item = &mut Line> {
        self.parties.iter_mut().rev().filter(move |it| it.phone == phone).map(|it| &mut it.line)
    }

    fn begin(&mut self, now: Duration, step: Step) -> Option<()> {
        match step {
            Step::Dial(phone, to) | Step::Refused(phone, to, _) => {
                let at = self.add(phone);
                self.parties[at].line.call(now, &uri(NAMES[phone]), &uri(to));
            }
            Step::Transfer(phone, to) => {
                let target = (HeaderName::ReferTo, format!("<{}>", uri(to)));
                self.lines(phone).next()?.ask(now, Method::Refer, vec![target]);
            }
            Step::Connect(phone, to) => {
                let mut lines = self.lines(phone);
                let replaces = escaped(&lines.next()?.dialog.as_ref()?.replaces(), true);
                let target = (HeaderName::ReferTo, format!("<{}?Replaces={replaces}>", uri(to)));
                lines.next()?.ask(now, Method::Refer, vec![target]);
            }
            Step::Bye(phone) => self.lines(phone).next()?.ask(now, Method::Bye, Vec::new()),
            Step::Lamp(_) if self.lamp.is_none() => {
                self.lamp = Some(Lamp::watch(now, SLOT, NAMES[WATCHER], self.seat.phone(WATCHER)));
            }
            _ => {}
        }
        Some(())
    }

    fn hears(&self, phone: usize, other: usize) -> bool {
        let newest = |phone| self.parties.iter().rposition(|party| party.phone == phone);
        newest(phone).zip(newest(other)).is_some_and(|(own, other)| {
            let Party { line, heard, .. } = &self.parties[own];
            line.state == State::Up && !line.is_busy() && heard.1.contains(&media(other))
        })
    }

    fn is_complete(&mut self, now: Duration, step: Step, lasted: Duration) -> bool {
        match step {
            Step::Dial(..) => true,
            Step::Refused(phone, ..) => {
                self.is_complete(now, Step::Is(phone, &State::Over), lasted)
            }
            Step::Answer(phone) => self.lines(phone).next().is_some_and(|line| line.pick_up(now)),
            Step::Transfer(phone, _) | Step::Connect(phone, _) | Step::Bye(phone) => {
                self.lines(phone).all(|line| line.asks_since().is_none())
            }
            Step::Is(phone, state) => self.lines(phone).next().is_some_and(|it| it.state == *state),
            Step::Talk(one, other) => self.hears(one, other) && self.hears(other, one),
            Step::Ringing(phones) => {
                let ringing = self.parties.iter().filter(|it| it.line.state == State::Ringing);
                let mut ringing: Vec<_> = ringing.map(|party| party.phone).collect();
                ringing.sort_unstable();
                lasted.is_zero() && ringing == phones
            }
            Step::Lamp(wanted) => self.lamp.as_ref().and_then(Lamp::is_lit) == Some(wanted),
            Step::Pass(seconds) => lasted.as_secs() >= seconds,
            Step::AllOver => self.parties.iter().all(|party| party.line.state == State::Over),
        }
    }

    fn fail(&mut self, stage: &mut Stage<'_>, what: &str) {
        let states: Vec<_> =
            self.parties.iter().map(|party| (NAMES[party.phone], &party.line.state)).collect();
        let what = format!("{what}, with {} steps to go: {states:?}", self.steps.len());
        stage.complain(&Cover::new(0), Rule::NoService, what);
        self.parties.iter_mut().for_each(|party| party.line.end());
        self.steps.clear();
    }

    fn judge_news(&mut self, stage: &mut Stage<'_>, at: usize) {
        for news in std::mem::take(&mut self.parties[at].line.news) {
            match (&news, self.steps.front()) {
                (News::Answered(_, 200..300, _) | News::Asked(_) | News::Cancelled, _) => {}
                (News::Answered(_, status, _), Some(Step::Refused(.., wanted)))
                    if status == wanted =>
                {
                    self.parties[at].line.end();
                }
                _ => self.fail(stage, &format!("party {at}: {news:?}")),
            }
        }
    }
}

impl Actor for Reception {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let Ok(message) = parse_datagram(bytes, &Limits::default()) else { return };
        let headers = message.headers();
        if headers.cseq().is_ok_and(|it| it.method == Method::Register) {
            return self.bindings[phone - ALICE].hear(stage, bytes);
        } else if phone == WATCHER
            && let Some(lamp) = &mut self.lamp
        {
            return lamp.receive(stage.now, bytes);
        }
        let is_its = |party: &Party| {
            party.phone == phone && headers.call_id().is_ok_and(|id| *id == party.line.call_id())
        };
        let at = match (self.parties.iter().position(is_its), &message) {
            (Some(at), _) => at,
            (None, Message::Request(it)) if it.method == Method::Invite => self.add(phone),
            (None, _) => return,
        };
        let party = &mut self.parties[at];
        if let Some((_, sdp)) = String::from_utf8_lossy(bytes).split_once("\no=")
            && let Some(version) = sdp.split(' ').nth(2).and_then(|it| it.parse().ok())
            && version > party.heard.0
        {
            party.heard = (version, sdp.into());
        }
        party.line.receive(stage.now, bytes);
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        if let Some(binding) = self.bindings.iter_mut().find(|it| !it.is_bound) {
            return binding.act(stage);
        }
        for at in 0..self.parties.len() {
            self.parties[at].line.wake(now);
            self.judge_news(stage, at);
        }
        while let Some(&step) = self.steps.front() {
            if self.since.is_none() {
                self.begin(now, step).expect("the scene names calls that exist");
            }
            let lasted = now - *self.since.get_or_insert(now);
            if self.is_complete(now, step, lasted) {
                self.steps.pop_front();
                self.since = None;
            } else if lasted >= STEP_MAX && !matches!(step, Step::Pass(_)) {
                self.fail(stage, &format!("{step:?} is not complete"));
            } else {
                break;
            }
        }
        if let Some(lamp) = &mut self.lamp {
            lamp.line.wake(now);
            stage.send_all(&mut lamp.line.agent);
        }
        self.parties.iter_mut().for_each(|party| stage.send_all(&mut party.line.agent));
    }

    fn wake_at(&self) -> Option<Duration> {
        if let Some(binding) = self.bindings.iter().find(|it| !it.is_bound) {
            return binding.wake_at();
        }
        let due = self.steps.front().zip(self.since).map(|(step, since)| match step {
            Step::Pass(seconds) => since + Duration::from_secs(*seconds),
            _ => since + STEP_MAX,
        });
        let watcher = self.lamp.as_ref().map(|lamp| &lamp.line);
        let lines = self.parties.iter().map(|party| &party.line).chain(watcher);
        lines.filter_map(Line::wake_at).chain(due).min()
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}

    fn stories(&self) -> Vec<String> {
        let phones: Vec<_> = self.parties.iter().map(|party| NAMES[party.phone]).collect();
        vec![format!("these phones had calls: {phones:?}")]
    }
}

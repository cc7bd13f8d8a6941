//! Phones whose users take one step after the other, each when the one before is complete.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::time::Duration;

use sip_message::{Bytes, HeaderName, Limits, Message, Method, parse_datagram};

use crate::mixed::actor::{Actor, Deed, Seat, Stage};
use crate::mixed::bills::Billable;
use crate::mixed::faults::OPENING;
use crate::mixed::judge::{Activity, Cover, Rule};
use crate::mixed::layout::DOMAIN;
use crate::mixed::line::{Line, Manner, News, State, text};
use crate::mixed::users::Binding;

/// Between two steps.
const PAUSE: Duration = Duration::from_millis(200);
/// A step is complete within this time, a failover and a forward included.
const STEP_MAX: Duration = Duration::from_secs(20);
/// Before the first BYE, so that a transaction that was left open has timed out, and ended its
/// call.
const TALK: Duration = Duration::from_secs(36);
/// After the last step, so that a frozen site has gone on.
const TAIL: Duration = Duration::from_secs(8);
/// The phone that a call is transferred to, and its second line, for a call that replaces the
/// first.
const TARGET: usize = 3;
const SECOND_LINE: usize = 5;

/// What the user of a line does.
#[derive(Clone, Debug)]
pub(super) enum Step {
    /// Calls, and waits for the answer.
    Dial(usize, String),
    /// Calls, and waits until the second phone rings.
    Ring(usize, String),
    Cancel(usize),
    Hold(usize),
    /// The first phone refers its peer to this URI, where it is to replace the call of that line.
    Refer(String, Option<usize>),
    /// Calls whom the REFER has named.
    Follow(usize),
    /// Reports the end of a transfer.
    Notify(usize),
    Bye(usize),
}

pub(super) struct Play {
    pub(super) lines: Vec<Line>,
    /// Of the lines from the second one on. They register one after the other.
    pub(super) bindings: Vec<Binding>,
    /// This phone hears nothing once it has registered.
    pub(super) switched_off: Option<usize>,
    steps: VecDeque<Step>,
    /// The step that is not complete.
    taken: Option<Step>,
    /// When that step fails, or else the next one is taken.
    due_at: Option<Duration>,
    has_talked: bool,
    /// When a callee has last answered.
    answered_at: Duration,
    /// The calls that are up: the caller's line, its Call-ID, and from the answer until it heard
    /// it.
    calls: Vec<(usize, Bytes, RangeInclusive<Duration>)>,
    refer_to: String,
    /// What the user of each line has noticed.
    stories: Vec<Vec<String>>,
}

impl Play {
    pub(super) fn new(seat: Seat, steps: Vec<Step>) -> Self {
        let rings_for = Some(Duration::from_millis(700));
        let manner = Manner { interval_s: None, refreshes: false, rings_for, is_reliable: false };
        let line = |at| {
            let phone = if at == SECOND_LINE { TARGET } else { at };
            Line::new(&format!("line{at}"), seat.phone(phone), manner)
        };
        Self {
            lines: (0..=SECOND_LINE).map(line).collect(),
            bindings: Vec::new(),
            switched_off: None,
            steps: steps.into(),
            taken: None,
            due_at: Some(OPENING),
            has_talked: false,
            answered_at: Duration::ZERO,
            calls: Vec::new(),
            refer_to: String::new(),
            stories: vec![Vec::new(); SECOND_LINE + 1],
        }
    }

    fn take(&mut self, now: Duration, step: &Step) {
        let header = |name: &str, value: String| (HeaderName::parse(name.as_bytes()), value);
        let from = |line| format!("sip:line{line}@{DOMAIN}");
        match *step {
            Step::Dial(line, ref to) | Step::Ring(line, ref to) => {
                self.lines[line].call(now, &from(line), to);
            }
            Step::Cancel(line) => {
                let agent = &mut self.lines[line].agent;
                let invite = agent.waiting().next().cloned();
                if let Some(Message::Request(invite)) = invite {
                    agent.cancel(now, &invite);
                }
            }
            Step::Hold(line) => self.lines[line].ask(now, Method::Invite, Vec::new()),
            Step::Refer(ref to, replaced) => {
                let named =
                    replaced.and_then(|it| Some(self.lines[it].dialog.as_ref()?.replaces()));
                let query = named.map(|it| format!("?Replaces={}", escaped(&it, true)));
                let refer_to = format!("<{to}{}>", query.unwrap_or_default());
                self.lines[0].ask(now, Method::Refer, vec![header("Refer-To", refer_to)]);
            }
            Step::Follow(line) => {
                let mut parts = self.refer_to.trim_matches(['<', '>']).split("?Replaces=");
                let to = parts.next().unwrap_or_default();
                let replaces = parts.map(|it| header("Replaces", escaped(it, false))).collect();
                self.lines[line].call_with(now, (&from(line), to), replaces);
            }
            Step::Notify(line) => {
                let state = header("Subscription-State", "terminated;reason=noresource".into());
                self.lines[line].ask(
                    now,
                    Method::Notify,
                    vec![header("Event", "refer".into()), state],
                );
            }
            Step::Bye(line) => self.lines[line].ask(now, Method::Bye, Vec::new()),
        }
    }

    fn is_complete(&self, step: &Step) -> bool {
        match step {
            Step::Ring(..) => self.lines[1].state == State::Ringing,
            Step::Bye(_) if self.calls.iter().all(|it| self.lines[it.0].state == State::Up) => {
                false
            }
            _ => self.lines.iter().all(|line| !line.is_busy() && line.state != State::Ringing),
        }
    }

    /// The step that is complete now may have begun or ended a call that must be billed.
    fn note_bill(&mut self, stage: &mut Stage<'_>) {
        let Self { lines, calls, .. } = self;
        match (&self.taken, self.due_at) {
            (Some(Step::Dial(line, _) | Step::Follow(line)), _) => {
                calls.push((*line, lines[*line].call_id(), self.answered_at..=stage.now));
            }
            (Some(Step::Bye(by)), Some(due_at)) => {
                let over = calls.extract_if(.., |(line, ..)| lines[*line].state == State::Over);
                for (_, call_id, answered) in over {
                    let (ended, hung_up_by) =
                        (due_at - STEP_MAX..=stage.now, lines[*by].agent.local);
                    let call = Billable { call_id, answered, ended, hung_up_by, excuse: None };
                    stage.deeds.push(Deed::Billable(call));
                }
            }
            _ => {}
        }
    }

    fn pause(&mut self) -> Duration {
        match self.steps.front() {
            Some(Step::Bye(_)) if !std::mem::replace(&mut self.has_talked, true) => TALK,
            Some(_) => PAUSE,
            None => TAIL,
        }
    }

    fn fail(&mut self, stage: &mut Stage<'_>, what: String) {
        stage.complain(&Cover::new(0), Rule::NoService, what);
        self.lines.iter_mut().for_each(Line::end);
        (self.taken, self.due_at) = (None, None);
    }

    fn note_news(&mut self, stage: &mut Stage<'_>, line: usize) {
        for news in std::mem::take(&mut self.lines[line].news) {
            let is_cancelled = matches!(self.taken, Some(Step::Cancel(_)));
            let (told, is_fine) = match &news {
                News::Answered(method, code, _) => {
                    (format!("{code} to {method}"), *code == if is_cancelled { 487 } else { 200 })
                }
                News::Asked(_) | News::Cancelled | News::Pracked => (format!("{news:?}"), true),
                _ => (format!("{news:?}"), false),
            };
            if !is_fine {
                self.fail(stage, format!("line {line}: {told}"));
            }
            self.stories[line].push(told);
        }
    }
}

/// The value of a header in a URI, or the reverse.
pub(in crate::mixed) fn escaped(value: &str, escapes: bool) -> String {
    let pairs = [(";", "%3B"), ("=", "%3D"), ("@", "%40")].into_iter();
    pairs.fold(value.to_owned(), |all, (plain, code)| match escapes {
        true => all.replace(plain, code),
        false => all.replace(code, plain),
    })
}

impl Actor for Play {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let Ok(message) = parse_datagram(bytes, &Limits::default()) else { return };
        let headers = message.headers();
        if headers.cseq().is_ok_and(|it| it.method == Method::Register) {
            return self.bindings[phone - 1].hear(stage, bytes);
        }
        if let Some(target) = text(headers, "Refer-To") {
            self.refer_to = target;
        }
        let call_id = |line: usize| self.lines[line].dialog.as_ref().map(|it| &it.call_id);
        let replaces = text(headers, "Replaces").zip(call_id(TARGET));
        let is_second = replaces.is_some_and(|(named, own)| named.as_bytes().starts_with(own))
            || headers.call_id().ok() == call_id(SECOND_LINE);
        let line = if phone == TARGET && is_second { SECOND_LINE } else { phone };
        if self.switched_off != Some(phone) {
            self.lines[line].receive(stage.now, bytes);
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        if let Some(binding) = self.bindings.iter_mut().find(|it| !it.is_bound) {
            self.due_at = Some(now + PAUSE);
            return binding.act(stage);
        }
        for line in 0..self.lines.len() {
            let rang = self.lines[line].state == State::Ringing;
            self.lines[line].wake(now);
            if rang && self.lines[line].state == State::Up {
                self.answered_at = now;
            }
            self.note_news(stage, line);
        }
        if self.taken.as_ref().is_some_and(|step| self.is_complete(step)) {
            self.note_bill(stage);
            (self.taken, self.due_at) = (None, Some(now + self.pause()));
        }
        if self.due_at.take_if(|at| *at <= now).is_some() {
            if let Some(step) = self.taken.take() {
                self.fail(stage, format!("{step:?} is not complete"));
            } else if let Some(step) = self.steps.pop_front() {
                self.take(now, &step);
                (self.taken, self.due_at) = (Some(step), Some(now + STEP_MAX));
            } else if self
                .lines
                .iter()
                .any(|it| !matches!(it.state, State::Idle | State::Over | State::Calling))
            {
                self.fail(stage, "a phone is left in a call".into());
            }
        }
        self.lines.iter_mut().for_each(|line| stage.send_all(&mut line.agent));
    }

    fn wake_at(&self) -> Option<Duration> {
        match self.bindings.iter().find(|it| !it.is_bound) {
            Some(binding) => binding.wake_at(),
            None => self.lines.iter().filter_map(Line::wake_at).chain(self.due_at).min(),
        }
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}

    fn stories(&self) -> Vec<String> {
        self.stories
            .iter()
            .enumerate()
            .map(|(line, all)| format!("line {line} had {all:?}"))
            .collect()
    }
}

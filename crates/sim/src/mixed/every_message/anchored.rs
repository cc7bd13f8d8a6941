//! An office moves a call whose carrier takes no REFER, no Replaces and no INVITE without SDP.

use std::collections::VecDeque;
use std::time::Duration;

use applications::lamp::Shown;
use sip_message::{Bytes, HeaderName, Limits, Message, Method, StatusCode, parse_datagram};
use user_agent::Dialog;

use super::play::escaped;
use crate::mixed::actor::{Actor, Cast, Seat, Stage};
use crate::mixed::faults::OPENING;
use crate::mixed::judge::{Activity, Cover, Rule};
use crate::mixed::layout::DOMAIN;
use crate::mixed::line::{Line, Manner, News, State, text};
use crate::mixed::trunk::add_static;
use crate::mixed::users::Binding;

/// A step is complete within this time, a failover included.
const STEP_MAX: Duration = Duration::from_secs(20);
/// A transaction that was left open has timed out after this, and ended its call.
const TALK: Duration = Duration::from_secs(36);
const NUMBER: &str = "+4940555000";

/// The lines, and the phone of each. The first and the fourth are the carrier's.
const CUSTOMER: usize = 0;
const ALICE: usize = 1;
const BOB: usize = 2;
const OUTSIDE: usize = 3;
const ALICE_2: usize = 4;
const BOB_2: usize = 5;
const PHONES: [(usize, &str); 6] =
    [(0, "+49170"), (1, "alice"), (2, "bob"), (3, NUMBER), (1, "alice"), (2, "bob")];

/// What happens to a call between the customer and alice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// She transfers it to bob.
    Blind,
    /// Bob then transfers it to an outside number.
    Twice,
    /// She has made the call herself, and transfers it to bob.
    Outbound,
    /// She consults bob first.
    Attended,
    /// She consults an outside number first.
    AttendedOutside,
    /// She dials bob, and transfers it while his phone still rings.
    WhileRinging,
    /// Bob is busy, and she takes the call back.
    Refused,
    /// Bob is busy, and she transfers it to an outside number at once.
    SecondTry,
    /// She hangs up at once, bob does not answer, and her phone rings again.
    Recalled,
    /// Bob picks it up.
    PickUp,
    /// Her phone redirects it to an outside number.
    ForwardKey,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Dial(usize, &'static str),
    /// With the line whose call the target is to replace.
    Refer(usize, &'static str, Option<usize>),
    Bye(usize),
    Is(usize, &'static State),
    /// Each of two lines has the other's SDP, and no request is open.
    Talk(usize, usize),
    Pass(Duration),
    AllOver,
}

impl Move {
    fn steps(self) -> VecDeque<Step> {
        use Step::{AllOver, Bye, Dial, Is, Pass, Refer, Talk};
        let called = vec![Dial(CUSTOMER, "alice"), Talk(CUSTOMER, ALICE)];
        let then = |more: &[Step]| [&called, more].concat();
        let blind = Refer(ALICE, "bob", None);
        let consults =
            |to, line| [Dial(ALICE_2, to), Talk(ALICE_2, line), Refer(ALICE, to, Some(ALICE_2))];
        let (steps, one, other) = match self {
            Self::Blind => (then(&[blind]), CUSTOMER, BOB),
            Self::Twice => {
                (then(&[blind, Talk(CUSTOMER, BOB), Refer(BOB, NUMBER, None)]), OUTSIDE, CUSTOMER)
            }
            Self::Outbound => {
                (vec![Dial(ALICE, NUMBER), Talk(ALICE, OUTSIDE), blind], BOB, OUTSIDE)
            }
            Self::Attended => (
                [then(&consults("bob", BOB)), vec![Is(BOB_2, &State::Up), Bye(BOB)]].concat(),
                BOB_2,
                CUSTOMER,
            ),
            Self::AttendedOutside => (then(&consults(NUMBER, OUTSIDE)), CUSTOMER, OUTSIDE),
            Self::WhileRinging => {
                let transfers = [
                    Dial(ALICE_2, "bob"),
                    Is(BOB, &State::Ringing),
                    Pass(Duration::from_secs(8)),
                    Refer(ALICE, "bob", Some(ALICE_2)),
                ];
                (then(&transfers), BOB, CUSTOMER)
            }
            Self::Refused => (then(&[blind, Pass(STEP_MAX)]), ALICE, CUSTOMER),
            Self::SecondTry => {
                let again = [
                    Pass(Duration::from_millis(2_500)),
                    Talk(ALICE, CUSTOMER),
                    Refer(ALICE, NUMBER, None),
                    Bye(ALICE),
                    Pass(STEP_MAX),
                    Is(ALICE_2, &State::Idle),
                ];
                ([&then(&[blind])[..], &again].concat(), CUSTOMER, OUTSIDE)
            }
            Self::Recalled => (then(&[blind, Bye(ALICE)]), ALICE_2, CUSTOMER),
            Self::PickUp => {
                let rings = [
                    Dial(CUSTOMER, "alice"),
                    Is(ALICE, &State::Ringing),
                    Pass(Duration::from_secs(8)),
                ];
                ([&rings[..], &[Dial(BOB, "**alice")]].concat(), BOB, CUSTOMER)
            }
            Self::ForwardKey => (vec![Dial(CUSTOMER, "alice")], CUSTOMER, OUTSIDE),
        };
        steps
            .into_iter()
            .chain([Talk(one, other), Pass(TALK), Talk(one, other), Bye(one), AllOver])
            .collect()
    }
}

pub(super) struct Office {
    what: Move,
    lines: Vec<Line>,
    /// The newest SDP that each line has received, with its version.
    heard: [(u64, String); PHONES.len()],
    bindings: Vec<Binding>,
    steps: VecDeque<Step>,
    /// When the first of the steps began.
    since: Option<Duration>,
}

fn media(line: usize) -> String {
    format!("m=audio 4000{line} RTP/AVP 8\r\n")
}

impl Office {
    pub(super) fn new(what: Move, cast: &mut Cast<'_>, seat: Seat) -> Self {
        let rings_for = Some(Duration::from_millis(700));
        let manner = Manner { interval_s: None, refreshes: false, rings_for, is_reliable: false };
        let mut lines = PHONES.map(|(phone, name)| Line::new(name, seat.phone(phone), manner));
        for (at, line) in lines.iter_mut().enumerate() {
            let head = "v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\nc=IN IP4 192.0.2.9\r\nt=0 0\r\n";
            line.sdp = Some(format!("{head}{}", media(at)).into());
            // Two lines of one phone must not count their branches and Call-IDs alike.
            (0..100 * at).for_each(|_| drop(Dialog::outgoing(&mut line.agent, "sip:x", "sip:x")));
        }
        let (setup, outside) = (&mut cast.setup, format!("<sip:{NUMBER}@{DOMAIN}>"));
        match what {
            Move::Refused | Move::SecondTry => {
                lines[BOB].refusal = Some((StatusCode::BUSY_HERE, outside))
            }
            Move::ForwardKey => {
                lines[ALICE].refusal = Some((StatusCode::MOVED_TEMPORARILY, outside))
            }
            Move::Recalled => lines[BOB].manner.rings_for = None,
            Move::WhileRinging => lines[BOB].manner.rings_for = Some(Duration::from_secs(20)),
            Move::PickUp => lines[ALICE].manner.rings_for = None,
            _ => {}
        }
        setup.is_tenant = !matches!(what, Move::Blind | Move::Outbound | Move::AttendedOutside);
        setup.ring_s = Some(if what == Move::Recalled { 10 } else { 30 });
        setup.shown =
            Some(Shown { lamp_s: 600, in_dialog: true, in_presence: false, for_pickup: true })
                .filter(|_| what == Move::PickUp);
        setup.carrier = vec![seat.phone(CUSTOMER), seat.phone(OUTSIDE)];
        setup.named_routes.push(("+".into(), "carrier".into()));
        add_static(setup, "carrier", seat.phone(OUTSIDE));
        let bindings = PHONES[ALICE..=BOB].iter().map(|(phone, user)| {
            setup.users.insert((*user).into(), Vec::new());
            Binding::new(user, seat.phone(*phone), seat, (OPENING, Duration::from_secs(3_600)))
        });
        let (bindings, heard) = (bindings.collect(), Default::default());
        Self { what, lines: lines.into(), heard, bindings, steps: what.steps(), since: None }
    }

    fn begin(&mut self, now: Duration, step: Step) {
        let uri = |user: &str| format!("sip:{user}@{DOMAIN}");
        match step {
            Step::Dial(line, to) => self.lines[line].call(now, &uri(PHONES[line].1), &uri(to)),
            Step::Refer(line, to, replaced) => {
                let replaced = replaced.map(|it| &self.lines[it]);
                let dialog = replaced.and_then(|it| it.early.as_ref().or(it.dialog.as_ref()));
                let named = dialog.map(Dialog::replaces);
                let query = named.map(|it| format!("?Replaces={}", escaped(&it, true)));
                let target = format!("<{}{}>", uri(to), query.unwrap_or_default());
                self.lines[line].ask(now, Method::Refer, vec![(HeaderName::ReferTo, target)]);
            }
            Step::Bye(line) => self.lines[line].ask(now, Method::Bye, Vec::new()),
            Step::Is(..) | Step::Talk(..) | Step::Pass(_) | Step::AllOver => {}
        }
    }

    fn is_complete(&self, step: Step, lasted: Duration) -> bool {
        let hears = |line: usize, other| {
            let (it, sdp) = (&self.lines[line], &self.heard[line].1);
            it.state == State::Up && !it.is_busy() && sdp.ends_with(&media(other))
        };
        match step {
            Step::Dial(..) => true,
            Step::Refer(line, ..) | Step::Bye(line) => self.lines[line].asks_since().is_none(),
            Step::Is(line, state) => self.lines[line].state == *state,
            Step::Talk(one, other) => hears(one, other) && hears(other, one),
            Step::Pass(time) => lasted >= time,
            Step::AllOver => {
                self.lines.iter().all(|it| matches!(it.state, State::Idle | State::Over))
            }
        }
    }

    fn fail(&mut self, stage: &mut Stage<'_>, what: String) {
        stage.complain(&Cover::new(0), Rule::NoService, what);
        self.lines.iter_mut().for_each(Line::end);
        self.steps.clear();
    }
}

impl Actor for Office {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let Ok(message) = parse_datagram(bytes, &Limits::default()) else { return };
        let headers = message.headers();
        if headers.cseq().is_ok_and(|it| it.method == Method::Register) {
            return self.bindings[phone - ALICE].hear(stage, bytes);
        }
        if let (Message::Request(it), CUSTOMER | OUTSIDE) = (&message, phone)
            && (it.method == Method::Refer
                || it.method == Method::Invite && it.body.is_empty()
                || text(headers, "Replaces").is_some())
        {
            return self.fail(stage, format!("the carrier refuses this {}", it.method));
        }
        let own = || (0..PHONES.len()).filter(|line| PHONES[*line].0 == phone);
        let known =
            own().find(|it| headers.call_id().is_ok_and(|id| *id == self.lines[*it].call_id()));
        let line = known.or(own().find(|it| self.lines[*it].state == State::Idle)).unwrap_or(phone);
        let whole = String::from_utf8_lossy(bytes);
        if let Some((_, sdp)) = whole.split_once("\no=")
            && let Some(version) = sdp.split(' ').nth(2).and_then(|it| it.parse().ok())
            && version > self.heard[line].0
        {
            self.heard[line] = (version, sdp.into());
        }
        self.lines[line].receive(stage.now, bytes);
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        if let Some(binding) = self.bindings.iter_mut().find(|it| !it.is_bound) {
            return binding.act(stage);
        }
        for line in 0..self.lines.len() {
            self.lines[line].wake(now);
            let news = std::mem::take(&mut self.lines[line].news);
            let is_consultation = self.what == Move::WhileRinging && line == ALICE_2;
            if is_consultation && matches!(news[..], [News::Answered(_, 487, _)]) {
                self.lines[line].end();
                continue;
            }
            let is_fine = |it: &&News| {
                matches!(it, News::Answered(_, 200..300, _) | News::Asked(_) | News::Cancelled)
            };
            if let Some(wrong) = news.iter().find(|it| !is_fine(it)) {
                self.fail(stage, format!("line {line}: {wrong:?}"));
            }
        }
        while let Some(&step) = self.steps.front() {
            if self.since.is_none() {
                self.begin(now, step);
            }
            let lasted = now - *self.since.get_or_insert(now);
            if self.is_complete(step, lasted) {
                (_, self.since) = (self.steps.pop_front(), None);
            } else if lasted >= STEP_MAX && !matches!(step, Step::Pass(_)) {
                self.fail(stage, format!("{step:?} is not complete"));
            } else {
                break;
            }
        }
        self.lines.iter_mut().for_each(|line| stage.send_all(&mut line.agent));
    }

    fn wake_at(&self) -> Option<Duration> {
        if let Some(binding) = self.bindings.iter().find(|it| !it.is_bound) {
            return binding.wake_at();
        }
        let due = self.steps.front().zip(self.since);
        let due = due.map(|(step, since)| {
            since + if let Step::Pass(time) = step { *time } else { STEP_MAX }
        });
        self.lines.iter().filter_map(Line::wake_at).chain(due).min()
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}

    fn stories(&self) -> Vec<String> {
        self.lines
            .iter()
            .enumerate()
            .map(|(at, it)| format!("line {at} is {:?}", it.state))
            .collect()
    }
}

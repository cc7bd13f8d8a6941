//! The course of one call between phones, and what they complain of: it is set up, held from either
//! side, outlasts its session interval, and is hung up. Every workload with calls uses it.

use std::time::Duration;

use sip_message::{Bytes, Method};

use super::actor::{Actor, Cast, Deed, Seat, Stage};
use super::bills::Billable;
use super::faults::Script;
use super::judge::{Activity, Cover, Excuse, Rule};
use super::line::{Line, Manner, News, State};

/// A request of one phone has reached the other one within this time: 64 T1.
const ARRIVES_WITHIN: Duration = Duration::from_secs(32);
/// A call is connected within this time, besides the ringing.
const CONNECTS_WITHIN: Duration = Duration::from_secs(20);
/// A callee has retransmitted its 2xx within this time: T2.
const ANSWERED_AGAIN_WITHIN: Duration = Duration::from_secs(4);
/// A phone that is asked to hold while it is busy tries again after this time.
const IN_A_MOMENT: Duration = Duration::from_millis(700);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Planned,
    SetUp,
    Talking,
    /// A phone has sent BYE at this time.
    HangingUp(Duration),
    /// Both phones know that it is over.
    Ended,
    /// A phone has complained.
    Broken,
}

/// What the users of a call do, and when.
pub(super) struct Course {
    pub(super) begins_at: Duration,
    pub(super) ends_at: Duration,
    /// When which phone holds.
    pub(super) holds: Vec<(Duration, usize)>,
    /// The phone that hangs up.
    pub(super) hangs_up: usize,
}

pub(super) struct Talk {
    pub(super) cover: Cover,
    pub(super) phase: Phase,
    /// The caller, the callee who answers, and phones that only ring.
    pub(super) lines: Vec<Line>,
    pub(super) begins_at: Duration,
    pub(super) ends_at: Duration,
    /// How long other phones ring before that of the callee does.
    pub(super) detour: Duration,
    /// The caller sends a REFER before it hangs up.
    pub(super) refers_to: Option<String>,
    /// What the report calls a call of this kind that was connected.
    pub(super) kind: &'static str,
    /// The call goes on after a complaint, for as long as a phone has it.
    pub(super) outlasts_complaints: bool,
    /// The callee may be hung up on and called anew, as long as the caller is connected in time.
    pub(super) may_ring_again: bool,
    /// An application or a third phone answers the caller, and the set-up lasts until
    /// [`Self::connect`].
    pub(super) is_answered_on_the_way: bool,
    /// Such a caller has hung up unconnected, which the application may not know yet.
    has_waited_in_vain: bool,
    name: String,
    from: String,
    to: String,
    /// When which phone holds, the latest first.
    holds: Vec<(Duration, usize)>,
    hangs_up: usize,
    /// When the caller heard the answer, and when the callee gave it.
    answered_at: [Option<Duration>; 2],
    /// The site that passed the answer on before it could hear of its fence. The bill then begins
    /// when its backup has the retransmission.
    answered_by_replaced: Option<usize>,
    /// When each of the two phones last got a request that the other one may have caused.
    reached_at: [Option<Duration>; 2],
    /// The time of the kill that the pending request followed at once.
    follows_kill: Option<Duration>,
}

impl Talk {
    /// A call from the first phone of a seat to its second one.
    pub(super) fn new(cast: &mut Cast<'_>, seat: Seat, from: String, to: String) -> Self {
        let is_long = cast.rng.chance(600);
        let (one, other) = (cast.moment(), cast.moment());
        let begins_at = if is_long { Script::early(cast.rng) } else { one.min(other) };
        let lasts_out = cast.rng.chance(if is_long { 750 } else { 300 });
        let ends_at = if lasts_out { cast.script.closing } else { one.max(other) };
        let mut holds: Vec<_> =
            (0..cast.rng.below(3)).map(|_| (cast.moment(), cast.rng.below(2) as usize)).collect();
        holds.push((ends_at.saturating_sub(Duration::from_secs(2)), cast.rng.below(2) as usize));
        let lines = [("caller", 0), ("callee", 1)].map(|(role, phone)| {
            Line::new(&format!("{role}{}", seat.number), seat.phone(phone), Manner::draw(cast.rng))
        });
        let hangs_up = cast.rng.below(2) as usize;
        Self::between(lines, seat, from, to, Course { begins_at, ends_at, holds, hangs_up })
    }

    /// A call from the first of these phones to the second one.
    pub(super) fn between(
        lines: [Line; 2],
        seat: Seat,
        from: String,
        to: String,
        course: Course,
    ) -> Self {
        let Course { begins_at, ends_at, mut holds, hangs_up } = course;
        holds.retain(|(at, _)| (begins_at..ends_at).contains(at));
        holds.sort_by(|a, b| b.cmp(a));
        Self {
            outlasts_complaints: false,
            may_ring_again: false,
            is_answered_on_the_way: false,
            has_waited_in_vain: false,
            cover: Cover::new(seat.side),
            phase: Phase::Planned,
            lines: lines.into(),
            begins_at,
            ends_at,
            detour: Duration::ZERO,
            refers_to: None,
            kind: "calls connected: between peers",
            name: format!("call {}", seat.number),
            from,
            to,
            holds,
            hangs_up,
            reached_at: [None; 2],
            answered_at: [None; 2],
            answered_by_replaced: None,
            follows_kill: None,
        }
    }

    /// Makes it a short call at this time.
    pub(super) fn move_to(&mut self, at: Duration) {
        (self.begins_at, self.ends_at) = (at, at + Duration::from_secs(15));
        self.holds.clear();
    }

    /// Ends the set-up, because caller and callee have each other.
    pub(super) fn connect(&mut self, stage: &mut Stage<'_>) {
        self.phase = Phase::Talking;
        stage.report.count(self.kind);
    }

    /// Puts another phone in the place of the callee, during the set-up.
    pub(super) fn exchange_callee(&mut self, other: &mut Line) {
        std::mem::swap(&mut self.lines[1], other);
        self.answered_at[1] = None;
        if self.lines[1].state == State::Over {
            self.lines[1].await_next_call();
        }
    }

    pub(super) fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Ended | Phase::Broken)
    }

    pub(super) fn activity(&self) -> Activity {
        match self.phase {
            Phase::SetUp => Activity::Beginning,
            // The BYE is under way until the other phone has it.
            Phase::HangingUp(_) => Activity::Asking,
            _ if self.lines.iter().any(Line::is_busy) => Activity::Asking,
            _ => Activity::Steady,
        }
    }

    pub(super) fn complain(&mut self, stage: &mut Stage<'_>, rule: Rule, what: &str) {
        if self.phase != Phase::Broken {
            stage.complain(&self.cover, rule, format!("{}: {what}", self.name));
        }
        if self.outlasts_complaints {
            self.outlast(stage, rule);
        } else if self.cover.excuse(rule) != Some(Excuse::Unaware) {
            self.give_up();
        }
    }

    /// Goes on with what is left of the call after a complaint.
    fn outlast(&mut self, stage: &mut Stage<'_>, rule: Rule) {
        match (self.phase, rule) {
            (Phase::Talking, Rule::UncausedBye) => self.phase = Phase::HangingUp(stage.now),
            (Phase::Talking, _) | (_, Rule::ConnectedTwice | Rule::OutOfOrder) => {}
            (Phase::SetUp, _)
                if self.is_answered_on_the_way && self.lines[0].state == State::Up =>
            {
                // A caller who has waited in vain hangs up, and still gets a bill.
                self.has_waited_in_vain = true;
                self.lines[1..].iter_mut().for_each(Line::end);
                self.hangs_up = 0;
                self.phase = Phase::HangingUp(stage.now);
                self.lines[0].ask(stage.now, Method::Bye, Vec::new());
            }
            _ => {
                self.ask_for_bill(stage);
                self.give_up();
            }
        }
    }

    pub(super) fn give_up(&mut self) {
        self.phase = Phase::Broken;
        self.lines.iter_mut().for_each(Line::end);
    }

    fn take(&mut self, stage: &mut Stage<'_>, phone: usize, news: News) {
        let who = self.lines[phone].agent.name.clone();
        let is_ending = matches!(self.phase, Phase::HangingUp(_) | Phase::Ended);
        let (rule, what) = match news {
            News::RangAgain if self.has_waited_in_vain => return,
            News::RangAgain => (Rule::ConnectedTwice, "rang a second time".into()),
            News::Asked(Method::Bye) if phone > 1 && self.is_answered_on_the_way => return,
            News::Cancelled if phone > 1 => {
                if self.may_ring_again && self.phase == Phase::SetUp {
                    self.lines[phone].await_next_call();
                }
                return stage.report.count("forks and forwards cancelled");
            }
            News::Cancelled | News::Asked(Method::Bye)
                if self.may_ring_again && self.phase == Phase::SetUp && phone == 1 =>
            {
                self.lines[phone].await_next_call();
                return stage.report.count("callees hung up on, to ring again");
            }
            News::Cancelled => (Rule::NoService, "was cancelled".into()),
            News::Pracked => return stage.report.count("PRACKs passed on"),
            News::Asked(Method::Bye) if !is_ending => (Rule::UncausedBye, "got a BYE".into()),
            News::Asked(_) => return self.reached_at[phone.min(1)] = Some(stage.now),
            News::Answered(method, code, since) if code < 300 => {
                return self.succeed(stage, phone, &method, since);
            }
            // Its BYE met another one. That the other phone is told is checked by the deadline.
            News::Answered(Method::Bye, 481, _) => return,
            News::Answered(Method::Bye, code, _) => {
                (Rule::CallIsDeaf, format!("got {code} to BYE"))
            }
            // Whatever else is under way may fail when a phone hangs up.
            _ if is_ending => return,
            // After its 100 a re-INVITE is not retransmitted, so it wakes no copy.
            News::Answered(Method::Invite, 408, since)
                if self.lacks_timers() && self.lines[phone].proceeding == Some(since) =>
            {
                (Rule::TimerLost, "got 408 to INVITE".into())
            }
            News::Answered(method, code, _) => {
                let is_first = self.phase == Phase::SetUp;
                let rule = if is_first { Rule::NoService } else { Rule::CallIsDeaf };
                (rule, format!("got {code} to {method}"))
            }
            // One site has raised the CSeq between a lost request and its retransmission.
            News::OutOfOrder if self.cover.moves == 0 && self.lines[phone].is_overtaken => return,
            News::OutOfOrder => (Rule::OutOfOrder, "got a CSeq that it had seen".into()),
            News::Expired => (Rule::NotRefreshed, "saw its session run out".into()),
            News::NoAck => (Rule::CallIsDeaf, "got no ACK".into()),
        };
        self.complain(stage, rule, &format!("{who} {what}"));
    }

    fn succeed(&mut self, stage: &mut Stage<'_>, phone: usize, method: &Method, since: Duration) {
        if let Some(killed_at) = self.follows_kill.take().filter(|_| stage.truth.faults == 1) {
            stage.report.failovers.push(stage.now - killed_at);
        }
        match (self.phase, method) {
            (Phase::SetUp, _) if self.is_answered_on_the_way => {}
            (Phase::SetUp, Method::Invite) if self.lines[1].state == State::Up => {
                self.connect(stage);
                self.answered_by_replaced =
                    stage.speaker.filter(|site| stage.truth.was_cut_off_lately(stage.now, *site));
            }
            (Phase::SetUp, Method::Invite) => {
                self.complain(stage, Rule::NoService, "it was answered, but not by the callee");
            }
            (Phase::Talking, Method::Update) => stage.report.count("sessions refreshed by a phone"),
            (Phase::Talking, _) if self.reached_at[1 - phone.min(1)] < Some(since) => {
                self.complain(stage, Rule::CallIsDeaf, &format!("no phone got the {method}"));
            }
            (Phase::Talking, Method::Invite) => {
                stage.report.count("holds that reached the other phone");
                self.cover.prove(
                    self.lines.iter().filter_map(Line::asks_since).fold(since, Duration::min),
                );
            }
            (Phase::Talking, Method::Refer) => {
                stage.report.count("REFERs that reached the other phone")
            }
            _ => {}
        }
    }

    /// When the present phase has lasted too long.
    fn deadline(&self) -> Option<Duration> {
        match self.phase {
            Phase::Planned => Some(self.begins_at),
            Phase::SetUp => Some(self.begins_at + self.detour + CONNECTS_WITHIN),
            Phase::Talking => Some(self.holds.last().map_or(self.ends_at, |(at, _)| *at)),
            Phase::HangingUp(since) => Some(since + ARRIVES_WITHIN),
            Phase::Ended | Phase::Broken => None,
        }
    }

    fn lacks_timers(&self) -> bool {
        self.cover.excuse(Rule::TimerLost) == Some(Excuse::NobodyWakes)
    }

    fn go_on(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        let lacks_timers = self.lacks_timers();
        match self.phase {
            Phase::Planned => {
                self.phase = Phase::SetUp;
                self.cover.begin(now, stage.truth);
                self.lines[0].call(now, &self.from, &self.to);
            }
            // A forward, the next gateway or a retransmission needs a timer.
            Phase::SetUp if lacks_timers => {
                self.complain(stage, Rule::TimerLost, "it is not connected");
            }
            Phase::SetUp => self.complain(stage, Rule::NoService, "it is not connected"),
            Phase::Talking => self.hold_or_hang_up(stage),
            // The BYE was answered, and only a timer repeats an onward one that was lost.
            Phase::HangingUp(_)
                if stage.truth.layout.loss > 0
                    && !self.lines[self.hangs_up].is_busy()
                    && lacks_timers =>
            {
                self.complain(stage, Rule::TimerLost, "a phone got no BYE");
            }
            Phase::HangingUp(_) => self.complain(stage, Rule::CallIsDeaf, "a phone got no BYE"),
            Phase::Ended | Phase::Broken => {}
        }
    }

    fn hold_or_hang_up(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        let killed_at = self.cover.speaker.and_then(|site| stage.truth.killed_alone_at(site));
        let is_at_once = |at: &Duration| now < *at + Duration::from_millis(100);
        let follows_kill =
            killed_at.filter(is_at_once).filter(|_| self.activity() == Activity::Steady);
        match self.holds.pop() {
            Some((_, phone)) if self.lines[phone].is_busy() => {
                return self.holds.push((now + IN_A_MOMENT, phone));
            }
            Some((_, phone)) => self.lines[phone].ask(now, Method::Invite, Vec::new()),
            None if self.refers_to.is_some() || self.lines[self.hangs_up].is_busy() => {
                self.ends_at = now + IN_A_MOMENT;
                if let Some(target) = self.refers_to.take_if(|_| !self.lines[0].is_busy()) {
                    let header =
                        (sip_message::HeaderName::parse(b"Refer-To"), format!("<{target}>"));
                    self.lines[0].ask(now, Method::Refer, vec![header]);
                    self.hangs_up = 0;
                }
                return;
            }
            None => {
                self.phase = Phase::HangingUp(now);
                self.lines[self.hangs_up].ask(now, Method::Bye, Vec::new());
            }
        }
        self.follows_kill = follows_kill.filter(|_| self.cover.excuse(Rule::CallIsDeaf).is_none());
    }

    fn ask_for_bill(&self, stage: &mut Stage<'_>) {
        if let (Phase::HangingUp(since), [Some(heard), Some(given)]) =
            (self.phase, self.answered_at)
        {
            let given = if self.is_answered_on_the_way { self.begins_at } else { given };
            stage.deeds.push(Deed::Billable(Billable {
                call_id: self.lines[0].call_id(),
                answered: given..=heard,
                ended: since..=stage.now,
                hung_up_by: self.lines[self.hangs_up].agent.local,
                excuse: self.cover.excuse(Rule::WrongBill),
            }));
        }
    }

    fn finish(&mut self, stage: &mut Stage<'_>) {
        self.ask_for_bill(stage);
        self.phase = Phase::Ended;
        stage.report.count("calls hung up at both phones");
        if self.cover.moves > 0 {
            stage.report.count("calls hung up at both phones, after a change of site");
        }
        if stage.now > self.begins_at + Duration::from_secs(100) {
            stage.report.count("calls hung up at both phones, after 100 s or more");
        }
    }
}

impl Actor for Talk {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let Some(line) = self.lines.get_mut(phone) else { return };
        if self.may_ring_again && self.phase == Phase::SetUp && line.is_called_anew(bytes) {
            line.end();
            line.await_next_call();
        }
        line.receive(stage.now, bytes);
        if let Some(site) = stage.speaker {
            self.cover.listen_to(stage.now, stage.truth, site);
            let answers_again = |first: &mut usize| {
                *first != site
                    && bytes.starts_with(b"SIP/2.0 200")
                    && self.answered_at[0].is_some_and(|at| stage.now < at + ANSWERED_AGAIN_WITHIN)
            };
            if self.answered_by_replaced.take_if(answers_again).is_some() {
                self.answered_at[0] = Some(stage.now);
            }
        }
        // What a site says cannot excuse itself, so it is judged before it counts as a change.
        for news in std::mem::take(&mut line.news) {
            self.take(stage, phone, news);
        }
        stage.touch(&mut self.cover);
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        for phone in 0..self.lines.len() {
            self.lines[phone].wake(stage.now);
            for news in std::mem::take(&mut self.lines[phone].news) {
                self.take(stage, phone, news);
            }
        }
        for (at, line) in self.answered_at.iter_mut().zip(&self.lines) {
            *at = at.or((line.state == State::Up).then_some(stage.now));
        }
        let is_quiet =
            |line: &Line| matches!(line.state, State::Over | State::Idle) && !line.is_busy();
        if matches!(self.phase, Phase::HangingUp(_)) && self.lines.iter().all(is_quiet) {
            self.finish(stage);
        }
        while self.deadline().is_some_and(|at| at <= stage.now) {
            self.go_on(stage);
        }
        self.lines.iter_mut().for_each(|line| stage.send_all(&mut line.agent));
    }

    fn wake_at(&self) -> Option<Duration> {
        self.lines.iter().filter_map(Line::wake_at).chain(self.deadline()).min()
    }

    fn covers(&mut self, each: &mut dyn FnMut(&mut Cover, Activity)) {
        let activity = self.activity();
        each(&mut self.cover, activity);
    }
}

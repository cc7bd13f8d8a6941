//! Decodes a call, runs one step and encodes the new state: the pure part of a turn.
//!
//! A panic is caught here. It costs the message that caused it, and the engine goes on.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use bytes::BytesMut;
use call::{
    Call, Changed, DecodeError, Destination, Effect, Encoded, Question, Replied, Resolver, Setting,
    Unsent,
};
use interface::host::said;
use sip_message::{Message, Request};
use tier_protocol::quarantine::shortened;
use tier_protocol::{Hint, Phase, Record, RecordHeader, Veto};
use vocab::{CallKey, Instant, Label};

use crate::arrival::{Arrival, Content};
use crate::bounds::{Bounds, Hindrance};
use crate::cache::{Cached, Lent};
use crate::metering::{Gauge, Lack};
use crate::protection::{self, Outset, Plan};
use crate::sites::Sites;

/// A deadline is never nearer than this: a call that stays due cannot keep an engine busy without
/// time passing.
const DEADLINE_MIN: Duration = Duration::from_millis(1);

/// What the work starts from.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Start<'a> {
    /// No record: the first message begins the call.
    Begin { salt: u32 },
    /// No record anywhere: the first message is a 2xx that is answered with ACK and BYE.
    Ghost,
    /// The call is active here.
    Active(&'a Record),
    /// The same, and this engine still has it decoded.
    Cached(&'a Cached),
    /// The same, and the first message changes it for sure.
    Lent(&'a Lent),
    /// The call was dormant: it wakes first.
    Wake(&'a Record),
}

/// The work of one turn.
#[derive(Clone, Copy)]
pub(crate) struct Job<'a> {
    pub(crate) key: CallKey,
    pub(crate) now: Instant,
    pub(crate) setting: &'a Setting,
    pub(crate) bounds: &'a Bounds,
    pub(crate) gauge: &'a Gauge<'a>,
    pub(crate) sites: &'a Sites,
    pub(crate) start: Start<'a>,
    /// A deadline has passed.
    pub(crate) due: bool,
    /// Nothing but time has brought the turn, and a silent site may still run the call.
    pub(crate) is_in_doubt: bool,
    /// A relay or a mixer of the call has died.
    pub(crate) nudged: bool,
    /// The state of the resource that the call watches.
    pub(crate) news: Option<&'a call::News>,
    /// The record is to be put again, whatever changes.
    pub(crate) restores: bool,
    pub(crate) arrivals: &'a [Arrival],
    /// Where the call is encoded.
    pub(crate) room: &'a RefCell<BytesMut>,
}

/// What the work came to.
pub(crate) struct Outcome {
    pub(crate) effects: Vec<Effect>,
    /// Effects of the put before, which may not have left.
    pub(crate) unreleased: Vec<Effect>,
    /// Requests of this step that have no address.
    pub(crate) unsent: Vec<Unsent>,
    pub(crate) changed: Changed,
    pub(crate) next: Next,
    /// Messages, by rising index, that were left out: they wait for what came before them.
    pub(crate) ahead: Vec<usize>,
    pub(crate) answered: call::Answered,
}

impl Outcome {
    /// Of a call that ends here without a message to its parties.
    pub(crate) fn forgotten(effects: Vec<Effect>) -> Self {
        Self { effects, next: Next::Forgotten, ..Self::of_lapse() }
    }

    fn of_lapse() -> Self {
        Self {
            effects: Vec::new(),
            unreleased: Vec::new(),
            unsent: Vec::new(),
            changed: Changed::Local,
            next: Next::Over,
            ahead: Vec::new(),
            answered: call::Answered::default(),
        }
    }
}

/// The call after the work.
pub(crate) enum Next {
    /// Nothing is left of it.
    Over,
    /// It is over here, but may go on at another site.
    Forgotten,
    /// The state that is stored explains all: nothing is to be put.
    Same(Box<Call>),
    /// It goes on, in this form.
    Lives(Box<Form>),
}

/// A call as a record needs it.
pub(crate) struct Form {
    pub(crate) call: Box<Call>,
    pub(crate) encoded: Encoded,
    pub(crate) boundary: bool,
    /// Why it should not cross now.
    pub(crate) veto: Option<Veto>,
    /// To other sites the call is over.
    pub(crate) ended: bool,
    pub(crate) hints: Vec<(u16, Hint)>,
    /// The labels of the callers that came in this turn, with the identities of their INVITEs.
    pub(crate) gained: Vec<(Label, u64)>,
    pub(crate) plan: Plan,
}

impl Form {
    /// Adds a number of [`RecordHeader`] to the hints. Whether all hints are steady stays as it is,
    /// also for replicas that do not know the number.
    pub(crate) fn mark(&mut self, number: u16) {
        let hint = self.hints.first().map_or(Hint::Busy, |(_, hint)| *hint);
        self.hints.push((number, hint));
    }

    /// Says in the hints how the record crosses.
    fn follow(&mut self, plan: Plan, job: &Job<'_>) {
        let had = |number| job.start.header().is_some_and(|it| it.has_hint_of(number));
        // The other site's copy must lose the transactions that have ended here. That of a resting
        // phone has only a response to lose, which can wait for its renewal.
        let is_trimmed = !plan.is_whole && had(RecordHeader::WHOLE);
        let may_wait = || self.call.is_resting() && !had(RecordHeader::UNDER_WAY);
        let is_news = plan.is_news || is_trimmed && !may_wait();
        self.plan = Plan { is_news, ..plan };
        let is_under_way = !self.boundary || self.ended;
        if plan.is_whole {
            self.mark(RecordHeader::WHOLE);
            if is_under_way {
                self.mark(RecordHeader::UNDER_WAY);
            }
            if self.call.is_over() {
                self.encoded.deadline = Some(DEADLINE_MIN);
            }
        }
        let was_tentative = match job.start.header() {
            None => plan.is_whole || job.arrivals.iter().any(Arrival::subscribes),
            Some(_) => job.start.is_active() && had(RecordHeader::TENTATIVE),
        };
        if !was_tentative {
            return;
        }
        // A subscription also comes to a boundary when its first NOTIFY has timed out.
        let is_unheard =
            self.call.watching().is_some() && !job.arrivals.iter().any(Arrival::is_of_dialog);
        match is_under_way || is_unheard || self.call.only_settles() {
            true => self.mark(RecordHeader::TENTATIVE),
            false => self.plan.is_news = true,
        }
    }
}

/// Why the work came to nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The record was written by another release.
    UnknownSchema,
    /// The record's sections make no sense.
    Undecodable { why: String },
    /// It panicked: over the message of this index, or over the call itself.
    Panicked { over: Option<usize>, what: String },
    /// The message of this index belongs to another call, of the same peer's request.
    ForAnother { index: usize },
    /// The INVITE of this index may not begin a call, or not yet.
    Hindered { index: usize, by: Hindrance },
    /// An outside leg cannot be judged before this is known.
    Lacks(Box<Lack>),
    /// The 2xx names nothing that could be ended.
    NoGhost,
    /// The call was lent to an earlier attempt, which failed.
    Spent,
}

/// Does the work of one turn. `resume`: the effects of the put before are stored again with those
/// of this one, as they may not have left.
pub(crate) fn work(
    job: &Job<'_>,
    resume: bool,
    hops: &mut dyn Resolver,
) -> Result<Outcome, Failure> {
    let at = Cell::new(None);
    let worked = catch_unwind(AssertUnwindSafe(|| job.run(&at, resume, hops)));
    worked.unwrap_or_else(|panic| {
        Err(Failure::Panicked { over: at.get(), what: shortened(said(&*panic)) })
    })
}

/// Ends a call without its applications; the form of what lingers, `None` when nothing does.
pub(crate) fn tear_down(
    key: CallKey,
    (record, is_dormant): (&Record, bool),
    now: Instant,
    setting: &Setting,
    (hops, unsent): (&mut dyn Resolver, &mut Vec<Unsent>),
) -> Result<(Vec<Effect>, Option<Form>), Failure> {
    let torn = catch_unwind(AssertUnwindSafe(|| {
        let (mut call, _) = decode(key, record, now)?;
        let mut step = if !is_dormant {
            call.tear_down(now, setting)
        } else if record.header.has_hint_of(RecordHeader::LOST)
            && let Some(already_billed) = call.hang_up_lost(now, setting)
        {
            already_billed
        } else {
            call.tear_down_dormant(now, setting)
        };
        call.choose_addresses((now, setting), hops, &mut step.effects, unsent);
        let room = &mut BytesMut::new();
        let form = (!call.is_over()).then(|| form(Box::new(call), now, &step.effects, room));
        Ok((step.effects, form))
    }));
    torn.unwrap_or_else(|panic| {
        Err(Failure::Panicked { over: None, what: shortened(said(&*panic)) })
    })
}

/// The CDRs and events of a call that all sites may have lost; none if it cannot be read.
pub(crate) fn bill_lost(
    record: &Record,
    unseen_for: Duration,
    now: Instant,
    setting: &Setting,
) -> Vec<Effect> {
    let bills = catch_unwind(AssertUnwindSafe(|| {
        let (call, _) = decode(record.header.key, record, now).ok()?;
        Some(call.bill_lost(now, unseen_for, setting))
    }));
    bills.ok().flatten().unwrap_or_default()
}

/// Reads a call that is to go home; `None` when it is not at rest, or cannot be read.
pub(crate) fn form_at_rest(key: CallKey, record: &Record, now: Instant) -> Option<Form> {
    let form = catch_unwind(AssertUnwindSafe(|| {
        let (mut call, _) = decode(key, record, now).ok()?;
        if record.header.origin != record.header.home() {
            call.await_refreshes_anew(now);
        }
        Some(form(Box::new(call), now, &[], &mut BytesMut::new()))
    }));
    let mut form = form.ok().flatten()?;
    if record.header.is_whole() {
        form.mark(RecordHeader::WHOLE);
    }
    let steady = !form.hints.is_empty() && form.hints.iter().all(|(_, hint)| *hint == Hint::Steady);
    (form.boundary && !form.ended && steady).then_some(form)
}

/// Whom a request is for that names a dialog of another call.
pub(crate) enum Aim {
    /// A phone that knows the dialog by these identifiers.
    At(Box<Request>, Option<Destination>),
    /// There is no such dialog.
    Nobody,
    /// The record of the other call makes no sense here.
    Unreadable,
}

/// Finds it out of the record of the call `of`.
pub(crate) fn aim(
    of: CallKey,
    record: &Record,
    request: &Request,
    now: Instant,
    setting: &call::Setting,
) -> Aim {
    let secret = &setting.secret;
    let aimed = catch_unwind(AssertUnwindSafe(|| {
        let (call, _) = decode(of, record, now)?;
        let aimed = call.aim_at_transferor(request, setting).or_else(|| call.aim(request, secret));
        let aimed = aimed.map(|aimed| call.without_withheld_target(aimed, setting));
        let way = |aimed: &Request| match call.takes_itself(aimed, setting) {
            true => Some(vocab::HAIRPIN.into()),
            false => call.way_to(aimed, secret),
        };
        Ok::<_, Failure>(aimed.map(|aimed| (way(&aimed), aimed)))
    }));
    match aimed {
        Ok(Ok(Some((to, request)))) => Aim::At(Box::new(request), to),
        Ok(Ok(None)) => Aim::Nobody,
        Ok(Err(_)) | Err(_) => Aim::Unreadable,
    }
}

/// The reply of the service `registrations`; `None` when the user's record cannot be decoded.
pub(crate) fn look_up(
    question: &Question,
    record: Option<&Record>,
    now: Instant,
    setting: &Setting,
) -> Option<Replied> {
    let replied = catch_unwind(AssertUnwindSafe(|| {
        let decoded = record.map(|record| decode(record.header.key, record, now));
        let user = decoded.transpose().ok()?.map(|(call, _)| call);
        Some(call::registrations::reply(question, user.as_ref(), now, setting))
    }));
    replied.ok().flatten()
}

/// The state that the record of a resource holds; `None` when it cannot be decoded.
pub(crate) fn published(record: &Record, now: Instant) -> Option<call::News> {
    let news = catch_unwind(AssertUnwindSafe(|| {
        let (call, _) = decode(record.header.key, record, now).ok()?;
        Some(call.published().unwrap_or_default())
    }));
    news.ok().flatten()
}

/// The same state without the parts that have expired, for an application or a program.
pub(crate) fn unexpired_state(
    record: &Record,
    now: Instant,
    setting: &Setting,
) -> Option<call::News> {
    let news = catch_unwind(AssertUnwindSafe(|| {
        let (call, _) = decode(record.header.key, record, now).ok()?;
        Some(call.unexpired_state(now, setting).unwrap_or_default())
    }));
    news.ok().flatten()
}

/// The last effects of a copy in doubt that expires in silence, if this one does.
pub(crate) fn expiry_in_doubt(
    key: CallKey,
    start: Start<'_>,
    now: Instant,
    setting: &Setting,
) -> Result<Option<Vec<Effect>>, Failure> {
    let expiry = catch_unwind(AssertUnwindSafe(|| {
        Ok(match start {
            Start::Active(record) => decode(key, record, now)?.0.expiry_in_doubt(now, setting),
            Start::Cached(cached) => cached.call.expiry_in_doubt(now, setting),
            Start::Wake(record) => decode(key, record, now)?.0.expiry_before_waking(now, setting),
            Start::Begin { .. } | Start::Ghost | Start::Lent(_) => None,
        })
    }));
    expiry.unwrap_or_else(|panic| {
        Err(Failure::Panicked { over: None, what: shortened(said(&*panic)) })
    })
}

/// The age of a call that is active here, if [`Call::may_be_false_start`]. A subscription may be
/// one until its watcher has answered.
pub(crate) fn age_of_false_start(key: CallKey, start: Start<'_>, now: Instant) -> Option<Duration> {
    let subscribes = start.header().is_some_and(|it| it.is_tentative() && it.topic().is_some());
    let age_of = |call: &Call| (subscribes || call.may_be_false_start()).then(|| call.age(now));
    let age = catch_unwind(AssertUnwindSafe(|| match start {
        Start::Active(it) => decode(key, it, now).ok().and_then(|(call, _)| age_of(&call)),
        Start::Cached(cached) => age_of(&cached.call),
        Start::Lent(_) => subscribes.then_some(Duration::ZERO),
        Start::Begin { .. } | Start::Ghost | Start::Wake(_) => None,
    }));
    age.ok().flatten()
}

/// What may be done with a call without a lease. One that cannot be read is left alone.
pub(crate) fn without_lease(
    key: CallKey,
    start: Start<'_>,
    now: Instant,
    lost_since: Option<Instant>,
) -> call::WithoutLease {
    let allowed = catch_unwind(AssertUnwindSafe(|| match start {
        Start::Active(record) | Start::Wake(record) => {
            decode(key, record, now).ok().map(|(call, _)| call.without_lease(now, lost_since))
        }
        Start::Cached(cached) => Some(cached.call.without_lease(now, lost_since)),
        Start::Begin { .. } | Start::Ghost | Start::Lent(_) => None,
    }));
    allowed.ok().flatten().unwrap_or(call::WithoutLease::End)
}

/// Whether the record is of a call that rings. One that cannot be read does not.
pub(crate) fn rings(key: CallKey, record: &Record, now: Instant) -> bool {
    let rings = catch_unwind(AssertUnwindSafe(|| {
        decode(key, record, now).is_ok_and(|(call, _)| call.rings())
    }));
    rings.unwrap_or(false)
}

impl<'a> Start<'a> {
    /// Whether the call is active here already.
    pub(crate) fn is_active(&self) -> bool {
        match self {
            Self::Active(_) | Self::Cached(_) | Self::Lent(_) => true,
            Self::Begin { .. } | Self::Ghost | Self::Wake(_) => false,
        }
    }

    /// The header of the record that the work starts from.
    pub(crate) fn header(&self) -> Option<&'a RecordHeader> {
        match self {
            Self::Active(record) | Self::Wake(record) => Some(&record.header),
            Self::Cached(cached) => Some(&cached.header),
            Self::Lent(lent) => Some(&lent.header),
            Self::Begin { .. } | Self::Ghost => None,
        }
    }
}

impl Job<'_> {
    fn run(
        &self,
        at: &Cell<Option<usize>>,
        resume: bool,
        hops: &mut dyn Resolver,
    ) -> Result<Outcome, Failure> {
        if let Some(outcome) = self.end_without_step(resume)? {
            return Ok(outcome);
        }
        let mut effects = Vec::new();
        let mut changed = Changed::Nothing;
        let mut take = |step: call::Step| {
            match effects.is_empty() {
                true => effects = step.effects,
                false => effects.extend(step.effects),
            }
            changed = changed.max(step.changed);
        };
        let (mut call, mut unreleased) = self.begin(at, &mut take)?;
        let done = usize::from(matches!(self.start, Start::Ghost));
        let kept;
        let before = match self.start {
            Start::Cached(cached) => Some(&*cached.call),
            Start::Lent(_) => None,
            Start::Begin { .. } | Start::Ghost | Start::Active(_) | Start::Wake(_) => {
                kept = Call::clone(&call);
                Some(&kept)
            }
        };
        let repeats = resume || matches!(self.start, Start::Wake(_));
        let outset = Outset::of((&call, self.start.header()), repeats, self.arrivals, self.setting);
        self.outrank(&mut call, &mut take);
        let statuses = call.statuses();
        call.forget_spent(self.now);
        let mut left: Vec<usize> = (done..self.arrivals.len()).collect();
        for input in self.due_inputs(&mut left) {
            take(self.step(&mut call, before, input));
        }
        let mut gained = Vec::new();
        // In order of arrival, but for those that overtook others: they follow what they lack.
        while let Some(next) = left.iter().position(|index| !self.is_ahead(&call, *index)) {
            let index = left.remove(next);
            at.set(Some(index));
            take(self.arrive(&mut call, before, index, &mut gained)?);
        }
        at.set(None);
        if let Some(news) = self.news {
            take(self.step(&mut call, before, call::Input::News(news)));
        }
        if let Some(lack) = self.gauge.take_lack() {
            return Err(Failure::Lacks(Box::new(lack)));
        }
        if resume {
            effects.extend(unreleased.extract_if(.., |effect| call.lacks_address(effect)));
        }
        let mut unsent = Vec::new();
        let step = (self.now, self.setting);
        let changed = changed.max(call.choose_addresses(step, hops, &mut effects, &mut unsent));
        let answered = call.answered_since(&statuses, self.now);
        let resumed = resume.then_some(&unreleased[..]);
        let all = resumed.unwrap_or_default().iter().chain(&effects);
        let plan = outset.map(|it| it.plan((before, &call), changed, all)).unwrap_or_default();
        let next = match self.needs_put(changed, resume) || plan.waits || call.is_over() {
            true => self.next(call, (&effects, &unsent), resumed, gained, plan),
            false => Next::Same(call),
        };
        Ok(Outcome { effects, unreleased, unsent, changed, next, ahead: left, answered })
    }

    fn step(&self, call: &mut Call, before: Option<&Call>, input: call::Input<'_>) -> call::Step {
        call.step_since(before, self.now, input, self.setting, Some(self.gauge))
    }

    /// Effects of a state that is already stored need no put, unless others have to leave with
    /// them: then both are kept until all have left.
    fn needs_put(&self, changed: Changed, resume: bool) -> bool {
        changed != Changed::Nothing
            || !self.start.is_active()
            || self.due
            || self.restores
            || resume && !self.arrivals.is_empty()
    }

    /// Skips the numbers of a site that this one outranks: once for what that site has left out,
    /// and once for what it has used.
    fn outrank(&self, call: &mut Call, mut take: impl FnMut(call::Step)) {
        if self.start.header().is_some_and(|header| self.sites.outranking_epoch(header).is_some()) {
            call.step_over(self.setting);
            call.step_over(self.setting);
            take(call::Step { effects: Vec::new(), changed: Changed::Crossing });
        }
    }

    /// Whether the header alone says that the call is over now. That is so in the last turn of
    /// nearly every call.
    fn has_lapsed(&self) -> bool {
        let Start::Active(record) = self.start else { return false };
        let has_lapsed = self.due && self.arrivals.is_empty() && record.header.has_lapsed();
        let lives_on = |(mut call, _): (Call, _)| {
            call.forget_spent(self.now);
            !call.is_over()
        };
        debug_assert!(!has_lapsed || !decode(self.key, record, self.now).is_ok_and(lives_on));
        has_lapsed
    }

    /// The outcome of a call that is over by time alone, and needs no step.
    fn end_without_step(&self, resume: bool) -> Result<Option<Outcome>, Failure> {
        if !resume && self.has_lapsed() {
            return Ok(Some(Outcome::of_lapse()));
        }
        if !self.is_in_doubt {
            return Ok(None);
        }
        Ok(expiry_in_doubt(self.key, self.start, self.now, self.setting)?.map(Outcome::forgotten))
    }

    /// The call that the messages are stepped on, and the unreleased effects of its record.
    fn begin(
        &self,
        at: &Cell<Option<usize>>,
        mut take: impl FnMut(call::Step),
    ) -> Result<(Box<Call>, Vec<Effect>), Failure> {
        let call = match self.start {
            Start::Begin { salt } => Box::new(Call::begin(self.key, salt, self.now)),
            Start::Ghost => {
                at.set(Some(0));
                let (call, step) = self.ghost().ok_or(Failure::NoGhost)?;
                take(step);
                Box::new(call)
            }
            Start::Active(record) => {
                let (call, unreleased) = decode(self.key, record, self.now)?;
                return Ok((Box::new(call), unreleased));
            }
            Start::Cached(cached) => cached.call.clone(),
            Start::Lent(lent) => lent.call.take().ok_or(Failure::Spent)?,
            Start::Wake(record) => {
                let (call, step) = self.wake(record)?;
                take(step);
                Box::new(call)
            }
        };
        Ok((call, Vec::new()))
    }

    /// Wakes a call. If it crossed whole, its outbox may not have left, and is sent again.
    fn wake(&self, record: &Record) -> Result<(Call, call::Step), Failure> {
        let (mut call, mut outbox) = decode(self.key, record, self.now)?;
        if record.header.has_hint_of(RecordHeader::LOST)
            && let Some(step) = call.hang_up_lost(self.now, self.setting)
        {
            return Ok((call, step));
        }
        if self.sites.may_wake_at_home(record.header.stamp.epoch) {
            call.step_over(self.setting);
        }
        let before = call.clone();
        // A record that a release before 0.5 has stored may be trimmed and still have the hint.
        if !record.header.is_whole() || record.local.is_empty() {
            let step = self.step(&mut call, Some(&before), call::Input::Activate);
            return Ok((call, step));
        }
        let is_overdue = record.header.age >= self.setting.timers.patience();
        let step = self.step(&mut call, Some(&before), call::Input::Resume { is_overdue });
        outbox.retain(|effect| protection::is_replayed(effect, &call, is_overdue));
        outbox.extend(step.effects);
        Ok((call, call::Step { effects: outbox, changed: step.changed }))
    }

    /// Steps one message. Only here is it known whether an INVITE is a new call or a repetition.
    fn arrive(
        &self,
        call: &mut Call,
        before: Option<&Call>,
        index: usize,
        gained: &mut Vec<(Label, u64)>,
    ) -> Result<call::Step, Failure> {
        let arrival = &self.arrivals[index];
        let Some(input) = input(arrival) else {
            let effects = call.unsent(&arrival.raw).into_iter().collect();
            return Ok(call::Step { effects, changed: Changed::Nothing });
        };
        if is_for_another(call, arrival, self.setting) {
            return Err(Failure::ForAnother { index });
        }
        if arrival.quotas.is_empty() || arrival.request().is_none_or(|it| call.has_seen(it)) {
            // A balancer dates a BYE by the first one of its record, which may be a transferor's.
            let is_backdated =
                (self.setting.accounts || self.setting.emits_events) && !call.outlives_a_bye();
            let mut step = self.step(call, before, input);
            if is_backdated {
                crate::cdrs::backdate(&mut step.effects, arrival, self.now);
            }
            return Ok(step);
        }
        let held = self.start.header().map_or(0, |header| header.labels.len());
        self.bounds.judge(arrival, held, gained).map_err(|by| Failure::Hindered { index, by })?;
        let callers = call.callers();
        let step = self.step(call, before, input);
        if call.callers() > callers {
            gained.extend(arrival.quotas.iter().map(|quota| (quota.label, arrival.identity)));
        }
        Ok(step)
    }

    /// What a passed deadline or a nudge brings. A reply that is here counts before the deadline of
    /// its question does, and is taken out of `left`.
    fn due_inputs(&self, left: &mut Vec<usize>) -> Vec<call::Input<'_>> {
        let is_reply = |index: usize| matches!(self.arrivals[index].content, Content::Replied(_));
        let replies = left.extract_if(.., |index| self.due && is_reply(*index));
        let replies = replies.filter_map(|index| input(&self.arrivals[index]));
        let nudged = self.nudged.then_some(call::Input::Nudged);
        replies.chain(self.due.then_some(call::Input::Due)).chain(nudged).collect()
    }

    /// The call as it is to be stored, with what has yet to leave: of the put before, too, when
    /// that is resumed.
    fn next(
        &self,
        call: Box<Call>,
        (effects, unsent): (&[Effect], &[Unsent]),
        resumed: Option<&[Effect]>,
        gained: Vec<(Label, u64)>,
        plan: Plan,
    ) -> Next {
        // Only a put can wait for the backup site, so the removal then follows in a turn of its
        // own.
        if call.is_over() && !plan.waits {
            return Next::Over;
        }
        // An engine that resumes the put has to look the names of the unsent up itself.
        let all = (resumed.is_some() || !unsent.is_empty()).then(|| {
            let unsent = unsent.iter().cloned();
            let mut all = [resumed.unwrap_or_default(), effects].concat();
            all.extend(unsent.map(|Unsent { to, bytes, .. }| Effect::printed(to, bytes)));
            all
        });
        let unreleased = all.as_deref().unwrap_or(effects);
        let form = form(call, self.now, unreleased, &mut self.room.borrow_mut());
        // What is left of a false start must not cross, or its epoch could replace the real call.
        let is_unknown =
            |it: &RecordHeader| self.sites.is_in_doubt() && !self.sites.may_be_replaced(it);
        let stays = self.start.header().is_some_and(is_unknown) && form.call.only_settles();
        let mut form = Box::new(Form { gained, boundary: form.boundary && !stays, ..form });
        form.follow(plan, self);
        Next::Lives(form)
    }

    /// Whether this message can wait for one that its peer sent before it. What woke a call cannot:
    /// the call's old home may have seen what seems to be missing.
    fn is_ahead(&self, call: &Call, index: usize) -> bool {
        let arrival = &self.arrivals[index];
        let misses = |request| call.misses_before(request);
        self.start.is_active()
            && arrival.request().is_some_and(misses)
            && arrival.may_wait(self.now)
    }

    fn ghost(&self) -> Option<(Call, call::Step)> {
        let (first, source) = self.arrivals.first()?.sip()?;
        match first {
            Message::Response(response) => {
                Call::ghost(self.key, response, source, self.now, self.setting)
            }
            Message::Request(_) => None,
        }
    }
}

fn decode(key: CallKey, record: &Record, now: Instant) -> Result<(Call, Vec<Effect>), Failure> {
    let Record { header, crossing, local } = record;
    Call::decode(key, header.schema, crossing, local, header.age, now).map_err(|why| match why {
        DecodeError::UnknownSchema(_) => Failure::UnknownSchema,
        DecodeError::Malformed(_) => Failure::Undecodable { why: why.to_string() },
    })
}

fn form(call: Box<Call>, now: Instant, unreleased: &[Effect], room: &mut BytesMut) -> Form {
    let mut encoded = call.encode_in(room, now, unreleased);
    encoded.deadline = encoded.deadline.map(|after| after.max(DEADLINE_MIN));
    encoded.crossing_deadline = encoded.crossing_deadline.map(|after| after.max(DEADLINE_MIN));
    let (veto, ended) = (call.veto(), call.has_ended());
    let boundary = veto.is_none_or(call::Veto::is_at_boundary);
    let hints = call.hints_when(boundary).into_iter();
    let mut hints: Vec<_> = hints.map(|(number, hint)| (number, stored_hint(hint))).collect();
    hints.extend(call.keeps_alive().then_some((RecordHeader::KEEPS_ALIVE, Hint::Steady)));
    let (veto, plan) = (veto.map(stored_veto), Plan::default());
    let mut form = Form { encoded, boundary, veto, ended, hints, gained: Vec::new(), plan, call };
    if ended && form.call.only_lingers() {
        form.mark(RecordHeader::ONLY_LINGERS);
    }
    form
}

/// What a call counts as for an operator.
pub(crate) fn phase(call: &Call) -> Phase {
    match call.phase() {
        call::Phase::Talking => Phase::Talking,
        call::Phase::Ringing => Phase::Ringing,
        call::Phase::Registered => Phase::Registered,
        call::Phase::Lingering => Phase::Lingering,
        call::Phase::Other => Phase::Other,
    }
}

fn stored_veto(veto: call::Veto) -> Veto {
    match veto {
        call::Veto::Undecided => Veto::Undecided,
        call::Veto::SetUp => Veto::SetUp,
        call::Veto::NoAck => Veto::NoAck,
        call::Veto::Leaving => Veto::Leaving,
        call::Veto::ReInvite => Veto::ReInvite,
        call::Veto::Transaction => Veto::Transaction,
        call::Veto::Application => Veto::Application,
        call::Veto::CloseRequests => Veto::CloseRequests,
    }
}

fn stored_hint(hint: servlet::Hint) -> Hint {
    match hint {
        servlet::Hint::Steady => Hint::Steady,
        servlet::Hint::Busy => Hint::Busy,
    }
}

/// Whether a request that names its call by no token came to the wrong one.
fn is_for_another(call: &Call, arrival: &Arrival, setting: &Setting) -> bool {
    let is_misled = |request| call.is_for_another(request, setting);
    !arrival.has_token && !arrival.is_second && arrival.request().is_some_and(is_misled)
}

/// `None` for what is no step: a name that was found only lets a request leave.
fn input(arrival: &Arrival) -> Option<call::Input<'_>> {
    Some(match &arrival.content {
        Content::Sip(Message::Request(request), source) if arrival.is_aimed => {
            call::Input::Aimed { request, source: *source, to: arrival.aimed_at.as_deref() }
        }
        Content::Sip(Message::Request(request), source) => {
            call::Input::Request { request, source: *source }
        }
        Content::Sip(Message::Response(response), source) => {
            call::Input::Response { response, source: *source }
        }
        Content::Replied(replied) => call::Input::Replied(replied),
        Content::Told(told) => call::Input::Told(told),
        Content::Found => return None,
    })
}

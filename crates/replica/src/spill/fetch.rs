//! Fetches: spilled calls come back for a turn, a deadline, bulk work or a crossing.
//!
//! Turns wait for the fetch in order, each for a bounded time. After that time a turn is answered
//! `Busy`, but a row that was requested is still awaited. Fetches that no engine asked for begin
//! only while no turn waits for room, so that bulk work does not delay a SIP message.
//!
//! A row that is newer than the stamp known here is valid: a primary wrote it after its put was
//! complete and its lock had ended. If the row is older, unreadable or missing, the call is lost.
//! The loss is counted, and the call ends as if it had never been here.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tier_protocol::{Record, Reply};
use vocab::{CallKey, EngineId, Instant, Stamp};

use crate::calls::{Calls, Spilled};
use crate::context::Context;
use crate::database::{DatabaseAsk, FoundRow};
use crate::digest::digest_of;
use crate::outbound::Outbound;
use crate::spill::Spilling;
use crate::spill::in_flight::InFlight;
use crate::values::{Awaited, Waiter};

/// Marks of calls that are fetched ahead of their batch.
const RECALLED_AHEAD: usize = 256;

/// Why a call is fetched, beside turns that wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Why {
    /// Something is about to happen to it.
    Needed,
    /// It is to be woken.
    Activate,
    /// The call has yet to cross, and leaves memory again afterwards.
    Cross,
    /// Another site has asked for it, and is about to ask again.
    Asked,
}

/// A call that is to be fetched.
#[derive(Debug, Default)]
struct Wanted {
    /// Its place among those not asked for yet.
    place: Option<u64>,
    /// What was asked for.
    asked: Option<Stamp>,
    /// Turns, and until when each waits.
    waiters: VecDeque<(Instant, Waiter)>,
    /// Readers without a lock.
    readers: Vec<(EngineId, u64)>,
    is_needed: bool,
    activates: bool,
    crosses: bool,
    is_asked: bool,
}

/// What an answer of the database means for its call.
#[derive(Debug)]
pub(crate) enum Fetched {
    /// Nothing: the request had been given up.
    Late,
    /// The call is not spilled any more.
    Elsewhere,
    /// Its record is here.
    Found(Record),
    /// Its record is lost.
    Lost,
}

/// Calls that are to be fetched.
#[derive(Debug, Default)]
pub(super) struct Fetches {
    wanted: BTreeMap<CallKey, Wanted>,
    queue: BTreeMap<u64, CallKey>,
    last_place: u64,
    in_flight: InFlight,
    /// When the first waiter of a call has waited for long enough.
    waits: BTreeSet<(Instant, CallKey)>,
    waiters: usize,
}

impl Fetches {
    pub(super) fn queued(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn in_flight_len(&self) -> usize {
        self.in_flight.len()
    }

    fn want(&mut self, key: CallKey) -> &mut Wanted {
        let wanted = self.wanted.entry(key).or_default();
        if wanted.place.is_none() && wanted.asked.is_none() {
            self.last_place += 1;
            wanted.place = Some(self.last_place);
            self.queue.insert(self.last_place, key);
        }
        wanted
    }

    /// It was asked for in vain: it goes to the end of the queue.
    pub(super) fn ask_again(&mut self, key: CallKey) {
        if self.in_flight.remove(key)
            && let Some(wanted) = self.wanted.get_mut(&key)
        {
            wanted.asked = None;
            self.want(key);
            self.drop_if_idle(key);
        }
    }

    fn take(&mut self, key: CallKey) -> Option<Wanted> {
        self.in_flight.remove(key);
        let wanted = self.wanted.remove(&key)?;
        if let Some(place) = wanted.place {
            self.queue.remove(&place);
        }
        if let Some((until, _)) = wanted.waiters.front() {
            self.waits.remove(&(*until, key));
        }
        self.waiters -= wanted.waiters.len();
        Some(wanted)
    }

    fn add_waiter(&mut self, key: CallKey, until: Instant, waiter: Waiter) {
        let wanted = self.want(key);
        if wanted.waiters.is_empty() {
            self.waits.insert((until, key));
        }
        if let Some(wanted) = self.wanted.get_mut(&key) {
            wanted.waiters.push_back((until, waiter));
            self.waiters += 1;
        }
    }

    /// Keeps those waiters of a call of which `keep` says so.
    fn keep_waiters(&mut self, key: CallKey, keep: impl Fn(&(Instant, Waiter)) -> bool) {
        let Some(wanted) = self.wanted.get_mut(&key) else {
            return;
        };
        let (first, before) =
            (wanted.waiters.front().map(|(until, _)| *until), wanted.waiters.len());
        wanted.waiters.retain(keep);
        self.waiters -= before - wanted.waiters.len();
        if let Some(first) = first {
            self.waits.remove(&(first, key));
        }
        if let Some((until, _)) = wanted.waiters.front() {
            self.waits.insert((*until, key));
        }
        self.drop_if_idle(key);
    }

    /// Nobody waits for it any more, and it was not asked for yet.
    fn drop_if_idle(&mut self, key: CallKey) {
        let is_idle = self.wanted.get(&key).is_some_and(|wanted| {
            let is_wanted = wanted.is_needed || wanted.activates || wanted.crosses;
            let is_awaited = !wanted.waiters.is_empty() || !wanted.readers.is_empty();
            !is_wanted && !is_awaited && wanted.asked.is_none()
        });
        if is_idle {
            self.take(key);
        }
    }
}

impl Spilling {
    /// A turn asks for a spilled call: it waits for the row.
    pub(crate) fn wait_for(&mut self, cx: &mut Context, key: CallKey, waiter: Waiter) {
        let Waiter { engine, turn, .. } = waiter;
        let waiters_max = cx.config.limits.waiters_per_call_max;
        let (has_room, is_waiting) = match self.fetches.wanted.get(&key) {
            Some(wanted) => (
                wanted.waiters.len() < waiters_max,
                wanted.waiters.iter().any(|(_, w)| w.engine == engine && w.turn == turn),
            ),
            None => (self.has_room(), false),
        };
        if !is_waiting && !has_room {
            cx.counts.busy += 1;
            cx.counts.fetch_busy += 1;
            return cx.reply(engine, Reply::Busy { key, turn });
        }
        if !is_waiting {
            self.fetches.add_waiter(key, cx.now + self.settings.wait_max, waiter);
        }
    }

    fn has_room(&self) -> bool {
        self.fetches.wanted.len() < self.settings.fetches_waiting_max
    }

    /// An engine wants to read a spilled call.
    pub(crate) fn read(&mut self, cx: &mut Context, key: CallKey, engine: EngineId, turn: u64) {
        let is_room_left = match self.fetches.wanted.get(&key) {
            Some(wanted) => wanted.readers.len() < cx.config.limits.waiters_per_call_max,
            None => self.has_room(),
        };
        if !is_room_left || !self.may_ask() {
            // There is such a call: what cannot be read now is not absent.
            cx.counts.busy += 1;
            return cx.reply(engine, Reply::Busy { key, turn });
        }
        self.fetches.want(key).readers.push((engine, turn));
    }

    /// Fetches a spilled call that no engine asks for. Callers check [`Self::may_want`] first.
    pub(crate) fn want(&mut self, key: CallKey, why: Why) {
        let wanted = self.fetches.want(key);
        match why {
            Why::Needed => wanted.is_needed = true,
            Why::Activate => wanted.activates = true,
            Why::Cross => wanted.crosses = true,
            Why::Asked => (wanted.is_needed, wanted.is_asked) = (true, true),
        }
    }

    /// Whether there is room for fetches that no engine asks for.
    pub(crate) fn may_want(&self, now: Instant) -> bool {
        self.fetches.queue.is_empty() && self.may_fetch(now)
    }

    fn may_fetch(&self, now: Instant) -> bool {
        let has_room = self.fetches.in_flight.len() < self.settings.fetches_in_flight_max;
        self.may_ask() && self.fetch_not_before <= now && has_room
    }

    /// How many more calls may be fetched ahead of their batch.
    pub(crate) fn ahead(&self) -> usize {
        RECALLED_AHEAD.saturating_sub(self.fetches.wanted.len())
    }

    /// Whether a call is fetched that is to be woken by order.
    pub(crate) fn is_any_to_wake(&self) -> bool {
        self.fetches.wanted.values().any(|wanted| wanted.activates)
    }

    /// Turns that wait for a row.
    pub(crate) fn waiters_len(&self) -> usize {
        self.fetches.waiters
    }

    /// Requests the wanted rows, as far as the limit allows. If a wanted call is no longer spilled,
    /// it is returned: the caller serves its waiters, and calls this again.
    pub(crate) fn ask_rows(&mut self, cx: &mut Context, calls: &Calls) -> Option<CallKey> {
        while self.may_fetch(cx.now) {
            let (_, key) = self.fetches.queue.pop_first()?;
            let Some(wanted) = self.fetches.wanted.get_mut(&key) else {
                continue;
            };
            wanted.place = None;
            let Some(stamp) = calls.spilled(key).map(Spilled::stamp) else {
                return Some(key);
            };
            wanted.asked = Some(stamp);
            self.fetches.in_flight.insert(cx.now, key);
            cx.ask_database(DatabaseAsk::Fetch { key, stamp });
        }
        None
    }

    /// A row has come, or the answer that there is none.
    pub(crate) fn fetched(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        key: CallKey,
        asked: Stamp,
        row: Option<FoundRow>,
    ) -> Fetched {
        if self.fetches.wanted.get(&key).and_then(|wanted| wanted.asked) != Some(asked) {
            // If it was asked for again, as a newer record, that answer counts: this one may be of
            // before the newer row.
            return Fetched::Late;
        }
        let Some(spilled) = calls.spilled(key) else {
            return Fetched::Elsewhere;
        };
        if spilled.stamp() != asked {
            // It came back by another way, and left again.
            self.fetches.ask_again(key);
            return Fetched::Late;
        }
        match row.and_then(|row| found(cx.now, key, spilled, row)) {
            Some(record) => Fetched::Found(record),
            None => {
                cx.counts.rows_lost += 1;
                self.lost_last = Some(key);
                Fetched::Lost
            }
        }
    }

    /// Removes and returns the waiters of a call that was fetched, or is no longer spilled.
    pub(crate) fn take_awaited(&mut self, key: CallKey) -> Option<Awaited> {
        let wanted = self.fetches.take(key)?;
        let is_awaited = !wanted.waiters.is_empty() || !wanted.readers.is_empty();
        Some(Awaited {
            only_crosses: wanted.crosses && !wanted.is_needed && !wanted.activates && !is_awaited,
            activates: wanted.activates,
            is_asked: wanted.is_asked,
            waiters: wanted.waiters.into_iter().map(|(_, waiter)| waiter).collect(),
            readers: wanted.readers,
        })
    }

    /// Answers turns that have waited for long enough, and gives up asks without an answer.
    pub(crate) fn end_waits(&mut self, cx: &mut Context) {
        let now = cx.now;
        while let Some((_, key)) = self.fetches.waits.first().copied().filter(|(at, _)| *at <= now)
        {
            let wanted = self.fetches.wanted.get(&key);
            let waiters = wanted.into_iter().flat_map(|wanted| &wanted.waiters);
            let late = waiters.filter(|(until, _)| *until <= now).map(|(_, waiter)| *waiter);
            let late: Vec<Waiter> = late.collect();
            self.fetches.keep_waiters(key, |(until, _)| *until > now);
            for Waiter { engine, turn, .. } in late {
                cx.counts.busy += 1;
                cx.counts.fetch_busy += 1;
                cx.reply(engine, Reply::Busy { key, turn });
            }
        }
        let wait = self.settings.answer_wait;
        while let Some((_, key)) =
            self.fetches.in_flight.first().filter(|(at, _)| *at + wait <= now)
        {
            cx.counts.rows_refused += 1;
            self.fetches.ask_again(key);
        }
    }

    pub(super) fn forget_turns(&mut self, engine: EngineId) {
        let keys: Vec<CallKey> = self.fetches.wanted.keys().copied().collect();
        for key in keys {
            if let Some(wanted) = self.fetches.wanted.get_mut(&key) {
                wanted.readers.retain(|(reader, _)| *reader != engine);
            }
            self.fetches.keep_waiters(key, |(_, waiter)| waiter.engine != engine);
        }
    }

    /// Forgets the fetches of calls whose slots have moved. Their engines ask the new partition.
    pub(crate) fn shed(&mut self, cx: &Context) {
        let gone = self.fetches.wanted.keys().filter(|key| !cx.owns(**key));
        for key in gone.copied().collect::<Vec<_>>() {
            self.fetches.take(key);
        }
    }

    /// When time alone lets a fetch begin, or ends a wait.
    pub(super) fn fetch_at(
        &self,
        cx: &Context,
        calls: &Calls,
        outbound: &Outbound,
    ) -> Option<Instant> {
        let fetches = &self.fetches;
        let due = calls.first_spilled_due().filter(|_| cx.leads() && calls.may_hand(cx));
        let recall = outbound.recall_at(self.ahead()).filter(|_| cx.leads());
        let wants = due.map(|(at, _)| at).into_iter().chain(recall).min();
        let next = if fetches.queue.is_empty() { wants } else { Some(Instant(0)) };
        let has_room = fetches.in_flight.len() < self.settings.fetches_in_flight_max;
        let next = next.filter(|_| self.may_ask() && has_room);
        let asks = next.map(|at| at.max(self.fetch_not_before));
        let ends = fetches.in_flight.first().map(|(at, _)| at + self.settings.answer_wait);
        // Bulk work goes on then.
        let pause = self.fetch_not_before;
        let pause = (self.may_ask() && pause > cx.now).then_some(pause);
        let waits = fetches.waits.first().map(|(at, _)| *at);
        [asks, ends, pause, waits].into_iter().flatten().min()
    }
}

/// Decodes a row. `None` if it is unreadable, or older than the stamp known here.
fn found(now: Instant, key: CallKey, spilled: &Spilled, row: FoundRow) -> Option<Record> {
    let FoundRow { stamp, record, age } = row;
    let mut record = Record::decode(record).ok()?;
    let header = &record.header;
    if header.key != key || header.stamp != stamp || stamp < spilled.stamp() {
        return None;
    }
    let state = spilled.state();
    let is_dormant = state.is_dormant;
    if stamp == spilled.stamp() && digest_of(&record, is_dormant) != spilled.digest() {
        return None;
    }
    // The database's time is by the wall clock, which may have been set anew. What stayed in memory
    // knows better where it is the same deadline.
    let is_same = stamp == spilled.stamp() && !is_dormant && !state.is_condemned;
    let known = record.header.deadline.zip(spilled.due_at()).filter(|_| is_same);
    let age = known.map_or(age, |(deadline, due_at)| (now + deadline).since(due_at));
    record.header.age = age.max(record.header.age);
    Some(record)
}

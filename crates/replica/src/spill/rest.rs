//! Resting: which calls leave memory, and when.
//!
//! ```text
//!          freed at a boundary       left alone       row asked for       stored, unchanged
//!   busy ─────────────────────► resting ─────► ready ────────────► storing ─────────► spilled
//!    ▲                             │ touched     │ fetched, and not put since            ▲
//!    └─────────────────────────────┘             └───────────────────────────────────────┘
//! ```
//! A call is listed once, at a time no later than the one at which it may leave. A turn does not
//! move the entry, so it costs nothing here.
//!
//! Only the primary writes calls to the database, and tells the followers. A follower looks at each
//! call 30 s later than the primary; if it still holds the record, it missed the message and asks.

use std::time::Duration;

use bytes::BytesMut;
use tier_protocol::PeerMessage;
use vocab::{CallKey, Instant, Stamp};

use crate::calls::Calls;
use crate::calls::agenda::Kind;
use crate::calls::call::{Call, Row};
use crate::config::{Spill, SpillAfter};
use crate::context::Context;
use crate::database::{DatabaseAsk, SpillRow};
use crate::outbound::Outbound;
use crate::planted::Planted;
use crate::spill::{MESSAGE_CALLS_MAX, Spilling};

/// A call whose deadline is nearer than this stays in memory, because it would be fetched again at
/// once.
const DUE_SOON: Duration = Duration::from_secs(10);
/// Pause before a call is looked at again that is to be handed, or given back.
const LOOK_AGAIN: Duration = Duration::from_secs(10);
/// Pause before a call is looked at again that is crossing.
const CROSSED_AFTER: Duration = Duration::from_millis(200);
/// A follower expects a call to be spilled this much later than the primary does.
const FOLLOWS_AFTER: Duration = Duration::from_secs(30);
/// Calls that one input looks at.
const STEP: usize = 512;

/// What becomes of a call whose time has come.
enum Look {
    Goes,
    Again(Instant),
    /// It is listed again when its lock ends.
    Busy,
}

impl Spilling {
    /// How long the call must be left alone before it leaves memory; `None` if it may not leave.
    fn rest_of(&self, cx: &Context, call: &Call) -> Option<Duration> {
        let header = call.header().filter(|_| self.is_on)?;
        let is_free = call.is_released() && call.waiters().is_empty() && !call.ends_when_free();
        // A hand-back may yet give way to an older stamp, which no row does.
        let is_over = call.has_ended() || call.is_set_aside();
        if !is_free || call.is_stub() || call.is_given() || is_over {
            return None;
        }
        let after = if call.is_dormant() {
            self.settings.dormant_after
        } else if call.is_at_boundary() {
            longest(&self.settings, header.hints.iter().map(|(application, _)| *application))
        } else {
            SpillAfter::Never
        };
        match after {
            SpillAfter::Never => None,
            SpillAfter::Steady(rest) if cx.leads() => Some(rest),
            SpillAfter::Steady(rest) => Some(rest + FOLLOWS_AFTER),
        }
    }

    fn look(&self, cx: &Context, outbound: &Outbound, key: CallKey, call: &Call) -> Look {
        let (now, Some(rest)) = (cx.now, self.rest_of(cx, call)) else {
            return Look::Busy;
        };
        let due_at = call.armed_at(Kind::Due).filter(|at| *at < now + DUE_SOON);
        let is_wanted = [Kind::Resume, Kind::Activate, Kind::HandBack]
            .into_iter()
            .any(|kind| call.armed_at(kind).is_some());
        if call.touched_at() + rest > now {
            Look::Again(call.touched_at() + rest)
        } else if let Some(at) = due_at {
            Look::Again(at.max(now) + LOOK_AGAIN)
        } else if is_wanted || self.rows.is_going(key) {
            Look::Again(now + LOOK_AGAIN)
        } else if outbound.is_crossing(key) {
            Look::Again(now + CROSSED_AFTER)
        } else {
            Look::Goes
        }
    }

    /// Lists a free call, unless it is listed already.
    pub(crate) fn list_rest(&self, cx: &Context, calls: &mut Calls, key: CallKey) {
        let call = calls.get(key).filter(|call| call.armed_at(Kind::Rest).is_none());
        let at = call.and_then(|call| Some(call.touched_at() + self.rest_of(cx, call)?));
        if let Some(at) = at.filter(|_| !self.storing.contains(key)) {
            calls.arm(key, Kind::Rest, at);
        }
    }

    /// Whether another row may be written, pace aside.
    fn may_store(&self, calls: &Calls) -> bool {
        let settings = &self.settings;
        self.may_ask()
            && self.rows.is_clear()
            && self.storing.len() < settings.stores_in_flight_max
            && calls.spilled_len() + self.storing.len() < settings.calls_max
    }

    /// Lets go of calls that have rested for long enough.
    pub(crate) fn end_rests(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        outbound: &mut Outbound,
    ) {
        let (mut rows, mut gone, mut asked) = (Vec::new(), Vec::new(), Vec::new());
        let (now, leads) = (cx.now, cx.leads());
        for _ in 0..STEP {
            let may_go = !leads || (self.may_store(calls) && self.not_before <= now);
            let first = calls.agenda().first(Kind::Rest).filter(|(at, _)| *at <= now && may_go);
            let Some((call, key)) = first.and_then(|(_, key)| Some((calls.get(key)?, key))) else {
                break;
            };
            let row = call.row();
            match (self.look(cx, outbound, key, call), call.stamp()) {
                (Look::Busy, _) | (Look::Goes, None) => calls.disarm(key, Kind::Rest),
                (Look::Again(at), _) => calls.arm(key, Kind::Rest, at),
                (Look::Goes, Some(stamp)) if !leads => {
                    calls.arm(key, Kind::Rest, now + FOLLOWS_AFTER);
                    asked.push((key, stamp));
                }
                (Look::Goes, Some(stamp)) if row == Row::Holds => {
                    Self::spill(cx, calls, outbound, key);
                    gone.push((key, stamp));
                }
                (Look::Goes, Some(stamp)) => {
                    if !self.pacer.take(now) {
                        break;
                    }
                    rows.extend(row_of(cx, calls, key));
                    calls.disarm(key, Kind::Rest);
                    self.storing.insert(now, key);
                    if cx.has(Planted::SpilledBeforeStored) {
                        Self::spill(cx, calls, outbound, key);
                        gone.push((key, stamp));
                    }
                }
            }
        }
        self.store(cx, rows);
        Self::tell_spilled(cx, &gone);
        ask_spilled(cx, &asked);
    }

    fn store(&self, cx: &mut Context, rows: Vec<SpillRow>) {
        let (rows_max, bytes_max) = (self.settings.batch_max.max(1), self.settings.batch_bytes_max);
        let mut rows = rows.into_iter().peekable();
        while rows.peek().is_some() {
            let (mut batch, mut bytes) = (Vec::new(), 0);
            while let Some(row) = rows.next_if(|row| {
                let has_room = batch.len() < rows_max && bytes + row.record.len() <= bytes_max;
                batch.is_empty() || has_room
            }) {
                bytes += row.record.len();
                batch.push(row);
            }
            cx.ask_database(DatabaseAsk::Store { view: cx.view_number(), rows: batch });
        }
    }

    /// Rows are durable: their calls go, if nothing has happened to them meanwhile.
    pub(crate) fn stored(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        outbound: &mut Outbound,
        rows: Vec<(CallKey, Stamp)>,
    ) {
        let mut gone = Vec::new();
        for (key, stamp) in rows {
            self.storing.remove(key);
            cx.counts.rows_stored += 1;
            if !calls.note_stored(key, stamp) {
                self.list_rest(cx, calls, key);
                continue;
            }
            let Some(call) = calls.get(key).filter(|_| cx.leads()) else {
                continue;
            };
            match self.look(cx, outbound, key, call) {
                Look::Goes => {
                    Self::spill(cx, calls, outbound, key);
                    gone.push((key, stamp));
                }
                Look::Again(at) => calls.arm(key, Kind::Rest, at),
                Look::Busy => {}
            }
        }
        Self::tell_spilled(cx, &gone);
    }

    /// These rows may not be there: their calls are looked at again.
    pub(super) fn not_stored(
        &mut self,
        cx: &Context,
        calls: &mut Calls,
        at: Instant,
        keys: &[CallKey],
    ) {
        for key in keys {
            if !self.storing.remove(*key) {
                continue;
            }
            let call = calls.get(*key).filter(|call| call.armed_at(Kind::Rest).is_none());
            if call.is_some_and(|call| self.rest_of(cx, call).is_some()) {
                calls.arm(*key, Kind::Rest, at);
            }
        }
    }

    /// When the next call may have rested for long enough.
    pub(super) fn rest_at(&self, cx: &Context, calls: &Calls) -> Option<Instant> {
        let (at, _) = calls.agenda().first(Kind::Rest)?;
        if !cx.leads() {
            return Some(at);
        }
        self.may_store(calls).then(|| self.pacer.wake_at(at.max(self.not_before)))
    }
}

fn row_of(cx: &Context, calls: &mut Calls, key: CallKey) -> Option<SpillRow> {
    calls.note_storing(key);
    let call = calls.get(key)?;
    let record = call.aged(cx.now)?;
    let header = &record.header;
    let deadline = if call.is_dormant() { header.crossing_deadline } else { header.deadline };
    let mut bytes = BytesMut::new();
    record.encode(&mut bytes);
    let (stamp, age, record) = (header.stamp, header.age, bytes.freeze());
    Some(SpillRow { key, stamp, record, age, deadline })
}

/// A follower asks the primary whether it has let go of these.
fn ask_spilled(cx: &mut Context, calls: &[(CallKey, Stamp)]) {
    let Some(primary) = cx.view().primary() else { return };
    for run in calls.chunks(MESSAGE_CALLS_MAX) {
        let view = cx.view_number();
        cx.tell_peer(primary, PeerMessage::SpilledAsk { view, calls: run.to_vec() });
    }
}

/// The longest of the waiting times that are configured for a call's applications.
fn longest(settings: &Spill, applications: impl Iterator<Item = u16>) -> SpillAfter {
    let afters = applications
        .filter(|application| !tier_protocol::RecordHeader::is_flag(*application))
        .map(|application| settings.after_by_application.get(&application).copied())
        .map(|after| after.unwrap_or(settings.after));
    let longer = |a: SpillAfter, b: SpillAfter| match (a, b) {
        (SpillAfter::Steady(a), SpillAfter::Steady(b)) => SpillAfter::Steady(a.max(b)),
        (SpillAfter::Never, SpillAfter::Never | SpillAfter::Steady(_))
        | (SpillAfter::Steady(_), SpillAfter::Never) => SpillAfter::Never,
    };
    afters.reduce(longer).unwrap_or(settings.after)
}

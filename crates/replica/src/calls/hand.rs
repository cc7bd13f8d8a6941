//! Decides when a call is handed to an engine that did not ask for it, and to which engine.
//!
//! Engines take turns. While no engine is up, or too many calls are handed already, the calls wait
//! where they are. Waiting loses nothing, because the reason to hand a call is read from the call
//! again when its time comes.

use std::ops::Bound;
use std::time::Duration;

use tier_protocol::RecordHeader;
use vocab::{CallKey, EngineId, Instant};

use crate::calls::Calls;
use crate::calls::agenda::{Agenda, Kind};
use crate::calls::call::{Standing, Teardown};
use crate::calls::lock::Handed;
use crate::context::Context;
use crate::planted::Planted;

/// Records that only linger are removed together, once in so many nanoseconds, because each removal
/// wakes an engine and every replica twice. To a peer, their transactions still end on time. A
/// larger batch would hold up the calls that are set up meanwhile.
const LAPSE_EVERY_NS: u64 = 25_000_000;

/// When a record with this deadline is handed to an engine.
fn handed_at(cx: &Context, header: &RecordHeader, deadline: Instant) -> Instant {
    if !header.has_hint_of(RecordHeader::ONLY_LINGERS) {
        return deadline;
    }
    // Counted from the replica's start, so that nothing depends on where its clock began.
    let past = deadline.0.saturating_sub(cx.began_at.0) % LAPSE_EVERY_NS;
    deadline + Duration::from_nanos((LAPSE_EVERY_NS - past) % LAPSE_EVERY_NS)
}

impl Calls {
    /// Puts a free call into the queues that it belongs into, by its record. `goes_away`: it is to
    /// be given to another site.
    pub(crate) fn rearm(&mut self, cx: &Context, key: CallKey, goes_away: bool) {
        self.reset_alarm(key);
        if self.labels.settle(key) {
            self.owe_nudge(key);
        }
        let Some(call) = self.held.get_mut(&key) else {
            return;
        };
        let (now, pace) = (cx.now, &cx.config.pace);
        if call.teardown == Teardown::Pending {
            // A condemned call is handed for one reason only.
            self.agenda.clear_all(&mut call.armed, key);
            self.agenda.set(&mut call.armed, Kind::Quarantine, key, now);
            return;
        }
        let is_home = call.home() == Some(self.here);
        let has_timers = !call.is_dormant() || cx.has(Planted::DormantTimersArmed);
        let due = match (call.standing, call.header()) {
            (Standing::Stub, _) | (_, None) => None,
            (_, Some(header)) if has_timers => {
                header.deadline.map(|after| handed_at(cx, header, call.after_put(after)))
            }
            (_, Some(_)) if is_home => None,
            (_, Some(header)) => {
                let last = header.crossing_deadline;
                last.map(|after| call.after_put(after) + pace.dead_home_after)
            }
        };
        let sleeps = call.is_dormant() && call.standing != Standing::Stub;
        let activate = match call.armed.at(Kind::Activate) {
            // An order, or a lock that broke, put it there.
            Some(at) if sleeps => Some(at),
            Some(_) | None => (sleeps && is_home).then(|| now.max(call.not_before)),
        };
        let settled_at = call.touched_at + pace.settle_for;
        let all = [
            (Kind::Quarantine, None),
            (Kind::Resume, call.unreleased.then(|| now.max(call.not_before))),
            (Kind::Due, due.map(|at| at.max(call.not_before))),
            (Kind::Activate, activate),
            (Kind::HandBack, goes_away.then(|| settled_at.max(call.not_before))),
        ];
        for (kind, at) in all {
            match at {
                Some(at) => self.agenda.set(&mut call.armed, kind, key, at),
                None => self.agenda.clear(&mut call.armed, kind, key),
            }
        }
    }

    /// The call is to be looked at for this reason at that time.
    pub(crate) fn arm(&mut self, key: CallKey, kind: Kind, at: Instant) {
        if let Some(call) = self.held.get_mut(&key) {
            self.agenda.set(&mut call.armed, kind, key, at);
        }
    }

    /// The call is not to be looked at for this reason.
    pub(crate) fn disarm(&mut self, key: CallKey, kind: Kind) {
        if let Some(call) = self.held.get_mut(&key) {
            self.agenda.clear(&mut call.armed, kind, key);
        }
    }

    pub(crate) fn agenda(&self) -> &Agenda {
        &self.agenda
    }

    /// The spilled call whose deadline comes first.
    pub(crate) fn first_spilled_due(&self) -> Option<(Instant, CallKey)> {
        self.spilled.first_due()
    }

    /// The spilled call is being fetched for its deadline.
    pub(crate) fn take_spilled_due(&mut self, at: Instant, key: CallKey) {
        self.spilled.take_due(at, key);
    }

    /// The spilled call is looked at again at that time.
    pub(crate) fn set_spilled_due(&mut self, key: CallKey, at: Instant) {
        self.spilled.set_due(key, at);
    }

    /// Whether an engine is up, and another call may be handed within `handed_max`.
    pub(crate) fn may_hand(&self, cx: &Context) -> bool {
        !self.engines.is_empty() && self.handed.all < cx.config.limits.handed_max
    }

    /// Whether another call may be handed for this reason. At most `waking_max` calls are being
    /// woken at a time, so that a new call never waits behind more of them.
    pub(crate) fn has_room(&self, cx: &Context, kind: Kind) -> bool {
        let is_woken = kind == Kind::Activate;
        self.may_hand(cx) && (!is_woken || self.handed.waking < cx.config.limits.waking_max)
    }

    /// The same for a nudge. An engine on a thread of its own is held back by this bound alone.
    pub(crate) fn may_nudge(&self, cx: &Context) -> bool {
        self.may_hand(cx) && self.handed.nudged < cx.config.limits.waking_max
    }

    /// Whether a call in memory is being woken, or is to be.
    pub(crate) fn is_waking(&self) -> bool {
        self.agenda.len(Kind::Activate) > 0 || self.handed.waking > 0
    }

    pub(crate) fn handed(&self) -> Handed {
        self.handed
    }

    pub(crate) fn pass_over(&mut self, engines: Vec<EngineId>) {
        self.overdue = engines;
    }

    /// The engine whose turn it is.
    pub(crate) fn next_engine(&mut self) -> Option<EngineId> {
        let after = self.last_engine.map_or(Bound::Unbounded, Bound::Excluded);
        let mut in_turn =
            self.engines.range((after, Bound::Unbounded)).chain(&self.engines).copied();
        let timely = in_turn.clone().find(|engine| !self.overdue.contains(engine));
        let engine = timely.or_else(|| in_turn.next());
        self.last_engine = engine;
        engine
    }
}

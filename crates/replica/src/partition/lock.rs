//! What follows from a lock's grant, and from its end.

use std::time::Duration;

use tier_protocol::{Cause, RecordHeader, Reply};
use vocab::{CallKey, EngineId, Instant, LockToken};

use crate::calls::Asked;
use crate::calls::agenda::Kind;
use crate::calls::call::{Call, Teardown};
use crate::context::Context;
use crate::partition::Partition;
use crate::planted::Planted;
use crate::throttle::Congestion;
use crate::values::{Ending, Waiter};

/// After this many expired leases, a call in quarantine is removed without a BYE.
const ENDINGS_MAX: u32 = 64;
/// One part in this many of a partition's room is kept for calls: no subscription may begin in it.
const KEPT_FOR_CALLS: usize = 10;
/// While messages wait, the pings of a registration are put off by this time, again and again.
const PINGS_PUT_OFF_BY: Duration = Duration::from_millis(200);
/// Pings that are so late leave in any case, because the phone's NAT is closing.
const PINGS_LATE_MAX: Duration = Duration::from_secs(2);

impl Partition {
    /// A turn asks for the lock of a call.
    pub(super) fn lock_and_get(&mut self, key: CallKey, waiter: Waiter) {
        match self.calls.ask(&mut self.cx, key, waiter) {
            Asked::Answered => {}
            Asked::Free => {
                if !self.ask_for_condemned(key, waiter) {
                    self.grant(key, waiter);
                }
            }
            Asked::Absent if self.calls.is_spilled(key) => {
                self.spilling.wait_for(&mut self.cx, key, waiter);
                self.ask_rows();
            }
            Asked::Absent => self.lock_nothing(key, waiter),
            Asked::Abandoned => self.end_lock(key, Ending::Broken),
        }
    }

    fn grant(&mut self, key: CallKey, waiter: Waiter) {
        let Waiter { engine, turn, begins: _, yields: _, cached } = waiter;
        let doubt = self.homes.doubt(&self.cx, &self.calls, key);
        self.calls.grant(&mut self.cx, key, engine, Cause::Asked { turn }, cached, doubt);
    }

    /// Answers a turn that asks for a call that does not exist. A turn that may begin the call gets
    /// a lock without a record.
    fn lock_nothing(&mut self, key: CallKey, waiter: Waiter) {
        let Waiter { engine, turn, begins, yields, cached: _ } = waiter;
        let limits = &self.cx.config.limits;
        let room = |max: usize| if yields { max - max / KEPT_FOR_CALLS } else { max };
        let is_full = self.calls.len() >= room(limits.calls_max)
            || self.calls.bytes() >= room(limits.bytes_max);
        if !begins {
            self.cx.reply(engine, Reply::NotHere { key, turn });
        } else if self.quarantine.refuses_to_begin(&mut self.cx, key) {
            self.cx.reply(engine, Reply::Quarantined { key, turn });
        } else if is_full {
            self.cx.counts.busy += 1;
            self.cx.reply(engine, Reply::Busy { key, turn });
        } else {
            self.calls.begin(key);
            self.grant(key, waiter);
        }
    }

    /// The holder's effects have left.
    pub(super) fn unlock(&mut self, key: CallKey, token: LockToken) {
        if self.outbound.cdrs().has_open() {
            self.outbound.cdrs_mut().commit(&mut self.cx, key, token);
        }
        let lock = self.calls.get(key).and_then(Call::lock);
        if lock.is_some_and(|lock| lock.token == token) {
            match self.calls.removal_under(key, token) {
                Some(removal) => self.remove_at_last(removal),
                None => self.end_lock(key, Ending::Unlocked),
            }
        } else if let Some(removal) = self.spilling.removal_under(key, token) {
            // Everybody has the removal of the spilled call.
            self.unpack(key);
            self.remove_at_last(removal);
            self.free(key);
        }
    }

    /// Ends a lock, and serves whoever waits for that.
    pub(super) fn end_lock(&mut self, key: CallKey, ending: Ending) {
        let is_suspect = self.quarantine.strikes_len(key) > 0;
        let Some(lock) = self.calls.end_lock(&mut self.cx, key, ending, is_suspect) else {
            return;
        };
        if ending == Ending::Broken && !lock.has_put {
            self.quarantine.note_broken(&mut self.cx, &self.calls, key, &lock);
        }
        // An engine was to end a condemned call, and did not.
        let was_to_end = lock.cause == Cause::Quarantined && !lock.has_put;
        // An engine that runs an author's code may only have been held up by another call's
        // callback.
        let is_retried = |call: &Call| {
            ending == Ending::LeaseOver
                && call.broken_locks() < ENDINGS_MAX
                && call.record().is_some_and(|record| record.header.schema > 1)
        };
        let is_condemned = |call: &Call| call.teardown() == Teardown::Pending && !is_retried(call);
        if ending != Ending::Deleted && was_to_end && self.calls.get(key).is_some_and(is_condemned)
        {
            self.remove_condemned(key);
        }
        self.free(key);
        let forgets = self.cx.has(Planted::DueForgotten);
        if forgets
            && matches!(ending, Ending::Broken | Ending::Unreached)
            && lock.cause == Cause::Due
        {
            self.calls.disarm(key, Kind::Due);
        }
    }

    /// Serves an unlocked call: the next waiter, else whatever is to happen by itself.
    pub(super) fn free(&mut self, key: CallKey) {
        if self.calls.get(key).is_some_and(Call::ends_when_free) {
            self.end_as_old_home_did(key);
        }
        self.judge(key);
        self.tell_end(key);
        while let Some(waiter) = self.calls.next_waiter(key) {
            let Waiter { engine, turn, begins, yields: _, cached: _ } = waiter;
            let is_held = self.calls.get(key).is_some_and(|call| call.record().is_some());
            if !is_held && begins && self.quarantine.refuses_to_begin(&mut self.cx, key) {
                self.cx.reply(engine, Reply::Quarantined { key, turn });
            } else if !is_held && !begins {
                self.cx.reply(engine, Reply::NotHere { key, turn });
            } else if is_held && self.ask_for_condemned(key, waiter) {
                return;
            } else {
                return self.grant(key, waiter);
            }
        }
        if !self.calls.remove_if_empty(key) {
            self.rearm(key);
            self.outbound.evaluate(&mut self.cx, &mut self.calls, key);
        }
    }

    pub(super) fn free_if_unlocked(&mut self, key: CallKey) {
        if self.calls.is_free(key) {
            self.free(key);
        }
    }

    pub(crate) fn round_trip(&mut self, key: CallKey) {
        let Some(call) = self.calls.get(key) else { return };
        self.homes.order_round_trip(call);
        if self.calls.is_free(key) {
            self.rearm(key);
        }
    }

    /// Puts a free call into the queues that it belongs into.
    pub(super) fn rearm(&mut self, key: CallKey) {
        let Self { cx, calls, homes, spilling, pushes, .. } = self;
        let Some(call) = calls.get(key) else { return };
        let goes_away = homes.destination(cx, call).is_some();
        calls.rearm(cx, key, goes_away);
        spilling.list_rest(cx, calls, key);
        if cx.leads() {
            pushes.look_at(calls, key);
        }
    }

    /// Takes the engines that have missed a ping. After a nudge, they lose their locks at once,
    /// because a call whose relay has died would be silent for the rest of the lease. That holds
    /// for locks of any cause, since a move takes several turns, some of them in other records.
    pub(crate) fn pass_over(&mut self, engines: Vec<EngineId>) {
        self.cx.timely_engines = self.calls.engines_len().saturating_sub(engines.len());
        let is_urgent = !engines.is_empty() && self.calls.labels().are_calls_moving(self.cx.now);
        if is_urgent && self.cx.timely_engines > 0 && self.cx.leads() {
            for key in self.calls.locked() {
                let Some(lock) = self.calls.get(key).and_then(Call::lock) else { continue };
                if engines.contains(&lock.engine) {
                    self.end_lock(key, Ending::Unreached);
                }
            }
        }
        self.calls.pass_over(engines);
    }

    /// An engine's link broke: its locks end, its turns are forgotten.
    pub(crate) fn engine_down(&mut self, engine: EngineId, silent_since: Instant) {
        if !self.calls.engine_down(engine) {
            return;
        }
        self.spilling.engine_down(engine);
        // Other turns wait only for locked calls, and every locked call has a lease.
        for key in self.calls.locked() {
            if self.calls.forget_turns(key, engine) {
                let last_expiry = silent_since + self.cx.config.pace.lock_lease;
                let ending = match self.calls.get(key).and_then(Call::lock) {
                    Some(lock) if lock.expires_at > last_expiry => Ending::Unreached,
                    Some(_) | None => Ending::Broken,
                };
                self.end_lock(key, ending);
            }
        }
    }

    /// Hands the calls whose time has come to engines: broken, due, waking, going home.
    pub(super) fn hand(&mut self) {
        if self.cx.is_held() {
            return;
        }
        for kind in Kind::HANDED {
            while let Some((at, key)) = self.calls.agenda().first(kind) {
                let has_room = at <= self.cx.now && self.calls.has_room(&self.cx, kind);
                let yields = kind.is_move() && self.cx.now < self.calls.moves_at(&self.cx, key);
                if !has_room || yields || !self.homes.may_pass(self.cx.now, kind) {
                    break;
                }
                self.calls.disarm(key, kind);
                if self.calls.is_free(key) {
                    self.hand_one(key, kind);
                }
            }
        }
    }

    /// Hands a free call whose time has come, if its reason still holds.
    fn hand_one(&mut self, key: CallKey, kind: Kind) {
        self.judge_if_free(key);
        let Self { cx, calls, homes, .. } = self;
        let Some(call) = calls.get(key).filter(|call| !call.is_locked()) else {
            return;
        };
        if call.teardown() == Teardown::Pending && kind != Kind::Quarantine {
            // It has just been condemned, and waits to be handed for that reason alone.
            return;
        }
        let has_timers = !call.is_dormant() || cx.has(Planted::DormantTimersArmed);
        let cause = match kind {
            Kind::Activate | Kind::Quarantine
                if call.is_dormant()
                    && call.home() == Some(cx.config.here)
                    && (homes.may_be_newer_elsewhere(key)
                        || self.lasting.keeps_asleep(cx.now, key)) =>
            {
                // The call was given to this site before the site died, and may have changed since.
                // Waking or ending it would raise this old state's epoch above the newer one's.
                let at = cx.now + cx.config.pace.retry_after;
                return calls.arm(key, kind, at);
            }
            Kind::Quarantine => {
                (call.teardown() == Teardown::Pending).then_some(Cause::Quarantined)
            }
            Kind::Resume => call.is_unreleased().then_some(Cause::Resume),
            Kind::Due if has_timers && may_put_pings_off(cx, call) => {
                return calls.arm(key, Kind::Due, cx.now + PINGS_PUT_OFF_BY);
            }
            Kind::Due if has_timers => Some(Cause::Due),
            Kind::Due => {
                if !homes.wakes_by_deadline(cx, calls, call) {
                    // It is past its last deadline, but its home answers, or may live: it is the
                    // home's to end.
                    let at = cx.now + cx.config.pace.dead_home_after;
                    return calls.arm(key, Kind::Due, at);
                }
                Some(Cause::Activate)
            }
            Kind::Activate => {
                // Ordered while its home was silent; it answers again.
                let is_owned = call.home().is_some_and(|home| homes.owns_its_calls(cx, home));
                let sleeps = call.is_dormant() && !call.is_stub();
                (sleeps && !is_owned).then_some(Cause::Activate)
            }
            Kind::HandBack => homes.destination(cx, call).map(|to| Cause::HandBack { to }),
            Kind::Rest => None,
        };
        let Some(cause) = cause else { return };
        let Some(engine) = calls.next_engine() else { return };
        match cause {
            Cause::Due => cx.counts.due += 1,
            Cause::Activate => cx.counts.activate_handed += 1,
            Cause::HandBack { .. } => cx.counts.hand_back_handed += 1,
            Cause::Resume
            | Cause::Asked { .. }
            | Cause::Quarantined
            | Cause::Nudged
            | Cause::News { .. } => {}
        }
        if kind.is_move() {
            cx.throttle.count_move(cx.now);
        }
        let doubt = homes.doubt(cx, calls, key);
        calls.grant(cx, key, engine, cause, None, doubt);
    }

    /// When the next call may be handed, as far as time decides.
    pub(super) fn hand_at(&self) -> Option<Instant> {
        let kinds = Kind::HANDED.into_iter().filter(|kind| self.calls.has_room(&self.cx, *kind));
        let times = kinds.filter_map(|kind| {
            let (at, key) = self.calls.agenda().first(kind)?;
            let at = self.homes.passes_at(at, kind).max(self.cx.held_until);
            Some(if kind.is_move() { at.max(self.calls.moves_at(&self.cx, key)) } else { at })
        });
        times.min()
    }
}

/// Whether a registration that is due yields to messages that wait. Phones that were taken over
/// together are due together in each later round, and this draws them apart.
fn may_put_pings_off(cx: &Context, call: &Call) -> bool {
    if cx.throttle.congestion() != Some(Congestion::Messages) || !call.is_at_boundary() {
        return false;
    }
    let Some(header) = call.header() else { return false };
    header.has_hint_of(RecordHeader::KEEPS_ALIVE)
        && header.deadline.is_some_and(|after| cx.now < call.after_put(after) + PINGS_LATE_MAX)
}

//! The locks of calls: each call has one holder at a time, and waiters are served in order of
//! arrival.
//!
//! ```text
//!   free ──LockAndGet, or handed──► locked ──Unlock, Delete──────────► next waiter, or free
//!                                     └──link down, lease over──► the same, with the record's
//!                                         effects still to leave: the next holder resumes them
//! ```

use std::time::Duration;

use tier_protocol::{Cause, Doubt, Record, Reply};
use vocab::{CallKey, EngineId, Instant, LockToken, Stamp};

use crate::calls::Calls;
use crate::calls::agenda::Kind;
use crate::calls::call::Standing;
use crate::context::Context;
use crate::input_output::Reason;
use crate::values::{Ending, Lock, Waiter, Wake};

/// After this many broken locks in a row, a call is handed after ever longer pauses, because it may
/// be what crashes the engines.
const BREAKS_AT_ONCE: u32 = 1;
const BREAK_DOUBLINGS_MAX: u32 = 6;

/// What became of a turn that asked for a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Asked {
    /// The turn is answered, or waits.
    Answered,
    /// Nobody has the lock.
    Free,
    /// No such call is in memory.
    Absent,
    /// The lock was inferred from an earlier put of the same engine, whose turn is over but did not
    /// unlock. The new turn is now the first waiter.
    Abandoned,
}

/// Locks that were handed, not asked for.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Handed {
    pub(super) all: usize,
    /// Of those, locks of calls that are to wake.
    pub(super) waking: usize,
    /// The number of locks that are held for nudged calls.
    pub(super) nudged: usize,
    /// Of those, locks of watchers that are to be notified.
    pub(super) news: usize,
}

impl Handed {
    pub(crate) fn all(self) -> usize {
        self.all
    }

    pub(crate) fn news(self) -> usize {
        self.news
    }

    fn note(&mut self, cause: Cause) {
        self.all += usize::from(is_handed(cause));
        self.news += usize::from(matches!(cause, Cause::News { .. }));
        self.nudged += usize::from(cause == Cause::Nudged);
        self.waking += usize::from(cause == Cause::Activate);
    }

    /// A lock for `cause` has ended.
    pub(super) fn back(&mut self, cause: Cause) {
        self.all -= usize::from(is_handed(cause));
        self.news -= usize::from(matches!(cause, Cause::News { .. }));
        self.nudged -= usize::from(cause == Cause::Nudged);
        self.waking -= usize::from(cause == Cause::Activate);
    }
}

impl Calls {
    /// A turn asks for the lock of a call.
    pub(crate) fn ask(&mut self, cx: &mut Context, key: CallKey, waiter: Waiter) -> Asked {
        let Waiter { engine, turn, begins: _, yields: _, cached } = waiter;
        let Some(call) = self.held.get_mut(&key) else {
            return Asked::Absent;
        };
        let Some(lock) = &mut call.lock else {
            return Asked::Free;
        };
        if lock.is_inferred && lock.engine == engine {
            call.waiters.push_front(waiter);
            self.waiters += 1;
            return Asked::Abandoned;
        }
        if lock.engine == engine && lock.cause == (Cause::Asked { turn }) {
            // A repetition, or the newest copy after a refused put: the same lock.
            lock.expires_at = cx.now + cx.config.pace.lock_lease;
            self.tell_grant(cx, key, cached);
            return Asked::Answered;
        }
        let is_waiting = call.waiters.iter().any(|w| w.engine == engine && w.turn == turn);
        if !is_waiting && call.waiters.len() >= cx.config.limits.waiters_per_call_max {
            cx.counts.busy += 1;
            cx.reply(engine, Reply::Busy { key, turn });
            return Asked::Answered;
        }
        if !is_waiting {
            call.waiters.push_back(waiter);
            self.waiters += 1;
        }
        Asked::Answered
    }

    /// Gives the lock of a free call to `engine`.
    pub(crate) fn grant(
        &mut self,
        cx: &mut Context,
        key: CallKey,
        engine: EngineId,
        cause: Cause,
        cached: Option<Stamp>,
        doubt: Option<Doubt>,
    ) {
        let Some(call) = self.held.get_mut(&key) else { return };
        self.tokens += 1;
        cx.counts.grants += 1;
        let token = LockToken { view: cx.view_number(), counter: self.tokens };
        let expires_at = cx.now + cx.config.pace.lock_lease;
        // Unlocked and unreleased: the lock before this one broke.
        let resumes = call.unreleased;
        cx.counts.resumed += u64::from(resumes);
        call.lock = Some(Lock {
            engine,
            cause,
            token,
            expires_at,
            listed_at: expires_at,
            has_put: false,
            resumes,
            is_inferred: false,
            doubt,
        });
        call.touched_at = cx.now;
        for kind in [Kind::Quarantine, Kind::Resume, Kind::Activate, Kind::HandBack] {
            self.agenda.clear(&mut call.armed, kind, key);
        }
        self.leases.insert((expires_at, key));
        self.handed.note(cause);
        self.tell_grant(cx, key, cached);
    }

    /// Adds a call that begins, so that its lock can be granted.
    pub(crate) fn begin(&mut self, key: CallKey) {
        self.entry(key);
    }

    /// Tells the holder that it holds the lock, with the newest record.
    fn tell_grant(&self, cx: &mut Context, key: CallKey, cached: Option<Stamp>) {
        let Some(call) = self.get(key) else {
            return;
        };
        let Some(Lock { engine, cause, token, resumes, has_put, doubt, .. }) = call.lock else {
            return;
        };
        // It put under this very lock, and another member refused: that put is to be made again.
        let resumes = resumes || (has_put && call.unreleased);
        let dormant = call.is_dormant();
        let granted = |record: Option<Record>| {
            let removed = record.is_none().then(|| self.removals.floor_of(key)).flatten();
            let floor = removed.map(|stamp| stamp.epoch);
            Reply::Granted { key, token, cause, record, dormant, resume: resumes, floor, doubt }
        };
        let has_same = call.stamp().filter(|stamp| Some(*stamp) == cached);
        let reply = match (cause, has_same) {
            (Cause::Asked { turn }, Some(stamp)) if !dormant && !resumes => {
                cx.counts.unchanged += 1;
                Reply::Unchanged { key, token, turn, stamp }
            }
            (
                Cause::Asked { .. }
                | Cause::Due
                | Cause::Resume
                | Cause::Activate
                | Cause::Nudged
                | Cause::News { .. }
                | Cause::HandBack { .. }
                | Cause::Quarantined,
                _,
            ) => granted(call.aged(cx.now)),
        };
        cx.reply(engine, reply);
    }

    /// The holder does something under its lock: the lease starts anew.
    pub(crate) fn prolong(&mut self, cx: &Context, key: CallKey, token: LockToken) {
        let expires_at = cx.now + cx.config.pace.lock_lease;
        let lock = self.get_mut(key).and_then(|call| call.lock.as_mut());
        if let Some(lock) = lock.filter(|lock| lock.token == token) {
            lock.expires_at = expires_at;
        }
    }

    /// Ends the lock, and returns it. A call that was handed to be woken and is still dormant is
    /// handed again if the lock broke, or if the call has strikes (`is_suspect`).
    pub(crate) fn end_lock(
        &mut self,
        cx: &mut Context,
        key: CallKey,
        ending: Ending,
        is_suspect: bool,
    ) -> Option<Lock> {
        let call = self.held.get_mut(&key)?;
        let lock = call.lock.take()?;
        self.leases.remove(&(lock.listed_at, key));
        self.handed.back(lock.cause);
        call.touched_at = cx.now;
        call.removal = None;
        let retry_after = cx.config.pace.retry_after;
        let is_woken_again = match ending {
            Ending::Unlocked => {
                call.unreleased = false;
                call.broken_locks = 0;
                // A resume needs no put to be done, and an application's question that was lost
                // with its engine has too little time for a pause.
                let goes_on = lock.cause == Cause::Resume && call.has_application();
                let is_done = lock.has_put || lock.cause == Cause::Nudged;
                if is_handed(lock.cause) && !is_done && !goes_on {
                    // Still due, asleep or abroad: not again at once, or two would spin.
                    call.not_before = cx.now + retry_after;
                }
                is_suspect
            }
            Ending::Deleted => false,
            Ending::Broken | Ending::Unreached | Ending::LeaseOver => {
                // A put under it may still come to other members: no later lock has its token.
                self.tokens += 1;
                cx.counts.locks_broken += u64::from(ending != Ending::LeaseOver);
                cx.counts.leases_over += u64::from(ending == Ending::LeaseOver);
                if !lock.has_put {
                    call.broken_locks = call.broken_locks.saturating_add(1);
                }
                let pause = pause_after_breaks(call.broken_locks.into(), retry_after);
                call.not_before = cx.now + pause;
                true
            }
        };
        // It was handed to be woken, and sleeps on: an order asks for it once.
        let sleeps = call.is_dormant() && call.standing != Standing::Stub;
        if is_woken_again && lock.cause == Cause::Activate && sleeps {
            let at = call.not_before;
            self.agenda.set(&mut call.armed, Kind::Activate, key, at);
        }
        if lock.cause == Cause::Nudged && ending != Ending::Unlocked && !lock.has_put {
            self.owe_nudge(key);
        }
        Some(lock)
    }

    /// The next turn that waits for a call that is free.
    pub(crate) fn next_waiter(&mut self, key: CallKey) -> Option<Waiter> {
        let waiter = self.get_mut(key)?.waiters.pop_front()?;
        self.waiters -= 1;
        Some(waiter)
    }

    /// Moves turns that waited for the call's row into the queue of its lock.
    pub(crate) fn let_wait(&mut self, key: CallKey, waiters: impl Iterator<Item = Waiter>) {
        if let Some(call) = self.held.get_mut(&key) {
            let before = call.waiters.len();
            call.waiters.extend(waiters);
            self.waiters += call.waiters.len() - before;
        }
    }

    /// Removes an unlocked call that has no record. Returns whether it had none.
    pub(crate) fn remove_if_empty(&mut self, key: CallKey) -> bool {
        let is_empty = self.get(key).is_none_or(|call| call.record.is_none());
        if is_empty {
            self.remove(key);
        }
        is_empty
    }

    /// A call whose lock was not renewed in time.
    pub(crate) fn next_expired(&mut self, now: Instant) -> Option<CallKey> {
        while let Some((at, key)) = self.leases.first().copied().filter(|(at, _)| *at <= now) {
            let lock = self.held.get_mut(&key).and_then(|call| call.lock.as_mut());
            match lock {
                Some(lock) if lock.expires_at <= now => return Some(key),
                Some(lock) => {
                    lock.listed_at = lock.expires_at;
                    self.leases.insert((lock.listed_at, key));
                }
                None => {}
            }
            self.leases.remove(&(at, key));
        }
        None
    }

    /// When a lease ends, or a call is nudged. `may_fetch`: a spilled call can be fetched now.
    pub(crate) fn next_wake(&self, cx: &Context, may_fetch: bool) -> Wake {
        let lease = Wake::NEVER.or(self.leases.first().map(|(at, _)| *at), Reason::Lease);
        if !self.may_nudge(cx) {
            return lease;
        }
        lease.or(self.labels.nudge_at(cx, may_fetch), Reason::Hand)
    }

    pub(crate) fn locks_len(&self) -> usize {
        self.leases.len()
    }

    /// Every call that is locked.
    pub(crate) fn locked(&self) -> Vec<CallKey> {
        self.leases.iter().map(|(_, key)| *key).collect()
    }

    /// Notes that an engine's link is up.
    pub(crate) fn engine_up(&mut self, engine: EngineId) {
        self.engines.insert(engine);
    }

    /// Notes that an engine's link broke. Returns whether the link was up.
    pub(crate) fn engine_down(&mut self, engine: EngineId) -> bool {
        self.engines.remove(&engine)
    }

    pub(crate) fn has_engine(&self, engine: EngineId) -> bool {
        self.engines.contains(&engine)
    }

    pub(crate) fn engines_len(&self) -> usize {
        self.engines.len()
    }

    /// Forgets the engine's turns that wait for the call's lock. Returns whether the engine holds
    /// that lock.
    pub(crate) fn forget_turns(&mut self, key: CallKey, engine: EngineId) -> bool {
        let Some(call) = self.held.get_mut(&key) else {
            return false;
        };
        let before = call.waiters.len();
        call.waiters.retain(|waiter| waiter.engine != engine);
        self.waiters -= before - call.waiters.len();
        call.lock.is_some_and(|lock| lock.engine == engine)
    }

    /// Turns that wait for a lock.
    pub(crate) fn waiters_len(&self) -> usize {
        self.waiters
    }

    /// Gives every known lock a full lease, because this replica has become the primary. Returns
    /// the calls whose holders are not linked to this replica.
    pub(crate) fn renew_all(&mut self, cx: &Context) -> Vec<CallKey> {
        let expires_at = cx.now + cx.config.pace.lock_lease;
        let mut lost = Vec::new();
        for key in self.locked() {
            let Some(lock) = self.held.get_mut(&key).and_then(|call| call.lock.as_mut()) else {
                continue;
            };
            lock.expires_at = expires_at;
            if !self.engines.contains(&lock.engine) {
                lost.push(key);
            }
        }
        lost
    }

    /// The token that the next grant gets. Every lock that has ended had a lower one.
    pub(crate) fn next_token(&self, cx: &Context) -> LockToken {
        LockToken { view: cx.view_number(), counter: self.tokens + 1 }
    }

    /// A token for what the replica does to a free call by itself.
    pub(crate) fn take_token(&mut self, cx: &Context) -> LockToken {
        self.tokens += 1;
        LockToken { view: cx.view_number(), counter: self.tokens }
    }

    /// The lowest token under which a call without a record may be locked, now or later.
    pub(crate) fn beginning_floor(&self, cx: &Context) -> LockToken {
        let calls = self.leases.iter().filter_map(|(_, key)| self.get(*key));
        let begins = calls.filter(|call| call.record.is_none());
        let oldest = begins.filter_map(|call| call.lock.map(|lock| lock.token)).min();
        let next = self.next_token(cx);
        oldest.map_or(next, |oldest| oldest.min(next))
    }

    /// Infers from a put or a copy which engine holds the call's lock. A follower needs this to
    /// know the open turns if it becomes the primary.
    pub(crate) fn infer_lock(
        &mut self,
        cx: &Context,
        key: CallKey,
        engine: EngineId,
        token: LockToken,
    ) {
        let Some(call) = self.held.get_mut(&key) else { return };
        if call.lock.is_some_and(|lock| lock.token == token) {
            return;
        }
        let expires_at = cx.now + cx.config.pace.lock_lease;
        let lock = Lock {
            engine,
            cause: Cause::Asked { turn: 0 },
            token,
            expires_at,
            listed_at: expires_at,
            has_put: true,
            resumes: false,
            is_inferred: true,
            doubt: None,
        };
        if let Some(old) = call.lock.replace(lock) {
            self.leases.remove(&(old.listed_at, key));
        }
        self.leases.insert((expires_at, key));
    }
}

fn is_handed(cause: Cause) -> bool {
    match cause {
        Cause::Asked { .. } => false,
        Cause::Due
        | Cause::Resume
        | Cause::Activate
        | Cause::Nudged
        | Cause::News { .. }
        | Cause::HandBack { .. }
        | Cause::Quarantined => true,
    }
}

fn pause_after_breaks(breaks: u32, retry_after: Duration) -> Duration {
    match breaks.saturating_sub(BREAKS_AT_ONCE) {
        0 => Duration::ZERO,
        more => retry_after * (1 << (more - 1).min(BREAK_DOUBLINGS_MAX)),
    }
}

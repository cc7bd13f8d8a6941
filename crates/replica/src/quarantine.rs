//! Quarantine: a call whose turns fail repeatedly is set aside, is ended once, and never crosses.
//!
//! ```text
//!          strike             strike, lock over            put
//!   free ────────► suspected ──────────────────► condemned ────► torn down ──► gone
//!     ▲                │                            │                 │
//!     └── a later put ─┘          no put, or Delete └──► removed ◄────┘ two more strikes
//! ```
//! There are two kinds of strikes. An engine reports a turn that panicked to every replica of the
//! view. The primary reports to the other replicas when an engine's link broke while it held a lock
//! and had put nothing. Each lock counts once, so both reports may be repeated. A put under a later
//! lock is a healthy turn, and ends the suspicion. This folder remembers the strikes and the calls
//! that are set aside; `partition::judge` decides what becomes of a call.

mod kept;
mod suspects;

use std::time::Duration;

use tier_protocol::quarantine::{beginning, shortened};
use tier_protocol::{PeerMessage, SetAside, Strike, StrikeKind};
use vocab::{CallKey, EngineId, Instant, LockToken, ReplicaId, Stamp};

use crate::calls::Calls;
use crate::config::Limits;
use crate::context::Context;
use crate::quarantine::kept::Kept;
use crate::quarantine::suspects::Suspects;
use crate::values::Lock;

/// Strikes in a row that condemn a call.
const STRIKES_MAX: usize = 2;

/// Strikes against calls, and the calls that are set aside.
#[derive(Debug)]
pub(crate) struct Quarantine {
    kept: Kept,
    suspects: Suspects,
    /// Strikes that the other members have yet to hear of.
    struck: Vec<(CallKey, Strike)>,
}

impl Quarantine {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            kept: Kept::new(limits.quarantine_calls_max, limits.quarantine_bytes_max),
            suspects: Suspects::new(limits.suspects_max),
            struck: Vec::new(),
        }
    }

    /// Takes an engine's report that a turn failed, or that an entry of a batch was unreadable.
    /// Returns whether that is a new strike against a call.
    pub(crate) fn poisoned(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        engine: EngineId,
        key: CallKey,
        strike: Strike,
    ) -> bool {
        let (what, message) = (shortened(&strike.what), beginning(&strike.message));
        let strike = Strike { engine, what, message, ..strike };
        match strike.kind {
            StrikeKind::Unreadable => {
                let (record, dormant, age) = (None, true, Duration::ZERO);
                self.keep(cx, SetAside { key, record, dormant, age, strikes: vec![strike] });
                false
            }
            StrikeKind::Panicked | StrikeKind::Undecodable | StrikeKind::Broken => {
                self.strike(cx, calls, key, strike)
            }
        }
    }

    /// The lock of a call broke before anything was put: its engine may have died of the call.
    pub(crate) fn note_broken(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        key: CallKey,
        lock: &Lock,
    ) {
        if !cx.leads() {
            return;
        }
        let strike = Strike {
            kind: StrikeKind::Broken,
            engine: lock.engine,
            token: lock.token,
            age: Duration::ZERO,
            what: "the engine was lost before it had put anything".into(),
            message: bytes::Bytes::new(),
        };
        if self.strike(cx, calls, key, strike.clone()) {
            self.struck.push((key, strike));
        }
    }

    /// Notes a strike. Whether it is news.
    pub(crate) fn strike(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        key: CallKey,
        strike: Strike,
    ) -> bool {
        let call = calls.brief(key);
        if call.is_some_and(|call| call.is_stub) {
            return false;
        }
        // Tokens of calls that sleep here were made elsewhere.
        let stamp = call.filter(|call| !call.is_dormant).map(|call| call.stamp);
        if stamp.is_some_and(|stamp| stamp.token > strike.token) {
            return false;
        }
        let is_news = self.suspects.add(cx.now, key, strike);
        cx.counts.strikes += u64::from(is_news);
        is_news
    }

    pub(crate) fn strikes_len(&self, key: CallKey) -> usize {
        self.suspects.count(key)
    }

    /// Whether enough strikes count by now to condemn the call.
    pub(crate) fn is_proven(&self, now: Instant, key: CallKey) -> bool {
        self.suspects.proven(now, key) >= STRIKES_MAX
    }

    /// Every call with strikes against it, the oldest first.
    pub(crate) fn suspects(&self) -> Vec<CallKey> {
        self.suspects.keys()
    }

    /// Withdraws the strikes for an engine's broken link, because the same engine is back: no call
    /// had crashed it.
    pub(crate) fn acquit(&mut self, engine: EngineId) {
        self.suspects.acquit(engine);
    }

    /// Something was put under this lock: strikes of earlier ones are over.
    pub(crate) fn note_put(&mut self, key: CallKey, token: LockToken) {
        self.suspects.note_put(key, token);
    }

    pub(crate) fn forget_strikes(&mut self, key: CallKey) {
        self.suspects.remove(key);
    }

    /// Whether a call may not begin, because beginning it has recently crashed engines.
    pub(crate) fn refuses_to_begin(&mut self, cx: &mut Context, key: CallKey) -> bool {
        if self.suspects.count(key) < STRIKES_MAX {
            return false;
        }
        let lately = cx.config.pace.begin_refused_for;
        let is_late = self.suspects.last_at(key).is_none_or(|at| at + lately <= cx.now);
        if is_late {
            self.suspects.remove(key);
            return false;
        }
        cx.counts.begins_refused += 1;
        true
    }

    /// Sets a call aside, as it is, and tells the other members.
    pub(crate) fn set_aside(&mut self, cx: &mut Context, calls: &Calls, key: CallKey) {
        let Some(call) = calls.get(key) else { return };
        let strikes = self.suspects.strikes(cx.now, key);
        let (record, dormant) = (call.aged(cx.now), call.is_dormant());
        let aside = SetAside { key, record, dormant, age: Duration::ZERO, strikes };
        cx.tell_others(&PeerMessage::Quarantined { view: cx.view_number(), aside: aside.clone() });
        self.keep(cx, aside);
    }

    /// Keeps what is set aside.
    pub(crate) fn keep(&mut self, cx: &mut Context, aside: SetAside) {
        let count = match aside.kind() {
            StrikeKind::Panicked => &mut cx.counts.quarantined_panicked,
            StrikeKind::Undecodable => &mut cx.counts.quarantined_undecodable,
            StrikeKind::Broken => &mut cx.counts.quarantined_broken,
            StrikeKind::Unreadable => &mut cx.counts.quarantined_unreadable,
        };
        *count += 1;
        cx.counts.quarantine_lost += self.kept.insert(cx.now, aside);
    }

    /// Whether this version, or a newer one, of a sleeping call is what was set aside.
    pub(crate) fn has_as_new(&self, key: CallKey, stamp: Stamp) -> bool {
        self.kept.has_as_new(key, stamp)
    }

    /// A better version of a call came from another site.
    pub(crate) fn lift(&mut self, cx: &mut Context, key: CallKey) {
        self.suspects.remove(key);
        if self.kept.is_liftable(key) && self.kept.remove(key) {
            cx.counts.quarantine_lifted += 1;
        }
    }

    /// Drops a call from quarantine by an operator's order, or all calls if none is named, and
    /// tells the other members.
    pub(crate) fn drop(&mut self, cx: &mut Context, key: Option<CallKey>) {
        let keys = key.map_or_else(|| self.kept.keys(), |key| vec![key]);
        self.dropped(cx, &keys);
        cx.tell_others(&PeerMessage::QuarantineDropped { view: cx.view_number(), keys });
    }

    /// An operator has dropped these.
    pub(crate) fn dropped(&mut self, cx: &mut Context, keys: &[CallKey]) {
        for key in keys {
            cx.counts.quarantine_dropped += u64::from(self.kept.remove(*key));
        }
    }

    /// Tells the other members which locks broke.
    pub(crate) fn tell_strikes(&mut self, cx: &mut Context) {
        if !self.struck.is_empty() {
            let (view, strikes) = (cx.view_number(), std::mem::take(&mut self.struck));
            cx.tell_others(&PeerMessage::Struck { view, strikes });
        }
    }

    /// A joiner begins its copy: it hears of everything that is set aside or suspected.
    pub(crate) fn tell_joiner(&self, cx: &mut Context, joiner: ReplicaId) {
        let (view, now) = (cx.view_number(), cx.now);
        for aside in self.kept.all(now) {
            cx.tell_peer(joiner, PeerMessage::Quarantined { view, aside });
        }
        let of = |key: CallKey| self.suspects.strikes(now, key).into_iter().map(move |s| (key, s));
        let strikes: Vec<_> = self.suspects.keys().into_iter().flat_map(of).collect();
        if !strikes.is_empty() {
            cx.tell_peer(joiner, PeerMessage::Struck { view, strikes });
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.kept.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.kept.bytes()
    }

    /// Everything that is set aside, by rising key.
    pub(crate) fn all(&self, now: Instant) -> Vec<SetAside> {
        self.kept.all(now)
    }

    /// What is kept of one call that is set aside.
    pub(crate) fn get(&self, now: Instant, key: CallKey) -> Option<SetAside> {
        self.kept.get(now, key)
    }
}

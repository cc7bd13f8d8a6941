//! Long-lived state leaves memory: a record that is steady for long goes to the database. Memory
//! keeps only what is needed to find the call, to compare it, and to serve its deadline in time.
//!
//! ```text
//!            rest                            fetch
//!  in memory ───► row stored ───► spilled ─────────► in memory, its row still there
//!                    (primary)       ▲ "spilled"        │ a later rest writes no row
//!                                followers, too         ▼ unless a put came
//! ```
//! - Only the primary writes rows. It drops a record from memory when exactly that stamp is
//!   durable. Then it tells the followers, which drop the same stamp.
//! - A put needs a lock, so the primary has fetched the record before it; at a follower the put
//!   replaces the spilled call. The remaining row is older than every known stamp, and the next
//!   store replaces it. So after a crash at any point, the newest put is in memory or in the row
//!   that a replica would fetch.
//! - While the database is slow or away, the calls in memory go on, and stay in memory.

mod fetch;
mod in_flight;
mod rest;
mod rows;

use std::collections::BTreeMap;

use tier_protocol::{PeerMessage, Tombstone};
use vocab::{CallKey, EngineId, Instant, LockToken, ReplicaId, Stamp};

use crate::calls::Calls;
use crate::calls::agenda::Kind;
use crate::calls::saved::row_of_idle;
use crate::config::{Config, Spill};
use crate::context::Context;
use crate::database::Refused;
use crate::digest::digest_of;
use crate::input_output::Reason;
use crate::outbound::Outbound;
use crate::pace::Pacer;
use crate::stats::SpillStats;
use crate::values::{Parts, Wake};

use fetch::Fetches;
use in_flight::InFlight;
use rows::Rows;

pub(crate) use fetch::{Fetched, Why};

/// Calls that one message between replicas is about.
const MESSAGE_CALLS_MAX: usize = 1_024;
/// What one spilled call takes in memory at most, in all structures together: measured by the
/// test `ram` of this crate.
const SPILLED_BYTES: usize = 200;

/// Everything about records that are in the database, or on their way there or back.
#[derive(Debug)]
pub(crate) struct Spilling {
    settings: Spill,
    /// A database is configured.
    is_on: bool,
    is_away: bool,
    /// Nothing is written before this, after a refusal.
    not_before: Instant,
    /// Nothing is read before this.
    fetch_not_before: Instant,
    pacer: Pacer,
    storing: InFlight,
    fetches: Fetches,
    rows: Rows,
    lost_last: Option<CallKey>,
    /// At a follower, the removals of spilled calls. Like other removals, they take effect with
    /// their `Unlock`, and are dropped if their engine is lost before that.
    removals: BTreeMap<CallKey, (EngineId, Tombstone)>,
}

impl Spilling {
    pub(crate) fn new(config: &Config) -> Self {
        let settings = config.spill.clone().unwrap_or_default();
        Self {
            is_on: config.spill.is_some(),
            is_away: false,
            not_before: Instant(0),
            fetch_not_before: Instant(0),
            pacer: Pacer::new(settings.per_s),
            storing: InFlight::default(),
            fetches: Fetches::default(),
            rows: Rows::new(config),
            lost_last: None,
            removals: BTreeMap::new(),
            settings,
        }
    }

    /// Whether the database is there to be asked.
    fn may_ask(&self) -> bool {
        self.is_on && !self.is_away
    }

    /// Keeps the removal of a spilled call until its lock ends.
    pub(crate) fn keep_removal(&mut self, engine: EngineId, tombstone: Tombstone) {
        self.removals.insert(tombstone.key, (engine, tombstone));
    }

    pub(crate) fn removal(&self, key: CallKey) -> Option<(EngineId, Tombstone)> {
        self.removals.get(&key).copied()
    }

    /// The removal that counts from the end of this lock on.
    pub(crate) fn removal_under(&self, key: CallKey, token: LockToken) -> Option<Tombstone> {
        let (_, tombstone) = self.removal(key)?;
        (tombstone.stamp.token == token).then_some(tombstone)
    }

    /// The call is back in memory: the primary had not heard the `Unlock` either.
    pub(crate) fn forget_removal(&mut self, key: CallKey) {
        self.removals.remove(&key);
    }

    /// An engine is gone, and with it its turns.
    pub(crate) fn engine_down(&mut self, engine: EngineId) {
        self.forget_turns(engine);
        self.removals.retain(|_, (of, _)| *of != engine);
    }

    /// The database did not carry something out.
    pub(crate) fn refused(&mut self, cx: &mut Context, calls: &mut Calls, refused: Refused) {
        let again_at = cx.now + cx.config.pace.retry_after;
        match refused {
            Refused::Store { keys } => {
                cx.counts.rows_refused += keys.len() as u64;
                self.not_before = again_at;
                self.not_stored(cx, calls, again_at, &keys);
            }
            Refused::Fetch { key } => {
                cx.counts.rows_refused += 1;
                self.fetch_not_before = again_at;
                self.fetches.ask_again(key);
            }
            Refused::Remove => cx.counts.removes_lost += 1,
            Refused::Clear => {
                cx.counts.rows_refused += 1;
                self.not_before = again_at;
                self.rows.not_cleared();
            }
        }
    }

    /// The database can be used again, or no longer.
    pub(crate) fn note_away(&mut self, now: Instant, is_away: bool) {
        self.is_away = is_away;
        if !is_away {
            self.not_before = now;
            self.fetch_not_before = now;
        }
    }

    /// Gives up stores without an answer.
    pub(crate) fn end_stores(&mut self, cx: &mut Context, calls: &mut Calls) {
        let wait = self.settings.answer_wait;
        while let Some((_, key)) = self.storing.first().filter(|(at, _)| *at + wait <= cx.now) {
            cx.counts.rows_refused += 1;
            self.not_stored(cx, calls, cx.now + cx.config.pace.retry_after, &[key]);
        }
    }

    /// When a record may leave memory, or is due to come back, or the database takes too long.
    pub(crate) fn next_wake(&self, cx: &Context, calls: &Calls, outbound: &Outbound) -> Wake {
        let stored = self.storing.first().map(|(at, _)| at + self.settings.answer_wait);
        let stored = stored.filter(|_| cx.leads());
        let (rest, fetch) = (self.rest_at(cx, calls), self.fetch_at(cx, calls, outbound));
        let first = [rest, fetch, self.rows_at(cx), stored].into_iter().flatten().min();
        Wake::NEVER.or(first, Reason::Spill)
    }

    /// Lets go of a call whose record is in the database.
    pub(crate) fn spill(
        cx: &mut Context,
        calls: &mut Calls,
        outbound: &mut Outbound,
        key: CallKey,
    ) {
        let Some((call, record)) = calls.get(key).and_then(|it| Some((it, it.record()?))) else {
            return;
        };
        let parts = Parts {
            stamp: record.header.stamp,
            digest: digest_of(record, call.is_dormant()),
            due_at: call.armed_at(Kind::Due),
            origin: record.header.origin,
            activated_from: call.activated_from(),
            state: call.state(),
        };
        if record.header.is_billed()
            && let Some(aged) = call.aged(cx.now)
        {
            cx.save(row_of_idle(&aged));
        } else if !call.is_saved() {
            calls.save(cx, key);
        }
        cx.counts.spilled += 1;
        calls.pack(key, &parts);
        outbound.note_away(key);
    }

    /// The other members may let go of these as well.
    fn tell_spilled(cx: &mut Context, calls: &[(CallKey, Stamp)]) {
        for run in calls.chunks(MESSAGE_CALLS_MAX) {
            cx.tell_others(&PeerMessage::Spilled { view: cx.view_number(), calls: run.to_vec() });
        }
    }

    /// The primary has let go of these.
    pub(crate) fn peer_spilled(
        &self,
        cx: &mut Context,
        calls: &mut Calls,
        outbound: &mut Outbound,
        gone: &[(CallKey, Stamp)],
    ) {
        // Without a database of its own a member could not have them back.
        for (key, stamp) in gone.iter().filter(|_| self.is_on) {
            let is_same = calls.get(*key).is_some_and(|call| {
                call.stamp() == Some(*stamp) && call.is_released() && !call.is_stub()
            });
            if is_same {
                Self::spill(cx, calls, outbound, *key);
            }
        }
    }

    /// A member asks which of these the primary has let go of.
    pub(crate) fn spilled_asked(
        cx: &mut Context,
        calls: &Calls,
        from: ReplicaId,
        mut asked: Vec<(CallKey, Stamp)>,
    ) {
        asked.truncate(MESSAGE_CALLS_MAX);
        asked.retain(|(key, stamp)| calls.spilled(*key).is_some_and(|it| it.stamp() == *stamp));
        if !asked.is_empty() {
            cx.tell_peer(from, PeerMessage::Spilled { view: cx.view_number(), calls: asked });
        }
    }

    pub(crate) fn stats(&self, cx: &Context, calls: &Calls, now: Instant) -> SpillStats {
        let spilled = calls.spilled_len();
        // Calls that should have left memory by now.
        let ready = if cx.leads() { calls.agenda().due_len(Kind::Rest, now) } else { 0 };
        SpillStats {
            is_on: self.is_on,
            is_away: self.is_away,
            calls: spilled as u64,
            ram_bytes: (spilled * SPILLED_BYTES) as u64,
            ripe: ready as u64,
            storing: self.storing.len() as u64,
            fetching: self.fetches.in_flight_len() as u64,
            fetches_waiting: self.fetches.queued() as u64,
            removes_waiting: self.rows.len() as u64,
            lost_last: self.lost_last,
        }
    }
}

//! Calls that break turns: how the engine reports them to the replicas, and how it ends them.
//!
//! A call in quarantine is given to one engine, which ends it without running its applications. If
//! that fails too, or if the record cannot be decoded, the call is removed and no phone is told.

use std::time::Duration;

use sip_message::StatusCode;
use tier_protocol::quarantine::{beginning, shortened};
use tier_protocol::{Command, PutFlags, Record, Strike, StrikeKind, Tombstone};
use vocab::{CallKey, EngineId, Instant, LockToken};

use crate::engine::Engine;
use crate::held::{Grant, Held};
use crate::step::{self, Failure, Start};
use crate::turn::{Became, Storing, Turn, What};
use crate::work::Work;

/// A strike against a call, as it is told.
pub(crate) fn strike(
    engine: EngineId,
    kind: StrikeKind,
    token: LockToken,
    what: &str,
    message: &[u8],
) -> Strike {
    let (what, message) = (shortened(what), beginning(message));
    Strike { kind, engine, token, age: Duration::ZERO, what, message }
}

impl Engine {
    /// Tells everybody of the view that a turn broke, so that no change of primary forgets it.
    pub(crate) fn tell_strike(
        &mut self,
        key: CallKey,
        grant: Grant,
        kind: StrikeKind,
        what: String,
        message: &[u8],
    ) {
        let strike = strike(self.config.engine, kind, grant.token, &what, message);
        self.tier.tell_everybody(key, |view| Command::Poisoned {
            view,
            key,
            strike: strike.clone(),
        });
    }

    /// Ends a call that is set aside. Messages that wait for it meet what is left of it.
    pub(crate) fn tear_down(
        &mut self,
        now: Instant,
        key: CallKey,
        turn: Turn,
        grant: Grant,
        record: &Record,
    ) {
        // What was decoded before is not trusted.
        let _decoded_before = self.cache.take(key, record.header.stamp);
        let mut unsent = Vec::new();
        let choosing = (&mut self.hops as _, &mut unsent);
        let torn =
            step::tear_down(key, (record, grant.dormant), now, &self.config.setting, choosing);
        crate::sending::put_off(self, key, &unsent);
        let (effects, form) = match torn {
            Ok(torn) => torn,
            Err(failure) => {
                self.note_failure(&failure);
                return self.remove(now, key, turn, grant, record);
            }
        };
        let stamp = self.next_stamp(&work(key, grant, record));
        let (what, call) = match form {
            Some(form) => {
                let flags = PutFlags {
                    unreleased: !effects.is_empty(),
                    // To other sites it is over, whatever lingers.
                    ended: true,
                    ..PutFlags::default()
                };
                let (record, call) = self.record(stamp, key, Some(&record.header), form);
                (What::Put { record, base: grant.base, flags }, Some(call))
            }
            None => {
                let (tombstone, base) = (Tombstone { key, stamp }, record.header.stamp);
                (What::Delete { tombstone, base }, None)
            }
        };
        let held = Held::until(stamp, effects, Vec::new());
        let (token, became, number) = (grant.token, Became::TornDown, turn.number);
        let storing = Storing { call, ..Storing::new(held, token, what, became, number) };
        self.store_before(now, turn, storing);
    }

    fn note_failure(&mut self, failure: &Failure) {
        match failure {
            Failure::Panicked { .. } => self.stats.panics += 1,
            Failure::Undecodable { .. } | Failure::UnknownSchema => self.stats.undecodable += 1,
            Failure::NoGhost
            | Failure::Lacks(_)
            | Failure::Spent
            | Failure::ForAnother { .. }
            | Failure::Hindered { .. } => {}
        }
    }

    fn remove(&mut self, now: Instant, key: CallKey, turn: Turn, grant: Grant, record: &Record) {
        let stamp = self.next_stamp(&work(key, grant, record));
        let (tombstone, base) = (Tombstone { key, stamp }, record.header.stamp);
        let held = Held::until(stamp, Vec::new(), Vec::new());
        let what = What::Delete { tombstone, base };
        let storing = Storing::new(held, grant.token, what, Became::Removed, turn.number);
        self.store_before(now, turn, storing);
    }

    /// Stores before anything is done for the messages that wait: they are asked for anew then.
    fn store_before(&mut self, now: Instant, turn: Turn, storing: Storing) {
        let key = storing.what.key();
        self.store(now, storing, turn.refusals);
        if let Some(mut storing) = self.turns.take(key) {
            storing.arrivals = turn.arrivals;
            self.turns.keep(key, storing);
        }
    }

    /// Whatever begins this call has broken engines.
    pub(crate) fn on_quarantined(&mut self, key: CallKey, number: u64) {
        if let Some(turn) = self.turns.take_asking(key, number) {
            self.stats.refused_poison += turn.arrivals.len() as u64;
            self.tier.out.extend(crate::receipt::all(&turn.arrivals));
            for arrival in &turn.arrivals {
                self.refuse(arrival, StatusCode::SERVER_INTERNAL_ERROR);
            }
        }
    }
}

/// The turn that ends a call. That of a dormant call gets a new epoch, as if the call woke.
fn work<'a>(key: CallKey, grant: Grant, record: &'a Record) -> Work<'a> {
    let start = if grant.dormant { Start::Wake(record) } else { Start::Active(record) };
    Work { key, grant, start, due: false, resume: false }
}

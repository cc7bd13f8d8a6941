//! Fills an empty file with the lasting records of the partition, after a join or after damage.
//!
//! A record that is in the database is fetched for that, but does not come back into memory.

use std::collections::BTreeMap;
use std::time::Duration;

use tier_protocol::Record;
use vocab::{CallKey, Instant};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::calls::saved::{is_lasting, may_save, row_of_idle};
use crate::context::Context;
use crate::database::{DatabaseAsk, FoundRow};

/// Keys that one input looks at, and changes that may wait for the disk meanwhile.
const STEP: usize = 2_048;
const FETCHES_MAX: usize = 32;
const ANSWER_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Backfill {
    is_going: bool,
    cursor: Option<CallKey>,
    /// When each fetch is repeated.
    fetches: BTreeMap<CallKey, Instant>,
}

impl Backfill {
    pub(super) fn begin(&mut self) {
        *self = Self { is_going: true, ..Self::default() };
    }

    pub(super) fn add(&mut self, now: Instant, key: CallKey) {
        self.fetches.insert(key, now);
    }

    pub(super) fn is_done(&self) -> bool {
        !self.is_going && self.fetches.is_empty()
    }

    pub(super) fn run(&mut self, cx: &mut Context, calls: &mut Calls) {
        let late: Vec<_> = self.fetches.extract_if(.., |_, at| *at <= cx.now).collect();
        late.into_iter().for_each(|(key, _)| self.save(cx, calls, key));
        for _ in 0..STEP {
            if !self.is_going || self.fetches.len() >= FETCHES_MAX || cx.unsaved.len() >= STEP {
                return;
            }
            self.cursor = calls.keys_after(self.cursor).next();
            match self.cursor {
                Some(key) => self.save(cx, calls, key),
                None => self.is_going = false,
            }
        }
    }

    fn save(&mut self, cx: &mut Context, calls: &mut Calls, key: CallKey) {
        let is_wanted = |call: &Call| call.is_saved() || call.header().is_some_and(is_lasting);
        if let Some(spilled) = calls.spilled(key).filter(|_| cx.config.spill.is_some()) {
            self.fetches.insert(key, cx.now + ANSWER_WAIT);
            cx.ask_database(DatabaseAsk::Fetch { key, stamp: spilled.stamp() });
        } else if calls.get(key).is_some_and(is_wanted) {
            calls.save(cx, key);
        }
    }

    /// The database answers a fetch, which may be one of the backfill.
    pub(crate) fn hear(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        key: CallKey,
        row: Option<&FoundRow>,
    ) {
        if self.fetches.remove(&key).is_none() {
            return;
        }
        let Some(spilled) = calls.spilled(key) else { return self.save(cx, calls, key) };
        if let Some(row) = row.filter(|row| row.stamp >= spilled.stamp())
            && let Ok(mut record) = Record::decode(row.record.clone())
            && may_save(cx, &record.header)
        {
            record.header.age = row.age;
            cx.save(row_of_idle(&record));
        }
    }
}

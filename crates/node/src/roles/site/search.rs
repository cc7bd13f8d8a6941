//! Finds calls by a number. No index is kept, so calls pay nothing for it: a search goes through
//! the records in memory, a few at a time, and decodes only those whose bytes contain the number.

use std::panic::{AssertUnwindSafe, catch_unwind};

use admin_api::{CallLine, CallsReply};
use call::{Call, Parties};
use tier_protocol::Record;
use vocab::{CallKey, Instant};

use super::Site;
use crate::admin::search::in_every_spelling;
use crate::admin::{Answer, Body};

/// Records that one step of a search looks at. Calls wait meanwhile.
const LOOKED_AT_MAX: usize = 1_000;

impl Site {
    /// One step: at most `limit` calls, and where the next step begins.
    pub(super) fn search(
        &self,
        now: Instant,
        cursor: Option<CallKey>,
        limit: usize,
        number: &str,
    ) -> Answer {
        let number = in_every_spelling(number, self.config.plan);
        let replica = &self.tier()?.replica;
        let page = replica.calls(cursor, LOOKED_AT_MAX);
        let in_memory = page.iter().filter(|call| !call.is_spilled && call.stamp.is_some()).count();
        let records = replica.copy(now, cursor, in_memory);
        let found = records.iter().filter_map(|record| {
            let Parties { from, to, id } = parties(record, now, number)?;
            let line = crate::roles::status::call_line(&replica.get(now, record.header.key)?);
            Some((record.header.key, CallLine { from: Some(from), to: Some(to), id, ..line }))
        });
        let (keys, calls): (Vec<CallKey>, Vec<CallLine>) = found.take(limit).unzip();
        let last = match calls.len() == limit {
            true => keys.last().copied(),
            false => page.last().filter(|_| page.len() == LOOKED_AT_MAX).map(|call| call.key),
        };
        let passed = page.iter().filter(|call| last.is_none_or(|last| call.key <= last));
        Body::json(&CallsReply {
            calls,
            next: last.map(|key| key.to_string()),
            not_searched: passed.filter(|call| call.is_spilled).count() as u64,
            partitions: replica.map().partitions.len().max(1) as u64,
        })
    }
}

pub(super) fn parties(record: &Record, now: Instant, number: &str) -> Option<Parties> {
    let Record { header, crossing, local } = record;
    if !Call::may_have_party(crossing, number) {
        return None;
    }
    // No record may end the process that keeps all of them.
    let found = catch_unwind(AssertUnwindSafe(|| {
        let decoded = Call::decode(header.key, header.schema, crossing, local, header.age, now);
        decoded.ok()?.0.parties_with(number)
    }));
    found.ok().flatten()
}

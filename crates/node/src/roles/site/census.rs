//! Counts the calls that a lone node waits for before it ends. Registrations, subscriptions and
//! calls of which only transactions linger are not among them.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use call::Call;
use tier_protocol::Record;
use vocab::{CallKey, Instant};

use super::{Site, give};

/// Records that are read in one turn, so that the calls are served in between.
const RECORDS_PER_TURN: usize = 500;
/// The least pause between two counts. One that took longer is followed by as long a pause.
const PAUSE: Duration = Duration::from_millis(100);

/// A count that is under way.
pub(crate) struct Census {
    /// When it began, or will begin.
    begins_at: Instant,
    cursor: Option<CallKey>,
    calls: usize,
}

impl Census {
    pub(crate) fn new(begins_at: Instant) -> Self {
        Self { begins_at, cursor: None, calls: 0 }
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.begins_at
    }
}

impl Site {
    /// From now on, calls that begin get 503, but for emergency calls. Connections stay open.
    pub(crate) fn refuse_new_calls(&mut self) {
        give(&mut self.host, self.clock.now(), [engine::Input::TakeOnlyEmergencies]);
    }

    /// Goes on with the count; gives its result when it is complete, and plans the next one.
    pub(crate) fn count_calls(&self, now: Instant, census: &mut Census) -> Option<usize> {
        let Some(tier) = self.host.tier() else { return Some(0) };
        if now < census.begins_at {
            return None;
        }
        let page = tier.replica.calls(census.cursor, RECORDS_PER_TURN);
        let readable = page.iter().filter(|call| !call.is_spilled && call.stamp.is_some()).count();
        let records = tier.replica.copy(now, census.cursor, readable);
        // One that is just beginning, or is in the database, cannot be read and may be a call.
        census.calls += page.len() - readable;
        census.calls += records.iter().filter(|record| is_call(record, now)).count();
        if page.len() == RECORDS_PER_TURN {
            census.cursor = page.last().map(|call| call.key);
            return None;
        }
        let next = Census::new(now + now.since(census.begins_at).max(PAUSE));
        Some(std::mem::replace(census, next).calls)
    }
}

fn is_call(Record { header, crossing, local }: &Record, now: Instant) -> bool {
    // No record may end the process that keeps all of them.
    let found = catch_unwind(AssertUnwindSafe(|| {
        let decoded = Call::decode(header.key, header.schema, crossing, local, header.age, now);
        decoded.is_ok_and(|(call, ..)| call.has_parties())
    }));
    found.unwrap_or(false)
}

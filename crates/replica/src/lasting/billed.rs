//! Saves each billed call again at intervals, so that its row says until when it is known to have
//! run. That costs no turn, no put and no copy to another site.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use tier_protocol::RecordHeader;
use vocab::{CallKey, Instant};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::context::Context;
use crate::disk::Saved;

/// The bill of a lost call is short by at most this time, and by that of a write.
const SAVED_EVERY: Duration = Duration::from_secs(50);
/// The calls that are due within this time share one write.
const GATHERED: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Billed {
    keys: BTreeSet<CallKey>,
    /// The same calls, in the order in which they are due.
    queue: VecDeque<(Instant, CallKey)>,
}

impl Billed {
    pub(super) fn note_written(&mut self, now: Instant, row: &Saved) {
        if let Saved::Record(record) = row
            && record.header.is_billed()
            && self.keys.insert(row.key())
        {
            self.queue.push_back((now + SAVED_EVERY, row.key()));
        }
    }

    pub(super) fn due_at(&self) -> Instant {
        self.queue.front().map_or(Instant::NEVER, |(at, _)| *at)
    }

    pub(super) fn run(&mut self, cx: &mut Context, calls: &mut Calls) {
        if cx.now < self.due_at() {
            return;
        }
        let until = cx.now + GATHERED;
        while let Some((_, key)) = self.queue.pop_front_if(|(at, _)| *at <= until) {
            self.keys.remove(&key);
            let running = calls.get(key).filter(|call| !call.has_ended());
            if running.and_then(Call::header).is_some_and(RecordHeader::is_billed) {
                calls.save(cx, key);
            }
        }
    }
}

//! The writes of batches: those that are put off, and those that the disk has yet to answer.

use std::collections::BTreeMap;
use std::time::Duration;

use vocab::Instant;

use crate::{GateOutput, QueuedBatch};

/// A batch waits so long for the disk, or for an engine if it is applied first. The puts at its
/// sender wait three times as long.
const PATIENCE: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct Writes {
    /// The batches that are written only if no engine has applied them by that time.
    put_off: BTreeMap<u64, (Instant, QueuedBatch)>,
    /// The rows that the disk has not answered. One that is over has the order that disposes of it.
    open: BTreeMap<u64, Option<GateOutput>>,
    /// The open rows that are not overdue, each with the time from which it is.
    awaited: BTreeMap<u64, Instant>,
}

impl Writes {
    pub(super) fn put_off(&mut self, now: Instant, batch: QueuedBatch) {
        self.put_off.insert(batch.row, (now + PATIENCE, batch));
    }

    /// Takes the batch of a row whose write was put off.
    pub(super) fn take_put_off(&mut self, row: u64) -> Option<QueuedBatch> {
        self.put_off.remove(&row).map(|(_, batch)| batch)
    }

    /// The first row whose write can be put off no longer.
    pub(super) fn next_due(&self, now: Instant) -> Option<u64> {
        let (row, (due_at, _)) = self.put_off.first_key_value()?;
        (*due_at <= now).then_some(*row)
    }

    pub(super) fn begin(&mut self, now: Instant, row: u64) {
        self.open.insert(row, None);
        self.awaited.insert(row, now + PATIENCE);
    }

    /// Forgets a write that is answered, and returns the order that has waited for it.
    pub(super) fn end(&mut self, row: u64) -> Option<GateOutput> {
        self.awaited.remove(&row);
        self.open.remove(&row).flatten()
    }

    /// Keeps an order until its row is written. A row that will never be written needs none.
    pub(super) fn afterwards(&mut self, row: u64, order: GateOutput) {
        self.put_off.remove(&row);
        if let Some(kept) = self.open.get_mut(&row) {
            *kept = Some(order);
        }
    }

    pub(super) fn next_overdue(&mut self, now: Instant) -> Option<u64> {
        if self.overdue_at()? > now {
            return None;
        }
        self.awaited.pop_first().map(|(row, _)| row)
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.open.len() > self.awaited.len()
    }

    fn overdue_at(&self) -> Option<Instant> {
        self.awaited.values().next().copied()
    }

    pub(super) fn wake_at(&self) -> Option<Instant> {
        let due_at = self.put_off.values().next().map(|(at, _)| *at);
        due_at.into_iter().chain(self.overdue_at()).min()
    }
}

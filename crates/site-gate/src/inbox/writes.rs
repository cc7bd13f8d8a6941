//! The writes that the queue's disk has yet to answer.

use std::collections::BTreeMap;
use std::time::Duration;

use vocab::Instant;

use crate::GateOutput;

/// A batch waits so long for the disk. The puts at its sender wait three times as long.
const PATIENCE: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct Writes {
    /// The rows whose batches wait for the disk, each with the end of that wait.
    awaited: BTreeMap<u64, Instant>,
    /// The rows whose batches have gone on. One that is over has the order that disposes of it.
    overdue: BTreeMap<u64, Option<GateOutput>>,
}

impl Writes {
    pub(super) fn begin(&mut self, now: Instant, row: u64) {
        self.awaited.insert(row, now + PATIENCE);
    }

    /// Forgets a write that is answered, and returns the order that has waited for it.
    pub(super) fn end(&mut self, row: u64) -> Option<GateOutput> {
        self.awaited.remove(&row);
        self.overdue.remove(&row).flatten()
    }

    /// Keeps an order until its row is written. A row that will never be written needs none.
    pub(super) fn afterwards(&mut self, row: u64, order: GateOutput) {
        if let Some(kept) = self.overdue.get_mut(&row) {
            *kept = Some(order);
        }
    }

    pub(super) fn next_overdue(&mut self, now: Instant) -> Option<u64> {
        if self.wake_at()? > now {
            return None;
        }
        let (row, _) = self.awaited.pop_first()?;
        self.overdue.insert(row, None);
        Some(row)
    }

    pub(super) fn is_stalled(&self) -> bool {
        !self.overdue.is_empty()
    }

    pub(super) fn wake_at(&self) -> Option<Instant> {
        self.awaited.values().next().copied()
    }
}

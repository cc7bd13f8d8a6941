//! What bulk work does to each call.

use vocab::{CallKey, SiteId};

use crate::partition::Partition;
use crate::spill::Why;
use crate::stats::BulkKind;

/// Calls that one step of bulk work goes through.
const STEP: usize = 512;

impl Partition {
    pub(super) fn run_bulks(&mut self) {
        let Self { cx, calls, outbound, homes, .. } = self;
        homes.run_behind(cx, calls, outbound);
        let mut last = None;
        while let Some(which) = self.homes.next_bulk(last) {
            last = Some(which);
            let (kind, site) = which;
            if kind == BulkKind::Activate && self.homes.owns_its_calls(&self.cx, site) {
                // The home answers again: what it owns is not taken over.
                self.homes.end_bulk(self.cx.now, kind, site);
                continue;
            }
            for _ in 0..STEP {
                let may_fetch = self.spilling.may_want(self.cx.now);
                let next = self.homes.step_bulk(&self.cx, &self.calls, which, may_fetch);
                let Some(key) = next else { break };
                self.work(kind, site, key);
            }
        }
    }

    fn work(&mut self, kind: BulkKind, site: SiteId, key: CallKey) {
        let is_spilled = self.calls.is_spilled(key);
        match kind {
            BulkKind::Activate if is_spilled => self.want_row(key, Why::Activate),
            BulkKind::Activate => {
                if self.calls.is_free(key) {
                    self.calls.queue_for_waking(self.cx.now, key);
                }
            }
            BulkKind::HandBack if is_spilled => self.want_row(key, Why::Needed),
            BulkKind::Evacuate if is_spilled => {
                if self.calls.brief(key).is_some_and(|call| !call.is_dormant) {
                    self.want_row(key, Why::Needed);
                }
            }
            BulkKind::HandBack | BulkKind::Evacuate => {
                if self.calls.is_free(key) {
                    self.rearm(key);
                }
            }
            BulkKind::Drop => self.on_spilled(key, |partition| {
                // A copy that has yet to reach its home is the only one.
                let is_awaited = partition.outbound.marks(key).contains(&site);
                if partition.calls.is_free(key) && !is_awaited {
                    partition.drop_record(key);
                    partition.free(key);
                }
            }),
            BulkKind::Mark => {
                self.outbound.mark_again(&self.cx, &mut self.calls, site, key);
            }
        }
    }
}

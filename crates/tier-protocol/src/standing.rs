//! How an operator's order changes the standing orders.

use crate::partition::{SiteOrder, Standing};

impl Standing {
    /// Notes an order. `start` is the start count of the site that the order is about, and 0 while
    /// that is not known.
    pub fn note(&mut self, order: SiteOrder, start: u64) {
        match order {
            SiteOrder::ActivateAll { site, force } => {
                self.activating.insert(site);
                self.forced.remove(&site);
                if force {
                    self.forced.insert(site, start);
                }
            }
            SiteOrder::StopActivating { site } => {
                self.activating.remove(&site);
                self.forced.remove(&site);
            }
            SiteOrder::DropBackup { site } => {
                self.deleting.insert(site);
            }
            SiteOrder::Replication { site, on: false } => {
                self.stopped.insert(site);
            }
            SiteOrder::Replication { site, on: true } => {
                self.stopped.remove(&site);
            }
            // A sweep is over in a moment, and is ordered again by whoever misses it.
            SiteOrder::Retired { .. } | SiteOrder::Sweep { .. } => return,
        }
        self.number += 1;
    }
}

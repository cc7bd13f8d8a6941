//! Standing orders: an operator's orders about the calls that are kept for one other site, or sent
//! to it.
//!
//! While such an order stands, it is part of the steering, which the gate sends to every replica.
//! So a new primary and a new gatekeeper find it there. The gate drops the order when every
//! partition has reported that it has carried the order out.
//!
//! ```text
//!            ordered            every partition reports this very order done
//!   none ──────────────► it stands ───────────────────────────────────────────────► done
//!                            └──► void: ended by order, or the home answers and was not forced
//! ```

use std::collections::BTreeSet;

use tier_protocol::{Progress, Return, SiteOrder};
use vocab::{Instant, SiteId};

use crate::Gate;
use crate::input_output::Steer;
use tier_protocol::SiteInput;

/// Sites about which an order was carried out, of those that this gate was given.
#[derive(Debug, Default)]
pub(super) struct Finished {
    pub(super) activated: BTreeSet<SiteId>,
    pub(super) deleted: BTreeSet<SiteId>,
}

impl Gate {
    pub(super) fn order(&mut self, now: Instant, order: SiteOrder) {
        let (finished, peers) = (&mut self.finished, &self.peers);
        let start = match order {
            SiteOrder::ActivateAll { site, .. } | SiteOrder::StopActivating { site } => {
                finished.activated.remove(&site);
                peers.start_of(site)
            }
            SiteOrder::DropBackup { site } => {
                finished.deleted.remove(&site);
                None
            }
            SiteOrder::Replication { .. } => None,
            SiteOrder::Sweep { .. } => return self.tell_primaries(&SiteInput::Order(order)),
            SiteOrder::Retired { .. } => return,
        };
        self.steering.standing.note(order, start.unwrap_or(0));
        // Earlier reports were about an earlier order.
        self.progress.clear();
        self.end_void_orders();
        if let SiteOrder::ActivateAll { force: true, .. } = order {
            // They would go straight back to the site that they were taken from.
            self.steer(now, Steer::Return(Return::Paused));
        }
        self.tell_changes();
    }

    /// Whether an order stands that the partitions are asked about.
    pub(super) fn awaits_orders(&self) -> bool {
        let standing = &self.steering.standing;
        !standing.activating.is_empty() || !standing.deleting.is_empty()
    }

    /// A site that answers owns its calls, unless they were to be taken by force; and one that
    /// came back empty owns them in any case.
    pub(super) fn end_void_orders(&mut self) {
        let standing = &mut self.steering.standing;
        if standing.activating.is_empty() && standing.forced.is_empty() {
            return;
        }
        for status in self.peers.alive(self.now, self.config.silent_after) {
            let site = status.site;
            if standing.forced.get(&site).is_some_and(|start| *start != status.start) {
                standing.forced.remove(&site);
            }
            if !standing.forced.contains_key(&site) {
                standing.activating.remove(&site);
            }
        }
    }

    /// Ends the orders that every partition has carried out.
    pub(super) fn end_finished(&mut self) {
        let standing = &self.steering.standing;
        let number = standing.number;
        let partitions = self.partition_ids();
        let is_through = |site: &SiteId, going: fn(&Progress) -> &[SiteId]| {
            let is_done =
                |of: &_| self.progress.get(of).map(|it| has_carried_out(it, number, *site, going));
            partitions.iter().all(|partition| is_done(partition) == Some(true))
        };
        let activated = standing.activating.iter().filter(|site| is_through(site, activating));
        let deleted = standing.deleting.iter().filter(|site| is_through(site, deleting));
        let (activated, deleted): (Vec<SiteId>, Vec<SiteId>) =
            (activated.copied().collect(), deleted.copied().collect());
        let standing = &mut self.steering.standing;
        for site in activated {
            standing.activating.remove(&site);
            self.finished.activated.insert(site);
        }
        for site in deleted {
            standing.deleting.remove(&site);
            self.finished.deleted.insert(site);
        }
    }
}

fn activating(progress: &Progress) -> &[SiteId] {
    &progress.activating
}

fn deleting(progress: &Progress) -> &[SiteId] {
    &progress.deleting
}

/// Whether a partition says that it has carried an order out.
fn has_carried_out(
    progress: &Progress,
    number: u64,
    site: SiteId,
    going: fn(&Progress) -> &[SiteId],
) -> bool {
    progress.heard == Some(number) && !going(progress).contains(&site)
}

//! How far this site's return has come: how many of its calls the partitions have yet to fetch.
//!
//! Other sites hear the number with each greeting, because until then they hold the only copies.
//! Engines hear whether anything is left, so that a balancer sends no traffic home too early.

use std::collections::BTreeMap;

use tier_protocol::site::REFILLS_UNKNOWN;
use tier_protocol::{KeysetEntry, KeysetKind, Return, SiteState};
use vocab::{Instant, PartitionId, SiteId};

use crate::Gate;

/// The calls that are left to fetch.
#[derive(Debug, Default)]
pub(super) struct Refill {
    left: BTreeMap<PartitionId, u64>,
    /// A report that comes earlier may have been made before the newest page of a keyset arrived.
    believed_from: Instant,
}

impl Gate {
    /// Notes a page of a keyset that is given to a partition.
    pub(super) fn note_listed(&mut self, partition: PartitionId, entries: &[KeysetEntry]) {
        let dormant = entries.iter().filter(|entry| entry.kind == KeysetKind::Dormant).count();
        *self.refill.left.entry(partition).or_default() += dormant as u64;
        self.refill.believed_from = self.now + self.config.heartbeat_every;
    }

    /// Takes a partition's own count. A return that was aborted has forgotten its list, but the
    /// calls on it are still missing here.
    pub(super) fn note_refills(&mut self, partition: PartitionId, left: u64) {
        if self.now >= self.refill.believed_from && self.steering.returning != Return::Aborted {
            self.refill.left.insert(partition, left);
        }
    }

    /// The calls that are known to be left.
    pub(super) fn refills_left(&self) -> u64 {
        self.partitions.iter().filter_map(|(partition, _)| self.refill.left.get(partition)).sum()
    }

    /// What `site` is told of the calls that this one has yet to fetch.
    pub(super) fn refills_from(&self, site: SiteId) -> u64 {
        if self.keyset.awaited().contains(&site) { REFILLS_UNKNOWN } else { self.refills_left() }
    }

    /// Whether this site may still lack a call that another one holds for it.
    pub(super) fn is_refilling(&self) -> bool {
        self.state == SiteState::Returning || !self.keyset.is_known() || self.refills_left() > 0
    }
}

//! The faults that hold at this moment.

use super::plan::{Part, Plan, Unit};
use super::scenario::{Fault, Harm};

/// A lossy line or link loses so many packets of 1,000.
const LOSS: u64 = 200;

pub(super) struct Damage {
    /// For each part, how many episodes do each harm to it.
    harms: [[u32; Harm::COUNT]; Unit::COUNT],
}

impl Damage {
    pub(super) fn none() -> Self {
        Self { harms: [[0; Harm::COUNT]; Unit::COUNT] }
    }

    pub(super) fn begin(&mut self, fault: Fault) {
        self.harms[fault.unit.index()][fault.harm as usize] += 1;
    }

    pub(super) fn end(&mut self, fault: Fault) {
        self.harms[fault.unit.index()][fault.harm as usize] -= 1;
    }

    pub(super) fn has(&self, unit: Unit, harm: Harm) -> bool {
        self.harms[unit.index()][harm as usize] > 0
    }

    pub(super) fn is_sound(&self, unit: Unit) -> bool {
        self.harms[unit.index()] == [0; Harm::COUNT]
    }

    pub(super) fn are_sound(&self, host: usize, parts: &[Part]) -> bool {
        parts.iter().all(|part| self.is_sound(part.at(host)))
    }

    /// Whether any packets pass a line or a link.
    pub(super) fn is_open(&self, way: Unit) -> bool {
        self.is_sound(Part::Host.at(way.host))
            && !self.has(way, Harm::Cut)
            && !self.has(way, Harm::Blackhole)
    }

    /// The packets of 1,000 that an open line or link loses.
    pub(super) fn loss(&self, way: Unit) -> u64 {
        if self.has(way, Harm::Lossy) { LOSS } else { 0 }
    }

    pub(super) fn are_linked(&self, one: usize, other: usize) -> bool {
        one == other || self.is_open(Part::Link.at(one)) && self.is_open(Part::Link.at(other))
    }

    /// Whether the etcd and the NATS of a host can take part in a majority.
    pub(super) fn can_vote(&self, host: usize) -> bool {
        self.is_open(Part::Link.at(host)) && self.is_sound(Part::Disk.at(host))
    }

    pub(super) fn has_majority(&self, plan: &Plan, site: usize) -> bool {
        let voters = plan.hosts_of(site).filter(|host| self.can_vote(*host));
        2 * voters.count() > plan.hosts_of(site).count()
    }
}

//! The faults that hold at this moment.

use std::time::Duration;

use super::parties::Far;
use super::plan::{Part, Plan, Unit};
use super::scenario::{Fault, Harm};

/// Losses are counted in packets of 1,000.
pub(super) const ALL_LOST: u64 = 1_000;
/// A lossy path loses so many packets.
const LOSS: u64 = 200;
/// A path that stutters is down for so long in each second.
const GAP_MS: u32 = 600;

/// The direction of a packet, as its host sees it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    In,
    Out,
}

/// In the methods, a *way* is the line or the link of a host.
#[derive(Default)]
pub(super) struct Damage {
    /// The fault of each episode that has begun and not ended.
    faults: Vec<Fault>,
    /// The paths that stutter are down at this moment.
    is_in_gap: bool,
}

impl Damage {
    pub(super) fn set_time(&mut self, now: Duration) {
        self.is_in_gap = now.subsec_millis() < GAP_MS;
    }

    pub(super) fn begin(&mut self, fault: Fault) {
        self.faults.push(fault);
    }

    pub(super) fn end(&mut self, fault: Fault) {
        let place = self.faults.iter().position(|it| *it == fault);
        self.faults.remove(place.expect("an episode begins before it ends"));
    }

    pub(super) fn has(&self, unit: Unit, harm: Harm) -> bool {
        self.faults.contains(&Fault { unit, harm })
    }

    pub(super) fn is_sound(&self, unit: Unit) -> bool {
        self.faults.iter().all(|fault| fault.unit != unit)
    }

    pub(super) fn are_sound(&self, host: usize, parts: &[Part]) -> bool {
        parts.iter().all(|part| self.is_sound(part.at(host)))
    }

    /// Whether any part or path of a host has a fault.
    pub(super) fn has_hit(&self, host: usize) -> bool {
        self.faults.iter().any(|fault| fault.unit.host == host)
    }

    /// Whether a way itself passes packets in both directions, whatever its paths do.
    pub(super) fn is_open(&self, way: Unit) -> bool {
        let closing = [Harm::Cut, Harm::Blackhole, Harm::Deaf, Harm::Mute];
        self.is_sound(Part::Host.at(way.host)) && !closing.iter().any(|harm| self.has(way, *harm))
    }

    /// The harms to a way, and to the path that leads from it to a far end.
    fn harms(&self, way: Unit, far: Far) -> impl Iterator<Item = Harm> {
        let is_on_path = move |part: Part| match far {
            _ if part == way.part => true,
            Far::Host(host) => part == Part::ToHosts || part == Part::ToHost(host),
            Far::Carrier(carrier) => part == Part::ToCarriers || part == Part::ToCarrier(carrier),
            Far::Phones => part == Part::ToPhones,
        };
        let own = self.faults.iter().filter(move |fault| fault.unit.host == way.host);
        own.filter(move |fault| is_on_path(fault.unit.part)).map(|fault| fault.harm)
    }

    pub(super) fn stutters(&self, way: Unit, far: Far) -> bool {
        self.harms(way, far).any(|harm| harm == Harm::Stutters)
    }

    /// The loss of a path, without the gaps of a stutter.
    pub(super) fn lasting_loss(&self, way: Unit, far: Far, direction: Direction) -> u64 {
        if !self.is_sound(Part::Host.at(way.host)) {
            return ALL_LOST;
        }
        let loss_by = |harm| match (harm, direction) {
            (Harm::Cut | Harm::Blackhole, _)
            | (Harm::Deaf, Direction::In)
            | (Harm::Mute, Direction::Out) => ALL_LOST,
            (Harm::Lossy, _) => LOSS,
            _ => 0,
        };
        self.harms(way, far).map(loss_by).max().unwrap_or(0)
    }

    /// The loss of a path at this moment.
    pub(super) fn loss(&self, way: Unit, far: Far, direction: Direction) -> u64 {
        if self.is_in_gap && self.stutters(way, far) {
            return ALL_LOST;
        }
        self.lasting_loss(way, far, direction)
    }

    /// Whether a path is cut in neither direction, though it may lose packets.
    pub(super) fn connects(&self, way: Unit, far: Far) -> bool {
        self.lasting_loss(way, far, Direction::In) < ALL_LOST
            && self.lasting_loss(way, far, Direction::Out) < ALL_LOST
    }

    /// Whether TCP makes progress on a path at this moment, for which it needs both directions.
    pub(super) fn carries_tcp(&self, way: Unit, far: Far) -> bool {
        self.connects(way, far) && self.loss(way, far, Direction::Out) < ALL_LOST
    }

    pub(super) fn are_linked(&self, one: usize, other: usize) -> bool {
        one == other
            || self.carries_tcp(Part::Link.at(one), Far::Host(other))
                && self.carries_tcp(Part::Link.at(other), Far::Host(one))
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

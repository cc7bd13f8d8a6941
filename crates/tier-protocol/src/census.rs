//! What records are to the people who use them, how many there are of each kind, and how much load
//! a process or a site carries. Operators read these numbers; no decision about a call depends on
//! them.

use vocab::SiteId;
use wire::{List, choice, message};

choice! {
    /// What a record is at the moment. The engine says it with each put, because a replica cannot
    /// look inside.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Phase {
        /// A call in which somebody has answered.
        Talking = 1,
        /// A call that nobody has answered yet.
        Ringing = 2,
        /// A user with at least one registered phone.
        Registered = 3,
        /// What has ended, and is kept to absorb repeated messages.
        Lingering = 4,
        /// The probe of a witness, from its beginning until its record is removed.
        Probe = 5,
        /// Anything else, such as a subscription, or a call whose BYE has no answer yet.
        Other = 6,
    }
}

message! {
    /// The records that live in a partition, by [`Phase`].
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct Census {
        /// See [`Phase::Talking`].
        pub talking: u64 = 1,
        /// See [`Phase::Ringing`].
        pub ringing: u64 = 2,
        /// See [`Phase::Registered`].
        pub registered: u64 = 3,
        /// See [`Phase::Lingering`].
        pub lingering: u64 = 4,
        /// See [`Phase::Probe`].
        pub probes: u64 = 5,
    }
}

impl Census {
    /// Counts a record that was of one phase as one of another. `None`: it was not counted, or is
    /// not to be.
    pub fn replace(&mut self, before: Option<Phase>, after: Option<Phase>) {
        if let Some(count) = self.count_of(before) {
            *count -= 1;
        }
        if let Some(count) = self.count_of(after) {
            *count += 1;
        }
    }

    fn count_of(&mut self, phase: Option<Phase>) -> Option<&mut u64> {
        match phase? {
            Phase::Talking => Some(&mut self.talking),
            Phase::Ringing => Some(&mut self.ringing),
            Phase::Registered => Some(&mut self.registered),
            Phase::Lingering => Some(&mut self.lingering),
            Phase::Probe => Some(&mut self.probes),
            Phase::Other => None,
        }
    }

    /// The records of both together.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            talking: self.talking.saturating_add(other.talking),
            ringing: self.ringing.saturating_add(other.ringing),
            registered: self.registered.saturating_add(other.registered),
            lingering: self.lingering.saturating_add(other.lingering),
            probes: self.probes.saturating_add(other.probes),
        }
    }
}

message! {
    /// How much of something is used, and how much of it there is.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct Share {
        /// What is used.
        pub used: u64 = 1,
        /// What there is, the used part included.
        pub room: u64 = 2,
    }
}

message! {
    /// What one process carries, or all processes of a site together. CPU is in thousandths of a
    /// core. Records are those of primaries.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Load {
        /// Equal for processes that share cores and memory; 0 for a site.
        pub machine: u64 = 1,
        /// The CPU of processes that run an engine.
        pub engines: Share = 2,
        /// The CPU of processes that run a primary.
        pub primaries: Share = 3,
        /// The CPU of all of them, and the cores of their machines.
        pub cpu: Share = 4,
        /// Their resident bytes, and what they could have on their machines.
        pub memory: Share = 5,
        /// Records in memory, and their bound.
        pub records: Share = 6,
        /// The bytes of those records, and their bound.
        pub record_bytes: Share = 7,
        /// Records that live here, in memory or in the database.
        pub active: u64 = 8,
        /// Records that are kept for other sites, by their home.
        pub dormant: Vec<(SiteId, u64)> = 9 as List,
        /// Calls that begin in an hour, at the present pace.
        pub calls_per_hour: u64 = 10,
        /// Of a site: the site that keeps its copies.
        pub backup_to: Option<SiteId> = 11,
        /// Of a site: its records by phase.
        pub census: Census = 12,
        /// The relays that an engine can use.
        pub relays: Vec<RelayLoad> = 20,
    }
}

message! {
    /// What one relay carries for all sites.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct RelayLoad {
        /// The site with which the relay would be lost.
        pub site: Option<SiteId> = 1,
        /// The relay's sessions, and for how many it has ports.
        pub calls: Share = 2,
        /// The packets a second that it forwards in user space, and how many its cores are good
        /// for. That room is 0 if it is unknown.
        pub packets: Share = 3,
    }
}

//! The numbers that operators ask for first: who talks, what a process uses, and whether one
//! site could carry the load of another.

use serde::{Deserialize, Serialize};

/// The records that live somewhere, by what they are. Subscriptions are in none of these numbers,
/// nor is a call for the moment in which its BYE or CANCEL waits for an answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Census {
    /// Calls in which somebody has answered.
    pub talking: u64,
    /// Calls that nobody has answered yet.
    pub ringing: u64,
    /// Users with at least one registered phone.
    pub registered: u64,
    /// Records of what has ended, which are kept for up to 32 s to absorb repeated messages.
    pub lingering: u64,
    /// Records of the probes of witnesses.
    pub probes: u64,
}

/// What the operating system says of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Process {
    /// CPU time of all its threads since its start, in user and kernel mode.
    pub cpu_seconds: f64,
    /// The memory that it holds.
    pub resident_bytes: u64,
    /// Its open files and sockets.
    pub open_files: u64,
    /// How many it may have.
    pub files_max: u64,
}

/// Whether the site `by` could carry the present load of the site `home` beside its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Takeover {
    /// The site that would be lost.
    pub home: u16,
    /// The site that keeps its copies.
    pub by: u16,
    /// Every need is met.
    pub fits: bool,
    /// What `by` would need then, and what it has.
    pub needs: Vec<Need>,
    /// The pace at which calls have begun at `home` in the last 30 s.
    pub calls_per_hour: u64,
    /// The CPU time that `home` has spent for each; absent below one call a second.
    pub call_cpu_us: Option<u64>,
}

/// One thing of which a site needs enough.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Need {
    /// `calls` (records in memory), `record_bytes`, `memory` (bytes), `cpu` (thousandths of a
    /// core), `relay_calls`, or `relay_packets` (each second).
    pub of: String,
    /// For the load of both sites.
    pub needed: u64,
    /// What may be used.
    pub room: u64,
}

impl Need {
    /// Whether there is enough. A site without an engine has no room even for nothing.
    #[must_use]
    pub fn is_met(&self) -> bool {
        self.room > 0 && self.needed <= self.room
    }
}

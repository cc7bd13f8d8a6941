//! The hosts of a deployment and their faults, as part of `/v1/overview`.

use serde::{Deserialize, Serialize};

use crate::{Finding, Level};

/// A deployment that `rehome init` has made.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DeploymentOverview {
    /// The name of the host that answers.
    pub seen_from: String,
    /// The address that moves between the edges, if there is one.
    pub address: Option<String>,
    /// When the last drill ended, in seconds since 1970; absent before the first.
    pub drilled_at_s: Option<u64>,
    /// In the order of the file.
    pub hosts: Vec<HostOverview>,
    /// The findings, each folded under its cause; the worst first.
    pub faults: Vec<Fault>,
}

/// One host of a deployment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostOverview {
    /// Its name in the file.
    pub name: String,
    /// Its site; 0 for a witness.
    pub site: u16,
    /// The IP address at which the other hosts reach it.
    pub address: String,
    /// Where phones reach it; absent if it has no edge.
    pub public: Option<String>,
    /// It has a relay and no edge.
    pub has_further_relay: bool,
    /// The host handles no SIP, and only relays the media of calls.
    pub only_media: bool,
    /// A machine has joined under this name.
    pub has_joined: bool,
    /// The worst level of its faults.
    pub level: Level,
    /// What is known of its lines, programs, disk, clock and certificate.
    pub parts: Vec<HostPart>,
    /// The inner address of its edge, if that edge has a public address of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge: Option<String>,
    /// The registered phones that only this host's edge reaches, each as its user and its agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sole_way_to: Vec<String>,
}

/// One part of a host. Its words are for people, and may change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostPart {
    /// Such as `public line` or `disk`.
    pub name: String,
    /// How much attention it needs.
    pub level: Level,
    /// Such as `ok` or `20 % lost`.
    pub state: String,
}

/// A finding that no other one explains, with those that it explains.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Fault {
    /// The worst level of the cause and its consequences.
    pub level: Level,
    /// What is wrong.
    pub cause: Finding,
    /// What it costs callers; absent where the cause's `detail` says all that is known.
    pub cost: Option<String>,
    /// What to do about it; absent likewise.
    pub next_step: Option<String>,
    /// The findings that follow from it.
    pub consequences: Vec<Finding>,
}

/// What a process of a deployment measures of its machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MachineStatus {
    /// The wall clock, in milliseconds since 1970.
    pub clock_ms: u64,
    /// The median time of the last three test writes to the disk.
    pub disk_write_ms: u64,
    /// How long the present test write has waited; 0 between two.
    pub disk_waits_ms: u64,
    /// Why the last test write failed.
    pub disk_error: Option<String>,
    /// At its start, the process read records from the disk because no site had them all.
    pub has_restored: bool,
}

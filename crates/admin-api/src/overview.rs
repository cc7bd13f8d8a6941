//! The first screen of the console and of `rehome watch`: `/v1/overview`.

use serde::{Deserialize, Serialize};

use crate::{BackupReply, EdgeEngine, PartitionsReply, RouteReply, SitesReply, StatusReply, Step};

/// Answer to `GET /v1/overview`: of a balancer all its sites, of a node its own.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Overview {
    /// The role of the process that answers.
    pub role: String,
    /// Its `admin.listen`.
    pub address: String,
    /// What the token of this request may do: `look`, `operate` or `administer`.
    pub token_role: Option<String>,
    /// The CA that commands name with `--ca`; absent where admin addresses begin with `http://`.
    pub ca_file: Option<String>,
    /// Its wall clock, in milliseconds since 1970.
    pub now_ms: u64,
    /// When `rehome save` last ran, in seconds since 1970; absent before that.
    pub backed_up_at_s: Option<u64>,
    /// The worst level of the findings.
    pub level: Level,
    /// The worst finding, or that all is well.
    pub headline: String,
    /// What is wrong or unusual, the worst first.
    pub findings: Vec<Finding>,
    /// What to do next, in order.
    pub steps: Vec<Step>,
    /// Work that is under way.
    pub work: Vec<Work>,
    /// Of a balancer: whether it acts on a death by itself.
    pub auto_failover: Option<bool>,
    /// Of a balancer: its policy, and how it judges the sites.
    pub route: Option<RouteReply>,
    /// Of a balancer: itself, and then its `peers`.
    pub balancers: Vec<ProcessOverview>,
    /// The witnesses and the taps of further hosts. Only the edge of a deployment lists them.
    pub witnesses: Vec<ProcessOverview>,
    /// Of an edge of a deployment: the hosts, and the findings by their causes.
    pub deployment: Option<crate::DeploymentOverview>,
    /// By rising number.
    pub sites: Vec<SiteOverview>,
}

/// How much attention something needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    /// None.
    #[default]
    Good,
    /// Calls go on, with less protection or room than usual.
    Warning,
    /// Calls are being lost, or would be with one more failure.
    Alarm,
}

/// One thing that is wrong or unusual.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// The name of its kind, such as `RelayDown`.
    pub condition: String,
    /// How bad it is.
    pub level: Level,
    /// The site that it is about; 0 for a balancer or a witness.
    pub site: u16,
    /// The host of a deployment that it is about, where that is known.
    pub host: Option<String>,
    /// What it is, in a few words.
    pub title: String,
    /// What it means, in sentences.
    pub detail: String,
}

/// Something that a site is working through.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Work {
    /// What it is; the same text for as long as it lasts.
    pub title: String,
    /// Records that are still to do.
    pub left: u64,
}

/// One site.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteOverview {
    /// Its number.
    pub site: u16,
    /// A balancer's judgement; of a node itself `serving` or `returning`.
    pub state: String,
    /// The worst level of the findings about it.
    pub level: Level,
    /// Sums over the primaries that answer; absent when none does.
    pub numbers: Option<SiteNumbers>,
    /// The protection of the partition that is worst off.
    pub protection: Option<crate::ProtectionStatus>,
    /// Its engines as the balancer sees them.
    pub engines: Vec<EdgeEngine>,
    /// One for each admin address, in the order of the configuration.
    pub processes: Vec<ProcessOverview>,
    /// The gatekeeper's answer to `GET /v1/sites`.
    pub sites: Option<SitesReply>,
    /// Its answer to `GET /v1/backup`.
    pub backup: Option<BackupReply>,
    /// Its answer to `GET /v1/partitions`.
    pub partitions: Option<PartitionsReply>,
}

/// The numbers of a site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SiteNumbers {
    /// Records whose home is here: calls, also those that have just ended, and registrations.
    pub active: u64,
    /// Answered calls; absent, like the next two, if a primary is too old to count them.
    pub talking: Option<u64>,
    /// Calls that are not answered yet.
    pub ringing: Option<u64>,
    /// Registered users.
    pub registered: Option<u64>,
    /// Copies that are kept for other sites.
    pub dormant: u64,
    /// Calls that would be lost with this site.
    pub at_risk: u64,
    /// How long the oldest of them has waited to cross.
    pub at_risk_oldest_ms: u64,
    /// Calls in set-up that would be lost with this site, beside those of `at_risk`.
    pub in_set_up: u64,
    /// Batches of other sites that wait in the queue.
    pub queue_batches: u64,
    /// States that have crossed since the processes started.
    pub crossed: u64,
    /// The time that all of these took together.
    pub crossed_ms: u64,
}

/// One process of a site.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProcessOverview {
    /// Its admin address.
    pub address: String,
    /// What stands before `/v1/...` to reach it through the process that answers.
    pub prefix: String,
    /// It takes the orders for its site.
    pub keeps_gate: bool,
    /// Its status without `counters`; absent if it did not answer.
    pub status: Option<StatusReply>,
    /// In a deployment: how far its clock is ahead of that of the process that answers.
    pub clock_ahead_ms: Option<i64>,
    /// Why it did not answer.
    pub error: Option<String>,
}

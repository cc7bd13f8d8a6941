//! The numbers that a balancer reports: counts since its start, and the health of its engines.

use std::net::SocketAddr;

use vocab::{EngineId, SiteId};

use crate::Region;

/// A picture of a balancer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stats {
    /// Version of the policy in force.
    pub policy_version: u64,
    /// Whether requests without a token are still offered to the site of the policy before.
    pub remembers_policy: bool,
    /// A site's death is acted upon.
    pub fails_over: bool,
    /// Datagrams from outside.
    pub outside_in: u64,
    /// Of these, copies of one that came before: they go to another engine than that.
    pub repeated: u64,
    /// Datagrams to outside.
    pub outside_out: u64,
    /// Requests without a token that were offered to the site of the policy before.
    pub offered: u64,
    /// Messages that engines gave back: offered ones, and those of calls that have moved.
    pub bounced: u64,
    /// 503 answers: no engine of any site was healthy.
    pub refused: u64,
    /// Probes of witnesses that were passed on.
    pub probes: u64,
    /// Datagrams that had found no engine, and were sent when the route changed.
    pub rerouted: u64,
    /// BYEs that a site missed, and whose time of arrival there was no room to remember.
    pub byes_undated: u64,
    /// Datagrams that were sent again early, because their path loses packets.
    pub resent: u64,
    /// Datagrams on such a path for whose copies there was no room.
    pub not_resent: u64,
    /// Messages that went to another site than the policy names, as that one cannot be reached.
    pub detoured: u64,
    /// INVITEs and CANCELs that stayed with a silent site, as it has got their call.
    pub pinned: u64,
    /// Sites that `auto_failover` has given up.
    pub takeovers: u64,
    /// What was dropped, by cause.
    pub drops: Drops,
    /// By rising site.
    pub sites: Vec<SiteStats>,
}

/// Datagrams dropped, by cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Drops {
    /// CRLF keep-alives and empty datagrams, which are dropped.
    pub keep_alives: u64,
    /// Responses that answer no branch of ours.
    pub strange_responses: u64,
    /// Datagrams dropped because their site had no healthy engine.
    pub no_engine: u64,
    /// Datagrams dropped because they are not SIP, beyond those passed on to be answered.
    pub not_sip: u64,
    /// Datagrams dropped because they are too long to be framed for an engine.
    pub too_long: u64,
    /// Probes of sites none of whose engines is healthy.
    pub probes: u64,
    /// Reports of witnesses that are not newer than one that came before, or of too many witnesses.
    pub old_reports: u64,
    /// Messages dropped because their site was given up, and has not merged yet.
    pub fenced: u64,
    /// Messages dropped because they waited in a socket while this process was frozen.
    pub stale: u64,
    /// Datagrams on the inner socket that are not valid frames of a configured engine.
    pub bad_frames: u64,
}

/// Whether an engine gets traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// It answers pings in time and takes traffic.
    Up,
    /// It answers, and takes no traffic.
    NotServing,
    /// It is silent, unreachable, or has not answered yet.
    Down,
}

/// One site, as a balancer sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteStats {
    /// The site.
    pub site: SiteId,
    /// In the configured order.
    pub engines: Vec<EngineStats>,
}

/// One engine, as a balancer sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EngineStats {
    /// Its edge port.
    pub addr: SocketAddr,
    /// What it calls itself, once it has answered.
    pub engine: Option<EngineId>,
    /// Whether it answers pings in time and takes traffic.
    pub health: Health,
    /// Datagrams sent to it.
    pub to_engine: u64,
    /// Datagrams that came from it, pongs not counted.
    pub from_engine: u64,
}

/// One region, as a balancer sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegionStats {
    /// The region.
    pub region: Region,
    /// The site that gets its requests now; `None` if they are spread by the shares.
    pub site: Option<SiteId>,
    /// Why that is not its home.
    pub detour: Option<Detour>,
    /// Requests that went to its home, without their repetitions.
    pub at_home: u64,
    /// Those that went to another site.
    pub elsewhere: u64,
}

/// Why a region is not served by its home.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detour {
    /// The policy has another site serve the calls of its home.
    Routed,
    /// The policy gives its home no new calls.
    NoShare,
    /// No engine of its home is healthy.
    Down,
}

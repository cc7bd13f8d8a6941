//! The configuration of a host, and the shipped defaults of its cores.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bytes::Bytes;
use engine::Engine;
use site_gate::GateConfig;
use tier_protocol::PartitionView;
use vocab::{EngineId, PartitionId, ReplicaId, SiteId, TokenSecret, ViewNumber};

/// The one partition of a site whose state process is alone.
pub const PARTITION: PartitionId = PartitionId(0);

/// What a host is told at its start. It has an engine, a tier, or both.
#[derive(Debug)]
pub struct Config<E = Engine> {
    /// What all processes of the site are told alike.
    pub site: SiteConfig,
    /// The start count on the process's disk, from 1; 0 for an engine of its own process.
    pub start: u64,
    /// The engine, if this process has one.
    pub engine: Option<EngineConfig<E>>,
    /// Replica and gate, if this process has them. Beside an engine, the replica is alone.
    pub tier: Option<TierConfig>,
}

/// A site among others.
#[derive(Clone, Debug)]
pub struct SiteConfig {
    /// The site.
    pub here: SiteId,
    /// Each other site, with the addresses at which its state processes listen to sites.
    pub peers: BTreeMap<SiteId, Vec<SocketAddr>>,
    /// The site that keeps copies of this site's calls, until an operator names another.
    pub backup_to: Option<SiteId>,
}

/// The engine of a process.
#[derive(Debug)]
pub struct EngineConfig<E = Engine> {
    /// The engine itself. Beside a tier it knows [`SiteConfig::lone_view`] from its start; else it
    /// knows no view.
    pub core: E,
    /// The id that it was made with.
    pub id: EngineId,
    /// What state processes call it in their logs.
    pub name: String,
    /// The state processes that it dials first, unless the tier is in this process.
    pub connect: Vec<SocketAddr>,
    /// `None` where the driver has the SIP sockets itself.
    pub edge: Option<EdgeConfig>,
}

/// The balancers in front of an engine.
#[derive(Clone, Debug)]
pub struct EdgeConfig {
    /// Authenticates the frames.
    pub secret: TokenSecret,
    /// Their inner addresses. Pings from elsewhere are not answered.
    pub edges: Vec<SocketAddr>,
    /// The one in this data centre, through which a peer without a flow is reached.
    pub near: Option<SocketAddr>,
    /// Each of them has a public address of its own, so peers have to be told when it is lost.
    pub have_own_addresses: bool,
    /// `host:port` as the engine writes it into its own Contact.
    pub ours: Bytes,
}

/// The replica and the gate of a process.
#[derive(Clone, Debug)]
pub struct TierConfig {
    /// The replica.
    pub replica: replica::Config,
    /// The gate.
    pub gate: GateConfig,
}

impl SiteConfig {
    /// The fixed view of a partition that one process serves; the site's start count numbers it.
    #[must_use]
    pub fn lone_view(&self, start: u64) -> PartitionView {
        PartitionView::alone(PARTITION, ViewNumber(start), self.lone_replica(start))
    }

    fn lone_replica(&self, start: u64) -> ReplicaId {
        ReplicaId(start << 16 | u64::from(self.here.0))
    }

    /// The tier of a site that has one state process, as shipped.
    #[must_use]
    pub fn lone_tier(&self, start: u64) -> TierConfig {
        self.tier(start, self.lone_replica(start), self.lone_view(start), None)
    }

    /// One state process among several, as shipped. No replica of the site has had the id
    /// `replica`, and `shared.address` is a socket address.
    #[must_use]
    pub fn shared_tier(
        &self,
        replica: ReplicaId,
        partition: PartitionId,
        shared: replica::Shared,
    ) -> TierConfig {
        // The site's map tells the start and the view later.
        self.tier(1, replica, replica::outside(partition), Some(shared))
    }

    fn tier(
        &self,
        start: u64,
        replica: ReplicaId,
        view: PartitionView,
        shared: Option<replica::Shared>,
    ) -> TierConfig {
        let peers = self.peers.keys().copied().collect();
        let mut gate = GateConfig::new(self.here, start, vec![PARTITION], peers);
        gate.is_shared = shared.is_some();
        let replica = replica::Config {
            here: self.here,
            partition: view.partition,
            replica,
            view,
            shared,
            backup_to: self.backup_to,
            limits: replica::Limits::default(),
            pace: replica::Pace::default(),
            spill: None,
            saves: replica::Saves::Nothing,
        };
        TierConfig { replica, gate }
    }
}

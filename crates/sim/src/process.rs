//! The processes of the sites, and the places in which they run.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use engine::Engine;
use host::{EdgeConfig, EngineConfig, EngineCore, Host, LinkId, SiteConfig, Tier};
use replica::{Replica, Shared};
use tier_protocol::{Command, PartitionView};
use vocab::{EngineId, Instant, PartitionId, ReplicaId, SiteId, ViewNumber};

use crate::clock::Clock;
use crate::links::Dialling;
use crate::planted::Planted;
use crate::queue::Client;
use crate::scenario::{Sizes, SpillSizes};
use crate::site::{EDGE, EDGE_INNER, addr, secret, setting};
use crate::world::World;

/// The one site, or the first of two.
pub(crate) const HERE: SiteId = SiteId(1);

/// An engine's process, or a replica's.
pub(crate) struct Process {
    /// A number that no other process has had. It is the id of its engine.
    pub(crate) process: u64,
    /// The same at first, and another one for each replica that is born again in it.
    pub(crate) life: u64,
    pub(crate) host: Host<Watched>,
    /// While it keeps the gate: its way to the queue.
    pub(crate) queue: Option<Client>,
    pub(crate) clock: Clock,
    pub(crate) run: Running,
    pub(crate) dialling: BTreeMap<LinkId, Dialling>,
    /// The connection of each link that has one, and this process's end of it.
    pub(crate) connections: BTreeMap<LinkId, (u64, usize)>,
}

/// An engine whose commands are seen, also those for which its host has no link.
pub(crate) struct Watched {
    engine: Engine,
    pub(crate) commands: Vec<Command>,
}

impl EngineCore for Watched {
    fn handle_input(&mut self, now: Instant, input: engine::Input) {
        self.engine.handle_input(now, input);
    }

    fn poll_output(&mut self) -> engine::Output {
        let output = self.engine.poll_output();
        if let engine::Output::Command { command, .. } = &output {
            self.commands.push(command.clone());
        }
        output
    }
}

/// Whether a process runs, as SIGSTOP and SIGCONT have it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Running {
    pub(crate) paused_until: Instant,
}

/// Where a replica's process runs, again and again.
pub(crate) struct StatePlace {
    pub(crate) site: SiteId,
    pub(crate) partition: PartitionId,
    pub(crate) name: String,
    pub(crate) address: SocketAddr,
    pub(crate) process: Option<Process>,
    /// The replica that lived here last.
    pub(crate) last: Option<ReplicaId>,
    /// On its disk: how often a process started here.
    pub(crate) starts: u64,
}

impl Running {
    pub(crate) fn is_paused(&self, now: Instant) -> bool {
        self.paused_until > now
    }
}

impl StatePlace {
    pub(crate) fn new(index: usize, (site, partition): (SiteId, u16)) -> Self {
        let (name, address) = (
            format!("t{partition}-{index}"),
            addr(10, 5, 0, u8::try_from(index).unwrap_or(u8::MAX), 7100),
        );
        let partition = PartitionId(partition);
        Self { site, partition, name, address, process: None, last: None, starts: 0 }
    }
}

impl Process {
    fn new(now: Instant, number: u64, clock: Clock, config: host::Config<Watched>) -> Self {
        Self {
            process: number,
            life: number,
            host: Host::new(clock.shows(now), config),
            queue: None,
            clock,
            run: Running::default(),
            dialling: BTreeMap::new(),
            connections: BTreeMap::new(),
        }
    }

    pub(crate) fn id(&self) -> EngineId {
        EngineId(self.process)
    }

    pub(crate) fn engine(&self) -> &Engine {
        &self.host.engine().expect("it is an engine's process").engine
    }

    pub(crate) fn tier(&self) -> &Tier {
        self.host.tier().expect("it is a state process")
    }

    pub(crate) fn replica(&self) -> &Replica {
        &self.tier().replica
    }

    /// Switches a bug on in whichever core has it.
    pub(crate) fn plant(&mut self, planted: Option<Planted>) {
        let Some(planted) = planted else { return };
        planted.in_host().into_iter().for_each(|bug| self.host.plant(bug));
        if let Some((watched, bug)) = self.host.engine_mut().zip(planted.in_engine()) {
            watched.engine.plant(bug);
        }
        if let Some(tier) = self.host.tier_mut() {
            planted.in_replica().into_iter().for_each(|bug| tier.replica.plant(bug));
            planted.in_gate().into_iter().for_each(|bug| tier.gate.plant(bug));
        }
    }
}

impl World {
    /// The addresses of the state processes of a site.
    fn addresses(&self, site: SiteId) -> Vec<SocketAddr> {
        self.places.iter().filter(|place| place.site == site).map(|place| place.address).collect()
    }

    fn site_config(&self, here: SiteId) -> SiteConfig {
        let backup_to = self.sizes.other(here);
        let peers = backup_to.map(|other| (other, self.addresses(other))).into_iter().collect();
        SiteConfig { here, peers, backup_to }
    }

    pub(crate) fn new_state(&self, place: usize, replica: ReplicaId, clock: Clock) -> Process {
        let (place, sizes) = (&self.places[place], &self.sizes);
        let site = self.site_config(place.site);
        let shared = Shared {
            name: place.name.clone(),
            address: place.address.to_string(),
            partitions: sizes.partitions,
            replicas: sizes.replicas,
            join_after: Duration::from_millis(500),
            placement: replica::Placement::Unknown,
            sender: replica::Sender::Primary,
        };
        let mut tier = site.shared_tier(replica, place.partition, shared);
        if sizes.has_fixed_views() {
            tier = site.lone_tier(place.starts);
            tier.replica.replica = replica;
            tier.replica.view =
                PartitionView::alone(place.partition, ViewNumber(place.starts), replica);
        }
        let limits = replica::Limits {
            copy_page_max: sizes.copy_page_max,
            muted_max: sizes.muted_max,
            ..replica::Limits::default()
        };
        let limits = match sizes.has_fixed_views() {
            true => limits,
            // Engines die here by chance and never of a call: two that are killed each in a turn of
            // the same call would condemn it, and where replicas are lost, too, no invariant could
            // tell that from a loss.
            false => replica::Limits { suspects_max: 0, ..limits },
        };
        let pace = replica::Pace {
            copy_per_s: sizes.copy_per_s,
            compare_every: Duration::from_secs(5),
            sweep_every: sizes.sweep_every,
            awaits_backup: sizes.is_acknowledged,
            ..replica::Pace::default()
        };
        let spill = sizes.spill.map(SpillSizes::config);
        tier.replica = replica::Config { spill, limits, pace, ..tier.replica };
        tier.gate.return_wait = Duration::from_secs(10);
        tier.gate.inbox_batches_max = sizes.inbox_batches_max;
        let config = host::Config { site, start: place.starts, engine: None, tier: Some(tier) };
        Process::new(self.now, self.lives, clock, config)
    }

    pub(crate) fn new_engine(&self, here: SiteId, clock: Clock) -> Process {
        let (id, sizes) = (EngineId(self.lives), &self.sizes);
        let mut setting = setting(here, sizes.session);
        let wall = vocab::WallTime(self.now.since(Instant(0)).as_millis() as u64);
        setting.wall = (clock.shows(self.now), wall);
        setting.protection.is_acknowledged = sizes.is_acknowledged;
        if sizes.is_early && id.0.is_multiple_of(2) {
            setting.early.insert(0);
        }
        let config = engine::Config {
            here,
            engine: id,
            start: 1,
            backup: sizes.other(here),
            views: Vec::new(),
            setting,
            next_hops: Vec::new(),
            admission: None,
            redirects: BTreeMap::new(),
            limits: engine::Limits::default(),
        };
        let core = Watched { engine: Engine::new(config), commands: Vec::new() };
        let ours = EDGE.to_string().into();
        let edge = Some(EdgeConfig {
            secret: secret(),
            edges: vec![EDGE_INNER],
            near: None,
            have_own_addresses: false,
            ours,
        });
        let (name, connect) = (String::new(), self.addresses(here));
        let engine = Some(EngineConfig { core, id, name, connect, edge });
        let config = host::Config { site: self.site_config(here), start: 0, engine, tier: None };
        Process::new(self.now, self.lives, clock, config)
    }
}

impl Sizes {
    /// Whether each site has one replica: its view is fixed, and it has no coordination store.
    pub(crate) fn has_fixed_views(&self) -> bool {
        self.replicas == 1
    }

    /// The other site, if there are two.
    pub(crate) fn other(&self, site: SiteId) -> Option<SiteId> {
        (self.sites > 1).then_some(SiteId(3 - site.0))
    }

    /// All sites.
    pub(crate) fn all_sites(&self) -> impl Iterator<Item = SiteId> + use<> {
        (1..=self.sites).map(SiteId)
    }

    /// Places of engines, at all sites.
    pub(crate) fn all_engines(&self) -> usize {
        self.engines * usize::from(self.sites)
    }

    /// The site of an engine's place.
    pub(crate) fn site_of_engine(&self, place: usize) -> SiteId {
        SiteId(1 + u16::try_from(place / self.engines).unwrap_or(0))
    }

    /// The places of a site's engines.
    pub(crate) fn engines_of(&self, site: SiteId) -> std::ops::Range<usize> {
        let first = (usize::from(site.0) - 1) * self.engines;
        first..first + self.engines
    }

    /// The address of an engine's edge port.
    pub(crate) fn edge_addr(&self, place: usize) -> SocketAddr {
        crate::site::engine_addr(self.site_of_engine(place), place % self.engines)
    }
}

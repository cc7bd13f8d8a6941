//! Runs a balancer: its outer and inner sockets, its connections, the admin requests about its
//! policy, and the orders that it sends to sites when a site has died.

pub(crate) mod policy_sync;
pub(crate) mod runbook;
pub(crate) mod site_client;

use std::collections::BTreeMap;
use std::time::Duration;

use admin_api::{RouteOrder, RouteReply, SiteHealth, SitesReply};
use balancer::health::Standing;
use balancer::{Balancer, EdgeFrame, FrameClass, Input, Output, Policy, RouteRefusal};
use engine::Refusals;
use node_base::clock::Clock;
use node_stores::route_file::{Route, RouteFile, RouteWriter};
use tokio::sync::mpsc;
use vocab::{Instant, SiteId};

use crate::admin::{Answer, Ask, Body, Refusal};
use crate::event::Event;
use crate::net::flood_filter::FloodFilter;
use crate::net::streams::Sockets;
use crate::net::tunnel::Tunnels;
use crate::net::udp::Udp;
use crate::refusals::RefusalLog;
use crate::roles::fitness::FitnessShell;
use runbook::Runbook;
use site_client::Orders;

/// The answer to an operator's route waits so long for the disk. The route is in force at once.
const WRITTEN_WITHIN: Duration = Duration::from_secs(2);

pub(crate) struct BalancerShell {
    pub(crate) core: Balancer,
    pub(crate) clock: Clock,
    outer: Udp,
    /// The second public socket of an edge that has both address families.
    pub(crate) outer_v6: Option<Udp>,
    filter: FloodFilter,
    inner: Udp,
    tunnels: Tunnels,
    sockets: Sockets,
    orders: Orders,
    runbook: Runbook,
    route_file: Option<RouteWriter>,
    /// The policies of other balancers, which each turn looks at.
    peers: Option<mpsc::Receiver<Policy>>,
    pub(crate) fitness: Option<FitnessShell>,
    wake_at: Instant,
    /// What was logged last: of each site, and of the policy.
    told: BTreeMap<SiteId, Standing>,
    told_policy: Policy,
    refusals: Refusals,
    refusal_log: RefusalLog,
}

impl BalancerShell {
    pub(crate) fn new(
        core: Balancer,
        clock: Clock,
        (outer, inner, sockets): (Udp, Udp, Sockets),
        tunnels: Tunnels,
        (orders, runbook): (Orders, Runbook),
    ) -> Self {
        let told_policy = core.policy().clone();
        let (wake_at, told) = (Instant(0), BTreeMap::new());
        let (refusals, refusal_log) = (Refusals::default(), RefusalLog::default());
        Self {
            core,
            clock,
            outer,
            outer_v6: None,
            filter: FloodFilter::default(),
            inner,
            tunnels,
            sockets,
            orders,
            runbook,
            route_file: None,
            peers: None,
            fitness: None,
            wake_at,
            told,
            told_policy,
            refusals,
            refusal_log,
        }
    }

    /// Puts the policy of this file in force, and writes each later one there.
    pub(crate) fn keep_policy_in(&mut self, file: RouteFile) -> std::io::Result<()> {
        if let Some(policy) = file.read() {
            self.core.handle_input(self.clock.now(), Input::SetPolicy(policy));
            self.told_policy = self.core.policy().clone();
        }
        self.route_file = Some(RouteWriter::start(file)?);
        Ok(())
    }

    pub(crate) fn follow(&mut self, peers: mpsc::Receiver<Policy>) {
        self.peers = Some(peers);
    }

    /// Writes a new policy down, and says in the log what has changed.
    fn keep_policy(&mut self, policy: Policy) {
        if policy == self.told_policy {
            return;
        }
        if let Some(file) = &self.route_file {
            file.keep(policy.clone());
        }
        let before = std::mem::replace(&mut self.told_policy, policy);
        let (version, now, then) =
            (self.told_policy.version, &self.told_policy.failover, &before.failover);
        if now.takeovers.keys().any(|home| !then.takeovers.contains_key(home)) {
            tracing::warn!(version, "the routing policy was changed, as a site is dead or stops");
        } else if version != before.version {
            tracing::info!(version, "the routing policy changed");
        }
        for (site, fence) in now.fences.iter().filter(|(it, _)| !then.fences.contains_key(it)) {
            let (site, merges_with) = (site.0, fence.by.0);
            tracing::warn!(site, merges_with, "the site is fenced: its call traffic is dropped");
        }
        for site in then.fences.keys().filter(|site| !now.fences.contains_key(site)) {
            tracing::info!(site = site.0, "the site is fenced no more");
        }
    }

    pub(crate) async fn datagrams(&self) {
        let outer_v6 = async {
            match &self.outer_v6 {
                Some(socket) => socket.ready().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = self.tunnels.ready() => {}
            () = self.outer.ready() => {}
            () = outer_v6 => {}
            () = self.inner.ready() => {}
            () = self.sockets.ready() => {}
        }
    }

    pub(crate) fn wake_at(&self) -> Instant {
        let fitness = self.fitness.as_ref().map_or(Instant::NEVER, FitnessShell::wake_at);
        self.wake_at.min(fitness).min(self.tunnels.wake_at())
    }

    /// Takes datagrams that wait; says how many.
    pub(crate) fn receive(&mut self, now: Instant) -> usize {
        let core = &mut self.core;
        self.inner.refusals(|addr| core.handle_input(now, Input::EngineUnreachable { addr }));
        let mut has_pong = false;
        let inner = self.tunnels.receive(now, &mut self.inner, |from, bytes| {
            has_pong |= EdgeFrame::class(&bytes) == FrameClass::Pong;
            core.handle_input(now, Input::Engine { from, bytes });
        });
        // Without any pong no engine serves, and the filter must still go.
        if has_pong || self.wake_at <= now {
            self.filter.set(core.shedding(), self.outer_v6.iter().chain([&self.outer]));
        }
        let mut outer = 0;
        for socket in self.outer_v6.iter_mut().chain([&mut self.outer]) {
            outer += socket.receive(|source, bytes| {
                core.handle_input(now, Input::Outside { source, bytes });
            });
        }
        inner + outer + self.sockets.receive(now, core)
    }

    /// This process is about to end.
    pub(crate) fn drain(&mut self) {
        self.sockets.leave(self.clock.now(), &mut self.core);
    }

    pub(crate) fn turn(&mut self, now: Instant) {
        let is_woken = self.wake_at <= now;
        if is_woken {
            while let Some(policy) = self.peers.as_mut().and_then(|peers| peers.try_recv().ok()) {
                self.core.handle_input(now, Input::Peer(policy));
            }
            self.core.handle_input(now, Input::Wake);
        }
        if let Some(fitness) = &mut self.fitness {
            fitness.turn(now, Some(&mut self.core));
        }
        loop {
            match self.core.poll_output() {
                Output::ToEngine { addr, bytes } => {
                    self.tunnels.send(now, &mut self.inner, addr, bytes)
                }
                Output::ToOutside { to, bytes } => self.send_outside(to, bytes),
                Output::Refuse { to, bytes } => {
                    self.refusals.note(&bytes);
                    self.refusal_log.note(now, to, &bytes);
                    self.send_outside(to, bytes);
                }
                Output::Keep(policy) => self.keep_policy(policy),
                Output::Socket(id, order) => self.sockets.obey(id, order),
                Output::Activate { home, at } => {
                    tracing::warn!(home = home.0, at = at.0, "its calls are ordered to wake");
                    self.orders.activate(home, at);
                }
                Output::WakeAt(at, _) => {
                    self.wake_at = at;
                    break;
                }
            }
        }
        self.tunnels.flush(now, &mut self.inner);
        self.outer.flush();
        self.outer_v6.iter_mut().for_each(Udp::flush);
        self.sockets.flush(now, &mut self.core);
        if is_woken {
            self.log(now);
        }
    }

    fn send_outside(&mut self, to: std::net::SocketAddr, bytes: bytes::Bytes) {
        match &mut self.outer_v6 {
            Some(socket) if to.is_ipv6() => socket.send(to, bytes),
            Some(_) | None => self.outer.send(to, bytes),
        }
    }

    /// Says in the log how sites are judged when that has changed.
    fn log(&mut self, now: Instant) {
        let picture = self.core.health(now);
        self.runbook.follow(now, &picture, &self.orders);
        for one in picture {
            let (site, standing) = (one.site.0, one.standing);
            if self.told.insert(one.site, standing) == Some(standing) {
                continue;
            }
            // A field that is `None` is left out of the line.
            let advice = one.advice.as_ref().map(|advice| advice.what.as_str());
            let commands = self.runbook.steps(&one).into_iter().map(|step| step.command);
            let commands = commands.reduce(|first, next| format!("{first} && {next}"));
            let run = commands.as_deref();
            match standing {
                Standing::Dead => tracing::error!(site, advice, run, "the site is dead"),
                Standing::Suspected => tracing::info!(site, advice, "the site is suspected"),
                Standing::Recovering => tracing::info!(site, advice, "the site answers again"),
                Standing::Healthy => tracing::info!(site, advice, run, "the site is healthy"),
            }
        }
    }

    pub(crate) fn take(&mut self, now: Instant, event: Event) {
        match event {
            Event::Admin(Ask::Sites, answer) => {
                let said = self.answer(now, Ask::Sites);
                self.orders.add_overview(said, answer);
            }
            Event::Admin(ask @ Ask::SetRoute(_), answer) => {
                let said = self.answer(now, ask);
                let flushed = self.route_file.as_ref().map(RouteWriter::flushed);
                tokio::spawn(async move {
                    if let Some(flushed) = flushed
                        && tokio::time::timeout(WRITTEN_WITHIN, flushed).await.is_err()
                    {
                        tracing::error!("the disk hangs: a restart may forget the routing policy");
                    }
                    drop(answer.send(said));
                });
            }
            Event::Admin(ask, answer) => {
                let said = self.answer(now, ask);
                // A client that went away needs no answer.
                drop(answer.send(said));
            }
            Event::Changed(config, done) => {
                let regions = node_config::sections::regions::resolved(&config);
                self.core.handle_input(now, Input::SetRegions(regions));
                let secret = node_config::cores::secret(&config);
                if let Some(fitness) = &mut self.fitness {
                    fitness.change(&config);
                }
                if let Some(section) = &config.balancer {
                    let setting = node_config::cores::balancer(&config, section);
                    let engines: Vec<_> = setting.sites.values().flatten().copied().collect();
                    self.tunnels.set_peers(&engines);
                    self.core.readdress(setting);
                }
                self.tunnels.set_secret(secret.clone());
                self.core.handle_input(now, Input::SetSecret(Box::new(secret)));
                let _is_awaited = done.send(());
            }
            Event::Ordered { home, answer } => {
                match &answer {
                    Ok(calls) => tracing::info!(home = home.0, calls, "the order was taken"),
                    Err(why) => tracing::warn!(home = home.0, why, "the order was not taken"),
                }
                self.core.handle_input(now, Input::Activation { home, answer });
            }
            Event::Tier(..)
            | Event::Site(..)
            | Event::Coordination(_)
            | Event::Database(_)
            | Event::Disk(_)
            | Event::Queue(_)
            | Event::Replied { .. }
            | Event::CdrCopiesWritten { .. }
            | Event::Nudge(_)
            | Event::Users(_)
            | Event::Offices(..)
            | Event::Resolved { .. } => {
                debug_assert!(false, "a balancer has no links, no store, no queue and no names");
            }
        }
    }

    fn answer(&mut self, now: Instant, ask: Ask) -> Answer {
        match ask {
            Ask::Health => Body::healthy(),
            Ask::Fit => match self.fitness.as_ref().and_then(FitnessShell::why_unready) {
                Some(error) => Err(Refusal { status: 503, error }),
                None => Body::healthy(),
            },
            Ask::Bgp(order) => match &mut self.fitness {
                Some(fitness) => Body::json(&fitness.note_bgp(now, &order)),
                None => Err(Refusal::wrong_role("this edge belongs to no deployment")),
            },
            Ask::Status => Body::json(&self.status(now)),
            Ask::Metrics => Ok(Body::metrics(&self.status(now), None)),
            Ask::Sites => {
                Body::json(&SitesReply { health: self.health(now), ..Default::default() })
            }
            Ask::Route => Body::json(&self.route(now)),
            Ask::SetRoute(order) => self.set_route(now, order),
            Ask::End(_) => Err(Refusal::wrong_role("an edge ends nothing; ask an engine")),
            Ask::Applications | Ask::Tell(_) | Ask::History(_) => {
                Err(Refusal::wrong_role("an edge runs no applications; ask an engine"))
            }
            Ask::Partitions
            | Ask::MoveSlots(_)
            | Ask::CancelMove(_)
            | Ask::Refound
            | Ask::Calls { .. }
            | Ask::Call(_)
            | Ask::Registrations { .. }
            | Ask::Phones(_)
            | Ask::Resources(_)
            | Ask::Resource(_)
            | Ask::Quarantine
            | Ask::Quarantined(_)
            | Ask::DropQuarantined(_)
            | Ask::Statistics
            | Ask::Backup
            | Ask::Activate(_)
            | Ask::StopActivating(_)
            | Ask::Delete(_)
            | Ask::Replication(..)
            | Ask::Retarget(_)
            | Ask::Sweep(_)
            | Ask::Evacuate(_)
            | Ask::RoundTrip(_)
            | Ask::Return(_) => Err(Refusal::wrong_role("an edge keeps no calls")),
            #[cfg(feature = "faults")]
            Ask::Forget => Err(Refusal::wrong_role("an edge keeps no calls")),
        }
    }

    fn health(&self, now: Instant) -> BTreeMap<u16, SiteHealth> {
        let picture = self.core.health(now);
        let mut health = crate::roles::status::health::by_site(&picture);
        self.runbook.fill(&picture, &mut health);
        health
    }

    fn status(&self, now: Instant) -> admin_api::StatusReply {
        let (stats, picture) = (self.core.stats(), self.core.health(now));
        let mut status = crate::roles::status::of_balancer(&stats, &picture, self.clock.uptime());
        if let Some(balancer) = &mut status.balancer {
            self.runbook.fill(&picture, &mut balancer.health);
            balancer.regions = crate::roles::status::regions::of(&self.core);
        }
        let dropped = self.outer.dropped()
            + self.inner.dropped()
            + self.outer_v6.as_ref().map_or(0, Udp::dropped);
        status.counters.extend(node_media::tap::counters::all());
        self.tunnels.report(&mut status);
        if let Some(fitness) = &self.fitness {
            fitness.report(&mut status);
        }
        crate::admin::report(&mut status);
        status.counters.insert("udp_send_dropped".into(), dropped);
        status.counters.insert("udp_floods".into(), self.filter.floods);
        self.sockets.report(self.core.edge(), &mut status);
        status.refusals = crate::roles::status::by_method(&self.refusals);
        let left_out = self.refusal_log.all_left_out();
        status.counters.insert("refusal_lines_left_out".into(), left_out);
        status
    }

    fn route(&self, now: Instant) -> RouteReply {
        let Route { version, serves, weights, failover } = self.core.policy().into();
        let regions = crate::roles::status::regions::of(&self.core);
        RouteReply { version, serves, weights, regions, failover, health: self.health(now) }
    }

    fn set_route(&mut self, now: Instant, order: RouteOrder) -> Answer {
        let order = balancer::RouteOrder {
            version: order.version,
            serves: node_stores::route_file::sites(order.serves),
            weights: order.weights.map(node_stores::route_file::shares),
        };
        self.core.set_route(now, order).map_err(|refusal| match refusal {
            RouteRefusal::UnknownSite(site) => {
                Refusal::bad(format!("site {} is not one of this edge's", site.0))
            }
            RouteRefusal::OldVersion { version, in_force } => {
                Refusal::conflict(format!("version {version} is not above {in_force}"))
            }
        })?;
        // The turn hands the policy to the writer, for which the answer waits.
        self.turn(now);
        Body::json(&self.route(now))
    }
}

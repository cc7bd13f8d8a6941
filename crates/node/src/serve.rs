//! Starts a process in its role, and runs the owner of its cores until SIGTERM.

mod descriptors;
mod gathering;
mod life;
mod signals;

use std::future::Future;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use host::{EngineConfig, Host, TierConfig};
use node_base::clock::Clock;
use node_base::files::lock::FileLock;
use node_clients::reports::Reports;
use node_config::{Config, Role};
use node_stores::coordination::{Coordination, EtcdSetting};
use node_stores::database::Database;
use node_stores::events::EventStore;
use node_stores::lasting::{self, LastingFile};
use node_stores::offices::Offices;
use node_stores::registration_file::RegistrationFile;
use node_stores::route_file::RouteFile;
use tier_protocol::frame::{SiteFrame, TierFrame};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use vocab::{EngineId, Instant};

use crate::admin;
use crate::event::{self, Event};
use crate::net::link::{LINK_BYTES_MAX, LinkId, Links};
use crate::net::local_edge::LocalEdge;
use crate::net::resolver::Names;
use crate::net::sip_transport::SipTransport;
use crate::net::streams::Sockets;
use crate::net::tunnel::{End, Tunnels};
use crate::net::udp::Udp;
use crate::offices::Keeper;
use crate::roles::balancer::BalancerShell;
use crate::roles::balancer::runbook::Runbook;
use crate::roles::balancer::site_client::Orders;
use crate::roles::fitness::FitnessShell;
use crate::roles::site::accounting::CdrFiles;
use crate::roles::site::call_backs::CallBacks;
use crate::roles::site::callbacks::Callbacks;
use crate::roles::site::engine_runner::EngineCore;
use crate::roles::site::responders::Responders;
use crate::roles::site::{
    Census, EngineShell, KeptEngine, OpenLinks, Site, Store, Stores, new_replica_id,
};
use crate::roles::tap::TapShell;
use crate::roles::witness::WitnessShell;
use gathering::Gathering;
use life::Life;
pub use signals::survive_signals;

/// Events taken in one turn, before datagrams get theirs.
const EVENTS_PER_TURN: usize = 256;
/// Batches of datagrams taken in one turn.
const RECEIVES_PER_TURN: usize = 4;
/// Turns with SIP after which the loop yields, although it has waited after each.
const UNYIELDED_MAX: usize = 16;
/// After SIGTERM, what is on its way may leave for this long.
const DRAIN_FOR: Duration = Duration::from_millis(300);
/// At its end, a process waits so long for the disk to take its last events.
const EVENTS_WRITTEN_WITHIN: Duration = Duration::from_secs(2);
/// Links of other sites that may be open: each site needs one, and one while it comes back.
const SITE_LINKS_MAX: usize = 64;
/// Threads that look up host names, or work for a service in an SQLite file.
const BLOCKING_THREADS_MAX: usize = 32;
/// Receive buffer of a witness: one answer a site and a second.
const WITNESS_BUFFER_BYTES: usize = 256 * 1024;
/// Engines linked to a state process, unless configured.
const ENGINES_MAX: usize = 256;

/// Why a node did not start.
#[derive(Debug)]
pub struct StartError {
    what: String,
    why: io::Error,
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

impl std::error::Error for StartError {}

/// Names what was tried, so that the message says what to mend.
trait Named<T> {
    fn named(self, what: impl FnOnce() -> String) -> Result<T, StartError>;
}

impl<T> Named<T> for io::Result<T> {
    fn named(self, what: impl FnOnce() -> String) -> Result<T, StartError> {
        self.map_err(|why| StartError { what: what(), why })
    }
}

/// Runs a node until SIGTERM or SIGINT, and logs the reason for its end.
///
/// # Errors
/// When an address, a file or a directory of the configuration cannot be used.
pub fn serve(mut config: Config) -> Result<(), StartError> {
    if let (None, Some(file)) = (&config.site.secret, &config.site.secret_file) {
        let named = || format!("the secret {} cannot be made", file.display());
        let secret = node_stores::generated_secret::make(file).named(named)?;
        config = config.with_generated_secret(secret);
    }
    node_base::log::redaction::learn(&config.source.text.0);
    node_tls::own::adopt(config.tls.as_ref()).named(|| "[tls] cannot be used".into())?;
    if let Some(own) = node_tls::own::get()
        && let Some(identity) = config.admin.as_ref().and_then(|admin| admin.identity())
    {
        own.show_to_browsers(identity);
    }
    if let Err(error) = descriptors::reserve() {
        tracing::debug!(%error, "the table of file descriptors grows when it has to");
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .build_local(tokio::runtime::LocalOptions::default())
        .named(|| "the runtime cannot be made".into())?;
    // The loop is a task, because the runtime polls the kernel once more between a link's task and
    // the future that it blocks on.
    let task = runtime.spawn_local(async {
        let life = Life::begin(&config).named(|| "signals cannot be watched".into())?;
        node_media::tap::start(&config).named(|| "[tap] cannot be used".into())?;
        match config.role {
            Role::Tap => serve_tap(config, life).await,
            Role::Balancer => serve_balancer(config, life).await,
            Role::Witness => serve_witness(config, life).await,
            Role::All | Role::State | Role::Engine => serve_site(config, life).await,
        }
    });
    runtime.block_on(task).unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}

/// What the loop below drives.
trait Owner {
    fn datagrams(&self) -> impl Future<Output = ()>;
    fn receive(&mut self, now: Instant) -> usize;
    fn take(&mut self, now: Instant, event: Event);
    fn turn(&mut self, now: Instant);
    fn wake_at(&self) -> Instant;
    fn has_messages(&self) -> bool;
    /// Has SIP wake the process no more, until [`Self::listen`]. `false` from an owner that has
    /// little else to serve, and sleeps instead.
    fn gather(&mut self) -> bool {
        false
    }
    fn listen(&mut self) {}
    fn drain(&mut self);
    /// Whether its connections are closed after [`Self::drain`].
    fn has_left(&self) -> bool {
        true
    }
    fn is_serving(&self) -> bool {
        true
    }
    /// Only a lone node is told this, and asked [`Self::count_calls`].
    fn refuse_new_calls(&mut self) {}
    fn count_calls(&self, _: Instant, _: &mut Census) -> Option<usize> {
        Some(0)
    }
}

impl Owner for Site {
    async fn datagrams(&self) {
        Site::datagrams(self).await;
    }
    fn receive(&mut self, now: Instant) -> usize {
        Site::receive(self, now)
    }
    fn take(&mut self, now: Instant, event: Event) {
        Site::take(self, now, event);
    }
    fn turn(&mut self, now: Instant) {
        Site::turn(self, now);
    }
    fn wake_at(&self) -> Instant {
        Site::wake_at(self)
    }
    fn has_messages(&self) -> bool {
        Site::has_messages(self)
    }
    fn gather(&mut self) -> bool {
        self.watch_transport(false);
        true
    }
    fn listen(&mut self) {
        self.watch_transport(true);
    }
    fn drain(&mut self) {
        Site::drain(self);
    }
    fn has_left(&self) -> bool {
        self.engine
            .as_ref()
            .and_then(|shell| shell.transport.own_edge())
            .is_none_or(LocalEdge::has_left)
    }
    fn is_serving(&self) -> bool {
        self.host.is_serving()
    }
    fn refuse_new_calls(&mut self) {
        Site::refuse_new_calls(self);
    }
    fn count_calls(&self, now: Instant, census: &mut Census) -> Option<usize> {
        Site::count_calls(self, now, census)
    }
}

impl Owner for WitnessShell {
    async fn datagrams(&self) {
        WitnessShell::datagrams(self).await;
    }
    fn receive(&mut self, now: Instant) -> usize {
        WitnessShell::receive(self, now)
    }
    fn take(&mut self, now: Instant, event: Event) {
        WitnessShell::take(self, now, event);
    }
    fn turn(&mut self, now: Instant) {
        WitnessShell::turn(self, now);
    }
    fn wake_at(&self) -> Instant {
        WitnessShell::wake_at(self)
    }
    fn has_messages(&self) -> bool {
        false
    }
    fn drain(&mut self) {}
}

impl Owner for TapShell {
    fn datagrams(&self) -> impl Future<Output = ()> {
        std::future::pending()
    }
    fn receive(&mut self, _: Instant) -> usize {
        0
    }
    fn take(&mut self, now: Instant, event: Event) {
        TapShell::take(self, now, event);
    }
    fn turn(&mut self, now: Instant) {
        if let Some(responder) = &mut self.responder {
            responder.turn(now);
        }
    }
    fn wake_at(&self) -> Instant {
        self.responder.as_ref().map_or(self.clock.now() + DRAIN_FOR, |it| it.wake_at)
    }
    fn has_messages(&self) -> bool {
        false
    }
    fn drain(&mut self) {}
}

impl Owner for BalancerShell {
    async fn datagrams(&self) {
        BalancerShell::datagrams(self).await;
    }
    fn receive(&mut self, now: Instant) -> usize {
        BalancerShell::receive(self, now)
    }
    fn take(&mut self, now: Instant, event: Event) {
        BalancerShell::take(self, now, event);
    }
    fn turn(&mut self, now: Instant) {
        BalancerShell::turn(self, now);
    }
    fn wake_at(&self) -> Instant {
        BalancerShell::wake_at(self)
    }
    fn has_messages(&self) -> bool {
        false
    }
    fn drain(&mut self) {
        BalancerShell::drain(self);
    }
    fn has_left(&self) -> bool {
        self.core.edge().has_left()
    }
}

/// The loop of every role. Events (heartbeats and tier messages among them) come before datagrams.
async fn run(
    owner: &mut impl Owner,
    clock: Clock,
    mut events: mpsc::Receiver<Event>,
    mut life: Life,
    mut gathering: Gathering,
) {
    let sleep = tokio::time::sleep(Duration::ZERO);
    tokio::pin!(sleep);
    let (mut gathers_until, mut unyielded) = (Instant(0), 0);
    loop {
        let now = clock.now();
        let mut taken = 0;
        while taken < EVENTS_PER_TURN
            && let Ok(event) = events.try_recv()
        {
            owner.take(now, event);
            taken += 1;
        }
        let may_read = now >= gathers_until;
        let datagrams = if may_read { receive(owner, now) } else { 0 };
        owner.turn(now);
        if let Some(reason) = life.step(now, owner) {
            return tracing::info!(reason, "ended");
        }
        if may_read && let Some(until) = gathering.after(now, taken + datagrams, datagrams) {
            gathers_until = if owner.has_messages() { now } else { until };
        }
        let gathers = now < gathers_until;
        if gathers && !owner.gather() {
            // The runtime's own sleep would be woken by every datagram.
            std::thread::sleep(std::mem::replace(&mut gathers_until, now).since(clock.now()));
            // At the first yield the runtime finds the sockets that became readable during the
            // sleep. At the second, the tasks of connections read them, in time for the next turn.
            tokio::task::yield_now().await;
            tokio::task::yield_now().await;
            continue;
        }
        // A pause that may follow would have to take the socket from the runtime again.
        let is_drained = datagrams == 0 || gathering.is_off() && datagrams < crate::net::udp::BATCH;
        if !gathers && is_drained {
            owner.listen();
        }
        let wake_at = owner.wake_at().min(life.wake_at());
        let has_more = taken == EVENTS_PER_TURN || taken > 0 && wake_at <= now;
        // A connection that always has more to read ends each wait at once.
        unyielded += usize::from(datagrams > 0);
        if has_more || !is_drained && !gathers || owner.has_messages() || unyielded > UNYIELDED_MAX
        {
            unyielded = 0;
            // Links and sockets get their turn even while there is always more to do.
            tokio::task::yield_now().await;
            continue;
        }
        let wake_at = if gathers { wake_at.min(gathers_until) } else { wake_at };
        sleep.as_mut().reset(clock.to_tokio(wake_at));
        tokio::select! {
            biased;
            event = events.recv() => match event {
                Some(event) => owner.take(clock.now(), event),
                None => return tracing::error!(reason = "nothing can reach the process", "ended"),
            },
            () = owner.datagrams() => {}
            () = &mut sleep => {}
            () = life.signalled() => {}
        }
    }
}

/// Takes the datagrams of one turn; says how many.
fn receive(owner: &mut impl Owner, now: Instant) -> usize {
    let mut datagrams = 0;
    for _ in 0..RECEIVES_PER_TURN {
        let received = owner.receive(now);
        datagrams += received;
        if received < crate::net::udp::BATCH {
            break;
        }
    }
    datagrams
}

async fn serve_balancer(config: Config, life: Life) -> Result<(), StartError> {
    let clock = Clock::start();
    let (sender, events) = event::channel();
    let balancer = config.balancer.as_ref().expect("a checked balancer has its section");
    let buffer = config.sip.as_ref().map_or(4 << 20, |sip| sip.receive_buffer_bytes);
    let outer = bind_udp("balancer.listen", balancer.listen, buffer)?;
    let mut inner = bind_udp("balancer.inner", balancer.inner, buffer)?;
    inner.hear_refusals().named(|| "`balancer.inner`: refusals cannot be heard".into())?;
    start_admin(&config, &sender).await?;
    let source = config.member.as_ref().map_or(balancer.listen.ip(), |member| member.source);
    let (sockets, edge) = Sockets::open(&config, source).named(|| "[[listener]]".into())?;
    let setting = balancer::Config { edge, ..node_config::cores::balancer(&config, balancer) };
    let engines = balancer.site.iter().flat_map(|site| site.engines.iter().copied());
    let near = engines.clone().find(|engine| engine.ip() == balancer.inner.ip());
    let mut tunnels = tunnels(&config, End::Balancer, engines);
    if let Some((member, near)) = config.member.as_ref().zip(near) {
        tunnels.offer_lane(&member.home, near);
    }
    let core = balancer::Balancer::new(clock.now(), setting);
    let orders = (Orders::new(&config, balancer, sender.clone()), Runbook::new(&config, balancer));
    let mut shell = BalancerShell::new(core, clock, (outer, inner, sockets), tunnels, orders);
    if let Some(folder) = &config.site.data_dir {
        let file = RouteFile::new(folder, balancer.listen, &node_config::cores::policy(balancer));
        shell
            .keep_policy_in(file)
            .named(|| "the thread for `data_dir` cannot be started".into())?;
    }
    shell.fitness = FitnessShell::open(clock.now(), &config);
    if let Some(listen) = config.member.as_ref().and_then(|member| member.listen_v6) {
        shell.outer_v6 = Some(bind_udp("public", listen, buffer)?);
    }
    shell.follow(crate::roles::balancer::policy_sync::follow(&config, balancer));
    tracing::info!(role = "balancer", listen = %balancer.listen, "ready");
    run(&mut shell, clock, events, life, Gathering::of(&config)).await;
    Ok(())
}

async fn serve_witness(config: Config, life: Life) -> Result<(), StartError> {
    let clock = Clock::start();
    let (sender, events) = event::channel();
    let witness = config.witness.as_ref().expect("a checked witness has its section");
    let udp = bind_udp("witness.listen", witness.listen, WITNESS_BUFFER_BYTES)?;
    start_admin(&config, &sender).await?;
    let setting = node_config::cores::witness(&config, witness, node_base::clock::wall_time().0);
    let core = balancer::Witness::new(clock.now(), setting);
    tracing::info!(role = "witness", listen = %witness.listen, "ready");
    let mut shell = WitnessShell::new(core, witness.name.clone(), clock, udp, config.keyring());
    shell.fitness = FitnessShell::open(clock.now(), &config);
    // Without [admin], too, the channel stays open.
    run(&mut shell, clock, events, life, Gathering::default()).await;
    drop(sender);
    Ok(())
}

async fn serve_tap(config: Config, life: Life) -> Result<(), StartError> {
    let (clock, (sender, events)) = (Clock::start(), event::channel());
    start_admin(&config, &sender).await?;
    tracing::info!(role = "tap", "ready");
    run(&mut TapShell::new(clock, &config), clock, events, life, Gathering::default()).await;
    Ok(())
}

async fn serve_site(config: Config, life: Life) -> Result<(), StartError> {
    let clock = Clock::start();
    let (sender, events) = event::channel();
    let tls = config.tls_of_tier().named(|| "[tls] cannot be used".into())?;
    let links = Links { tls, ..links(&config, &sender) };
    let mut site_links = site_links(&config, &links)?;
    let data_dir = config.site.data_dir.as_ref().filter(|_| config.role.has_tier());
    let disk = data_dir.map(|dir| Disk::open(dir)).transpose()?;
    let start = disk.as_ref().map_or(0, |disk| disk.start);
    let shared = site_links.share_users(&config).await.map_err(io::Error::other);
    shared.named(|| "the journal of the users cannot be used".into())?;
    let id = engine_id(config.role, start);
    let storage = node_stores::objects::Storage::of(&config).map_err(io::Error::other);
    let _served = storage.named(|| "[storage] cannot be used".into())?;
    let offices = open_offices(&config)?;
    let engine = config
        .role
        .has_engine()
        .then(|| engine_shell(&config, &offices, &sender, clock, id, start));
    let (mut shell, engine) = engine.transpose()?.unzip();
    let event_store = shell.as_ref().and_then(|shell| shell.events.clone());
    let users = shell.as_ref().and_then(|shell| shell.responders.directory.follower.clone());
    let servers = shell.as_ref().map(|shell| shell.responders.services.servers.clone());
    let keeper = Keeper::start(offices, users, servers, &sender);
    if let Some(shell) = &mut shell {
        let services = admin::objects::services::Services::start(&config, &keeper, &sender);
        shell.responders.of_objects = Some(services);
        shell.responders.call_backs = Some(CallBacks::new(&config, &keeper));
        if let Some(store) = &event_store {
            let mailer = node_services::mail::Mailer::start(&config, store);
            let mailer = mailer.map_err(io::Error::other);
            shell.responders.mailer = mailer.named(|| "the mailer cannot be started".into())?;
        }
    }
    start_admin_with(&config, keeper, event_store.clone(), &sender).await?;
    // The listener stands before any other process can hear of this one.
    listen(&config, &links, &site_links).await?;
    let tier = disk.as_ref().map(|_| tier(&config, start, &sender));
    let (stores, tier) = tier.transpose()?.unzip();
    let host = host::Config { site: node_config::cores::site(&config), start, engine, tier };
    let (host, links) = (Host::new(clock.now(), host), OpenLinks::new(links, site_links));
    let mut site = Site::new(config, clock, start, host, (shell, stores, links));
    site.skipped_starts = disk.as_ref().map_or(0, |disk| disk.skipped_starts);
    site.begin().named(|| "the queue cannot be opened".into())?;
    if let Some(path) = site.config.keep_file() {
        let opened = RegistrationFile::open(&path, node_config::cores::secret(&site.config));
        site.restore(opened.named(|| format!("`registrar.keep_file` {}", path.display()))?);
    }
    let gathering = Gathering::of(&site.config);
    run(&mut site, clock, events, life, gathering).await;
    if let Some(store) = event_store {
        store.flush(EVENTS_WRITTEN_WITHIN).await;
    }
    drop(disk.map(|disk| disk.lock));
    Ok(())
}

fn tunnels(config: &Config, end: End, peers: impl IntoIterator<Item = SocketAddr>) -> Tunnels {
    Tunnels::new(end, node_config::cores::secret(config), peers)
}

fn tunnels_to_edges(config: &Config, edges: Vec<SocketAddr>) -> Tunnels {
    let mut tunnels = tunnels(config, End::Engine, edges);
    if let Some(member) = &config.member
        && let Some((known, here)) = member.edge.zip(member.edge_here)
    {
        tunnels.alias = Some((known, here));
        tunnels.offer_lane(&member.home, known);
    }
    tunnels
}

/// What all links of the process share.
fn links(config: &Config, sender: &mpsc::Sender<Event>) -> Links {
    Links {
        events: sender.clone(),
        secret: config.keyring(),
        leases: Arc::default(),
        bytes_max: config.limits.link_bytes_max.unwrap_or(LINK_BYTES_MAX),
        tls: None,
        failures: Arc::default(),
        journal: None,
    }
}

/// The same of links to other sites.
fn site_links(config: &Config, links: &Links) -> Result<Links, StartError> {
    let config = Some(config).filter(|config| config.role.has_tier());
    let tls = config
        .map_or(Ok(None), |it| it.tls_of_sites())
        .named(|| "[sites.tls] cannot be used".into())?;
    Ok(Links { tls, ..links.clone() })
}

/// The database of the configuration, if it has one.
fn database(config: &Config, sender: &mpsc::Sender<Event>) -> Result<Option<Database>, StartError> {
    let Some(settings) = node_stores::database::Settings::of(config) else { return Ok(None) };
    let opened = Database::open(&settings, sender.clone()).map_err(io::Error::other);
    opened.named(|| "`database.url`: the database cannot be used".into()).map(Some)
}

/// Unique among all lives of all engines of the site: by the start count where there is one, else
/// by the moment and the process id.
fn engine_id(role: Role, start: u64) -> EngineId {
    match role {
        Role::All => EngineId(start << 16),
        Role::State | Role::Engine | Role::Balancer | Role::Witness | Role::Tap => {
            let process = u64::from(std::process::id()) & 0xffff;
            // The highest bit keeps these apart from numbers that come from a start count.
            EngineId(1 << 63 | (node_base::clock::wall_time().0 << 16 | process))
        }
    }
}

fn engine_shell(
    config: &Config,
    offices: &Offices,
    sender: &mpsc::Sender<Event>,
    clock: Clock,
    id: EngineId,
    start: u64,
) -> Result<(EngineShell, EngineConfig<KeptEngine>), StartError> {
    let sip = config.sip.as_ref().expect("a checked engine has its section");
    let mut transport = match (&sip.edge, sip.listen) {
        (Some(edge), _) => {
            let udp = bind_udp("sip.edge", edge.listen, sip.receive_buffer_bytes)?;
            SipTransport::behind(udp, tunnels_to_edges(config, edge.balancers.to_vec()))
        }
        (None, listen) => {
            let listen = listen.expect("a checked engine listens or has an edge");
            let udp = bind_udp("sip.listen", listen, sip.receive_buffer_bytes)?;
            let edge = LocalEdge::open(config, listen).named(|| "[[listener]]".into())?;
            SipTransport::direct(udp, edge)
        }
    };
    if node_config::cores::has_sender_thread(config) {
        transport.send_apart().named(|| "`limits.threads`: a thread cannot be started".into())?;
    }
    if node_config::cores::may_choose(config) {
        transport.hear_refusals().named(|| "`sip.listen`: refusals cannot be heard".into())?;
    }
    let catalog = &offices.catalog;
    let stir = node_services::stir_shaken::of_engine(config);
    // A provider's offices take seconds to build, and its users take seconds to read.
    let (engine, responders) = std::thread::scope(|scope| {
        let building = scope.spawn(|| catalog.engine(id, start, &stir));
        let responders = Responders::open(config, &Reports::to(sender.clone()));
        (building.join(), responders.map_err(io::Error::other))
    });
    let engine = engine.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    let responders = responders.named(|| "the configuration cannot be used".into())?;
    let callbacks = Callbacks::default();
    let mut flood = engine::Flood::default();
    flood.configure(&engine);
    let callback_max = config.limits.callback_ms.map(|ms| Duration::from_millis(ms.get()));
    let core = EngineCore::start(
        clock,
        engine,
        &callbacks,
        callback_max,
        node_config::cores::engine_threads(config),
    )
    .named(|| "the thread of the engine cannot be started".into())?;
    let cdrs = config.accounting.as_ref().map(|accounting| {
        let opened = CdrFiles::open(accounting, config.site.data_dir.as_deref());
        opened.named(|| format!("accounting.file {}", accounting.file.display()))
    });
    let names = Names::new(sender.clone(), node_config::cores::family(sip), &sip.dns_servers)
        .with_sctp(sip.dns_sctp);
    let mut shell =
        EngineShell::new(callbacks, id, transport, (names, responders), cdrs.transpose()?);
    shell.capture = crate::net::capture::Capture::start(config)
        .named(|| "[capture] cannot be started".into())?;
    let store = node_stores::events::Settings::of(config).map(EventStore::start).transpose();
    shell.events = store.named(|| "the threads for events cannot be started".into())?;
    shell.flood = flood;
    shell.history = admin::history::log(config);
    shell.trunks = crate::roles::site::trunks::Trunks::of(config.trunks.clone());
    shell.has_admission = node_config::sections::admission::resolved(&config.office()).is_some();
    let core = KeptEngine { core, keep_file: None };
    Ok((shell, node_config::cores::hosted_engine(config, id, core)))
}

/// What a site keeps on its disk beside the queue.
struct Disk {
    /// Held for as long as the process lives.
    lock: FileLock,
    start: u64,
    skipped_starts: u64,
}

impl Disk {
    fn open(data_dir: &Path) -> Result<Self, StartError> {
        let named = |what: &str| format!("`data_dir` {}: {what}", data_dir.display());
        let lock = node_stores::start_count::lock(data_dir).named(|| named("it cannot be used"))?;
        let migrated = node_stores::migrate::data_folder(data_dir).map_err(io::Error::other);
        migrated.named(|| named("it cannot be converted"))?;
        lasting::note_start(data_dir).named(|| named("the start is not counted"))?;
        let start = node_stores::start_count::count(data_dir)
            .named(|| named("the start is not counted"))?;
        Ok(Self { lock, start, skipped_starts: node_stores::start_count::skipped(data_dir) })
    }
}

fn tier(
    config: &Config,
    start: u64,
    sender: &mpsc::Sender<Event>,
) -> Result<(Stores, TierConfig), StartError> {
    let settings =
        node_stores::queue::Settings::of(config).expect("a process with a disk keeps calls");
    let mut stores = Stores::new(settings, sender.clone());
    let etcd = EtcdSetting::of(config);
    stores.coordination = etcd.map(|etcd| Store::new(Coordination::start(etcd, sender.clone())));
    stores.database = database(config, sender)?;
    if let Some(folder) = &config.site.data_dir {
        let file = LastingFile::start(folder, node_config::cores::secret(config), sender.clone());
        stores.lasting = Some(file.named(|| "the thread for `data_dir` cannot be started".into())?);
    }
    let mut gate = node_config::cores::gate(config, start);
    gate.boot = node_base::clock::wall_time().0;
    let among = stores.coordination.is_some().then(new_replica_id);
    Ok((stores, TierConfig { replica: node_config::cores::replica(config, start, among), gate }))
}

/// Listens to engines, replicas and sites.
async fn listen(config: &Config, links: &Links, site_links: &Links) -> Result<(), StartError> {
    let listen = config.tier.as_ref().and_then(|tier| tier.listen);
    if let Some(listen) = listen.filter(|_| config.role == Role::State) {
        let engines_max = config.limits.engines_max.unwrap_or(ENGINES_MAX);
        let listener = bind_tcp("tier.listen", listen).await?;
        links.listen::<TierFrame>(listener, engines_max, LinkId::Engine);
    }
    let Some(sites) = config.sites.as_ref().filter(|_| config.role.has_tier()) else {
        return Ok(());
    };
    let listener = bind_tcp("sites.listen", sites.listen).await?;
    site_links.listen::<SiteFrame>(listener, SITE_LINKS_MAX, LinkId::FromSite);
    Ok(())
}

fn open_offices(config: &Config) -> Result<Offices, StartError> {
    let opened = Offices::open_to_serve(config).map_err(io::Error::other);
    let offices = opened.named(|| "the directory cannot be used".into())?;
    for mistake in offices.catalog.unresolved() {
        // A merge or a restore can take an object away, and the other calls must go on then.
        if config.member.is_none() && offices.catalog.stored().is_empty() {
            let error = io::Error::other(mistake.to_string());
            return Err(error).named(|| "the file has a mistake".into());
        }
        tracing::error!(%mistake, "the calls that need this name fail");
    }
    Ok(offices)
}

/// A role without an engine needs the offices for the tokens of the tenants.
async fn start_admin(config: &Config, sender: &mpsc::Sender<Event>) -> Result<(), StartError> {
    let keeper = Keeper::start(open_offices(config)?, None, None, sender);
    start_admin_with(config, keeper, None, sender).await
}

async fn start_admin_with(
    config: &Config,
    keeper: Keeper,
    event_store: Option<EventStore>,
    sender: &mpsc::Sender<Event>,
) -> Result<(), StartError> {
    admin::web::start(config, sender).named(|| "`web.listen` cannot be bound".into())?;
    let (changes, file) = crate::admin::reload::start(config, keeper.clone());
    let objects =
        admin::objects::start(config, keeper.clone(), file, sender).map_err(io::Error::other);
    let changes = changes.merge(objects.named(|| "[storage] cannot be used".into())?);
    let feed = admin::feed::Feed::start(config, event_store);
    if config.admin.is_none() && config.snmp.is_none() {
        return Ok(());
    }
    let mixers = node_media::tap::Mixers::of(config).map_err(io::Error::other);
    let mixers = mixers.named(|| "[[media.mixers]] cannot be used".into())?;
    let listen = config.admin.as_ref().map_or(([0; 4], 0).into(), |admin| admin.listen);
    let inner = config.balancer.as_ref().map_or(listen, |balancer| balancer.inner);
    let address = crate::roles::balancer::runbook::reachable(listen, inner);
    let inside = admin::Inside::of(config, address, sender, feed);
    inside.watch(config, mixers.clone());
    admin::snmp::start(config, inside.clone());
    let Some(admin) = &config.admin else { return Ok(()) };
    let listener = bind_admin(config, admin.listen).await?;
    let boxes = admin::Boxes::of(config).map_err(io::Error::other);
    let boxes = boxes.named(|| "[storage] cannot be used".into())?;
    let console = admin::console(config, &inside, Some(keeper), sender);
    let more = admin::conferences::routes(mixers).merge(console).merge(changes);
    let more = more.merge(admin::mail::routes(config));
    admin::start(listener, sender.clone(), more, boxes, admin::Tokens::of(config), config);
    Ok(())
}

/// Binds the admin API's port, and offers its token to the commands on this machine.
async fn bind_admin(config: &Config, listen: SocketAddr) -> Result<TcpListener, StartError> {
    // The socket comes first, so that every command that reaches the port also finds the token.
    let socket = config.member.is_none().then(|| admin::TokenSocket::bind(listen));
    let listener = bind_tcp("admin.listen", listen).await?;
    match socket {
        Some(Ok(socket)) => drop(tokio::spawn(socket.serve(admin::Credential::own(config)))),
        // Any account can take the socket's name, and that must not keep calls from being served.
        Some(Err(error)) => {
            tracing::error!(%error, "commands on this machine cannot find the admin token");
        }
        None => {}
    }
    Ok(listener)
}

fn bind_udp(key: &str, address: SocketAddr, buffer: usize) -> Result<Udp, StartError> {
    Udp::bind(address, buffer).named(|| format!("`{key}`: UDP {address} cannot be bound"))
}

async fn bind_tcp(key: &str, address: SocketAddr) -> Result<TcpListener, StartError> {
    let bound = TcpListener::bind(address).await;
    let listener = bound.named(|| format!("`{key}`: TCP {address} cannot be bound"))?;
    node_base::mtu::clamp(&listener, address);
    Ok(listener)
}

#[cfg(test)]
mod tests;

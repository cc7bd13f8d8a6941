//! Translates the configuration file into the configuration of the cores.

pub(crate) mod built_in;

use std::collections::BTreeMap;
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use applications::b2bua::{B2bua, Domain, Match, Route};
use applications::registrar::Registrar;
use bytes::Bytes;
use call::media::{MediaSetting, RouteMedia};
use call::{Edge, Nat, SessionTimers, Setting, SipTimers};
use engine::next_hops::{Group, Hop, Query};
use host::{PARTITION, SiteConfig};
use replica::SpillAfter;
use servlet::{Application, NextHop};
use sip_message::Host;
use site_gate::{ActivationMode, GateConfig};
use tier_protocol::PartitionView;
use vocab::{EngineId, PartitionId, ReplicaId, SiteId, TokenSecret};

use crate::Office;
use crate::check::split_host_port;
use crate::sections::applications::Kind;
use crate::sections::balancer::{Balancer, BalancerSite};
use crate::sections::crossing::{Crossing, Sender};
use crate::sections::limits::Limits;
use crate::sections::sites::Activation;
use crate::sections::sites::Protection;
use crate::sections::spill::{Never, Rest};
use crate::sections::witness::{Target, Witness};
use crate::{Config, Resolved};

/// Port of SIP over UDP where none is named (RFC 3261 §19.1.2).
const SIP_PORT: u16 = 5060;

/// The secret of the sites.
pub fn secret(config: &Resolved) -> TokenSecret {
    config.site_secret().expect("a checked configuration has a secret")
}

/// The site of this process.
pub fn here(config: &Resolved) -> SiteId {
    SiteId(config.site.id)
}

/// This site, its peers and its backup.
pub fn site(config: &Config) -> SiteConfig {
    let peers = config.sites.iter().flat_map(|sites| &sites.peer);
    let peers = peers.map(|peer| (SiteId(peer.id), peer.address.0.clone())).collect();
    SiteConfig { here: here(config), peers, backup_to: backup_to(config) }
}

/// The fixed view of a partition that one process serves; the site's start count numbers it.
pub fn view(config: &Config, start: u64) -> PartitionView {
    site(config).lone_view(start)
}

fn backup_to(config: &Resolved) -> Option<SiteId> {
    config.sites.as_ref().and_then(|sites| sites.backup_to).map(SiteId)
}

fn host(text: &str) -> Host {
    let name = || Host::Name(Bytes::copy_from_slice(text.as_bytes()));
    text.parse().map_or_else(|_| name(), Host::Ip)
}

fn set<T>(field: &mut T, configured: Option<T>) {
    if let Some(value) = configured {
        *field = value;
    }
}

/// The partition that a state process among several serves.
pub(crate) fn partition(config: &Config) -> PartitionId {
    config.tier.as_ref().map_or(PARTITION, |tier| PartitionId(tier.partition))
}

/// Where other processes reach this one's `tier.listen`.
pub(crate) fn advertised(config: &Config) -> Option<SocketAddr> {
    let tier = config.tier.as_ref()?;
    tier.advertise.or(tier.listen)
}

/// The name of a state process, which it keeps when it starts again.
pub(crate) fn name(config: &Config) -> String {
    let told = config.tier.as_ref().map(|tier| tier.name.clone()).filter(|name| !name.is_empty());
    let address = advertised(config).map(|address| address.to_string());
    told.or(address).unwrap_or_default()
}

/// `among`: the id of a replica that shares the site with others; its view is told it later.
pub fn replica(config: &Config, start: u64, among: Option<ReplicaId>) -> replica::Config {
    let shared = config.tier.as_ref().map(|tier| replica::Shared {
        name: name(config),
        address: advertised(config).map(|address| address.to_string()).unwrap_or_default(),
        partitions: tier.partitions,
        replicas: tier.replicas,
        join_after: Duration::ZERO,
        sender: match config.crossing.sender {
            Sender::Primary => replica::Sender::Primary,
            Sender::Youngest => replica::Sender::Youngest,
        },
        placement: match &config.member {
            Some(member) if member.edge_here.is_some() => replica::Placement::BesideEdge,
            Some(_) => replica::Placement::Elsewhere,
            None => replica::Placement::Unknown,
        },
    });
    let shipped = match among.zip(shared) {
        Some((id, shared)) => site(config).shared_tier(id, partition(config), shared).replica,
        None => site(config).lone_tier(start).replica,
    };
    let mut limits = shipped.limits;
    let Limits { calls_max, record_bytes_max, waiters_per_call_max, .. } = config.limits;
    set(&mut limits.calls_max, calls_max);
    set(&mut limits.bytes_max, record_bytes_max);
    set(&mut limits.waiters_per_call_max, waiters_per_call_max);
    let mut pace = shipped.pace;
    let Crossing { settle_ms, batch_ms, batch_bytes_max, disregarded_max_ms, .. } = config.crossing;
    set(&mut limits.batch_bytes_max, batch_bytes_max);
    set(&mut pace.settle_for, settle_ms.map(Duration::from_millis));
    pace.awaits_backup = protection(config) != call::Protection::default();
    set(&mut pace.batch_after, batch_ms.map(Duration::from_millis));
    set(&mut pace.disregarded_max, disregarded_max_ms.map(Duration::from_millis));
    let Crossing { activate_per_s, refill_per_s, hand_back_per_s, .. } = config.crossing;
    set(&mut pace.activate_per_s, activate_per_s);
    set(&mut pace.notify_per_s, config.limits.notify_per_s.map(u32::from));
    set(&mut pace.refill_per_s, refill_per_s);
    set(&mut pace.hand_back_per_s, hand_back_per_s);
    let Crossing { sweep_every_s, sweep_per_s, .. } = config.crossing;
    set(&mut pace.sweep_every, sweep_every_s.map(Duration::from_secs));
    set(&mut pace.sweep_per_s, sweep_per_s);
    let saves = match config.stands_alone() {
        true => replica::Saves::AllButRegistrations,
        false => replica::Saves::All,
    };
    replica::Config { limits, pace, spill: spill(config), saves, ..shipped }
}

/// `None` without a database.
fn spill(config: &Config) -> Option<replica::Spill> {
    config.database.as_ref()?;
    let mut spill = replica::Spill::default();
    // In memory, `rehome users` sees them, and a database that is away keeps no phone from ringing.
    let registrations = config.users.as_ref().map(|_| call::number_of("registrar"));
    spill.after_by_application.extend(registrations.map(|number| (number, SpillAfter::Never)));
    let Some(told) = &config.spill else { return Some(spill) };
    let after = |rest| match rest {
        Rest::Seconds(rest) => SpillAfter::Steady(Duration::from_secs(rest)),
        Rest::Word(Never::Never) => SpillAfter::Never,
    };
    set(&mut spill.after, told.after_s.map(after));
    set(&mut spill.dormant_after, told.dormant_after_s.map(after));
    set(&mut spill.per_s, told.per_s);
    set(&mut spill.calls_max, told.calls_max);
    set(&mut spill.wait_max, told.wait_ms.map(Duration::from_millis));
    let by_application = told.application.iter();
    let by_application = by_application.map(|(name, rest)| (call::number_of(name), after(*rest)));
    spill.after_by_application.extend(by_application);
    Some(spill)
}

/// The settings of the gate. `start` is the site's start count.
pub fn gate(config: &Config, start: u64) -> GateConfig {
    let peers = config.sites.iter().flat_map(|sites| &sites.peer);
    // Where several processes share the site its map tells the start.
    let is_shared = config.coordination.is_some();
    let start = if is_shared { 1 } else { start };
    let mut gate = site(config).lone_tier(start).gate;
    gate.is_shared = is_shared;
    gate.applies_first = !is_shared && protection(config) != call::Protection::default();
    gate.activation = peers
        .map(|peer| {
            let mode = match peer.activation {
                Activation::OnMessage => ActivationMode::OnMessage,
                Activation::Operator => ActivationMode::Operator,
                Activation::Refuse => ActivationMode::Refuse,
            };
            (SiteId(peer.id), mode)
        })
        .collect();
    if let Some(sites) = &config.sites {
        gate.return_wait = Duration::from_secs(sites.return_wait_s);
        gate.heartbeat_every = Duration::from_millis(sites.heartbeat_ms);
        gate.silent_after = Duration::from_millis(sites.silent_after_ms);
    }
    let fitted = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
    set(&mut gate.inbox_bytes_max, config.crossing.queue_bytes_max.map(fitted));
    set(&mut gate.inbox_batches_max, config.crossing.queue_batches_max.map(fitted));
    gate
}

/// What STIR/SHAKEN adds to an engine. It is made beside the signer and the verifier.
#[derive(Default)]
pub struct StirShaken {
    /// Decides which attestation a call gets.
    pub attests: Option<Arc<call::Attests>>,
    /// The application that verifies callers.
    pub verification: Option<interface::host::Deployed>,
}

/// `view` is the state tier's, or a guess until the tier has sent its own.
pub fn engine(
    config: &Config,
    id: EngineId,
    start: u64,
    view: PartitionView,
    stir: StirShaken,
) -> engine::Config {
    let mut engine = engine_without_tenants(&config.office(), id, start, view, &stir);
    for told in config.offices().filter_map(|office| tenant(&office, &stir)) {
        engine.set_tenant(told);
    }
    engine
}

/// What an engine is told of an office, if that is a tenant's.
pub(crate) fn tenant(office: &Office<'_>, stir: &StirShaken) -> Option<engine::Tenant> {
    let tenant = office.tenant.as_ref()?;
    let mut rules = crate::sections::admission::resolved(office)?;
    rules.tenant_bounds.calls_max = if tenant.suspended { Some(0) } else { tenant.calls_max };
    rules.tenant_bounds.calls_per_minute = tenant.calls_per_minute;
    rules.tenant_minutes_per_day = tenant.outside_minutes_per_day;
    rules.tenant_numbers.clone_from(&tenant.numbers);
    rules.area_code.clone_from(&tenant.area_code);
    let mut setting = Box::new(setting_of(office, stir));
    setting.customer_since = vocab::WallTime(office.life.since_ms);
    Some(engine::Tenant { domain: tenant.domain.clone(), office: Some((setting, rules)) })
}

/// The part of [`engine()`] that is the operator's, whose `office` this is.
pub(crate) fn engine_without_tenants(
    office: &Office<'_>,
    id: EngineId,
    start: u64,
    view: PartitionView,
    stir: &StirShaken,
) -> engine::Config {
    let config = office.file;
    let setting = setting_of(office, stir);
    let admission = crate::sections::admission::resolved(office);
    let mut limits = engine::Limits::default();
    set(&mut limits.turns_max, config.limits.turns_max);
    limits.backlog = backlog(config);
    // With users, only REGISTERs with the right password get as far as this limit.
    set(&mut limits.registrations_per_s, config.users.as_ref().map(|_| 10_000));
    set(&mut limits.registrations_per_s, config.limits.registrations_per_s);
    set(&mut limits.subscriptions_per_s, config.limits.subscriptions_per_s.map(u32::from));
    set(&mut limits.registrations_max, config.limits.registrations_max);
    set(&mut limits.message.message_bytes_max, config.limits.message_bytes_max);
    set(&mut limits.message.headers_max, config.limits.headers_max);
    engine::Config {
        here: here(config),
        engine: id,
        start,
        backup: backup_to(config),
        // An engine of its own process is told the views of its state tier.
        views: if config.role.has_tier() { vec![view] } else { Vec::new() },
        setting,
        admission,
        next_hops: hops(config),
        redirects: redirects(config),
        limits,
    }
}

/// The balancers in front of an engine, if it has any.
pub fn edges_of_engine(config: &Config) -> Option<host::EdgeConfig> {
    let edge = config.sip.as_ref()?.edge.as_ref()?;
    Some(host::EdgeConfig {
        secret: secret(config),
        edges: edge.balancers.to_vec(),
        near: config.member.as_ref().and_then(|member| member.edge),
        have_own_addresses: !fixed_edges(config).is_empty(),
        ours: ours(config),
    })
}

fn fixed_edges(config: &Resolved) -> Vec<call::FixedEdge> {
    let edges = config.member.iter().flat_map(|member| &member.edges);
    let fixed = edges.map(|edge| call::FixedEdge {
        inner: edge.inner,
        sent_by: edge.advertise.clone(),
        public: edge.public.clone(),
    });
    fixed.collect()
}

/// What a host is told about its engine, which has been made with `id`.
pub fn hosted_engine<E>(config: &Config, id: EngineId, core: E) -> host::EngineConfig<E> {
    let edge = edges_of_engine(config);
    let tier = config.tier.as_ref();
    let name = tier.map(|tier| tier.name.clone()).unwrap_or_default();
    let connect = tier.map(|tier| tier.connect.0.clone()).unwrap_or_default();
    host::EngineConfig { core, id, name, connect, edge }
}

/// What the calls of an office know.
pub fn setting_of(office: &Office<'_>, stir: &StirShaken) -> Setting {
    let config = office.file;
    let edge = own_edge(config);
    let mut setting = Setting::new(here(config), secret(config), edge, applications(office));
    let is_early = config.b2bua.as_ref().is_some_and(|b2bua| b2bua.early);
    setting.early = is_early.then(|| call::number_of("b2bua")).into_iter().collect();
    setting.protection = protection(config);
    install(config, &mut setting);
    crate::sections::spending::bar_withdrawn(office, &mut setting.dial_of_applications);
    setting.reaches = crate::sections::applications::reach::of(office);
    let language = office.tenant.as_ref().and_then(|tenant| tenant.language.clone());
    setting.language = language.filter(|language| !language.is_empty());
    built_in::install(office, stir.verification.clone(), &mut setting);
    setting.accounts = config.accounting.is_some();
    setting.emits_events = config.has_events();
    setting.copies_events = config.has_events() && config.folder_of_events().is_some();
    setting.trunks = config.trunks.view(office);
    setting.media = media(office);
    setting.attests.clone_from(&stir.attests);
    if let Some(sip) = &config.sip {
        setting.nat = match sip.nat {
            crate::sections::sip::Nat::Auto => Nat::Auto,
            crate::sections::sip::Nat::Always => Nat::Always,
            crate::sections::sip::Nat::Never => Nat::Never,
        };
        setting.follows_routes = sip.follow_route == crate::sections::sip::FollowRoute::Any;
    }
    setting.phones = config.registrar.as_ref().map(|it| it.phones(config)).unwrap_or_default();
    setting.edges.all = fixed_edges(config);
    setting.edges.near = config.member.as_ref().and_then(|member| member.edge);
    let timers = &config.timers;
    setting.timers = SipTimers {
        t1: Duration::from_millis(timers.t1_ms),
        t2: Duration::from_millis(timers.t2_ms),
        t4: Duration::from_millis(timers.t4_ms),
        ring_max: Duration::from_secs(timers.ring_max_s),
        ringback_after: match timers.ringback_ms {
            0 => None,
            ms => Some(Duration::from_millis(ms.into())),
        },
    };
    setting.limits.duration_max_s = crate::sections::spending::call_max_s(config);
    setting.session = SessionTimers {
        session_expires: Duration::from_secs(config.session_timer.expires_s.into()),
        min_se: Duration::from_secs(config.session_timer.min_se_s.into()),
    };
    let spread = config.crossing.activation_spread_s.map(Duration::from_secs);
    set(&mut setting.limits.activation_spread, spread);
    setting
}

fn backlog(config: &Resolved) -> engine::Backlog {
    engine::Backlog {
        wait_max: backlog_max(config),
        says_retry_after: config.limits.backlog_retry_after.unwrap_or(true),
        priority: config.admission.iter().flat_map(|it| it.priority.clone()).collect(),
    }
}

/// The threads of `limits.threads` that run an engine each; 0 where the main thread runs it.
pub fn engine_threads(config: &Config) -> usize {
    let all =
        config.limits.threads.filter(|_| config.role == crate::Role::All).map_or(1, usize::from);
    all.saturating_sub(1 + usize::from(has_sender_thread(config)))
}

/// Whether one of `limits.threads` sends the datagrams. Two engines keep the main thread busy.
pub fn has_sender_thread(config: &Config) -> bool {
    config.limits.threads >= Some(4)
}

/// How long messages may wait before all first requests are refused; zero if they never are.
pub fn backlog_max(config: &Resolved) -> Duration {
    // The demo and the tests set this: their processes share a machine, and must refuse no call.
    static IS_OFF: std::sync::LazyLock<bool> =
        std::sync::LazyLock::new(|| std::env::var("REHOME_OVERLOAD").is_ok_and(|it| it == "off"));
    let default = if *IS_OFF { 0 } else { 100 };
    Duration::from_millis(config.limits.backlog_ms.unwrap_or(default).into())
}

fn own_edge(config: &Resolved) -> Edge {
    let advertise = config.sip.as_ref().map_or("", |sip| sip.advertise.as_str());
    let (name, port) = split_host_port(advertise).unwrap_or(("localhost", 5060));
    Edge { host: host(name), port }
}

/// `host:port` as the engine writes it into its own Contact.
pub fn ours(config: &Config) -> Bytes {
    let Edge { host, port } = own_edge(config);
    format!("{host}:{port}").into()
}

fn redirects(config: &Resolved) -> BTreeMap<SiteId, Edge> {
    let peers = config.sites.iter().flat_map(|sites| &sites.peer);
    let redirect = |peer: &crate::sections::sites::Peer| {
        let (name, port) = split_host_port(peer.redirect.as_deref()?)?;
        Some((SiteId(peer.id), Edge { host: host(name), port }))
    };
    peers.filter_map(redirect).collect()
}

/// Adds the applications of the program and of the file.
fn install(config: &Resolved, setting: &mut Setting) {
    #[cfg(feature = "faults")]
    config.test.install(setting);
    setting.skipped_in_emergency = crate::sections::emergency::skipped_applications(config);
    setting.dial_of_applications = crate::sections::spending::dial_of_applications(config);
    for entry in &config.installed.0 {
        match &entry.kind {
            Kind::Servlet(servlet) => setting.servlets.push(servlet.clone()),
            Kind::Rust(deployed) | Kind::Http(deployed, _) => match entry.is_retired {
                true => setting.retired.push(deployed.clone()),
                false => setting.chain.push(deployed.clone()),
            },
        }
        setting.early.extend(entry.common.early.then(|| call::number_of(&entry.name)));
    }
}

/// Which calls wait for the backup site. None do where there is no other site.
#[must_use]
pub fn protection(config: &Resolved) -> call::Protection {
    call::Protection {
        is_acknowledged: config.protection() == Protection::Acknowledged,
        exceptions: config.protection_exceptions().map(call::number_of).collect(),
    }
}

/// The built-in applications. Each has its place among them as its number in every record.
fn applications(office: &Office<'_>) -> Vec<Arc<dyn Application>> {
    let registrar = office.file.registrar.as_ref();
    // Without routes, calls that no other application takes are refused.
    let has_others = registrar.is_some()
        || office.file.notifier.is_some()
        || !office.file.installed.0.is_empty();
    let has_others = has_others || office.file.peer.iter().any(|peer| peer.ims);
    if office.b2bua.is_none() && !has_others {
        return Vec::new();
    }
    let routes = B2bua::new(routes_of(office)).with_trunks(office.file.trunks.view(office));
    let mut all: Vec<Arc<dyn Application>> = vec![Arc::new(routes)];
    all.extend(registrar.map(|section| -> Arc<dyn Application> {
        let mut settings = section.resolved();
        settings.domains.clone_from(&office.domains);
        settings.redirects = office.file.users.is_none();
        settings.has_push = office.ring.as_ref().is_some_and(|ring| ring.push.is_some());
        Arc::new(Registrar::new(settings))
    }));
    #[cfg(feature = "faults")]
    office.file.test.wrap(&mut all);
    all
}

/// What the B2BUA is told of the routes of an office.
pub(crate) fn routes_of(office: &Office<'_>) -> applications::b2bua::Config {
    let mut routes = applications::b2bua::Config { is_closed: true, ..Default::default() };
    if let Some(section) = &office.b2bua {
        routes = b2bua_config(section);
        routes.lists = crate::sections::trunk_lists::resolved(office.file, section);
    }
    routes.plan = office.plan;
    if crate::sections::admission::is_configured(office.file) {
        routes.emergency_numbers = office.emergency_numbers().all().cloned().collect();
        routes.emergency_aliases = office.emergency_aliases();
        routes.emergency_fallback = office.emergency_fallback();
    }
    routes
}

pub(crate) fn b2bua_config(b2bua: &crate::sections::b2bua::B2bua) -> applications::b2bua::Config {
    let host = |host: &Option<String>| host.as_deref().and_then(Domain::read);
    let route = |route: &crate::sections::b2bua::Route| {
        let prefix = route.user_prefix.as_deref().map(Match::prefix);
        let when = prefix.or_else(|| route.domain.clone().map(Match::Domain))?;
        Some(Route { when, next_hop: next_hop(&route.next_hop), host: host(&route.host) })
    };
    applications::b2bua::Config {
        routes: b2bua.routes.iter().filter_map(route).collect(),
        // Without a way to go on a call is refused: this is no open relay.
        is_closed: true,
        default_next_hop: b2bua.next_hop.as_ref().map(next_hop),
        default_host: host(&b2bua.host),
        ..Default::default()
    }
}

pub(crate) fn media(office: &Office<'_>) -> Option<MediaSetting> {
    let sound = |hop, relay: Option<_>, profile: Option<_>| RouteMedia {
        to: match next_hop(hop) {
            NextHop::Addr(address) => address.into(),
            NextHop::Host { host, port } => call::Destination::host(host.to_string().into(), port),
        },
        relay: relay.or(profile.map(|_| interface::Relay::Always)),
        profile,
    };
    let b2bua = office.b2bua.as_ref();
    let routes = (b2bua.iter().flat_map(|b2bua| &b2bua.routes))
        .map(|of| sound(&of.next_hop, of.relay, of.profile));
    let default = b2bua.and_then(|of| Some(sound(of.next_hop.as_ref()?, of.relay, of.profile)));
    let mut routes: Vec<_> = routes.chain(default).collect();
    // The further trunks of a list keep its options when they are called by their names.
    let hops =
        b2bua.iter().flat_map(|it| it.routes.iter().map(|of| &of.next_hop).chain(&it.next_hop));
    for (place, list) in hops.enumerate().filter(|(_, hop)| hop.lists_trunks()) {
        for trunk in list.texts().iter().skip(1) {
            let to = call::Destination::host(trunk.clone().into(), SIP_PORT);
            routes.push(RouteMedia { to, ..routes[place].clone() });
        }
    }
    Some(MediaSetting {
        relay: office.file.media.as_ref()?.relay,
        routes,
        music: crate::sections::hearing::music(office),
        transcodes: crate::sections::hearing::transcodes(office.file),
        probes_direct_calls: crate::sections::hearing::probes_direct_calls(office.file),
    })
}

/// A group, and a list of hosts, is called by a name that [`hops`] knows.
fn next_hop(hop: &crate::sections::next_hops::NextHop) -> NextHop {
    if hop.lists_trunks()
        && let Some(first) = hop.texts().first()
    {
        return NextHop::Host { host: Host::Name(first.clone().into()), port: SIP_PORT };
    }
    let alone = match hop.texts() {
        [alone] => split_host_port(alone),
        _ => None,
    };
    match alone.map(|(name, port)| (host(name), port)) {
        Some((Host::Ip(ip), port)) => NextHop::Addr(SocketAddr::new(ip, port)),
        Some((host @ Host::Name(_), port)) => NextHop::Host { host, port },
        None => NextHop::Host { host: Host::Name(hop.texts().join(",").into()), port: SIP_PORT },
    }
}

fn to_hop(text: &str, weight: Option<u32>) -> Option<Hop> {
    let plain = |(name, port)| Query {
        name: host(name).to_string().into(),
        port,
        choice: call::Choice::default(),
    };
    Some(Hop { at: split_host_port(text).map(plain).or_else(|| Query::read(text))?, weight })
}

impl crate::sections::next_hops::Group {
    /// What an engine is told of the group.
    pub(crate) fn resolved(&self) -> Group {
        Group {
            name: self.name.clone().into(),
            hops: self.to.iter().filter_map(|hop| to_hop(hop.at(), hop.weight())).collect(),
            watch_every: (self.watch_s > 0).then(|| Duration::from_secs(self.watch_s)),
            is_of_tenant: false,
        }
    }
}

/// The file's groups of next hops: those that have a name, and the lists of the routes.
pub(crate) fn hops(config: &Resolved) -> Vec<Group> {
    let named = config.next_hops.iter().map(crate::sections::next_hops::Group::resolved);
    let trunks = config.trunk.iter().filter(|trunk| trunk.registers_as.is_none());
    let named = named.chain(trunks.map(|trunk| trunk.servers()));
    let routes =
        config.routing_tables().flat_map(|b2bua| &b2bua.routes).map(|route| &route.next_hop);
    let default = config.routing_tables().filter_map(|b2bua| b2bua.next_hop.as_ref());
    let of_hosts = default.chain(routes).filter(|hop| !hop.lists_trunks());
    let texts = of_hosts.map(crate::sections::next_hops::NextHop::texts);
    // A next hop with a transport, or without a port, is a list of one.
    let is_list = |texts: &&[String]| match texts {
        [alone] => split_host_port(alone).is_none() && Query::read(alone).is_some(),
        _ => true,
    };
    let mut seen = std::collections::BTreeSet::new();
    let lists = texts.filter(is_list).filter(|texts| seen.insert(*texts)).map(|texts| Group {
        name: texts.join(",").into(),
        hops: texts.iter().filter_map(|text| to_hop(text, None)).collect(),
        watch_every: Some(Duration::from_secs(crate::sections::next_hops::watch_s())),
        is_of_tenant: false,
    });
    named.chain(lists).collect()
}

/// Whether a call may have more than one address to go to, so that it matters that one refuses.
pub fn may_choose(config: &Config) -> bool {
    !config.trunk.is_empty()
        || config.why_no_objects().is_none()
        || config.routing_tables().map(b2bua_config).any(|b2bua| {
            let routed = b2bua.routes.into_iter().map(|route| route.next_hop);
            let mut all = b2bua.default_next_hop.into_iter().chain(routed);
            all.any(|hop| matches!(hop, NextHop::Host { .. }))
        })
}

/// The relays of an engine.
pub fn relays(config: &Config) -> Vec<host::relays::Relay> {
    let host_of = |name: &str| {
        let member = config.member.as_ref()?;
        let host = member.relays.get(name)?;
        Some(host::relays::RelayHost {
            site: host.site,
            is_further: host.is_further,
            is_own: member.edge_here.is_some() && host.site == member.site && !host.is_further,
            calls_max: host.calls_max,
        })
    };
    let all = config.media.iter().flat_map(|media| &media.relays);
    let known = all.map(|relay| host::relays::Relay {
        name: relay.name.clone(),
        control: relay.control,
        site: relay.site,
        host: host_of(&relay.name),
    });
    known.collect()
}

/// The fitness core of an edge or a witness of a deployment. Each start is an `incarnation`.
pub fn fitness(config: &Config, incarnation: u64) -> Option<balancer::fitness::Config> {
    let section = config.member.as_ref()?.fitness.as_ref()?;
    let member = |prober: &crate::sections::member::Prober| balancer::fitness::Member {
        name: prober.name.clone(),
        site: SiteId(prober.site),
        public: prober.public,
        private: prober.private,
        edge: prober.edge,
    };
    if section.probers.len() < 2 {
        return None;
    }
    let probation_ms = config.balancer.as_ref().map_or(0, |balancer| balancer.healthy_after_ms);
    let me = section.probers.iter().position(|prober| prober.name == section.host)?;
    let failover_after = config.site.failover_after_ms.map(Duration::from_millis);
    let pings = config.registrar.as_ref().and_then(|section| section.phones(config).keep_alive);
    let beacons = section.probers[me].public;
    let mover = config.member.as_ref()?.mover.as_ref();
    Some(balancer::fitness::Config {
        failover_after: failover_after.unwrap_or(balancer::FAILOVER_AFTER),
        sip: section.moving_address.unwrap_or_else(|| sip_source(config, me, beacons)),
        members: section.probers.iter().map(member).collect(),
        further: section.further.iter().map(member).collect(),
        me,
        incarnation,
        secret: secret(config),
        shares_address: section.shares_address,
        moves: mover.is_some(),
        dns_ttl: Duration::from_secs(mover.map_or(0, |mover| mover.dns_ttl_s)),
        runs_relays: section.runs_relays,
        has_listeners: !config.listener.is_empty(),
        pings_phones: pings.is_some_and(|pings| pings.asks),
        probation: Duration::from_millis(probation_ms),
    })
}

/// Where peers see the SIP of an edge come from. Behind NAT, no socket has that address.
fn sip_source(config: &Config, edge: usize, beacons: SocketAddr) -> SocketAddr {
    let fixed = fixed_edges(config).into_iter().nth(edge);
    let mut own = fixed.into_iter().flat_map(|edge| edge.public);
    let Edge { host, port } = own_edge(config);
    let shared = SocketAddr::new(host.ip().unwrap_or(beacons.ip()), port);
    own.find(|address| address.is_ipv4() == beacons.is_ipv4()).unwrap_or(shared)
}

/// The IP versions that SIP of this process can be sent by.
pub fn family(sip: &crate::sections::sip::Sip) -> Family {
    match (sip.listen, &sip.edge) {
        (Some(listen), _) if listen.ip() == Ipv6Addr::UNSPECIFIED => Family::Both,
        (Some(listen), _) => Family::Only { v4: listen.is_ipv4() },
        (None, edge) => {
            let advertised = split_host_port(&sip.advertise).and_then(|(name, _)| host(name).ip());
            let balancer = edge.as_ref().and_then(|edge| edge.balancers.first());
            let ip = advertised.or(balancer.map(SocketAddr::ip));
            Family::First { v4: ip.is_none_or(|ip| ip.is_ipv4()) }
        }
    }
}

/// The policy at the start: as configured, version 1.
pub fn policy(balancer: &Balancer) -> balancer::Policy {
    let sites = balancer.site.iter().map(|site| SiteId(site.id));
    let mut policy = balancer::Policy::own_calls(sites);
    policy.weights = balancer.site.iter().map(|site| (SiteId(site.id), site.weight)).collect();
    for (home, by) in &balancer.serves {
        if let Ok(home) = home.parse() {
            policy.serves.insert(SiteId(home), SiteId(*by));
        }
    }
    policy
}

/// The settings of a balancer.
pub fn balancer(config: &Config, balancer: &Balancer) -> balancer::Config {
    let sites: BTreeMap<SiteId, Vec<SocketAddr>> =
        balancer.site.iter().map(|site| (SiteId(site.id), site.engines.clone())).collect();
    let mut core = balancer::Config::new(sites, secret(config), policy(balancer));
    core.regions = crate::sections::regions::resolved(config);
    core.own_name = balancer.advertise.as_deref().and_then(|text| {
        let (host, port) = crate::sections::listeners::host_and_port(text)?;
        Some(edge::OwnName::new(ours(config), crate::sections::listeners::in_uri(host), port))
    });
    core.aims_drills = config.member.is_some();
    core.ping_every = Duration::from_millis(balancer.ping_ms);
    core.down_after = Duration::from_millis(balancer.down_after_ms);
    core.route_memory = Duration::from_millis(64 * config.timers.t1_ms);
    let backup = |site: &BalancerSite| Some((SiteId(site.id), SiteId(balancer.backup_of(site)?)));
    let orderable = balancer.site.iter().filter(|site| !site.admin.0.is_empty());
    core.health = balancer::health::Config {
        backups: balancer.site.iter().filter_map(backup).collect(),
        orderable: orderable.map(|site| SiteId(site.id)).collect(),
        dead_after: Duration::from_millis(balancer.dead_after_ms),
        healthy_after: Duration::from_millis(balancer.healthy_after_ms),
        auto_failover: balancer.auto_failover == Some(true),
    };
    core.fails_over_with_witness =
        balancer.auto_failover.is_none() && balancer.site.iter().all(|it| backup(it).is_some());
    core
}

/// `life`: grows with each start.
pub fn witness(config: &Config, witness: &Witness, life: u64) -> balancer::witness::Config {
    let target = |target: &Target| (SiteId(target.site), target.address.0.clone());
    balancer::witness::Config {
        name: witness.name.clone(),
        life,
        listen: witness.listen,
        targets: witness.target.iter().map(target).collect(),
        report_to: witness.report_to.0.clone(),
        interval: Duration::from_millis(witness.interval_ms),
        timeout: Duration::from_millis(witness.timeout_ms),
        secret: secret(config),
    }
}

/// The IP versions that SIP can be sent by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// The socket takes one version: IPv4, or IPv6.
    Only {
        /// IPv4, or else IPv6.
        v4: bool,
    },
    /// A balancer sends, whose socket is not known here: addresses of this version come first.
    First {
        /// IPv4, or else IPv6.
        v4: bool,
    },
    /// The socket takes both.
    Both,
}

impl Family {
    /// The addresses that can be used, best first.
    pub fn of(self, mut found: Vec<engine::next_hops::Server>) -> Vec<engine::next_hops::Server> {
        match self {
            Self::Only { v4 } => found.retain(|one| one.place.addr.is_ipv4() == v4),
            Self::First { v4 } => {
                found.sort_by_key(|one| (one.rank, one.place.addr.is_ipv4() != v4))
            }
            Self::Both => {}
        }
        found
    }
}

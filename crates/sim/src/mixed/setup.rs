//! The configuration of the sites: what a file would say for the workloads of a run. Every other
//! setting is the cores' own default.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;

use admission::{Bounds, Hashes, Name, Peers, TrustedPeer, User};
use applications::b2bua::{self, B2bua, Match, Route};
use applications::lamp::Shown;
use applications::lines::Lines;
use applications::registrar::{self, Registrar};
use applications::ring::Ring;
use applications::transfer::Transfer;
use balancer::{FAILOVER_AFTER, Timers};
use call::Setting;
use call::media::{MediaSetting, RouteMedia};
use engine::Engine;
use engine::next_hops::{Group, Query, Server};
use interface::host::Deployed;
use interface::{Relay, Value, json};
use servlet::container::ListedTrunk;
use servlet::{Application, NextHop};
use sip_message::{Bytes, Host};
use vocab::{EngineId, TokenSecret};

use super::bills::Billing;
use super::layout::{DOMAIN, EDGE, Front, Layout, Place, engine_address, inner_address, site_id};
use super::line::PASSWORD;
use super::net::Net;
use super::planted::Bug;
use super::relays::Farm;
use super::sound;

/// How long a user's phones ring before the call is forwarded.
pub(super) const RING_S: u32 = 4;
/// Outside minutes that no run uses up.
const PLENTY: u32 = 100_000;

pub(super) type Process = host::Host<host::Pool<Engine>>;

#[derive(Default)]
pub(super) struct Setup {
    /// The PBXs that register as one of the users.
    pub(super) pbxs: Vec<applications::ring::Pbx>,
    /// The engines of each site, as with `limits.threads`; 0 stands for one.
    pub(super) engines: usize,
    /// All of this belongs to a tenant.
    pub(super) is_tenant: bool,
    /// Who may call without a login.
    pub(super) peers: Vec<IpAddr>,
    /// Where the calls of the first trunk come from.
    pub(super) carrier: Vec<SocketAddr>,
    /// In place of [`RING_S`].
    pub(super) ring_s: Option<u32>,
    /// The calls of a user are found by the label that a bound gives them.
    pub(super) user_bounds: Bounds,
    /// What calls show in `dialog`; pick-up needs it.
    pub(super) shown: Option<Shown>,
    /// The next hop for each beginning of a number.
    pub(super) routes: Vec<(String, SocketAddr)>,
    /// The same where the next hop is a group or a host name.
    pub(super) named_routes: Vec<(String, String)>,
    /// The trunks that all other calls try, in this order.
    pub(super) carriers: Vec<String>,
    pub(super) groups: Vec<Group>,
    /// What the DNS has.
    pub(super) hosts: BTreeMap<Bytes, Vec<SocketAddr>>,
    pub(super) trunks: Vec<call::trunk::Trunk>,
    pub(super) relays: Option<Rc<RefCell<Farm>>>,
    /// `media.relay`, in place of `never`.
    pub(super) relay: Option<Relay>,
    /// Each user, with the targets of the calls that none of the user's phones takes.
    pub(super) users: BTreeMap<String, Vec<String>>,
    /// The public number of each user who has one.
    pub(super) numbers: BTreeMap<String, String>,
    pub(super) recordings: applications::recording::Recordings,
    /// The one prefix that users may dial outside, in place of all.
    pub(super) user_dial: Option<&'static str>,
    /// The user who has `record`.
    pub(super) recorded_user: Option<String>,
    /// The applications in front of the one that rings users.
    pub(super) chain: Vec<Deployed>,
    /// The destinations that stand behind the lamps of the callers, as in the product.
    pub(super) destinations: Vec<Deployed>,
    pub(super) voicemail: Option<applications::voicemail::Voicemail>,
    /// The numbers of the parking slots.
    pub(super) slots: Vec<String>,
    pub(super) tenant_bounds: Bounds,
    /// With this the sites have events, and each adds its own here.
    pub(super) feed: Option<Rc<RefCell<Vec<admin_api::call_event::CallEvent>>>>,
    /// The feature codes. With them, each site has a directory for the switches.
    pub(super) codes: Option<applications::switch::Codes>,
    /// The sites save their lasting records.
    pub(super) saves: bool,
    /// With this the sites have `[accounting]`, and their bills are judged.
    pub(super) billing: Option<Billing>,
    /// `registrar.refresh_s`.
    pub(super) refresh_s: Option<u32>,
    /// `timers.call_max_s`.
    pub(super) call_max_s: u32,
    /// `outside_minutes_per_day` of the tenant if there is one, and else of each user. Without it,
    /// they have more than any run can use.
    pub(super) minutes_per_day: Option<u32>,
    /// The directory verifies no login, as if it had changed while no engine looked.
    pub(super) denies_logins: bool,
}

impl Setup {
    /// The process of a site, in its present life.
    pub(super) fn host(&self, net: &Net, site: usize) -> host::Config<host::Pool<Engine>> {
        let Net { layout, .. } = net;
        let start = net.lives[Place::Site(site).index()];
        let (config, engine) = (site_config(layout, site), self.engine(net, site));
        let (name, edge) = (format!("site {}", site + 1), edge(layout, &engine.setting.secret));
        let make = |config| Ok::<_, std::convert::Infallible>(Engine::new(config));
        let (id, Ok(core)) = (engine.engine, host::Pool::new(&engine, self.engines, make));
        let engine = host::EngineConfig { core, id, name, connect: Vec::new(), edge };
        let mut tier = config.lone_tier(start);
        tier.replica.pace.awaits_backup = layout.is_acknowledged;
        tier.gate.applies_first = layout.is_acknowledged;
        if self.saves {
            tier.replica.saves = replica::Saves::All;
        }
        let timers = Timers::of(FAILOVER_AFTER);
        tier.gate.heartbeat_every = timers.heartbeat_every;
        tier.gate.silent_after = timers.silent_after;
        host::Config { site: config, start, engine: Some(engine), tier: Some(tier) }
    }

    pub(super) fn engine(&self, net: &Net, site: usize) -> engine::Config {
        let (start, config) =
            (net.lives[Place::Site(site).index()], site_config(&net.layout, site));
        let id = EngineId(start << 8 | site as u64);
        let mut setting = self.setting(site, net.secret(Place::Site(site)), net.bug);
        setting.protection.is_acknowledged = net.layout.is_acknowledged;
        let mut rules = self.admission();
        if self.is_tenant {
            hand_to_tenant(&mut setting, &mut rules);
        }
        engine::Config {
            start,
            backup: config.backup_to,
            next_hops: self.groups.clone(),
            admission: Some(rules),
            ..joined_cores::engine_config(id, config.lone_view(start), setting)
        }
    }

    fn setting(&self, site: usize, secret: TokenSecret, bug: Option<Bug>) -> Setting {
        let route = |(prefix, hop): &(String, SocketAddr)| Route {
            when: Match::prefix(prefix),
            next_hop: NextHop::Addr(*hop),
            host: None,
        };
        let named = |(prefix, name): &(String, String)| Route {
            when: Match::prefix(prefix),
            next_hop: NextHop::Host { host: Host::Name(name.clone().into()), port: 5060 },
            host: b2bua::Domain::read("carrier.example"),
        };
        let routes =
            self.routes.iter().map(route).chain(self.named_routes.iter().map(named)).collect();
        let b2bua = self.b2bua(routes);
        let domains = vec![DOMAIN.to_owned()];
        let registrar = registrar::Config {
            domains: domains.clone(),
            redirects: false,
            refresh: self.refresh_s.unwrap_or(u32::MAX),
            ..Default::default()
        };
        let applications: Vec<Arc<dyn Application>> =
            vec![Arc::new(b2bua), Arc::new(Registrar::new(registrar))];
        let edge = call::Edge { host: Host::Ip(EDGE.ip()), port: EDGE.port() };
        let mut setting = Setting::new(site_id(site), secret, edge, applications);
        setting.chain.clone_from(&self.chain);
        setting.limits.duration_max_s = self.call_max_s;
        setting.phones.may_rest = true;
        setting.accounts = self.billing.is_some();
        setting.emits_events = self.feed.is_some();
        setting.trunks = Arc::new(self.trunks.clone());
        setting.media = self.relays.as_ref().map(|_| self.media());
        setting.packages = applications::packages::all();
        if !self.users.is_empty() {
            let named = self.named_routes.iter().map(|(prefix, _)| prefix.clone());
            let routed =
                self.routes.iter().map(|(prefix, _)| prefix.clone()).chain(named).collect();
            let pbxs = self.pbxs.clone();
            let ring =
                Ring { domains, host: EDGE.ip().to_string(), routed, pbxs, ..Ring::default() };
            let lines = |shown| Lines {
                shown,
                pickup: Some("**".into()),
                domains: ring.domains.clone(),
                recordings: self.recordings.clone(),
            };
            setting.chain.extend(self.shown.map(lines).map(Deployed::of));
            setting.chain.extend(self.destinations.iter().cloned());
            setting.chain.push(
                Ring {
                    has_voicemail: self.voicemail.is_some(),
                    ring_s: self.ring_s.unwrap_or(RING_S),
                    shown: self.shown,
                    recordings: self.recordings.clone(),
                    has_relays: self.recordings.domain.is_some(),
                    ..ring
                }
                .deployed(),
            );
            setting.chain.extend(self.voicemail.clone().map(Deployed::of));
            setting.chain.push(Deployed::of(Transfer { has_relays: self.relays.is_some() }));
        }
        bug.iter().for_each(|bug| bug.in_setting(site, &mut setting));
        setting
    }

    fn b2bua(&self, routes: Vec<Route>) -> B2bua {
        let mut config = b2bua::Config { routes, is_closed: true, ..Default::default() };
        if self.carriers.is_empty() {
            return B2bua::new(config);
        }
        let names = self.carriers.iter().cloned();
        let trunks = names.map(|name| ListedTrunk { name, weight: None }).collect();
        config.lists.insert(config.routes.len(), b2bua::TrunkList { trunks, ..Default::default() });
        B2bua::new(config).with_trunks(Arc::new(super::trunk::Domains))
    }

    fn media(&self) -> MediaSetting {
        let relayed = self.routes.iter().filter(|(prefix, _)| prefix.starts_with(sound::PREFIX));
        let routes = relayed.map(|(_, hop)| RouteMedia {
            to: (*hop).into(),
            relay: Some(Relay::Always),
            profile: None,
        });
        MediaSetting {
            relay: self.relay.unwrap_or(Relay::Never),
            routes: routes.collect(),
            music: Some("tone:music".into()),
            transcodes: true,
            probes_direct_calls: true,
        }
    }

    /// What a process tells its host of the trunks.
    pub(super) fn trunks(&self) -> host::Input {
        let names = self
            .trunks
            .iter()
            .filter(|trunk| trunk.register.is_some())
            .map(|trunk| trunk.name.clone());
        host::Input::Trunks(names.map(host::Trunk::registering).collect())
    }

    pub(super) fn note_events(&self, events: &call::Events, epoch: vocab::Epoch) {
        if let Some(feed) = &self.feed {
            feed.borrow_mut().extend(host::events::read(events, epoch));
        }
    }

    /// The answer of the DNS.
    pub(super) fn find(&self, query: Query) -> engine::Input {
        let server = |addr: &SocketAddr| Server {
            place: call::Peer::from(*addr).into(),
            rank: (0, 0),
            weight: None,
        };
        let servers = self.hosts.get(&query.name).into_iter().flatten().map(server).collect();
        engine::Input::Found { query, servers, is_partial: false }
    }

    fn admission(&self) -> admission::Config {
        let networks = self.peers.iter().filter_map(|ip| ip.to_string().parse().ok()).collect();
        let dial = Some(vec!["*".into()]);
        let peer = TrustedPeer { name: "pbx".into(), networks, dial, ..TrustedPeer::default() };
        let networks = self.carrier.iter().filter_map(|it| it.to_string().parse().ok()).collect();
        let name = self.trunks.first().map(|trunk| trunk.name.clone()).unwrap_or_default();
        let carrier = TrustedPeer { name, networks, ..TrustedPeer::default() };
        admission::Config {
            domains: vec![DOMAIN.to_owned()],
            edge: Some(Host::Ip(EDGE.ip())),
            peers: Peers::from_iter([carrier, peer]),
            tenant_minutes_per_day: self.minutes_per_day.or(Some(PLENTY)),
            slots: self.slots.clone(),
            tenant_bounds: self.tenant_bounds,
            pbxs: self.pbxs.iter().map(of_admission).collect(),
            pickup: Some("**".into()),
            ..admission::Config::default()
        }
    }

    fn owner_of(&self, number: &str) -> Option<&String> {
        self.numbers.iter().find(|(_, own)| *own == number).map(|(user, _)| user)
    }

    /// What the directory says of somebody who logs in.
    pub(super) fn who_is(&self, Name { name, domain }: &Name) -> Option<Arc<User>> {
        let name = self.owner_of(name).unwrap_or(name);
        let minutes = if self.is_tenant { None } else { self.minutes_per_day };
        self.users.contains_key(name).then(|| {
            Arc::new(User {
                name: name.clone(),
                domain: domain.clone(),
                hashes: Hashes::of(name, domain, PASSWORD),
                bounds: self.user_bounds,
                outside_minutes_per_day: minutes.or(Some(PLENTY)),
                dial: vec![self.user_dial.unwrap_or("*").into()],
                numbers: self.numbers.get(name).into_iter().cloned().collect(),
                number: self.numbers.get(name).cloned(),
                ..User::default()
            })
        })
    }

    /// The directory's reply to a question to the service `users`.
    pub(super) fn describe(&self, question: &Value) -> Value {
        let uri = question["user"].as_str().unwrap_or_default();
        let name = uri.strip_prefix("sip:").and_then(|rest| rest.split('@').next());
        let owner = name.and_then(|number| self.owner_of(number));
        let name = owner.map(String::as_str).or(name);
        let forward = name.and_then(|name| self.users.get(name));
        let mut entry = json!({
            "known": forward.is_some(), "forward": forward.cloned().unwrap_or_default(),
            "ring": "all", "ring_s": null, "relay": null, "dial": ["*"],
            "record": name.is_some() && name == self.recorded_user.as_deref(),
        });
        if let Some(owner) = owner {
            entry["owner"] = format!("sip:{owner}@{DOMAIN}").into();
        }
        entry
    }
}

fn of_admission(pbx: &applications::ring::Pbx) -> admission::Pbx {
    admission::Pbx {
        name: pbx.trunk.clone(),
        blocks: pbx.blocks.clone(),
        user: pbx.user.clone().map(|name| Name { name, domain: DOMAIN.into() }),
        ..admission::Pbx::default()
    }
}

/// Leaves the operator without users and routes, so that a call which forgets its tenant fails.
fn hand_to_tenant(setting: &mut Setting, rules: &mut admission::Config) {
    setting.tenants.insert(DOMAIN.into(), Box::new(setting.clone()));
    setting.chain.retain(|it| it.name == interface::identity::TRANSFER);
    setting.retired.extend([
        Deployed::of(applications::group::Groups::default()),
        Deployed::of(applications::queue::Queues::default()),
        Deployed::of(applications::parking::Parking::default()),
    ]);
    setting.applications =
        vec![Arc::new(B2bua::new(b2bua::Config { is_closed: true, ..Default::default() }))];
    let of_tenant = |peer| TrustedPeer { serves: admission::Serves::Tenant(DOMAIN.into()), ..peer };
    rules.peers = rules.peers.to_vec().into_iter().map(of_tenant).collect();
    let own = admission::Config { tenant: Some(DOMAIN.into()), ..rules.clone() };
    rules.tenants.insert(DOMAIN.into(), own.into());
    rules.domains = vec!["operator.example".into()];
}

fn site_config(layout: &Layout, site: usize) -> host::SiteConfig {
    let others = (0..layout.sites).filter(|other| *other != site);
    host::SiteConfig {
        here: site_id(site),
        peers: others.map(|other| (site_id(other), vec![engine_address(other)])).collect(),
        backup_to: Some(site_id(layout.backup_of(site))),
    }
}

fn edge(layout: &Layout, secret: &TokenSecret) -> Option<host::EdgeConfig> {
    (layout.front != Front::Foreign).then(|| host::EdgeConfig {
        secret: secret.clone(),
        edges: (0..layout.balancers()).map(inner_address).collect(),
        near: None,
        have_own_addresses: false,
        ours: EDGE.to_string().into(),
    })
}

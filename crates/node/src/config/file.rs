//! The keys of the configuration file, with their types and defaults. Unknown keys are refused.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::admission::{Admission, Trusted};
use super::applications::{Applications, Installed};
use super::database::Database;
use super::next_hops::{Group, NextHop};
use super::queue::Queue;
use super::registrar::Registrar;
use super::services::Service;
use super::spill::Spill;
use super::tls::TlsFiles;
use super::users::{User, Users};
use super::witness::Witness;

/// What a process does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Engine, replica and gate in one thread.
    #[default]
    All,
    /// Replica and gate; engines connect to it.
    State,
    /// An engine that connects to a `state` process.
    Engine,
    /// The SIP-aware edge of several sites.
    Balancer,
    /// Probes sites from outside.
    Witness,
    /// The tap of a relay, and nothing else.
    Tap,
}

impl Role {
    /// The word in the file.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::State => "state",
            Self::Engine => "engine",
            Self::Balancer => "balancer",
            Self::Witness => "witness",
            Self::Tap => "tap",
        }
    }

    /// It takes SIP and runs applications.
    #[must_use]
    pub fn has_engine(self) -> bool {
        matches!(self, Self::All | Self::Engine)
    }

    /// It keeps calls and talks to other sites.
    #[must_use]
    pub fn has_tier(self) -> bool {
        matches!(self, Self::All | Self::State)
    }

    /// It is of a site, and not of the deployment.
    #[must_use]
    pub fn is_of_site(self) -> bool {
        matches!(self, Self::All | Self::State | Self::Engine)
    }
}

/// A whole file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// What the process does; `--role` overrides it.
    #[serde(default)]
    pub role: Role,
    /// Whose dialling plan numbers are read by, which is put into `plan`.
    pub country: Option<String>,
    /// How numbers are dialled.
    #[serde(skip)]
    pub plan: telephone::Plan,
    /// The site.
    pub site: Site,
    /// SIP towards the outside.
    pub sip: Option<Sip>,
    /// Where connections are accepted.
    #[serde(default)]
    pub listener: Vec<super::listeners::Listener>,
    /// The bounds of connections, and the TLS of those that Rehome opens.
    #[serde(default)]
    pub connections: super::listeners::Connections,
    /// RFC 3261 timers.
    #[serde(default)]
    pub timers: Timers,
    /// RFC 4028 session timers.
    #[serde(default)]
    pub session_timer: SessionTimer,
    /// The back-to-back user agent application.
    pub b2bua: Option<B2bua>,
    /// How the phones of users ring.
    pub ring: Option<super::ring::Ring>,
    /// Which applications run, and in what order.
    #[serde(default)]
    pub applications: Applications,
    /// The sections of applications, which are read into `installed`.
    #[serde(default)]
    pub application: BTreeMap<String, IgnoredAny>,
    /// The names that the program and the file have, also in a role that runs no application.
    #[serde(skip)]
    pub application_names: BTreeSet<String>,
    /// The applications that this process runs.
    #[serde(skip)]
    pub installed: Installed,
    /// The link between engines and the state tier.
    pub tier: Option<Tier>,
    /// Where the state processes of the site agree; without it, one is alone.
    pub coordination: Option<Coordination>,
    /// Other sites.
    pub sites: Option<Sites>,
    /// How calls cross to other sites.
    #[serde(default)]
    pub crossing: Crossing,
    /// The server that keeps other sites' batches; without it, a file does.
    pub queue: Option<Queue>,
    /// Where calls are kept that are steady for long.
    pub database: Option<Database>,
    /// When they go there.
    pub spill: Option<Spill>,
    /// Where calls that ended are written down.
    pub accounting: Option<Accounting>,
    /// Where an engine sends a copy of each SIP message.
    pub capture: Option<super::capture::Capture>,
    /// The SNMP daemon through which the process is watched.
    pub snmp: Option<super::snmp::Snmp>,
    /// Where recordings are kept.
    pub storage: Option<super::storage::Section>,
    /// Phones and boxes can subscribe.
    pub notifier: Option<super::notifier::Section>,
    /// The event packages of the program that the file asks for.
    #[serde(skip)]
    pub packages: super::notifier::Packages,
    /// Each user has a box for messages.
    pub voicemail: Option<applications::voicemail::Voicemail>,
    /// The sections of voice menus, which are read into `menus`.
    #[serde(default)]
    pub menu: Vec<super::menu::Section>,
    /// The application of the voice menus.
    #[serde(skip)]
    pub menus: Option<applications::menu::Menus>,
    /// Whom applications may ask and tell, by name.
    #[serde(default)]
    pub service: BTreeMap<String, Service>,
    /// The relays of sound.
    pub media: Option<super::media::Media>,
    /// Next hops under one name.
    #[serde(default)]
    pub next_hops: Vec<Group>,
    /// Accounts with carriers.
    #[serde(default)]
    pub trunk: Vec<super::trunk::Trunk>,
    /// Calls are signed, and those of others verified.
    pub stir_shaken: Option<super::stir_shaken::Section>,
    /// Users that are registered here.
    pub registrar: Option<Registrar>,
    /// Who may begin what.
    pub admission: Option<Admission>,
    /// Trunks and session border controllers.
    #[serde(default)]
    pub peer: Vec<Trusted>,
    /// Where the users are kept, who log in and are rung.
    pub users: Option<Users>,
    /// Users that stand in this file.
    #[serde(default)]
    pub user: Vec<User>,
    /// Bounds.
    #[serde(default)]
    pub limits: Limits,
    /// The admin API.
    pub admin: Option<Admin>,
    /// The certificate of this process; its links and its admin API are plain when absent.
    pub tls: Option<super::closed::Section>,
    /// The balancer role.
    pub balancer: Option<Balancer>,
    /// Who is at home at which site of a balancer.
    #[serde(default)]
    pub region: Vec<super::regions::Region>,
    /// The witness role.
    pub witness: Option<Witness>,
    /// This process is the tap of a relay, beside its role.
    pub tap: Option<super::tap::Tap>,
    /// The rooms of the built-in application.
    #[serde(default)]
    pub conference: Vec<applications::conference::Room>,
    /// The file that all this was read from.
    #[serde(skip)]
    pub source: super::source::Source,
    /// Shared by all copies of the configuration of a process.
    #[serde(skip)]
    pub(crate) keyring: std::sync::Arc<std::sync::OnceLock<crate::keyring::Keyring>>,
    /// Faults that tests may ask for.
    #[serde(default)]
    pub test: Test,
}

/// `[site]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Site {
    /// From 1 up, the same everywhere. A balancer and a witness have none.
    #[serde(default)]
    pub id: u16,
    /// Start count and inbound queue. Roles `all` and `state`.
    pub data_dir: Option<PathBuf>,
    /// 64 hexadecimal digits, the same at every site; 96 after a rotation.
    pub secret: Option<Secret>,
    /// A file that holds them.
    pub secret_file: Option<PathBuf>,
    /// A dead site is given up within this time: it derives the timers that the file does not set.
    pub failover_after_ms: Option<u64>,
    /// Refuses plain frames between balancers and engines, and storage connections without TLS.
    #[serde(default)]
    pub require_encryption: bool,
}

/// 64 hexadecimal digits that are never printed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(pub String);

/// The usual error would quote a secret that stands without quotes.
impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let unquoted = "invalid type: a secret without quotes, expected a string";
        String::deserialize(from).map(Self).map_err(|_| serde::de::Error::custom(unquoted))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// `[sip]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sip {
    /// The DNS servers that the names of SIP peers are looked up at; none: those of the system.
    #[serde(default)]
    pub dns_servers: Vec<SocketAddr>,
    /// Whether NAPTR and SRV records may lead to SCTP.
    #[serde(default)]
    pub dns_sctp: bool,
    /// `host:port` that Via and Contact name. It outlives the site: the edge's, where there is one.
    pub advertise: String,
    /// Direct mode: plain SIP over UDP here.
    pub listen: Option<SocketAddr>,
    /// Framed mode: SIP comes from balancers.
    pub edge: Option<Edge>,
    /// Receive buffer asked of the kernel.
    #[serde(default = "receive_buffer_bytes")]
    pub receive_buffer_bytes: usize,
    /// When a peer is taken to be behind NAT.
    #[serde(default)]
    pub nat: Nat,
    /// Which routes are followed that a request brings along beyond us.
    #[serde(default)]
    pub follow_route: FollowRoute,
}

/// `sip.nat`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Nat {
    /// Its Contact names a private address, and not the one that it sends from.
    #[default]
    Auto,
    /// Its Contact is not where it sends from.
    Always,
    /// Never: requests go to the Contact.
    Never,
}

/// `sip.follow_route`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FollowRoute {
    /// Those that lead back to the sender, as an IMS core wants its calls back.
    #[default]
    Sender,
    /// All: for peers that are trusted, as they could have us send anywhere.
    Any,
}

fn receive_buffer_bytes() -> usize {
    4 * 1024 * 1024
}

/// `sip.edge`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Edge {
    /// Where balancers send.
    pub listen: SocketAddr,
    /// The balancers' inner addresses.
    pub balancers: Vec<SocketAddr>,
}

/// `[timers]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Timers {
    /// RFC 3261 T1.
    pub t1_ms: u64,
    /// RFC 3261 T2.
    pub t2_ms: u64,
    /// RFC 3261 T4.
    pub t4_ms: u64,
    /// An unanswered INVITE is cancelled after this.
    pub ring_max_s: u64,
    /// A call is ended so long after its answer; 0: never.
    pub call_max_s: u32,
}

impl Default for Timers {
    fn default() -> Self {
        Self { t1_ms: 500, t2_ms: 4_000, t4_ms: 5_000, ring_max_s: 180, call_max_s: 0 }
    }
}

/// `[session_timer]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SessionTimer {
    /// Session-Expires that is asked for.
    pub expires_s: u32,
    /// Least Session-Expires that is accepted.
    pub min_se_s: u32,
}

impl Default for SessionTimer {
    fn default() -> Self {
        Self { expires_s: 1_800, min_se_s: 90 }
    }
}

/// `[b2bua]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct B2bua {
    /// What calls go on to when no route matches.
    pub next_hop: Option<NextHop>,
    /// What that next hop wants as the host of the Request-URI.
    pub host: Option<String>,
    /// When the sound of calls to that next hop is relayed, in place of `media.relay`.
    pub relay: Option<interface::Relay>,
    /// How that next hop wants its sound. With it, every call there is relayed.
    pub profile: Option<call::media::order::Profile>,
    /// The first one that matches wins.
    #[serde(default)]
    pub routes: Vec<Route>,
    /// Calls in set-up cross to the other site at their first 1xx with a To tag.
    #[serde(default)]
    pub early: bool,
}

/// One of `b2bua.routes`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// Matches request-URIs whose user part, or number, begins with it.
    pub user_prefix: Option<String>,
    /// Matches request-URIs of this host.
    pub domain: Option<String>,
    /// What its calls go on to.
    pub next_hop: NextHop,
    /// What that next hop wants as the host of the Request-URI.
    pub host: Option<String>,
    /// When the sound of calls to that next hop is relayed, in place of `media.relay`.
    pub relay: Option<interface::Relay>,
    /// How that next hop wants its sound. With it, every call there is relayed.
    pub profile: Option<call::media::order::Profile>,
}

/// `[tier]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tier {
    /// Role `state`: engines connect here.
    pub listen: Option<SocketAddr>,
    /// Role `engine`: state processes, one or several; the others are learned from them.
    #[serde(default)]
    pub connect: Addresses,
    /// Its name in logs and on the console. Of a state process among several: unique in the site,
    /// and kept when it starts again.
    #[serde(default)]
    pub name: String,
    /// Role `state`: where others reach `listen`, when that is another address.
    pub advertise: Option<SocketAddr>,
    /// Role `state` with `[coordination]`: the partition that this process serves, from 0.
    #[serde(default)]
    pub partition: u16,
    /// Partitions to which the site's slots are dealt when it is founded.
    #[serde(default = "one")]
    pub partitions: u16,
    /// Replicas that each partition should have: fewer are told as lost redundancy.
    #[serde(default = "one")]
    pub replicas: u16,
}

fn one() -> u16 {
    1
}

/// One address or a list of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "OneOrMany")]
pub struct Addresses(pub Vec<SocketAddr>);

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected an address, or a list of addresses")]
enum OneOrMany {
    One(SocketAddr),
    Many(Vec<SocketAddr>),
}

impl From<OneOrMany> for Addresses {
    fn from(addresses: OneOrMany) -> Self {
        match addresses {
            OneOrMany::One(address) => Self(vec![address]),
            OneOrMany::Many(addresses) => Self(addresses),
        }
    }
}

/// `[coordination]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Coordination {
    /// `http://host:port` or `https://host:port` of each member of etcd, tried in turn.
    pub endpoints: Vec<String>,
    /// Before each key; `/rehome/site<ID>` when absent.
    pub prefix: Option<String>,
    /// Taken from configurations of 0.1, and without effect.
    pub ttl_ms: Option<u64>,
    /// For one request to one endpoint.
    #[serde(default = "timeout_ms")]
    pub timeout_ms: u64,
    /// User of etcd's authentication.
    pub user: Option<String>,
    /// A file that holds the user's password.
    pub password_file: Option<PathBuf>,
    /// What was read from it.
    #[serde(skip)]
    pub password: Option<Secret>,
}

impl Coordination {
    /// Before each key of site `site`.
    #[must_use]
    pub fn prefix_of(&self, site: u16) -> String {
        self.prefix.clone().unwrap_or_else(|| format!("/rehome/site{site}"))
    }
}

fn timeout_ms() -> u64 {
    1_000
}

/// `[sites]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sites {
    /// Other sites connect here.
    pub listen: SocketAddr,
    /// The site that keeps this site's dormant copies.
    pub backup_to: Option<u16>,
    /// A returning site that hears nobody for this long serves.
    #[serde(default = "return_wait_s")]
    pub return_wait_s: u64,
    /// Time between two heartbeats.
    #[serde(default = "heartbeat_ms")]
    pub heartbeat_ms: u64,
    /// A site that was silent for this long is taken to be dead.
    #[serde(default = "silent_after_ms")]
    pub silent_after_ms: u64,
    /// Certificates of these links alone; those of `[tls]` when absent.
    pub tls: Option<TlsFiles>,
    /// The other sites.
    #[serde(default)]
    pub peer: Vec<Peer>,
}

fn return_wait_s() -> u64 {
    30
}

fn heartbeat_ms() -> u64 {
    500
}

fn silent_after_ms() -> u64 {
    2_000
}

/// One of `[[sites.peer]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Peer {
    /// Its number.
    pub id: u16,
    /// Its `sites.listen`; of each of its state processes, where it has several.
    pub address: Addresses,
    /// What its certificate must name, where there is `[sites.tls]`; see [`Self::tls_name`].
    pub tls_name: Option<String>,
    /// What wakes its dormant calls here while it is dead.
    #[serde(default)]
    pub activation: Activation,
    /// `host:port` of its edge, to which phones are redirected whose calls live there. Absent:
    /// their messages are forwarded.
    pub redirect: Option<String>,
}

/// What wakes a dead site's calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Activation {
    /// The first message for the call, or the operator.
    #[default]
    OnMessage,
    /// The operator's order alone.
    Operator,
    /// Nothing: the operator's order is refused as well. They sleep until their home is back, or
    /// they are deleted.
    Refuse,
}

impl Activation {
    /// The word in the file.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OnMessage => "on_message",
            Self::Operator => "operator",
            Self::Refuse => "refuse",
        }
    }
}

/// `[crossing]`. What is absent is the core's default.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Crossing {
    /// A steady call crosses when nobody touched it for this long.
    pub settle_ms: Option<u64>,
    /// A batch leaves after this, full or not.
    pub batch_ms: Option<u64>,
    /// A batch leaves when it holds this much, before compression.
    pub batch_bytes_max: Option<usize>,
    /// Batches of other sites that may wait on this site's queue, in bytes.
    pub queue_bytes_max: Option<u64>,
    /// The same, in number.
    pub queue_batches_max: Option<u64>,
    /// A call whose hint kept being disregarded crosses after this.
    pub disregarded_max_ms: Option<u64>,
    /// Deadlines that passed while a call was dormant fire within this time of its activation.
    pub activation_spread_s: Option<u64>,
    /// Calls that an order wakes in one second.
    pub activate_per_s: Option<u32>,
    /// Calls that a returning site fetches in one second.
    pub refill_per_s: Option<u32>,
    /// Calls that are given back in one second.
    pub hand_back_per_s: Option<u32>,
    /// Which replica of a partition builds the batches.
    #[serde(default)]
    pub sender: Sender,
    /// Pause between two sweeps of the copies at the backup site; none are begun by time when 0.
    pub sweep_every_s: Option<u64>,
    /// Calls that a sweep compares in one second.
    pub sweep_per_s: Option<u32>,
}

/// Which replica of a partition builds the batches for other sites.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sender {
    /// The primary.
    #[default]
    Primary,
    /// The member that joined last.
    Youngest,
}

/// `[accounting]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Accounting {
    /// Of this process alone.
    pub file: PathBuf,
    /// A file that has grown to this is set aside under a name with the moment.
    #[serde(default = "rotate_bytes")]
    pub rotate_bytes: u64,
}

fn rotate_bytes() -> u64 {
    64 << 20
}

/// `[limits]`. What is absent is the core's default.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Calls that the state tier holds, dormant ones included.
    pub calls_max: Option<usize>,
    /// Bytes of their records.
    pub record_bytes_max: Option<usize>,
    /// Turns that wait for one call.
    pub waiters_per_call_max: Option<usize>,
    /// Turns that an engine has open.
    pub turns_max: Option<usize>,
    /// How long messages may wait for an engine before all first requests are refused; 0: for ever.
    pub backlog_ms: Option<u16>,
    /// Whether those refusals have a Retry-After.
    pub backlog_retry_after: Option<bool>,
    /// REGISTERs that an engine takes in one second.
    pub registrations_per_s: Option<u32>,
    /// REGISTERs that an engine has in work.
    pub registrations_max: Option<usize>,
    /// SUBSCRIBEs and PUBLISHes that an engine takes in one second.
    pub subscriptions_per_s: Option<std::num::NonZeroU32>,
    /// Watchers that a partition has told in one second.
    pub notify_per_s: Option<std::num::NonZeroU32>,
    /// Bytes of one SIP message.
    pub message_bytes_max: Option<usize>,
    /// Header lines of one SIP message.
    pub headers_max: Option<usize>,
    /// For how long a lone node waits for its calls after SIGTERM.
    pub drain_s: Option<u32>,
    /// For how long a busy engine or balancer lets datagrams gather between two turns.
    pub gather_ms: Option<u8>,
    /// Engines that may be linked to a state process.
    pub engines_max: Option<usize>,
    /// Bytes that may wait for a slow link before it is broken.
    pub link_bytes_max: Option<usize>,
    /// For how long a callback of an application may run before its engine is given up.
    pub callback_ms: Option<std::num::NonZeroU64>,
}

/// `[admin]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Admin {
    /// Where the admin API is served.
    pub listen: SocketAddr,
    /// Wanted as `Authorization: Bearer`; without it only loopback may be bound.
    pub token: Option<Secret>,
    /// A file that holds it.
    pub token_file: Option<PathBuf>,
    /// A file that holds a token which may read and give orders.
    pub operate_token_file: Option<PathBuf>,
    /// What is in it.
    #[serde(skip)]
    pub operate_token: Option<Secret>,
    /// A file that holds a token which may only read.
    pub look_token_file: Option<PathBuf>,
    /// What is in it.
    #[serde(skip)]
    pub look_token: Option<Secret>,
}

/// `[balancer]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Balancer {
    /// SIP from and to the outside.
    pub listen: SocketAddr,
    /// Frames from and to engines.
    pub inner: SocketAddr,
    /// Time between two pings of an engine.
    #[serde(default = "ping_ms")]
    pub ping_ms: u64,
    /// An engine that did not answer for this long is down.
    #[serde(default = "down_after_ms")]
    pub down_after_ms: u64,
    /// A site that all observers miss for so long is dead.
    #[serde(default = "dead_after_ms")]
    pub dead_after_ms: u64,
    /// A site that was dead, and that all observers hear for so long, is healthy.
    #[serde(default = "healthy_after_ms")]
    pub healthy_after_ms: u64,
    /// When a site is dead, send its calls to the one that keeps its copies. Else it is told.
    #[serde(default)]
    pub auto_failover: bool,
    /// The sites.
    #[serde(default)]
    pub site: Vec<BalancerSite>,
    /// Home of a call -> the site that serves it; each serves itself when absent.
    #[serde(default)]
    pub serves: BTreeMap<String, u16>,
    /// The admin addresses of other balancers, whose policy is taken when it is newer.
    #[serde(default)]
    pub peers: Addresses,
    /// Their token.
    pub peer_token: Option<Secret>,
    /// A file that holds it.
    pub peer_token_file: Option<PathBuf>,
}

fn ping_ms() -> u64 {
    100
}

fn down_after_ms() -> u64 {
    350
}

/// One of `[[balancer.site]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BalancerSite {
    /// Its number.
    pub id: u16,
    /// The edge addresses of its engines.
    pub engines: Vec<SocketAddr>,
    /// Its share of the requests that belong to no call yet.
    #[serde(default = "weight")]
    pub weight: u32,
    /// The site that keeps its copies; where there are two sites, the other one.
    pub backup: Option<u16>,
    /// The admin addresses of its processes: who keeps its gate is ordered to wake calls.
    #[serde(default)]
    pub admin: Addresses,
    /// Their token.
    pub admin_token: Option<Secret>,
    /// A file that holds it.
    pub admin_token_file: Option<PathBuf>,
}

fn dead_after_ms() -> u64 {
    5_000
}

fn healthy_after_ms() -> u64 {
    30_000
}

impl Balancer {
    /// The site that keeps the copies of `site`.
    #[must_use]
    pub fn backup_of(&self, site: &BalancerSite) -> Option<u16> {
        let other = || {
            let mut others = self.site.iter().filter(|other| other.id != site.id);
            others.next().filter(|_| self.site.len() == 2).map(|other| other.id)
        };
        site.backup.or_else(other)
    }
}

fn weight() -> u32 {
    1
}

/// `[test]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Test {
    /// `POST /v1/test/forget` removes a dormant record.
    pub allow_forget: bool,
    /// The other faults of this table are wanted.
    pub allow_faults: bool,
    /// The application panics over messages that carry this header.
    pub panic_on: Option<String>,
    /// A callback sleeps for as many milliseconds as this header of a request says.
    pub block_on: Option<String>,
}

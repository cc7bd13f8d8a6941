//! The keys of the configuration file, with their types and defaults. Unknown keys are refused.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::sections::accounting::Accounting;
use crate::sections::admin::Admin;
use crate::sections::admission::{Admission, Trusted};
use crate::sections::applications::Applications;
use crate::sections::b2bua::B2bua;
use crate::sections::balancer::Balancer;
use crate::sections::coordination::Coordination;
use crate::sections::crossing::Crossing;
use crate::sections::database::Database;
use crate::sections::limits::Limits;
use crate::sections::next_hops::Group;
use crate::sections::queue::Queue;
use crate::sections::registrar::Registrar;
use crate::sections::services::Service;
use crate::sections::sip::Sip;
use crate::sections::site::Site;
use crate::sections::sites::Sites;
use crate::sections::spill::Spill;
use crate::sections::tier::Tier;
use crate::sections::timers::{SessionTimer, Timers};
use crate::sections::users::{User, Users};
use crate::sections::witness::Witness;

/// What a process does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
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

/// A whole file, as it is written.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct File {
    /// This key has no effect, because every file has the same defaults.
    pub edition: Option<u16>,
    /// What the process does; `--role` overrides it. Default: `all`.
    #[serde(default)]
    pub role: Role,
    /// The country whose dial plan says how telephone numbers are dialled, such as `"DE"`. Without
    /// it, only `00` and `+` count as the same. Its emergency numbers follow from it.
    pub country: Option<String>,
    /// The site (data centre) of this process, its folder and the secret of the deployment.
    pub site: Site,
    /// SIP over UDP, NAT traversal and DNS.
    pub sip: Option<Sip>,
    /// SIP over TCP, TLS, WebSocket and SCTP, at a balancer or a node with `sip.listen`.
    #[serde(default)]
    pub listener: Vec<crate::sections::listeners::Listener>,
    /// The limits of SIP connections, and the TLS of those that Rehome opens.
    #[serde(default)]
    pub connections: crate::sections::listeners::Connections,
    /// The timers of SIP transactions, and the longest times of a call.
    #[serde(default)]
    pub timers: Timers,
    /// RFC 4028 session timers.
    #[serde(default)]
    pub session_timer: SessionTimer,
    /// The routing table (dial plan) of the built-in back-to-back user agent. It gets the calls
    /// that no user or application takes, and refuses those for which it has no next hop.
    pub b2bua: Option<B2bua>,
    /// Tables of prefixes, from which the routes of any office can take their trunks.
    #[serde(default)]
    pub route_table: Vec<crate::sections::route_table::RouteTable>,
    /// How calls reach the users. The section is optional, and needs `[users]`.
    pub ring: Option<crate::sections::ring::Ring>,
    /// Which applications run, and in what order.
    #[serde(default)]
    pub applications: Applications,
    /// The applications that a new request passes before it reaches `[registrar]` or `[b2bua]`.
    /// Only processes with an engine read them. A name has 1 to 64 ASCII letters, digits, `-` and
    /// `_`, and is not `b2bua`, `registrar` or `redirect`. If the program has a Rust application of
    /// that name, its section takes the keys that are not marked HTTP, and its own settings; one
    /// that it does not read is a mistake. Otherwise the section names an HTTP server.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::sections::applications::schema"))]
    pub application: BTreeMap<String, IgnoredAny>,
    /// The link between engines and the state tier.
    pub tier: Option<Tier>,
    /// The etcd in which the state processes of one site agree on who keeps which calls. Only role
    /// `state` reads it, and role `all` refuses it; without it, a state process is alone. With
    /// `[sites]` it needs `[queue]`, because a file belongs to one process.
    pub coordination: Option<Coordination>,
    /// Replication to other sites. Roles `all` and `state` need it if there is another site.
    pub sites: Option<Sites>,
    /// The pace of replication (crossing) to other sites.
    #[serde(default)]
    pub crossing: Crossing,
    /// The NATS JetStream at this site in which roles `all` and `state` keep the replication
    /// batches of other sites until they are applied. Without it, they use `queue.sqlite` in
    /// `data_dir`.
    pub queue: Option<Queue>,
    /// Where roles `all` and `state` keep calls that are idle for long; `[spill]` says when.
    /// Without it, all calls stay in memory. State processes with `[coordination]` share the
    /// database, so it must be PostgreSQL.
    pub database: Option<Database>,
    /// When idle calls leave memory for `[database]`.
    pub spill: Option<Spill>,
    /// Where roles `all` and `engine` write a call detail record (CDR) of each call that has ended.
    /// Without it no CDRs are written, nor copies of those of other sites.
    pub accounting: Option<Accounting>,
    /// Where roles `all` and `engine` store the events of calls.
    pub events: Option<crate::sections::events::Events>,
    /// Roles `all` and `engine` send a copy of each SIP message to Homer, as HEP 3 over UDP.
    pub capture: Option<crate::sections::capture::Capture>,
    /// The machine's SNMP daemon, through which a process of any role is watched.
    pub snmp: Option<crate::sections::snmp::Snmp>,
    /// Where voicemail and recordings are kept: one of `folder`, `servers` and `s3`.
    pub storage: Option<crate::sections::storage::Section>,
    /// Subscriptions: busy lamps (BLF), message waiting (MWI), presence and updates.
    pub notifier: Option<crate::sections::notifier::Section>,
    /// The feature codes that differ from the usual ones, such as `pause = "*12"`; `""` turns one
    /// off.
    pub feature_codes: Option<BTreeMap<String, String>>,
    /// The SMTP server through which users with an `email` get their voicemail.
    pub mail: Option<crate::sections::mail::Mail>,
    /// A mailbox for each user.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Voicemail>"))]
    pub voicemail: Option<applications::voicemail::Voicemail>,
    /// Voice menus (IVR).
    #[serde(default)]
    pub menu: Vec<crate::sections::menu::Section>,
    /// An HTTP server, a database, an LDAP directory or Diameter peers that applications may ask,
    /// in roles `all` and `engine`.
    #[serde(default)]
    pub service: BTreeMap<String, Service>,
    /// Media (RTP) relays, prompts and conference mixers. Engines read this section.
    pub media: Option<crate::sections::media::Media>,
    /// Several next hops under one name, for failover and load sharing.
    #[serde(default)]
    pub next_hops: Vec<Group>,
    /// SIP trunks: accounts with carriers, which `next_hop` can name.
    #[serde(default)]
    pub trunk: Vec<crate::sections::trunk::Trunk>,
    /// STIR/SHAKEN: signing and verifying the numbers of callers.
    pub stir_shaken: Option<crate::sections::stir_shaken::Section>,
    /// The domains whose users register here (RFC 3261 §10.3).
    pub registrar: Option<Registrar>,
    /// Authentication, emergency numbers, and limits for strangers.
    pub admission: Option<Admission>,
    /// Trusted addresses, such as a PBX, a session border controller (SBC) or an IMS core.
    #[serde(default)]
    pub peer: Vec<Trusted>,
    /// Where the users are kept. With it, phones log in and are rung. A `[[user]]` implies it.
    pub users: Option<Users>,
    /// Users that stand in this file.
    #[serde(default)]
    pub user: Vec<User>,
    /// The offices of customers, each with its own domain, numbers and routes.
    #[serde(default)]
    pub tenant: Vec<crate::sections::tenant::Tenant>,
    /// Capacity and overload control.
    #[serde(default)]
    pub limits: Limits,
    /// The admin API, the metrics and the console. Without this section there are none.
    pub admin: Option<Admin>,
    /// Where applications serve their web pages, in roles `all` and `engine`.
    pub web: Option<crate::sections::web::Web>,
    /// TLS for the links within the site and to other sites, the admin API, and a balancer's
    /// requests. etcd and PostgreSQL are shown the same certificate. All files are PEM.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Tls>"))]
    pub tls: Option<node_tls::own::Section>,
    /// The SIP load balancer in front of the sites, which also judges whether they are dead.
    pub balancer: Option<Balancer>,
    /// The home site of each group of subscribers, in the file of a balancer.
    #[serde(default)]
    pub region: Vec<crate::sections::regions::Region>,
    /// The role that probes the sites from outside, and reports to the balancers.
    pub witness: Option<Witness>,
    /// This process is the media agent (tap) of a relay, beside its role: it hears DTMF, records,
    /// and streams media to bots and conferences.
    pub tap: Option<crate::sections::tap::Tap>,
    /// Conference rooms.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<crate::foreign::Room>"))]
    pub conference: Vec<applications::conference::Room>,
    /// Ring groups (hunt groups).
    #[serde(default)]
    pub ring_group: Vec<crate::sections::ring_group::Section>,
    /// Call queues (ACD).
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<crate::foreign::CallQueue>"))]
    pub call_queue: Vec<applications::queue::Queue>,
    /// Call parking (park orbits).
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<crate::foreign::ParkingLot>"))]
    pub parking: Vec<applications::parking::Lot>,
    /// The hosts of two data centres, from which Rehome derives all their processes.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Deployment>"))]
    pub deployment: Option<IgnoredAny>,
    /// Rehome derives this from `[deployment]`, for the processes of a host. Do not write it.
    pub member: Option<crate::sections::member::Member>,
    /// Faults that tests may ask for.
    #[cfg(feature = "faults")]
    #[cfg_attr(test, schemars(skip))]
    #[serde(default)]
    pub test: crate::faults::Faults,
}

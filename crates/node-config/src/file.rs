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
use crate::sections::test::Test;
use crate::sections::tier::Tier;
use crate::sections::timers::{SessionTimer, Timers};
use crate::sections::users::{User, Users};
use crate::sections::witness::Witness;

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

/// A whole file, as it is written.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct File {
    /// What the process does; `--role` overrides it.
    #[serde(default)]
    pub role: Role,
    /// Whose dialling plan numbers are read by, which is put into `plan`.
    pub country: Option<String>,
    /// The site.
    pub site: Site,
    /// SIP towards the outside.
    pub sip: Option<Sip>,
    /// Where connections are accepted.
    #[serde(default)]
    pub listener: Vec<crate::sections::listeners::Listener>,
    /// The bounds of connections, and the TLS of those that Rehome opens.
    #[serde(default)]
    pub connections: crate::sections::listeners::Connections,
    /// RFC 3261 timers.
    #[serde(default)]
    pub timers: Timers,
    /// RFC 4028 session timers.
    #[serde(default)]
    pub session_timer: SessionTimer,
    /// The back-to-back user agent application.
    pub b2bua: Option<B2bua>,
    /// How the phones of users ring.
    pub ring: Option<crate::sections::ring::Ring>,
    /// Which applications run, and in what order.
    #[serde(default)]
    pub applications: Applications,
    /// The sections of applications, which are read into `installed`.
    #[serde(default)]
    pub application: BTreeMap<String, IgnoredAny>,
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
    pub capture: Option<crate::sections::capture::Capture>,
    /// The SNMP daemon through which the process is watched.
    pub snmp: Option<crate::sections::snmp::Snmp>,
    /// Where recordings are kept.
    pub storage: Option<crate::sections::storage::Section>,
    /// Phones and boxes can subscribe.
    pub notifier: Option<crate::sections::notifier::Section>,
    /// Each user has a box for messages.
    pub voicemail: Option<applications::voicemail::Voicemail>,
    /// The sections of voice menus, which are read into `menus`.
    #[serde(default)]
    pub menu: Vec<crate::sections::menu::Section>,
    /// Whom applications may ask and tell, by name.
    #[serde(default)]
    pub service: BTreeMap<String, Service>,
    /// The relays of sound.
    pub media: Option<crate::sections::media::Media>,
    /// Next hops under one name.
    #[serde(default)]
    pub next_hops: Vec<Group>,
    /// Accounts with carriers.
    #[serde(default)]
    pub trunk: Vec<crate::sections::trunk::Trunk>,
    /// Calls are signed, and those of others verified.
    pub stir_shaken: Option<crate::sections::stir_shaken::Section>,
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
    /// The offices of customers.
    #[serde(default)]
    pub tenant: Vec<crate::sections::tenant::Tenant>,
    /// Bounds.
    #[serde(default)]
    pub limits: Limits,
    /// The admin API.
    pub admin: Option<Admin>,
    /// The certificate of this process; its links and its admin API are plain when absent.
    pub tls: Option<node_tls::own::Section>,
    /// The balancer role.
    pub balancer: Option<Balancer>,
    /// Who is at home at which site of a balancer.
    #[serde(default)]
    pub region: Vec<crate::sections::regions::Region>,
    /// The witness role.
    pub witness: Option<Witness>,
    /// This process is the tap of a relay, beside its role.
    pub tap: Option<crate::sections::tap::Tap>,
    /// The rooms of the built-in application.
    #[serde(default)]
    pub conference: Vec<applications::conference::Room>,
    /// The queues of the built-in application.
    #[serde(default)]
    pub call_queue: Vec<applications::queue::Queue>,
    /// The hosts of a deployment, which the crate `deployment` reads.
    pub deployment: Option<IgnoredAny>,
    /// Set for the processes that the service of such a host runs.
    pub member: Option<crate::sections::member::Member>,
    /// Faults that tests may ask for.
    #[serde(default)]
    pub test: Test,
}

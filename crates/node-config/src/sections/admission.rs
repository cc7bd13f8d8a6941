//! The sections `[admission]` and `[[peer]]`: which senders may begin calls, with which
//! authentication and within which limits.

use std::ops::RangeInclusive;
use std::time::Duration;

use admission::{Algorithm, Bounds, Network, TrustedPeer};
use applications::conference::Room;
use applications::queue::Queue;
use serde::Deserialize;

use crate::Office;
use crate::Resolved;
use crate::check::safety::section_open_to_strangers;
use crate::check::{Findings, split_host_port};
use crate::sections::emergency::location::{self, Location};

/// `[admission]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Admission {
    /// The emergency numbers. Default: 112, 911 and those of `country`.
    pub emergency: Option<Vec<String>>,
    /// Emergency calls that an engine takes from all strangers in a minute; 0 to 1000.
    pub emergency_strangers_per_minute: usize,
    /// Emergency calls that all strangers have at once.
    pub emergency_strangers_calls_max: u32,
    /// The service that is told of each emergency call.
    pub emergency_notify: Option<String>,
    /// The places of your own users, each with the number that its emergency calls show.
    pub location: Vec<Location>,
    /// Namespaces and values of `Resource-Priority` with which a peer's calls are taken in an
    /// overload.
    pub priority: Vec<String>,
    /// Calls at once from an address that is no peer.
    pub source_calls_max: Option<u32>,
    /// Calls that an address which is no peer begins within a minute.
    pub source_calls_per_minute: Option<u32>,
    /// What a challenge offers and accepts. `"SHA-256"`, `"MD5"` or both. Default: MD5 is offered,
    /// both are accepted.
    pub algorithms: Option<Vec<String>>,
    /// Credentials without `qop` are taken, for one request with each nonce.
    pub allow_without_qop: bool,
    /// Beginnings of the `User-Agent` of phones that are offered MD5 alone.
    pub md5_agents: Vec<String>,
    /// For how long a nonce is good. 1 to 3600.
    pub nonce_s: u64,
    /// After so many wrong passwords a source has to wait; 1 to 100.
    pub wrong_passwords_max: usize,
    /// The first wait after `wrong_passwords_max`; 1 to 86400. It doubles up to six times.
    pub wait_s: u64,
    /// `refuse` or `correct` a From that is not the user's. Default: `refuse`.
    pub wrong_from: WrongFrom,
    /// Numbers of up to so many digits are internal. 0 to 15.
    pub extension_digits: usize,
    /// Numbers longer than `extension_digits` that your own applications take.
    pub internal: Vec<String>,
    /// Without `[users]`, `true` gives 403 to every sender that is no peer or trunk, and `false`
    /// lets anybody call. Default: a file with a next hop, a trunk or a registrar must say which.
    pub peers_only: Option<bool>,
    /// Further hosts that mean Rehome in a called URI.
    pub own_hosts: Vec<String>,
}

impl Default for Admission {
    fn default() -> Self {
        let default = admission::Config::default();
        Self {
            emergency: None,
            emergency_strangers_per_minute: 0,
            emergency_strangers_calls_max: default.emergency_strangers_calls_max,
            emergency_notify: None,
            location: Vec::new(),
            priority: Vec::new(),
            source_calls_max: None,
            source_calls_per_minute: None,
            algorithms: None,
            allow_without_qop: default.is_qop_optional,
            md5_agents: default.md5_agents,
            nonce_s: default.nonce_life.as_secs(),
            wrong_passwords_max: default.wrong_passwords_max,
            wait_s: default.wait.as_secs(),
            wrong_from: WrongFrom::Refuse,
            extension_digits: default.extension_digits,
            internal: default.internal,
            peers_only: None,
            own_hosts: Vec::new(),
        }
    }
}

/// `admission.wrong_from`.
#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum WrongFrom {
    /// The request gets 403.
    Refuse,
    /// It passes with the user's address.
    Correct,
}

/// `[[peer]]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Trusted {
    /// What applications and accounting know it by.
    pub name: String,
    /// An address, an address with its port, a network, or a list of those; the narrowest match
    /// counts.
    pub address: Addresses,
    /// It is a session border controller in front of phones: they log in for calls too, and it
    /// asserts nothing.
    #[serde(default)]
    pub login: bool,
    /// It is an IMS core, and Rehome is its application server.
    #[serde(default)]
    pub ims: bool,
    /// Calls from it at once.
    pub calls_max: Option<u32>,
    /// Calls from it that begin within a minute.
    pub calls_per_minute: Option<u32>,
    /// The destinations that the routes take from it. Default: none with `[users]`, else all.
    pub dial: Option<Vec<String>>,
    /// The domain of the tenant that it belongs to.
    pub tenant: Option<String>,
    /// It serves all tenants.
    #[serde(default)]
    pub shared: bool,
    /// The peer of a tenant calls out only with that tenant's numbers, and pays as that tenant.
    /// Default: `true`, unless it has `ims`.
    pub check_caller: Option<bool>,
}

impl Trusted {
    /// What the admission stage knows of the peer.
    pub(super) fn peer(&self) -> TrustedPeer {
        TrustedPeer {
            name: self.name.clone(),
            networks: self.address.all().iter().filter_map(|text| text.parse().ok()).collect(),
            is_for_phones: self.login,
            is_ims: self.ims,
            is_pbx: false,
            checks_caller: self.tenant.is_some() && self.check_caller.unwrap_or(!self.ims),
            bounds: Bounds { calls_max: self.calls_max, calls_per_minute: self.calls_per_minute },
            dial: self.dial.clone(),
            trunk: None,
            serves: super::tenant::serves(self.tenant.as_deref(), self.shared),
        }
    }
}

/// `peer.address`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "invalid type: expected an address in quotes, or a list of them")]
pub enum Addresses {
    /// An address, perhaps with its port, or a network.
    One(String),
    /// Several of those.
    Many(Vec<String>),
}

impl Addresses {
    fn all(&self) -> &[String] {
        match self {
            Self::One(one) => std::slice::from_ref(one),
            Self::Many(many) => many,
        }
    }
}

/// Whether the file asks that senders are told apart.
pub(crate) fn is_configured(config: &Resolved) -> bool {
    let has_peers = !config.peer.is_empty() || !config.trunk.is_empty();
    config.users.is_some()
        || config.admission.is_some()
        || has_peers
        || section_open_to_strangers(config).is_some()
}

/// What the stage is told; `None` if the file asks for no admission.
pub fn resolved(office: &Office<'_>) -> Option<admission::Config> {
    let config = office.file;
    if !is_configured(config) {
        return None;
    }
    let section = config.admission.clone().unwrap_or_default();
    let edge = config.sip.as_ref().and_then(|sip| split_host_port(&sip.advertise));
    let of_listeners = config.listener.iter().filter_map(|it| it.host_and_port());
    let own_hosts =
        of_listeners.map(|(host, _)| host).chain(section.own_hosts.iter().map(String::as_str));
    let emergency = office.emergency_numbers();
    Some(admission::Config {
        domains: if config.users.is_some() { office.domains.clone() } else { Vec::new() },
        edge: edge.map(|(host, _)| host.into()),
        own_hosts: own_hosts.map(Into::into).collect(),
        peers: config.trunks.peers(),
        is_for_peers_only: section.peers_only == Some(true)
            || section_open_to_strangers(config).is_some(),
        algorithms: match &section.algorithms {
            Some(names) => names.iter().filter_map(|name| Algorithm::named(name)).collect(),
            None => admission::Config::default().algorithms,
        },
        is_md5_first: section.algorithms.is_none(),
        is_qop_optional: section.allow_without_qop,
        md5_agents: section.md5_agents,
        nonce_life: Duration::from_secs(section.nonce_s),
        wrong_passwords_max: section.wrong_passwords_max,
        wait: Duration::from_secs(section.wait_s),
        wrong_from: match section.wrong_from {
            WrongFrom::Refuse => admission::WrongFrom::Refused,
            WrongFrom::Correct => admission::WrongFrom::Corrected,
        },
        plan: office.plan,
        inherited: super::bars::inherited(office),
        locations: location::resolved(office),
        home_prefixes: office.home_prefixes.clone(),
        extension_digits: section.extension_digits,
        pickup: super::notifier::lines(office).and_then(|lines| lines.pickup),
        slots: office.parking.iter().flat_map(|lot| lot.slots.clone()).collect(),
        codes: super::switch::dialled(office),
        subscriptions_max: config
            .notifier
            .as_ref()
            .map(|it| it.subscriptions_max)
            .filter(|max| *max > 0),
        internal: internal_numbers(office).map(|(_, number)| number.clone()).collect(),
        emergency: emergency.listed,
        emergency_of_country: [emergency.reserved, emergency.further].concat(),
        emergency_calls: office.emergency_calls.clone(),
        emergency_strangers_per_minute: section.emergency_strangers_per_minute,
        emergency_strangers_calls_max: section.emergency_strangers_calls_max,
        source_bounds: Bounds {
            calls_max: section.source_calls_max,
            calls_per_minute: section.source_calls_per_minute,
        },
        tenant: office.tenant_domain().map(Into::into),
        pbxs: office.pbxs(),
        ..admission::Config::default()
    })
}

/// The numbers that applications take, each behind the key that names it.
pub(super) fn internal_numbers<'a>(
    office: &'a Office<'a>,
) -> impl Iterator<Item = (&'static str, &'a String)> {
    let config = office.file;
    let rung = office.ring.iter().flat_map(|ring| ring.numbers.keys());
    let listed = config.admission.iter().flat_map(|section| &section.internal);
    numbers_of_office(
        &office.conference,
        &office.call_queue,
        &office.ring_group,
        &office.menu,
        &office.parking,
    )
    .chain(config.voicemail.iter().map(|voicemail| ("voicemail", &voicemail.number)))
    .chain(super::applications::reach::numbers_in(office).map(|number| ("application", number)))
    .chain(rung.map(|number| ("ring.numbers", number)))
    .chain(listed.map(|number| ("admission.internal", number)))
}

/// The part of [`internal_numbers`] that each tenant has for itself.
pub(super) fn numbers_of_office<'a>(
    rooms: &'a [Room],
    queues: &'a [Queue],
    groups: &'a [super::ring_group::Section],
    menus: &'a [super::menu::Section],
    lots: &'a [applications::parking::Lot],
) -> impl Iterator<Item = (&'static str, &'a String)> {
    let rooms = rooms.iter().map(|room| ("conference", &room.number));
    let queues = queues.iter().map(|queue| ("call_queue", &queue.number));
    let groups = groups.iter().flat_map(|group| &group.number.0).map(|it| ("ring_group", it));
    let menus = menus.iter().flat_map(|menu| &menu.number.0).map(|number| ("menu", number));
    let lots = lots.iter().flat_map(|lot| lot.numbers()).map(|number| ("parking", number));
    rooms.chain(queues).chain(groups).chain(menus).chain(lots)
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    if let Some(section) = &config.admission {
        check_section(section, findings);
    }
    let mut taken = Vec::new();
    for (index, peer) in config.peer.iter().enumerate() {
        let number = index.to_string();
        let path = |key| ["peer", number.as_str(), key];
        let name = &peer.name;
        let is_word = name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it));
        if !is_word || !(1..=64).contains(&name.len()) {
            let remedy = "use up to 64 letters, digits, `-`, `_` and `.`";
            findings.mistake(&path("name"), format!("{name:?} is no name of a peer"), remedy);
        }
        if config.peer[..index].iter().any(|other| other.name == *name) {
            let remedy = "rename one, or give one peer a list of addresses";
            findings.mistake(&path("name"), format!("two peers are called {name:?}"), remedy);
        }
        if peer.login && config.users.is_none() {
            let what = "there are no users who could log in".into();
            findings.mistake(&path("login"), what, "add `[users]`, or remove `login`");
        }
        if peer.check_caller == Some(true) && peer.tenant.is_none() {
            let what = "only a tenant has numbers that a caller can be checked against".into();
            findings.mistake(&path("check_caller"), what, "add `tenant`, or remove this line");
        }
        if peer.login && peer.ims {
            let what = "the subscribers of an IMS core log in there, and not here".into();
            findings.mistake(&path("ims"), what, "remove `login` or `ims`");
        }
        check_addresses(&path("address"), peer.address.all(), &mut taken, findings);
    }
}

pub(super) fn check_addresses(
    path: &[&str],
    addresses: &[String],
    taken: &mut Vec<Network>,
    findings: &mut Findings<'_>,
) {
    let remedy = "write it like \"192.0.2.7\", \"192.0.2.7:5060\" or \"192.0.2.0/28\"; names of \
                  hosts are not looked up";
    if addresses.is_empty() {
        findings.mistake(path, "the peer has no address".into(), remedy);
    }
    for text in addresses {
        let Ok(network) = text.parse::<Network>() else {
            findings.mistake(path, format!("{text:?} is no address or network"), remedy);
            continue;
        };
        if taken.contains(&network) {
            findings.mistake(path, format!("{text:?} is named twice"), "keep one of the two");
        }
        if network.is_everybody() {
            findings.warning(path, "everybody is this peer, and is believed whom a call is from");
        }
        taken.push(network);
    }
}

/// Whether it is a `namespace` or an `r-value` of RFC 4412 §3.1.
fn is_priority(text: &str) -> bool {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-!%*_+`'~".contains(it);
    text.splitn(2, '.').all(|part| !part.is_empty() && part.chars().all(is_allowed))
}

fn check_section(section: &Admission, findings: &mut Findings<'_>) {
    let mut within = |key: &str, value: u64, range: RangeInclusive<u64>| {
        if !range.contains(&value) {
            let what = format!("{key} = {value} is not from {} to {}", range.start(), range.end());
            findings.mistake(&["admission", key], what, "leave it out to have the default");
        }
    };
    within("nonce_s", section.nonce_s, 1..=3_600);
    within("wait_s", section.wait_s, 1..=86_400);
    within("wrong_passwords_max", section.wrong_passwords_max as u64, 1..=100);
    within("extension_digits", section.extension_digits as u64, 0..=15);
    let strangers = section.emergency_strangers_per_minute as u64;
    within("emergency_strangers_per_minute", strangers, 0..=1_000);
    for host in section
        .own_hosts
        .iter()
        .filter(|it| sip_message::Host::parse(&(*it).clone().into()).is_none())
    {
        let remedy = "write the host alone, like \"sip.example.com\": no `sip:`, user or port";
        findings.mistake(&["admission", "own_hosts"], format!("{host:?} is no host"), remedy);
    }
    for wrong in section.priority.iter().filter(|it| !is_priority(it)) {
        let remedy = "write a namespace like \"ets\", or one value like \"wps.0\"";
        findings.mistake(&["admission", "priority"], format!("{wrong:?} is no priority"), remedy);
    }
    let Some(algorithms) = &section.algorithms else { return };
    let named: Vec<_> = algorithms.iter().map(|name| Algorithm::named(name)).collect();
    if !matches!(named[..], [Some(_)]) && !matches!(named[..], [Some(a), Some(b)] if a != b) {
        findings.mistake(
            &["admission", "algorithms"],
            format!("{algorithms:?} cannot be offered"),
            "list \"SHA-256\", \"MD5\", or both, the preferred one first",
        );
    }
}

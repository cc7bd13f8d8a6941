//! The simulated deployments: the file that an operator would write, and what it expands to.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, OnceLock, PoisonError};

use deployment::HostPreview;
use node_config::Config;
use node_config::offices::Catalog;

use super::office;
use super::parties::{CARRIERS, carrier_address};
use crate::mixed::layout::EDGE;

/// The operator's domain has no users. All of them are the tenant's.
pub(super) const OPERATOR_DOMAIN: &str = "example.net";
/// The hosts in the order of the file. The first two have the edges of their sites.
pub(super) const HOSTS: [&str; 5] = ["a", "b", "w", "c", "d"];

/// Which file the operator has given to `rehome init`. The first three move an address by BGP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// Two hosts and a witness, for phones on UDP.
    Plain,
    /// The same with a listener, so each site prefers the other one's relay.
    Listener,
    /// Site 1 has the hosts a, c and d, each with etcd and NATS. There is a listener.
    Large,
    /// The guide's three VMs: each edge has its own address, and `move` keeps the DNS. Users are
    /// behind NATs that filter.
    Dns,
    /// `move` has a provider move the address, from which only its holder can send.
    Floating,
    /// As `Listener`, with host c for media at site 1 and d at site 2. Only relay c is large.
    Grown,
    /// Each edge has its own address, all parties use TLS, and phones register at both edges.
    TlsDns,
    /// The hosts share a floating address, and all phones and carriers use TLS.
    TlsFloating,
    /// The hosts announce one address by BGP, and all phones and carriers use TLS.
    TlsBgp,
}

/// What can fail at a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    /// The machine with all that is on it.
    Host,
    /// The public line.
    Line,
    /// The private link.
    Link,
    Disk,
    Service,
    Edge,
    Witness,
    /// The process that keeps calls. In a site of one host it has the engine too.
    Site,
    Engine,
    Relay,
    Bird,
    /// The tap of a host without an edge.
    Tap,
    /// The paths to one other host, over both networks.
    ToHost(usize),
    /// The paths to all other hosts, whose loss is a partition.
    ToHosts,
    /// The path to one carrier.
    ToCarrier(usize),
    ToCarriers,
    ToPhones,
    /// UDP port 5060 of the public line.
    SipPort,
    /// The CPU time of the machine.
    Cpu,
}

/// One part of one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Unit {
    /// The place in [`HOSTS`].
    pub(super) host: usize,
    pub(super) part: Part,
}

/// The hosts of a shape, as the expansion has made them.
pub(super) struct Plan {
    pub(super) shape: Shape,
    pub(super) hosts: Vec<HostPreview>,
    pub(super) units: Vec<Unit>,
    /// The offices of each process with an engine.
    pub(super) catalogs: BTreeMap<Unit, Catalog>,
}

impl Shape {
    pub(super) const ALL: [Self; 9] = [
        Self::Plain,
        Self::Listener,
        Self::Large,
        Self::Dns,
        Self::Floating,
        Self::Grown,
        Self::TlsDns,
        Self::TlsFloating,
        Self::TlsBgp,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Listener => "listener",
            Self::Large => "large",
            Self::Dns => "dns",
            Self::Floating => "floating",
            Self::Grown => "grown",
            Self::TlsDns => "tls-dns",
            Self::TlsFloating => "tls-floating",
            Self::TlsBgp => "tls-bgp",
        }
    }

    pub(super) fn has_listener(self) -> bool {
        matches!(self, Self::Listener | Self::Large | Self::Grown) || self.is_tls()
    }

    pub(super) fn has_bgp(self) -> bool {
        !self.has_two_addresses() && !self.has_floating_address()
    }

    pub(super) fn has_two_addresses(self) -> bool {
        matches!(self, Self::Dns | Self::TlsDns)
    }

    pub(super) fn has_floating_address(self) -> bool {
        matches!(self, Self::Floating | Self::TlsFloating)
    }

    pub(super) fn is_tls(self) -> bool {
        matches!(self, Self::TlsDns | Self::TlsFloating | Self::TlsBgp)
    }

    pub(super) fn plan(self) -> &'static Plan {
        static PLANS: [OnceLock<Plan>; 9] = [const { OnceLock::new() }; 9];
        PLANS[self as usize].get_or_init(|| Plan::expand(self, ""))
    }

    fn file(self) -> String {
        let trunk = CARRIERS[0];
        let server = carrier_address(0);
        let carrier = server.ip();
        let way = if self.is_tls() {
            format!(", transport = 'tls', to = ['{server}']")
        } else {
            "".into()
        };
        let mut text = format!(
            "country = 'DE'\nregistrar.domains = ['{OPERATOR_DOMAIN}']\n\
             users.home_prefixes = ['+49']\nb2bua.next_hop = '{trunk}'\n\
             accounting.file = 'calls.jsonl'\n\
             trunk = [{{ name = '{trunk}', domain = '{carrier}', format = '+e164', \
             shared = true, watch_s = 1{way} }}]\n"
        );
        if !self.has_two_addresses() {
            // The phones of these shapes have no NAT, which would ask for the relay.
            text += "media.relay = 'always'\n";
        }
        if self.has_listener() {
            text += "listener = [{ transport = 'tcp', listen = '0.0.0.0:5060' }]\n";
        }
        text += "[deployment]\n";
        if !self.has_two_addresses() {
            text += &format!("address = '{}'\n", EDGE.ip());
        }
        if !self.has_bgp() {
            text += "move = 'provider'\n";
        }
        let hosts = include_str!("plan/hosts.toml").split_inclusive('\n');
        text.extend(hosts.filter(|line| self.has_bgp() || !line.starts_with("bgp")));
        // The witness is the last host so far. Two shapes keep one that only the link reaches.
        if !matches!(self, Self::Plain | Self::Large) {
            text += "public = '198.19.3.1'\n";
        }
        if self == Self::Large {
            text += include_str!("plan/large.toml");
        }
        if self == Self::Grown {
            text = text.replace("site = 2\n", "site = 2\nrtpengine.max-sessions = '1'\n");
            text = text.replace("site = 1\n", "site = 1\nrtpengine.max-sessions = '64'\n");
            text += include_str!("plan/grown.toml");
        }
        text
    }
}

impl Part {
    /// The parts of the machine itself, without its paths.
    pub(super) const ALL: [Self; 12] = [
        Self::Host,
        Self::Line,
        Self::Link,
        Self::Disk,
        Self::Service,
        Self::Edge,
        Self::Witness,
        Self::Site,
        Self::Engine,
        Self::Relay,
        Self::Bird,
        Self::Tap,
    ];

    /// The name in scenarios. A process of Rehome has it in the expansion too.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Host => "host",
            Self::Line => "line",
            Self::Link => "link",
            Self::Disk => "disk",
            Self::Service => "service",
            Self::Edge => "edge",
            Self::Witness => "witness",
            Self::Site => "site",
            Self::Engine => "engine",
            Self::Relay => "relay",
            Self::Bird => "bird",
            Self::Tap => "tap",
            Self::ToHost(host) => HOSTS[host],
            Self::ToHosts => "hosts",
            Self::ToCarrier(carrier) => CARRIERS[carrier],
            Self::ToCarriers => "carriers",
            Self::ToPhones => "phones",
            Self::SipPort => "sip",
            Self::Cpu => "cpu",
        }
    }

    pub(super) fn at(self, host: usize) -> Unit {
        Unit { host, part: self }
    }

    pub(super) fn is_process(self) -> bool {
        Self::ALL.contains(&self)
            && !matches!(self, Self::Host | Self::Line | Self::Link | Self::Disk)
    }
}

impl Unit {
    /// How many values [`Self::index`] has.
    pub(super) const COUNT: usize = HOSTS.len() * Part::ALL.len();

    pub(super) fn index(self) -> usize {
        let place = Part::ALL.iter().position(|part| *part == self.part);
        self.host * Part::ALL.len() + place.expect("a path has no process")
    }
}

impl std::fmt::Display for Unit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", HOSTS[self.host], self.part.name())
    }
}

impl Plan {
    /// `more` has further keys for the top of the file.
    pub(super) fn expand(shape: Shape, more: &str) -> Self {
        // An expansion changes the working directory, so no two may run at once.
        static EXPANSION: Mutex<()> = Mutex::new(());
        let _alone = EXPANSION.lock().unwrap_or_else(PoisonError::into_inner);
        let secret: String = (0..32).map(|byte| format!("{byte:02x}")).collect();
        let hosts = deployment::preview(&format!("{more}{}", shape.file()), &secret)
            .unwrap_or_else(|why| panic!("the file of `{}` is refused: {why}", shape.name()));
        let mut units = Vec::new();
        for (index, host) in hosts.iter().enumerate() {
            let has = |part: &Part| match part {
                Part::Host | Part::Link | Part::Service => true,
                Part::Line => host.has_relay || host.site == 0,
                Part::Disk => host.configs.contains_key(Part::Site.name()),
                Part::Relay => host.has_relay,
                Part::Bird => host.has_bird,
                process => host.configs.contains_key(process.name()),
            };
            units.extend(Part::ALL.into_iter().filter(has).map(|part| part.at(index)));
        }
        let mut catalogs = BTreeMap::new();
        for unit in &units {
            if let Some(config) = hosts[unit.host].configs.get(unit.part.name())
                && config.role.has_engine()
            {
                catalogs.insert(*unit, office::catalog(config, shape));
            }
        }
        Self { shape, hosts, units, catalogs }
    }

    pub(super) fn config(&self, process: Unit) -> &Config {
        &self.hosts[process.host].configs[process.part.name()]
    }

    /// The site of a host that is no witness, counted from 0.
    pub(super) fn site_of(&self, host: usize) -> usize {
        usize::from(self.hosts[host].site) - 1
    }

    pub(super) fn hosts_of(&self, site: usize) -> impl Iterator<Item = usize> + Clone {
        (0..self.hosts.len())
            .filter(move |host| self.keeps_calls(*host) && self.site_of(*host) == site)
    }

    pub(super) fn keeps_calls(&self, host: usize) -> bool {
        self.hosts[host].configs.contains_key(Part::Site.name())
    }

    pub(super) fn is_large(&self, site: usize) -> bool {
        self.hosts_of(site).count() > 1
    }

    /// The host that has an address to itself, and whether its link or its line leads there.
    pub(super) fn way_to(&self, ip: IpAddr) -> Option<Unit> {
        if let Some(host) = self.hosts.iter().position(|host| host.private == ip) {
            return Some(Part::Link.at(host));
        }
        self.hosts.iter().position(|host| host.public == ip).map(|host| Part::Line.at(host))
    }

    /// The process whose admin API has this address.
    pub(super) fn admin_at(&self, address: SocketAddr) -> Option<Unit> {
        let host = self.way_to(address.ip())?.host;
        let listens = |part: &Part| {
            let config = self.hosts[host].configs.get(part.name());
            config.and_then(|it| it.admin.as_ref()).is_some_and(|it| it.listen == address)
        };
        Part::ALL.into_iter().find(listens).map(|part| part.at(host))
    }
}

//! `[deployment]`: the hosts, and which process listens where.

pub(crate) mod names;
pub(crate) mod options;
pub(crate) mod relays;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use node_config::source::Source;
use node_config::{Mistake, Role};
use node_stores::directory::Settings;
use serde::Deserialize;
use toml::Spanned;

use crate::home::Home;
use crate::{Outcome, nat, told};
use names::key_of_v6;

/// The ports, which are the same at every host.
pub(crate) mod port {
    pub(crate) const SIP: u16 = 5060;
    pub(crate) const EDGE_FRAMES: u16 = 6060;
    pub(crate) const ENGINE_FRAMES: u16 = 6061;
    pub(crate) const WITNESS: u16 = 6062;
    /// Beacons take ports that firewalls have open already, and that such a host has free.
    pub(crate) const EDGE_BEACONS: u16 = WITNESS;
    pub(crate) const WITNESS_BEACONS: u16 = ENGINE_FRAMES;
    /// The last port of the range for RTP, so that beacons meet the same filters as sound does.
    pub(crate) const PUBLIC_BEACONS: u16 = 29_999;
    pub(crate) const SERVICE: u16 = 7400;
    pub(crate) const TIER: u16 = 9000;
    pub(crate) const SITES: u16 = 9100;
    pub(crate) const STORAGE: u16 = 9300;
    /// That of an edge, a witness or a tap. The next two are those of the site's processes.
    pub(crate) const ADMIN: u16 = 8080;

    /// Whether a host listens there for TCP.
    pub(crate) fn is_taken(port: u16) -> bool {
        [SERVICE, TIER, SITES, STORAGE, ADMIN, ADMIN + 1, ADMIN + 2].contains(&port)
    }
}

pub(crate) const SITES: [u16; 2] = [1, 2];
/// Each host has a thread and a connection for each other one.
const HOSTS_MAX: usize = 32;
pub(crate) const DNS_TTL_S: u32 = 10;

#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Layout {
    /// The address that moves between the edges. Without one, each edge has its own.
    pub(crate) address: Option<String>,
    /// A program in `/etc/rehome/move` of both edges' hosts. It takes `address` to the host that
    /// runs it, or else makes the DNS name the fit edges.
    #[serde(rename = "move")]
    pub(crate) mover: Option<String>,
    /// The TTL of the DNS records that `move` writes. Before a planned stop, an edge leaves the DNS
    /// and waits so long, but at most 50 s. Default: 10.
    pub(crate) dns_ttl_s: Option<u32>,
    /// The machines, up to 32.
    pub(crate) hosts: Vec<Spanned<Host>>,
    /// By the number of a site: sections that only its engines and state processes get.
    #[serde(default)]
    pub(crate) site: BTreeMap<String, toml::Table>,
    /// The pause between two drills, which prove with test calls that the backup would work.
    /// Default: no drills.
    pub(crate) drill_every_s: Option<std::num::NonZeroU64>,
    #[serde(skip)]
    addresses: BTreeMap<String, IpAddr>,
    /// The addresses that this machine has behind NAT.
    #[serde(skip)]
    interfaces: BTreeMap<IpAddr, IpAddr>,
    /// The file names no relays of the operator.
    #[serde(skip)]
    pub(crate) runs_relays: bool,
    /// Where this machine has the tunnels to the relays of further hosts.
    #[serde(skip)]
    slots: BTreeMap<String, u16>,
    /// The applications whose code the hosts run.
    #[serde(skip)]
    pub(crate) hosted: Vec<String>,
}

#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Host {
    /// What commands call it.
    pub(crate) name: String,
    /// 1 or 2; none or 0 for a witness.
    #[serde(default)]
    pub(crate) site: u16,
    /// Where the other hosts reach it.
    pub(crate) address: String,
    /// Where phones reach it, also through a 1:1 NAT. A name may have IPv4 and IPv6. Default:
    /// `address`.
    public: Option<String>,
    /// Where the provider's NAT delivers the moving address while this host has it.
    pub(crate) floating: Option<IpAddr>,
    /// What a further host of a site takes on: `"calls"`, `"media"` or `"both"`. One for media
    /// needs neither etcd nor NATS. Default: both, if phones can reach it; otherwise calls.
    carries: Option<String>,
    /// Phones that its tap records, copies or has in a conference at one time. Default: as for
    /// `tap.parties_max`.
    pub(crate) tap_parties_max: Option<std::num::NonZeroU64>,
    /// Further options of its rtpengine, such as `table` or `port-min`.
    #[serde(default)]
    pub(crate) rtpengine: BTreeMap<String, String>,
    /// The BGP session by which its edge announces the address that moves.
    pub(crate) bgp: Option<Bgp>,
}

/// The BGP session by which an edge announces the moving address.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Bgp {
    /// The AS number of the host.
    #[serde(rename = "as")]
    pub(crate) own_as: u32,
    /// The address of the router.
    pub(crate) router: IpAddr,
    /// The AS number of the router.
    pub(crate) router_as: u32,
    /// Further routers of that AS, each of which gets a session too.
    #[serde(default)]
    pub(crate) more_routers: Vec<IpAddr>,
    /// The file with the password of the sessions (TCP MD5).
    pub(crate) password_file: Option<String>,
    /// The routers are up to so many hops away. Default: on the link.
    pub(crate) multihop: Option<u8>,
    /// The length of the announced prefix. Between providers, none above 24 or 48 passes. Default:
    /// the address alone.
    pub(crate) prefix_length: Option<u8>,
    /// Lines for each `protocol bgp` of BIRD, which follow those of Rehome.
    #[serde(default)]
    pub(crate) lines: Vec<String>,
}

/// Where a relay and its tap take orders.
#[derive(Clone, Copy)]
pub(crate) struct Relay {
    pub(crate) control: SocketAddr,
    pub(crate) tap: SocketAddr,
    pub(crate) http: SocketAddr,
}

/// One Rehome process of a host.
#[derive(Clone, Copy)]
pub(crate) struct Process<'a> {
    pub(crate) host: &'a Host,
    pub(crate) name: &'static str,
    pub(crate) role: Role,
    pub(crate) admin: SocketAddr,
}

#[derive(Deserialize)]
struct File {
    deployment: Option<Spanned<Layout>>,
    media: Option<toml::Value>,
    application: Option<toml::Value>,
}

/// Whether a file is that of a deployment. A pipe is not, because it can be read only once.
#[must_use]
pub fn is_deployment(file: &Path) -> bool {
    let source = file.is_file().then(|| Source::read(file).ok()).flatten();
    source.is_some_and(|source| {
        let top = toml::de::DeTable::parse_recoverable(source.whole()).0.into_inner();
        top.contains_key("deployment") && !top.contains_key("process")
    })
}

pub(crate) fn mistake(file: &str, text: &str, at: usize, what: String, remedy: &str) -> Mistake {
    let line = 1 + text.bytes().take(at).filter(|byte| *byte == b'\n').count();
    Mistake { file: file.into(), line, what, remedy: remedy.into() }
}

/// An IPv6 address may be written as it is in a URI.
pub(crate) fn without_brackets(address: &str) -> &str {
    address.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(address)
}

impl Host {
    pub(crate) fn public(&self) -> &str {
        self.public.as_deref().unwrap_or(&self.address)
    }
}

impl Layout {
    /// That of settings which have been checked.
    pub(crate) fn of(settings: &Settings) -> Outcome<Self> {
        Self::read(crate::home::WORKING_COPY, &settings.text, |it| {
            settings.addresses.get(it).copied()
        })
    }

    /// The same as this machine sees it, which binds and dials its own addresses behind their NAT.
    pub(crate) fn here(home: &Home, settings: &Settings) -> Outcome<Self> {
        Ok(Self { interfaces: nat::known(home), slots: relays::slots(home), ..Self::of(settings)? })
    }

    /// Looks the names up. One that the DNS does not give keeps its address in `known`.
    pub(crate) fn resolve(file: &str, text: &str, known: &Settings) -> Outcome<Self> {
        Self::read(file, text, |key| names::address(key, known, names::look_up))
    }

    fn read(file: &str, text: &str, find: impl Fn(&str) -> Option<IpAddr>) -> Outcome<Self> {
        let read = toml::from_str(text)
            .map_err(|it| Mistake::of_configuration(file, text, &it).to_string());
        let File { deployment: Some(section), media, application } = read? else {
            return Err(format!(
                "{file} names no hosts\n  remedy: add [deployment], as `rehome init --help` shows"
            ));
        };
        let (top, mut layout, mut found) = (section.span().start, section.into_inner(), Vec::new());
        layout.remove_brackets();
        layout.runs_relays = media.is_none_or(|media| media.get("relays").is_none());
        for (name, section) in application.iter().filter_map(toml::Value::as_table).flatten() {
            if section.get("hosted").and_then(toml::Value::as_bool) == Some(true) {
                layout.hosted.push(name.clone());
            }
        }
        let mut wrong = |at, what, remedy: &str| found.push(mistake(file, text, at, what, remedy));
        let of_hosts = layout.hosts.iter().flat_map(|it| {
            [Some(&it.get_ref().address), it.get_ref().public.as_ref()]
                .map(|name| (it.span().start, name))
        });
        for (at, name) in of_hosts.chain([(top, layout.address.as_ref())]) {
            let Some(name) = name else { continue };
            match find(name).filter(|ip| !ip.is_unspecified()) {
                Some(ip) => drop(layout.addresses.insert(name.clone(), ip)),
                None => wrong(
                    at,
                    format!("`{name}` has no address"),
                    "write an IP address, or a name that the DNS knows, without a port",
                ),
            }
        }
        let keys: Vec<_> = layout.names_of_ipv4().map(key_of_v6).collect();
        layout
            .addresses
            .extend(keys.into_iter().filter_map(|key| Some((key.clone(), find(&key)?))));
        layout.check_relay_count(|what, remedy| wrong(top, what, remedy));
        layout.check_mover(|what, remedy| wrong(top, what, remedy));
        layout.check_sites(|what, remedy| wrong(top, what, remedy));
        for (index, host) in layout.hosts.iter().enumerate() {
            layout.check_host(index, |what, remedy| wrong(host.span().start, what, remedy));
            layout.check_options(host.get_ref(), |what, remedy| {
                wrong(host.span().start, what, remedy)
            });
        }
        if found.is_empty() { Ok(layout) } else { Err(told(found)) }
    }

    fn remove_brackets(&mut self) {
        let hosts = self.hosts.iter_mut().map(Spanned::get_mut);
        let of_hosts = hosts.flat_map(|host| [Some(&mut host.address), host.public.as_mut()]);
        for address in of_hosts.chain([self.address.as_mut()]).flatten() {
            *address = without_brackets(address).to_owned();
        }
    }

    /// What phones send SIP or RTP to, as far as it has an IPv4 address.
    fn names_of_ipv4(&self) -> impl Iterator<Item = &str> {
        let hosts = self.edges().chain(self.further_relays());
        let names = hosts.map(|host| self.address.as_deref().unwrap_or(host.public()));
        names.filter(|name| self.addresses.get(*name).is_some_and(IpAddr::is_ipv4))
    }

    fn check_mover(&self, mut wrong: impl FnMut(String, &str)) {
        let Some(name) = &self.mover else { return };
        if !node_base::allowed::is_name(name) {
            let remedy = "put the program into /etc/rehome/move, and write its name alone";
            wrong(format!("`move` cannot be {name:?}"), remedy);
        }
        if self.has_bgp() {
            wrong("both `move` and `bgp` would move the address".into(), "remove one of them");
        }
    }

    fn check_options(&self, host: &Host, mut wrong: impl FnMut(String, &str)) {
        if host.floating.is_some() && (self.address.is_none() || !self.has_edge(host)) {
            let remedy = "remove `floating`, or give [deployment] an `address`";
            wrong(format!("no moving address leads to {}", host.name), remedy);
        }
        let moving = self.address.as_ref().and_then(|name| self.addresses.get(name));
        let bits = if moving.is_some_and(IpAddr::is_ipv6) { 128 } else { 32 };
        if let Some(length) = host.bgp.as_ref().and_then(|bgp| bgp.prefix_length)
            && !(8..=bits).contains(&length)
        {
            wrong(format!("`prefix_length` cannot be {length}"), &format!("write 8 to {bits}"));
        }
        self.check_relay(host, &mut wrong);
        options::check(host, wrong);
    }

    fn check_sites(&self, mut wrong: impl FnMut(String, &str)) {
        for site in SITES {
            let has = |key| self.site.get(&site.to_string()).is_some_and(|it| it.contains_key(key));
            match self.of_site(site).count() {
                0 => wrong(
                    format!("site {site} has no host for calls"),
                    "give one of `hosts` that `site`",
                ),
                2.. if !has("coordination") || !has("queue") => wrong(
                    format!("site {site} has several hosts, which need etcd and NATS"),
                    &format!(
                        "add `coordination` and `queue` to [deployment.site.{site}], or give the \
                         further hosts `carries = \"media\"`"
                    ),
                ),
                _ => {}
            }
        }
        if let Some(key) = self.site.keys().find(|key| !["1", "2"].contains(&key.as_str())) {
            wrong(format!("there is no site `{key}`"), "write [deployment.site.1], or 2");
        }
        if self.hosts.len() > HOSTS_MAX {
            wrong(format!("there are more than {HOSTS_MAX} hosts"), "use site files for so many");
        }
    }

    fn check_host(&self, index: usize, mut wrong: impl FnMut(String, &str)) {
        let host @ Host { name, site, .. } = self.hosts[index].get_ref();
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        if !(1..=32).contains(&name.len()) || !name.bytes().all(is_plain) {
            wrong(format!("{name:?} is no name of a host"), "use up to 32 letters, digits and `-`");
        }
        let ip = |host: &Host| self.addresses.get(&host.address);
        let is_twin = |it: &&Host| it.name == *name || ip(it).is_some() && ip(it) == ip(host);
        if let Some(twin) = self.hosts().take(index).find(is_twin) {
            wrong(format!("{name} has the name or address of {}", twin.name), "give each its own");
        }
        let is_far = |it: &Host| ip(it).is_some_and(|ip| !ip.is_loopback());
        if ip(host).is_some_and(IpAddr::is_loopback) && self.hosts().any(is_far) {
            let remedy = "write its IP address, or take the name out of /etc/hosts";
            wrong(format!("`{}` is an address of loopback here", host.address), remedy);
        }
        if *site > 2 {
            wrong(format!("there is no site {site}"), "write 1 or 2; a witness has no `site`");
        }
        if host.bgp.is_some() && (self.address.is_none() || !self.has_edge(host)) {
            let remedy = "give `bgp` to the first host of each site, and [deployment] an `address`";
            wrong(format!("{name} has no moving address to announce"), remedy);
        }
    }

    pub(crate) fn addresses(&self) -> &BTreeMap<String, IpAddr> {
        &self.addresses
    }

    pub(crate) fn hosts(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().map(Spanned::get_ref)
    }

    pub(crate) fn host(&self, name: &str) -> Outcome<&Host> {
        self.hosts().find(|host| host.name == name).ok_or_else(|| {
            let all: Vec<_> = self.hosts().map(|host| host.name.as_str()).collect();
            format!("`{name}` is not among the hosts, which are {}", all.join(", "))
        })
    }

    /// The hosts that work on the calls of a site; for 0, the witnesses.
    pub(crate) fn of_site(&self, site: u16) -> impl Iterator<Item = &Host> {
        self.hosts().filter(move |host| host.site == site && !host.is_only_for_media())
    }

    /// The first host of each site has its edge, a relay and its recordings.
    pub(crate) fn edges(&self) -> impl Iterator<Item = &Host> {
        SITES.into_iter().filter_map(|site| self.of_site(site).next())
    }

    /// An edge that gives phones an address which the Internet does not reach.
    pub(crate) fn private_edge(&self) -> Option<&Host> {
        self.edges().find(|edge| nat::is_private(self.ip(edge.public())))
    }

    pub(crate) fn has_edge(&self, host: &Host) -> bool {
        self.edges().any(|edge| edge.name == host.name)
    }

    /// The address of a name in the section.
    pub(crate) fn ip(&self, name: &str) -> IpAddr {
        self.addresses[name]
    }

    /// The IPv6 address of a name that also has IPv4.
    pub(crate) fn ip_v6(&self, name: &str) -> Option<IpAddr> {
        self.addresses.get(&key_of_v6(name)).copied()
    }

    /// The address of a name as this machine binds or dials it.
    pub(crate) fn ip_here(&self, name: &str) -> IpAddr {
        let ip = self.ip(name);
        self.interfaces.get(&ip).copied().unwrap_or(ip)
    }

    pub(crate) fn at(&self, host: &Host, port: u16) -> SocketAddr {
        (self.ip_here(&host.address), port).into()
    }

    /// The `address` of a host as the others dial it, and as this machine does.
    pub(crate) fn both_ips(&self, host: &Host) -> [IpAddr; 2] {
        [self.ip(&host.address), self.ip_here(&host.address)]
    }

    /// The address by which all hosts and all records know the edge of a host.
    pub(crate) fn edge_id(&self, host: &Host) -> SocketAddr {
        (self.ip(&host.address), port::EDGE_FRAMES).into()
    }

    pub(crate) fn has_bgp(&self) -> bool {
        self.hosts().any(|host| host.bgp.is_some())
    }

    /// The moving address, if a host needs it on its loopback interface.
    pub(crate) fn moving_address(&self, host: &Host) -> Option<IpAddr> {
        let name = self.address.as_ref()?;
        (self.has_edge(host) && host.floating.is_none()).then(|| self.ip(name))
    }

    /// Where the edge of a host binds its socket for SIP over UDP.
    pub(crate) fn sip_here(&self, host: &Host) -> SocketAddr {
        let own = self.ip_here(self.address.as_deref().unwrap_or(host.public()));
        (host.floating.unwrap_or(own), port::SIP).into()
    }

    /// Where phones reach that socket, and then its twin for IPv6 if there is one.
    pub(crate) fn sip_in_each_family(&self, host: &Host) -> Vec<SocketAddr> {
        let mut all = vec![self.sip(host)];
        if self.address.is_none() {
            all.extend(self.ip_v6(host.public()).map(|ip| SocketAddr::new(ip, port::SIP)));
        }
        all
    }

    /// Where phones reach the edge of a host over UDP.
    pub(crate) fn sip(&self, host: &Host) -> SocketAddr {
        (self.ip(self.address.as_deref().unwrap_or(host.public())), port::SIP).into()
    }

    pub(crate) fn processes_of<'a>(&self, host: &'a Host) -> Vec<Process<'a>> {
        let mut all = Vec::from_iter(self.has_edge(host).then_some(("edge", Role::Balancer, 0)));
        match (host.site, self.of_site(host.site).count()) {
            (0, _) => all.push(("witness", Role::Witness, 0)),
            _ if host.is_only_for_media() => {}
            (_, 1) => all.push(("site", Role::All, 1)),
            _ => all.extend([("site", Role::State, 1), ("engine", Role::Engine, 2)]),
        }
        if self.has_further_relay(host) {
            all.push(("tap", Role::Tap, 0));
        }
        let process = |(name, role, place)| Process {
            host,
            name,
            role,
            admin: self.at(host, port::ADMIN + place),
        };
        all.into_iter().map(process).collect()
    }

    /// All processes, the nearest to `host` first.
    pub(crate) fn processes_near(&self, host: &Host) -> Vec<Process<'_>> {
        let mut all: Vec<_> = self.hosts().flat_map(|it| self.processes_of(it)).collect();
        all.sort_by_key(|it| (it.host.name != host.name, it.host.site != host.site));
        all
    }

    /// The engines and state processes of a site.
    pub(crate) fn processes_of_site(&self, site: u16) -> impl Iterator<Item = Process<'_>> {
        self.of_site(site).flat_map(|it| self.processes_of(it)).filter(|it| it.role.is_of_site())
    }
}

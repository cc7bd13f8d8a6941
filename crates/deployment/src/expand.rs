//! Derives the files of one host's processes from the deployment's file.
//!
//! The site file is the operator's text with a `[process.NAME]` for each process behind it. So a
//! mistake has the line that it has in the operator's file.

use std::net::{IpAddr, SocketAddr};

use node_config::Role;
use node_config::sections::member::DERIVED_BEGINS;
use node_stores::directory::Settings;
use serde_json::{Value, json};

use crate::home::{CAS, Home, TOKEN};
use crate::layout::{Bgp, Host, Layout, Process, Relay, SITES, port};
use crate::{About as _, Outcome, identity};

pub(crate) const SECRET: &str = "secret.hex";
const SYSTEM_CAS: [&str; 2] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"];
/// Keys that follow from `[deployment]`, and that its file must not have.
pub(crate) const DERIVED: [&str; 27] = [
    "role",
    "each",
    "member",
    "balancer",
    "witness",
    "tier",
    "coordination",
    "queue",
    "tls.cert_file",
    "tls.key_file",
    "tls.ca_file",
    "tls.name",
    "tls.allow_plain",
    "tls.admin_mutual",
    "tap",
    "site.id",
    "site.data_dir",
    "site.secret",
    "site.secret_file",
    "sip.listen",
    "sip.advertise",
    "sip.edge",
    "admin.listen",
    "admin.token",
    "admin.token_file",
    "storage.folder",
    "users.file",
];
/// A phone finds the other edge with its next REGISTER, which may first time out for 32 s.
const REFRESH_S: u32 = 25;
/// Some phones try the dead edge first with each request, so a stale nonce costs another 32 s.
const DNS_NONCE_S: u32 = 600;
/// Leaves TCP the time to repeat a segment in the tunnel to a relay.
const RELAY_DEAD_AFTER_MS: u32 = 1_000;
/// A beacon with the reports of so many witnesses still fits one packet.
const PROBING_WITNESSES_MAX: usize = 3;

pub(crate) struct Expansion<'a> {
    home: &'a Home,
    settings: &'a Settings,
    layout: &'a Layout,
    host: &'a Host,
    /// The operator's file.
    file: Value,
}

/// Merges tables key by key. A null sets nothing.
fn lay_over(below: &mut Value, above: Value) {
    let Value::Object(above) = above else { return *below = above };
    if !below.is_object() {
        *below = json!({});
    }
    for (key, value) in above.into_iter().filter(|(_, value)| !value.is_null()) {
        lay_over(&mut below[key], value);
    }
}

/// A name or an address as the host of a URI, where IPv6 needs brackets (RFC 3261 §25.1).
fn uri_host(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.into() }
}

fn with_port(host: &str, port: u16) -> String {
    format!("{}:{port}", uri_host(host))
}

fn list(value: &Value) -> Vec<Value> {
    value.as_array().cloned().unwrap_or_default()
}

impl<'a> Expansion<'a> {
    pub(crate) fn new(
        home: &'a Home,
        settings: &'a Settings,
        layout: &'a Layout,
        host: &'a Host,
    ) -> Self {
        let file = toml::from_str(&settings.text).unwrap_or_default();
        Self { home, settings, layout, host, file }
    }

    pub(crate) fn site_file(&self) -> Outcome<String> {
        let mut all = json!({});
        for process in self.layout.processes_of(self.host) {
            let mut layers = vec![self.common(process)];
            match process.role {
                Role::Balancer => layers.extend([self.edge(), self.fitness()]),
                Role::Witness => layers.extend([self.witness(), self.fitness()]),
                role => {
                    let own = self.layout.site.get(&self.host.site.to_string());
                    layers.extend([self.site(role), self.engine(role)]);
                    layers.extend(own.map(|sections| json!(sections)));
                }
            }
            layers.into_iter().for_each(|layer| lay_over(&mut all[process.name], layer));
        }
        let derived = toml::to_string(&json!({ "process": all })).about("[deployment]")?;
        Ok(format!("{}{DERIVED_BEGINS}{derived}", self.settings.text))
    }

    /// `value`, unless the operator has set the key.
    fn unless_set(&self, key: &str, value: impl Into<Value>) -> Value {
        if self.file.pointer(key).is_some() { Value::Null } else { value.into() }
    }

    fn all_at<'h>(&self, hosts: impl Iterator<Item = &'h Host>, port: u16) -> Vec<SocketAddr> {
        hosts.map(|host| self.layout.at(host, port)).collect()
    }

    fn common(&self, process: Process<'_>) -> Value {
        let Self { home, layout, host, settings, .. } = self;
        let certificate = home.path(identity::CERTIFICATE);
        // No CA of a host has signed the certificate of etcd or PostgreSQL.
        let system_cas = SYSTEM_CAS.into_iter().find(|file| std::path::Path::new(file).is_file());
        let ours = layout.address.as_deref().or(layout.edges().next().map(Host::public));
        let other = |it: &Process<'_>| {
            let role = it.role.as_str();
            json!({ "admin": it.admin, "role": role, "site": it.host.site })
        };
        let named = crate::attachments::named(&self.file).into_iter();
        let once = named.filter(|(key, _)| key.ends_with("token_file") || *key == "secret_file");
        let once: String = once.filter_map(|(_, path)| settings.files.get(path).cloned()).collect();
        let edge = layout.edges().find(|edge| edge.site == host.site);
        json!({
            "role": process.role.as_str(),
            "listener": [],
            "site": {
                "data_dir": home.path(process.name),
                "secret_file": home.path(SECRET),
                "require_encryption": true,
                "failover_after_ms": self.unless_set("/site/failover_after_ms", 1_500),
            },
            "sip": { "advertise": ours.map(|host| with_port(host, port::SIP)) },
            // Every role reads the section if the operator has begun it.
            "sites": self.file.get("sites").map(|_| json!({
                "listen": layout.at(host, port::SITES),
            })),
            "tls": {
                "cert_file": certificate,
                "key_file": certificate,
                "ca_file": home.path(CAS),
                "servers_ca_file": system_cas.map(|it| self.unless_set("/tls/servers_ca_file", it)),
            },
            "admin": { "listen": process.admin, "token_file": home.path(TOKEN) },
            "member": {
                "home": home.0,
                "site": host.site,
                "edge": edge.map(|edge| layout.at(edge, port::EDGE_FRAMES)),
                "source": layout.ip(host.public()),
                "processes": layout.processes_near(host).iter().map(other).collect::<Vec<_>>(),
                "read_once": once,
            },
        })
    }

    /// What this edge calls itself. A name has no port, so that peers read its SRV records.
    fn own_name(&self, port: u16) -> Option<String> {
        let name = Some(self.host.public()).filter(|_| self.layout.address.is_none())?;
        Some(if name.parse::<IpAddr>().is_ok() { with_port(name, port) } else { name.into() })
    }

    fn edge(&self) -> Value {
        let Self { home, layout, host, .. } = self;
        let site = |id| {
            json!({
                "id": id,
                "weight": u8::from(id == 1),
                "engines": self.all_at(layout.of_site(id), port::ENGINE_FRAMES),
                "admin": layout.processes_of_site(id).map(|it| it.admin).collect::<Vec<_>>(),
                "admin_token_file": home.path(TOKEN),
            })
        };
        let mut listeners = list(&self.file["listener"]);
        for it in &mut listeners {
            let Some(Ok(at)) = it["listen"].as_str().map(str::parse::<SocketAddr>) else {
                continue;
            };
            let listen = SocketAddr::new(layout.sip(host).ip(), at.port());
            lay_over(it, json!({ "listen": listen, "advertise": self.own_name(at.port()) }));
        }
        let others = layout.processes_near(host).into_iter().filter(|it| it.role == Role::Balancer);
        let Relay { control, tap, http } = layout.relay(host, host.site);
        json!({
            "listener": listeners,
            "balancer": {
                "listen": layout.sip(host),
                "advertise": self.own_name(port::SIP),
                "inner": layout.at(host, port::EDGE_FRAMES),
                "auto_failover": true,
                "site": SITES.map(site),
                "peers": others.skip(1).map(|it| it.admin).collect::<Vec<_>>(),
                "peer_token_file": home.path(TOKEN),
            },
            "tap": layout.runs_relays.then(|| json!({
                "listen": tap, "relay": control, "relay_http": http,
            })),
            "storage": self.storage(false),
        })
    }

    fn fitness(&self) -> Value {
        let Self { layout, host, .. } = self;
        let prober = |it: &Host| {
            let public = SocketAddr::new(layout.ip(it.public()), port::PUBLIC_BEACONS);
            let mut prober = json!({ "name": it.name, "site": it.site, "public": public });
            if layout.has_edge(it) {
                prober["private"] = json!(layout.at(it, port::EDGE_BEACONS));
                prober["edge"] = json!(layout.at(it, port::EDGE_FRAMES));
            } else {
                prober["private"] = json!(layout.at(it, port::WITNESS_BEACONS));
            }
            prober
        };
        let probers = layout.edges().chain(layout.of_site(0).take(PROBING_WITNESSES_MAX));
        json!({ "member": { "fitness": {
            "host": host.name,
            "shares_address": layout.address.is_some(),
            "runs_relays": layout.runs_relays,
            "probers": probers.map(prober).collect::<Vec<_>>(),
        }}})
    }

    fn storage(&self, has_folder: bool) -> Value {
        let mut both = self.all_at(self.layout.edges(), port::STORAGE);
        both.rotate_left(usize::from(self.host.site == 2));
        let folder =
            json!({ "folder": self.home.path("recordings"), "listen": both[0], "mirror": both[1] });
        self.unless_set("/storage/s3", if has_folder { folder } else { json!({ "servers": both }) })
    }

    fn witness(&self) -> Value {
        let Self { layout, host, .. } = self;
        let target = |site| {
            let mut edges: Vec<_> = layout.edges().map(|edge| layout.sip(edge)).collect();
            edges.rotate_left(usize::from(site == 2));
            edges.dedup();
            json!({ "site": site, "address": edges })
        };
        json!({ "witness": {
            "name": host.name,
            "listen": layout.at(host, port::WITNESS),
            "report_to": self.all_at(layout.edges(), port::EDGE_FRAMES),
            "target": SITES.map(target),
        }})
    }

    fn site(&self, role: Role) -> Value {
        let Self { layout, host, .. } = self;
        let (other, tier) = (3 - host.site, self.all_at(layout.of_site(host.site), port::TIER));
        let peers = self.all_at(layout.of_site(other), port::SITES);
        json!({
            "site": { "id": host.site },
            "sites": {
                "listen": layout.at(host, port::SITES),
                "backup_to": other,
                "protection": self.unless_set("/sites/protection", "acknowledged"),
                "peer": [{ "id": other, "address": peers }],
            },
            "tier": match role {
                Role::State => json!({
                    "name": host.name, "listen": layout.at(host, port::TIER),
                    "replicas": tier.len(),
                }),
                Role::Engine => json!({ "name": host.name, "connect": tier }),
                _ => Value::Null,
            },
            "storage": self.storage(role.has_tier() && layout.has_edge(host)),
        })
    }

    fn engine(&self, role: Role) -> Value {
        let Self { layout, host, file, .. } = self;
        let has_flows = layout.address.is_none() || !list(&file["listener"]).is_empty();
        let relay = |it: &Host| {
            let Relay { control, http, tap } = layout.relay(host, it.site);
            // No re-INVITE reaches a phone whose flow has died with its edge. So each site prefers
            // the other one's relay, and one death takes either the signalling or the sound.
            let (name, site) = (&it.name, if has_flows { 3 - it.site } else { it.site });
            json!({ "name": name, "site": site, "control": control, "http": http, "tap": tap })
        };
        let relays: Vec<_> = layout.edges().map(relay).collect();
        let mut own_hosts = list(&file["admission"]["own_hosts"]);
        for edge in layout.edges() {
            own_hosts.push(uri_host(edge.public()).into());
            own_hosts.push(uri_host(&layout.sip(edge).ip().to_string()).into());
        }
        own_hosts.dedup();
        let is_by_dns = layout.address.is_none();
        json!({
            "sip": { "edge": role.has_engine().then(|| json!({
                "listen": layout.at(host, port::ENGINE_FRAMES),
                "balancers": self.all_at(layout.edges(), port::EDGE_FRAMES),
            }))},
            "media": {
                "relays": layout.runs_relays.then_some(relays),
                "dead_after_ms": self.unless_set("/media/dead_after_ms", RELAY_DEAD_AFTER_MS),
            },
            "admission": {
                "own_hosts": own_hosts,
                "nonce_s": is_by_dns.then(|| self.unless_set("/admission/nonce_s", DNS_NONCE_S)),
            },
            "registrar": file.get("registrar").filter(|_| has_flows).map(|_| json!({
                "refresh_s": self.unless_set("/registrar/refresh_s", REFRESH_S),
                "expires_min_s": self.unless_set("/registrar/expires_min_s", REFRESH_S),
            })),
        })
    }

    /// The folder that the engine's CDRs go to, if the file names one.
    pub(crate) fn folder_of_cdrs(&self) -> Option<&std::path::Path> {
        std::path::Path::new(self.file["accounting"]["file"].as_str()?).parent()
    }

    /// `None` where the host runs no relay.
    pub(crate) fn rtpengine(&self) -> Option<String> {
        let Self { layout, host, .. } = self;
        let Relay { control, http, tap } = layout.relay(host, host.site);
        let public = layout.ip(host.public());
        (layout.has_edge(host) && layout.runs_relays).then(|| {
            format!(
                "[rtpengine]\ntable = -1\ninterface = {public}\nport-min = 20000\n\
                 port-max = 29997\nlisten-ng = {control}\nlisten-http = {http}\n\
                 dtmf-log-dest = {tap}\ndtmf-no-suppress = true\nlog-level = 4\n"
            )
        })
    }

    /// `None` where Rehome announces no address. Site 2 has the longer AS path, so that the
    /// packets of one connection are not spread over both edges. Until the service enables the
    /// protocol `usual`, the path is longer than the usual one of either site.
    pub(crate) fn bird(&self) -> Option<String> {
        let Bgp { own_as, router, router_as } = self.host.bgp.as_ref()?;
        let (address, site) = (self.layout.sip(self.host).ip(), self.host.site);
        let (family, bits) = if address.is_ipv4() { ("ipv4", 32) } else { ("ipv6", 128) };
        let id = match self.layout.ip(&self.host.address) {
            IpAddr::V4(ip) => ip,
            IpAddr::V6(_) => u32::from(site).into(),
        };
        let prepend = format!("bgp_path.prepend({own_as}); ").repeat(3 * usize::from(site == 2));
        let more = format!("bgp_path.prepend({own_as}); ").repeat(6);
        let prepend = format!("{prepend}if proto = \"yielding\" then {{ {more}}} ");
        let route = format!("route {address}/{bits} blackhole;");
        Some(format!(
            "log stderr {{ warning, error, fatal }};\nrouter id {id};\nprotocol device {{}}\n\
             protocol static usual {{ disabled; {family}; {route} }}\n\
             protocol static yielding {{ {family} {{ preference 100; }}; {route} }}\n\
             protocol bfd {{ interface \"*\" {{ interval 200 ms; multiplier 5; }}; }}\n\
             protocol bgp uplink {{\n  local as {own_as};\n  neighbor {router} as {router_as};\n  \
             bfd on;\n  hold time 9;\n  graceful restart off;\n  connect delay time 1;\n  \
             connect retry time 3;\n  error wait time 1, 10;\n  \
             {family} {{ import none; export filter {{ {prepend}accept; }}; }};\n}}\n"
        ))
    }
}

//! Derives the files of one host's processes from the deployment's file.
//!
//! The site file is the operator's text with a `[process.NAME]` for each process behind it. So a
//! mistake has the line that it has in the operator's file.

pub(crate) mod bird;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use node_config::Role;
use node_config::sections::member::DERIVED_BEGINS;
use node_stores::directory::Settings;
use serde_json::{Value, json};

use crate::home::{CAS, Home, TOKEN};
use crate::layout::options::RTP_PORTS;
use crate::layout::{Host, Layout, Process, Relay, SITES, port};
use crate::records::{self, Service};
use crate::{About as _, Outcome, identity, nat};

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
                Role::Balancer => layers.extend([self.edge(), self.tap(), self.fitness()]),
                Role::Tap => layers.extend([self.tap(), self.fitness()]),
                Role::Witness => layers.extend([self.witness(), self.fitness()]),
                role => {
                    let own = self.layout.site.get(&self.host.site.to_string());
                    layers.extend([self.site(role), self.engine(role), self.relays()]);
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
                "edge": edge.map(|edge| layout.edge_id(edge)),
                "edge_here": layout.has_edge(host).then(|| layout.at(host, port::EDGE_FRAMES)),
                "edges": layout.edges().filter_map(|it| self.fixed_edge(it)).collect::<Vec<_>>(),
                "source": layout.ip_here(host.public()),
                "processes": layout.processes_near(host).iter().map(other).collect::<Vec<_>>(),
                "read_once": once,
            },
        })
    }

    /// What an edge calls itself. A name has no port, so that peers read its SRV records.
    fn name_of(&self, edge: &Host, port: u16) -> Option<String> {
        if self.layout.address.is_some() {
            return None;
        }
        let name = edge.public();
        Some(if records::is_name(name) { name.into() } else { with_port(name, port) })
    }

    fn fixed_edge(&self, edge: &Host) -> Option<Value> {
        Some(json!({
            "inner": self.layout.edge_id(edge),
            "advertise": self.name_of(edge, port::SIP)?,
            "public": self.layout.sip_in_each_family(edge),
        }))
    }

    /// The IPv6 address beside this edge's IPv4 one. A machine that lacks it serves IPv4 alone.
    fn second_family(&self) -> Option<SocketAddr> {
        self.layout
            .sip_in_each_family(self.host)
            .get(1)
            .copied()
            .filter(|at| nat::is_local(at.ip()))
    }

    /// Each listener of the file, once for each address family.
    fn listeners(&self) -> Vec<Value> {
        let mut all = Vec::new();
        for own in [self.layout.sip_here(self.host)].into_iter().chain(self.second_family()) {
            for mut listener in list(&self.file["listener"]) {
                if let Some(Ok(at)) = listener["listen"].as_str().map(str::parse::<SocketAddr>) {
                    let listen = SocketAddr::new(own.ip(), at.port());
                    let advertise = self.name_of(self.host, at.port());
                    lay_over(&mut listener, json!({ "listen": listen, "advertise": advertise }));
                }
                all.push(listener);
            }
        }
        all
    }

    fn mover(&self) -> Option<Value> {
        let Self { layout, host, file, .. } = self;
        let word = |edge: &Host| {
            let name = edge.public();
            let v6 = layout.ip_v6(name).map(|ip| format!(",{ip}")).unwrap_or_default();
            format!("{},{name},{}{v6}", edge.site, layout.ip(name))
        };
        let services = Service::all(file).into_iter();
        let services: Vec<_> =
            services.filter_map(|it| Some(format!("{}:{}", it.prefix()?, it.port))).collect();
        let dns_ttl_s = layout.dns_ttl_s.unwrap_or(crate::layout::DNS_TTL_S);
        Some(json!({
            "program": layout.mover.as_ref()?,
            "dns_ttl_s": dns_ttl_s,
            "edges": layout.edges().map(word).collect::<Vec<_>>(),
            "environment": {
                "REHOME_HOST": host.name,
                "REHOME_ADDRESS": layout.address.as_ref().map(|name| layout.ip(name)),
                "REHOME_FLOATING": host.floating,
                "REHOME_DOMAIN": records::domain(file),
                "REHOME_SERVICES": services.join(" "),
                "REHOME_TTL": dns_ttl_s.to_string(),
            },
        }))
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
        let others = layout.processes_near(host).into_iter().filter(|it| it.role == Role::Balancer);
        json!({
            "listener": self.listeners(),
            "member": { "listen_v6": self.second_family(), "mover": self.mover() },
            "balancer": {
                "listen": layout.sip_here(host),
                "advertise": self.name_of(host, port::SIP),
                "inner": layout.at(host, port::EDGE_FRAMES),
                "auto_failover": true,
                "site": SITES.map(site),
                "peers": others.skip(1).map(|it| it.admin).collect::<Vec<_>>(),
                "peer_token_file": home.path(TOKEN),
            },
        })
    }

    fn tap(&self) -> Value {
        let Self { layout, host, .. } = self;
        let Relay { control, tap, http } = layout.own_relay(host);
        json!({
            "tap": layout.runs_relays.then(|| json!({
                "listen": tap, "relay": control, "relay_http": http,
                "parties_max": host.tap_parties_max,
            })),
            "storage": self.storage(false),
        })
    }

    fn fitness(&self) -> Value {
        let Self { layout, host, .. } = self;
        let prober = |it: &Host| {
            let public = SocketAddr::new(layout.ip_here(it.public()), port::PUBLIC_BEACONS);
            let mut prober = json!({ "name": it.name, "site": it.site, "public": public });
            if layout.has_edge(it) {
                prober["private"] = json!(layout.at(it, port::EDGE_BEACONS));
                prober["edge"] = json!(layout.edge_id(it));
            } else if it.site != 0 {
                prober["private"] = json!(layout.at(it, port::EDGE_BEACONS));
            } else {
                prober["private"] = json!(layout.at(it, port::WITNESS_BEACONS));
            }
            prober
        };
        let probers = layout.edges().chain(layout.of_site(0).take(PROBING_WITNESSES_MAX));
        json!({ "member": { "fitness": {
            "host": host.name,
            "shares_address": layout.address.is_some(),
            "moving_address": layout.address.is_some().then(|| layout.sip(host)),
            "runs_relays": layout.runs_relays,
            "probers": probers.map(prober).collect::<Vec<_>>(),
            "further": layout.further_relays().map(prober).collect::<Vec<_>>(),
        }}})
    }

    fn storage(&self, has_folder: bool) -> Value {
        let mut both = self.all_at(self.layout.edges(), port::STORAGE);
        both.rotate_left(usize::from(self.host.site == 2));
        let path = self.home.path(crate::home::RECORDINGS);
        let folder = json!({ "folder": path, "listen": both[0], "mirror": both[1] });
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

    /// Whether phones are reached only through the edge that they have registered at.
    fn has_flows(&self) -> bool {
        self.layout.address.is_none() || !list(&self.file["listener"]).is_empty()
    }

    fn relays(&self) -> Value {
        let Self { layout, host, .. } = self;
        // No re-INVITE reaches a phone whose flow has died with its edge, or while a provider moves
        // the address. So each site then prefers the other one's relays, and one death takes either
        // the signalling or the sound.
        let prefers_far = self.has_flows() || !layout.has_bgp();
        let mut relays = Vec::new();
        let mut owners = BTreeMap::new();
        for owner in layout.relays() {
            let Some(slot) = layout.slot(host, owner) else { continue };
            let Relay { control, http, tap } = layout.relay(host, slot);
            let site = if prefers_far { 3 - owner.site } else { owner.site };
            relays.push(json!({
                "name": owner.name, "site": site, "control": control, "http": http, "tap": tap,
            }));
            let calls_max =
                owner.rtpengine.get("max-sessions").and_then(|it| it.parse::<u32>().ok());
            let known = json!({
                "site": owner.site, "is_further": !layout.has_edge(owner), "calls_max": calls_max,
            });
            owners.insert(&owner.name, known);
        }
        json!({
            "media": {
                "relays": layout.runs_relays.then_some(relays),
                "dead_after_ms": self.unless_set("/media/dead_after_ms", RELAY_DEAD_AFTER_MS),
            },
            "member": { "relays": owners },
        })
    }

    fn engine(&self, role: Role) -> Value {
        let Self { layout, host, file, .. } = self;
        let has_flows = self.has_flows();
        let mut own_hosts = list(&file["admission"]["own_hosts"]);
        for edge in layout.edges() {
            own_hosts.push(uri_host(edge.public()).into());
            for address in layout.sip_in_each_family(edge) {
                own_hosts.push(uri_host(&address.ip().to_string()).into());
            }
        }
        own_hosts.dedup();
        let is_by_dns = layout.address.is_none();
        json!({
            "sip": { "edge": role.has_engine().then(|| json!({
                "listen": layout.at(host, port::ENGINE_FRAMES),
                "balancers": layout.edges().map(|it| layout.edge_id(it)).collect::<Vec<_>>(),
            }))},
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
        if !layout.has_relay(host) {
            return None;
        }
        let Relay { control, http, tap } = layout.own_relay(host);
        let public = layout.ip(host.public());
        let mut interface = match layout.ip_here(host.public()) {
            own if own == public => own.to_string(),
            own => format!("{own}!{public}"),
        };
        interface.extend(self.second_family().map(|at| format!(";{}", at.ip())));
        let mut options = BTreeMap::from([
            ("table", "-1".into()),
            ("interface", interface),
            ("port-min", RTP_PORTS.start().to_string()),
            ("port-max", RTP_PORTS.end().to_string()),
            // Expedited forwarding (RFC 4594 §4.1). The relay keeps no mark that a phone has set.
            ("tos", "184".into()),
            ("listen-ng", control.to_string()),
            ("listen-http", http.to_string()),
            ("dtmf-log-dest", tap.to_string()),
            ("dtmf-no-suppress", "true".into()),
            ("log-level", "4".into()),
        ]);
        options.extend(host.rtpengine.iter().map(|(key, value)| (key.as_str(), value.clone())));
        let lines: String = options.iter().map(|(key, it)| format!("{key} = {it}\n")).collect();
        Some(format!("[rtpengine]\n{lines}"))
    }
}

#[cfg(test)]
mod tests;

//! `[member]`: what the service of a deployment's host tells the processes that it runs. No
//! operator writes this section.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use serde::Deserialize;

use crate::file::Role;

/// In the home: the SHA-256 of each host's admin token, one in a line.
pub const TOKEN_DIGESTS: &str = "token-digests";
/// In the home: the same for the tokens that may only read.
pub const LOOK_DIGESTS: &str = "look-digests";
/// In the home: the findings of the service, as JSON.
pub const CONDITIONS: &str = "conditions.json";
/// In the home: the hosts of the deployment, as JSON.
pub const HOSTS: &str = "hosts.json";
/// In the home, or in `data_dir` of a single server: when `rehome save` last ran, in seconds.
pub const LAST_BACKUP: &str = "last-backup";
/// In the home: the settings that the host's files were last written from, as JSON.
pub const INSTALLED: &str = "installed.json";
/// In the site file, this stands between the operator's text and what the service derives from it.
pub const DERIVED_BEGINS: &str = "\n\n# Rehome writes this file: edit deployment.toml.\n";

/// `[member]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// The folder of the host, with its copy of the directory.
    pub home: PathBuf,
    /// The site of the host; 0 at a witness.
    pub site: u16,
    /// The `balancer.inner` of this site's edge.
    pub edge: Option<SocketAddr>,
    /// Where an edge opens connections from: replies to a moving address may reach another host.
    pub source: IpAddr,
    /// All processes of the deployment, the nearest first.
    pub processes: Vec<Process>,
    /// A digest of the files that are read only at the start, so that a change restarts them.
    pub read_once: String,
    /// How edges and witnesses probe each other.
    pub fitness: Option<Fitness>,
    /// Both edges in the order of their sites, if each has a public address of its own.
    #[serde(default)]
    pub edges: Vec<Edge>,
    /// Where this host reaches `edge`, if that is an address of its own behind NAT.
    pub edge_here: Option<SocketAddr>,
    /// Where an edge takes SIP over UDP and IPv6, if `balancer.listen` is of IPv4.
    pub listen_v6: Option<SocketAddr>,
    /// What an edge runs to make an address or DNS records follow its fitness.
    pub mover: Option<Mover>,
    /// For an engine: the hosts that run a relay, by their names.
    #[serde(default)]
    pub relays: BTreeMap<String, RelayHost>,
    /// The service of release 0.5 writes this key, which has no effect.
    #[serde(default)]
    pub relays_by_edition: Vec<String>,
}

/// A relay that `member.relays` lists.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RelayHost {
    /// The site of the host.
    pub site: u16,
    /// The host has no edge.
    pub is_further: bool,
    /// rtpengine's `max-sessions`.
    pub calls_max: Option<u64>,
}

/// `member.fitness`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Fitness {
    /// The name of this host.
    pub host: String,
    /// Both edges take SIP at one address, which moves between them.
    pub shares_address: bool,
    /// Where phones reach the address that moves. `sip.advertise` may have only its name.
    pub moving_address: Option<SocketAddr>,
    /// The relays are those of the hosts, and have their names.
    pub runs_relays: bool,
    /// The hosts of both edges, and then the witnesses.
    pub probers: Vec<Prober>,
    /// The hosts that have a relay and no edge.
    #[serde(default)]
    pub further: Vec<Prober>,
}

impl Fitness {
    /// This host, if it is a further one.
    pub fn own_further(&self) -> Option<&Prober> {
        self.further.iter().find(|prober| prober.name == self.host)
    }
}

/// One of `member.fitness.probers`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Prober {
    /// The name of the host.
    pub name: String,
    /// The site of the host; 0 for a witness.
    pub site: u16,
    /// Where the host takes beacons at its public address.
    pub public: SocketAddr,
    /// Where the host takes beacons over the private link.
    pub private: SocketAddr,
    /// The `balancer.inner` of the host's edge.
    pub edge: Option<SocketAddr>,
}

/// One of `member.processes`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Process {
    /// Its `admin.listen`.
    pub admin: SocketAddr,
    /// What it does.
    pub role: Role,
    /// The site of its host.
    pub site: u16,
}

/// One of `member.edges`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Edge {
    /// The `balancer.inner` of the edge, as all hosts know it.
    pub inner: SocketAddr,
    /// The `balancer.advertise` of the edge.
    pub advertise: String,
    /// Where phones reach the edge over UDP, in each address family.
    pub public: Vec<SocketAddr>,
}

/// `member.mover`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Mover {
    /// The name of the program, among those that root has allowed at this host.
    pub program: String,
    /// The variables that each run gets.
    pub environment: BTreeMap<String, String>,
    /// The word for each edge in the lists of fit and unfit ones.
    pub edges: Vec<String>,
    /// The seconds for which resolvers may keep the DNS records that the program writes.
    #[serde(default)]
    pub dns_ttl_s: u64,
}

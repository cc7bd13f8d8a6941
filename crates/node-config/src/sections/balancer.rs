//! `[balancer]`: its sites, and how it judges them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;

use super::tier::Addresses;
use crate::secrets::Secret;

/// `[balancer]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Balancer {
    /// SIP from and to the outside.
    pub listen: SocketAddr,
    /// What its datagrams name in place of `sip.advertise`: `host:port`, or a name alone.
    pub advertise: Option<String>,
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

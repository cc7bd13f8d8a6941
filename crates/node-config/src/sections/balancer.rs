//! `[balancer]`: its sites, and how it judges them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;

use super::tier::Addresses;
use crate::secrets::Secret;

/// `[balancer]`.
///
/// With `[[region]]`, subscribers have a home site, and `weight` spreads only the others.
/// `site.failover_after_ms` derives the tuning keys that the file does not set.
///
/// `weight` and `serves` are the policy at the first start. A balancer with a `site.data_dir` keeps
/// there what `rehome route set` and `auto_failover` change, fences included, until you change
/// `weight` or `serves` in its file. Without one, a restart forgets the changes.
///
/// A balancer asks each of its `peers` for its policy twice a second, and takes one with a higher
/// version. Of two changes that were made at two balancers at once, or while they could not reach
/// each other, only one stays. Name as `peers` only balancers that are to route alike.
///
/// All messages of a call go to one engine of its site while that engine is healthy, so that what a
/// phone sends in one burst is worked in its order. Any other engine can take the call at any
/// moment. Several balancers choose the same engine if their files have the same addresses for the
/// engines. Another load balancer, in front of engines with `sip.listen`, should choose by Call-ID
/// or by the sender's address. If it spreads the messages blindly, some callers hear no ringing.
///
/// **Without a balancer in front of all sites**, each site has its own. Then `sip.advertise` is a
/// name, the same at every site, that stands for the balancers of all of them (several DNS records,
/// or one address that is announced from each site). Each balancer lists the engines of its own
/// site. It lists the other site without engines, and has its calls served by its own site:
///
/// ```toml
/// [balancer]
/// listen = "192.0.2.1:5060"
/// inner = "10.1.0.1:6000"
/// serves = { "2" = 1 }
///
/// [[balancer.site]]
/// id = 1
/// engines = ["10.1.0.11:6060", "10.1.0.12:6060"]
///
/// [[balancer.site]]
/// id = 2
/// engines = []
/// weight = 0
/// ```
///
/// A message that reaches the wrong site is forwarded over the link between the sites to where its
/// call lives. If that site is silent, the message wakes the call. The phones must do two things. A
/// repeated INVITE and a CANCEL go where the INVITE went (RFC 3261 §9.1; RFC 3263 §4), because
/// nothing in them says where that was. And when a site does not answer, the phone tries the next
/// address of the name (RFC 3263 §4.3). A response to a request of Rehome goes back to the address
/// that the request came from, unless the phone looks the name up.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Balancer {
    /// SIP from and to the outside (UDP).
    pub listen: SocketAddr,
    /// What its datagrams name in Via, Contact and Record-Route: host and port, or a name with SRV
    /// records. Several balancers with their own addresses need it, or a trunk stays registered at
    /// a dead one. Put the engines' `sip.advertise` into this file too, and this host into their
    /// `admission.own_hosts`. Default: `sip.advertise` of the engines.
    pub advertise: Option<String>,
    /// Frames from and to engines (UDP).
    pub inner: SocketAddr,
    /// Pause between two pings of an engine. At least 1.
    #[serde(default = "ping_ms")]
    pub ping_ms: u64,
    /// An engine that did not answer for so long gets no traffic. More than `ping_ms`.
    #[serde(default = "down_after_ms")]
    pub down_after_ms: u64,
    /// A site that all observers miss for so long is dead. More than `down_after_ms`.
    #[serde(default = "dead_after_ms")]
    pub dead_after_ms: u64,
    /// A site that was dead, and that all observers hear for so long, is healthy. At least
    /// `dead_after_ms`.
    #[serde(default = "healthy_after_ms")]
    pub healthy_after_ms: u64,
    /// The balancer acts upon a death, and undoes that when the site is back; with `false`, it only
    /// shows what to do. Default: `true` as soon as a witness has reported, if each site has a
    /// backup.
    pub auto_failover: Option<bool>,
    /// The sites.
    #[serde(default)]
    pub site: Vec<BalancerSite>,
    /// `{ "1" = 2 }`: calls of site 1 are served by site 2. Both must be listed in `site`.
    /// Default: each site serves its own.
    #[serde(default)]
    pub serves: BTreeMap<String, u16>,
    /// The `admin.listen` of the other balancers that share this one's policy, one or a list.
    #[serde(default)]
    pub peers: Addresses,
    /// A token of the balancers in `peers` that may look. Default: the token that is derived from
    /// the site's secret.
    pub peer_token: Option<Secret>,
    /// A file that holds `peer_token`.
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
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct BalancerSite {
    /// Number of a site.
    pub id: u16,
    /// The `sip.edge.listen` of each of its engines. At least one engine in all.
    pub engines: Vec<SocketAddr>,
    /// Its share of the requests that belong to no call; 0: none while another site lives.
    #[serde(default = "weight")]
    pub weight: u32,
    /// The backup site of this site, which would serve its calls; the same as its
    /// `sites.backup_to`. A site that is listed; needed with `auto_failover`. Default: of two
    /// sites, the other.
    pub backup: Option<u16>,
    /// The `admin.listen` of its processes, one or a list; the gatekeeper among them is ordered to
    /// wake calls, and named in recommended commands. Default: none: the balancer orders nothing.
    #[serde(default)]
    pub admin: Addresses,
    /// A token of the processes in `admin`. It must be able to operate, and for changes of users to
    /// administer. Default: the token that is derived from the site's secret.
    pub admin_token: Option<Secret>,
    /// A file that holds `admin_token`.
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

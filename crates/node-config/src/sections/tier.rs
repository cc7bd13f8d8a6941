//! `[tier]`: the links between engines and state processes.

use std::net::SocketAddr;

use serde::Deserialize;

/// `[tier]`.
///
/// `advertise`, `partition`, `partitions` and `replicas` are for a state process among several.
/// Without `[coordination]`, the last three must keep their defaults.
///
/// A process that starts replaces an earlier process with the same `name` on the site map. If the
/// earlier one had another address, the new one first checks whether it still answers there. If it
/// does, two processes have the same name, and the one that starts waits. `partitions` and
/// `replicas` must be the same in each state process. `rehome status`, the log and
/// `rehome_tier_conflicts` report both mistakes.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Tier {
    /// Role `state`: engines, and other state processes of the site, connect here (TCP).
    pub listen: Option<SocketAddr>,
    /// Role `engine`: the `tier.listen` of one state process, or a list of several; the engine
    /// learns the others from any of them.
    #[serde(default)]
    pub connect: Addresses,
    /// Name in the log and on the console. A state process among several needs one that no other
    /// process of the site has, and keeps it when it starts again.
    #[serde(default)]
    pub name: String,
    /// Address at which engines and other state processes reach `listen`. Needed if `listen` is
    /// `0.0.0.0` or `[::]`. Default: `listen`.
    pub advertise: Option<SocketAddr>,
    /// The partition that this process serves. If it does not exist yet, the process waits until
    /// slots move to it. 0 to 1023.
    #[serde(default)]
    pub partition: u16,
    /// Number of partitions when the site is first set up; read only then. 1 to 1024.
    #[serde(default = "one")]
    pub partitions: u16,
    /// Number of replicas that a partition should have. Fewer are reported as missing redundancy;
    /// more are accepted. At least 1; a warning at 1.
    #[serde(default = "one")]
    pub replicas: u16,
}

fn one() -> u16 {
    1
}

/// One address or a list of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(from = "OneOrMany")]
pub struct Addresses(pub Vec<SocketAddr>);

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "expected an address, or a list of addresses")]
enum OneOrMany {
    One(SocketAddr),
    Many(Vec<SocketAddr>),
}

impl From<OneOrMany> for Addresses {
    fn from(addresses: OneOrMany) -> Self {
        match addresses {
            OneOrMany::One(address) => Self(vec![address]),
            OneOrMany::Many(addresses) => Self(addresses),
        }
    }
}

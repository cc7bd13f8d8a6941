//! The settings of a balancer, and their defaults.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use vocab::{SiteId, TokenSecret};

use crate::health;
use crate::policy::Policy;
use crate::regions::Region;
use crate::timers::Timers;

/// What a balancer is told at its start.
#[derive(Clone, Debug)]
pub struct Config {
    /// The engines of each site, by the address of their edge port.
    pub sites: BTreeMap<SiteId, Vec<SocketAddr>>,
    /// The deployment's secret.
    pub secret: TokenSecret,
    /// The policy at the start.
    pub policy: Policy,
    /// The regions; [`super::Input::SetRegions`] replaces them.
    pub regions: Vec<Region>,
    /// Time between two pings of one engine.
    pub ping_every: Duration,
    /// An engine whose last answered ping is this old is down. Longer than `ping_every`.
    pub down_after: Duration,
    /// How long requests without a token are offered to the site of the policy before: 64*T1, as
    /// long as a retransmission or a CANCEL of an INVITE from before the change can come.
    pub route_memory: Duration,
    /// Datagrams a second that look like nothing in SIP and are still passed on to be answered.
    pub not_sip_per_second_max: u32,
    /// How sites are judged, and what is done about a death.
    pub health: health::Config,
    /// The first report of a witness turns [`health::Config::auto_failover`] on.
    pub fails_over_with_witness: bool,
    /// Listeners, and the bounds of connections.
    pub edge: edge::Config,
    /// What its datagrams name, if not the address that all balancers have in common.
    pub own_name: Option<edge::OwnName>,
    /// A request whose Call-ID begins with `rehome-drill-SITE-` goes to that site, even a standby.
    pub aims_drills: bool,
}

impl Config {
    /// The defaults, for the given engines.
    #[must_use]
    pub fn new(
        sites: BTreeMap<SiteId, Vec<SocketAddr>>,
        secret: TokenSecret,
        policy: Policy,
    ) -> Self {
        Self {
            sites,
            secret,
            policy,
            regions: Vec::new(),
            ping_every: Timers::DEFAULT.ping_every,
            down_after: Timers::DEFAULT.down_after,
            route_memory: Duration::from_secs(32),
            not_sip_per_second_max: 200,
            health: health::Config::default(),
            fails_over_with_witness: false,
            edge: edge::Config::default(),
            own_name: None,
            aims_drills: false,
        }
    }

    /// The same with the timers of [`Timers::of`].
    #[must_use]
    pub fn with_failover_after(self, failover_after: Duration) -> Self {
        let Timers { ping_every, down_after, dead_after, healthy_after, .. } =
            Timers::of(failover_after);
        let health = health::Config { dead_after, healthy_after, ..self.health };
        Self { ping_every, down_after, health, ..self }
    }
}

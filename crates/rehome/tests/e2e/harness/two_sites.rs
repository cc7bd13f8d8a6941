//! A balancer in front of two whole sites of role `all`, which back each other up.

use std::net::SocketAddr;
use std::time::Duration;

use super::config::{self, Intake};
use super::process::{Node, has_nothing_at_risk};
use super::stage::Stage;

/// Balancer, site 1 and site 2. New calls go to site 1.
pub(crate) struct TwoSites {
    /// Where SIP is sent.
    pub(crate) edge: SocketAddr,
    /// The balancer.
    pub(crate) balancer: Node,
    /// Takes new calls.
    pub(crate) one: Node,
    /// Keeps site 1's dormant copies.
    pub(crate) two: Node,
}

/// The addresses of a balancer and two sites, and the sections of configuration that name them.
pub(crate) struct Addresses {
    /// Where the outside sends SIP.
    pub(crate) edge: SocketAddr,
    /// Whom the sites call.
    pub(crate) callee: SocketAddr,
    /// Where the balancer talks with the engines.
    pub(crate) inner: SocketAddr,
    pub(crate) balancer_admin: SocketAddr,
    pub(crate) engines: [SocketAddr; 2],
    pub(crate) admins: [SocketAddr; 2],
    /// Where each site listens for the other one.
    pub(crate) links: [SocketAddr; 2],
}

impl Addresses {
    pub(crate) fn new(stage: &Stage, callee: SocketAddr) -> Self {
        let [edge, inner, balancer_admin] = stage.addresses();
        let [engines, admins, links] = [(); 3].map(|()| [stage.address(), stage.address()]);
        Self { edge, callee, inner, balancer_admin, engines, admins, links }
    }

    /// The balancer's file. Site 1 has the weight 1 for new calls.
    pub(crate) fn balancer(&self, weight_of_two: u32) -> String {
        let sites = [(1, &self.engines[..1], 1), (2, &self.engines[1..], weight_of_two)];
        config::balancer(self.balancer_admin, self.edge, self.inner, &sites)
    }

    /// Makes the balancer of `text` judge both sites: see [`config::judging`].
    pub(crate) fn judging(&self, text: &str, auto_failover: bool, times: [Duration; 2]) -> String {
        let admins = [(1, &self.admins[..1]), (2, &self.admins[1..])];
        config::judging(text, auto_failover, times, &admins)
    }

    pub(crate) fn admin(&self, id: u16) -> SocketAddr {
        self.admins[usize::from(id) - 1]
    }

    /// `[sip]` of an engine of site `id`.
    pub(crate) fn sip(&self, id: u16) -> String {
        let intake =
            Intake::Edge { listen: self.engines[usize::from(id) - 1], balancer: self.inner };
        config::sip(self.edge, &intake, self.callee, 500)
    }

    /// `[sites]` of site `id`. `activation` says what wakes the calls of the other site there.
    pub(crate) fn sites(&self, id: u16, activation: &str) -> String {
        let (own, other) = (usize::from(id) - 1, 2 - usize::from(id));
        config::sites_waking(self.links[own], 3 - id, self.links[other], activation)
    }

    /// Starts a balancer that sends new calls to site 1, with these keys in `[balancer]`.
    pub(crate) fn start_balancer(&self, stage: &Stage, keys: &str) -> Node {
        let text = config::with_balancer_keys(&self.balancer(0), keys);
        Node::start(stage, "balancer", &text, self.balancer_admin)
    }

    /// Starts site `id` as one process, with `more` after its `[sip]`.
    pub(crate) fn start_site(&self, stage: &Stage, id: u16, more: &str) -> Node {
        whole_site(stage, id, self.admin(id), &self.sip(id), more)
    }
}

impl TwoSites {
    /// Starts all three, with a [`config::PATIENT`] balancer; returns when calls can be placed.
    pub(crate) fn start(stage: &Stage, callee: SocketAddr) -> Self {
        Self::start_as(stage, callee, str::to_owned)
    }

    /// The same, with the sites' SIP sections changed.
    pub(crate) fn start_as(stage: &Stage, callee: SocketAddr, sip: fn(&str) -> String) -> Self {
        Self::start_all(stage, callee, config::PATIENT, sip)
    }

    /// The same as [`Self::start`], with these keys in `[balancer]` and defaults for the others.
    pub(crate) fn start_behind(stage: &Stage, callee: SocketAddr, keys: &str) -> Self {
        Self::start_all(stage, callee, keys, str::to_owned)
    }

    fn start_all(stage: &Stage, callee: SocketAddr, keys: &str, sip: fn(&str) -> String) -> Self {
        let at = Addresses::new(stage, callee);
        let balancer = at.start_balancer(stage, keys);
        let [one, two] = [1, 2].map(|id| {
            whole_site(stage, id, at.admin(id), &sip(&at.sip(id)), &at.sites(id, "on_message"))
        });
        let mut sites = Self { edge: at.edge, balancer, one, two };
        sites.wait_ready();
        sites
    }

    /// Starts the balancer, site 1, and a site 2 that the test makes. Nothing is waited for.
    pub(crate) fn start_with(stage: &Stage, at: &Addresses, two: impl FnOnce() -> Node) -> Self {
        let balancer = at.start_balancer(stage, config::PATIENT);
        let one = at.start_site(stage, 1, &at.sites(1, "on_message"));
        Self { edge: at.edge, balancer, one, two: two() }
    }

    /// Waits until both sites serve and hear each other, and the balancer hears both.
    pub(crate) fn wait_ready(&mut self) {
        self.wait_sites();
        self.wait_engines_of(&[1, 2]);
    }

    /// Waits until both sites serve and hear each other.
    pub(crate) fn wait_sites(&mut self) {
        for site in [&mut self.one, &mut self.two] {
            site.wait_serving();
            site.wait_until("hears its peer", Duration::from_secs(10), |status| {
                status.peers.values().all(|peer| peer.alive)
            });
        }
    }

    /// Waits until the balancer hears every engine of the sites: before, it may answer 503.
    pub(crate) fn wait_engines_of(&mut self, sites: &[u16]) {
        self.balancer.wait_engines_of(Duration::from_secs(10), |site| sites.contains(site));
    }

    /// Kills site 1, and routes its calls and all new ones to site 2.
    pub(crate) fn lose_site_1(&mut self) {
        self.one.kill();
        self.balancer.admin().route(1, 2, &[(1, 0), (2, 1)]);
    }

    /// Waits until no call of site 1 would be lost with it.
    pub(crate) fn wait_crossed(&mut self, calls: u64) {
        self.one.wait_until("has nothing at risk", Duration::from_secs(30), |status| {
            status.calls_active >= calls && has_nothing_at_risk(status)
        });
        self.two.wait_until("keeps every call", Duration::from_secs(30), |status| {
            status.inbox_batches == 0 && status.calls_dormant.get(&1) == Some(&calls)
        });
    }
}

/// Starts a site of role `all`. `sip` may begin with the key `country`.
pub(crate) fn whole_site(
    stage: &Stage,
    id: u16,
    admin: SocketAddr,
    sip: &str,
    sites: &str,
) -> Node {
    let (top, sip) =
        sip.split_at(if sip.starts_with("country") { sip.find('[').unwrap_or(0) } else { 0 });
    let data = stage.subfolder(&format!("data{id}"));
    let text = [top, &config::head("all", id, Some(&data), admin), sip, sites].concat();
    Node::start(stage, &format!("site{id}"), &text, admin)
}

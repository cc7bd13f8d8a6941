//! Two sites, the balancer that judges them, and a witness; the link between the sites can be cut.

use std::net::SocketAddr;
use std::time::Duration;

use admin_api::{HealthState, SiteHealth, StatusReply};

use super::config;
use super::process::Node;
use super::relay::Relay;
use super::stage::Stage;
use super::two_sites::{Addresses, TwoSites};

/// A site that all miss for so long is dead.
pub(crate) const DEAD_AFTER: Duration = Duration::from_millis(1_500);
/// A site that was dead and that all hear for so long is healthy.
pub(crate) const HEALTHY_AFTER: Duration = Duration::from_millis(3_000);
/// As [`config::PATIENT`], but shorter than [`DEAD_AFTER`], which the configuration demands.
pub(crate) const PATIENT_JUDGE: &str = "down_after_ms = 1200\n";

/// The two sites, the witness, and the relays through which the sites reach each other.
pub(crate) struct Judged {
    pub(crate) sites: TwoSites,
    pub(crate) witness: Node,
    links: [Relay; 2],
}

impl Judged {
    /// Starts all four; returns when both sites are healthy and the witness has said so.
    pub(crate) fn start(stage: &Stage, callee: SocketAddr, auto_failover: bool) -> Self {
        let at = Addresses::new(stage, callee);
        let [witness_admin, probes] = stage.addresses();
        let links = at.links.map(|target| Relay::start(stage.address(), target));
        let text = at.judging(&at.balancer(0), auto_failover, [DEAD_AFTER, HEALTHY_AFTER]);
        let text = config::with_balancer_keys(&text, PATIENT_JUDGE);
        let balancer = Node::start(stage, "balancer", &text, at.balancer_admin);
        let one = at.start_site(stage, 1, &config::sites(at.links[0], 2, links[1].address()));
        let two = at.start_site(stage, 2, &config::sites(at.links[1], 1, links[0].address()));
        let text = config::witness(witness_admin, probes, at.edge, at.inner, &[1, 2]);
        let witness = Node::start(stage, "witness", &text, witness_admin);
        let sites = TwoSites { edge: at.edge, balancer, one, two };
        let mut judged = Self { sites, witness, links };
        judged.sites.wait_ready();
        judged.wait_health("both sites are healthy", |health| {
            health.len() == 2 && health.iter().all(is_healthy_to_all)
        });
        judged
    }

    /// Waits until the balancer judges the sites so, in their order; its status then.
    pub(crate) fn wait_health(
        &mut self,
        what: &str,
        wanted: impl Fn(&[SiteHealth]) -> bool,
    ) -> StatusReply {
        let patience = Duration::from_secs(20);
        self.sites.balancer.wait_until(what, patience, |status| wanted(&of(status)))
    }

    /// The sites as they are judged now, and the version of the policy.
    pub(crate) fn look(&mut self) -> (Vec<SiteHealth>, u64) {
        let status = self.sites.balancer.try_status().expect("the balancer answers");
        (of(&status), status.balancer.expect("it is a balancer").policy_version)
    }

    /// Neither site hears the other any more.
    pub(crate) fn cut(&self) {
        self.links.iter().for_each(Relay::cut);
    }

    /// The sites can hear each other again.
    pub(crate) fn mend(&self) {
        self.links.iter().for_each(Relay::mend);
    }
}

fn of(status: &StatusReply) -> Vec<SiteHealth> {
    let balancer = status.balancer.as_ref();
    balancer.map_or_else(Vec::new, |balancer| balancer.health.values().cloned().collect())
}

/// Peer, balancer and witness hear it.
pub(crate) fn is_healthy_to_all(health: &SiteHealth) -> bool {
    let kinds = ["peer", "balancer", "witness"];
    let hears = |kind: &str| {
        let mut observers = health.observers.iter();
        observers.any(|one| one.kind == kind && one.answers && !one.silent)
    };
    health.state == HealthState::Healthy && kinds.into_iter().all(hears)
}

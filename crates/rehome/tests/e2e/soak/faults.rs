//! The faults of a soak, each from its beginning until both sites are whole again.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::time::Duration;

use admin_api::StatusReply;

use crate::harness::deployment::{Deployment, HOSTS};
use crate::harness::many_sites::ManySite;
use crate::harness::process::Node;
use crate::harness::sipp::clock;
use crate::harness::{let_pass, netns, wait_until};

/// Patience with calls that go home, and with copies that are made again.
const SETTLED_WITHIN: Duration = Duration::from_secs(120);
/// The only balancer is started again at once, as by a service manager.
const BALANCER_AWAY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    EngineKilled,
    EnginePaused,
    PrimaryKilled,
    PrimaryPaused,
    FollowerKilled,
    EtcdPaused,
    QueueKilled,
    BalancerKilled,
    LinkCut,
    /// Always site 1, so that processes of site 2 live long enough to show a leak.
    SiteLost,
    /// It stands still until it has been replaced, and then goes on.
    SiteFrozen,
}

impl Kind {
    pub(super) const ALL: [Self; 11] = [
        Self::EngineKilled,
        Self::EnginePaused,
        Self::PrimaryKilled,
        Self::PrimaryPaused,
        Self::FollowerKilled,
        Self::EtcdPaused,
        Self::QueueKilled,
        Self::BalancerKilled,
        Self::LinkCut,
        Self::SiteLost,
        Self::SiteFrozen,
    ];
    /// Those that sites of one process can have.
    pub(super) const OF_WHOLE_SITES: [Self; 4] =
        [Self::BalancerKilled, Self::LinkCut, Self::SiteLost, Self::SiteFrozen];

    /// Whether the promises cover only answered calls. The other faults may cost no call at all.
    pub(super) fn may_cost_set_ups(self) -> bool {
        !matches!(self, Self::EtcdPaused | Self::QueueKilled | Self::LinkCut)
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Fault {
    pub(super) kind: Kind,
    /// 0 for site 1, and 1 for site 2.
    pub(super) site: usize,
    /// The engine or the partition.
    pub(super) which: usize,
}

impl Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (site, which) = (self.site + 1, self.which);
        let partition = format!("partition {which} of site {site}");
        match self.kind {
            Kind::EngineKilled => write!(out, "engine {which} of site {site} is killed"),
            Kind::EnginePaused => write!(out, "engine {which} of site {site} is paused"),
            Kind::PrimaryKilled => write!(out, "the primary of {partition} is killed"),
            Kind::PrimaryPaused => write!(out, "the primary of {partition} is paused"),
            Kind::FollowerKilled => write!(out, "the follower of {partition} is killed"),
            Kind::EtcdPaused => write!(out, "etcd of site {site} is paused"),
            Kind::QueueKilled => write!(out, "NATS of site {site} is killed"),
            Kind::BalancerKilled => write!(out, "the balancer is killed"),
            Kind::LinkCut => write!(out, "the link between the sites is cut"),
            Kind::SiteLost => write!(out, "site {site} is lost"),
            Kind::SiteFrozen => write!(out, "site {site} is frozen"),
        }
    }
}

/// A fault that has happened. Times are seconds since 1970.
pub(super) struct Struck {
    pub(super) fault: Fault,
    pub(super) began: f64,
    /// Both sites were whole again.
    pub(super) over: f64,
    /// Of a lost or frozen site: the keys of the calls whose newest state had not crossed.
    pub(super) at_risk: BTreeSet<String>,
}

/// Makes the fault, lets it last for `outage`, mends it, and waits until all is as before.
pub(super) fn strike(ground: &mut Deployment, fault: Fault, outage: Duration) -> Struck {
    // On a busy machine a replica may have left its view since: its primary must not die then.
    wait_whole(ground);
    let began = clock();
    let mut at_risk = BTreeSet::new();
    match fault.kind {
        Kind::BalancerKilled => restart(&mut ground.balancer, BALANCER_AWAY),
        Kind::LinkCut => {
            ground.wan.say("cut one two");
            let_pass(outage);
            ground.wan.say("heal one two");
        }
        Kind::SiteLost | Kind::SiteFrozen => at_risk = fail_site(ground, fault, outage),
        _ => strike_part(ground.sites[fault.site].many(), fault, outage),
    }
    wait_whole(ground);
    wait_settled(ground);
    Struck { fault, began, over: clock(), at_risk }
}

/// A fault of one process among the many of a site.
fn strike_part(site: &mut ManySite, fault: Fault, outage: Duration) {
    let partition = u16::try_from(fault.which).expect("one of two");
    match fault.kind {
        Kind::EngineKilled => restart(&mut site.engines[fault.which], outage),
        Kind::EnginePaused => pause(&site.engines[fault.which], outage),
        Kind::PrimaryKilled => {
            let primary = site.primary(partition);
            restart(&mut site.states[primary].node, outage);
        }
        Kind::PrimaryPaused => {
            let primary = site.primary(partition);
            pause(&site.states[primary].node, outage);
        }
        Kind::FollowerKilled => {
            let primary = site.primary(partition);
            let follower = ManySite::replicas(partition).find(|index| *index != primary);
            restart(&mut site.states[follower.expect("two replicas")].node, outage);
        }
        Kind::EtcdPaused => {
            site.etcd.pause();
            let_pass(outage);
            netns::on(site.host(), || site.etcd.resume());
        }
        Kind::QueueKilled => {
            site.nats.kill();
            let_pass(outage);
            netns::on(site.host().cloned().as_ref(), || site.nats.start_again());
        }
        _ => unreachable!("{fault} is no fault of one process"),
    }
}

fn restart(node: &mut Node, outage: Duration) {
    node.kill();
    let_pass(outage);
    node.start_again();
}

fn pause(node: &Node, outage: Duration) {
    node.signal("-STOP");
    let_pass(outage);
    node.signal("-CONT");
}

/// Loses or freezes a site, until `outage` after the balancer has failed over. Nobody gives any
/// order. Returns the keys of what was at risk.
fn fail_site(ground: &mut Deployment, fault: Fault, outage: Duration) -> BTreeSet<String> {
    let (id, is_lost) = ([1, 2][fault.site], fault.kind == Kind::SiteLost);
    // The world stops hearing it at one moment, so that its marks can be read.
    ground.wan.say(&format!("isolate {}", HOSTS[fault.site]));
    let marked = ground.sites[fault.site].freeze();
    match is_lost {
        true => ground.sites[fault.site].kill(),
        // What is sent to it waits in its sockets.
        false => ground.wan.say("heal all"),
    }
    wait_until("the balancer to fail over", SETTLED_WITHIN, || {
        ground.is_routed_home(id) == Some(false)
    });
    let_pass(outage);
    ground.wan.say("heal all");
    match is_lost {
        true => ground.sites[fault.site].start_again(),
        false => ground.sites[fault.site].thaw(),
    }
    marked.into_iter().map(|call| call.key).collect()
}

fn wait_whole(ground: &mut Deployment) {
    ground.wait_ready();
    wait_until("the balancer to route both sites home", SETTLED_WITHIN, || {
        [1, 2].into_iter().all(|id| ground.is_routed_home(id) == Some(true))
    });
}

/// Waits until nothing is left to be fetched or copied again.
fn wait_settled(ground: &mut Deployment) {
    let is_settled = |status: &StatusReply| {
        status.refill_pending == 0 && status.at_risk.values().all(|risk| risk.to_refill == 0)
    };
    for site in &mut ground.sites {
        wait_until("calls to be fetched and copied again", SETTLED_WITHIN, || {
            site.led().iter().all(is_settled)
        });
    }
}

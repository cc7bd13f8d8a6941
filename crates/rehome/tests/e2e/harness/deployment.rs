//! Two sites, of one process each or of many, and the network between them.
//!
//! Each site is on a host of its own; the balancer and all phones are on a third.

use std::net::SocketAddr;
use std::time::Duration;

use admin_api::{CallLine, CallsReply, ProtectedLink, RouteReply, StatusReply};

use super::config::{self, Intake};
use super::ground::phone;
use super::judged::{DEAD_AFTER, HEALTHY_AFTER};
use super::many_sites::{Layout, ManySite, ManySites};
use super::netns::{self, Wan};
use super::process::Node;
use super::sipp::{Load, Sipp};
use super::stage::Stage;
use super::wait_for;

/// The hosts of site 1 and site 2.
pub(crate) const HOSTS: [&str; 2] = ["one", "two"];
const SOON: Duration = Duration::from_secs(30);

/// Dropped in this order.
pub(crate) struct Deployment {
    pub(crate) balancer: Node,
    pub(crate) sites: [Site; 2],
    pub(crate) wan: Wan,
    /// Where SIP is sent.
    pub(crate) edge: SocketAddr,
    /// Whom engines call, and where the trunk registers.
    pub(crate) callee: SocketAddr,
    pub(crate) stage: Stage,
}

pub(crate) enum Site {
    One(Box<Node>),
    Many(Box<ManySite>),
}

impl Deployment {
    /// Starts everything, with 40 ms each way between the sites; returns when calls can be placed.
    /// `layout` gets the stage on the host of the phones, and the callee's address.
    pub(crate) fn start(
        mut stage: Stage,
        is_one_process: bool,
        layout: impl FnOnce(&mut Stage, SocketAddr) -> Layout,
    ) -> Self {
        let mut wan = Wan::start(&["one", "two", "edge"]);
        // This is Linux's default. BBR paces the batches for which calls wait.
        wan.control_congestion("cubic");
        wan.say("link one two delay_ms=40");
        stage.move_to(wan.host("edge"));
        let callee = phone(&stage);
        let layout = Layout {
            sites: HOSTS.map(|name| Some(wan.host(name))),
            edge: Some(wan.host("edge")),
            ..layout(&mut stage, callee)
        };
        let start = if is_one_process { start_one_process } else { start_many };
        let (edge, balancer, sites) = start(&stage, callee, &layout);
        let mut ground = Self { balancer, sites, wan, edge, callee, stage };
        ground.wait_ready();
        ground
    }

    /// Waits until both sites are whole and hear each other, and the balancer hears all engines.
    pub(crate) fn wait_ready(&mut self) {
        for (site, other) in self.sites.iter_mut().zip([2, 1]) {
            match site {
                Site::Many(site) => site.wait_ready(other),
                Site::One(node) => {
                    node.wait_until("serves, and hears the other site", SOON, |status| {
                        let hears = status.peers.get(&other).is_some_and(|peer| peer.alive);
                        status.state == "serving" && hears
                    });
                }
            }
        }
        self.balancer.wait_engines_up(SOON);
    }

    /// SIPp that calls through the balancer.
    pub(crate) fn caller(&self, scenario: &str, load: &Load) -> Sipp {
        self.caller_named("caller", scenario, load)
    }

    /// The same, with files of another name.
    pub(crate) fn caller_named(&self, name: &str, scenario: &str, load: &Load) -> Sipp {
        Sipp::caller_named(&self.stage, name, scenario, [phone(&self.stage), self.edge], load)
    }

    /// Whether the balancer sends site `id` the messages of its calls, and new calls.
    pub(crate) fn is_routed_home(&self, id: u16) -> Option<bool> {
        let route = self.balancer.admin().get::<RouteReply>("/v1/route").ok()?;
        let takes_new = route.weights.get(&id).is_some_and(|weight| *weight > 0);
        Some(takes_new && route.serves.get(&id).is_none_or(|by| *by == id))
    }

    /// Each process of Rehome, with its role.
    pub(crate) fn processes(&self) -> Vec<(&'static str, &Node)> {
        let of_sites = self.sites.iter().flat_map(Site::processes);
        of_sites.chain([("balancer", &self.balancer)]).collect()
    }
}

fn start_many(stage: &Stage, callee: SocketAddr, layout: &Layout) -> (SocketAddr, Node, [Site; 2]) {
    let ManySites { edge, balancer, one, two, .. } = ManySites::start_on(stage, callee, layout);
    (edge, balancer, [one, two].map(|site| Site::Many(Box::new(site))))
}

fn start_one_process(
    stage: &Stage,
    callee: SocketAddr,
    layout: &Layout,
) -> (SocketAddr, Node, [Site; 2]) {
    let ([edge, inner], admin) = ([phone(stage), phone(stage)], stage.address());
    let at_sites = || layout.sites.each_ref().map(|host| netns::at(host.as_ref(), stage.address()));
    let [engines, admins, links] = [at_sites(), at_sites(), at_sites()];
    let text = config::balancer(
        admin,
        edge,
        inner,
        &[(1, &engines[..1], 1), (2, &engines[1..], u32::from(layout.is_shared))],
    );
    let text = config::with_balancer_keys(&text, layout.balancer);
    let times = layout.judged_after.unwrap_or([DEAD_AFTER, HEALTHY_AFTER]);
    let text = config::judging(
        &text,
        layout.auto_failover,
        times,
        &[(1, &admins[..1]), (2, &admins[1..])],
    );
    let balancer = Node::start_on(layout.edge.as_ref(), stage, "balancer", &text, admin);
    let sites = [1, 2].map(|id: u16| {
        let (own, name) = (usize::from(id) - 1, format!("site{id}-all"));
        let intake = Intake::Edge { listen: engines[own], balancer: inner };
        let text = config::head("all", id, Some(&stage.subfolder(&name)), admins[own])
            + &config::sip(edge, &intake, callee, layout.t1_ms.unwrap_or(500))
            + &layout.with_level(config::sites_of(links[own], 3 - id, &[links[1 - own]], 5));
        let host = layout.sites[own].as_ref();
        Site::One(Box::new(Node::start_on(host, stage, &name, &text, admins[own])))
    });
    (edge, balancer, sites)
}

impl Site {
    /// For a fault that only a site of many processes has.
    pub(crate) fn many(&mut self) -> &mut ManySite {
        match self {
            Self::Many(site) => site,
            Self::One(_) => panic!("the plan has no such fault for a site of one process"),
        }
    }

    pub(crate) fn processes(&self) -> Vec<(&'static str, &Node)> {
        match self {
            Self::One(node) => vec![("all", node)],
            Self::Many(site) => {
                let states = site.states.iter().map(|state| ("state", &state.node));
                states.chain(site.engines.iter().map(|node| ("engine", node))).collect()
            }
        }
    }

    /// The statuses of the primaries.
    pub(crate) fn led(&mut self) -> Vec<StatusReply> {
        match self {
            Self::One(node) => node.try_status().into_iter().collect(),
            Self::Many(site) => site.led(),
        }
    }

    /// The link to the backup site as each primary sees it; none at the level `steady`.
    pub(crate) fn links(&mut self) -> Vec<ProtectedLink> {
        self.led().into_iter().filter_map(|status| status.protection?.link).collect()
    }

    pub(crate) fn wait_protected(&mut self) -> Vec<ProtectedLink> {
        wait_for("a protected link", SOON, || {
            let links = self.links();
            let is_protected = links.iter().all(|link| link.unprotected.is_none());
            (is_protected && !links.is_empty()).then_some(links)
        })
    }

    /// Records as the primaries list them. `wanted`: `NAME=VALUE&`.
    pub(crate) fn calls(&mut self, wanted: &str) -> Vec<CallLine> {
        let admin = match self {
            Self::One(node) => node.admin(),
            Self::Many(site) => return site.calls(wanted),
        };
        let (mut calls, mut path) = (Vec::new(), format!("/v1/calls?{wanted}limit=1000"));
        loop {
            let page = admin.get::<CallsReply>(&path).expect("a site lists its calls");
            calls.extend(page.calls);
            let Some(next) = page.next else { return calls };
            path = format!("/v1/calls?{wanted}limit=1000&cursor={next}");
        }
    }

    /// Stops every process of a site that nobody hears any more. Returns the calls that it had
    /// marked.
    pub(crate) fn freeze(&mut self) -> Vec<CallLine> {
        if let Self::Many(site) = self {
            return site.freeze();
        }
        let marked = self.calls("marked=true&");
        self.processes().iter().for_each(|(_, node)| node.signal("-STOP"));
        marked
    }

    /// Lets a frozen site go on where it stood.
    pub(crate) fn thaw(&mut self) {
        self.processes().iter().for_each(|(_, node)| node.signal("-CONT"));
        if let Self::Many(site) = self {
            netns::on(site.host(), || {
                site.nats.resume();
                site.etcd.resume();
            });
        }
    }

    pub(crate) fn kill(&mut self) {
        match self {
            Self::One(node) => node.kill(),
            Self::Many(site) => site.kill(),
        }
    }

    pub(crate) fn start_again(&mut self) {
        match self {
            Self::One(node) => node.start_again(),
            Self::Many(site) => site.start_processes(),
        }
    }
}

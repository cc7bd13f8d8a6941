//! The two sites of a soak, of one process each or of many, and the network between them.
//!
//! Both take new calls, and the balancer fails over and back by itself. Each site is on a host of
//! its own; the balancer and all phones are on a third.

use std::net::SocketAddr;
use std::time::Duration;

use admin_api::{CallLine, CallsReply, RouteReply, StatusReply};

use super::office;
use super::plan::Plan;
use crate::harness::config::{self, Intake};
use crate::harness::ground::phone;
use crate::harness::many_sites::{Layout, ManySite, ManySites};
use crate::harness::netns::{self, Wan};
use crate::harness::process::Node;
use crate::harness::stage::Stage;

/// The hosts of site 1 and site 2.
pub(super) const HOSTS: [&str; 2] = ["one", "two"];
const SOON: Duration = Duration::from_secs(30);

/// Dropped in this order.
pub(super) struct Ground {
    pub(super) balancer: Node,
    pub(super) sites: [Site; 2],
    pub(super) wan: Wan,
    /// Where SIP is sent.
    pub(super) edge: SocketAddr,
    /// Whom engines call, and where the trunk registers.
    pub(super) callee: SocketAddr,
    pub(super) stage: Stage,
}

pub(super) enum Site {
    One(Box<Node>),
    Many(Box<ManySite>),
}

impl Ground {
    /// Starts everything, with 40 ms each way between the sites; returns when calls can be placed.
    pub(super) fn start(plan: &Plan) -> Self {
        let mut stage = Stage::new("soak");
        // One byte keeps a whole huge page of 2 MiB resident. That doubles the memory of these
        // small processes, and moves it by more than a leak would.
        stage.environment.push(("MIMALLOC_ALLOW_THP", "0"));
        let mut wan = Wan::start(&["one", "two", "edge"]);
        wan.say("link one two delay_ms=40");
        stage.move_to(wan.host("edge"));
        let callee = phone(&stage);
        for engines in ["site1-e", "site2-e", "site1-all", "site2-all"] {
            let more = config::session_timer(plan.session_s()) + &office::configuration(callee);
            stage.configure(engines, more);
        }
        let layout = Layout {
            sites: HOSTS.map(|name| Some(wan.host(name))),
            edge: Some(wan.host("edge")),
            t1_ms: Some(plan.t1_ms()),
            is_shared: true,
            auto_failover: true,
            judged_after: Some([plan.dead_after(); 2]),
            // Otherwise it gives up engines that only wait for a processor.
            balancer: if plan.is_beside_others { "down_after_ms = 4000\n" } else { "" },
            ..Layout::default()
        };
        let start = if plan.is_one_process { start_one_process } else { start_many };
        let (edge, balancer, sites) = start(&stage, callee, &layout);
        let mut ground = Self { balancer, sites, wan, edge, callee, stage };
        ground.wait_ready();
        ground
    }

    /// Waits until both sites are whole and hear each other, and the balancer hears all engines.
    pub(super) fn wait_ready(&mut self) {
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

    /// Whether the balancer sends site `id` the messages of its calls, and new calls.
    pub(super) fn is_routed_home(&self, id: u16) -> Option<bool> {
        let route = self.balancer.admin().get::<RouteReply>("/v1/route").ok()?;
        let takes_new = route.weights.get(&id).is_some_and(|weight| *weight > 0);
        Some(takes_new && route.serves.get(&id).is_none_or(|by| *by == id))
    }

    /// Each process of Rehome, with its role.
    pub(super) fn processes(&self) -> Vec<(&'static str, &Node)> {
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
    let text =
        config::balancer(admin, edge, inner, &[(1, &engines[..1], 1), (2, &engines[1..], 1)]);
    let text = config::with_balancer_keys(&text, layout.balancer);
    let times = layout.judged_after.expect("the soak sets them");
    let text = config::judging(&text, true, times, &[(1, &admins[..1]), (2, &admins[1..])]);
    let balancer = Node::start_on(layout.edge.as_ref(), stage, "balancer", &text, admin);
    let sites = [1, 2].map(|id: u16| {
        let (own, name) = (usize::from(id) - 1, format!("site{id}-all"));
        let intake = Intake::Edge { listen: engines[own], balancer: inner };
        let text = config::head("all", id, Some(&stage.subfolder(&name)), admins[own])
            + &config::sip(edge, &intake, callee, layout.t1_ms.unwrap_or(500))
            + &config::sites_of(links[own], 3 - id, &[links[1 - own]], 5);
        let host = layout.sites[own].as_ref();
        Site::One(Box::new(Node::start_on(host, stage, &name, &text, admins[own])))
    });
    (edge, balancer, sites)
}

impl Site {
    /// For a fault that only a site of many processes has.
    pub(super) fn many(&mut self) -> &mut ManySite {
        match self {
            Self::Many(site) => site,
            Self::One(_) => panic!("the plan has no such fault for a site of one process"),
        }
    }

    pub(super) fn processes(&self) -> Vec<(&'static str, &Node)> {
        match self {
            Self::One(node) => vec![("all", node)],
            Self::Many(site) => {
                let states = site.states.iter().map(|state| ("state", &state.node));
                states.chain(site.engines.iter().map(|node| ("engine", node))).collect()
            }
        }
    }

    /// The statuses of the primaries.
    pub(super) fn led(&mut self) -> Vec<StatusReply> {
        match self {
            Self::One(node) => node.try_status().into_iter().collect(),
            Self::Many(site) => site.led(),
        }
    }

    /// Records as the primaries list them. `wanted`: `NAME=VALUE&`.
    pub(super) fn calls(&mut self, wanted: &str) -> Vec<CallLine> {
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
    pub(super) fn freeze(&mut self) -> Vec<CallLine> {
        if let Self::Many(site) = self {
            return site.freeze();
        }
        let marked = self.calls("marked=true&");
        self.processes().iter().for_each(|(_, node)| node.signal("-STOP"));
        marked
    }

    /// Lets a frozen site go on where it stood.
    pub(super) fn thaw(&mut self) {
        self.processes().iter().for_each(|(_, node)| node.signal("-CONT"));
        if let Self::Many(site) = self {
            netns::on(site.host(), || {
                site.nats.resume();
                site.etcd.resume();
            });
        }
    }

    pub(super) fn kill(&mut self) {
        match self {
            Self::One(node) => node.kill(),
            Self::Many(site) => site.kill(),
        }
    }

    pub(super) fn start_again(&mut self) {
        match self {
            Self::One(node) => node.start_again(),
            Self::Many(site) => site.start_processes(),
        }
    }
}

//! The keys in which a process of a deployment has the addresses of the other hosts. They change
//! without a restart, because the host that is left may have the only copy of its calls.

use crate::sections::member::Member;
use crate::{Config, Resolved};

/// Whether both have the same hosts in the same roles, and this host at the same addresses.
fn has_same_hosts(running: &Config, new: &Config) -> bool {
    let (Some(old), Some(new)) = (&running.member, &new.member) else { return false };
    let shape = |member: &Member| {
        let processes: Vec<_> = member.processes.iter().map(|it| (it.role, it.site)).collect();
        let own = member.processes.first().map(|it| it.admin);
        let probers = member.fitness.iter().flat_map(|it| &it.probers);
        let names: Vec<_> = probers.map(|it| it.name.clone()).collect();
        (processes, own, names, member.source, member.edges.len(), member.mover.is_some())
    };
    shape(old) == shape(new)
}

fn keeps_own_name(running: &Config, new: &Config) -> bool {
    let name = |config: &Config| config.sip.as_ref().map(|sip| sip.advertise.clone());
    // Edges with addresses of their own replace that name by theirs.
    name(running) == name(new) || new.member.as_ref().is_some_and(|it| !it.edges.is_empty())
}

pub(super) fn is_live(running: &Config, new: &Config, key: &[&str]) -> bool {
    let names_a_host = matches!(
        key,
        ["member", "processes" | "edges" | "edge" | "mover", ..]
            | ["member", "fitness", "probers", ..]
            | ["sip", "advertise"]
            | ["sip", "edge", "balancers"]
            | ["sites", "peer", _, "address"]
            | ["balancer", "peers"]
            | ["balancer", "site", _, "engines" | "admin"]
            | ["witness", "report_to" | "target", ..]
            | ["storage", "mirror" | "servers"]
    );
    names_a_host && has_same_hosts(running, new) && keeps_own_name(running, new)
}

/// Gives `next` those keys of `new`. The storage keeps the addresses of its start, and its client
/// finds their successors in `node_base::moved`.
pub(super) fn take(next: &mut Resolved, running: &Config, new: &Config) {
    if !has_same_hosts(running, new) || !keeps_own_name(running, new) {
        return;
    }
    if let Some((member, new)) = next.member.as_mut().zip(new.member.as_ref()) {
        member.processes.clone_from(&new.processes);
        member.edges.clone_from(&new.edges);
        member.mover.clone_from(&new.mover);
        member.edge = new.edge;
        if let Some((fitness, new)) = member.fitness.as_mut().zip(new.fitness.as_ref()) {
            fitness.probers.clone_from(&new.probers);
        }
    }
    if let Some((sip, new)) = next.sip.as_mut().zip(new.sip.as_ref()) {
        sip.advertise.clone_from(&new.advertise);
        if let Some((edge, new)) = sip.edge.as_mut().zip(new.edge.as_ref()) {
            edge.balancers.clone_from(&new.balancers);
        }
    }
    if let Some((sites, new)) = next.sites.as_mut().zip(new.sites.as_ref()) {
        for (peer, new) in sites.peer.iter_mut().zip(&new.peer) {
            peer.address.clone_from(&new.address);
        }
    }
    if let Some((balancer, new)) = next.balancer.as_mut().zip(new.balancer.as_ref()) {
        balancer.peers.clone_from(&new.peers);
        balancer.site.clone_from(&new.site);
    }
    if let Some((witness, new)) = next.witness.as_mut().zip(new.witness.as_ref()) {
        witness.report_to.clone_from(&new.report_to);
        witness.target.clone_from(&new.target);
    }
}

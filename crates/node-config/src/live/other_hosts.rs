//! The keys in which a process of a deployment has the addresses of the other hosts. They change
//! without a restart, because the host that is left may have the only copy of its calls.

use crate::sections::member::{Member, Process};
use crate::{Config, Resolved};

/// Whether both have the same hosts in the same roles, and this host at the same addresses.
fn has_same_hosts(running: &Config, new: &Config) -> bool {
    let Some(old) = &running.member else { return false };
    let Some(new) = &new.member else { return false };
    let own_address = |member: &Member| member.processes.first().map(|it| it.admin);
    let place = |process: &Process| (process.role, process.site);
    old.processes.iter().map(place).eq(new.processes.iter().map(place))
        && names_of_probers(old).eq(names_of_probers(new))
        && own_address(old) == own_address(new)
        && old.source == new.source
        && old.edges.len() == new.edges.len()
        && old.mover.is_some() == new.mover.is_some()
}

fn names_of_probers(member: &Member) -> impl Iterator<Item = &String> {
    let all = member.fitness.iter().flat_map(|it| it.probers.iter().chain(&it.further));
    all.map(|prober| &prober.name)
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
            | ["member", "fitness", "probers" | "further", ..]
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
    if let Some(member) = &mut next.member
        && let Some(new) = &new.member
    {
        member.processes.clone_from(&new.processes);
        member.edges.clone_from(&new.edges);
        member.mover.clone_from(&new.mover);
        member.edge = new.edge;
        if let Some(fitness) = &mut member.fitness
            && let Some(new) = &new.fitness
        {
            fitness.probers.clone_from(&new.probers);
            fitness.further.clone_from(&new.further);
        }
    }
    if let Some(sip) = &mut next.sip
        && let Some(new) = &new.sip
    {
        sip.advertise.clone_from(&new.advertise);
        if let Some(edge) = &mut sip.edge
            && let Some(new) = &new.edge
        {
            edge.balancers.clone_from(&new.balancers);
        }
    }
    if let Some(sites) = &mut next.sites
        && let Some(new) = &new.sites
    {
        for (peer, new) in sites.peer.iter_mut().zip(&new.peer) {
            peer.address.clone_from(&new.address);
        }
    }
    if let Some(balancer) = &mut next.balancer
        && let Some(new) = &new.balancer
    {
        balancer.peers.clone_from(&new.peers);
        balancer.site.clone_from(&new.site);
    }
    if let Some(witness) = &mut next.witness
        && let Some(new) = &new.witness
    {
        witness.report_to.clone_from(&new.report_to);
        witness.target.clone_from(&new.target);
    }
}

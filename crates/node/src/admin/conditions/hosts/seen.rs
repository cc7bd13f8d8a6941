//! Collects what an overview says of each host of a deployment.

use std::net::SocketAddr;

use admin_api::{HostFitness, HostOverview, MachineStatus, Overview, ProcessOverview};

/// One host, as the edge that answers sees it.
#[derive(Clone, Default)]
pub(in crate::admin::conditions) struct Seen {
    pub(super) host: HostOverview,
    pub(super) is_own: bool,
    /// None of its processes answers.
    pub(super) is_silent: bool,
    /// Why its edge, or its witness, does not answer.
    pub(super) front_error: Option<String>,
    /// Why one of its site's processes does not answer.
    pub(super) site_error: Option<String>,
    pub(super) fitness: HostFitness,
    /// Absent if it is silent.
    pub(super) machine: Option<MachineStatus>,
    pub(super) clock_ahead_ms: Option<i64>,
    /// That of its youngest process.
    pub(super) uptime_ms: u64,
    /// The uptime of the oldest process of the host's site.
    pub(super) site_uptime_ms: u64,
    /// The time until the first certificate of a listener ends.
    pub(super) certificate_ends_in_s: Option<u64>,
}

fn is_at(host: &HostOverview, admin: &str) -> bool {
    admin.parse::<SocketAddr>().is_ok_and(|admin| host.address.parse() == Ok(admin.ip()))
}

/// The name of the host that has this admin address.
pub(in crate::admin::conditions) fn name_at(overview: &Overview, admin: &str) -> Option<String> {
    let hosts = &overview.deployment.as_ref()?.hosts;
    hosts.iter().find(|host| is_at(host, admin)).map(|host| host.name.clone())
}

impl Seen {
    /// In the order of the hosts; none outside a deployment.
    pub(in crate::admin::conditions) fn all(overview: &Overview) -> Vec<Self> {
        let Some(deployment) = &overview.deployment else { return Vec::new() };
        let seen =
            |host: &HostOverview| Self::of(overview, host, host.name == deployment.seen_from);
        deployment.hosts.iter().map(seen).collect()
    }

    fn of(overview: &Overview, host: &HostOverview, is_own: bool) -> Self {
        let is_here = |process: &&ProcessOverview| is_at(host, &process.address);
        let front = overview.balancers.iter().chain(&overview.witnesses).find(is_here);
        let of_site = overview.sites.iter().flat_map(|site| &site.processes).filter(is_here);
        let processes: Vec<_> = front.into_iter().chain(of_site.clone()).collect();
        let statuses = processes.iter().filter_map(|process| process.status.as_ref());
        let listeners =
            statuses.clone().flat_map(|it| &it.connections).flat_map(|it| &it.listeners);
        let own_edge = overview.balancers.first().and_then(|it| it.status.as_ref());
        let mut table = own_edge.iter().flat_map(|it| &it.balancer).flat_map(|it| &it.fitness);
        Self {
            host: host.clone(),
            is_own,
            // The edge asks a host that is new in the file only after its own restart.
            is_silent: !processes.is_empty() && statuses.clone().next().is_none(),
            front_error: front.and_then(|process| process.error.clone()),
            site_error: of_site.clone().find_map(|process| process.error.clone()),
            fitness: table.find(|row| row.name == host.name).cloned().unwrap_or_default(),
            machine: statuses.clone().filter_map(|status| status.machine.clone()).reduce(worse),
            // An answer that was long under way makes its clock seem late.
            clock_ahead_ms: processes.iter().filter_map(|process| process.clock_ahead_ms).max(),
            uptime_ms: statuses.map(|status| status.uptime_ms).min().unwrap_or(0),
            site_uptime_ms: of_site
                .flat_map(|it| &it.status)
                .map(|it| it.uptime_ms)
                .max()
                .unwrap_or(0),
            certificate_ends_in_s: listeners.filter_map(|it| it.certificate_ends_in_s).min(),
        }
    }

    pub(super) fn has_edge(&self) -> bool {
        self.host.public.is_some()
    }

    /// Whether its certificate, which it renews by its own clock, is not valid by ours.
    pub(super) fn has_other_date(&self) -> bool {
        let mut errors = self.front_error.iter().chain(&self.site_error);
        errors.any(|why| why.contains(node_tls::own::OUT_OF_TIME))
    }

    pub(super) fn is_witness(&self) -> bool {
        self.host.site == 0
    }
}

fn worse(one: MachineStatus, other: MachineStatus) -> MachineStatus {
    MachineStatus {
        clock_ms: one.clock_ms,
        disk_write_ms: one.disk_write_ms.max(other.disk_write_ms),
        disk_waits_ms: one.disk_waits_ms.max(other.disk_waits_ms),
        disk_error: one.disk_error.or(other.disk_error),
        has_restored: one.has_restored || other.has_restored,
    }
}

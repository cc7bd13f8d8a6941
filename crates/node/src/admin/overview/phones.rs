//! Counts the registered phones, to say what the loss of an edge costs, or would cost.
//!
//! A site decodes each record for this on the thread of its calls. So one page is read, seldom,
//! and only where it matters. Keys are hashes, which makes a page a fair sample.

use std::sync::Arc;
use std::time::Duration;

use admin_api::{
    Finding, Grade, HostOverview, HostPart, Level, Overview, RegisteredPhone, RegistrationsReply,
};
use tokio::time::Instant;

use super::{Gatherer, fetch};
use crate::admin::conditions::Condition;

const PAGE: &str = "/v1/registrations?limit=500";
const FRESH_FOR: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(crate) struct Phones {
    pub(crate) silent: usize,
    pub(crate) seen: usize,
    /// `seen` is no sample.
    pub(crate) are_all: bool,
}

/// The last page, and when it was read.
#[derive(Default)]
pub(super) struct Counted {
    at: Option<Instant>,
    page: Option<Arc<RegistrationsReply>>,
}

fn lacks_an_edge(overview: &Overview) -> bool {
    let statuses = overview.balancers.iter().flat_map(|edge| &edge.status);
    // The first two rows are those of the edges.
    let mut hosts = statuses.flat_map(|it| &it.balancer).flat_map(|it| it.fitness.iter().take(2));
    overview.balancers.iter().any(|edge| edge.error.is_some())
        || hosts.any(|host| host.line == Grade::Unfit)
}

impl Phones {
    pub(super) fn of(page: &RegistrationsReply) -> Self {
        Self {
            silent: page.phones.iter().filter(|phone| phone.silent).count(),
            seen: page.phones.len(),
            are_all: page.next.is_none() && page.partitions == 1 && page.in_database == 0,
        }
    }
}

/// The edges that are out of service. A registration goes on naming such an edge.
pub(super) fn lost_edges(hosts: &[HostOverview], findings: &[Finding]) -> Vec<String> {
    let losses = [Condition::HostDown, Condition::LineDown, Condition::EdgeDown];
    let is_loss = |finding: &Finding| losses.iter().any(|it| it.name() == finding.condition);
    let is_lost = |host: &&HostOverview| {
        findings.iter().any(|it| it.host.as_ref() == Some(&host.name) && is_loss(it))
    };
    hosts.iter().filter(is_lost).filter_map(|host| host.edge.clone()).collect()
}

/// Says how many phones the other edge reaches, and names the rest.
pub(super) fn add_survivors(host: &mut HostOverview, page: &RegistrationsReply, lost: &[String]) {
    let Some(own) = &host.edge else { return };
    let reached: Vec<_> = page.phones.iter().filter(|phone| !phone.edges.is_empty()).collect();
    let bound = reached
        .iter()
        .filter(|phone| phone.edges.iter().all(|edge| edge == own || lost.contains(edge)));
    let name = |phone: &&RegisteredPhone| {
        let user = phone.user.as_ref().unwrap_or(&phone.contact);
        if phone.agent.is_empty() { user.clone() } else { format!("{user} ({})", phone.agent) }
    };
    host.sole_way_to = bound.map(name).collect();
    let sample = if Phones::of(page).are_all { "" } else { "a sample of " };
    host.parts.push(HostPart {
        name: "phones that outlive it".into(),
        level: Level::Good,
        state: format!("{} of {sample}{}", reached.len() - host.sole_way_to.len(), reached.len()),
    });
}

impl Gatherer {
    pub(super) async fn phones(&self, overview: &Overview) -> Option<Arc<RegistrationsReply>> {
        let has_fixed_edges =
            overview.deployment.as_ref()?.hosts.iter().any(|it| it.edge.is_some());
        if !has_fixed_edges && !lacks_an_edge(overview) {
            return None;
        }
        let mut counted = self.counted.lock().await;
        if counted.at.is_none_or(|at| at.elapsed() >= FRESH_FOR) {
            counted.at = Some(Instant::now());
            counted.page = self.read_phones(overview).await.map(Arc::new);
        }
        counted.page.clone()
    }

    async fn read_phones(&self, overview: &Overview) -> Option<RegistrationsReply> {
        let site = overview.sites.iter().max_by_key(|it| it.numbers.map(|it| it.registered))?;
        let gatekeeper = site.processes.iter().position(|process| process.keeps_gate)?;
        fetch(self.remotes.get(&site.site)?.get(gatekeeper)?, PAGE).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_counts_the_phones_that_outlive_it_and_names_the_others() {
        let phone = |user: &str, edges: &[&str]| RegisteredPhone {
            user: Some(user.into()),
            agent: "desk".into(),
            edges: edges.iter().map(ToString::to_string).collect(),
            ..RegisteredPhone::default()
        };
        let phones =
            vec![phone("both", &["a", "b"]), phone("here", &["a"]), phone("there", &["b"])];
        for (partitions, wanted) in [(1, "2 of 3"), (2, "2 of a sample of 3")] {
            let page =
                RegistrationsReply { phones: phones.clone(), partitions, ..Default::default() };
            let mut host = HostOverview { edge: Some("a".into()), ..HostOverview::default() };
            add_survivors(&mut host, &page, &[]);
            assert_eq!(host.parts[0].state, wanted);
            assert_eq!(host.sole_way_to, ["here (desk)"]);
        }
        let page = RegistrationsReply { phones, partitions: 1, ..Default::default() };
        let mut last = HostOverview { edge: Some("a".into()), ..HostOverview::default() };
        add_survivors(&mut last, &page, &["b".into()]);
        assert_eq!(last.parts[0].state, "0 of 3");
    }
}

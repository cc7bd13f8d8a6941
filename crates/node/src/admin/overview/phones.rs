//! Counts the registered phones that have stopped answering, to say what the loss of an edge costs.
//!
//! A site decodes each record for this on the thread of its calls. So one page is read, seldom,
//! and only while an edge is out. Keys are hashes, which makes a page a fair sample.

use std::time::Duration;

use admin_api::{Grade, Overview, RegistrationsReply};
use tokio::time::Instant;

use super::{Gatherer, fetch};

const PAGE: &str = "/v1/registrations?limit=500";
const FRESH_FOR: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(crate) struct Phones {
    pub(crate) silent: usize,
    pub(crate) seen: usize,
    /// `seen` is no sample.
    pub(crate) are_all: bool,
}

/// The last count, and when it was made.
#[derive(Default)]
pub(super) struct Counted {
    at: Option<Instant>,
    phones: Option<Phones>,
}

fn lacks_an_edge(overview: &Overview) -> bool {
    let statuses = overview.balancers.iter().flat_map(|edge| &edge.status);
    let mut hosts = statuses.flat_map(|it| &it.balancer).flat_map(|it| &it.fitness);
    overview.balancers.iter().any(|edge| edge.error.is_some())
        || hosts.any(|host| host.site != 0 && host.line == Grade::Unfit)
}

impl Gatherer {
    pub(super) async fn phones(&self, overview: &Overview) -> Option<Phones> {
        if overview.deployment.is_none() || !lacks_an_edge(overview) {
            return None;
        }
        let mut counted = self.counted.lock().await;
        if counted.at.is_none_or(|at| at.elapsed() >= FRESH_FOR) {
            counted.at = Some(Instant::now());
            counted.phones = self.count_phones(overview).await;
        }
        counted.phones
    }

    async fn count_phones(&self, overview: &Overview) -> Option<Phones> {
        let site = overview.sites.iter().max_by_key(|it| it.numbers.map(|it| it.registered))?;
        let gatekeeper = site.processes.iter().position(|process| process.keeps_gate)?;
        let remote = self.remotes.get(&site.site)?.get(gatekeeper)?;
        let page: RegistrationsReply = fetch(remote, PAGE).await.ok()?;
        Some(Phones {
            silent: page.phones.iter().filter(|phone| phone.silent).count(),
            seen: page.phones.len(),
            are_all: page.next.is_none() && page.partitions == 1 && page.in_database == 0,
        })
    }
}

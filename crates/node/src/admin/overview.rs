//! `GET /v1/overview`: gathers the status of the processes, for the console and `rehome watch`.
//!
//! A balancer asks its sites only when a client requests the overview, and at most twice a second
//! however many clients do. It keeps no history.

pub(super) mod inside;
mod numbers;
mod phones;
mod work;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use admin_api::{
    Finding, HealthState, Overview, ProcessOverview, RouteReply, SiteNumbers, SiteOverview,
    StatusReply,
};
use axum::extract::{Extension, Json, State};
use axum::http::Method;
use bytes::Bytes;
use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::conditions::{self, Monitor, settings};
use super::remote::{self, Remote, Remotes};
use super::roles::Access;
use super::{Ask, Owner, Refusal, answer_to};
use numbers::sum;
pub(super) use numbers::{Last, least_protection, primaries};
pub(super) use phones::Phones;

/// A process that takes longer for an answer is shown without numbers.
const GATHER_WITHIN: Duration = Duration::from_millis(1_500);
/// What the sites said is used again for so long.
const FRESH_FOR: Duration = Duration::from_millis(500);

struct Gatherer {
    owner: Owner,
    address: SocketAddr,
    ca_file: Option<String>,
    remotes: Arc<Remotes>,
    feed: super::feed::Feed,
    /// The other balancers.
    peers: Vec<Remote>,
    /// The witnesses of a deployment.
    witnesses: Vec<Remote>,
    monitor: Arc<Monitor>,
    /// The findings of the last scrape.
    scraped: Mutex<Vec<Finding>>,
    gathered: Mutex<Gathered>,
    counted: Mutex<phones::Counted>,
}

#[derive(Default)]
struct Gathered {
    at: Option<Instant>,
    /// The sites, the other balancers, and where engines differ.
    seen: Overview,
    /// The last numbers of each site that has ever answered, and when it did.
    last: BTreeMap<u16, (SiteNumbers, Instant)>,
}

async fn overview(
    State(gatherer): State<Arc<Gatherer>>,
    Extension(role): Extension<Access>,
) -> Result<Json<Overview>, Refusal> {
    let away = |error| Refusal { status: 503, error };
    let own = Source::Own(&gatherer);
    // The sites come first, since they may take their time and the judgement should be new.
    let (Overview { mut sites, mut balancers, witnesses, findings, .. }, last) =
        gatherer.others().await;
    let status = own.status().await.map_err(away)?;
    let mut route = None;
    let mut deployment = None;
    match (status.role.as_str(), &status.balancer) {
        ("witness" | "tap", _) => {
            return Err(Refusal::wrong_role("this process knows no calls: ask an edge"));
        }
        (_, Some(balancer)) => {
            let policy: RouteReply = own.get("/v1/route", Ask::Route).await.map_err(away)?;
            for site in &mut sites {
                site.state = word(policy.health.get(&site.site).map(|it| it.state)).into();
                site.engines.clone_from(&balancer.engines);
                site.engines.retain(|engine| engine.site == site.site);
            }
            route = Some(policy);
            deployment = gatherer.monitor.deployment();
            let clock_ahead_ms = clock_ahead_ms(&status);
            let (address, status) = (gatherer.address.to_string(), Some(status.clone()));
            balancers.insert(
                0,
                ProcessOverview { address, status, clock_ahead_ms, ..Default::default() },
            );
        }
        (_, None) => {
            let site = gather(status.site, &[own]).await;
            sites = vec![SiteOverview { state: status.state.clone(), ..site }];
        }
    }
    let mut overview = Overview {
        role: status.role,
        address: gatherer.address.to_string(),
        token_role: Some(role.as_str().into()),
        ca_file: gatherer.ca_file.clone(),
        now_ms: node_base::clock::wall_time().0,
        backed_up_at_s: gatherer.monitor.backed_up_at_s(),
        auto_failover: status.balancer.map(|balancer| balancer.auto_failover),
        route,
        balancers,
        witnesses,
        deployment,
        sites,
        findings,
        ..Overview::default()
    };
    let judged = overview.route.iter().flat_map(|route| route.health.values());
    overview.steps = judged.flat_map(|health| health.steps.clone()).collect();
    overview.work = overview.sites.iter().flat_map(work::of).collect();
    let page = gatherer.phones(&overview).await;
    conditions::add(&mut overview, &last, page.as_deref().map(Phones::of));
    if let Some((deployment, page)) = overview.deployment.as_mut().zip(page) {
        let lost = phones::lost_edges(&deployment.hosts, &overview.findings);
        deployment.hosts.iter_mut().for_each(|host| phones::add_survivors(host, &page, &lost));
    }
    Ok(Json(overview))
}

/// Compares the clock in a status that has just arrived with the own one.
fn clock_ahead_ms(status: &StatusReply) -> Option<i64> {
    let theirs = status.machine.as_ref()?.clock_ms;
    Some(theirs.wrapping_sub(node_base::clock::wall_time().0).cast_signed())
}

fn word(state: Option<HealthState>) -> &'static str {
    match state.unwrap_or_default() {
        HealthState::Healthy => "healthy",
        HealthState::Suspected => "suspected",
        HealthState::Dead => "dead",
        HealthState::Recovering => "recovering",
    }
}

impl Gatherer {
    async fn peer(&self, peer: &Remote) -> ProcessOverview {
        let seen = Source::Remote(peer).look(0, 0).await;
        let remedy = "it wants its token: set `peer_token_file` in [balancer]";
        let error = seen.error.map(|why| why.replace(remote::WANTS_TOKEN, remedy));
        ProcessOverview { prefix: String::new(), error, ..seen }
    }

    async fn others(&self) -> (Overview, Last) {
        let mut gathered = self.gathered.lock().await;
        if gathered.at.is_none_or(|at| at.elapsed() >= FRESH_FOR) {
            let mut asked = Vec::new();
            for (site, remotes) in self.remotes.iter() {
                let sources: Vec<_> = remotes.iter().map(Source::Remote).collect();
                asked.push(async move { gather(*site, &sources).await });
            }
            let peers: Vec<_> = self.peers.iter().map(|peer| self.peer(peer)).collect();
            let witnesses: Vec<_> = self.witnesses.iter().map(|it| self.peer(it)).collect();
            let (sites, balancers, witnesses) =
                tokio::join!(join_all(asked), join_all(peers), join_all(witnesses));
            let ask = |(site, place): settings::Place, path: String| async move {
                fetch(&self.remotes[&site][place], &path).await
            };
            let (findings, now) = (settings::compare(&sites, ask).await, Instant::now());
            gathered.last.extend(sites.iter().filter_map(|it| Some((it.site, (it.numbers?, now)))));
            gathered.at = Some(now);
            gathered.seen =
                Overview { sites, balancers, witnesses, findings, ..Overview::default() };
        }
        let last = gathered.last.iter().map(|(site, (it, at))| (*site, (*it, at.elapsed())));
        (gathered.seen.clone(), last.collect())
    }
}

/// A process that can be asked.
#[derive(Clone, Copy)]
enum Source<'a> {
    Own(&'a Gatherer),
    Remote(&'a Remote),
}

async fn fetch<T: DeserializeOwned>(remote: &Remote, path: &str) -> Result<T, String> {
    let answer = timeout(GATHER_WITHIN, remote.ask(Method::GET, path, Bytes::new()));
    let (status, bytes) = answer.await.map_err(|_| "no answer in time")??;
    if !status.is_success() {
        return Err(format!("it answers {status}"));
    }
    serde_json::from_slice(&bytes).map_err(|error| format!("its answer is unreadable: {error}"))
}

impl Source<'_> {
    /// `path` and `ask` are the same question in the two forms.
    async fn get<T: DeserializeOwned>(self, path: &str, ask: Ask) -> Result<T, String> {
        match self {
            Self::Own(own) => {
                answer_to(&own.owner, ask).await.and_then(|it| it.read()).map_err(|it| it.error)
            }
            Self::Remote(remote) => fetch(remote, path).await,
        }
    }

    async fn status(self) -> Result<StatusReply, String> {
        let status = match self {
            Self::Own(own) => own.monitor.status().await.map_err(|it| it.error)?,
            Self::Remote(remote) => fetch(remote, "/v1/status").await?,
        };
        Ok(StatusReply { counters: BTreeMap::new(), ..status })
    }

    async fn look(self, site: u16, place: usize) -> ProcessOverview {
        let (address, prefix) = match self {
            Self::Own(own) => (own.address, String::new()),
            Self::Remote(remote) => (remote.at(), remote::prefix(site, place)),
        };
        let (address, mut error) = (address.to_string(), None);
        let status = match self.status().await {
            Ok(status) if status.site == site => Some(status),
            Ok(status) => {
                error = Some(format!("it belongs to site {}", status.site));
                None
            }
            Err(why) => {
                error = Some(why);
                None
            }
        };
        let keeps_gate = status.as_ref().is_some_and(|status| !status.return_state.is_empty());
        let clock_ahead_ms = status.as_ref().and_then(clock_ahead_ms);
        ProcessOverview { address, prefix, keeps_gate, status, clock_ahead_ms, error }
    }
}

async fn gather(site: u16, sources: &[Source<'_>]) -> SiteOverview {
    let mut looks = Vec::new();
    for (place, source) in sources.iter().enumerate() {
        looks.push(source.look(site, place));
    }
    let processes = join_all(looks).await;
    let gatekeeper = processes.iter().position(|process| process.keeps_gate);
    let mut site = SiteOverview { site, processes, ..SiteOverview::default() };
    site.numbers = sum(&primaries(&site));
    site.protection = numbers::least_protection(&primaries(&site));
    if let Some(gatekeeper) = gatekeeper.map(|place| sources[place]) {
        let (sites, backup, partitions) = tokio::join!(
            gatekeeper.get("/v1/sites", Ask::Sites),
            gatekeeper.get("/v1/backup", Ask::Backup),
            gatekeeper.get("/v1/partitions", Ask::Partitions),
        );
        (site.sites, site.backup, site.partitions) = (sites.ok(), backup.ok(), partitions.ok());
    }
    site
}

#[cfg(test)]
mod tests;

//! Takes a balancer's orders and questions to a site through its admin API, as an operator would.

mod overview;
pub(crate) mod poller;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::SocketAddr;
use std::time::Duration;

use admin_api::{ActivateOrder, BackupReply, DormantOfSite, ErrorReply, OrderReply};
use bytes::Bytes;
use connector::http;
use hyper::Method;
use node_config::Config;
use node_config::sections::balancer::Balancer;
use serde::de::DeserializeOwned;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use vocab::SiteId;

use crate::admin::Credential;
use crate::event::Event;

/// Bytes of an answer.
const ANSWER_BYTES_MAX: usize = 64 * 1024;
/// The next process is asked as well after this time, so that a silent one delays no failover.
const ASK_NEXT_AFTER: Duration = Duration::from_millis(250);
/// A process answers within this time, or counts as silent.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The admin address of a site's gatekeeper, and what it keeps for another site.
pub(crate) type Kept = (SocketAddr, DormantOfSite);

/// Where each site takes orders.
pub(crate) struct Orders {
    events: mpsc::Sender<Event>,
    sites: BTreeMap<SiteId, Whom>,
}

/// A site, or another balancer.
#[derive(Clone)]
pub(crate) struct Whom {
    /// Of all its processes: who keeps the site's gate takes the order.
    pub(crate) addresses: Vec<SocketAddr>,
    pub(crate) token: Credential,
}

impl Orders {
    pub(crate) fn new(config: &Config, balancer: &Balancer, events: mpsc::Sender<Event>) -> Self {
        let whom = |site: &node_config::sections::balancer::BalancerSite| Whom {
            addresses: site.admin.0.clone(),
            token: Credential::new(site.admin_token.as_ref(), config),
        };
        let sites = balancer.site.iter().map(|site| (SiteId(site.id), whom(site))).collect();
        Self { events, sites }
    }

    /// Orders `at` to wake what it keeps for `home`. The answer is an event.
    pub(crate) fn activate(&self, home: SiteId, at: SiteId) {
        let events = self.events.clone();
        let whom = self.sites.get(&at).cloned();
        tokio::spawn(async move {
            let answer = match whom {
                Some(whom) => whom.activate(home).await,
                None => Err(format!("nobody knows how to reach site {}", at.0)),
            };
            // The owner ends with the process.
            drop(events.send(Event::Ordered { home, answer }).await);
        });
    }

    /// Asks `at` what it keeps for `home`; `None` comes when it does not say that of all its calls.
    pub(crate) fn kept(&self, home: SiteId, at: SiteId) -> oneshot::Receiver<Option<Kept>> {
        let (sender, answer) = oneshot::channel();
        if let Some(whom) = self.sites.get(&at).cloned() {
            tokio::spawn(async move {
                let said = whom.ask::<BackupReply>(Method::GET, "/v1/backup", Bytes::new()).await;
                let whole = said.ok().filter(|(_, it)| it.partitions_told >= it.partitions);
                let kept = whole.and_then(|(from, mut it)| Some((from, it.kept.remove(&home.0)?)));
                // Nobody waits for the answer when the site is back.
                drop(sender.send(kept));
            });
        }
        answer
    }
}

impl Whom {
    async fn activate(&self, home: SiteId) -> Result<u64, String> {
        let order = ActivateOrder { site: home.0, force: false };
        let body = serde_json::to_vec(&order).map_err(|error| error.to_string())?;
        let said = self.ask::<OrderReply>(Method::POST, "/v1/backup/activate", body.into()).await;
        said.map(|(_, reply)| reply.calls)
    }

    /// The answer of the first process that does not refuse, with its address.
    pub(crate) async fn ask<T: DeserializeOwned + Send + 'static>(
        &self,
        method: Method,
        path: &'static str,
        body: Bytes,
    ) -> Result<(SocketAddr, T), String> {
        let mut waiting = self.addresses.iter().copied().map(node_base::moved::current);
        let mut asked = JoinSet::new();
        let mut refusals = Vec::new();
        loop {
            if let Some(address) = waiting.next() {
                let token = self.token.clone();
                let what = (method.clone(), path, body.clone());
                asked.spawn(async move {
                    let answer = exchange(address, &token, what);
                    let answer = tokio::time::timeout(ANSWER_WITHIN, answer).await;
                    (address, answer.unwrap_or_else(|_| Err("no answer".into())))
                });
            }
            match tokio::time::timeout(ASK_NEXT_AFTER, asked.join_next()).await {
                Ok(Some(Ok((address, Ok(reply))))) => return Ok((address, reply)),
                Ok(Some(Ok((address, Err(why))))) => refusals.push(format!("{address}: {why}")),
                Ok(Some(Err(panic))) => refusals.push(panic.to_string()),
                Ok(None) => break,
                Err(_still_waiting) => {}
            }
        }
        Err(refusals.join("; "))
    }
}

async fn exchange<T: DeserializeOwned>(
    address: SocketAddr,
    token: &Credential,
    (method, path, body): (Method, &str, Bytes),
) -> Result<T, String> {
    fn said(error: impl Display) -> String {
        error.to_string()
    }
    let stream = node_tls::own::connect_admin(address).await.map_err(said)?;
    let head = crate::admin::host_token::request(address, Some(token)).method(method).uri(path);
    let (status, body) = http::once(stream, head, body, ANSWER_BYTES_MAX).await.map_err(said)?;
    read_answer(status, &body)
}

fn read_answer<T: DeserializeOwned>(status: hyper::StatusCode, body: &[u8]) -> Result<T, String> {
    if status.is_success() {
        return serde_json::from_slice(body).map_err(|error| error.to_string());
    }
    let refusal = serde_json::from_slice::<ErrorReply>(body);
    Err(refusal.map_or_else(|_| "it refuses".to_owned(), |refusal| refusal.error))
}

//! Adds to a balancer's report on the sites what only the sites know: the census of each, and
//! whether it could take over the load of another site.
//!
//! The balancer asks each site through its admin API, where that is configured.

use std::net::SocketAddr;
use std::time::Duration;

use admin_api::{HealthState, SitesReply};
use bytes::Bytes;
use futures_util::future::join_all;
use hyper::Method;
use tokio::sync::oneshot;

use super::{Orders, exchange};
use crate::admin::Credential;
use crate::admin::{Answer, Body};

/// Who asks in a disaster must not wait for these numbers.
const ANSWER_WITHIN: Duration = Duration::from_millis(500);

impl Orders {
    /// Answers with `said` and the numbers of the healthy sites that answer in time.
    pub(crate) fn add_overview(&self, said: Answer, answer: oneshot::Sender<Answer>) {
        let sites = self.sites.clone();
        let completed = async move {
            let mut all: SitesReply = said?.read()?;
            let is_healthy = |site: u16| {
                all.health.get(&site).is_some_and(|health| health.state == HealthState::Healthy)
            };
            // Of the processes of a site, only the gatekeeper answers.
            let asked =
                sites.iter().filter(|(site, _)| is_healthy(site.0)).flat_map(|(_, whom)| {
                    let ask = |address: &SocketAddr| get(*address, &whom.token);
                    whom.addresses
                        .iter()
                        .map(move |at| tokio::time::timeout(ANSWER_WITHIN, ask(at)))
                });
            let asked: Vec<_> = asked.collect();
            for told in join_all(asked).await.into_iter().flatten().flatten() {
                all.census.extend(told.census.get(&told.here).map(|own| (told.here, *own)));
                all.takeovers.extend(told.takeovers.into_iter().filter(|it| it.by == told.here));
            }
            all.takeovers.sort_by_key(|takeover| takeover.home);
            Body::json(&all)
        };
        // A client that went away needs no answer.
        tokio::spawn(async move { drop(answer.send(completed.await)) });
    }
}

async fn get(address: SocketAddr, token: &Credential) -> Option<SitesReply> {
    exchange(address, token, (Method::GET, "/v1/sites", Bytes::new())).await.ok()
}

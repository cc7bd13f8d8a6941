//! Gives status, overview and metrics to the admin API and to SNMP, which needs no `[admin]`.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use admin_api::{Finding, Overview, SettingsReply, StatisticsReply, StatusReply};
use axum::extract::rejection::QueryRejection;
use axum::extract::{Json, Query, State};
use axum::routing::get;
use axum::{Extension, Router};
use node_config::{Config, Role};
use node_media::tap::Mixers;
use serde::Deserialize;
use tokio::sync::Mutex;

use super::{Gatherer, overview};
use crate::admin::conditions::{Condition, Monitor};
use crate::admin::feed::Feed;
use crate::admin::roles::Access;
use crate::admin::{Ask, Owner, Refusal, answer_to, remote};

/// A scrape waits so long for new findings, and else gets those of the scrape before.
const SCRAPE_WAIT: Duration = Duration::from_millis(250);

/// Each answer is `None` where the role has none, or the owner is too busy to give it.
#[derive(Clone)]
pub(crate) struct Inside(Arc<Gatherer>);

impl Inside {
    /// Of a process that is reached at `address`.
    pub(crate) fn of(config: &Config, address: SocketAddr, owner: &Owner, feed: Feed) -> Self {
        let others =
            (config.role == Role::Balancer).then(|| (remote::of(config), remote::peers(config)));
        let (remotes, peers) = others.unwrap_or_default();
        Self(Arc::new(Gatherer {
            owner: owner.clone(),
            address,
            ca_file: config.admin_ca_file(),
            remotes: Arc::new(remotes),
            feed,
            peers,
            witnesses: remote::witnesses(config),
            counted: Mutex::default(),
            monitor: Monitor::new(config, address.to_string(), owner),
            scraped: Mutex::default(),
            gathered: Mutex::default(),
        }))
    }

    /// Begins to watch for the conditions that a single status does not show.
    pub(crate) fn watch(&self, config: &Config, mixers: Arc<Mixers>) {
        self.0.monitor.start(config, mixers);
        if config.role.has_engine() {
            self.0.monitor.watch_trunks(self.feed());
        }
    }

    pub(in crate::admin) fn feed(&self) -> Feed {
        self.0.feed.clone()
    }

    pub(in crate::admin) fn remotes(&self) -> Arc<remote::Remotes> {
        self.0.remotes.clone()
    }

    pub(in crate::admin) fn routes<S>(&self) -> Router<S> {
        Router::new()
            .route("/v1/status", get(status))
            .route("/v1/overview", get(overview))
            .route("/v1/settings", get(settings))
            .with_state(self.0.clone())
    }

    /// The figures of the trunks for `/metrics`.
    pub(in crate::admin) fn trunks(&self) -> Vec<admin_api::TrunkSeries> {
        self.0.monitor.trunks()
    }

    /// The findings for `/metrics`. A silent site must not make the scrape of a balancer time out.
    pub(in crate::admin) async fn findings(&self) -> Vec<Finding> {
        let inside = self.clone();
        let renewed = tokio::spawn(async move {
            let findings = match inside.overview().await {
                Some(overview) => Some(overview.findings),
                None => inside.0.monitor.status().await.ok().and_then(|it| it.conditions),
            };
            *inside.0.scraped.lock().await = findings.unwrap_or_default();
        });
        drop(tokio::time::timeout(SCRAPE_WAIT, renewed).await);
        self.0.scraped.lock().await.clone()
    }

    /// That one process of a site sees only a part of it is left out of the findings: it is a hint
    /// for the user of a console, and no fault.
    pub(crate) async fn overview(&self) -> Option<Overview> {
        let mut overview = overview(State(self.0.clone()), Extension(Access::Look)).await.ok()?.0;
        if overview.route.is_none() {
            overview
                .findings
                .retain(|finding| finding.condition != Condition::NotSeenInFull.name());
        }
        Some(overview)
    }

    pub(crate) async fn status(&self) -> Option<StatusReply> {
        answer_to(&self.0.owner, Ask::Status).await.ok()?.read().ok()
    }

    pub(crate) async fn statistics(&self) -> Option<StatisticsReply> {
        answer_to(&self.0.owner, Ask::Statistics).await.ok()?.read().ok()
    }

    /// The page of `/metrics`, without the findings.
    pub(crate) async fn metrics(&self) -> Option<String> {
        Some(answer_to(&self.0.owner, Ask::Metrics).await.ok()?.text)
    }
}

async fn status(
    State(own): State<Arc<Gatherer>>,
    Extension(role): Extension<Access>,
) -> Result<Json<StatusReply>, Refusal> {
    Ok(Json(StatusReply { token_role: Some(role.as_str().into()), ..own.monitor.status().await? }))
}

#[derive(Deserialize)]
struct Choice {
    buckets: Option<String>,
}

async fn settings(
    State(own): State<Arc<Gatherer>>,
    choice: Result<Query<Choice>, QueryRejection>,
) -> Result<Json<SettingsReply>, Refusal> {
    let Query(Choice { buckets }) = choice.map_err(|error| Refusal::bad(error.body_text()))?;
    Ok(Json(own.monitor.settings.digests().await?.reply(buckets.as_deref())))
}

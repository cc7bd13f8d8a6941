//! Gives the answers of the admin API to a reader within the process. That needs no `[admin]`.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use admin_api::{Overview, StatisticsReply, StatusReply};
use axum::Extension;
use axum::extract::State;
use node_config::{Config, Role};
use tokio::sync::Mutex;

use super::alarms::NOT_SEEN_IN_FULL;
use super::{Gatherer, overview};
use crate::admin::roles::Access;
use crate::admin::{Ask, Owner, answer_to, remote};

/// Each answer is `None` where the role has none, or the owner is too busy to give it.
#[derive(Clone)]
pub(crate) struct Inside(Arc<Gatherer>);

impl Inside {
    pub(crate) fn of(config: &Config, owner: &Owner) -> Self {
        let nowhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
        let address = config.admin.as_ref().map_or(nowhere, |admin| admin.listen);
        let is_balancer = config.role == Role::Balancer;
        let remotes = if is_balancer { remote::of(config) } else { remote::Remotes::new() };
        let (owner, remotes) = (owner.clone(), Arc::new(remotes));
        let ca_file = config.admin_ca_file();
        Self(Arc::new(Gatherer { owner, address, ca_file, remotes, gathered: Mutex::default() }))
    }

    /// That one process of a site sees only a part of it is left out of the findings: it is a hint
    /// for the user of a console, and no fault.
    pub(crate) async fn overview(&self) -> Option<Overview> {
        let mut overview = overview(State(self.0.clone()), Extension(Access::Look)).await.ok()?.0;
        if overview.route.is_none() {
            overview.findings.retain(|finding| !finding.title.ends_with(NOT_SEEN_IN_FULL));
        }
        Some(overview)
    }

    pub(crate) async fn status(&self) -> Option<StatusReply> {
        answer_to(&self.0.owner, Ask::Status).await.ok()?.read().ok()
    }

    pub(crate) async fn statistics(&self) -> Option<StatisticsReply> {
        answer_to(&self.0.owner, Ask::Statistics).await.ok()?.read().ok()
    }

    /// The page of `/metrics`.
    pub(crate) async fn metrics(&self) -> Option<String> {
        Some(answer_to(&self.0.owner, Ask::Metrics).await.ok()?.text)
    }
}

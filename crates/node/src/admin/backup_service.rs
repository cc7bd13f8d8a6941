//! The service `rehome.backup`: an application gives the orders of `rehome backup activate` and
//! `delete`, with the same checks and never by force.

use std::time::Duration;

use admin_api::{ActivateOrder, BackupOrder, ErrorReply};
use axum::http::Method;
use bytes::Bytes;
use call::{Question, Replied, Whom};
use node_clients::reports::{Report, Reports};
use node_config::Config;
use serde::Deserialize;

use super::remote::Remote;
use super::{Answer, Ask, Credential};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Order {
    Activate(u16),
    Delete(u16),
}

pub(crate) fn is_asked(question: &Question) -> bool {
    matches!(&question.whom, Whom::Service { service, .. } if service == interface::BACKUP)
}

impl Order {
    pub(crate) fn of(question: &Question) -> Option<Self> {
        let (order, Question { application, call, .. }) =
            (serde_json::from_slice(&question.body).ok()?, question);
        tracing::info!(%application, %call, ?order, "an application gives an order for a backup");
        Some(order)
    }

    pub(crate) fn ask(self) -> Ask {
        match self {
            Self::Activate(site) => Ask::Activate(ActivateOrder { site, force: false }),
            Self::Delete(site) => Ask::Delete(BackupOrder { site, force: false }),
        }
    }

    /// One of the site's state processes keeps the gate, and the others refuse.
    async fn pass_on(self, others: Vec<Remote>, mut why: String) -> Result<Bytes, String> {
        let (path, site) = match self {
            Self::Activate(site) => ("/v1/backup/activate", site),
            Self::Delete(site) => ("/v1/backup/delete", site),
        };
        for remote in others {
            let asked = remote.ask(Method::POST, path, format!(r#"{{"site":{site}}}"#).into());
            match tokio::time::timeout(ANSWER_WITHIN, asked).await {
                Ok(Ok((status, body))) if status.is_success() => return Ok(body),
                Ok(Ok((_, body))) => {
                    why = serde_json::from_slice::<ErrorReply>(&body).map_or(why, |it| it.error)
                }
                Ok(Err(_)) | Err(_) => {}
            }
        }
        Err(why)
    }
}

/// Replies with what this process has answered, or else with what the site's state processes do.
pub(crate) fn reply(
    config: &Config,
    reports: Reports,
    question: &Question,
    tried: Option<(Order, Answer)>,
) {
    let token = Some(Credential::own(config));
    let all = config.member.iter().flat_map(|member| &member.processes);
    let others = all.filter(|it| it.role.has_tier() && it.site == config.site.id);
    let others = others.map(|it| Remote { address: it.admin, token: token.clone() }).collect();
    let (key, id) = (question.key, question.id);
    tokio::spawn(async move {
        let result = match tried {
            Some((_, Ok(body))) => Ok(body.text.into()),
            Some((order, Err(refusal))) => order.pass_on(others, refusal.error).await,
            None => Err(r#"it takes {"activate": SITE} or {"delete": SITE}"#.into()),
        };
        // It fails only while the process ends.
        reports
            .send(Report::Replied { key, replied: Replied { id, result, affinity: None } })
            .await
            .ok();
    });
}

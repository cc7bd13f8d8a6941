//! `GET /v1/queue-figures`: the waiting times of the call queues. A tenant sees its own.

use admin_api::QueueFiguresReply;
use admin_api::feed::FiguresQuery;
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Extension, Json, Query, State};
use axum::routing::get;
use node_base::clock::wall_time;
use serde::Deserialize;

use super::Refusal;
use super::feed::Feed;
use super::scope::Scope;

const HOUR_MS: u64 = 3_600_000;
const HOURS_MAX: u64 = 31 * 24;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    hours: Option<u64>,
    tenant: Option<String>,
}

pub(super) fn routes<S>(feed: Feed) -> Router<S> {
    Router::new().route("/v1/queue-figures", get(answer)).with_state(feed)
}

async fn answer(
    State(feed): State<Feed>,
    Extension(scope): Extension<Scope>,
    wanted: Result<Query<Wanted>, QueryRejection>,
) -> Result<Json<QueueFiguresReply>, Refusal> {
    let Query(wanted) = wanted.map_err(|error| Refusal::bad(error.body_text()))?;
    let hours = wanted.hours.unwrap_or(24);
    if !(1..=HOURS_MAX).contains(&hours) {
        return Err(Refusal::bad(format!("`hours` must be from 1 to {HOURS_MAX}")));
    }
    let to_ms = wall_time().0.next_multiple_of(HOUR_MS);
    let query = FiguresQuery {
        of: "queue".into(),
        tenant: wanted.tenant,
        from_ms: to_ms.saturating_sub(hours * HOUR_MS),
        to_ms,
        step_ms: HOUR_MS,
    };
    Ok(Json(QueueFiguresReply::of(feed.figures(&scope, query).await?)))
}

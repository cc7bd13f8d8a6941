//! `GET /v1/trunk-figures`: answer ratio, duration, post-dial delay and quality of each trunk.

use admin_api::feed::FiguresQuery;
use admin_api::{TrunkFiguresReply, TrunkSeries};
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Json, Query, State};
use axum::routing::get;
use node_base::clock::wall_time;
use serde::Deserialize;

use super::Refusal;
use super::feed::Feed;
use super::scope::Scope;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// Metrics and alarms look back so far.
const LATELY_MS: u64 = 15 * MINUTE_MS;
/// The time that is asked for is divided into about so many steps.
const STEPS: u64 = 48;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    from_ms: Option<u64>,
    to_ms: Option<u64>,
}

pub(super) fn routes<S>(feed: Feed) -> Router<S> {
    Router::new().route("/v1/trunk-figures", get(answer)).with_state(feed)
}

async fn answer(
    State(feed): State<Feed>,
    wanted: Result<Query<Wanted>, QueryRejection>,
) -> Result<Json<TrunkFiguresReply>, Refusal> {
    let Query(wanted) = wanted.map_err(|error| Refusal::bad(error.body_text()))?;
    let to_ms = wanted.to_ms.unwrap_or(u64::MAX).min(wall_time().0);
    let from_ms = wanted.from_ms.unwrap_or(to_ms.saturating_sub(DAY_MS));
    if from_ms >= to_ms {
        return Err(Refusal::bad("the time must begin in the past, and before it ends".into()));
    }
    // The store keeps its sums by minutes and by hours.
    let unit_ms = if to_ms - from_ms > DAY_MS / 2 { HOUR_MS } else { MINUTE_MS };
    let step_ms = ((to_ms - from_ms) / STEPS / unit_ms).max(1) * unit_ms;
    let from_ms = from_ms - from_ms % unit_ms;
    let trunks = series(&feed, from_ms, to_ms, step_ms).await?;
    Ok(Json(TrunkFiguresReply { from_ms, to_ms, step_ms, trunks }))
}

/// The figures of the last quarter of an hour.
pub(super) async fn lately(feed: &Feed) -> Result<Vec<TrunkSeries>, Refusal> {
    let now_ms = wall_time().0;
    series(feed, now_ms.saturating_sub(LATELY_MS), now_ms, LATELY_MS).await
}

async fn series(
    feed: &Feed,
    from_ms: u64,
    to_ms: u64,
    step_ms: u64,
) -> Result<Vec<TrunkSeries>, Refusal> {
    let query = FiguresQuery { of: "trunk".into(), tenant: None, from_ms, to_ms, step_ms };
    Ok(history::trunk_series(&feed.figures(&Scope::All, query).await?))
}

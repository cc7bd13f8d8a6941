//! `/v1/events` for readers, and `/v1/event-store`, which only Rehome's own processes use.

use std::time::Duration;

use admin_api::feed::{Cursor, FeedQuery, NoCursor, TYPES};
use axum::extract::rejection::QueryRejection;
use axum::extract::{Json, Path, Query, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use bytes::Bytes;
use node_stores::events::{EventStore, Filter, StoreError};

use super::following::{Follower, Stop};
use super::source::{BYTES_MAX, CHUNKS_ROUTE, QUESTION_ROUTE, TOOK_US};
use super::{Feed, NO_STORE, apart};
use crate::admin::scope::Scope;
use crate::admin::{Body, PAGE_MAX, Refusal, respond};

/// With two slow stores, an answer still comes before the admin server gives its request up.
const WAIT_MAX_MS: u64 = 20_000;

type Asked = Result<Query<FeedQuery>, QueryRejection>;

impl Feed {
    pub(in crate::admin) fn routes<S>(&self) -> Router<S> {
        Router::new()
            .route("/v1/events", get(page))
            .route("/v1/events/stream", get(stream))
            .route(QUESTION_ROUTE, post(question))
            .route(&format!("{CHUNKS_ROUTE}/{{log}}"), post(chunks))
            .with_state(self.clone())
    }

    fn own(&self) -> Result<&EventStore, Refusal> {
        self.0.own.as_ref().ok_or_else(|| Refusal::conflict(NO_STORE.into()))
    }

    fn follower(&self, scope: Scope, query: FeedQuery) -> Result<Follower, Refusal> {
        let FeedQuery { mut cursor, from_ms, to_ms, once, .. } = query;
        let named = query.types.iter().flat_map(|types| types.split(','));
        let mut types: Vec<_> = named.map(str::to_owned).collect();
        types.sort();
        types.dedup();
        if let Some(unknown) = types.iter().find(|name| !TYPES.contains(&name.as_str())) {
            let known = TYPES.join(", ");
            return Err(Refusal::bad(format!("`{unknown:.40}` is none of the types {known}")));
        }
        if to_ms.is_some() && to_ms < from_ms {
            return Err(Refusal::bad("the end is before the beginning: swap them".into()));
        }
        if from_ms.is_some() {
            // Whoever names a time wants all events since then, and is told if some are gone.
            cursor.get_or_insert_with(Cursor::default);
        }
        let viewer = self.viewer(&scope, query.tenant.as_deref(), query.as_tenant)?;
        let filter = Filter { viewer, types, from_ms, to_ms, once };
        let limit = query.limit.unwrap_or(PAGE_MAX).clamp(1, PAGE_MAX);
        Ok(Follower { feed: self.clone(), scope, filter, cursor, limit })
    }
}

impl IntoResponse for Stop {
    fn into_response(self) -> Response {
        let (status, body) = self.told();
        (StatusCode::from_u16(status).unwrap_or(StatusCode::GONE), Json(body)).into_response()
    }
}

async fn page(
    Extension(scope): Extension<Scope>,
    State(feed): State<Feed>,
    query: Asked,
) -> Result<Response, Stop> {
    let Query(query) = query.map_err(|error| Refusal::bad(error.body_text()))?;
    let wait = Duration::from_millis(query.wait_ms.unwrap_or(0).min(WAIT_MAX_MS));
    let _place = if wait.is_zero() { None } else { Some(feed.place_to_wait(&scope)?) };
    let mut follower = feed.follower(scope, query)?;
    let page = follower.next(wait).await?;
    Ok(respond(apart(move || Body::json(&page)).await))
}

async fn stream(
    Extension(scope): Extension<Scope>,
    State(feed): State<Feed>,
    headers: HeaderMap,
    query: Asked,
) -> Result<Response, Stop> {
    let Query(mut query) = query.map_err(|error| Refusal::bad(error.body_text()))?;
    if let Some(id) = headers.get("last-event-id").filter(|id| !id.is_empty()) {
        let cursor = id.to_str().unwrap_or_default().parse();
        query.cursor = Some(cursor.map_err(|error: NoCursor| Refusal::bad(error.to_string()))?);
    }
    let place = feed.place_to_wait(&scope)?;
    let mut follower = feed.follower(scope, query)?;
    let first = follower.next(Duration::ZERO).await?;
    let body = follower.stream(first, place).await;
    let head = [
        (header::CONTENT_TYPE, "text/event-stream"),
        (header::CACHE_CONTROL, "no-store"),
        // nginx would hold the events back until its buffer is full.
        (header::HeaderName::from_static("x-accel-buffering"), "no"),
    ];
    Ok((head, body).into_response())
}

/// Unknown fields are ignored here, because the process that asks may be of a later release.
async fn question(State(feed): State<Feed>, body: Bytes) -> Result<Response, Refusal> {
    let question = serde_json::from_slice(&body).map_err(|it| Refusal::bad(it.to_string()))?;
    let (bytes, took) = feed.own()?.ask(question).await.map_err(refusal)?;
    Ok(([(TOOK_US, took.as_micros().to_string())], bytes).into_response())
}

async fn chunks(
    State(feed): State<Feed>,
    Path(log): Path<String>,
    request: Request,
) -> Result<(), Refusal> {
    let body = axum::body::to_bytes(request.into_body(), BYTES_MAX).await;
    let body = body.map_err(|error| Refusal::bad(format!("the body cannot be read: {error}")))?;
    feed.own()?.extend(log, body).await.map_err(refusal)
}

fn refusal(error: StoreError) -> Refusal {
    match error {
        StoreError::Refused(why) => Refusal::bad(why),
        other => Refusal { status: 503, error: other.to_string() },
    }
}

//! The one door from a hosted application into Rehome: the routes that its own token opens.
//!
//! A request goes to this host's engine with that token, and the engine judges it.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::request::Parts;
use axum::http::{Request, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use node_clients::http::Connections;
use node_config::sections::services::HttpUrl;
use tokio::sync::Semaphore;

use super::gateway::Gateway;
use super::{bounded, lock, step};
use crate::home::Home;
use crate::{Outcome, identity};

const RECORDING_BYTES_MAX: usize = 128 << 20;
/// A recording is held in memory, so further requests for one wait.
const RECORDINGS_MAX: usize = 2;

struct WayIn {
    gateway: Arc<Gateway>,
    engine: Connections,
    /// These lead to the same engine, and only they read large answers.
    recordings: Connections,
    recording_places: Arc<Semaphore>,
}

pub(super) fn routes(home: &Home, gateway: Arc<Gateway>, engine: SocketAddr) -> Outcome<Router> {
    let url = HttpUrl::parse(&format!("https://{engine}/"))?;
    let ca = home.path(identity::CA);
    let way_in = WayIn {
        gateway,
        engine: Connections::new(url.clone(), Some(&ca))?,
        recordings: Connections::new(url, Some(&ca))?.reading(RECORDING_BYTES_MAX),
        recording_places: Arc::new(Semaphore::new(RECORDINGS_MAX)),
    };
    Ok(Router::new().fallback(pass).with_state(Arc::new(way_in)))
}

impl WayIn {
    fn is_of_application(&self, head: &Parts) -> bool {
        let given = step::header(&head.headers, "authorization").unwrap_or_default();
        let Some(token) = given.strip_prefix("Bearer ") else { return false };
        lock(&self.gateway.applications).values().any(|it| step::is_same(&it.settings.token, token))
    }
}

async fn pass(State(way_in): State<Arc<WayIn>>, mut head: Parts, body: Bytes) -> Response {
    let refusal = |status: StatusCode, error: &str| {
        (status, axum::Json(admin_api::ErrorReply { error: error.into() })).into_response()
    };
    if !way_in.is_of_application(&head) {
        return refusal(StatusCode::UNAUTHORIZED, "give REHOME_TOKEN as `Authorization: Bearer`");
    }
    head.headers.remove(header::TRANSFER_ENCODING);
    let mut engine = &way_in.engine;
    let mut place = None;
    if head.uri.path().starts_with("/v1/recordings/") {
        engine = &way_in.recordings;
        place = way_in.recording_places.clone().acquire_owned().await.ok();
    }
    let answer = engine.exchange(Request::from_parts(head, body.into())).await;
    match answer.map(axum::http::Response::into_parts) {
        Ok((head, Some(body))) => (head, bounded::holding(body, place)).into_response(),
        Ok((_, None)) => refusal(StatusCode::BAD_GATEWAY, "the answer is too large"),
        Err(_) => refusal(StatusCode::SERVICE_UNAVAILABLE, "this host's engine does not answer"),
    }
}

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

use super::gateway::Gateway;
use super::{lock, step};
use crate::home::Home;
use crate::{Outcome, identity};

/// An application may fetch a recording.
const ANSWER_BYTES_MAX: usize = 128 << 20;

struct WayIn {
    gateway: Arc<Gateway>,
    engine: Connections,
}

pub(super) fn routes(home: &Home, gateway: Arc<Gateway>, engine: SocketAddr) -> Outcome<Router> {
    let url = HttpUrl::parse(&format!("https://{engine}/"))?;
    let engine = Connections::new(url, Some(&home.path(identity::CA)))?.reading(ANSWER_BYTES_MAX);
    Ok(Router::new().fallback(pass).with_state(Arc::new(WayIn { gateway, engine })))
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
    let answer = way_in.engine.exchange(Request::from_parts(head, body.into())).await;
    match answer.map(axum::http::Response::into_parts) {
        Ok((head, Some(body))) => (head, body).into_response(),
        Ok((_, None)) => refusal(StatusCode::BAD_GATEWAY, "the answer has more than 128 MiB"),
        Err(_) => refusal(StatusCode::SERVICE_UNAVAILABLE, "this host's engine does not answer"),
    }
}

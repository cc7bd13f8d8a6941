//! Who is in which conference. The mixers are asked, since only they see the callers of all sites.

use std::sync::Arc;

use admin_api::ConferencesReply;
use axum::Router;
use axum::extract::{Json, Path, State};
use axum::routing::get;
use node_media::tap::Mixers;

/// Routes of the admin API.
pub(crate) fn routes<S>(mixers: Arc<Mixers>) -> Router<S> {
    Router::new()
        .route("/v1/conferences", get(list))
        .route("/v1/conferences/{room}", get(list))
        .with_state(mixers)
}

async fn list(
    State(mixers): State<Arc<Mixers>>,
    room: Option<Path<String>>,
) -> Json<ConferencesReply> {
    Json(mixers.conferences(room.as_ref().map(|room| room.as_str())).await)
}

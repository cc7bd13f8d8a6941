//! `GET /v1/recordings/KEY`: an application fetches what it has recorded.
//!
//! The storage does not know who has written an object. So the token of an application opens only
//! the keys that have the folder `applications/NAME/`.

use std::sync::Arc;

use axum::Router;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, Request, State};
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::get;
use node_stores::objects::Storage;
use serde::Deserialize;

use super::roles::Access;
use super::{Refusal, Tokens, bounded};

/// A part of a file. A long recording is more than an edge passes on in one answer.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Part {
    #[serde(default)]
    offset: usize,
    length: Option<usize>,
}

pub(super) fn routes<S>(storage: Option<Storage>, tokens: Arc<Tokens>) -> Router<S> {
    Router::new().route("/v1/recordings/{*key}", get(fetch)).with_state((storage, tokens))
}

/// The application whose folder a key lies in.
fn owner(key: &str) -> Option<&str> {
    if key.split('/').any(|part| part == "..") {
        return None;
    }
    let (folders, _) = key.rsplit_once('/')?;
    folders.split('/').skip_while(|folder| *folder != "applications").nth(1)
}

async fn fetch(
    State((storage, tokens)): State<(Option<Storage>, Arc<Tokens>)>,
    path: Result<Path<String>, PathRejection>,
    part: Result<Query<Part>, QueryRejection>,
    request: Request,
) -> Result<impl IntoResponse, Refusal> {
    let Path(key) = path.map_err(|error| Refusal::bad(error.body_text()))?;
    if let Err(mut refusal) = tokens.admit(request.headers(), Access::Administer, owner(&key)) {
        refusal.error += "; an application's token opens the keys below `applications/NAME/`";
        return Err(refusal);
    }
    bounded::vouch_for(&request);
    let Query(Part { offset, length }) = part.map_err(|error| Refusal::bad(error.body_text()))?;
    let storage = storage.ok_or_else(|| Refusal::wrong_role("this process has no [storage]"))?;
    let Some(whole) = storage.get(&key).await? else {
        return Err(Refusal {
            status: 404,
            error: "the storage has nothing under this key".into(),
        });
    };
    let mut part = whole.slice(offset.min(whole.len())..);
    part.truncate(length.unwrap_or(usize::MAX));
    Ok(([(header::CONTENT_TYPE, "audio/wav"), (header::CACHE_CONTROL, "no-store")], part))
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_first_folder_of_applications_names_an_owner() {
        for (key, owner) in [
            ("applications/a/1.wav", Some("a")),
            ("recordings/acme.example/applications/a/applications/b/1.wav", Some("a")),
            ("applications/a", None),
            ("applications/a/../../voicemail/bob@d/1.wav", None),
            ("voicemail/applications@d/a/1.wav", None),
        ] {
            assert_eq!(super::owner(key), owner, "{key}");
        }
    }
}

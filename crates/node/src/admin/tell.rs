//! `POST /v1/applications/NAME/KEY`: reads an event that a program tells an application.

use std::sync::Arc;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use bytes::Bytes;
use call::REPLY_BYTES_MAX;

use super::roles::Access;
use super::{ANSWER_WITHIN, Ask, Owner, Refusal, Tokens, ask, bounded, origin};

/// Bytes of a key, and of an idempotency key.
const KEY_BYTES_MAX: usize = 255;

/// A request to this route from someone who may use it.
#[derive(Debug)]
pub(crate) struct Tell {
    pub(crate) application: String,
    /// A faulty request goes to the owner, too, which counts it.
    pub(crate) posted: Result<Posted, Refusal>,
}

/// An event as it was posted.
#[derive(Debug)]
pub(crate) struct Posted {
    pub(crate) key: String,
    pub(crate) idempotency_key: Option<String>,
    pub(crate) body: Bytes,
}

pub(super) async fn tell(
    State((owner, tokens)): State<(Owner, Arc<Tokens>)>,
    path: Result<Path<(String, String)>, PathRejection>,
    request: Request,
) -> Result<Response, Refusal> {
    let Path((application, key)) = path.map_err(|error| Refusal::bad(error.body_text()))?;
    tokens.admit(request.headers(), Access::Operate, Some(&application))?;
    // A web server may pass on its browser's `Origin`; a token shows that it is meant.
    let has_token = tokens.operator.is_some() || tokens.by_application.contains_key(&application);
    let headers = request.headers();
    let own =
        if has_token { Ok(()) } else { origin::admit_host(headers).and(origin::admit(headers)) };
    bounded::vouch_for(&request);
    let posted = read(key, request).await.and_then(|posted| own.map(|()| posted));
    let mut response = ask(&owner, Ask::Tell(Box::new(Tell { application, posted }))).await;
    match response.status() {
        StatusCode::OK => *response.status_mut() = StatusCode::ACCEPTED,
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(1));
        }
        _ => {}
    }
    Ok(response)
}

async fn read(key: String, request: Request) -> Result<Posted, Refusal> {
    let (head, body) = request.into_parts();
    let body = tokio::time::timeout(ANSWER_WITHIN, axum::body::to_bytes(body, REPLY_BYTES_MAX));
    let late = |_| Refusal { status: 408, error: "the body did not arrive".into() };
    let body = body.await.map_err(late)?.map_err(|_| Refusal {
        status: 413,
        error: format!("an event has at most {REPLY_BYTES_MAX} bytes"),
    })?;
    if may_be_forged(&head.headers) {
        return Err(Refusal::bad("a browser must send `Content-Type: application/json`".into()));
    }
    if key.len() > KEY_BYTES_MAX {
        return Err(Refusal::bad(format!("a key has at most {KEY_BYTES_MAX} bytes")));
    }
    serde_json::from_slice::<serde_json::Value>(&body)
        .map_err(|error| Refusal::bad(format!("the body is not JSON: {error}")))?;
    let idempotency_key = head.headers.get("idempotency-key").map(idempotency_key).transpose()?;
    Ok(Posted { key, idempotency_key, body })
}

/// Any web page can make a browser post a form or plain text to a loopback address, which may have
/// no token. It cannot make it post JSON.
fn may_be_forged(headers: &HeaderMap) -> bool {
    let is_json = |value: &HeaderValue| value.as_bytes().starts_with(b"application/json");
    headers.contains_key(header::ORIGIN) && !headers.get(header::CONTENT_TYPE).is_some_and(is_json)
}

fn idempotency_key(value: &HeaderValue) -> Result<String, Refusal> {
    let key = value.to_str().ok().filter(|key| (1..=KEY_BYTES_MAX).contains(&key.len()));
    key.map(str::to_owned).ok_or_else(|| {
        Refusal::bad(format!("an `Idempotency-Key` has 1 to {KEY_BYTES_MAX} ASCII characters"))
    })
}

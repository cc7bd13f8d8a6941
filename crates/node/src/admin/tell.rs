//! `/v1/applications/NAME/KEY`: a program tells an application an event, or reads its state.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use call::REPLY_BYTES_MAX;
use serde_json::Value;

use super::roles::Access;
use super::{ANSWER_WITHIN, Ask, Owner, Refusal, Tokens, answer_to, bounded};

/// Bytes of a key, and of an idempotency key.
const KEY_BYTES_MAX: usize = 255;
/// How long `?wait` waits: without a number, and at most.
const WAIT: Duration = Duration::from_secs(10);
pub(super) const WAIT_MAX: Duration = Duration::from_secs(25);
const POLL_MIN: Duration = Duration::from_millis(5);
const POLL_MAX: Duration = Duration::from_millis(250);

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
    /// Empty to read the state.
    pub(crate) body: Bytes,
}

type Names = Result<Path<(String, String)>, PathRejection>;

/// The `Origin` is not checked, because a web server may pass on that of its browser.
fn admit(tokens: &Tokens, application: &str, request: &Request) -> Result<(), Refusal> {
    tokens.admit(request.headers(), Access::Operate, Some(application))?;
    bounded::vouch_for(request);
    Ok(())
}

pub(super) async fn state(
    State((owner, tokens)): State<(Owner, Arc<Tokens>)>,
    path: Names,
    request: Request,
) -> Result<Json<Value>, Refusal> {
    let Path((application, key)) = path.map_err(|error| Refusal::bad(error.body_text()))?;
    admit(&tokens, &application, &request)?;
    let session = Session { owner, application };
    session.read(&session.resolve(key).await, None).await.map(Json)
}

pub(super) async fn tell(
    State((owner, tokens)): State<(Owner, Arc<Tokens>)>,
    path: Names,
    request: Request,
) -> Result<Response, Refusal> {
    let Path((application, key)) = path.map_err(|error| Refusal::bad(error.body_text()))?;
    admit(&tokens, &application, &request)?;
    let (session, wait) = (Session { owner, application }, wait_of(request.uri().query())?);
    let posted = read(session.resolve(key).await, request).await;
    let mut response = match (posted, wait) {
        (Ok(posted), Some(wait)) => session.tell_and_wait(posted, wait).await.into_response(),
        (posted, _) => {
            session.ask(posted).await.map(|it| (StatusCode::ACCEPTED, Json(it))).into_response()
        }
    };
    if matches!(response.status().as_u16(), 429 | 503) {
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(1));
    }
    Ok(response)
}

/// Tells an event, and gives what the application has responded in its step.
pub(super) async fn answer_of_step(
    owner: &Owner,
    application: &str,
    posted: Posted,
) -> Result<Value, Refusal> {
    let session = Session { owner: owner.clone(), application: application.into() };
    let Json(mut reply) = session.tell_and_wait(posted, WAIT).await?;
    Ok(reply["answer"].take())
}

fn wait_of(query: Option<&str>) -> Result<Option<Duration>, Refusal> {
    let mut fields = query
        .into_iter()
        .flat_map(|it| it.split('&'))
        .map(|it| it.split_once('=').unwrap_or((it, "")));
    let Some((_, seconds)) = fields.find(|(name, _)| *name == "wait") else { return Ok(None) };
    let wait = match seconds {
        "" | "true" => Some(WAIT),
        _ => seconds.parse().ok().and_then(|it| Duration::try_from_secs_f64(it).ok()),
    };
    let wrong = || Refusal::bad("write `?wait`, or `?wait=SECONDS` with up to 25".into());
    wait.filter(|wait| *wait <= WAIT_MAX).map(Some).ok_or_else(wrong)
}

/// The way to the calls of one application.
struct Session {
    owner: Owner,
    application: String,
}

impl Session {
    async fn ask(&self, posted: Result<Posted, Refusal>) -> Result<Value, Refusal> {
        let tell = Tell { application: self.application.clone(), posted };
        answer_to(&self.owner, Ask::Tell(Box::new(tell))).await?.read()
    }

    async fn read(&self, key: &str, idempotency_key: Option<String>) -> Result<Value, Refusal> {
        self.ask(Ok(Posted { key: key.into(), idempotency_key, body: Bytes::new() })).await
    }

    /// 32 hexadecimal digits are the key of a listed call if there is one, and otherwise a name.
    async fn resolve(&self, key: String) -> String {
        if vocab::CallKey::from_hex(&key).is_none() {
            return key;
        }
        let found = self.read(&format!("{key}-00000000"), None).await.unwrap_or_default();
        found["call"].as_str().map_or(key, str::to_owned)
    }

    /// The call is asked again and again, because any engine of any site may take its step.
    async fn tell_and_wait(
        &self,
        mut posted: Posted,
        wait: Duration,
    ) -> Result<Json<Value>, Refusal> {
        let fresh = || format!("{:016x}", RandomState::new().hash_one(()));
        let once = posted.idempotency_key.get_or_insert_with(fresh).clone();
        let (key, began) = (posted.key.clone(), Instant::now());
        let mut reply = self.ask(Ok(posted)).await?;
        loop {
            let mut read = self.read(&key, Some(once.clone())).await.unwrap_or_default();
            if let Some(why) = read["error"].as_str() {
                return Err(Refusal { status: 422, error: format!("the step has failed: {why}") });
            } else if read.get("answer").is_some() {
                for field in ["answer", "state", "legs"] {
                    reply[field] = read[field].take();
                }
                return Ok(Json(reply));
            } else if began.elapsed() >= wait {
                let error = format!(
                    "the event is stored, and its step is not done yet: repeat it with the \
                     `Idempotency-Key` {once}"
                );
                return Err(Refusal { status: 504, error });
            }
            tokio::time::sleep((began.elapsed() / 2).clamp(POLL_MIN, POLL_MAX)).await;
        }
    }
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
    serde_json::from_slice::<Value>(&body)
        .map_err(|error| Refusal::bad(format!("the body is not JSON: {error}")))?;
    let idempotency_key = head.headers.get("idempotency-key").map(idempotency_key).transpose()?;
    Ok(Posted { key, idempotency_key, body })
}

/// Any web page can make a browser post a form or plain text to a proxy that adds the token.
/// It cannot make it post JSON.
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

//! `/v1/resources`: what is watched, and the state of one resource, which is read and written as
//! the body that watchers get.

mod slips;

use std::time::Duration;

use admin_api::{StateReply, ToldReply};
use axum::Router;
use axum::extract::rejection::{PathRejection, QueryRejection, StringRejection};
use axum::extract::{Json, Path, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use interface::Body;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{ANSWER_WITHIN, Ask, Owner, PAGE, PAGE_MAX, Refusal, answer_to, ask};

/// The part that a request without `?part=` sets.
const PART: &str = "state";
/// A version that has yet to cross is asked for this often.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// A resource that an engine is to read or to change.
#[derive(Debug)]
pub(crate) struct Access {
    pub(crate) name: String,
    pub(crate) change: Option<Change>,
}

/// One part of a resource's state.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Change {
    part: String,
    pub(crate) body: Option<Body>,
    expires_s: Option<u32>,
    /// Unless this is 0, the change does not count after one with a higher order.
    order: u64,
}

/// Which resources are listed.
#[derive(Debug)]
pub(crate) enum Listing {
    Named(String),
    Page { cursor: Option<u64>, limit: usize },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ListQuery {
    name: Option<String>,
    cursor: Option<String>,
    limit: Option<usize>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PartQuery {
    part: Option<String>,
    expires_s: Option<std::num::NonZeroU32>,
}

/// What an engine has read.
#[derive(Deserialize)]
struct Read {
    body: Option<Body>,
    version: String,
}

type Name = Result<Path<String>, PathRejection>;
type Asked<T> = Result<Query<T>, QueryRejection>;

pub(super) fn routes() -> Router<Owner> {
    Router::new()
        .route("/v1/resources", get(list))
        .route("/v1/resources/{name}/state", get(get_state).put(put_state).delete(delete_state))
}

fn bad(why: impl ToString) -> Refusal {
    Refusal::bad(why.to_string())
}

async fn list(State(owner): State<Owner>, query: Asked<ListQuery>) -> Result<Response, Refusal> {
    let Query(ListQuery { name, cursor, limit }) = query.map_err(bad)?;
    let cursor = cursor.map(|text| u64::from_str_radix(&text, 16)).transpose();
    let cursor = cursor.map_err(|_| bad("give as `cursor` the `next` of the page before"))?;
    let page = Listing::Page { cursor, limit: limit.unwrap_or(PAGE).clamp(1, PAGE_MAX) };
    Ok(ask(&owner, Ask::Resources(name.map_or(page, Listing::Named))).await)
}

async fn get_state(State(owner): State<Owner>, name: Name) -> Result<Response, Refusal> {
    let Path(name) = name.map_err(bad)?;
    let Read { body, version } = read(&owner, &name).await?;
    let none = || Refusal { status: 404, error: format!("the resource {name:?} has no state") };
    let body = body.filter(|body| !body.text.is_empty()).ok_or_else(none)?;
    // The stored state of a dialog has its real tags, with which anybody could take the call.
    let is_dialog = |package: &str| package == "dialog" && name.starts_with("dialog:");
    let package = applications::packages::all().into_iter().find(|it| is_dialog(it.name()));
    let body = package.map(|package| package.notice(&body, 0)).unwrap_or(body);
    let kind = body.headers.into_iter().find(|(name, _)| name.eq_ignore_ascii_case("Content-Type"));
    let headers = [
        (header::CONTENT_TYPE, kind.map_or_else(|| "text/plain".into(), |(_, kind)| kind)),
        (header::ETAG, format!("\"{version}\"")),
        // A phone may have written the body: a browser must run nothing of it.
        (header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'".into()),
    ];
    Ok((headers, body.text).into_response())
}

async fn put_state(
    State(owner): State<Owner>,
    name: Name,
    query: Asked<PartQuery>,
    headers: HeaderMap,
    text: Result<String, StringRejection>,
) -> Result<Json<StateReply>, Refusal> {
    let text = text.map_err(|why| Refusal {
        status: why.status().as_u16(),
        error: format!("a state is a short text in UTF-8; give watchers the URL of a file ({why})"),
    })?;
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let remedy = "give the `Content-Type` that watchers are to get, such as `application/json`";
    let kind = kind.filter(|kind| slips::is_media_type(kind)).ok_or_else(|| bad(remedy))?;
    change(&owner, name, query, Some(Body::new(kind, text))).await
}

async fn delete_state(
    State(owner): State<Owner>,
    name: Name,
    query: Asked<PartQuery>,
) -> Result<Json<StateReply>, Refusal> {
    change(&owner, name, query, None).await
}

/// Answers once the new version can be read, which is when the backup site has it.
async fn change(
    owner: &Owner,
    name: Name,
    query: Asked<PartQuery>,
    body: Option<Body>,
) -> Result<Json<StateReply>, Refusal> {
    let (Path(name), Query(query)) = (name.map_err(bad)?, query.map_err(bad)?);
    let part = query.part.unwrap_or_else(|| PART.into());
    let warning = slips::of_name(&name).or_else(|| slips::of_body(body.as_ref()?));
    let change = Change { part, body, expires_s: query.expires_s.map(u32::from), order: 0 };
    let reply = store(owner, &name, change).await?;
    let number = |version: &str| version.parse::<u64>().unwrap_or(0);
    let is_readable = |read: Read| number(&read.version) >= number(&reply.version);
    let readable = async {
        while !read(owner, &name).await.is_ok_and(is_readable) {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    };
    let error = "the state is stored, but cannot be read here yet: repeat the request".into();
    let waited = tokio::time::timeout(ANSWER_WITHIN, readable).await;
    waited.map_err(|_| Refusal { status: 503, error })?;
    Ok(Json(StateReply { warning, ..reply }))
}

/// Sets one part of a resource, or removes it.
pub(super) async fn set_part(
    owner: &Owner,
    name: &str,
    part: &str,
    body: Option<Body>,
) -> Result<StateReply, Refusal> {
    store(owner, name, Change { part: part.into(), body, expires_s: None, order: 0 }).await
}

pub(super) async fn store(
    owner: &Owner,
    name: &str,
    change: Change,
) -> Result<StateReply, Refusal> {
    let ToldReply { call: version, repeated, unprotected } =
        access(owner, name, Some(change)).await?;
    Ok(StateReply { version, changed: !repeated, unprotected, warning: None })
}

async fn read(owner: &Owner, name: &str) -> Result<Read, Refusal> {
    parsed(&access(owner, name, None).await?.call)
}

async fn access(owner: &Owner, name: &str, change: Option<Change>) -> Result<ToldReply, Refusal> {
    let access = Box::new(Access { name: name.into(), change });
    parsed(&answer_to(owner, Ask::Resource(access)).await?.text)
}

fn parsed<T: DeserializeOwned>(text: &str) -> Result<T, Refusal> {
    serde_json::from_slice(text.as_bytes())
        .map_err(|why| Refusal { status: 500, error: why.to_string() })
}

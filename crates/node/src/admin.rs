//! The admin server: HTTP in front of the events of the owner (see [`crate`]).
//!
//! A handler checks the token, reads the request and asks the owner, whose answer is the body. No
//! state is kept here. `stream` begins TLS, and `roles` says which token a route needs.

pub(crate) mod backup_service;
mod bounded;
mod cdrs;
mod conditions;
pub(crate) mod conferences;
mod credential;
pub(crate) mod end;
pub(crate) mod feed;
mod followed;
mod forward;
mod gaps;
pub(crate) mod history;
pub(crate) mod host_token;
pub(crate) mod mail;
pub(crate) mod metrics;
pub(crate) mod objects;
mod openapi;
mod origin;
mod overview;
mod page;
mod queue_figures;
mod recordings;
pub(crate) mod reload;
mod remote;
pub(crate) mod resources;
mod roles;
pub(crate) mod scope;
pub(crate) mod search;
mod shares;
pub(crate) mod snmp;
mod stream;
mod strict;
mod tell;
mod token_socket;
mod tokens;
mod trunk_figures;
mod uploads;
mod users;
mod voicemail;
pub(crate) mod web;

use std::sync::Arc;
use std::time::Duration;

use admin_api::{
    ActivateOrder, BackupOrder, CancelOrder, EndOrder, ErrorReply, EvacuateOrder, MoveOrder,
    ReplicationOrder, RetargetOrder, ReturnOrder, RouteOrder, RouteReply, StopOrder, SweepOrder,
};
use axum::body::Body as HttpBody;
use axum::extract::rejection::QueryRejection;
use axum::extract::{DefaultBodyLimit, Json, Path, Query, Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Router, middleware};
use node_config::Config;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use vocab::{CallKey, SiteId};

use crate::event::Event;
use crate::offices::Keeper;
pub(crate) use conditions::settings::Readings;
pub(crate) use credential::Credential;
pub(crate) use overview::inside::Inside;
pub(crate) use strict::{Given, given};
pub(crate) use tell::{Posted, Tell};
pub(crate) use token_socket::TokenSocket;
pub(crate) use tokens::Tokens;
pub(crate) use voicemail::Boxes;

/// Bytes of a request body.
const BODY_BYTES_MAX: usize = 64 * 1024;
/// Bytes of a body with a file or a dial plan: the largest file, with each of its bytes escaped.
pub(crate) const FILE_BODY_BYTES_MAX: usize = 7 << 20;
/// Calls on a page, at most and unless asked.
const PAGE_MAX: usize = 1_000;
const PAGE: usize = 100;
/// The owner answers within this, or the client hears 503.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// What may be asked of the owner.
#[derive(Debug)]
pub(crate) enum Ask {
    Health,
    Fit,
    Bgp(admin_api::BgpOrder),
    Status,
    Metrics,
    Sites,
    Calls {
        cursor: Option<CallKey>,
        limit: usize,
        marked: bool,
        number: Option<String>,
    },
    Call(CallKey),
    History(history::Request),
    Registrations {
        cursor: Option<CallKey>,
        limit: usize,
    },
    Phones(Vec<String>),
    Resources(resources::Listing),
    Resource(Box<resources::Access>),
    Applications,
    Tell(Box<Tell>),
    End(Box<EndOrder>),
    Quarantine,
    Quarantined(CallKey),
    DropQuarantined(Option<CallKey>),
    Statistics,
    Backup,
    Activate(ActivateOrder),
    StopActivating(SiteId),
    Delete(BackupOrder),
    Replication(SiteId, bool),
    Retarget(RetargetOrder),
    Sweep(SweepOrder),
    Evacuate(EvacuateOrder),
    RoundTrip(CallKey),
    Return(ReturnOrder),
    Partitions,
    MoveSlots(MoveOrder),
    CancelMove(CancelOrder),
    Refound,
    Route,
    SetRoute(RouteOrder),
    #[cfg(feature = "faults")]
    Forget,
}

/// What the owner says.
pub(crate) type Answer = Result<Body, Refusal>;

/// A body and what it is.
#[derive(Debug)]
pub(crate) struct Body {
    content_type: &'static str,
    pub(crate) text: String,
}

impl Body {
    pub(crate) fn json(value: &impl Serialize) -> Answer {
        match serde_json::to_string(value) {
            Ok(text) => Ok(Self { content_type: "application/json", text }),
            Err(error) => Err(Refusal { status: 500, error: error.to_string() }),
        }
    }

    /// Anybody may ask whether the owner answers, so the answer says nothing else.
    pub(crate) fn healthy() -> Answer {
        Self::json(&json!({}))
    }

    /// Reads what [`Self::json`] has written.
    pub(crate) fn read<T: serde::de::DeserializeOwned>(&self) -> Result<T, Refusal> {
        let unreadable =
            |error: serde_json::Error| Refusal { status: 500, error: error.to_string() };
        // Other answers are read from bytes, and `from_str` would compile each reader once more.
        serde_json::from_slice(self.text.as_bytes()).map_err(unreadable)
    }

    pub(crate) fn metrics(
        status: &admin_api::StatusReply,
        crossing: Option<&admin_api::StatisticsReply>,
    ) -> Self {
        Self { content_type: metrics::CONTENT_TYPE, text: metrics::print(status, crossing) }
    }
}

/// Why something was not done.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) status: u16,
    pub(crate) error: String,
}

impl Refusal {
    pub(crate) fn wrong_role(why: &str) -> Self {
        Self { status: 404, error: why.into() }
    }

    pub(crate) fn bad(error: String) -> Self {
        Self { status: 400, error }
    }

    /// Well asked, and not possible as things stand.
    pub(crate) fn conflict(error: String) -> Self {
        Self { status: 409, error }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::BAD_REQUEST);
        (status, Json(ErrorReply { error: self.error })).into_response()
    }
}

type Owner = mpsc::Sender<Event>;

/// The routes that need more than one answer of the owner.
pub(crate) fn console(
    config: &Config,
    inside: &Inside,
    keeper: Option<Keeper>,
    owner: &Owner,
) -> Router<Owner> {
    let remotes = inside.remotes();
    let feed = inside.feed();
    inside
        .routes()
        .route("/metrics", get(metrics).with_state((owner.clone(), inside.clone())))
        .merge(feed.routes())
        .merge(cdrs::routes(config, remotes.clone()))
        .merge(gaps::routes(config))
        .merge(history::routes(owner.clone(), remotes.clone(), feed.clone()))
        .merge(queue_figures::routes(feed.clone()))
        .merge(trunk_figures::routes(feed.clone()))
        .merge(remote::routes(remotes))
        .merge(users::routes(users::Users::of(config, keeper, owner)))
}

/// Adds what the admin API has refused, when the certificate of the process ends, and when its
/// file was read.
pub(crate) fn report(status: &mut admin_api::StatusReply) {
    for (name, count) in [
        ("admin_refused_tls", &stream::REFUSED),
        ("admin_refused_token", &tokens::REFUSED_TOKEN),
        ("admin_refused_role", &tokens::REFUSED_ROLE),
        ("admin_refused_name", &scope::REFUSED_NAME),
        ("admin_refused_busy", &crate::offices::REFUSED_BUSY),
        ("admin_refused_upload", &uploads::REFUSED),
        ("feed_readers_refused", &feed::REFUSED_READERS),
        ("admin_evicted", &bounded::EVICTED),
        ("admin_too_large", &bounded::TOO_LARGE),
        ("web_evicted", &bounded::WEB_EVICTED),
        ("web_too_large", &bounded::WEB_TOO_LARGE),
    ] {
        status.counters.insert(name.into(), count.load(std::sync::atomic::Ordering::Relaxed));
    }
    let own = node_tls::own::get().and_then(node_tls::own::Own::ends_in_s);
    status.certificate_ends_in_s = status.certificate_ends_in_s.into_iter().chain(own).min();
    status.file_age_ms = crate::file_age::in_ms();
}

/// Serves the admin API on `listener` for ever.
pub(crate) fn start(
    listener: TcpListener,
    owner: Owner,
    more: Router<Owner>,
    boxes: Option<Boxes>,
    tokens: Tokens,
    config: &Config,
) {
    let tokens = Arc::new(tokens);
    let router = forward::around(router(owner, more, boxes, tokens.clone()), config, tokens);
    tokio::spawn(bounded::serve(listener, router, bounded::BOUNDS));
}

fn router(owner: Owner, more: Router<Owner>, boxes: Option<Boxes>, tokens: Arc<Tokens>) -> Router {
    let storage = boxes.as_ref().map(|boxes| boxes.storage.clone());
    #[cfg(feature = "faults")]
    let more = more.route("/v1/test/forget", post(forget));
    Router::new()
        .route("/v1/sites", get(sites))
        .route("/v1/calls", get(calls))
        .route("/v1/calls/{key}", get(call).delete(end::hang_up))
        .route("/v1/calls/{key}/round-trip", post(round_trip))
        .route("/v1/registrations", get(registrations))
        .route("/v1/end", post(end::end))
        .route("/v1/applications", get(applications))
        .route("/v1/quarantine", get(quarantine).delete(drop_all_quarantined))
        .route("/v1/quarantine/{key}", get(quarantined).delete(drop_quarantined))
        .merge(resources::routes())
        .merge(more)
        .merge(voicemail::routes(boxes, &owner))
        .route("/v1/statistics", get(statistics))
        .route("/v1/backup", get(backup))
        .route("/v1/backup/activate", post(activate))
        .route("/v1/backup/activate/stop", post(stop_activating))
        .route("/v1/backup/delete", post(delete))
        .route("/v1/replication", post(replication))
        .route("/v1/replication/retarget", post(retarget))
        .route("/v1/replication/sweep", post(sweep))
        .route("/v1/evacuate", post(evacuate))
        .route("/v1/return", post(steer_return))
        .route("/v1/partitions", get(partitions))
        .route("/v1/partitions/move", post(move_slots))
        .route("/v1/partitions/move/cancel", post(cancel_move))
        .route("/v1/partitions/refound", post(refound))
        .route("/v1/route", get(route).post(set_route))
        .route("/v1/bgp", axum::routing::put(bgp))
        .route("/v1/openapi.json", get(openapi::document))
        .route("/v1/kinds", get(openapi::kinds))
        .route("/v1/token", get(scope::holder))
        .fallback(unknown)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .layer(middleware::from_fn_with_state(tokens.clone(), tokens::want_operator))
        .merge(page::routes())
        .route("/v1/health", get(health))
        .route("/v1/ready", get(ready))
        // The layers above do not hold for these routes, which check tokens and sizes themselves.
        .merge(recordings::routes(storage, tokens.clone()))
        .route(
            "/v1/applications/{name}/{key}",
            post(tell::tell).get(tell::state).with_state((owner.clone(), tokens)),
        )
        .with_state(owner)
}

async fn answer_to(owner: &Owner, ask: Ask) -> Answer {
    let (answer, said) = oneshot::channel();
    let asked = async {
        owner.send(Event::Admin(ask, answer)).await.ok()?;
        said.await.ok()
    };
    let said = tokio::time::timeout(ANSWER_WITHIN, asked).await.ok().flatten();
    said.ok_or_else(|| Refusal { status: 503, error: "the node does not answer".into() })?
}

async fn ask(owner: &Owner, ask: Ask) -> Response {
    respond(answer_to(owner, ask).await)
}

/// Prints and frees a reply that may have megabytes, away from the thread that carries SIP.
async fn large_json(body: impl Serialize + Send + 'static) -> Result<Response, Refusal> {
    crate::offices::blocking(move || Json(body).into_response()).await
}

fn respond(answer: Answer) -> Response {
    match answer {
        Ok(body) => Response::builder()
            .header(header::CONTENT_TYPE, body.content_type)
            .body(HttpBody::from(body.text))
            .unwrap_or_else(|error| {
                Refusal { status: 500, error: error.to_string() }.into_response()
            }),
        Err(refusal) => refusal.into_response(),
    }
}

async fn health(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Health).await
}

/// Whether SIP that comes here is served, for whatever steers an address.
async fn ready(State(owner): State<Owner>) -> Result<Response, Refusal> {
    let status: admin_api::StatusReply = answer_to(&owner, Ask::Status).await?.read()?;
    let is_ready = match &status.balancer {
        Some(it) => it.engines.iter().any(|engine| engine.health == admin_api::Health::Up),
        None => status.site == 0 || status.state == "serving",
    };
    if is_ready && status.balancer.is_some() {
        return Ok(ask(&owner, Ask::Fit).await);
    }
    let refusal = || Refusal { status: 503, error: "no engine serves".into() };
    is_ready.then(|| respond(Body::healthy())).ok_or_else(refusal)
}

async fn bgp(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    let order: admin_api::BgpOrder = given(body)?;
    Ok(ask(&owner, Ask::Bgp(order)).await)
}

async fn metrics(
    State((owner, inside)): State<(Owner, Inside)>,
    headers: header::HeaderMap,
) -> Result<Response, Refusal> {
    let accept = headers.get(header::ACCEPT).and_then(|accept| accept.to_str().ok());
    let is_classic = accept.is_some_and(metrics::forms::wants_classic);
    let page = answer_to(&owner, Ask::Metrics).await?;
    let content_type = if is_classic { metrics::forms::CLASSIC_TYPE } else { page.content_type };
    let text = metrics::conditions::print(&inside.findings().await)
        + &metrics::trunk_figures::print(&inside.trunks())
        + &page.text;
    let text = metrics::forms::reform(&text, is_classic);
    Ok(respond(Ok(Body { content_type, text })))
}

async fn sites(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Sites).await
}

#[derive(Debug, Deserialize)]
struct Page {
    limit: Option<usize>,
    cursor: Option<String>,
    marked: Option<bool>,
    parties: Option<bool>,
    number: Option<String>,
}

async fn calls(
    State(owner): State<Owner>,
    page: Result<Query<Page>, QueryRejection>,
) -> Result<Response, Refusal> {
    let Query(page) = page.map_err(|error| Refusal::bad(error.body_text()))?;
    let cursor = page.cursor.as_deref().map(key).transpose()?;
    let limit = page.limit.unwrap_or(PAGE).clamp(1, PAGE_MAX);
    let marked = page.marked.unwrap_or_default();
    match page.number {
        Some(_) if marked => Err(Refusal::bad("give `number` or `marked`, not both".into())),
        Some(number) => {
            Ok(respond(search::search(&owner, cursor, limit, &search::as_dialled(&number)?).await))
        }
        None if page.parties == Some(true) && !marked => {
            Ok(respond(search::search(&owner, cursor, limit, "").await))
        }
        None => Ok(ask(&owner, Ask::Calls { cursor, limit, marked, number: None }).await),
    }
}

async fn registrations(
    State(owner): State<Owner>,
    page: Result<Query<Page>, QueryRejection>,
) -> Result<Response, Refusal> {
    let Query(page) = page.map_err(|error| Refusal::bad(error.body_text()))?;
    let cursor = page.cursor.as_deref().map(key).transpose()?;
    let limit = page.limit.unwrap_or(PAGE).clamp(1, PAGE_MAX);
    Ok(ask(&owner, Ask::Registrations { cursor, limit }).await)
}

async fn call(State(owner): State<Owner>, Path(text): Path<String>) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::Call(key(&text)?)).await)
}

async fn round_trip(
    State(owner): State<Owner>,
    Path(text): Path<String>,
    body: Given,
) -> Result<Response, Refusal> {
    strict::without_fields(body)?;
    Ok(ask(&owner, Ask::RoundTrip(key(&text)?)).await)
}

async fn applications(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Applications).await
}

async fn quarantine(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Quarantine).await
}

async fn quarantined(
    State(owner): State<Owner>,
    Path(text): Path<String>,
) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::Quarantined(key(&text)?)).await)
}

async fn drop_quarantined(
    State(owner): State<Owner>,
    Path(text): Path<String>,
) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::DropQuarantined(Some(key(&text)?))).await)
}

async fn drop_all_quarantined(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::DropQuarantined(None)).await
}

fn key(text: &str) -> Result<CallKey, Refusal> {
    // The id of a call, as logs and applications have it, names its record, too.
    CallKey::from_hex(text)
        .or_else(|| call::record_of_call(text))
        .ok_or_else(|| Refusal::bad(format!("`{text}` is not a key of 32 hexadecimal digits")))
}

async fn statistics(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Statistics).await
}

async fn backup(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Backup).await
}

async fn activate(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::Activate(given(body)?)).await)
}

async fn delete(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::Delete(given(body)?)).await)
}

async fn stop_activating(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::StopActivating(SiteId(given::<StopOrder>(body)?.site))).await)
}

async fn replication(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    let order: ReplicationOrder = given(body)?;
    Ok(ask(&owner, Ask::Replication(SiteId(order.site), order.on)).await)
}

async fn retarget(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::Retarget(given(body)?)).await)
}

async fn sweep(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::Sweep(given(body)?)).await)
}

async fn evacuate(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::Evacuate(given(body)?)).await)
}

async fn steer_return(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::Return(given(body)?)).await)
}

async fn partitions(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Partitions).await
}

async fn move_slots(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::MoveSlots(given(body)?)).await)
}

async fn cancel_move(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::CancelMove(given(body)?)).await)
}

async fn refound(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    // It needs no body. One that names a partition must not seem to choose it.
    strict::without_fields(body)?;
    Ok(ask(&owner, Ask::Refound).await)
}

async fn route(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Route).await
}

async fn set_route(State(owner): State<Owner>, mut body: Given) -> Result<Response, Refusal> {
    // A script may post what it has read and edited, with the fields that only report.
    if let Ok(Json(Value::Object(fields))) = &mut body {
        let (reply, order) = (json!(RouteReply::default()), json!(RouteOrder::default()));
        fields.retain(|name, _| reply.get(name).is_none() || order.get(name).is_some());
    }
    Ok(ask(&owner, Ask::SetRoute(given(body)?)).await)
}

/// Loses one dormant call, for the end-to-end tests.
#[cfg(feature = "faults")]
async fn forget(State(owner): State<Owner>) -> Response {
    ask(&owner, Ask::Forget).await
}

async fn unknown(request: Request) -> Refusal {
    let error = format!("no such route: {}; see /v1/openapi.json", request.uri().path());
    Refusal { status: 404, error }
}

#[cfg(test)]
mod tests;

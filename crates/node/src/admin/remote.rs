//! The admin APIs of a balancer's sites, as the console reaches them through the balancer.
//!
//! A request names a process by its place in the configuration and never by an address, so nothing
//! else can be reached. Only the routes that the console uses are passed on, and none of the
//! caller's headers but a named token.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use bytes::Bytes;
use connector::http;
use node_config::Config;
use tokio::time::timeout;

use super::scope::Scope;
use super::{ANSWER_WITHIN, BODY_BYTES_MAX, Credential, FILE_BODY_BYTES_MAX, Refusal, host_token};

/// Bytes of an answer of a site.
const ANSWER_BYTES_MAX: usize = 4 << 20;
/// Longer than a site waits for its owner, so that its own refusal arrives.
const PASSED_WITHIN: Duration = Duration::from_secs(8);

pub(super) const WANTS_TOKEN: &str =
    "it wants its token: in the edge's file, set `admin_token` of this site";

/// Routes that are passed on, without `/v1/`. A `*` stands for one segment.
const PASSED: &[(&str, &str)] = &[
    ("GET", "calls"),
    ("GET", "calls/*"),
    ("GET", "registrations"),
    ("GET", "users"),
    ("GET", "users/*"),
    ("PUT", "users/*"),
    ("DELETE", "users/*"),
    ("GET", "dial-plan"),
    ("PUT", "dial-plan"),
    ("GET", "trunks"),
    ("PUT", "trunks/*"),
    ("DELETE", "trunks/*"),
    ("GET", "tenants"),
    ("GET", "tenants/*"),
    ("GET", "tenants/*/*"),
    ("POST", "batch"),
    ("POST", "end"),
    ("POST", "backup/activate"),
    ("POST", "backup/activate/stop"),
    ("POST", "replication"),
    ("POST", "replication/sweep"),
    ("POST", "evacuate"),
    ("POST", "return"),
];

/// The processes of each site. A process that is no balancer knows none.
pub(super) type Remotes = BTreeMap<u16, Vec<Remote>>;

/// One process of a site.
pub(super) struct Remote {
    pub(super) address: SocketAddr,
    /// `None` where the token of the caller is passed on.
    pub(super) token: Option<Credential>,
}

/// The processes of a balancer's sites.
pub(super) fn of(config: &Config) -> Remotes {
    let sites = config.balancer.iter().flat_map(|balancer| &balancer.site).map(|site| {
        let token = Some(Credential::new(site.admin_token.as_ref(), config));
        let remote = |address: &SocketAddr| Remote { address: *address, token: token.clone() };
        (site.id, site.admin.0.iter().map(remote).collect())
    });
    sites.collect()
}

/// The other balancers.
pub(super) fn peers(config: &Config) -> Vec<Remote> {
    let Some(balancer) = &config.balancer else { return Vec::new() };
    let token = Some(Credential::new(balancer.peer_token.as_ref(), config));
    balancer.peers.0.iter().map(|&address| Remote { address, token: token.clone() }).collect()
}

/// The witnesses of a deployment and the taps of its further hosts, which take the edges' token.
pub(super) fn witnesses(config: &Config) -> Vec<Remote> {
    let Some(balancer) = &config.balancer else { return Vec::new() };
    let token = Some(Credential::new(balancer.peer_token.as_ref(), config));
    let all = config.member.iter().flat_map(|member| &member.processes);
    let witnesses = all.filter(|process| {
        [node_config::Role::Witness, node_config::Role::Tap].contains(&process.role)
    });
    witnesses.map(|process| Remote { address: process.admin, token: token.clone() }).collect()
}

/// What stands before a route to reach a process through the balancer.
pub(super) fn prefix(site: u16, process: usize) -> String {
    format!("/v1/sites/{site}/{process}")
}

impl Remote {
    /// Where the process is now.
    pub(super) fn at(&self) -> SocketAddr {
        node_base::moved::current(self.address)
    }

    /// One request on a connection of its own, which ends when the future is dropped.
    pub(super) async fn ask(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<(StatusCode, Bytes), String> {
        fn said(error: impl Display) -> String {
            error.to_string()
        }
        let head = host_token::request(self.at(), self.token.as_ref());
        let stream = node_tls::own::connect_admin(self.at()).await;
        let stream = stream.map_err(|it| it.get_ref().map_or_else(|| said(it.kind()), said))?;
        let answer =
            http::once(stream, head.method(method).uri(path), body, ANSWER_BYTES_MAX).await;
        match answer.map_err(said)? {
            (StatusCode::UNAUTHORIZED, _) => Err(WANTS_TOKEN.into()),
            answer => Ok(answer),
        }
    }
}

pub(super) fn routes<S>(remotes: Arc<Remotes>) -> Router<S> {
    Router::new().route("/v1/sites/{site}/{process}/v1/{*route}", any(pass)).with_state(remotes)
}

pub(super) fn is_passed(method: &Method, route: &str) -> bool {
    let route = match route.split_once('/') {
        Some((first @ ("calls" | "trunks" | "users" | "tenants"), one)) if !one.contains('/') => {
            format!("{first}/*")
        }
        Some(("tenants", list)) if list.split('/').count() == 2 => "tenants/*/*".to_owned(),
        _ => route.to_owned(),
    };
    PASSED.contains(&(method.as_str(), route.as_str()))
}

/// All processes of a deployment know a named token, and the history is to show its name.
fn named_token(request: &Request) -> Option<String> {
    if !host_token::exists() || !matches!(request.extensions().get(), Some(Scope::Named(_))) {
        return None;
    }
    let given = request.headers().get(header::AUTHORIZATION)?.to_str().ok()?;
    given.strip_prefix("Bearer ").map(Into::into)
}

async fn pass(
    State(remotes): State<Arc<Remotes>>,
    path: Result<Path<(u16, usize, String)>, PathRejection>,
    request: Request,
) -> Result<Response, Refusal> {
    let Path((site, process, _)) = path.map_err(|error| Refusal::bad(error.body_text()))?;
    let remote = remotes.get(&site).and_then(|all| all.get(process)).ok_or_else(|| Refusal {
        status: 404,
        error: format!("`admin` in [[balancer.site]] names no process {process} of site {site}"),
    })?;
    let token = named_token(&request).map(Credential::Written).or_else(|| remote.token.clone());
    let remote = Remote { address: remote.address, token };
    let (head, body) = request.into_parts();
    // The route is judged and sent as it was written, so both ends read the same.
    let written = head.uri.path().splitn(7, '/').nth(6).unwrap_or_default();
    if !is_passed(&head.method, written) {
        let error = format!("an edge does not pass this request on: ask {}", remote.at());
        return Err(Refusal { status: 403, error });
    }
    let is_large = matches!(written, "dial-plan" | "batch");
    let bytes_max = if is_large { FILE_BODY_BYTES_MAX } else { BODY_BYTES_MAX };
    let body = timeout(ANSWER_WITHIN, axum::body::to_bytes(body, bytes_max)).await;
    let body = body.ok().and_then(Result::ok).ok_or_else(|| {
        Refusal::bad(format!("the body is late, or has more than {bytes_max} bytes"))
    })?;
    let query = head.uri.query().map_or_else(String::new, |query| format!("?{query}"));
    let path = format!("/v1/{written}{query}");
    let answer = timeout(PASSED_WITHIN, remote.ask(head.method.clone(), &path, body)).await;
    let answer = answer.unwrap_or_else(|_| Err("no answer in time".into()));
    let (status, body) = answer.map_err(|why| Refusal {
        status: 502,
        error: format!("site {site} at {}: {why}", remote.at()),
    })?;
    let headers =
        [(header::CONTENT_TYPE, "application/json"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    Ok((status, headers, body).into_response())
}

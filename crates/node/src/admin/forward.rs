//! Passes a request that this role cannot answer to the nearest process that can, so that every
//! command works at every admin address of a deployment.
//!
//! The caller's own token goes along. A balancer outside a deployment uses those of its sites, and
//! so passes on only what its console may read there.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, Uri, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use connector::http::Connection;
use node_config::{Config, Role};
use node_tls::own::{Io, connect_admin};
use tokio::time::timeout;

use super::remote::{self, Remote};
use super::{Refusal, Tokens, tokens, uploads};

const CONNECT_WITHIN: Duration = Duration::from_millis(1_500);
const ANSWER_WITHIN: Duration = Duration::from_secs(7);
/// Enough for the state of a resource one way, and for a voicemail the other way.
const BODY_BYTES_MAX: usize = 16 << 20;

struct Forwarder {
    role: Role,
    /// The site of this host; `None` outside a deployment.
    site: Option<u16>,
    /// The nearest first, each with its role and its site.
    others: Vec<(Remote, Role, u16)>,
    tokens: Arc<Tokens>,
}

pub(super) fn around(router: Router, config: &Config, tokens: Arc<Tokens>) -> Router {
    let mut others = Vec::new();
    if let Some(member) = &config.member {
        let all = member.processes.iter();
        others.extend(all.map(|it| (Remote { address: it.admin, token: None }, it.role, it.site)));
    } else if config.role == Role::Balancer {
        for (site, all) in remote::of(config) {
            others.extend(all.into_iter().map(|remote| (remote, Role::All, site)));
        }
    }
    let site = config.member.as_ref().map(|member| member.site);
    let forwarder = Arc::new(Forwarder { role: config.role, site, others, tokens });
    router.layer(middleware::from_fn_with_state(forwarder, pass))
}

impl Forwarder {
    /// Who is asked in turn; nobody if this process answers itself.
    fn candidates(&self, method: &Method, uri: &Uri) -> Vec<&Remote> {
        let route = uri.path().strip_prefix("/v1/").unwrap_or_default();
        let knows_no_site = matches!(self.role, Role::Witness | Role::Tap);
        let is_balancer = |role| role == Role::Balancer;
        let (answers, is_of_site): (fn(Role) -> bool, bool) = match route.split('/').next() {
            Some("route" | "overview" | "cdrs") if knows_no_site => (is_balancer, false),
            Some("sites") if uri.query() == Some("of=site") => (Role::has_tier, true),
            Some("sites") if knows_no_site => (is_balancer, false),
            Some("history" | "trace")
                if !uri.query().is_some_and(|it| it.contains(super::history::LOCAL)) =>
            {
                (is_balancer, false)
            }
            Some("route") => (is_balancer, false),
            Some("trunk-figures" | "queue-figures") if !self.role.has_engine() => {
                (is_balancer, false)
            }
            Some("resources") if route == "resources" => (Role::has_tier, false),
            Some("calls") if method == Method::DELETE => (Role::has_engine, false),
            Some("recordings" | "mail") => (Role::has_engine, false),
            Some("calls" | "registrations") => (Role::has_tier, false),
            Some("tenants") if route.split('/').nth(2) == Some("phones") => (Role::has_tier, false),
            Some("dial-plan" | "tenants" | "batch" | "adopt" | "undo" | "restore") => {
                (Role::has_engine, false)
            }
            Some("users" | "trunks" | "end" | "applications" | "resources" | "voicemail") => {
                (Role::has_engine, false)
            }
            Some("backup" | "replication" | "evacuate" | "return") => (Role::has_tier, true),
            Some("partitions" | "quarantine" | "statistics") => (Role::has_tier, true),
            Some(_) | None => return Vec::new(),
        };
        let is_read = method == Method::GET;
        // An order that means "this site" must never reach the other one.
        let may_go_to = |site| match self.site {
            None => is_read && remote::is_passed(method, route),
            Some(own) => !is_of_site || own == site || own == 0 && is_read,
        };
        let all = self.others.iter().filter(|_| !answers(self.role));
        all.filter(|(_, role, site)| answers(*role) && may_go_to(*site)).map(|it| &it.0).collect()
    }
}

async fn pass(
    State(forwarder): State<Arc<Forwarder>>,
    request: Request,
    next: Next,
) -> Result<Response, Refusal> {
    let _place = uploads::admit(&forwarder.tokens, &request)?;
    let candidates = forwarder.candidates(request.method(), request.uri());
    if candidates.is_empty() {
        return Ok(next.run(request).await);
    }
    // Only engines know the tokens of applications, so they alone judge such a request.
    let is_unchecked = forwarder.site.is_some() && is_for_application(&request);
    if !is_unchecked {
        let (_, scope) = tokens::check(&forwarder.tokens, &request)?;
        if scope.tenant().is_some() && forwarder.site.is_none() {
            return Err(super::scope::refusal("is not passed on by this edge: ask an engine"));
        }
    }
    let is_upload = uploads::is_upload(&request);
    let answer_within = if is_upload { uploads::ANSWER_WITHIN } else { ANSWER_WITHIN };
    let (head, body) = request.into_parts();
    let body = if is_upload {
        uploads::receive(body).await?
    } else {
        let bytes_max = if is_unchecked { call::REPLY_BYTES_MAX } else { BODY_BYTES_MAX };
        axum::body::to_bytes(body, bytes_max).await.map_err(|error| Refusal {
            status: if is_unchecked { 413 } else { 400 },
            error: format!("the body cannot be read: {error}"),
        })?
    };
    let (mut refused, mut silent) = (None, Vec::new());
    // Another host may not know yet why this one refuses a change of objects.
    let of_objects = ["/v1/tenants", "/v1/batch", "/v1/adopt", "/v1/undo", "/v1/restore"];
    let is_final = of_objects.iter().any(|it| head.uri.path().starts_with(it));
    for remote in candidates {
        let Ok(Ok(stream)) = timeout(CONNECT_WITHIN, connect_admin(remote.at())).await else {
            silent.push(remote.at());
            continue;
        };
        let waits = head.uri.query().is_some_and(|it| it.starts_with("wait"));
        let within = answer_within + if waits { super::tell::WAIT_MAX } else { Duration::ZERO };
        match timeout(within, ask(stream, remote, &head, body.clone())).await {
            // In a site of several processes, another one may hold the call or keep the gate.
            Ok(Some(it))
                if !is_final
                    && [StatusCode::NOT_FOUND, StatusCode::CONFLICT].contains(&it.status()) =>
            {
                refused.get_or_insert(it);
            }
            Ok(Some(answer)) => return Ok(answer),
            // An order may have been carried out, so it goes nowhere else.
            Ok(None) | Err(_) => return Err(unanswered(&[remote.at()])),
        }
    }
    refused.ok_or_else(|| unanswered(&silent))
}

/// Whether a request has a token, and is for a route that the token of an application opens.
fn is_for_application(request: &Request) -> bool {
    let segments: Vec<&str> = request.uri().path().split('/').collect();
    request.headers().contains_key(header::AUTHORIZATION)
        && matches!(
            segments[..],
            ["", "v1", "applications", _, _] | ["", "v1", "recordings", _, ..]
        )
}

fn unanswered(by: &[SocketAddr]) -> Refusal {
    Refusal { status: 502, error: format!("this is passed on, and no answer comes from {by:?}") }
}

async fn ask(stream: Box<dyn Io>, to: &Remote, head: &Parts, body: Bytes) -> Option<Response> {
    let mut request = Request::builder().method(&head.method).uri(&head.uri);
    let headers = request.headers_mut()?;
    headers.clone_from(&head.headers);
    headers.remove(header::TRANSFER_ENCODING);
    if let Some(token) = &to.token {
        let bearer = format!("Bearer {}", token.current());
        headers.insert(header::AUTHORIZATION, bearer.parse().ok()?);
    }
    let mut connection = Connection::over(stream).await.ok()?;
    let answer = connection.exchange(request.body(body.into()).ok()?, BODY_BYTES_MAX).await;
    let (head, body) = answer.ok()?.into_parts();
    Some((head, body?).into_response())
}

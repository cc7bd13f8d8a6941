//! Checks the bearer tokens of requests to the admin API.
//!
//! `admin.token`, or the default token in its place, opens every route. A token with a role opens
//! the routes of that role (see `roles`). An application's token opens only its events and its
//! recordings.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::extract::{Request, State};
use axum::http::{HeaderMap, header};
use axum::middleware::Next;
use axum::response::Response;
use node_config::Config;
use node_config::sections::member::{LOOK_DIGESTS, TOKEN_DIGESTS};
use node_config::source::applied::digest;
use tokio::sync::watch;

use super::roles::{self, Access};
use super::scope::Scope;
use super::{Credential, Refusal, bounded, followed, host_token, origin, shares, strict};

/// Requests without a valid token.
pub(super) static REFUSED_TOKEN: AtomicU64 = AtomicU64::new(0);
/// Requests whose token has too low a role.
pub(super) static REFUSED_ROLE: AtomicU64 = AtomicU64::new(0);

/// The bearer tokens of a process.
pub(crate) struct Tokens {
    /// The token that administers.
    pub(super) operator: Credential,
    pub(super) by_role: Vec<(Access, String)>,
    /// The digests that admit the hosts of a deployment. They change when one is replaced.
    pub(super) of_hosts: Vec<(Access, watch::Receiver<String>)>,
    /// It has the tokens of tenants and applications, which come and go.
    pub(super) config: Config,
}

impl Tokens {
    pub(crate) fn of(config: &Config) -> Self {
        let lesser = config.admin.iter().flat_map(|admin| {
            [(Access::Operate, &admin.operate_token), (Access::Look, &admin.look_token)]
        });
        Self {
            operator: Credential::own(config),
            by_role: lesser.filter_map(|(role, token)| Some((role, token.clone()?.0))).collect(),
            config: config.clone(),
            of_hosts: follow_digests(config),
        }
    }

    pub(super) fn of_application(&self, name: &str) -> Option<String> {
        self.config.with_current(|config| {
            let entry = config.installed.0.iter().find(|entry| entry.name == name)?;
            Some(entry.common.token.clone()?.0)
        })
    }

    fn role_by_a_host(&self, given: &str) -> Option<Access> {
        let digest = digest(given);
        self.of_hosts.iter().find(|(_, all)| all.borrow().contains(&digest)).map(|(role, _)| *role)
    }

    /// The role of a named token of the operator.
    fn role_by_name(&self, headers: &HeaderMap) -> Option<Access> {
        match Scope::of_token(&self.config, headers)? {
            (role, Scope::Named(_)) => Some(role),
            (_, Scope::All | Scope::Tenant { .. }) => None,
        }
    }

    /// Admits a request whose token has the role `needed` or a higher one, or is that of
    /// `application`, and says its role.
    pub(super) fn admit(
        &self,
        headers: &HeaderMap,
        needed: Access,
        application: Option<&str>,
    ) -> Result<Access, Refusal> {
        let given = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        let given = given.and_then(|value| value.strip_prefix("Bearer ")).unwrap_or_default();
        let own = application.and_then(|name| self.of_application(name));
        let operator = self.operator.accepted();
        let valid = (operator.iter().map(|token| (Access::Administer, token)))
            .chain(self.by_role.iter().map(|(role, token)| (*role, token)))
            .chain(own.iter().map(|token| (needed, token)));
        let role = valid.filter(|(_, token)| is_same(token, given)).map(|(role, _)| role).max();
        match role.or_else(|| self.role_by_a_host(given)).or_else(|| self.role_by_name(headers)) {
            Some(role) => suffices(role, needed),
            None => {
                REFUSED_TOKEN.fetch_add(1, Ordering::Relaxed);
                let error = if given.is_empty() {
                    "give the token as `Authorization: Bearer`"
                } else {
                    "this token is not valid here: it may have been revoked, or its tenant erased"
                };
                Err(Refusal { status: 401, error: error.into() })
            }
        }
    }
}

fn suffices(role: Access, needed: Access) -> Result<Access, Refusal> {
    if role >= needed {
        return Ok(role);
    }
    REFUSED_ROLE.fetch_add(1, Ordering::Relaxed);
    let error =
        format!("this needs the role `{}`, and the token has `{}`", needed.as_str(), role.as_str());
    Err(Refusal { status: 403, error })
}

/// Keeps reading the files on a thread, because tokens are checked in the loop that carries SIP.
fn follow_digests(config: &Config) -> Vec<(Access, watch::Receiver<String>)> {
    let Some(member) = &config.member else { return Vec::new() };
    let mut texts = Vec::new();
    for (role, name) in [(Access::Administer, TOKEN_DIGESTS), (Access::Look, LOOK_DIGESTS)] {
        let (sender, text) = watch::channel(String::new());
        followed::follow(member.home.join(name), move |digests| drop(sender.send(digests)));
        if role == Access::Administer {
            host_token::follow(config, text.clone());
        }
        texts.push((role, text));
    }
    texts
}

/// Handlers find the role and the scope of the token among the extensions of the request.
pub(super) async fn want_operator(
    State(tokens): State<Arc<Tokens>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Refusal> {
    let (role, scope) = check(&tokens, &request)?;
    request.extensions_mut().insert(scope.clone());
    request.extensions_mut().insert(role);
    match shares::Queue::of(&request) {
        Some(queue) => queue.in_turn(&scope, next.run(request)).await,
        None => Ok(next.run(request).await),
    }
}

/// Admits the request of an operator or a tenant, and says what its token is good for.
pub(super) fn check(tokens: &Tokens, request: &Request) -> Result<(Access, Scope), Refusal> {
    let needed = roles::needed(request.method(), request.uri().path());
    let (role, scope) = match Scope::of_token(&tokens.config, request.headers()) {
        Some((role, named @ Scope::Named(_))) => (suffices(role, needed)?, named),
        Some((role, tenant)) => {
            tenant.admit_tenant(request.uri().path()).inspect_err(|_| {
                REFUSED_ROLE.fetch_add(1, Ordering::Relaxed);
            })?;
            suffices(role, needed)?;
            (needed, tenant)
        }
        None => (tokens.admit(request.headers(), needed, None)?, Scope::All),
    };
    if !request.method().is_safe() {
        origin::admit(request.headers())?;
    }
    match scope.tenant() {
        Some(domain) => bounded::count_for_tenant(request, domain),
        None => bounded::vouch_for(request),
    }
    strict::check_query(request)?;
    Ok((role, scope))
}

/// Compares without saying by its time how much of a guess was right. No token is empty.
fn is_same(one: &str, other: &str) -> bool {
    let differences = one.bytes().zip(other.bytes()).fold(0, |sum, (a, b)| sum | (a ^ b));
    !one.is_empty() && one.len() == other.len() && differences == 0
}

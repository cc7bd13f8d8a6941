//! What the token of a tenant opens: its objects, its users, their voicemail and its CDRs.
//!
//! A route that is not listed here is closed to tenants. Each listed one reads the [`Scope`].

use std::sync::atomic::{AtomicU64, Ordering};

use axum::extract::{Extension, Json};
use axum::http::{HeaderMap, header};
use node_config::Config;
use node_config::source::applied::digest;

use super::Refusal;
use super::roles::Access;

/// The changes that were refused by the bound of [`office::tombstones`].
pub(super) static REFUSED_NAME: AtomicU64 = AtomicU64::new(0);

pub(super) fn count_refused_name() {
    REFUSED_NAME.fetch_add(1, Ordering::Relaxed);
}

/// `/v1/token`, by which the console learns whose office it is to show.
pub(super) async fn holder(Extension(scope): Extension<Scope>) -> Json<admin_api::TokenHolder> {
    Json(admin_api::TokenHolder {
        tenant: scope.tenant().map(Into::into),
        name: scope.token_name().map(Into::into),
    })
}

/// Whose things a request may see and change.
#[derive(Clone, Debug)]
pub(crate) enum Scope {
    /// The operator, with a token of the configuration or of a host.
    All,
    /// The operator, with a named token.
    Named(Token),
    Tenant {
        domain: String,
        users_max: usize,
        token: Token,
    },
}

/// A token that can be revoked.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    name: Option<String>,
    sha256: String,
}

pub(super) fn refusal(what: &str) -> Refusal {
    Refusal { status: 403, error: format!("the token of a tenant {what}") }
}

impl Scope {
    /// The role and the scope of a request that has a named token, or that of a tenant.
    pub(super) fn of_token(config: &Config, headers: &HeaderMap) -> Option<(Access, Self)> {
        let given = headers.get(header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Bearer ");
        let sha256 = digest(given.filter(|it| !it.is_empty())?);
        let holder = config.with_current(|config| config.holder_of_token(&sha256))?;
        let token = Token { name: holder.name, sha256 };
        let scope = match holder.tenant {
            Some(tenant) => {
                Self::Tenant { domain: tenant.domain.clone(), users_max: tenant.users_max, token }
            }
            None => Self::Named(token),
        };
        Some((holder.role, scope))
    }

    fn token(&self) -> Option<&Token> {
        match self {
            Self::All => None,
            Self::Named(token) | Self::Tenant { token, .. } => Some(token),
        }
    }

    fn token_name(&self) -> Option<&str> {
        self.token()?.name.as_deref()
    }

    /// A request waits for its body and its turn. Meanwhile its tenant may have been erased, and
    /// the domain given to the next customer.
    pub(super) fn confirm(&self, config: &Config) -> Result<(), Refusal> {
        let Some(token) = self.token() else { return Ok(()) };
        if let Some(holder) = config.with_current(|config| config.holder_of_token(&token.sha256))
            && holder.tenant.as_ref().map(|tenant| tenant.domain.as_str()) == self.tenant()
        {
            return Ok(());
        }
        Err(Refusal { status: 401, error: "the token has ceased to count".into() })
    }

    pub(super) fn admit_tenant(&self, path: &str) -> Result<(), Refusal> {
        match path.split('/').collect::<Vec<_>>()[..] {
            ["", "v1", "users" | "voicemail", ..] | ["", "v1", "cdrs" | "openapi.json"] => Ok(()),
            ["", "v1", "events", ..] | ["", "v1", "gaps" | "history"] => Ok(()),
            ["", "v1", "tenants", named, ..]
                if self.tenant() == Some(&*named.to_ascii_lowercase()) =>
            {
                Ok(())
            }
            ["", "v1", "batch" | "kinds" | "queue-figures" | "token"] => Ok(()),
            _ => Err(refusal("opens only its own objects, users, voicemail, CDRs and calls")),
        }
    }

    pub(super) fn tenant(&self) -> Option<&str> {
        match self {
            Self::All | Self::Named(_) => None,
            Self::Tenant { domain, .. } => Some(domain),
        }
    }

    /// What the history says of whoever makes a request. A portal adds the person in `From`
    /// (RFC 9110 §10.1.2), which only the holder of the token vouches for.
    pub(crate) fn author(&self, headers: &HeaderMap) -> String {
        let mut author = match (self.token_name(), self.tenant()) {
            (None, None) => "the operator".to_owned(),
            (None, Some(domain)) => format!("the token of {domain}"),
            (Some(name), None) => format!("the operator's token {name}"),
            (Some(name), Some(domain)) => format!("the token {name} of {domain}"),
        };
        if let Some(from) = headers.get(header::FROM) {
            let person = String::from_utf8_lossy(from.as_bytes()).replace(char::is_control, " ");
            author += &format!(", for {person:.100}");
        }
        author
    }

    /// The user that a path names. A tenant may leave out its domain.
    pub(super) fn user(&self, named: &str) -> Result<String, Refusal> {
        let Some(own) = self.tenant() else { return Ok(named.into()) };
        let (name, domain) = named.split_once('@').unwrap_or((named, own));
        match domain.eq_ignore_ascii_case(own) {
            true => Ok(format!("{name}@{own}")),
            false => Err(refusal(&format!("is good for {own} alone"))),
        }
    }

    /// The reason why the users cannot be read may quote those of others.
    pub(super) fn unreadable(&self, why: String) -> Refusal {
        let plain = "the users cannot be read or written now: tell the operator";
        Refusal::conflict(self.tenant().map_or(why, |_| plain.into()))
    }
}

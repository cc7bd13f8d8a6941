//! Who may ask what: the operator's token opens every route, and an application's token only the
//! one by which that application is told events.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, header};
use axum::middleware::Next;
use axum::response::Response;

use super::{Refusal, origin};
use crate::config::Config;

/// The bearer tokens of a process.
#[derive(Default)]
pub(crate) struct Tokens {
    pub(super) operator: Option<String>,
    pub(super) by_application: BTreeMap<String, String>,
}

impl Tokens {
    pub(crate) fn of(config: &Config) -> Self {
        let entries = config.installed.0.iter();
        Self {
            operator: config.admin.as_ref().and_then(|admin| Some(admin.token.clone()?.0)),
            by_application: entries
                .filter_map(|entry| Some((entry.name.clone(), entry.common.token.clone()?.0)))
                .collect(),
        }
    }

    /// Admits a request that has the operator's token or that of `application`. Where neither
    /// exists, it admits all.
    pub(super) fn admit(
        &self,
        headers: &HeaderMap,
        application: Option<&str>,
    ) -> Result<(), Refusal> {
        let given = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        let given = given.and_then(|value| value.strip_prefix("Bearer ")).unwrap_or_default();
        let own = application.and_then(|name| self.by_application.get(name));
        let mut valid = self.operator.iter().chain(own).peekable();
        if valid.peek().is_none() || valid.any(|token| is_same(token, given)) {
            return Ok(());
        }
        Err(Refusal { status: 401, error: "give the token as `Authorization: Bearer`".into() })
    }
}

pub(super) async fn want_operator(
    State(tokens): State<Arc<Tokens>>,
    request: Request,
    next: Next,
) -> Result<Response, Refusal> {
    tokens.admit(request.headers(), None)?;
    if !request.method().is_safe() {
        origin::admit(request.headers(), tokens.operator.is_some())?;
    }
    Ok(next.run(request).await)
}

/// Compares without saying by its time how much of a guess was right.
fn is_same(one: &str, other: &str) -> bool {
    let differences = one.bytes().zip(other.bytes()).fold(0, |sum, (a, b)| sum | (a ^ b));
    one.len() == other.len() && differences == 0
}

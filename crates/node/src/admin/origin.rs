//! Refuses the requests that a page of another web site makes an operator's browser send.
//!
//! A browser says where a request comes from in `Sec-Fetch-Site` or `Origin`, which no page can
//! set. Other programs send neither.

use axum::http::{HeaderMap, header};

use super::Refusal;

/// Admits a request that changes something.
pub(super) fn admit(headers: &HeaderMap) -> Result<(), Refusal> {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let host = text(header::HOST.as_str()).unwrap_or_default();
    let is_own = match (text("sec-fetch-site"), text(header::ORIGIN.as_str())) {
        (None, None) => return Ok(()),
        (Some(site), _) => site == "same-origin",
        (None, Some(origin)) => origin.split_once("://").is_some_and(|(_, from)| from == host),
    };
    let error = "a page of another origin may give no orders: use the console at this address";
    is_own.then_some(()).ok_or_else(|| Refusal { status: 403, error: error.into() })
}

//! Refuses the requests that a page of another web site makes an operator's browser send.
//!
//! A browser says where a request comes from in `Sec-Fetch-Site` or `Origin`, which no page can
//! set. Other programs send neither.

use std::net::IpAddr;

use axum::http::uri::Authority;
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

/// Admits a request to a process without a token. The owner of a name can point it at this machine
/// after a page has loaded, and what that page then reads looks like the request of any program.
pub(super) fn admit_host(headers: &HeaderMap) -> Result<(), Refusal> {
    let is_own = headers.get(header::HOST).is_none_or(|host| host.to_str().is_ok_and(is_literal));
    let error = "without `admin.token`, name this process by its IP address or `localhost`";
    is_own.then_some(()).ok_or_else(|| Refusal { status: 403, error: error.into() })
}

fn is_literal(host: &str) -> bool {
    host.parse::<Authority>().is_ok_and(|authority| {
        let name = authority.host();
        name == "localhost" || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
    })
}

//! Refuses the orders that a page of another web site makes an operator's browser send.
//!
//! A browser says where a request comes from in `Sec-Fetch-Site` or `Origin`, which no page can
//! set. Other programs send neither, and are not affected.

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};

use super::Refusal;

/// Admits a request that changes something. `has_token`: it has shown a token that was wanted.
pub(super) fn admit(headers: &HeaderMap, has_token: bool) -> Result<(), Refusal> {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let host = text(header::HOST.as_str()).unwrap_or_default();
    let is_own = match (text("sec-fetch-site"), text(header::ORIGIN.as_str())) {
        (None, None) => return Ok(()),
        (Some(site), _) => site == "same-origin",
        (None, Some(origin)) => origin.split_once("://").is_some_and(|(_, from)| from == host),
    };
    let error = if !is_own {
        "a page of another origin may give no orders: use the console at this address"
    } else if !has_token && !is_literal(host) {
        // The owner of a name can point it at this machine after the page has loaded.
        "without `admin.token`, a browser must name this process by its IP address or `localhost`"
    } else {
        return Ok(());
    };
    Err(Refusal { status: 403, error: error.into() })
}

fn is_literal(host: &str) -> bool {
    host.parse::<Authority>().is_ok_and(|authority| {
        let name = authority.host();
        name == "localhost" || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
    })
}

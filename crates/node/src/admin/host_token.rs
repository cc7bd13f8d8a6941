//! The token of a deployment's host, which `rehome rotate-token` changes while its processes run.

use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::OnceLock;

use axum::http::request::Builder;
use node_config::Config;
use node_config::source::applied::digest;
use tokio::sync::watch;

use super::{Credential, followed};

static TOKEN: OnceLock<HostToken> = OnceLock::new();

struct HostToken {
    at_start: String,
    current: watch::Receiver<String>,
}

/// Follows the token's file. Only a token among the `digests` of the hosts is taken, so neither an
/// edit by hand nor a failing disk shuts this process out.
pub(super) fn follow(config: &Config, digests: watch::Receiver<String>) {
    let Some(admin) = &config.admin else { return };
    let Some(file) = &admin.token_file else { return };
    let Some(token) = &admin.token else { return };
    TOKEN.get_or_init(|| {
        let (sender, current) = watch::channel(token.0.clone());
        followed::follow(file.clone(), move |text| {
            if digests.borrow().contains(&digest(&text)) {
                sender.send_replace(text);
            }
        });
        HostToken { at_start: token.0.clone(), current }
    });
}

pub(super) fn exists() -> bool {
    TOKEN.get().is_some()
}

/// What has become of a token that was read at the start. Only that of the host ever changes.
pub(super) fn current(token: &str) -> Cow<'_, str> {
    match TOKEN.get() {
        Some(host) if host.at_start == token => host.current.borrow().clone().into(),
        Some(_) | None => token.into(),
    }
}

/// Begins a request to the admin API of another process.
pub(crate) fn request(to: SocketAddr, token: Option<&Credential>) -> Builder {
    connector::http::admin_request(&to.to_string(), token.map(Credential::current).as_deref())
}

//! `[admin]`: the address and the tokens of the admin API.

use std::net::SocketAddr;
use std::path::PathBuf;

use node_tls::sip::Identity;
use serde::Deserialize;
use vocab::SigningKey;

use crate::secrets::Secret;

/// `[admin]`.
///
/// It is HTTPS with `[tls]`, and else plain HTTP. `GET /v1/openapi.json` describes the answers.
/// Only `GET /v1/health` and `GET /v1/ready` need no token. The latter gives 200 while SIP that
/// comes to this process is served.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Admin {
    /// The HTTP address of the admin API, the metrics and the console.
    pub listen: SocketAddr,
    /// Must be sent as `Authorization: Bearer TOKEN`, and may do everything. Commands on this
    /// machine find it by themselves if they run as the account of the process or as root, and
    /// `rehome admin-token` prints it. Default: a token that is derived from the site's secret.
    pub token: Option<Secret>,
    /// A file that holds `token`, in its place.
    pub token_file: Option<PathBuf>,
    /// A file that holds a token which may read and give orders.
    pub operate_token_file: Option<PathBuf>,
    /// What is in it.
    #[serde(skip)]
    pub operate_token: Option<Secret>,
    /// A file that holds a token which may only read.
    pub look_token_file: Option<PathBuf>,
    /// What is in it.
    #[serde(skip)]
    pub look_token: Option<Secret>,
    /// A certificate that browsers trust, with those up to its CA. A client gets it by asking for
    /// one of its names. Default: all get that of `[tls]`.
    pub certificate: Option<PathBuf>,
    /// The key of `certificate`.
    pub key: Option<PathBuf>,
}

/// The token of all processes that sign with `key` and have no `admin.token`.
pub fn default_token(key: &SigningKey) -> String {
    node_base::keyring::derive(key, b"admin token").map(|byte| format!("{byte:02x}")).concat()
}

impl Admin {
    /// The certificate for browsers, and its key.
    pub fn identity(&self) -> Option<Identity> {
        Some(Identity { certificate: self.certificate.clone()?, key: self.key.clone()? })
    }
}

//! `[admin]`: the address and the tokens of the admin API.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;

use crate::secrets::Secret;

/// `[admin]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Admin {
    /// Where the admin API is served.
    pub listen: SocketAddr,
    /// Wanted as `Authorization: Bearer`; without it only loopback may be bound.
    pub token: Option<Secret>,
    /// A file that holds it.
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
}

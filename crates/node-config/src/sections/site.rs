//! `[site]`: which site a process belongs to, its folder and its secret.

pub(crate) mod failover;
pub(crate) mod secret;

use std::path::PathBuf;

use serde::Deserialize;

use crate::secrets::Secret;

/// `[site]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Site {
    /// From 1 up, the same everywhere. A balancer and a witness have none.
    #[serde(default)]
    pub id: u16,
    /// Start count and inbound queue. Roles `all` and `state`.
    pub data_dir: Option<PathBuf>,
    /// 64 hexadecimal digits, the same at every site; 96 after a rotation.
    pub secret: Option<Secret>,
    /// A file that holds them.
    pub secret_file: Option<PathBuf>,
    /// A dead site is given up within this time: it derives the timers that the file does not set.
    pub failover_after_ms: Option<u64>,
    /// Refuses plain frames between balancers and engines, and storage connections without TLS.
    #[serde(default)]
    pub require_encryption: bool,
}

/// What the status of a process says of a secret with this text.
#[must_use]
pub fn fingerprints(text: &str) -> Option<admin_api::SecretStatus> {
    secret::parse(text).ok().map(|secret| node_base::keyring::status(&secret))
}

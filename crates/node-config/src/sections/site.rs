//! `[site]`: which site a process belongs to, its folder and its secret.

pub(crate) mod failover;
pub(crate) mod secret;

use std::path::PathBuf;

use serde::Deserialize;

use crate::secrets::Secret;

/// `[site]`.
///
/// The secret authenticates links, edge frames, and the tokens in tags and branches. It can be
/// rotated while calls go on, and has 96 digits afterwards.
///
/// One process at a time uses a `data_dir`; a second one does not start. Do not copy or restore it:
/// the start count must never go back.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Site {
    /// The number of the site, the same everywhere: 1 to 65535. Default: required, but not in a
    /// balancer, witness or tap.
    #[serde(default)]
    pub id: u16,
    /// Directory for the start count, the lock file, the queue of other sites' batches, the lasting
    /// records and the SQLite database, or for a balancer's policy; created if it does not exist.
    /// Default: none; needed by `all` and `state`.
    pub data_dir: Option<PathBuf>,
    /// 64 hexadecimal digits, the same at every site, engine and balancer. It or `secret_file` is
    /// needed, except in an office of one process.
    pub secret: Option<Secret>,
    /// A file that holds the secret and nothing else; read again at SIGHUP.
    pub secret_file: Option<PathBuf>,
    /// A dead site is given up within this time, 750 to 600000. It derives the eight timers of
    /// balancers, sites and witnesses that their files do not set; write the same value into each
    /// file. Default: each timer has its own.
    pub failover_after_ms: Option<u64>,
    /// Has no effect, because frames and storage connections are always encrypted.
    #[serde(default)]
    pub require_encryption: bool,
}

/// What the status of a process says of a secret with this text.
#[must_use]
pub fn fingerprints(text: &str) -> Option<admin_api::SecretStatus> {
    secret::parse(text).ok().map(|secret| node_base::keyring::status(&secret))
}

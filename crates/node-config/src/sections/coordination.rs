//! `[coordination]`: the etcd that holds the site map.

use std::path::PathBuf;

use serde::Deserialize;

use crate::secrets::Secret;

/// `[coordination]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Coordination {
    /// `http://host:port` or `https://host:port` of each member of etcd, tried in turn.
    pub endpoints: Vec<String>,
    /// Before each key; `/rehome/site<ID>` when absent.
    pub prefix: Option<String>,
    /// Taken from configurations of 0.1, and without effect.
    pub ttl_ms: Option<u64>,
    /// For one request to one endpoint.
    #[serde(default = "timeout_ms")]
    pub timeout_ms: u64,
    /// User of etcd's authentication.
    pub user: Option<String>,
    /// A file that holds the user's password.
    pub password_file: Option<PathBuf>,
    /// What was read from it.
    #[serde(skip)]
    pub password: Option<Secret>,
}

impl Coordination {
    /// Before each key of site `site`.
    #[must_use]
    pub fn prefix_of(&self, site: u16) -> String {
        self.prefix.clone().unwrap_or_else(|| format!("/rehome/site{site}"))
    }
}

fn timeout_ms() -> u64 {
    1_000
}

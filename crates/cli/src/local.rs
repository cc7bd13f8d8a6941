//! What commands use by default on a host of a deployment, so that they need no option there.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

/// The admin address of a single server, which is asked when nothing names another.
pub(crate) const LOOPBACK: &str = "http://127.0.0.1:8080";

static LOCAL: OnceLock<Local> = OnceLock::new();
static FORBIDDEN: OnceLock<PathBuf> = OnceLock::new();

/// How this host reaches the processes of its deployment.
#[derive(Serialize, Deserialize)]
pub struct Local {
    /// Their admin addresses; the first is the default. The token goes to no other address.
    pub addresses: Vec<SocketAddr>,
    /// Those of the edges, the nearest first.
    #[serde(default)]
    pub edges: Vec<SocketAddr>,
    /// The CAs of the hosts.
    pub ca_file: PathBuf,
    /// This host's token.
    pub token: String,
}

impl Local {
    /// Makes it the default of this process. Call it before the command line is read.
    pub fn adopt(self) {
        LOCAL.get_or_init(|| self);
    }

    /// Notes that this account may not read the folder in which a host would have its defaults.
    pub fn forbid(folder: PathBuf) {
        FORBIDDEN.get_or_init(|| folder);
    }

    /// The folder that could not be read, if a command has asked `host` for that reason.
    pub(crate) fn forbidden_folder(host: &str) -> Option<&'static PathBuf> {
        if LOOPBACK.strip_prefix("http://") != Some(host) {
            return None;
        }
        FORBIDDEN.get()
    }

    pub(crate) fn url() -> Option<String> {
        Some(format!("https://{}", LOCAL.get()?.addresses.first()?))
    }

    /// The URLs of the edges, if `url` is this host's default.
    pub(crate) fn edges_in_place_of(url: &str) -> Vec<String> {
        if Self::url().as_deref() != Some(url) {
            return Vec::new();
        }
        let edges = LOCAL.get().into_iter().flat_map(|local| &local.edges);
        edges.map(|edge| format!("https://{edge}")).collect()
    }

    pub(crate) fn of(host: &str) -> Option<&'static Self> {
        LOCAL.get().filter(|local| host.parse().is_ok_and(|it| local.addresses.contains(&it)))
    }
}

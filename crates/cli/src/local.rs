//! What commands use by default on a host of a deployment, so that they need no option there.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

static LOCAL: OnceLock<Local> = OnceLock::new();

/// How this host reaches the processes of its deployment.
#[derive(Serialize, Deserialize)]
pub struct Local {
    /// Their admin addresses; the first is the default. The token goes to no other address.
    pub addresses: Vec<SocketAddr>,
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

    pub(crate) fn url() -> Option<String> {
        Some(format!("https://{}", LOCAL.get()?.addresses.first()?))
    }

    pub(crate) fn of(host: &str) -> Option<&'static Self> {
        LOCAL.get().filter(|local| host.parse().is_ok_and(|it| local.addresses.contains(&it)))
    }
}

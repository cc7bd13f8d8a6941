//! `[sites]`: the other sites, and which of them is the backup.

pub mod tls;

use std::net::SocketAddr;

use node_tls::TlsFiles;
use serde::Deserialize;

use super::tier::Addresses;
use crate::Resolved;
use crate::file::File;

/// `[sites]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sites {
    /// Other sites connect here.
    pub listen: SocketAddr,
    /// The site that keeps this site's dormant copies.
    pub backup_to: Option<u16>,
    /// What the death of this site may lose; see [`File::protection`].
    pub protection: Option<Protection>,
    /// A returning site that hears nobody for this long serves.
    #[serde(default = "return_wait_s")]
    pub return_wait_s: u64,
    /// Time between two heartbeats.
    #[serde(default = "heartbeat_ms")]
    pub heartbeat_ms: u64,
    /// A site that was silent for this long is taken to be dead.
    #[serde(default = "silent_after_ms")]
    pub silent_after_ms: u64,
    /// Certificates of these links alone; those of `[tls]` when absent.
    pub tls: Option<TlsFiles>,
    /// The other sites.
    #[serde(default)]
    pub peer: Vec<Peer>,
}

/// When calls cross to the backup site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Protection {
    /// Between their transactions; no message waits.
    #[default]
    Steady,
    /// Before each message that promises something.
    Acknowledged,
}

impl Protection {
    /// The word in the file.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Steady => "steady",
            Self::Acknowledged => "acknowledged",
        }
    }
}

impl File {
    /// The level of the site.
    #[must_use]
    pub fn protection(&self) -> Protection {
        self.sites.as_ref().and_then(|sites| sites.protection).unwrap_or_default()
    }
}

impl Resolved {
    /// The applications whose level is not that of the site. Without `[sites]` there are none.
    pub fn protection_exceptions(&self) -> impl Iterator<Item = &str> {
        let differs = |level| self.sites.is_some() && level != self.protection();
        let all = self.installed.0.iter();
        all.filter(move |it| it.common.protection.is_some_and(differs)).map(|it| it.name.as_str())
    }
}

fn return_wait_s() -> u64 {
    30
}

fn heartbeat_ms() -> u64 {
    500
}

fn silent_after_ms() -> u64 {
    2_000
}

/// One of `[[sites.peer]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Peer {
    /// Its number.
    pub id: u16,
    /// Its `sites.listen`; of each of its state processes, where it has several.
    pub address: Addresses,
    /// What its certificate must name, where there is `[sites.tls]`; see [`Self::tls_name`].
    pub tls_name: Option<String>,
    /// What wakes its dormant calls here while it is dead.
    #[serde(default)]
    pub activation: Activation,
    /// `host:port` of its edge, to which phones are redirected whose calls live there. Absent:
    /// their messages are forwarded.
    pub redirect: Option<String>,
}

/// What wakes a dead site's calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Activation {
    /// The first message for the call, or the operator.
    #[default]
    OnMessage,
    /// The operator's order alone.
    Operator,
    /// Nothing: the operator's order is refused as well. They sleep until their home is back, or
    /// they are deleted.
    Refuse,
}

impl Activation {
    /// The word in the file.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OnMessage => "on_message",
            Self::Operator => "operator",
            Self::Refuse => "refuse",
        }
    }
}

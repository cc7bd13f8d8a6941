//! `[sites]`: the other sites, and which of them is the backup.

pub mod tls;

use std::net::SocketAddr;

use node_tls::TlsFiles;
use serde::Deserialize;

use super::tier::Addresses;
use crate::Resolved;
use crate::file::File;

/// `[sites]`.
///
/// An engine opens no connection to other sites. It reads only `backup_to`, `protection` and
/// `peer.redirect`: give them the same values as in its state process. **An engine without
/// `[sites]` runs its calls at `steady`**, whatever its state process says. A site file refuses
/// such a difference; the console and the alert `ProtectionDiffers` find it among separate files.
///
/// `site.failover_after_ms` derives `heartbeat_ms` and `silent_after_ms`. A shorter
/// `silent_after_ms` notices a death sooner, and makes mistakes more likely. While a link is cut
/// and both sites live, a message that reaches the wrong site wakes its call there. The call then
/// lives twice until the link is back, and the copy with the higher epoch stays.
///
/// With `[sites.tls]` a site refuses other sites without TLS, and without it those with TLS, so
/// turn it on at all sites together. `rehome check` checks its files as another site would. They
/// are read again when one has changed, before the next link is made, so a renewal needs no
/// restart.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Sites {
    /// Other sites connect here (TCP).
    pub listen: SocketAddr,
    /// This site's backup site, which keeps dormant copies of its calls. Without it, nothing is
    /// replicated. A `sites.peer.id`.
    pub backup_to: Option<u16>,
    /// What the death of this site loses. `acknowledged`: nothing while the link is protected,
    /// because a message that promises something waits until the backup site has its state.
    /// `steady`: calls in set-up, and the last quarter of a second; no message waits, which suits a
    /// thin or long link. `rehome check` prints the level. A change needs a restart.
    /// Default: `acknowledged`.
    pub protection: Option<Protection>,
    /// A site that starts again and cannot reach the other sites serves after this time, without
    /// the calls that they hold. At the first start of a `data_dir` it serves at once.
    #[serde(default = "return_wait_s")]
    pub return_wait_s: u64,
    /// Pause between two heartbeats to each site. At least 1.
    #[serde(default = "heartbeat_ms")]
    pub heartbeat_ms: u64,
    /// A site that was silent for so long counts as dead; a link that breaks counts at once. At
    /// least twice `heartbeat_ms`.
    #[serde(default = "silent_after_ms")]
    pub silent_after_ms: u64,
    /// TLS for the links between sites alone, or with other certificates. Default: that of `[tls]`.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::TlsFiles>"))]
    pub tls: Option<TlsFiles>,
    /// The other sites.
    #[serde(default)]
    pub peer: Vec<Peer>,
}

/// When calls cross to the backup site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Protection {
    /// Between their transactions; no message waits.
    Steady,
    /// Before each message that promises something.
    #[default]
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
    /// The level of the site. Without other sites, no message has anything to wait for.
    #[must_use]
    pub fn protection(&self) -> Protection {
        self.sites.as_ref().map_or(Protection::Steady, |sites| sites.protection.unwrap_or_default())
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
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Peer {
    /// The other site's `site.id`. Not this site, not twice.
    pub id: u16,
    /// Its `sites.listen`; if it has several state processes, a list of theirs.
    pub address: Addresses,
    /// The name that its certificate must have: a DNS name or an IP address. It needs `[tls]` or
    /// `[sites.tls]`. Default: `site<ID>.rehome`.
    pub tls_name: Option<String>,
    /// What wakes its calls here while it is dead. `on_message`: the first message of a call, or
    /// the operator's order; `operator`: only the order; `refuse`: nothing, the order is refused
    /// too, and the calls sleep until their site is back or `rehome backup delete` removes them. A
    /// request of a call that must not wake yet is answered 503. Default: `on_message`.
    #[serde(default)]
    pub activation: Activation,
    /// Host and port of that site's edge. Requests within calls that live there are then answered
    /// 302 (RFC 3261 §8.3) with a Contact at that edge, and the phone goes there itself. ACK and
    /// CANCEL cannot be redirected and are forwarded. For sites without a common balancer whose
    /// phones follow a 302 within a dialog; engines read it too. Default: none: all requests are
    /// forwarded.
    pub redirect: Option<String>,
}

/// What wakes a dead site's calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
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

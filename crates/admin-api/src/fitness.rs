//! The fitness of a deployment's hosts, and what an edge has its host announce by BGP.

use serde::{Deserialize, Serialize};

/// One host with an edge or a witness, as an edge judges it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostFitness {
    /// The name of the host.
    pub name: String,
    /// The host's site; 0 for a witness.
    pub site: u16,
    /// The beacons of the host's edge or witness arrive on some path.
    pub heard: bool,
    /// SIP for the moving address arrives at this host.
    pub holds_address: bool,
    /// The program `move` has taken the host out of the DNS.
    pub out_of_dns: bool,
    /// Beacons pass the host's line, but the SIP of its phones or of the moving address does not.
    pub misses_sip: bool,
    /// The host stands still again and again.
    pub starves: bool,
    /// The operator's trunks that do not answer this standby. Only its own edge knows them.
    pub unprobed_trunks: Vec<String>,
    /// The addresses of the trunks that answer only the other host.
    pub cut_trunks: Vec<String>,
    /// The public line.
    pub line: Grade,
    /// The private link.
    pub link: Grade,
    /// Whether the host's site can commit records.
    pub calls: Grade,
    /// Whether the relay answers on its own host.
    pub relay: Grade,
    /// Whether the tap answers on its own host.
    pub tap: Grade,
    /// The share of the last 128 beacons that the line has lost.
    pub line_loss_percent: u8,
    /// The share of the last 128 beacons that the link has lost.
    pub link_loss_percent: u8,
}

/// Body of `PUT /v1/bgp`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BgpOrder {
    /// How the host's BGP session stands.
    pub session: BgpSession,
    /// From a drill, in place of the session: the edge yields for so long, and at most for 600 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stand_back_s: Option<u64>,
    /// In place of the session: the host's relay is about to stop, so calls are to leave it.
    pub drain: bool,
    /// In place of the session: the edge is about to stop, so the other one is to take its parties.
    pub edge_stops: bool,
    /// In place of the session: the host's site is about to stop, so its calls are to leave it.
    pub site_stops: bool,
}

/// Answer to `PUT /v1/bgp`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BgpReply {
    /// What the host is to tell its router.
    pub announce: Announce,
    /// The other edge is useless, so the AS path is to be shorter than any usual one.
    pub outbids: bool,
    /// The other host's relay can take the calls of this one's.
    pub can_drain: bool,
    /// The other host is still taking over from the edge or the site that is about to stop.
    pub hands_over: bool,
}

/// How well a part of a host does its job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grade {
    /// The host lacks the part or is silent, or the probe has never worked.
    #[default]
    Unknown,
    /// The part does its job.
    Fit,
    /// The part may be failing, loses packets, or is on probation after a failure.
    Suspect,
    /// The part fails.
    Unfit,
}

/// How a host's BGP session stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BgpSession {
    /// The BGP daemon does not run, or has only just started.
    #[default]
    Unknown,
    /// The session is established.
    Up,
    /// The session is lost, or does not come about.
    Down,
}

/// What a host is to tell its router.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Announce {
    /// No route.
    #[default]
    Nothing,
    /// The moving address, with an AS path that is longer than any usual one.
    Last,
    /// The moving address, with the usual AS path of its site.
    Usual,
}

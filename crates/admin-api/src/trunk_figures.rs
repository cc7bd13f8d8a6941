//! How well the calls of each trunk go: `GET /v1/trunk-figures`. Drills are left out.

use serde::{Deserialize, Serialize};

/// Answer to `GET /v1/trunk-figures`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrunkFiguresReply {
    /// The beginning of the time that is covered, in ms since 1970.
    pub from_ms: u64,
    /// Its end.
    pub to_ms: u64,
    /// The length of each step.
    pub step_ms: u64,
    /// The trunks that had calls in that time, by name.
    pub trunks: Vec<TrunkSeries>,
}

/// The figures of one trunk over time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrunkSeries {
    /// The name of the trunk.
    pub name: String,
    /// The figures of the whole time.
    pub total: TrunkFigures,
    /// The figures of each interval that had calls, the oldest first.
    pub steps: Vec<TrunkFigures>,
}

/// The calls of a trunk that ended within some time, and the sound that was measured in it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrunkFigures {
    /// The beginning of the first step that it covers, in ms since 1970.
    pub start_ms: u64,
    /// The calls that came from the trunk.
    pub calls_in: u64,
    /// The attempts that went to the trunk.
    pub calls_out: u64,
    /// The share of those attempts that was answered (ASR).
    pub answer_percent: Option<f64>,
    /// The mean duration of the answered calls in both directions (ACD).
    pub duration_s: Option<f64>,
    /// The mean time from an attempt until it rang or was answered (PDD).
    pub post_dial_delay_s: Option<f64>,
    /// The events of the type `quality` that the next figures are made of.
    pub measurements: u64,
    /// The mean opinion score.
    pub mos: Option<f64>,
    /// The share of the trunk's packets that was lost.
    pub loss_percent: Option<f64>,
    /// The share of the time in which no sound came from the trunk.
    pub silent_percent: Option<f64>,
}

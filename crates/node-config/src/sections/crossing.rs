//! `[crossing]`: the pace and the bounds of replication between sites.

use serde::Deserialize;

/// `[crossing]`. What is absent is the core's default.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Crossing {
    /// A steady call crosses when nobody touched it for this long.
    pub settle_ms: Option<u64>,
    /// A batch leaves after this, full or not.
    pub batch_ms: Option<u64>,
    /// A batch leaves when it holds this much, before compression.
    pub batch_bytes_max: Option<usize>,
    /// Batches of other sites that may wait on this site's queue, in bytes.
    pub queue_bytes_max: Option<u64>,
    /// The same, in number.
    pub queue_batches_max: Option<u64>,
    /// A call whose hint kept being disregarded crosses after this.
    pub disregarded_max_ms: Option<u64>,
    /// Deadlines that passed while a call was dormant fire within this time of its activation.
    pub activation_spread_s: Option<u64>,
    /// Calls that an order wakes in one second.
    pub activate_per_s: Option<u32>,
    /// Calls that a returning site fetches in one second.
    pub refill_per_s: Option<u32>,
    /// Calls that are given back in one second.
    pub hand_back_per_s: Option<u32>,
    /// Which replica of a partition builds the batches.
    #[serde(default)]
    pub sender: Sender,
    /// Pause between two sweeps of the copies at the backup site; none are begun by time when 0.
    pub sweep_every_s: Option<u64>,
    /// Calls that a sweep compares in one second.
    pub sweep_per_s: Option<u32>,
}

/// Which replica of a partition builds the batches for other sites.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sender {
    /// The primary.
    #[default]
    Primary,
    /// The member that joined last.
    Youngest,
}

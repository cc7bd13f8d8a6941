//! `[crossing]`: the pace and the bounds of replication between sites.

use serde::Deserialize;

/// `[crossing]`. What is absent is the core's default.
///
/// A rate of 0 means 1. At the protection `steady`, answered calls are at risk for about
/// `settle_ms` + `batch_ms` + one round trip and one disk sync at the other site.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Crossing {
    /// A steady call is replicated when nobody has taken its lock for so long. Default: `100`.
    pub settle_ms: Option<u64>,
    /// A batch that is not full is sent after this. Default: `50`.
    pub batch_ms: Option<u64>,
    /// Bytes of a batch before compression; at most 4194304, because a receiver inflates no more
    /// than 16 MiB. At the limit: the batch is sent; a larger record is sent alone.
    /// Default: `262144`.
    pub batch_bytes_max: Option<usize>,
    /// Bytes of other sites' batches that wait on this site's queue. At the limit: the batch is
    /// refused; its calls stay at risk at the sender (`gate_batches_refused`). Default: 1 GiB.
    pub queue_bytes_max: Option<u64>,
    /// The same limit as `queue_bytes_max`, as a number of batches. Default: `100000`.
    pub queue_batches_max: Option<u64>,
    /// A call that was steady once and is never left alone is replicated after this;
    /// `rehome_hints_total{reason="forced"}` counts it. Default: `30000`.
    pub disregarded_max_ms: Option<u64>,
    /// Deadlines that passed while a call slept fire within this time after it wakes, once each and
    /// in order; 1 to 600. The engine reads this key, because it wakes the call; it is the only one
    /// of this table that belongs into the files of role `engine`. Default: `10`.
    pub activation_spread_s: Option<u64>,
    /// Calls that an order wakes each second in one partition. Busy engines wake fewer, as at most
    /// 128 calls of a partition are being woken at a time. At the limit: the rest waits.
    /// Default: `20000`.
    pub activate_per_s: Option<u32>,
    /// Calls that a returning site fetches each second in each partition. The same pace holds for
    /// `rehome backup delete`, and for the calls that are replicated to a backup site that has none
    /// of them. At the limit: the rest waits (`refill_pending`); a call with a message is fetched
    /// at once. Default: `2000`.
    pub refill_per_s: Option<u32>,
    /// Calls that are given back, or moved by `rehome evacuate`, each second in one partition. At
    /// the limit: the rest waits. Default: `4000`.
    pub hand_back_per_s: Option<u32>,
    /// The replica of a partition that reads, compresses and sends its batches: `primary`, or
    /// `youngest`, the member that joined last. The primary decides in both cases what is sent.
    /// `youngest` takes work from the busiest replica, for one message each way inside the site.
    /// Read only with `[coordination]`; set it in all state processes, once all of them have a
    /// version that knows it. If the youngest is silent for 1 s, or lacks a state, the primary
    /// sends for 30 s or 1 s. Default: `primary`.
    #[serde(default)]
    pub sender: Sender,
    /// Pause between two sweeps, which compare the copies at the backup site by digest and send
    /// again what is missing there. 0: only by order (`rehome replication sweep`), or when the
    /// backup site asks for one. Default: `600`.
    pub sweep_every_s: Option<u64>,
    /// Calls that a sweep compares each second. At the limit: the rest waits. Default: `2000`.
    pub sweep_per_s: Option<u32>,
}

/// Which replica of a partition builds the batches for other sites.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Sender {
    /// The primary.
    #[default]
    Primary,
    /// The member that joined last.
    Youngest,
}

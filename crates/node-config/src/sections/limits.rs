//! `[limits]`: the bounds of engines and replicas.

use serde::Deserialize;

/// `[limits]`. What is absent is the core's default.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Calls that the state tier holds, dormant ones included.
    pub calls_max: Option<usize>,
    /// Bytes of their records.
    pub record_bytes_max: Option<usize>,
    /// Turns that wait for one call.
    pub waiters_per_call_max: Option<usize>,
    /// Turns that an engine has open.
    pub turns_max: Option<usize>,
    /// How long messages may wait for an engine before all first requests are refused; 0: for ever.
    pub backlog_ms: Option<u16>,
    /// Whether those refusals have a Retry-After.
    pub backlog_retry_after: Option<bool>,
    /// REGISTERs that an engine takes in one second.
    pub registrations_per_s: Option<u32>,
    /// REGISTERs that an engine has in work.
    pub registrations_max: Option<usize>,
    /// SUBSCRIBEs and PUBLISHes that an engine takes in one second.
    pub subscriptions_per_s: Option<std::num::NonZeroU32>,
    /// Watchers that a partition has told in one second.
    pub notify_per_s: Option<std::num::NonZeroU32>,
    /// Bytes of one SIP message.
    pub message_bytes_max: Option<usize>,
    /// Header lines of one SIP message.
    pub headers_max: Option<usize>,
    /// For how long a lone node waits for its calls after SIGTERM.
    pub drain_s: Option<u32>,
    /// For how long a busy engine or balancer lets datagrams gather between two turns.
    pub gather_ms: Option<u8>,
    /// The memory of an engine for its recent SIP messages, in MiB.
    pub history_mib: Option<u8>,
    /// Engines that may be linked to a state process.
    pub engines_max: Option<usize>,
    /// Bytes that may wait for a slow link before it is broken.
    pub link_bytes_max: Option<usize>,
    /// For how long a callback of an application may run before its engine is given up.
    pub callback_ms: Option<std::num::NonZeroU64>,
}

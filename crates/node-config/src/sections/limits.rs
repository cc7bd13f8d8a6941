//! `[limits]`: the bounds of engines and replicas.

use serde::Deserialize;

/// `[limits]`. What is absent is the core's default.
///
/// Give both sites the same size: each must hold its own calls and the other's copies.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Calls that the state tier holds, including dormant ones and those of which it only knows
    /// that they live elsewhere. At the limit: new calls get 503; batches of other sites have to
    /// wait. Default: `1000000`.
    pub calls_max: Option<usize>,
    /// Bytes of all records together. At the limit, new calls get 503 and batches of other sites
    /// wait; existing calls go on. Default: 4 GiB.
    pub record_bytes_max: Option<usize>,
    /// Turns that wait for one call's lock. At the limit: the message is dropped (the first request
    /// of a call: 503). Default: `16`.
    pub waiters_per_call_max: Option<usize>,
    /// Turns that an engine has open. From three quarters of it on, first requests get 503; at the
    /// limit, other messages are dropped. Default: `20000`.
    pub turns_max: Option<usize>,
    /// How long messages may wait for an engine or its state tier. When a wait of half of it
    /// stands, first requests get 503. 0 turns overload control off. Default: `100`.
    pub backlog_ms: Option<u16>,
    /// Whether the 503 of overload control has a Retry-After. Default: `true`.
    pub backlog_retry_after: Option<bool>,
    /// REGISTERs that an engine accepts in one second; a quarter of that at once. At the limit: 503
    /// with a Retry-After that is spread over 5 s and more, depending on how many came (at most 600
    /// s). Calls are not affected. Default: 1000; with `[users]` 10000.
    pub registrations_per_s: Option<u32>,
    /// REGISTERs, SUBSCRIBEs and PUBLISHes that an engine is working on. More get 503, as with
    /// `registrations_per_s`. Default: `1000`.
    pub registrations_max: Option<usize>,
    /// SUBSCRIBEs and PUBLISHes that an engine takes each second. More get 503, as with
    /// `registrations_per_s`. Default: `1000`.
    pub subscriptions_per_s: Option<std::num::NonZeroU32>,
    /// Watchers that are told each second in one partition. At the limit: the rest waits.
    /// Default: `4000`.
    pub notify_per_s: Option<std::num::NonZeroU32>,
    /// Bytes of one SIP message; a longer one gets 513. Default: `65535`.
    pub message_bytes_max: Option<usize>,
    /// Header lines of one SIP message; one with more gets 513. Default: `256`.
    pub headers_max: Option<usize>,
    /// How long a lone node waits for its calls after SIGTERM; 0: not at all. At the limit: it
    /// ends, and forgets the calls that are left. Default: `60`.
    pub drain_s: Option<u32>,
    /// How long a busy engine or balancer lets datagrams gather before it reads them; at most 20,
    /// and 0 reads each at once. Raise it if you prefer less CPU time to a quick call set-up.
    /// Default: `0`.
    pub gather_ms: Option<u8>,
    /// Threads that work on calls in a process of the role `all`, 1 to 64. Raise it when the
    /// process uses most of a core. The limits of an engine then hold for each of its engine
    /// threads. Default: `1`.
    pub threads: Option<u8>,
    /// Memory of an engine for recent SIP messages, 0 to 255. At the limit: the oldest are
    /// forgotten. Default: `8`.
    pub history_mib: Option<u8>,
    /// Engines linked to a state process. At the limit: further ones wait. Default: `256`.
    pub engines_max: Option<usize>,
    /// Bytes that wait for a slow link. At the limit: the link is closed and made anew. Default: 64
    /// MiB.
    pub link_bytes_max: Option<usize>,
    /// How long a callback of an application in Rust may run. At the limit: another engine is
    /// started, and the call gets a strike. Default: `10000`.
    pub callback_ms: Option<std::num::NonZeroU64>,
}

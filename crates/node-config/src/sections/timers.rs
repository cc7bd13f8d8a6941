//! `[timers]` (RFC 3261 §17) and `[session_timer]` (RFC 4028).

use serde::Deserialize;

/// `[timers]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Timers {
    /// RFC 3261 T1, ms. A balancer remembers its previous policy for 64 × T1. 1 to `t2_ms`.
    pub t1_ms: u64,
    /// RFC 3261 T2, ms. At most 60000.
    pub t2_ms: u64,
    /// RFC 3261 T4, ms.
    pub t4_ms: u64,
    /// An INVITE without a final response is cancelled after this.
    pub ring_max_s: u64,
    /// A caller who has heard nothing for so long gets a 180, unless the call is proxied; 0: never.
    pub ringback_ms: u16,
    /// A call is ended so long after its answer; 0: never. Default: `14400` where there are
    /// users, else `0`.
    pub call_max_s: Option<u32>,
}

impl Default for Timers {
    fn default() -> Self {
        Self {
            t1_ms: 500,
            t2_ms: 4_000,
            t4_ms: 5_000,
            ring_max_s: 180,
            ringback_ms: 1_900,
            call_max_s: None,
        }
    }
}

/// `[session_timer]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct SessionTimer {
    /// Session-Expires that Rehome asks for (RFC 4028). At least `min_se_s`.
    pub expires_s: u32,
    /// Smaller intervals are refused with 422. At least 1; below 90 there is a warning.
    pub min_se_s: u32,
}

impl Default for SessionTimer {
    fn default() -> Self {
        Self { expires_s: 1_800, min_se_s: 90 }
    }
}

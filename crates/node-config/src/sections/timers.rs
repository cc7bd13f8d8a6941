//! `[timers]` (RFC 3261 §17) and `[session_timer]` (RFC 4028).

use serde::Deserialize;

/// `[timers]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Timers {
    /// RFC 3261 T1.
    pub t1_ms: u64,
    /// RFC 3261 T2.
    pub t2_ms: u64,
    /// RFC 3261 T4.
    pub t4_ms: u64,
    /// An unanswered INVITE is cancelled after this.
    pub ring_max_s: u64,
    /// A call is ended so long after its answer; 0: never.
    pub call_max_s: u32,
}

impl Default for Timers {
    fn default() -> Self {
        Self { t1_ms: 500, t2_ms: 4_000, t4_ms: 5_000, ring_max_s: 180, call_max_s: 0 }
    }
}

/// `[session_timer]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SessionTimer {
    /// Session-Expires that is asked for.
    pub expires_s: u32,
    /// Least Session-Expires that is accepted.
    pub min_se_s: u32,
}

impl Default for SessionTimer {
    fn default() -> Self {
        Self { expires_s: 1_800, min_se_s: 90 }
    }
}

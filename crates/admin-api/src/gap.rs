//! The periods of which trunk legs or CDRs are known to be lost.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The answer of `GET /v1/gaps`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapsReply {
    /// The gaps, by rising end.
    pub gaps: Vec<Gap>,
}

/// A period whose calls may be missing from a bill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// When it begins, in ms since 1970; 0 if all before its end is missing.
    pub from_ms: u64,
    /// When it ends.
    pub to_ms: u64,
    /// Whether events are missing, trunk legs among them.
    pub lacks_events: bool,
    /// Whether CDRs are missing.
    pub lacks_cdrs: bool,
    /// What has happened.
    pub why: String,
}

impl Gap {
    /// Whether it has a moment of this period.
    #[must_use]
    pub fn overlaps(&self, period_ms: &Range<u64>) -> bool {
        self.from_ms < period_ms.end && period_ms.start < self.to_ms
    }

    /// What both this gap and that of another site lack.
    #[must_use]
    pub fn shared_with(&self, other: &Self) -> Option<Self> {
        let mut shared = Self {
            from_ms: self.from_ms.max(other.from_ms),
            to_ms: self.to_ms.min(other.to_ms),
            lacks_events: self.lacks_events && other.lacks_events,
            lacks_cdrs: self.lacks_cdrs && other.lacks_cdrs,
            why: format!("{}, and {}", self.why, other.why),
        };
        if self.why == other.why {
            shared.why.clone_from(&self.why);
        }
        let lacks_any = shared.lacks_events || shared.lacks_cdrs;
        (lacks_any && shared.from_ms < shared.to_ms).then_some(shared)
    }
}

//! Notices a trunk leg that stands twice in a bill.
//!
//! Two sites can each bill a call that both have lost. The feed leaves one of those rows out only
//! when the sites have copied each other's events.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::Value;

#[derive(Default)]
pub(super) struct Doubles {
    /// The ids are kept as hashes, because a month can have millions of legs.
    seen: BTreeSet<u64>,
    count: u64,
}

impl Doubles {
    pub(super) fn note(&mut self, leg: &Value) {
        let mut hasher = DefaultHasher::new();
        leg["id"].as_str().hash(&mut hasher);
        if !self.seen.insert(hasher.finish()) {
            self.count += 1;
        }
    }

    pub(super) fn warning(&self) -> Option<String> {
        if self.count == 0 {
            return None;
        }
        Some(format!(
            "rows that repeat a leg: {}. The sites have not compared their events yet; run this \
             again in a moment, or keep the row with the highest `rank` for each `id`",
            self.count
        ))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_leg_that_two_sites_have_billed_is_warned_of() {
        let mut doubles = Doubles::default();
        doubles.note(&json!({ "id": "a", "duration_ms": 5 }));
        doubles.note(&json!({ "id": "b", "duration_ms": 5 }));
        assert_eq!(doubles.warning(), None);
        doubles.note(&json!({ "id": "a", "duration_ms": 104 }));
        assert!(doubles.warning().unwrap().starts_with("rows that repeat a leg: 1."));
    }
}

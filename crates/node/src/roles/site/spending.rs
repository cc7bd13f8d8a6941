//! Counts outside calls by tenant and trunk, and remembers who has reached a bound.

use std::collections::BTreeMap;
use std::time::Duration;

use admin_api::SpendingStatus;
use node_base::log::budget::LogBudget;
use vocab::Instant;

/// Pairs of a tenant and a trunk that have a counter; further ones count under [`OTHERS`]. The
/// thread that carries SIP copies all counters for each status.
const COUNTERS_MAX: usize = 500;
const OTHERS: &str = "(others)";
/// A reached bound is reported for this long after the last call that has met it.
const REPORTED_FOR: Duration = Duration::from_secs(1_800);
/// Bounds that are reported at once. The one that was met longest ago makes room.
const REPORTED_MAX: usize = 20;
const KEYS: [&str; 5] =
    ["calls_max", "calls_per_minute", "outside_minutes_per_day", "channels", "calls_per_s"];

#[derive(Debug, Default)]
pub(crate) struct Spending {
    outside_calls: BTreeMap<String, BTreeMap<String, u64>>,
    counters: usize,
    bounds_reached: BTreeMap<String, u64>,
    /// The oldest first.
    lately: Vec<Reached>,
    log: LogBudget<5>,
}

#[derive(Debug)]
struct Reached {
    who: String,
    key: String,
    at: Instant,
}

impl Spending {
    pub(super) fn note_call(&mut self, mut tenant: String, mut trunk: String) {
        let is_new = self.outside_calls.get(&tenant).is_none_or(|it| !it.contains_key(&trunk));
        if is_new && self.counters < COUNTERS_MAX {
            self.counters += 1;
        } else if is_new {
            tenant = OTHERS.into();
            trunk = OTHERS.into();
        }
        *self.outside_calls.entry(tenant).or_default().entry(trunk).or_default() += 1;
    }

    pub(super) fn note_reached(&mut self, now: Instant, who: String, key: String) {
        *self.bounds_reached.entry(key.clone()).or_default() += 1;
        self.lately.retain(|it| now.since(it.at) < REPORTED_FOR);
        if let Some(known) = self.lately.iter().position(|it| it.who == who && it.key == key) {
            self.lately.remove(known);
        } else if let Some(left_out) = self.log.admit(now) {
            tracing::warn!(who, bound = key, left_out, "a bound was reached");
        }
        if self.lately.len() >= REPORTED_MAX {
            self.lately.remove(0);
        }
        self.lately.push(Reached { who, key, at: now });
    }

    pub(crate) fn status(&self, now: Instant) -> SpendingStatus {
        let mut status = SpendingStatus {
            outside_calls: self.outside_calls.clone(),
            // Prometheus sees no increase in a counter that begins at 1.
            bounds_reached: KEYS.map(|key| (key.to_owned(), 0)).into(),
            reached_lately: BTreeMap::new(),
        };
        status.bounds_reached.extend(self.bounds_reached.clone());
        for reached in self.lately.iter().filter(|it| now.since(it.at) < REPORTED_FOR) {
            status.reached_lately.entry(reached.who.clone()).or_default().push(reached.key.clone());
        }
        status
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_is_counted_and_only_the_newest_are_named_for_a_while() {
        let mut spending = Spending::default();
        for number in 0..COUNTERS_MAX + 2 {
            spending.note_call(format!("{number}.test"), format!("of-{number}"));
            spending.note_reached(Instant(0), format!("user {}", number / 2), "calls_max".into());
        }
        let status = spending.status(Instant(0));
        assert_eq!(status.outside_calls[OTHERS], [(OTHERS.to_owned(), 2)].into());
        assert_eq!(status.bounds_reached["calls_max"], 502);
        assert_eq!(status.reached_lately.len(), REPORTED_MAX);
        assert_eq!(status.reached_lately["user 250"], ["calls_max"]);
        assert!(spending.status(Instant(0) + REPORTED_FOR).reached_lately.is_empty());
    }
}

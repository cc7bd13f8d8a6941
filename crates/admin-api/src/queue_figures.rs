//! How long the callers of each call queue have waited: `GET /v1/queue-figures`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::feed::Figures;
use crate::feed::figures::PROMPTLY;

/// Answer to `GET /v1/queue-figures`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueFiguresReply {
    /// The queues that have had calls.
    pub queues: Vec<QueueSeries>,
}

/// The figures of one queue over time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueSeries {
    /// The number of the queue.
    pub number: String,
    /// Its tenant.
    pub tenant: Option<String>,
    /// The figures of the whole time.
    pub total: QueueFigures,
    /// Those of each hour that had calls, the oldest first.
    pub hours: Vec<QueueFigures>,
}

/// The waits that have ended within some time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueFigures {
    /// When the first hour with calls begins, in ms since 1970.
    pub start_ms: u64,
    /// The calls that an agent has taken.
    pub answered: i64,
    /// Those of them that had waited for 20 s at most.
    pub answered_within_20_s: i64,
    /// The mean wait of the answered calls.
    pub answered_wait_ms: Option<i64>,
    /// The callers who have hung up while they waited.
    pub abandoned: i64,
    /// Their mean wait.
    pub abandoned_wait_ms: Option<i64>,
    /// The callers whom the queue has ended or sent to `otherwise`.
    pub sent_on: i64,
}

impl QueueFiguresReply {
    /// Works the figures out from the sums of each hour.
    #[must_use]
    pub fn of(mut hours: Vec<Figures>) -> Self {
        hours.sort_by_key(|hour| hour.start_ms);
        let mut by_queue: BTreeMap<_, Vec<Figures>> = BTreeMap::new();
        for hour in hours {
            by_queue.entry((hour.tenant.clone(), hour.name.clone())).or_default().push(hour);
        }
        let series = by_queue.into_iter().map(|((tenant, number), hours)| QueueSeries {
            number,
            tenant,
            total: QueueFigures::of(&hours),
            hours: hours.chunks(1).map(QueueFigures::of).collect(),
        });
        Self { queues: series.collect() }
    }
}

impl QueueFigures {
    fn of(hours: &[Figures]) -> Self {
        let sum = |name: &str| hours.iter().filter_map(|hour| hour.sums.get(name)).sum::<i64>();
        Self {
            start_ms: hours.first().map_or(0, |hour| hour.start_ms),
            answered: sum("answered"),
            answered_within_20_s: sum(PROMPTLY),
            answered_wait_ms: sum("answered_waited_ms").checked_div(sum("answered")),
            abandoned: sum("abandoned"),
            abandoned_wait_ms: sum("abandoned_waited_ms").checked_div(sum("abandoned")),
            sent_on: sum("timeout") + sum("full") + sum("no_agents"),
        }
    }
}

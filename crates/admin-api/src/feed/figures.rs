//! The figures of trunks and queues: sums over time, which a store keeps as it writes events.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::call_event::{CallEvent, Direction, Happened, Quality, TrunkLeg};

/// Call centres state their service level as the share of calls that are answered within this time.
const PROMPTLY_MS: u64 = 20_000;
/// The name of the sum that counts those calls.
pub(crate) const PROMPTLY: &str = "answered_promptly";

/// Asks for the figures of all trunks, or of all queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FiguresQuery {
    /// `trunk` or `queue`.
    pub of: String,
    /// Only the queues of this tenant. The figures of trunks have no tenant.
    pub tenant: Option<String>,
    /// Where the first step begins, in ms since 1970. Sums are kept by whole minutes.
    pub from_ms: u64,
    /// Where the last step ends.
    pub to_ms: u64,
    /// The length of a step. Whole hours from a whole hour on are the cheapest.
    pub step_ms: u64,
}

/// The sums of one trunk or queue in one step. A step without events has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figures {
    /// The trunk or queue.
    pub name: String,
    /// The tenant of a queue.
    pub tenant: Option<String>,
    /// Where the step begins.
    pub start_ms: u64,
    /// The sums by their names, as [`of`] gives them.
    pub sums: BTreeMap<String, i64>,
}

/// What one event adds to the figures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Share<'a> {
    /// `trunk` or `queue`.
    pub of: &'static str,
    /// The tenant of a queue.
    pub tenant: Option<&'a str>,
    /// The trunk or queue.
    pub name: &'a str,
    /// What is added to each sum.
    pub sums: Vec<(String, u64)>,
}

/// What an event adds to the figures. A drill adds nothing.
#[must_use]
pub fn of(event: &CallEvent) -> Option<Share<'_>> {
    if event.drill {
        return None;
    }
    let of_trunk = |name, sums| Some(Share { of: "trunk", tenant: None, name, sums });
    match &event.what {
        Happened::TrunkLeg(leg) => of_trunk(leg.trunk.as_str(), of_leg(leg)),
        Happened::Quality(quality) => of_trunk(quality.trunk.as_deref()?, of_quality(quality)),
        Happened::Routed(step) if step.kind == "queue" => {
            let outcome = step.outcome.as_ref()?;
            let waited_ms = step.waited_ms.unwrap_or(0);
            let mut sums = vec![
                (outcome.clone(), 1),
                (format!("{outcome}_waited_ms"), waited_ms),
                ("waited_ms".into(), waited_ms),
            ];
            if outcome == "answered" && waited_ms <= PROMPTLY_MS {
                sums.push((PROMPTLY.into(), 1));
            }
            Some(Share { of: "queue", tenant: event.tenant.as_deref(), name: &step.name, sums })
        }
        _ => None,
    }
}

fn of_leg(leg: &TrunkLeg) -> Vec<(String, u64)> {
    let mut sums = vec![("legs", 1)];
    if let Some(answered_ms) = leg.answered_ms {
        sums.push(("answered", 1));
        sums.push(("talk_ms", leg.ended_ms.saturating_sub(answered_ms)));
    }
    if let Some(heard_ms) = leg.rang_ms.or(leg.answered_ms) {
        sums.push(("delays", 1));
        sums.push(("delay_ms", heard_ms.saturating_sub(leg.begun_ms)));
    }
    let direction = match leg.direction {
        Direction::In => "in",
        Direction::Out => "out",
    };
    sums.into_iter().map(|(name, value)| (format!("{direction}_{name}"), value)).collect()
}

/// Each stretch of sound counts by its length.
fn of_quality(quality: &Quality) -> Vec<(String, u64)> {
    let ms = quality.duration_ms;
    let weighted = |value: f64| (value * ms as f64).round() as u64;
    let mut sums = vec![("measurements", 1), ("measured_ms", ms), ("silent_ms", quality.silent_ms)];
    if let Some(mos) = quality.mos {
        sums.push(("rated_ms", ms));
        sums.push(("mos_by_ms", weighted(mos)));
        sums.push(("loss_percent_by_ms", weighted(quality.loss_percent.unwrap_or(0.0))));
    }
    sums.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

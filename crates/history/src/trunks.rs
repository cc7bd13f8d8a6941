//! Turns the sums that the store of events keeps for each trunk into ratios and means.

use std::collections::BTreeMap;

use admin_api::feed::Figures;
use admin_api::{TrunkFigures, TrunkSeries};

/// The series of each trunk, over all tenants.
#[must_use]
pub fn trunk_series(rows: &[Figures]) -> Vec<TrunkSeries> {
    let mut by_trunk = BTreeMap::<_, Vec<_>>::new();
    for row in rows {
        by_trunk.entry(&row.name).or_default().push(row);
    }
    let mut all = Vec::new();
    for (name, mut rows) in by_trunk {
        rows.sort_by_key(|row| row.start_ms);
        let steps = rows.chunk_by(|one, next| one.start_ms == next.start_ms).map(figures).collect();
        all.push(TrunkSeries { name: name.clone(), total: figures(&rows), steps });
    }
    all
}

fn figures(rows: &[&Figures]) -> TrunkFigures {
    let sum = |name: &str| rows.iter().filter_map(|row| row.sums.get(name)).sum::<i64>() as f64;
    let talk_ms = sum("out_talk_ms") + sum("in_talk_ms");
    TrunkFigures {
        start_ms: rows.first().map_or(0, |row| row.start_ms),
        calls_in: sum("in_legs") as u64,
        calls_out: sum("out_legs") as u64,
        answer_percent: ratio(100.0 * sum("out_answered"), sum("out_legs")),
        duration_s: ratio(talk_ms / 1_000.0, sum("out_answered") + sum("in_answered")),
        post_dial_delay_s: ratio(sum("out_delay_ms") / 1_000.0, sum("out_delays")),
        measurements: sum("measurements") as u64,
        mos: ratio(sum("mos_by_ms"), sum("rated_ms")),
        loss_percent: ratio(sum("loss_percent_by_ms"), sum("rated_ms")),
        silent_percent: ratio(100.0 * sum("silent_ms"), sum("measured_ms")),
    }
}

/// The quotient, with two decimals.
fn ratio(sum: f64, count: f64) -> Option<f64> {
    (count > 0.0).then(|| (sum / count * 100.0).round() / 100.0)
}

#[cfg(test)]
mod tests {
    use admin_api::call_event::CallEvent;
    use serde_json::{Value, json};

    use super::*;

    fn row((drill, what): (bool, Value)) -> Option<Figures> {
        let what = serde_json::from_value(what).unwrap();
        let event = CallEvent { drill, what, ..CallEvent::default() };
        let share = admin_api::feed::figures::of(&event)?;
        let sums = share.sums.into_iter().map(|(name, sum)| (name, sum as i64)).collect();
        Some(Figures { name: share.name.into(), sums, ..Figures::default() })
    }

    #[test]
    fn the_figures_follow_from_the_events_of_all_calls_but_drills() {
        let leg = |direction: &str, answered_ms: Option<u64>| {
            json!({
                "type": "trunk_leg", "trunk": "acme", "direction": direction, "rang_ms": 2_000,
                "answered_ms": answered_ms, "ended_ms": 65_000,
            })
        };
        let sound = |ms: u64, loss: f64, mos: f64| {
            json!({
                "type": "quality", "trunk": "acme", "duration_ms": ms, "silent_ms": 2_000,
                "loss_percent": loss, "mos": mos,
            })
        };
        let events = [
            (false, leg("out", Some(5_000))),
            (false, leg("out", None)),
            (true, leg("out", None)),
            (false, leg("in", Some(45_000))),
            (false, sound(30_000, 0.0, 4.4)),
            (false, sound(10_000, 20.0, 2.6)),
        ];
        let rows: Vec<_> = events.into_iter().filter_map(row).collect();
        let expected = TrunkFigures {
            start_ms: 0,
            calls_in: 1,
            calls_out: 2,
            answer_percent: Some(50.0),
            duration_s: Some(40.0),
            post_dial_delay_s: Some(2.0),
            measurements: 2,
            mos: Some(3.95),
            loss_percent: Some(5.0),
            silent_percent: Some(10.0),
        };
        assert_eq!(trunk_series(&rows)[0].total, expected);
    }
}

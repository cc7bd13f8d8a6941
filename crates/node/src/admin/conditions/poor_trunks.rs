//! Finds the trunks whose calls have gone badly in the last quarter of an hour.

use admin_api::{TrunkFigures, TrunkSeries};

use super::{Condition, Found};

/// Fewer attempts or measurements may be those of one caller with a wrong number or a bad line.
const ATTEMPTS_MIN: u64 = 20;
const MEASUREMENTS_MIN: u64 = 10;
const ANSWER_PERCENT_MIN: f64 = 20.0;
const POST_DIAL_DELAY_S_MAX: f64 = 8.0;
const MOS_MIN: f64 = 3.5;
const SILENT_PERCENT_MAX: f64 = 25.0;

pub(super) fn look(found: &mut Found, trunks: &[TrunkSeries]) {
    for TrunkSeries { name, total, .. } in trunks {
        let faults = faults(total);
        if !faults.is_empty() {
            let detail = format!(
                "In the last 15 minutes, {}. See `rehome trunks {name}` and \
                 `rehome calls --number {name}`.",
                faults.join(", and ")
            );
            found.alarm(Condition::TrunkPoor, &format!("has poor calls at trunk {name}"), detail);
        }
    }
}

fn faults(figures: &TrunkFigures) -> Vec<String> {
    let mut faults = Vec::new();
    if figures.calls_out >= ATTEMPTS_MIN {
        if let Some(share) = figures.answer_percent.filter(|it| *it < ANSWER_PERCENT_MIN) {
            faults.push(format!("{share:.0} % of {} attempts were answered", figures.calls_out));
        }
        if let Some(delay) = figures.post_dial_delay_s.filter(|it| *it > POST_DIAL_DELAY_S_MAX) {
            faults.push(format!("calls rang after {delay:.0} s"));
        }
    }
    if figures.measurements >= MEASUREMENTS_MIN {
        if let Some(mos) = figures.mos.filter(|it| *it < MOS_MIN) {
            faults.push(format!("the MOS was {mos:.1}"));
        }
        if let Some(share) = figures.silent_percent.filter(|it| *it > SILENT_PERCENT_MAX) {
            faults.push(format!("no sound came for {share:.0} % of the time"));
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bad_figures_are_an_alarm_only_if_there_are_enough_of_them() {
        let few = TrunkFigures {
            calls_out: 19,
            answer_percent: Some(10.0),
            post_dial_delay_s: Some(9.0),
            measurements: 9,
            mos: Some(2.6),
            silent_percent: Some(50.0),
            ..TrunkFigures::default()
        };
        let bad = TrunkFigures { calls_out: 20, measurements: 10, ..few };
        let good = TrunkFigures {
            answer_percent: Some(60.0),
            post_dial_delay_s: Some(2.0),
            mos: Some(4.3),
            silent_percent: Some(1.0),
            ..bad
        };
        assert_eq!([few, bad, good].map(|figures| faults(&figures).len()), [0, 4, 0]);
    }
}

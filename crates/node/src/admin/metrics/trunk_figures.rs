//! The figures of each trunk in the last quarter of an hour, as metrics.

use admin_api::{TrunkFigures, TrunkSeries};

use super::Page;
use super::conditions::escaped;

pub(crate) fn print(trunks: &[TrunkSeries]) -> String {
    let mut page = Page(String::new());
    if trunks.is_empty() {
        return page.0;
    }
    let mut gauge = |name: &str, help: &str, value: fn(&TrunkFigures) -> Option<f64>| {
        page.family(name, "gauge", &format!("{help}, at all sites in the last 15 minutes."));
        for trunk in trunks {
            if let Some(value) = value(&trunk.total) {
                page.sample(name, &format!(r#"{{trunk="{}"}}"#, escaped(&trunk.name)), value);
            }
        }
    };
    gauge("trunk_answer_ratio", "The share of attempts that was answered", |it| {
        Some(it.answer_percent? / 100.0)
    });
    gauge("trunk_call_duration_seconds", "The mean duration of calls", |it| it.duration_s);
    gauge("trunk_post_dial_delay_seconds", "The mean time until an attempt rang", |it| {
        it.post_dial_delay_s
    });
    gauge("trunk_mos", "The mean opinion score", |it| it.mos);
    gauge("trunk_loss_ratio", "The share of a trunk's RTP that was lost", |it| {
        Some(it.loss_percent? / 100.0)
    });
    gauge("trunk_silent_ratio", "The share of the time in which no RTP came", |it| {
        Some(it.silent_percent? / 100.0)
    });
    page.0
}

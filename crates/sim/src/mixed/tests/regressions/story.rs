//! Checks that nobody complains in a scenario, and that its story has happened.
//! No excuse of the judge applies here.

use super::scenario::Scenario;
use crate::mixed::story::follow;

pub(super) const SITE_1_IS_FENCED: &str = "fences {site1";
pub(super) const SITE_1_STORES: &str = "site 1 takes .. command: Put";
/// Site 2 stores a record under its own epoch, in place of one under that of site 1.
pub(super) const SITE_2_WAKES: &str = "site 2 takes .. Put .. @site2 .. origin .. base .. @site1";
/// Site 2 stores a record under an epoch of site 1.
pub(super) const SITE_2_GIVES_BACK: &str = "site 2 takes .. command: Put .. @site1 .. origin";

/// Yields the times from `first` to `last`, in seconds, for the variants of a race.
pub(super) fn every_ms(step: u32, first: f64, last: f64) -> impl Iterator<Item = f64> {
    let step = f64::from(step) / 1_000.0;
    let steps = ((last - first) / step).round() as u32;
    (0..=steps).map(move |number| first + f64::from(number) * step)
}

impl Scenario {
    #[track_caller]
    pub(super) fn tells(self, story: &[&str]) {
        one_tells([self], story);
    }
}

/// Runs the variants of a race. All must be free of complaints, and one must have the story.
#[track_caller]
pub(super) fn one_tells(variants: impl IntoIterator<Item = Scenario>, story: &[&str]) {
    let mut results = Vec::new();
    for scenario in variants {
        let outcome = scenario.run();
        let trace = outcome.trace.lines();
        // A failed test shows its trace, without the thousands of inputs of the cores.
        for line in trace {
            if !line.contains(" takes ") {
                println!("{line}");
            }
        }
        assert_eq!(outcome.complaints, []);
        assert!(outcome.report.excused.is_empty(), "{:?}", outcome.report.excused);
        assert_eq!(outcome.report.counted("bills that are wrong at a site, and excused"), 0);
        results.push(follow(trace, story));
    }
    assert!(results.iter().any(Result::is_ok), "the story has not happened: {results:?}");
}

//! The mixed world is a function of its seed, and its judges find what they should.

mod access;
mod hearing;
mod minutes;
mod recordings;
mod regressions;
mod resting;
mod rotation;

use super::every_message::{Blow, Flow, Trial, difference};
use super::{Bug, Weather, run};

#[test]
fn two_runs_of_one_seed_are_the_same() {
    let [one, other, third] = [1, 1, 2].map(|seed| run(seed, Weather::Stories, None, None));
    assert_eq!(one.trace.hash(), other.trace.hash());
    assert_eq!(one.report, other.report);
    assert_ne!(one.trace.hash(), third.trace.hash());
}

#[test]
fn a_message_that_leaves_before_it_has_crossed_is_found() {
    for flow in [Flow::Plain, Flow::Post] {
        let run = |blow| Trial { seed: 0, flow, blow }.run(Some(Bug::ReleasedBeforeCrossed), None);
        let calm = run(None);
        let is_found = |after| difference(&calm, &run(Some((Blow::Killed, after)))).is_some();
        assert!(calm.complaints.is_empty() && (1..=calm.messages).any(is_found), "{flow:?}");
    }
}

#[test]
fn each_call_of_a_flow_has_its_bill_judged_at_both_sites() {
    for (flow, calls) in [(Flow::Proxied, 1), (Flow::Fork, 1), (Flow::AttendedTransfer, 3)] {
        let report = Trial { seed: 0, flow, blow: None }.run(None, None).report;
        assert_eq!(report.counted("bills that are right at a site"), 2 * calls, "{flow:?}");
    }
}

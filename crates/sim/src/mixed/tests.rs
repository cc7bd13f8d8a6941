//! The mixed world is a function of its seed.

use super::{Weather, run};

#[test]
fn two_runs_of_one_seed_are_the_same() {
    let [one, other, third] = [1, 1, 2].map(|seed| run(seed, Weather::Stories, None, None));
    assert_eq!(one.trace.hash(), other.trace.hash());
    assert_eq!(one.report, other.report);
    assert_ne!(one.trace.hash(), third.trace.hash());
}

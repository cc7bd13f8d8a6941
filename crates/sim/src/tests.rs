//! The simulator's own promises: the same seed is the same run, and a planted bug is found.

use crate::{Outcome, Planted, SCENES, Size, run};

#[test]
fn two_runs_of_one_seed_are_the_same_and_of_two_seeds_are_not() {
    for size in Size::ALL {
        for seed in 0..6 {
            let (one, two) = (run(size, seed, false, None), run(size, seed, true, None));
            assert_eq!(one.trace.hash(), two.trace.hash(), "{size:?}, seed {seed}");
            let other = run(size, seed + 6, false, None);
            assert_ne!(one.trace.hash(), other.trace.hash(), "{size:?}, seed {seed} and 6 more");
        }
    }
}

fn hold_every_invariant(size: Size, seeds: u64) {
    for seed in 0..seeds {
        let outcome = run(size, seed, false, None);
        assert!(
            outcome.violation.is_none(),
            "{:?}\nreplay: cargo xtask sim --world {} --replay {seed}",
            outcome.violation,
            size.name()
        );
    }
}

#[test]
fn a_few_seeds_of_two_sites_hold_every_invariant() {
    hold_every_invariant(Size::Sites, 20);
}

#[test]
fn a_few_seeds_of_the_tier_hold_every_invariant() {
    hold_every_invariant(Size::Tier, 12);
}

#[test]
fn a_few_seeds_of_two_wide_sites_hold_every_invariant() {
    hold_every_invariant(Size::Wide, 12);
}

#[test]
fn a_grant_of_a_replaced_primary_does_not_hide_that_a_put_is_stored() {
    let outcome = run(Size::Tier, 1_798_353_479_463_013, false, None);
    assert!(outcome.violation.is_none(), "{:?}", outcome.violation);
}

#[test]
fn every_planted_bug_has_its_own_name() {
    for planted in Planted::ALL {
        assert_eq!(Planted::by_name(planted.name()), Some(planted));
    }
    assert_eq!(Planted::by_name("none-of-them"), None);
}

/// Plays a scene with a few seeds.
fn scene(name: &str, seeds: u64) -> Vec<Outcome> {
    let scene = SCENES.iter().find(|(one, _)| *one == name).expect("there is such a scene");
    let played = (0..seeds).map(|seed| {
        let outcome = scene.1(seed, false);
        assert!(
            outcome.violation.is_none(),
            "{:?}\nreplay: cargo xtask sim --scenario {name} --replay {seed}",
            outcome.violation
        );
        outcome
    });
    played.collect()
}

#[test]
fn d26_d38_both_sites_take_over_and_each_call_is_one_again() {
    // Both put versions of the same numbers, made from one copy: the higher epoch stays.
    let split: Vec<usize> =
        scene("d38_both_sites_take_over", 4).iter().map(|outcome| outcome.split).collect();
    assert!(split.iter().all(|split| *split > 0), "{split:?}");
}

#[test]
fn d27_what_gathers_in_an_hour_without_a_link_crosses_soon_after() {
    for outcome in scene("d27_sites_cut_apart_for_an_hour", 2) {
        let (marks, took) = outcome.drained.expect("the scene says");
        assert!(marks > 0 && took.as_secs() < 360, "{marks} marks in {took:?}");
        assert!(outcome.survivors > 0, "calls lived at the site that was lost then");
    }
}

#[test]
fn d31_two_engines_wake_a_call_once() {
    scene("d31_two_engines_wake_one_call", 4);
}

#[test]
fn d34_d35_a_home_that_is_alive_answers_what_goes_astray() {
    scene("d34_calls_go_astray", 4);
}

#[test]
fn d40_no_clock_is_shared_by_two_processes() {
    scene("d40_no_clock_is_shared", 4);
}

#[test]
fn d41_one_clock_that_runs_twice_too_fast_loses_nothing() {
    scene("d41_one_clock_runs_twice_too_fast", 8);
}

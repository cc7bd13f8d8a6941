//! Each form runs its tests, and no test drops out unnoticed.

use super::*;
use crate::test::STEPS;

const FULL: &str = include_str!("../../../../../.github/workflows/full.yml");
const SIMULATE: &str = include_str!("../../../../../.github/workflows/simulate.yml");
const RELEASE: &str = include_str!("../../../../../.github/workflows/release.yml");

fn case(program: &str, name: &str) -> Case {
    Case { program: program.into(), name: name.into(), is_ignored: false }
}

#[test]
fn each_form_runs_what_it_has_the_means_for() {
    for (program, name, set, expected) in [
        ("call-call", "tests::any", "", [true, true, true]),
        ("xtask-wan", "any", "", [false, true, true]),
        ("rehome-e2e", "sctp::in_a_guest_x", "REHOME_OLDER", [false, false, true]),
        ("rehome-e2e", "sctp::in_a_guest_x", "REHOME_KERNEL", [true, true, true]),
        ("rehome-e2e", "many_sites::many_site_killed", "", [false, false, true]),
        ("rehome-e2e", "many_sites::many_site_killed_twice", "", [true, true, true]),
    ] {
        let runs = |form| case(program, name).left_out(form, |it| it == set).is_none();
        assert_eq!([Form::Quick, Form::Short, Form::Full].map(runs), expected, "{name}");
    }
}

#[test]
fn lists_that_disagree_with_the_tests_are_found() {
    let forgotten = Case { is_ignored: true, ..case("a-b", "forgotten") };
    let told = mistakes(&[forgotten, case("a-b", "steering::the_way_home_x")]).join("\n");
    for part in ["`forgotten` must be", "`relayed::` names no", "runs no `tier_turns::d01`"] {
        assert!(told.contains(part), "{part} is not in {told}");
    }
    assert!(!told.contains("the_way_home"), "{told}");
}

/// The words that follow each `label` in a workflow, up to the end of that value.
fn words_after<'a>(workflow: &'a str, label: &str) -> Vec<&'a str> {
    let mut words = Vec::new();
    for rest in workflow.split(label).skip(1) {
        let value = rest.split([',', '}', '\n']).next().unwrap();
        words.extend(value.split_whitespace());
    }
    words
}

#[test]
fn each_step_is_in_a_scheduled_workflow_that_a_release_needs() {
    let mut scheduled = Vec::new();
    for workflow in [FULL, SIMULATE] {
        assert!(workflow.contains("- cron: "));
        scheduled.extend(words_after(workflow, "steps: "));
        scheduled.extend(words_after(workflow, "run: cargo xtask test --full --only "));
    }
    let mut steps: Vec<_> = STEPS.iter().map(|step| step.name).collect();
    steps.sort_unstable();
    scheduled.sort_unstable();
    scheduled.dedup();
    assert_eq!(scheduled, steps);
    assert!(RELEASE.contains("needs: [test, full, simulate, advisories, package]"));
}

#[test]
fn the_shards_of_the_workflow_have_each_test_once() {
    let all: Vec<usize> = (0..100).collect();
    let mut selected = Vec::new();
    for shard in words_after(FULL, "shard: ") {
        selected.extend(Shard::parse(shard).unwrap().select(all.clone()));
    }
    selected.sort_unstable();
    assert_eq!(selected, all);
}

#[test]
fn a_shard_that_does_not_exist_is_refused() {
    for text in ["", "2", "0/6", "7/6", "1/0", "a/b"] {
        assert!(Shard::parse(text).is_none(), "{text}");
    }
}

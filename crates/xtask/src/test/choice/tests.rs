//! Each form runs its tests, and no test drops out unnoticed.

use super::*;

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
    let told = mistakes(&[forgotten, case("a-b", "wan_sites::d36_x")]).join("\n");
    for part in ["`forgotten` must be", "`boxes::` names no", "runs no `state_tier::d10`"] {
        assert!(told.contains(part), "{part} is not in {told}");
    }
    assert!(!told.contains("d36"), "{told}");
}

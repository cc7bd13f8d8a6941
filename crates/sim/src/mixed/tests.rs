//! The mixed world is a function of its seed, and the seeds that found rare faults are clean.

mod access;
mod hearing;
mod minutes;
mod recordings;
mod resting;
mod rotation;

use super::every_message::{Blow, Flow, Trial, difference};
use super::{Bug, Complaint, Weather, run, run_workloads};

#[test]
fn two_runs_of_one_seed_are_the_same() {
    let [one, other, third] = [1, 1, 2].map(|seed| run(seed, Weather::Stories, None, None));
    assert_eq!(one.trace.hash(), other.trace.hash());
    assert_eq!(one.report, other.report);
    assert_ne!(one.trace.hash(), third.trace.hash());
}

#[test]
fn rare_sequences_of_faults_harm_no_call() {
    for (seed, what) in [
        (1_222, "calls are given back over a link that is cut in that direction"),
        (23_309, "a restarted home and its backup both wake a call"),
        (58_677, "a site takes over from its own replacement"),
        (81_090, "a site restarts that only a third one hears"),
        (84_602, "only a stub is left of a trunk's registration"),
        (92_372, "a fence reaches a balancer as its cut ends"),
        (99_618, "a balancer restarts deaf"),
        (101_549, "two of three sites have lost the balancer"),
        (203_753, "a site dies just after it has woken a call that was given back"),
        (204_520, "a false start has a charge to settle"),
        (812_939, "a site takes a SUBSCRIBE while no balancer hears it"),
        (816_851, "such a subscription meets its twin after minutes"),
    ] {
        let complaints = complaints_of(seed, Weather::SteadyStories);
        assert!(complaints.is_empty(), "{what}: {complaints:?}");
    }
}

#[test]
fn rare_sequences_of_faults_harm_no_acknowledged_call_and_no_bill() {
    for (seed, what) in [
        (6_286, "a split call goes home, where its phone has refreshed it"),
        (1_002_280, "a copy lies in the socket of a paused backup"),
        (1_002_473, "a site restarts while it cannot hear the third one"),
        (1_003_446, "a twin begins while its site hears everybody and nobody hears it"),
        (1_004_002, "a BYE is forwarded to a site that has died again"),
        (1_010_028, "a 2xx comes for a copy that has expired in doubt"),
        (1_010_585, "a site stands still while it asks for a twin"),
        (1_013_902, "a fetched call waits for the answer of a dead third site"),
        (1_013_963, "a site that is cut off has the copy of a trunk's registration"),
        (1_014_702, "a false start is heard when the record of its twin is gone"),
        (1_113_457, "a message comes to the third site, and its home is dead"),
        (1_117_632, "a BYE is forwarded over a cut link, and its home is fenced then"),
        (1_307_765, "a call that comes home waits on the queue through a restart"),
        (1_314_952, "a PUT is under way when its site freezes, and is overtaken at the other"),
        (1_317_139, "a callee answers during a pause, shortly before the ring time ends"),
        (1_600_263, "a call comes home to a restarted site, and the link is cut again"),
        (1_600_653, "a callee answers during a pause behind a balancer of ours"),
        (1_600_954, "a BYE is forwarded while its call is given back"),
        (1_601_023, "the copy of a set-up is due during a long cut"),
        (1_702_416, "an offered INVITE is given back for a site that has just fallen silent"),
        (1_802_683, "phones behind a cut wake so many calls that a living home is given up"),
        (2_106_131, "a BYE is forwarded to a dying site that its token does not name"),
        (2_206_855, "a set-up stands still for minutes, while its twin begins and ends"),
        (2_617_016, "a fenced site has woken the trunk of a third one"),
        (2_619_866, "the shared address moves to a data centre that never heard of the call"),
        (3_006_548, "a false start stands still until the record of its twin is gone"),
        (3_019_527, "a balancer restarts with a takeover that its peer has undone"),
        (3_032_569, "a data centre is cut off just after the other site has stopped"),
        (3_044_542, "a copy crosses a link that is cut for its acknowledgement"),
        (3_047_164, "a site pauses briefly that one of two balancers has missed for long"),
        (3_104_769, "a BYE is forwarded over a link that stays cut"),
        (3_106_201, "a call has gone home with a leg of its backup site, and the link is cut"),
        (3_120_944, "a refresh is lost, and a later request is answered"),
        (3_157_359, "one call keeps the others on their way home until the link is cut"),
        (6_005_021, "a SUBSCRIBE comes to a site that has restarted between two pings"),
        (
            6_016_025,
            "a restarted site gets the first copy of an INVITE, and another one the second",
        ),
    ] {
        let complaints = run(seed, Weather::Stories, None, None).complaints;
        assert!(complaints.is_empty(), "{what}: {complaints:?}");
    }
}

#[test]
fn a_reinvite_that_waits_for_the_relay_in_an_overdue_copy_never_leaves() {
    let outcome = run(5_014_503, Weather::Stories, None, Some(Default::default()));
    assert!(outcome.complaints.is_empty(), "{:?}", outcome.complaints);
    let has = |text| outcome.trace.lines().iter().any(|line| line.contains(text));
    assert!(has("#6.1 < site 2: UPDATE | CSeq: 68"), "the seed has another story");
    assert!(!has("#6.1 < site 2: INVITE | CSeq: 3 "));
}

#[test]
fn a_call_that_wakes_again_and_again_is_refreshed_in_time() {
    let complaints = complaints_of(5_134, Weather::Flapping);
    assert!(complaints.is_empty(), "{complaints:?}");
}

#[test]
fn an_answer_that_came_during_a_pause_is_taken_before_the_ring_time_is_over() {
    let complaints = run(1_000_337, Weather::Flapping, None, None).complaints;
    assert!(complaints.is_empty(), "{complaints:?}");
}

#[test]
fn a_bye_that_is_lost_in_two_short_cuts_is_billed_from_its_first_copy() {
    let complaints = run(4_100_079, Weather::Flapping, None, None).complaints;
    assert!(complaints.is_empty(), "{complaints:?}");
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

#[test]
fn a_false_start_that_crosses_does_not_hide_its_twin_that_has_ended() {
    let complaints = complaints_of(900_519, Weather::Stories);
    assert!(complaints.is_empty(), "{complaints:?}");
}

#[test]
fn an_old_disk_neither_ends_a_registration_nor_brings_one_back() {
    for (seed, what) in [
        (108, "a restored copy expires while its home is silent"),
        (243, "a phone asks for its contacts after their end"),
        (278, "a registration begins anew while an expired one lies on the other disk"),
        (550, "a third site has heard that a restored copy woke"),
        (1_134, "it begins anew while its old end lies on the other disk"),
    ] {
        let complaints = run(seed, Weather::Blackout, None, None).complaints;
        assert!(complaints.is_empty(), "{what}: {complaints:?}");
    }
}

/// Runs a seed without disks and bills. They change its timing, on which its race depends.
fn complaints_of(seed: u64, weather: Weather) -> Vec<Complaint> {
    run_workloads(seed, weather, None, None, |_| {}).complaints
}

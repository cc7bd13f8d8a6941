//! A site merges after a pause or a fence, and its backup gives it no call before that.

use tier_protocol::{Condition, Fenced, MergeMessage, Progress, SiteOrder};

use super::*;

fn merge(message: MergeMessage) -> SiteMessage {
    SiteMessage::Merge { message }
}

fn merges(said: &[GateOutput]) -> Vec<MergeMessage> {
    let of = |message| match message {
        SiteMessage::Merge { message } => Some(message),
        _ => None,
    };
    to_site(said, THERE).into_iter().filter_map(of).collect()
}

fn last_page(ask: u64) -> SiteMessage {
    merge(MergeMessage::Page { ask, next: None, calls: Vec::new() })
}

fn condition(bench: &Bench) -> Condition {
    bench.gate.condition()
}

#[test]
fn only_the_answer_to_the_question_after_the_pause_ends_the_merge() {
    let mut bench = Bench::linked();
    let since = bench.now;
    bench.input(GateInput::Resumed { since });
    let said = bench.input(GateInput::Resumed { since });
    assert_eq!(merges(&said), [MergeMessage::Ask { ask: 2, cursor: None }]);
    bench.message(THERE, last_page(1));
    bench.pass(ms(500));
    assert!(condition(&bench).is_merging);
    let epoch = vocab::Epoch { n: 9, site: THERE };
    let calls = vec![(key(1), epoch)];
    let said = bench.message(THERE, merge(MergeMessage::Page { ask: 2, next: None, calls }));
    let [SiteInput::KeysetPage { entries }] = &to_replica(&said)[..] else { panic!("{said:?}") };
    assert_eq!((entries[0].key, entries[0].epoch), (key(1), epoch));
    assert!(condition(&bench).is_merging, "removals may still be on their way");
    bench.pass(ms(250));
    assert!(!condition(&bench).is_merging);
}

#[test]
fn a_site_goes_on_when_nobody_answers_and_does_not_ask_a_dead_one_again() {
    let mut bench = Bench::linked();
    bench.input(GateInput::Resumed { since: bench.now });
    bench.pass(ms(2_000));
    assert!(!condition(&bench).is_merging);
    assert_eq!(bench.gate.stats(bench.now).merges_unanswered, 1);
    bench.input(GateInput::Resumed { since: bench.now });
    assert!(!condition(&bench).is_merging);
}

#[test]
fn a_fence_is_answered_by_a_merge_that_began_after_it() {
    let mut bench = Bench::linked();
    bench.input(GateInput::Resumed { since: bench.now });
    bench.message(THERE, last_page(1));
    let said = bench.message(THERE, merge(MergeMessage::Fenced { id: 7 }));
    assert_eq!(merges(&said), [MergeMessage::Ask { ask: 2, cursor: None }]);
    assert_eq!(merges(&bench.pass(ms(300))), []);
    bench.message(THERE, last_page(2));
    assert_eq!(merges(&bench.pass(ms(250))), [MergeMessage::Merged { id: 7 }]);
    let said = bench.input(GateInput::Fenced(Fenced { site: HERE, by: THERE, id: 7 }));
    assert_eq!((merges(&said), condition(&bench).merged), (Vec::new(), vec![7]));
}

#[test]
fn a_fenced_site_is_told_so_and_gets_no_call_while_pings_name_the_fence() {
    let wants = |said: &[GateOutput]| {
        said.iter().rev().find_map(|output| match output {
            GateOutput::ToReplicas(SiteInput::Status { alive, .. }) => Some(alive[0].wants_calls()),
            _ => None,
        })
    };
    let mut bench = Bench::linked();
    let said = bench.input(GateInput::Fenced(Fenced { site: THERE, by: HERE, id: 7 }));
    assert_eq!((merges(&said), wants(&said)), (vec![MergeMessage::Fenced { id: 7 }], Some(false)));
    bench.pass(ms(1_000));
    bench.message(THERE, merge(MergeMessage::Merged { id: 7 }));
    assert_eq!(condition(&bench).merged, [7]);
    assert_eq!(wants(&bench.pass(ms(1_000))), Some(true));
}

fn take_over(bench: &mut Bench) {
    bench.input(GateInput::Fenced(Fenced { site: THERE, by: HERE, id: 7 }));
}

#[test]
fn engines_are_told_of_a_site_that_a_third_one_has_replaced() {
    for (by, fenced) in [(THIRD, &[THERE][..]), (HERE, &[])] {
        let mut bench = Bench::with(1, |config| config.peers = vec![THERE, THIRD]);
        bench.input(GateInput::Fenced(Fenced { site: THERE, by, id: 7 }));
        assert_eq!(condition(&bench).fenced, fenced);
    }
}

#[test]
fn a_silent_site_that_is_heard_again_is_asked_unless_it_has_restarted() {
    for (silent_ms, start, asks) in [(3_000, 1, true), (1_000, 1, false), (3_000, 2, false)] {
        let mut bench = Bench::linked();
        bench.pass(ms(silent_ms));
        let said = bench.hello(THERE, start, SiteState::Serving);
        assert_eq!(merges(&said).contains(&MergeMessage::Ask { ask: 1, cursor: None }), asks);
        assert_eq!(condition(&bench).is_merging, asks);
    }
}

#[test]
fn a_fenced_site_is_outranked_only_if_it_may_have_woken_calls_of_this_one() {
    let was_fenced = GateInput::Fenced(Fenced { site: HERE, by: THERE, id: 6 });
    let was_paused = GateInput::Resumed { since: Bench::new().now };
    for (before, silent_ms, outranks) in [
        (GateInput::Wake, 3_000, &[][..]),
        (GateInput::Wake, 9_000, &[THERE]),
        (was_fenced, 3_000, &[THERE]),
        (was_paused, 3_000, &[THERE]),
    ] {
        let mut bench = Bench::linked();
        bench.input(before);
        bench.pass(ms(silent_ms));
        assert_eq!(condition(&bench).outranks, []);
        take_over(&mut bench);
        assert_eq!(condition(&bench).outranks, outranks);
    }
}

#[test]
fn a_merge_or_a_restart_ends_the_outranking_and_the_restart_is_reported() {
    for (start, restarts) in [(1, vec![]), (2, vec![Epoch::of_start(THERE, 2)])] {
        let mut bench = Bench::linked();
        bench.pass(ms(9_000));
        take_over(&mut bench);
        bench.hello(THERE, start, SiteState::Serving);
        bench.message(THERE, last_page(1));
        bench.pass(ms(300));
        take_over(&mut bench);
        assert_eq!((condition(&bench).outranks, condition(&bench).restarts), (vec![], restarts));
    }
}

#[test]
fn a_site_that_was_taken_over_has_returned_when_every_partition_says_so() {
    let mut bench = Bench::with(1, |config| config.partitions = vec![ONLY, PartitionId(1)]);
    bench.up(THERE);
    take_over(&mut bench);
    let asks = |bench: &mut Bench| {
        let said = bench.pass_greeted(ms(3_000), THERE, SiteState::Serving);
        to_replica(&said).contains(&SiteInput::ProgressAsk)
    };
    for (partition, returned) in [(ONLY, &[][..]), (PartitionId(1), &[THERE])] {
        assert!(asks(&mut bench));
        let progress = Progress { returned: vec![THERE, THIRD], ..Progress::default() };
        let output = GateBound::Progress(Box::new(progress));
        bench.input(GateInput::FromReplica { partition, output });
        assert_eq!(condition(&bench).returned, returned);
    }
    assert!(!asks(&mut bench));
}

#[test]
fn an_order_lets_messages_wake_while_it_stands_and_is_reported_until_the_site_is_heard() {
    let told = |said: Vec<GateOutput>| {
        said.into_iter().rev().find_map(|output| {
            let GateOutput::ToEngine { message, .. } = output else { return None };
            let GateMessage::Sites { wakes_on_message, condition, .. } = message else {
                return None;
            };
            Some((wakes_on_message, condition?.activated))
        })
    };
    let mut bench = Bench::with(1, |it| it.activation = [(THERE, ActivationMode::Operator)].into());
    assert_eq!(told(bench.input(up(A))), Some((vec![], vec![])));
    let said = bench.input(GateInput::Order(SiteOrder::ActivateAll { site: THERE, force: false }));
    assert_eq!(told(said), Some((vec![THERE], vec![THERE])));
    let heard = Some(bench.stats().steering.standing.number);
    let done = GateBound::Progress(Box::new(Progress { heard, ..Progress::default() }));
    assert_eq!(told(bench.replica(done)), Some((vec![], vec![THERE])));
    assert_eq!(told(bench.up(THERE)), Some((vec![], vec![])));
}

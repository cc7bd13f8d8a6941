//! A site merges after a pause or a fence, and its backup gives it no call before that.

use tier_protocol::{Condition, Fenced, MergeMessage};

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

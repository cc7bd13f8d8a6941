//! Puts that await the backup site, the state of its link, and tentative calls.

use super::*;
use crate::stats::Unprotected;

fn mark(record: &mut Record, number: u16) {
    record.header.hints.push((number, Hint::Steady));
}

/// Begins a call with a put that awaits the backup site, and keeps its lock.
fn promise(bench: &mut Bench, number: u8) -> Vec<Output> {
    let (token, _) = bench.lock(A, key(number));
    let mut record = record(key(number), next_stamp(None, token), HERE);
    mark(&mut record, RecordHeader::WHOLE);
    let flags = PutFlags { awaits_backup: true, unreleased: true, ..BUSY };
    bench.command(A, Command::Put { cdrs: None, view: VIEW, record, base: None, flags });
    bench.said.clone()
}

fn answers(said: &[Output]) -> Vec<&'static str> {
    let name = |output: &Output| match output {
        Output::Reply { reply: Reply::Stored { .. }, .. } => Some("stored"),
        Output::Reply { reply: Reply::Unprotected { .. }, .. } => Some("unprotected"),
        Output::Reply { reply: Reply::Refused { .. }, .. } => Some("refused"),
        _ => None,
    };
    said.iter().filter_map(name).collect()
}

fn link(bench: &Bench) -> Option<(Duration, Unprotected)> {
    bench.stats().outbound[&THERE].protection.unprotected
}

#[test]
fn a_put_is_answered_when_its_whole_record_has_crossed() {
    let mut bench = Bench::linked();
    let said = promise(&mut bench, 1);
    assert!(answers(&said).is_empty() && answers(&bench.pass(ms(299))).is_empty());
    assert_eq!(bench.stats().outbound[&THERE].at_risk, 1, "a call in set-up counts");
    let crossed = bench.acknowledge(&said);
    assert!(matches!(&crossed[..], [Entry::Record(it)] if it.local == "transactions"));
    assert_eq!(answers(&bench.said), ["stored"]);
    assert_eq!(link(&bench), None);
}

#[test]
fn a_long_link_has_many_batches_on_its_way() {
    let mut bench = Bench::linked();
    for number in 0..50 {
        assert_eq!(batches(&promise(&mut bench, number)).len(), 1, "put {number}");
        bench.pass(ms(5));
    }
}

#[test]
fn puts_cross_at_once_after_a_quiet_moment_and_share_batches_under_load() {
    let mut bench = Bench::linked();
    bench.pass(ms(100));
    let sent = [1, 2, 3, 4, 5, 6].map(|number| batches(&promise(&mut bench, number)).len());
    assert_eq!(sent, [1, 1, 1, 1, 0, 0]);
    assert!(batches(&bench.pass(ms(1))).is_empty());
    let said = bench.pass(ms(1)).to_vec();
    assert_eq!((batches(&said).len(), bench.acknowledge(&said).len()), (1, 2));
}

#[test]
fn a_slow_link_costs_one_wait_and_protects_again_when_its_backlog_has_crossed() {
    let mut bench = Bench::linked();
    let first = promise(&mut bench, 1);
    assert_eq!(answers(&bench.pass(ms(300))), ["unprotected"]);
    bench.pass(ms(2_000));
    assert_eq!(answers(&promise(&mut bench, 2)), ["unprotected"]);
    bench.acknowledge(&first);
    assert_eq!(link(&bench), Some((ms(2_000), Unprotected::Slow)));
    let second = bench.pass(ms(1_000)).to_vec();
    assert!(link(&bench).is_some(), "the second put is still locked, and has not crossed");
    assert_eq!(bench.acknowledge(&second).len(), 1);
    bench.pass(ms(1_000));
    assert_eq!(link(&bench), None);
    assert!(answers(&promise(&mut bench, 3)).is_empty());
    let stats = bench.stats().outbound[&THERE].protection;
    assert_eq!((stats.lapses, stats.unprotected_puts), (1, 2));
    assert_eq!(stats.last_lapse, Some(Unprotected::Slow));
}

#[test]
fn a_link_that_falls_behind_twice_in_a_row_is_not_waited_for_between_its_gaps() {
    let mut bench = Bench::linked();
    for (number, is_distrusted) in [(1, false), (3, true)] {
        let slow = promise(&mut bench, number);
        bench.pass(ms(200));
        let prompt = promise(&mut bench, number + 1);
        bench.pass(ms(150));
        bench.acknowledge(&slow);
        bench.acknowledge(&prompt);
        bench.pass(ms(400));
        assert_eq!(link(&bench).is_some(), is_distrusted, "put {number}");
    }
    bench.pass(ms(600));
    assert_eq!(link(&bench), None);
}

#[test]
fn a_broken_link_ends_the_wait_at_once() {
    let mut bench = Bench::linked();
    promise(&mut bench, 1);
    bench.link_down(THERE);
    assert_eq!(answers(&bench.said), ["unprotected"]);
    assert_eq!(link(&bench), Some((ms(0), Unprotected::Away)));
    assert_eq!(bench.stats().outbound[&THERE].protection.last_lapse, Some(Unprotected::Away));
}

#[test]
fn a_wait_that_ran_out_during_a_pause_goes_on() {
    let mut bench = Bench::linked();
    let said = promise(&mut bench, 1);
    bench.now = bench.now + ms(500);
    assert!(answers(bench.input(Input::Wake)).is_empty());
    bench.acknowledge(&said);
    assert_eq!(answers(&bench.said), ["stored"]);
}

#[test]
fn a_site_that_asks_after_a_pause_releases_nothing_of_a_call_that_has_woken_elsewhere() {
    let mut bench = Bench::linked();
    let said = promise(&mut bench, 1);
    bench.now = bench.now + ms(5_000);
    bench.input(Input::Hold { until: bench.now + ms(300) });
    bench.acknowledge(&said);
    assert!(answers(&bench.said).is_empty());
    bench.store_dormant(record(key(1), stamp(65_538, THERE, 2), HERE));
    assert_eq!(answers(&bench.said), ["refused"]);
}

#[test]
fn a_tentative_twin_and_its_removal_end_no_call() {
    let mut bench = Bench::linked();
    let own = bench.turn(key(1), BUSY, |_| {});
    let mut twin = record(key(1), stamp(5 * 65_536, THERE, 1), THERE);
    mark(&mut twin, RecordHeader::TENTATIVE);
    let removal = Tombstone { key: key(1), stamp: twin.header.stamp }.of_copies();
    assert_eq!(bench.store_dormant(twin.clone()), DormantOutcome::Stale);
    bench.store_tombstone(key(1), removal.stamp);
    assert_eq!(bench.held(key(1)), Some(own));

    let mut bench = Bench::linked();
    bench.store_dormant(twin.clone());
    bench.store_tombstone(key(1), removal.stamp);
    assert_eq!(bench.store_dormant(twin), DormantOutcome::Stale, "it ends its own copy");
    let real = record(key(1), stamp(65_536, THIRD, 4), THIRD);
    assert_eq!(bench.store_dormant(real), DormantOutcome::Stored);
}

#[test]
fn a_call_that_ends_before_it_has_crossed_leaves_no_copy() {
    let mut bench = Bench::new();
    bench.turn(key(1), ENDED, |it| mark(it, RecordHeader::WHOLE));
    assert!(batches(&bench.alive(&[THERE])).is_empty());
    assert_eq!(bench.crossed(ms(1_000)), []);
}

#[test]
fn a_copy_that_came_late_gets_its_true_age_from_the_repetition() {
    let mut bench = Bench::linked();
    for (sent_ms, held_ms) in [(0, 0), (17_000, 17_000), (40, 17_000)] {
        let mut copy = from_there(1, 1);
        copy.header.age = ms(sent_ms);
        assert_eq!(bench.store_dormant(copy), DormantOutcome::Stored);
        assert_eq!(bench.replica.copy(bench.now, None, 1)[0].header.age, ms(held_ms));
    }
}

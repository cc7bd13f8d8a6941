//! The order in which records move, and how that work yields in a process that has its engine.

use vocab::{Label, LabelKind};

use super::*;
use crate::Congestion;

const PHONES: u32 = 20_000;
const CALLS: u32 = 2_000;
/// The emergency call has the highest key, and the phones have the lowest ones.
const EMERGENCY: u32 = PHONES + CALLS - 1;

fn relay() -> Label {
    Label::new(LabelKind::Relay, "one")
}

fn describe(record: &mut Record, number: u32) {
    let header = &mut record.header;
    if number < PHONES {
        return header.hints.push((RecordHeader::KEEPS_ALIVE, Hint::Steady));
    }
    header.schema = 2;
    header.hints = vec![(OF_CALLS, Hint::Steady)];
    let urgent = (number == EMERGENCY).then_some(Label::MOVES_FIRST);
    header.labels = [relay()].into_iter().chain(urgent).collect();
}

fn survivor(congestion: Congestion) -> Bench {
    let mut bench = Bench::new();
    bench.replica.note_congestion(congestion);
    bench.alive(&[]);
    bench
}

fn sleep(bench: &mut Bench, numbers: std::ops::Range<u32>) {
    for number in numbers {
        let mut record = record(wide_key(number), stamp(65_536, THERE, 1), THERE);
        describe(&mut record, number);
        bench.store_dormant(record.trimmed());
    }
}

fn talk(bench: &mut Bench) {
    for number in PHONES..PHONES + CALLS {
        bench.turn(wide_key(number), BOUNDARY, |record| describe(record, number));
    }
}

fn route(bench: &mut Bench) -> Vec<Output> {
    bench.input(Input::Routed { engine: A, homes: vec![THERE] }).to_vec()
}

fn order(bench: &mut Bench) -> Vec<Output> {
    bench.order(SiteOrder::ActivateAll { site: THERE, force: false })
}

fn nudge(bench: &mut Bench) -> Vec<Output> {
    let command = Command::Nudge { view: VIEW, key: key(0), labels: vec![relay()] };
    bench.input(Input::Command { engine: A, command }).to_vec()
}

/// Plays an engine that gives each record back at once. Returns the records of each millisecond.
fn work(bench: &mut Bench, said: &[Output], for_ms: usize) -> Vec<Vec<CallKey>> {
    let mut granted = VecDeque::from(grants(said));
    let mut turns = vec![Vec::new(); for_ms];
    for turn in &mut turns {
        while let Some(Grant { key, token, cause, record, .. }) = granted.pop_front() {
            turn.push(key);
            if cause == Cause::Activate {
                bench.activate(key, token, record.expect("it is dormant"), BOUNDARY);
                granted.extend(grants(&bench.said));
            }
            bench.unlock(A, key, token);
            granted.extend(grants(&bench.said));
        }
        granted.extend(grants(&bench.pass(ms(1))));
    }
    turns
}

fn are_calls(keys: &[CallKey]) -> bool {
    keys.iter().all(|key| *key >= wide_key(PHONES))
}

#[test]
fn an_emergency_call_wakes_first_and_phones_last_in_short_slices() {
    for begin in [route, order] {
        let mut bench = survivor(Congestion::Clear);
        sleep(&mut bench, 0..PHONES + CALLS);
        let said = begin(&mut bench);
        let turns = work(&mut bench, &said, 1_200);
        assert_eq!(turns.iter().map(Vec::len).max(), Some(32));
        let woken = turns.concat();
        assert_eq!(woken.len(), 22_000);
        assert_eq!(woken[0], wide_key(EMERGENCY));
        // Records that were queued in the same millisecond wake in the order of their keys.
        assert!(are_calls(&woken[..1_968]));
    }
}

#[test]
fn nudges_go_as_fast_as_the_process_allows_and_never_stop() {
    let cases = [(Congestion::Clear, 2_000), (Congestion::Messages, 400), (Congestion::Relay, 5)];
    for (congestion, in_100_ms) in cases {
        let mut bench = survivor(congestion);
        talk(&mut bench);
        let said = nudge(&mut bench);
        let nudged = work(&mut bench, &said, 100).concat();
        assert_eq!(nudged[0], wide_key(EMERGENCY));
        assert_eq!(nudged.len(), in_100_ms, "{congestion:?}");
    }
}

#[test]
fn nudges_overtake_the_phones_that_wake_and_an_emergency_call_waits_for_no_slice() {
    let mut bench = survivor(Congestion::Clear);
    talk(&mut bench);
    sleep(&mut bench, 0..1_000);
    assert_eq!(grants(&route(&mut bench)).len(), 32);
    let said = nudge(&mut bench);
    let turns = work(&mut bench, &said, 100);
    assert_eq!(turns[0], [wide_key(EMERGENCY)]);
    assert!(are_calls(&turns.concat()[..2_000]));
}

#[test]
fn pings_yield_to_messages_for_two_seconds_and_the_timers_of_calls_do_not() {
    let mut bench = survivor(Congestion::Messages);
    for number in [0, PHONES] {
        bench.turn(wide_key(number), BOUNDARY, |record| {
            describe(record, number);
            record.header.deadline = Some(ms(100));
        });
    }
    let mut due = |after| Vec::from_iter(grants(&bench.pass(ms(after))).iter().map(|it| it.key));
    assert_eq!(due(100), [wide_key(PHONES)]);
    assert_eq!(due(1_999), []);
    assert_eq!(due(1), [wide_key(0)]);
}

//! Calls are counted and nudged by their labels, wherever their records are and whoever leads.

use vocab::{Label, LabelKind};

use super::spill_pair::Tier;
use super::*;

fn alice() -> Label {
    Label::new(LabelKind::User, "alice")
}

fn relay() -> Label {
    Label::new(LabelKind::Relay, "one")
}

fn put(bench: &mut Bench, key: CallKey, flags: PutFlags, labels: &[Label]) {
    bench.turn(key, flags, |record| record.header.labels = labels.into());
}

fn sleep(bench: &mut Bench, number: u8, label: Label) {
    let mut record = from_there(number, 1);
    (record.header.schema, record.header.labels) = (2, [label].into());
    bench.store_dormant(record.trimmed());
}

fn count(view: ViewNumber) -> Command {
    Command::Count { view, key: key(0), turn: 1, labels: vec![alice()] }
}

/// Alice's calls at once, and those of the last minute.
fn counted(replies: &[Reply]) -> (u32, u32) {
    let [Reply::Counted { counts, .. }] = replies else { panic!("{replies:?}") };
    (counts[0].calls, counts[0].begun)
}

fn nudge(engine: EngineId) -> Input {
    let command = Command::Nudge { view: VIEW, key: key(0), labels: vec![relay()] };
    Input::Command { engine, command }
}

/// Unlocks the calls that were nudged, and returns them.
fn work(bench: &mut Bench, said: &[Output]) -> Vec<CallKey> {
    let unlock = |Grant { engine, key, token, cause, .. }| {
        assert_eq!(cause, Cause::Nudged);
        assert_eq!(bench.unlock(engine, key, token), []);
        key
    };
    grants(said).into_iter().map(unlock).collect()
}

fn nudged(bench: &mut Bench, input: Input) -> Vec<CallKey> {
    let said = bench.input(input).to_vec();
    work(bench, &said)
}

#[test]
fn a_call_counts_until_its_end_and_its_beginning_for_a_minute() {
    let mut bench = Bench::new();
    put(&mut bench, key(1), BUSY, &[alice()]);
    put(&mut bench, key(1), BOUNDARY, &[alice(), relay()]);
    put(&mut bench, key(2), BOUNDARY, &[Label::new(LabelKind::Peer, "alice")]);
    assert_eq!(counted(&bench.command(A, count(VIEW))), (1, 1));
    bench.pass(ms(30_000));
    put(&mut bench, key(1), BOUNDARY, &[alice(), alice()]);
    assert_eq!(counted(&bench.command(A, count(VIEW))), (2, 2), "a second caller in one record");
    // An older engine leaves the labels where they are.
    bench.turn(key(1), ENDED, |_| {});
    bench.turn(key(1), ENDED, |_| {});
    assert_eq!(counted(&bench.command(A, count(VIEW))), (0, 2));
    bench.pass(ms(30_000));
    assert_eq!(counted(&bench.command(A, count(VIEW))), (0, 1));
}

#[test]
fn a_call_of_another_site_counts_once_asleep_and_awake() {
    let mut bench = Bench::new();
    sleep(&mut bench, 1, alice());
    sleep(&mut bench, 2, alice());
    bench.take_over(key(1), BOUNDARY);
    assert_eq!(counted(&bench.command(A, count(VIEW))), (2, 0));
    bench.store_tombstone(key(2), stamp(65_536, THERE, 2));
    bench.delete(key(1));
    assert_eq!(counted(&bench.command(A, count(VIEW))), (0, 0));
}

#[test]
fn talking_calls_are_nudged_first_and_many_engines_nudge_once() {
    let mut bench = Bench::new();
    bench.input(Input::EngineUp { engine: B });
    put(&mut bench, key(1), BUSY, &[relay()]);
    put(&mut bench, key(2), BOUNDARY, &[relay()]);
    put(&mut bench, key(3), BOUNDARY, &[Label::new(LabelKind::Relay, "two")]);
    sleep(&mut bench, 4, relay());
    assert_eq!(nudged(&mut bench, nudge(A)), [key(2), key(1)]);
    assert_eq!(nudged(&mut bench, nudge(B)), []);
    assert_eq!(nudged(&mut bench, nudge(A)), [key(2), key(1)], "the first engine has news");
    put(&mut bench, key(2), BOUNDARY, &[]);
    assert_eq!(grants(&bench.pass(ms(3_000))), []);
    assert_eq!(nudged(&mut bench, nudge(B)), [key(1)], "it has not moved");
}

#[test]
fn many_calls_are_nudged_at_a_pace() {
    let mut bench = Bench::new();
    (0..120).for_each(|number| put(&mut bench, wide_key(number), BOUNDARY, &[relay()]));
    assert_eq!(grants(bench.input(nudge(A))).len(), 11);
    assert_eq!(grants(&bench.pass(ms(100))).len(), 100);
    assert_eq!(grants(&bench.pass(ms(400))).len(), 9);
}

#[test]
fn a_nudge_waits_for_a_lock_outlives_an_engine_and_delays_no_deadline() {
    let mut bench = Bench::new();
    put(&mut bench, key(1), BOUNDARY, &[relay()]);
    bench.turn(key(1), BOUNDARY, |record| record.header.deadline = Some(ms(50)));
    let (token, _) = bench.lock(A, key(1));
    assert_eq!(nudged(&mut bench, nudge(A)), []);
    let replies = bench.unlock(A, key(1), token);
    assert!(matches!(replies[..], [Reply::Granted { cause: Cause::Nudged, .. }]), "{replies:?}");
    bench.input(Input::EngineDown { engine: A });
    assert_eq!(nudged(&mut bench, Input::EngineUp { engine: B }), [key(1)]);
    assert_eq!(grants(&bench.pass(ms(50)))[0].cause, Cause::Due);
}

#[test]
fn an_engine_that_misses_a_ping_loses_its_locks_only_while_calls_move() {
    let mut bench = Bench::new();
    put(&mut bench, key(1), BOUNDARY, &[relay()]);
    bench.input(Input::EngineUp { engine: B });
    bench.lock(A, key(1));
    assert_eq!(bench.ask(B, key(1), false), []);
    assert!(grants(bench.input(Input::Overdue(vec![A]))).is_empty());

    assert_eq!(nudged(&mut bench, nudge(B)), []);
    let granted = grants(bench.input(Input::Overdue(vec![A])));
    assert_eq!((granted[0].engine, granted[0].key), (B, key(1)));
    let replies = bench.unlock(B, key(1), granted[0].token);
    let [Reply::Granted { cause: Cause::Nudged, token, .. }] = replies[..] else {
        panic!("{replies:?}");
    };
    bench.unlock(B, key(1), token);

    bench.pass(ms(10_000));
    bench.lock(A, key(1));
    assert_eq!(bench.ask(B, key(1), false), []);
    assert!(grants(bench.input(Input::Overdue(vec![A]))).is_empty());
}

#[test]
fn a_joiner_that_comes_to_lead_counts_and_nudges_a_spilled_call() {
    let (mut tier, joiner) = (Tier::new(), ReplicaId(3));
    tier.begin(key(1), |record| record.header.labels = [alice(), relay()].into());
    tier.pass(ms(120_000), true);
    tier.join(joiner);
    assert_eq!(tier.spilled(joiner), 1);
    tier.replies.clear();
    let command = count(tier.replicas[&joiner].view().number);
    tier.input(joiner, Input::Command { engine: A, command });
    assert_eq!(counted(&[tier.replies.remove(0).1]), (1, 0));

    tier.input(joiner, nudge(A));
    tier.lose_primary();
    tier.pass(ms(10), true);
    assert_eq!(tier.replies, []);
    tier.lose_primary();
    tier.pass(ms(10), true);
    assert!(matches!(tier.replies[..], [(_, Reply::Granted { cause: Cause::Nudged, .. })]));
}

#[test]
fn a_dormant_call_with_a_relay_wakes_as_soon_as_its_silent_home_is_routed_here() {
    let mut bench = Bench::new();
    bench.alive(&[]);
    sleep(&mut bench, 1, alice());
    sleep(&mut bench, 2, relay());
    assert_eq!(grants(&bench.pass(ms(1_000))), []);
    let granted = grants(bench.input(Input::Routed { engine: A, homes: vec![THERE] }));
    let woken: Vec<_> = granted.iter().map(|grant| (grant.key, grant.cause)).collect();
    assert_eq!(woken, [(key(2), Cause::Activate)]);
}

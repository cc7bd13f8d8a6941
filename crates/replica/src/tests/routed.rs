//! Calls of applications wake for their deadlines while their silent home is routed here.

use super::spill::Disk;
use super::*;

/// A call of the other site sleeps here, with a deadline.
fn sleep(bench: &mut Bench, number: u8, schema: u32, due_in_ms: u64) {
    let mut record = from_there(number, 1);
    record.header.schema = schema;
    record.header.crossing_deadline = Some(ms(due_in_ms));
    bench.store_dormant(record.trimmed());
}

fn route(bench: &mut Bench, home: SiteId) -> Vec<CallKey> {
    woken(bench.input(Input::Routed { engine: A, homes: vec![home] }))
}

fn woken(said: &[Output]) -> Vec<CallKey> {
    let woken = grants(said).into_iter().filter(|grant| grant.cause == Cause::Activate);
    woken.map(|grant| grant.key).collect()
}

#[test]
fn only_the_call_of_an_application_wakes_and_at_its_deadline() {
    let mut bench = Bench::new();
    bench.alive(&[]);
    sleep(&mut bench, 1, 1, 1_000);
    sleep(&mut bench, 2, 2, 1_000);
    route(&mut bench, THERE);
    assert!(bench.pass(ms(999)).is_empty());
    assert_eq!(bench.wake.0, bench.now + ms(1));
    let mut granted = grants(&bench.pass(ms(1)));
    let Grant { key: woken, token, cause, record, .. } = granted.pop().expect("it wakes");
    assert_eq!((woken, cause, granted.len()), (key(2), Cause::Activate, 0));
    bench.activate(woken, token, record.expect("it has one"), BOUNDARY);
    bench.unlock(A, woken, token);
    assert_eq!(bench.replica.partition.calls().alarms().of(woken), None);
}

#[test]
fn an_overdue_call_waits_for_the_route_of_its_own_home() {
    let mut bench = Bench::new();
    bench.alive(&[]);
    sleep(&mut bench, 1, 2, 3_000);
    route(&mut bench, THERE);
    assert!(bench.pass(ms(600_000)).is_empty(), "a route that is not repeated has ended");
    assert_eq!(route(&mut bench, THIRD), []);
    assert_eq!(route(&mut bench, THERE), [key(1)]);
}

#[test]
fn nothing_wakes_while_the_home_answers_or_its_batches_wait() {
    let mut bench = Bench::new();
    sleep(&mut bench, 1, 2, 0);
    sleep(&mut bench, 2, 2, 0);
    assert_eq!(route(&mut bench, THERE), [], "the gate has not said who answers");
    assert_eq!(woken(&bench.alive(&[THERE])), []);
    let said = bench.site(gate_status(Vec::new(), vec![THERE], Steering::default()));
    assert_eq!(woken(&said), []);
    bench.store_tombstone(key(1), stamp(65_536, THERE, 2));
    assert_eq!(bench.replica.partition.calls().alarms().of(key(1)), None);
    assert_eq!(woken(&bench.alive(&[])), [key(2)]);
}

#[test]
fn a_spilled_call_wakes_too_and_its_database_delays_no_other() {
    let (mut bench, mut disk) = (Bench::spilling(|_| {}), Disk::default());
    bench.alive(&[]);
    sleep(&mut bench, 1, 2, 600_000);
    sleep(&mut bench, 2, 1, 600_000);
    bench.pass_with(&mut disk, ms(599_000));
    // The same record comes a second time.
    sleep(&mut bench, 1, 2, 600_000);
    assert_eq!(bench.spilled(), 2);
    sleep(&mut bench, 3, 2, 1_100);
    route(&mut bench, THERE);
    assert_eq!(woken(&bench.pass_with(&mut disk, ms(999))), []);
    bench.message(crate::DatabaseMessage::Away);
    assert_eq!(woken(&bench.pass(ms(101))), [key(3)]);
    bench.message(crate::DatabaseMessage::Back);
    assert_eq!(woken(&bench.serve(&mut disk)), [key(1)]);
    assert_eq!(bench.spilled(), 1);
}

#[test]
fn no_call_wakes_by_its_deadline_while_a_balancer_hears_its_home() {
    let mut bench = Bench::new();
    bench.alive(&[]);
    sleep(&mut bench, 1, 2, 100);
    bench.input(Input::Heard { engine: B, homes: vec![THERE] });
    route(&mut bench, THERE);
    assert_eq!(woken(&bench.pass(ms(999))), []);
    assert_eq!(woken(&bench.pass(ms(1))), [key(1)]);
}

#[test]
fn a_route_ends_what_its_engine_has_said_of_the_home_before() {
    let mut bench = Bench::new();
    bench.alive(&[]);
    sleep(&mut bench, 1, 2, 100);
    bench.input(Input::Heard { engine: A, homes: vec![THERE] });
    route(&mut bench, THERE);
    assert_eq!(woken(&bench.pass(ms(100))), [key(1)]);
}

#[test]
fn a_hold_puts_a_deadline_off_until_it_ends() {
    let mut bench = Bench::new();
    bench.alive(&[]);
    sleep(&mut bench, 1, 2, 100);
    route(&mut bench, THERE);
    let until = bench.now + ms(400);
    bench.input(Input::Hold { until });
    assert_eq!(woken(&bench.pass(ms(399))), []);
    assert_eq!(bench.wake.0, until);
    assert_eq!(woken(&bench.pass(ms(1))), [key(1)]);
}

//! Deadlines, and calls handed because of them.

use std::collections::BTreeSet;

use super::*;

fn due_in(after: u64) -> impl Fn(&mut Record) {
    move |record| record.header.deadline = Some(ms(after))
}

#[test]
fn a_deadline_hands_the_call_once_and_on_time() {
    let mut bench = Bench::new();
    bench.turn(key(1), BUSY, due_in(500));
    assert!(bench.pass(ms(499)).is_empty());
    let said = bench.pass(ms(1));
    let Grant { engine, token, cause, record, .. } = grants(&said)[0].clone();
    assert_eq!((engine, cause), (A, Cause::Due));
    assert_eq!(record.as_ref().expect("held").header.age, ms(500));
    let next = bench.put_next(key(1), token, record, BUSY, due_in(1_000));
    bench.unlock(A, key(1), token);
    assert!(bench.pass(ms(999)).is_empty());
    assert_eq!(grants(&bench.pass(ms(1)))[0].record.as_ref().expect("held").header.stamp, next);
}

#[test]
fn records_that_only_linger_are_handed_together_and_never_early() {
    let mut bench = Bench::new();
    for (number, after) in [(1, 1_001), (2, 1_025), (3, 1_026)] {
        bench.turn(key(number), BUSY, |record| {
            record.header.deadline = Some(ms(after));
            record.header.hints.push((RecordHeader::ONLY_LINGERS, Hint::Busy));
        });
    }
    let handed = [1_024, 1, 24, 1].map(|time| grants(&bench.pass(ms(time))).len());
    assert_eq!(handed, [0, 2, 0, 1]);
}

#[test]
fn a_deadline_that_passes_under_a_lock_is_handed_after_it_if_still_due() {
    let mut bench = Bench::new();
    bench.turn(key(1), BUSY, due_in(500));
    let (token, _) = bench.lock(A, key(1));
    assert!(bench.pass(ms(2_000)).is_empty());
    bench.unlock(A, key(1), token);
    assert_eq!(grants(&bench.said)[0].cause, Cause::Due);
    let Grant { token, record, .. } = grants(&bench.said)[0].clone();
    // The holder settled it: nothing more is due.
    bench.put_next(key(1), token, record, BUSY, |record| record.header.deadline = None);
    bench.unlock(A, key(1), token);
    assert!(bench.pass(ms(60_000)).is_empty());
}

#[test]
fn a_due_call_is_handed_between_an_unlock_and_a_lock_that_share_a_drain() {
    let mut bench = Bench::new();
    bench.turn(key(1), BUSY, due_in(500));
    let (token, _) = bench.lock(A, key(1));
    assert!(bench.pass(ms(2_000)).is_empty());
    let command = Command::Unlock { view: VIEW, key: key(1), token };
    bench.replica.handle_input(bench.now, Input::Command { engine: A, command });
    bench.ask(A, key(1), false);
    let causes: Vec<_> = grants(&bench.said).iter().map(|grant| grant.cause).collect();
    assert_eq!(causes, [Cause::Due]);
}

#[test]
fn a_due_call_whose_engine_dies_goes_to_another() {
    let mut bench = Bench::new();
    bench.turn(key(1), BUSY, due_in(500));
    bench.input(Input::EngineUp { engine: B });
    bench.pass(ms(500));
    let holder = bench.replica.get(bench.now, key(1)).and_then(|s| s.summary.locked_by);
    let holder = holder.expect("handed");
    bench.input(Input::EngineDown { engine: holder });
    let granted = grants(&bench.said);
    assert_eq!(granted[0].cause, Cause::Due);
    assert_ne!(granted[0].engine, holder);
}

#[test]
fn a_due_call_waits_for_an_engine() {
    let mut bench = Bench::new();
    bench.turn(key(1), BUSY, due_in(500));
    bench.input(Input::EngineDown { engine: A });
    assert!(bench.pass(ms(10_000)).is_empty());
    bench.input(Input::EngineUp { engine: B });
    assert_eq!(grants(&bench.said)[0].cause, Cause::Due);
}

#[test]
fn a_due_call_that_comes_back_as_it_went_is_not_handed_at_once() {
    let mut bench = Bench::new();
    bench.turn(key(1), BUSY, due_in(500));
    let said = bench.pass(ms(500));
    bench.unlock(A, key(1), grants(&said)[0].token);
    assert!(bench.said.is_empty());
    assert!(bench.pass(ms(999)).is_empty());
    assert_eq!(grants(&bench.pass(ms(1))).len(), 1);
}

#[test]
fn the_age_that_a_record_comes_with_counts() {
    let mut bench = Bench::new();
    let mut record = from_there(1, 1);
    record.header.age = ms(30_000);
    record.header.deadline = Some(ms(40_000));
    record.header.crossing_deadline = record.header.deadline;
    bench.store_dormant(record);
    let (token, held) = bench.lock(A, key(1));
    let held = held.expect("dormant");
    assert_eq!(held.header.age, ms(30_000));
    bench.activate(key(1), token, held, BUSY);
    bench.unlock(A, key(1), token);
    // The activation put is a put of its own: its deadline counts from there.
    assert!(bench.pass(ms(39_999)).is_empty());
    assert_eq!(grants(&bench.pass(ms(1)))[0].cause, Cause::Due);
}

/// Calls of the other site sleep here, each with a deadline in a second.
fn sleeping(bench: &mut Bench, calls: u8) {
    for number in 1..=calls {
        let mut record = from_there(number, 1);
        record.header.hints = vec![(OF_CALLS, Hint::Steady)];
        record.header.deadline = Some(ms(1_000));
        record.header.crossing_deadline = Some(ms(1_000));
        bench.store_dormant(record);
    }
}

/// Messages of phones wake these calls.
fn wake_by_message(bench: &mut Bench, numbers: impl IntoIterator<Item = u8>) {
    numbers.into_iter().for_each(|number| wake(bench, number, BUSY));
}

fn wake(bench: &mut Bench, number: u8, flags: PutFlags) {
    let (token, held) = bench.lock(A, key(number));
    bench.put_next(key(number), token, held, flags, |record| {
        record.header.stamp.epoch = record.header.stamp.epoch.woken_at(HERE);
        (record.header.deadline, record.header.crossing_deadline) = (None, None);
    });
    bench.unlock(A, key(number), token);
}

#[test]
fn a_dormant_call_fires_no_timer_while_its_home_answers() {
    let mut bench = Bench::linked();
    sleeping(&mut bench, 4);
    assert!(bench.pass(ms(600_000)).is_empty());
    bench.alive(&[]);
    wake_by_message(&mut bench, 2..=4);
    let said = bench.pass(ms(60_000));
    assert_eq!(
        grants(&said)[0].cause,
        Cause::Activate,
        "a home that is given up keeps no deadline"
    );
}

/// The home is silent: it may be cut off and go on serving. Woken here, the call would live twice.
#[test]
fn a_dormant_call_of_a_silent_home_fires_no_timer_however_long() {
    let mut bench = Bench::linked();
    sleeping(&mut bench, 1);
    bench.alive(&[]);
    assert!(bench.pass(ms(24 * 3_600_000)).is_empty());
}

#[test]
fn a_silent_home_is_given_up_by_one_call_in_ten_and_not_by_a_stray() {
    let mut bench = Bench::linked();
    sleeping(&mut bench, 40);
    // Registrations are no calls, however many they are.
    for number in 100..110 {
        bench.store_dormant(from_there(number, 1));
    }
    bench.alive(&[]);
    wake_by_message(&mut bench, 1..=3);
    assert!(bench.pass(ms(600_000)).is_empty());
    wake_by_message(&mut bench, [4]);
    let said = bench.pass(ms(60_000));
    let woken: BTreeSet<CallKey> = grants(&said).into_iter().map(|grant| grant.key).collect();
    assert_eq!(woken.len(), 36);
}

#[test]
fn a_cut_link_gives_no_home_up() {
    let registrations: fn(&mut Bench) = |bench| {
        for number in 100..110 {
            bench.store_dormant(from_there(number, 1));
            wake(bench, number, BUSY);
        }
    };
    let unheard: fn(&mut Bench) = |bench| {
        (1..=4).for_each(|number| wake(bench, number, PutFlags { wakes_unheard: true, ..BUSY }));
    };
    let strays: fn(&mut Bench) = |bench| wake_by_message(bench, 1..=2);
    for during_the_cut in [registrations, unheard, strays] {
        let mut bench = Bench::new();
        sleeping(&mut bench, 5);
        during_the_cut(&mut bench);
        assert!(bench.pass(ms(600_000)).is_empty());

        let mut bench = Bench::new();
        bench.replica.plant(crate::Planted::EveryWakingCounts);
        sleeping(&mut bench, 5);
        during_the_cut(&mut bench);
        assert!(!bench.pass(ms(600_000)).is_empty());
    }
}

#[test]
fn an_order_gives_a_home_up_until_it_answers() {
    for answers in [false, true] {
        let mut bench = Bench::new();
        bench.order(SiteOrder::ActivateAll { site: THERE, force: false });
        bench.order(SiteOrder::StopActivating { site: THERE });
        if answers {
            bench.alive(&[THERE]);
            bench.alive(&[]);
        }
        sleeping(&mut bench, 1);
        assert_eq!(grants(&bench.pass(ms(61_000))).is_empty(), answers);
    }
}

/// What woke while the site was silent before says nothing of this time.
#[test]
fn a_home_that_answered_again_is_given_up_anew() {
    let mut bench = Bench::new();
    sleeping(&mut bench, 5);
    bench.alive(&[]);
    wake_by_message(&mut bench, 1..=3);
    bench.alive(&[THERE]);
    bench.alive(&[]);
    assert!(bench.pass(ms(600_000)).is_empty());
}

#[test]
fn a_dormant_call_of_a_home_given_up_wakes_only_after_its_last_deadline_and_the_bound() {
    let mut bench = Bench::new();
    sleeping(&mut bench, 4);
    wake_by_message(&mut bench, 2..=4);
    assert!(bench.pass(ms(60_999)).is_empty());
    assert_eq!(grants(&bench.pass(ms(1))).len(), 1);
}

#[test]
fn calls_handed_at_a_time_are_bounded() {
    let mut bench = Bench::with(|config| config.limits.handed_max = 3);
    for number in 0..10 {
        bench.turn(key(number), BUSY, due_in(500));
    }
    let mut granted = grants(&bench.pass(ms(500)));
    assert_eq!(granted.len(), 3);
    let mut seen = 0;
    while let Some(Grant { key, token, record, .. }) = granted.pop() {
        seen += 1;
        bench.put_next(key, token, record, BUSY, |record| record.header.deadline = None);
        bench.unlock(A, key, token);
        granted.extend(grants(&bench.said));
    }
    assert_eq!(seen, 10);
    assert_eq!(bench.stats().handed, 0);
}

#[test]
fn engines_take_turns() {
    let mut bench = Bench::new();
    bench.input(Input::EngineUp { engine: B });
    for number in 0..4 {
        bench.turn(key(number), BUSY, due_in(500));
    }
    let granted = grants(&bench.pass(ms(500)));
    let to_a = granted.iter().filter(|grant| grant.engine == A).count();
    assert_eq!((granted.len(), to_a), (4, 2));
}

#[test]
fn a_resume_that_puts_nothing_delays_no_deadline_of_an_application() {
    let mut bench = Bench::new();
    let (token, held) = bench.lock(A, key(1));
    bench.put_next(key(1), token, held, UNRELEASED, |record| {
        (record.header.schema, record.header.deadline) = (2, Some(ms(250)));
    });
    bench.input(Input::EngineUp { engine: B });
    let Grant { token, cause, .. } = grants(bench.input(Input::EngineDown { engine: A })).remove(0);
    assert_eq!(cause, Cause::Resume);
    bench.unlock(B, key(1), token);
    assert_eq!(grants(&bench.pass(ms(250)))[0].cause, Cause::Due);
}

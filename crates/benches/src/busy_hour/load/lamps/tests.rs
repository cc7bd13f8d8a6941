//! A lamp that does not follow the calls of its colleague is found.

use super::*;

const COLLEAGUE: User = User(7);

fn dark_lamp(now: Instant) -> Lamps {
    let mut lamps = Lamps::default();
    lamps.add(COLLEAGUE);
    assert_eq!(lamps.count_right(now), 0);
    lamps.show(0, false, now);
    lamps
}

fn faults_at(lamps: &mut Lamps, now: Instant) -> Vec<String> {
    let mut tally = Tally::default();
    lamps.check(now, &mut tally);
    tally.faults.into_keys().collect()
}

#[test]
fn a_lamp_that_misses_a_whole_call_is_named_twice() {
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let mut lamps = dark_lamp(start);
    lamps.expect(COLLEAGUE, Change::Dialled, at(1));
    lamps.expect(COLLEAGUE, Change::HungUp, at(2));
    assert_eq!(faults_at(&mut lamps, at(4)), ["a lamp did not go on with a call"]);
    assert_eq!(faults_at(&mut lamps, at(5)), ["a lamp did not go off after a call"]);
}

#[test]
fn a_lamp_must_stay_on_until_the_last_call_ends() {
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let mut lamps = dark_lamp(start);
    lamps.expect(COLLEAGUE, Change::Dialled, at(1));
    lamps.show(0, true, at(2));
    lamps.expect(COLLEAGUE, Change::Dialled, at(5));
    lamps.expect(COLLEAGUE, Change::HungUp, at(6));
    assert!(faults_at(&mut lamps, at(10)).is_empty());
    assert_eq!(lamps.count_right(at(10)), 1);
    lamps.show(0, false, at(10));
    assert_eq!(lamps.count_right(at(10)), 0);
}

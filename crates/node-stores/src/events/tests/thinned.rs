//! A full store deletes other events before trunk legs, and tells their readers.

use super::*;

const CALLS: u64 = 900;
/// The calls take nine days.
const CALL_EVERY_MS: u64 = DAY_MS / 100;

/// Appends calls whose beginnings and ends are in chunks of their own, as on a quiet day.
fn append_calls(store: &mut Store, numbers: std::ops::Range<u64>) {
    let name = |n: u64| (n + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_string();
    for number in numbers {
        let ms = number * CALL_EVERY_MS;
        let mut events = call(&name(number), &name(!number / 2), ms..ms + 1);
        let end = events.split_off(1);
        store.append(ms, events);
        store.append(ms + 1, end);
    }
}

#[test]
fn trunk_legs_outlast_other_events_with_their_positions_and_reach_an_empty_store() {
    let all = Filter::default();
    let legs = Filter { types: vec!["trunk_leg".into()], ..Filter::default() };
    let mut roomy = Store::with_bound(1, "thinned", u64::MAX);
    append_calls(&mut roomy, 0..CALLS);
    let needed = locked(&roomy.shared.status).unwrap().bytes;

    let mut full = Store::with_bound(2, "thinned", needed / 100 * 85);
    append_calls(&mut full, 0..20);
    let first_legs = full.page(&legs, None).unwrap();
    let first_events = full.page(&all, None).unwrap();
    append_calls(&mut full, 20..CALLS);
    assert!(full.shared.counts.thinned.load(Ordering::Relaxed) > 0);
    assert_eq!(full.shared.counts.deleted_early.load(Ordering::Relaxed), 0);

    let mut replaced = Store::with_bound(3, "thinned", u64::MAX);
    while replaced.ask::<Held>(&Question::Held).cursor != full.ask::<Held>(&Question::Held).cursor {
        replaced.fetch(&full);
    }
    for store in [&full, &replaced] {
        let rest = store.rest(&legs, Some(first_legs.cursor.clone()));
        assert_eq!([first_legs.events.clone(), rest].concat(), roomy.rest(&legs, None));
        let late = store.page(&all, Some(first_events.cursor.clone())).unwrap_err();
        let newest = store.rest(&all, Some(late.resume));
        assert!(newest.len() >= 300 && roomy.all().ends_with(&newest), "{}", newest.len());
    }
}

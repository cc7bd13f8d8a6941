//! A reader follows two stores that lag, die and forget.

use super::*;

type Store = MemoryLogs<u64>;

fn page(stores: &[&Store], cursor: Option<&Cursor>, limit: usize) -> Result<Page<u64>, TooLate> {
    let cursor = cursor.map(|cursor| cursor.to_string().parse().expect("it is a cursor"));
    let mut reading = Reading::new(cursor, limit);
    for store in stores {
        let (cursor, limit) = reading.question();
        reading.take(store.read(cursor, limit));
    }
    reading.finish()
}

fn carry(from: &Store, to: &mut Store, limit: usize) {
    to.extend(from.read(&to.held(), limit));
}

fn filled(site: u16, events: impl Iterator<Item = u64>) -> Store {
    let mut store = Store::new(site, 1);
    events.for_each(|event| store.append(event, event));
    store
}

#[test]
fn a_reader_that_changes_hosts_gets_each_event_once() {
    for limit in 1..6 {
        let mut a = filled(1, 1..20);
        let mut b = filled(2, 20..30);
        let mut cursor = None;
        let mut all = Vec::new();
        for turn in 0..90 {
            let reachable: [&[&Store]; 3] = [&[&a], &[&b], &[&b, &a]];
            let stores = reachable[turn % 3];
            let page = page(stores, cursor.as_ref(), limit).expect("nothing was deleted");
            assert!(page.events.len() <= limit);
            all.extend(page.events);
            cursor = Some(page.cursor);
            carry(&a, &mut b, 2);
            carry(&b, &mut a, 1);
        }
        all.sort_unstable();
        assert_eq!(all, Vec::from_iter(1..30));
    }
}

#[test]
fn a_store_from_a_snapshot_gets_the_rest_of_its_log_after_an_event_of_its_own() {
    let mut b = Store::new(2, 1);
    carry(&filled(1, 1..6), &mut b, 9);
    let mut a = filled(1, 1..3);
    a.reopen(1, 2);
    a.confirm(&[b.held()]);
    a.append(9, 9);
    carry(&b, &mut a, 9);
    assert_eq!(page(&[&a], None, 9).expect("a page").events, [1, 2, 3, 4, 5, 9]);
}

#[test]
fn only_the_copies_that_their_log_has_not_brought_are_adopted() {
    let mut b = Store::new(2, 1);
    b.keep_copy(1, 1);
    b.keep_copy(2, 2);
    carry(&filled(1, 1..2), &mut b, 9);
    b.adopt(ADOPTED_AFTER_MS);
    assert_eq!(page(&[&b], None, 9).expect("a page").events, [1]);
    b.adopt(ADOPTED_AFTER_MS + 2);
    assert_eq!(page(&[&b], None, 9).expect("a page").events, [1, 2]);
}

#[test]
fn a_reader_is_too_late_only_if_no_store_has_what_follows() {
    let mut a = filled(1, 1..10);
    let mut b = Store::new(2, 1);
    carry(&a, &mut b, 99);
    let cursor = page(&[&a], None, 2).expect("a page").cursor;
    a.delete_before(7);
    for stores in [[&a, &b], [&b, &a]] {
        assert_eq!(page(&stores, Some(&cursor), 2).expect("b has them").events, [3, 4]);
    }
    let mut replaced = Store::new(2, 2);
    carry(&a, &mut replaced, 99);
    let late = page(&[&replaced, &a], Some(&cursor), 2).expect_err("they are gone");
    assert_eq!(late.missed_until_ms, 6);
    assert_eq!(page(&[&a], Some(&late.resume), 9).expect("a page").events, [7, 8, 9]);
    assert_eq!(page(&[&a], None, 9).expect("a new reader misses nothing").events, [7, 8, 9]);
}

#[test]
fn a_cursor_that_was_cut_short_is_refused() {
    let text = filled(1, 1..10).held().to_string();
    assert!((0..text.len()).all(|end| text[..end].parse::<Cursor>().is_err()));
}

#[test]
fn a_log_that_nobody_has_is_out_of_reach_until_all_stores_have_denied_it() {
    let cursor = filled(1, 1..3).held();
    let other = filled(2, 3..4);
    let named = page(&[&other], Some(&cursor), 9).expect("a page").out_of_reach;
    assert_eq!(named[0].logs, ["1-1"]);
    let mut reading = Reading::new(Some(cursor.clone()), 9);
    reading.take(other.read(&cursor, 9));
    reading.note_all_asked(7);
    assert_eq!(reading.finish(), Err(TooLate { missed_until_ms: 7, resume: Cursor::default() }));
}

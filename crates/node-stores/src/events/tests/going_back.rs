//! A store whose disk has gone back to a snapshot gets the rest of its log again.

use super::*;

impl Store {
    fn among_peers(site: u16, scratch: Scratch) -> Self {
        let store = Self::in_folder(site, scratch);
        store.shared.is_log_in_doubt.store(true, Ordering::Relaxed);
        store
    }

    fn confirm_by(&mut self, other: &Self) {
        let held: Held = other.ask(&Question::Held);
        self.writer.take(START_MS, Job::Confirm(vec![held.cursor]));
    }

    fn filled_logs(&self) -> usize {
        self.ask::<Held>(&Question::Held).cursor.logs().count()
    }

    fn conversations(&self) -> Vec<String> {
        let legs = Filter { types: vec!["trunk_leg".into()], ..Filter::default() };
        let mut all = Vec::from_iter(self.rest(&legs, None).into_iter().map(|it| it.conversation));
        all.sort();
        all
    }
}

/// Store a with the call `before`, as it was before the call `lost`; and store b with both.
fn reverted(name: &str) -> [Store; 2] {
    let mut a = Store::new(1, name);
    a.append(1_000, call("before", MOBILE, 0..1_000));
    let scratch = a.stop();
    let snapshot = Scratch::new(&format!("events-{name}-snapshot"));
    for file in std::fs::read_dir(scratch.path()).unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), snapshot.path().join(file.file_name())).unwrap();
    }
    let mut a = Store::in_folder(1, scratch);
    a.append(5_000, call("lost", MOBILE, 0..5_000));
    let mut b = Store::new(2, name);
    b.fetch(&a);
    [Store::among_peers(1, snapshot), b]
}

#[test]
fn a_call_before_the_other_store_answers_leaves_no_hole_whatever_the_clock_says() {
    for now_ms in [9_000, 2_000] {
        let [mut a, mut b] = reverted("hole");
        a.confirm_by(&b);
        a.append(now_ms, call("next", MOBILE, 0..now_ms));
        a.fetch(&b);
        b.fetch(&a);
        for store in [a, b] {
            assert_eq!(store.conversations(), ["before", "lost", "next"]);
        }
    }
}

#[test]
fn a_store_that_has_caught_up_goes_on_with_its_log() {
    let [mut a, b] = reverted("confirmed");
    a.fetch(&b);
    a.confirm_by(&b);
    a.append(9_000, call("next", MOBILE, 0..9_000));
    assert_eq!(a.conversations(), ["before", "lost", "next"]);
    assert_eq!(a.filled_logs(), 1);
}

#[test]
fn starts_without_the_other_store_begin_a_bounded_number_of_logs() {
    let mut store = Store::among_peers(1, Scratch::in_memory("events-many-starts"));
    for ms in 0..102 {
        store = Store::among_peers(1, store.stop());
        store.append(ms, call(&format!("c{ms}"), MOBILE, 0..ms));
        store.append(ms, call(&format!("d{ms}"), MOBILE, 0..ms));
    }
    assert_eq!(store.filled_logs(), 100);
    assert_eq!(store.shared.counts.logs_refused.load(Ordering::Relaxed), 1);
    assert_eq!(store.conversations().len(), 204);
}

#[test]
fn a_backup_of_many_pages_brings_all_events_back_with_their_cursors_and_figures() {
    let mut old = Store::with_bound(1, "saved", u64::MAX);
    for round in 0..1_100 {
        old.append(round, call(&format!("c{round}"), MOBILE, round..round).split_off(2));
    }
    let cursor = old.page(&Filter::default(), None).unwrap().cursor;
    let scratch = Scratch::new("events-restored");
    let mut pages = copy::Pages::open(old.scratch.path()).unwrap();
    let mut filling = copy::Filling::open(scratch.path(), 1).unwrap();
    while let Some(page) = pages.next_page().unwrap() {
        filling.take(&page).unwrap();
        assert_eq!(filling.take(&page).unwrap(), 0);
    }
    drop(filling);
    let new = Store::in_folder(1, scratch);
    let rest = new.rest(&Filter::default(), Some(cursor.clone()));
    assert_eq!(rest.len(), 1_093);
    assert_eq!(rest, old.rest(&Filter::default(), Some(cursor)));
    let to_ms = START_MS + HOUR_MS;
    let of = "trunk".into();
    let query = FiguresQuery { of, tenant: None, from_ms: START_MS, to_ms, step_ms: HOUR_MS };
    let figures = Question::Figures(query, 0);
    assert_eq!(new.bytes(&figures), old.bytes(&figures));
}

//! Stores whose writers are stepped by hand, in virtual time.

mod going_back;
mod steps;
mod thinned;

use admin_api::call_event::{Admitted, CallEvent, Ended, Happened, TrunkLeg};
use admin_api::feed::{self, Cursor, Figures, FiguresQuery, Page, Reading, Search, TooLate};
use serde::de::DeserializeOwned;
use test_support::scratch::Scratch;

use super::item::Item;
use super::*;
use steps::{EPOCH, end, step};

/// A whole hour, long before any clock that runs these tests.
const START_MS: u64 = 1_782_000_000_000;
const HOUR_MS: u64 = 3_600_000;
const MOBILE: &str = "+491712345678";

struct Store {
    shared: Arc<Shared>,
    writer: Writer,
    lives: Arc<Mutex<BTreeMap<String, Life>>>,
    scratch: Scratch,
}

fn settings(site: u16, scratch: &Scratch) -> Settings {
    Settings {
        keep_ms: 30 * DAY_MS,
        bytes_max: 256 << 10,
        ..Settings::of_folder(scratch.path(), site)
    }
}

impl Store {
    fn new(site: u16, name: &str) -> Self {
        Self::in_folder(site, Scratch::new(&format!("events-{name}-{site}")))
    }

    fn in_folder(site: u16, scratch: Scratch) -> Self {
        let lives = Arc::new(Mutex::new(BTreeMap::new()));
        let told = lives.clone();
        let mut settings = settings(site, &scratch);
        settings.lives = Box::new(move || locked(&told).clone());
        let shared = Arc::new(Shared::new(settings));
        Self { writer: Writer::new(shared.clone()), shared, lives, scratch }
    }

    fn with_bound(site: u16, name: &str, bytes_max: u64) -> Self {
        let scratch = Scratch::in_memory(&format!("events-{name}-{site}"));
        let shared = Arc::new(Shared::new(Settings { bytes_max, ..settings(site, &scratch) }));
        Self { writer: Writer::new(shared.clone()), shared, lives: Arc::default(), scratch }
    }

    fn stop(self) -> Scratch {
        self.scratch
    }

    /// `ms` counts from [`START_MS`], like all times below.
    fn append(&mut self, ms: u64, events: Vec<CallEvent>) {
        events.into_iter().for_each(|event| self.writer.take_own(Item::of_event(event)));
        self.writer.write(START_MS + ms, Duration::from_millis(ms)).unwrap();
    }

    fn bytes(&self, question: &Question) -> Bytes {
        self.shared.read(|database| question.answer(database, false)).unwrap()
    }

    fn ask<T: DeserializeOwned>(&self, question: &Question) -> T {
        serde_json::from_slice(&self.bytes(question)).unwrap()
    }

    fn fetch(&mut self, other: &Self) {
        let held: Held = self.ask(&Question::Held);
        let chunks = other.bytes(&Question::Chunks(held.cursor));
        self.writer.extend(START_MS, &held.log, &chunks).unwrap();
    }

    fn page(&self, filter: &Filter, cursor: Option<Cursor>) -> Result<Page<CallEvent>, TooLate> {
        let mut reading = Reading::new(cursor, 7);
        let (cursor, limit) = reading.question();
        reading.take(self.ask(&Question::Events(filter.clone(), cursor.clone(), limit)));
        reading.finish()
    }

    fn rest(&self, filter: &Filter, cursor: Option<Cursor>) -> Vec<CallEvent> {
        let mut page = self.page(filter, cursor).unwrap();
        if page.more {
            page.events.extend(self.rest(filter, Some(page.cursor)));
        }
        page.events
    }

    fn all(&self) -> Vec<CallEvent> {
        self.rest(&Filter::default(), None)
    }

    fn search(&self, viewer: &Viewer, text: &str, time: std::ops::Range<u64>) -> Vec<String> {
        let search = Search {
            text: Some(text.into()),
            from_ms: Some(START_MS + time.start),
            to_ms: Some(START_MS + time.end),
            limit: 100,
            ..Search::default()
        };
        let found = feed::conversations(self.ask(&Question::Search(viewer.clone(), search)), 100);
        found.iter().map(|events| events[0].conversation.clone()).collect()
    }
}

/// A call from a trunk to the tenant `a.test`: its admission, its end and its leg.
fn call(name: &str, from: &str, time: std::ops::Range<u64>) -> Vec<CallEvent> {
    let event = |part: &str, ms: u64, what| CallEvent {
        id: format!("{name}-{part}"),
        rank: "5".into(),
        conversation: name.into(),
        at_ms: START_MS + ms,
        tenant: Some("a.test".into()),
        what,
        ..CallEvent::default()
    };
    let admitted = Admitted {
        from: from.into(),
        to: "11".into(),
        trunk: Some("carrier".into()),
        call_id: format!("{from}@carrier"),
        source: "carrier:5060".into(),
        ..Admitted::default()
    };
    let leg = TrunkLeg {
        trunk: "carrier".into(),
        from: from.into(),
        call_id: admitted.call_id.clone(),
        begun_ms: START_MS + time.start,
        answered_ms: Some(START_MS + time.start),
        ended_ms: START_MS + time.end,
        ..TrunkLeg::default()
    };
    vec![
        event("admitted", time.start, Happened::Admitted(admitted)),
        event("ended", time.end, Happened::Ended(Ended::default())),
        event("leg", time.end, Happened::TrunkLeg(leg.into())),
    ]
}

fn tenant(domain: &str, since_ms: u64) -> Filter {
    Filter { viewer: Viewer::Tenant { domain: domain.into(), since_ms }, ..Filter::default() }
}

#[test]
fn a_cursor_goes_on_at_a_replaced_host_and_after_a_restart() {
    let mut a = Store::new(1, "cursor");
    let mut written = Vec::new();
    for ms in 0..70 {
        written.extend(call(&format!("c{ms}"), MOBILE, ms..ms));
        a.append(ms, written.clone());
    }
    let first = a.page(&Filter::default(), None).unwrap();
    let mut b = Store::new(2, "cursor");
    b.fetch(&a);
    let mut replaced = Store::new(1, "replaced");
    replaced.fetch(&Store::in_folder(2, b.stop()));
    let rest = replaced.rest(&Filter::default(), Some(first.cursor));
    assert_eq!([first.events, rest].concat(), written);
    assert_eq!(replaced.search(&Viewer::Operator, MOBILE, 0..99).len(), 70);
}

#[test]
fn a_number_is_found_in_any_spelling_and_at_any_time_of_its_call() {
    let mut store = Store::new(1, "search");
    for event in call("long", MOBILE, 0..HOUR_MS) {
        store.append(event.at_ms - START_MS, vec![event]);
    }
    store.append(HOUR_MS, call("other", "+49302345678", HOUR_MS..HOUR_MS));
    store.append(9 * HOUR_MS, call("late", MOBILE, 2 * HOUR_MS..2 * HOUR_MS));
    let find = |text, time| store.search(&Viewer::Operator, text, time);
    for text in ["0171 234-5678", "00491712345678", "+49 (0)171 2345678", "011491712345678", "0171"]
    {
        assert_eq!(find(text, 0..DAY_MS), ["late", "long"], "{text}");
    }
    for text in ["2345678", "11", "Carrier", ""] {
        assert_eq!(find(text, 0..DAY_MS), ["late", "other", "long"], "{text}");
    }
    assert_eq!(find(MOBILE, 600_000..700_000), ["long"]);
    assert_eq!(find(MOBILE, HOUR_MS + 1..3 * HOUR_MS), ["late"]);
    assert!(find("+431712345678", 0..DAY_MS).is_empty());
    assert!(find("\" OR *", 0..DAY_MS).is_empty());
}

#[test]
fn both_stores_count_the_same_one_of_the_legs_with_one_id() {
    let mut a = Store::new(1, "rank");
    let mut b = Store::new(2, "rank");
    let better = call("c", MOBILE, 0..9_000).remove(2);
    let worse = CallEvent { rank: "1".into(), ..call("c", MOBILE, 0..70_000).remove(2) };
    let drill = CallEvent { drill: true, ..call("d", MOBILE, 0..1).remove(2) };
    a.append(70_000, vec![worse, better.clone()]);
    b.append(9_000, vec![better.clone(), drill.clone()]);
    a.fetch(&b);
    b.fetch(&a);
    for (store, to_ms) in [(a, START_MS + HOUR_MS), (b, START_MS + 120_000)] {
        assert_eq!(store.all().len(), 4);
        let once = store.rest(&Filter { once: true, ..Filter::default() }, None);
        assert_eq!(once, [better.clone(), drill.clone()]);
        let of = "trunk".into();
        let query = FiguresQuery { of, tenant: None, from_ms: START_MS, to_ms, step_ms: HOUR_MS };
        let figures: Vec<Figures> = store.ask(&Question::Figures(query, 0));
        assert_eq!(["out_legs", "out_talk_ms"].map(|name| figures[0].sums[name]), [1, 9_000]);
    }
}

#[test]
fn a_tenant_sees_no_withheld_number_no_carrier_and_no_other_tenant() {
    let mut store = Store::new(1, "tenant");
    let mut events = call("c", MOBILE, 0..1);
    events.iter_mut().for_each(|event| event.withheld = true);
    store.append(1, events);
    let own = tenant("a.test", 0);
    let seen = store.rest(&own, None);
    assert_eq!(seen.len(), 3);
    for secret in [MOBILE, "1712", "carrier"] {
        assert!(!serde_json::json!(seen).to_string().contains(secret), "{seen:?}");
        assert!(store.search(&own.viewer, secret, 0..9).is_empty(), "{secret}");
    }
    assert_eq!(store.search(&own.viewer, "11", 0..9), ["c"]);
    let other = tenant("test", 0);
    assert!(store.rest(&other, None).is_empty());
    let by_id = Question::Conversations(other.viewer, vec!["c".into()]);
    assert!(store.ask::<Vec<CallEvent>>(&by_id).is_empty());
}

#[test]
fn a_call_that_outlasts_its_tenant_is_hidden_from_the_next_one_and_erased() {
    let mut a = Store::new(1, "erased");
    let mut b = Store::new(2, "erased");
    let outlasting = call("old", MOBILE, 0..200);
    let next = call("new", "+4930999", 150..160);
    a.append(0, outlasting[..1].into());
    b.append(200, [&outlasting[1..], &next].concat());
    b.fetch(&a);
    let since_ms = START_MS + 100;
    let life = Life { number: 1, since_ms, erased: 1, erased_ms: since_ms };
    locked(&a.lives).insert("a.test".into(), life);
    a.append(100, Vec::new());
    a.fetch(&b);
    a.append(300, Vec::new());
    for store in [&a, &b] {
        let seen = store.rest(&tenant("a.test", since_ms), None);
        assert_eq!(Vec::from_iter(seen.iter().map(|it| &it.conversation)), ["new"; 3]);
    }
    let left = a.all();
    assert_eq!(left[1..], next);
    let leg = serde_json::json!(left[0]).to_string();
    assert!(leg.contains("carrier") && !leg.contains(MOBILE) && !leg.contains("a.test"), "{leg}");
}

#[test]
fn a_reader_is_told_when_days_or_bytes_have_taken_what_it_lacks() {
    let mut store = Store::new(1, "retention");
    let all = Filter::default();
    store.append(0, call("read", MOBILE, 0..0));
    let cursor = store.page(&all, None).unwrap().cursor;
    store.append(DAY_MS, call("unread", MOBILE, DAY_MS..DAY_MS));
    store.append(30 * DAY_MS + 9, Vec::new());
    assert_eq!(store.rest(&all, Some(cursor.clone())).len(), 3);
    let now = 32 * DAY_MS;
    store.append(now, Vec::new());
    let late = store.page(&all, Some(cursor)).unwrap_err();
    assert_eq!(late.missed_until_ms, START_MS + DAY_MS);
    assert!(store.page(&all, Some(late.resume.clone())).is_ok());
    let recent = Filter { from_ms: Some(START_MS + now), ..Filter::default() };
    assert!(store.page(&recent, Some(Cursor::default())).is_ok());

    for round in 0..60_u64 {
        let name = |n: u64| (n + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_string();
        let calls = (100 * round..).take(100).map(|n| call(&name(n), &name(!n / 2), now..now));
        store.append(now + round, calls.flatten().collect());
    }
    assert!(store.page(&all, Some(late.resume)).is_err());
    assert!(store.page(&all, None).unwrap().more, "the newest events stay");
    let bytes = store.stop().path().join("events.sqlite").metadata().unwrap().len();
    assert!(bytes < 400 << 10, "{bytes}");
}

#[test]
fn a_clock_that_is_a_year_ahead_deletes_nothing() {
    let wrong_ms = START_MS + 365 * DAY_MS;
    let events = call("c", MOBILE, 0..DAY_MS);
    let mut store = Store::new(1, "jump");
    store.append(DAY_MS, events.clone());
    store.writer.write(wrong_ms, Duration::from_millis(2 * DAY_MS)).unwrap();
    assert_eq!(store.all(), events);
    let mut booted = Store::in_folder(1, store.stop());
    booted.writer.write(wrong_ms, Duration::ZERO).unwrap();
    booted.writer.write(wrong_ms, Duration::from_millis(DAY_MS)).unwrap();
    assert_eq!(booted.all(), events);
}

#[test]
fn a_full_disk_is_counted_and_loses_nothing_once_it_has_room() {
    let mut store = Store::new(1, "full");
    let allow = |store: &Store, pages: u32| {
        store.shared.write(|it| Ok(it.sql.pragma_update(None, "max_page_count", pages)?)).unwrap();
    };
    allow(&store, 1);
    let events: Vec<_> = (0..300).flat_map(|n| call(&n.to_string(), MOBILE, 0..n)).collect();
    events.iter().for_each(|event| store.writer.take_own(Item::of_event(event.clone())));
    assert!(store.writer.write(START_MS, Duration::ZERO).is_err());
    assert_eq!(store.shared.counts.failures.load(Ordering::Relaxed), 1);
    assert!(store.all().is_empty());
    allow(&store, 1_000);
    store.append(1, Vec::new());
    assert_eq!(store.all(), events);
}

#[test]
fn a_damaged_store_is_set_aside_and_damaged_chunks_are_refused() {
    let mut a = Store::new(1, "damage");
    a.append(0, call("c", MOBILE, 0..0));
    let mut b = Store::new(2, "damage");
    std::fs::write(b.scratch.path().join("events.sqlite"), [7; 8_192]).unwrap();
    assert!(matches!(b.writer.write(START_MS, Duration::ZERO), Err(StoreError::Damaged(_))));
    assert!(b.scratch.path().join("damaged.sqlite").exists());
    let log = b.ask::<Held>(&Question::Held).log;
    let mut chunks = a.bytes(&Question::Chunks(Cursor::default())).to_vec();
    assert!((0..chunks.len()).all(|end| b.writer.extend(0, &log, &chunks[..end]).is_err()));
    *chunks.last_mut().unwrap() ^= 1;
    assert!(b.writer.extend(0, &log, &chunks).is_err());
    assert_eq!(b.ask::<Held>(&Question::Held).log, log);
    b.fetch(&a);
    assert_eq!(b.all(), a.all());
}

#[test]
fn a_reader_in_the_process_skips_the_past_and_goes_on_from_its_commit() {
    let scratch = Scratch::new("events-reader");
    let store = EventStore::start(settings(1, &scratch)).unwrap();
    let mut reader = store.reader("test", "ended");
    let now = node_base::clock::wall_time().0 - START_MS;
    let times = |reader: &mut Reader| -> Vec<u64> {
        reader.next(Duration::from_secs(60)).unwrap().iter().map(|it| it.at_ms - START_MS).collect()
    };
    store.append(step(1, 0, vec![end()]), EPOCH, false);
    store.append(step(2, now, vec![end()]), EPOCH, false);
    assert_eq!(times(&mut reader), [now]);
    reader.commit().unwrap();
    store.append(step(3, now + 1, vec![end()]), EPOCH, false);
    assert_eq!(times(&mut reader), [now + 1]);
    assert_eq!(times(&mut store.reader("test", "ended")), [now + 1]);
}

#[test]
fn events_beyond_the_bound_are_dropped_while_the_disk_hangs() {
    let scratch = Scratch::new("events-hanging");
    let store = EventStore::start(settings(1, &scratch)).unwrap();
    let _hanging = locked(&store.shared.writing);
    (0..WAITING_MAX + 5).for_each(|_| store.append(step(1, 0, Vec::new()), EPOCH, false));
    assert_eq!(store.shared.counts.dropped.load(Ordering::Relaxed), 5);
}

#[test]
fn the_rows_of_one_log_differ_in_the_bits_that_the_index_hashes() {
    let slots = (0..128).map(|position| database::row_of(position, database::FIRST) % 128);
    assert_eq!(slots.collect::<std::collections::BTreeSet<_>>().len(), 128);
    let last = database::row_of(u64::MAX, 7);
    assert_eq!(database::position_of(last), database::POSITION_MAX);
    assert_eq!(database::log_of(last), 7);
}

#[test]
fn a_store_in_memory_keeps_its_newest_calls_while_it_turns_over() {
    let scratch = Scratch::new("events-memory");
    let bytes_max = 1 << 20;
    let shared =
        Arc::new(Shared::new(Settings { folder: None, bytes_max, ..settings(1, &scratch) }));
    let writer = Writer::new(shared.clone());
    let mut store = Store { writer, shared, lives: Arc::default(), scratch };
    let name = |n: u64| (n + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_string();
    let admission = |n: u64| call(&name(n), &name(!n / 2), 0..0).swap_remove(0);
    let has = |store: &Store, n: u64| {
        let question = Question::Conversations(Viewer::Operator, vec![name(n)]);
        !store.ask::<Vec<CallEvent>>(&question).is_empty()
    };
    for round in 0..80_u64 {
        store.append(round, (500 * round..).take(500).map(admission).collect());
        assert!(has(&store, 500 * round.saturating_sub(5)), "{round}");
    }
    assert!(!has(&store, 15_000));
}

//! Steps in their packed form, which must be read and found like the events that they stand for.

use call::events::{Bill, Callee, Caller, End, Event, Quality, Subject, Times};
use servlet::EndReason;
use vocab::{CallKey, SiteId};

use super::super::recent::Counted;
use super::super::terms::Term;
use super::*;

pub(super) const EPOCH: Epoch = Epoch { n: 65_536, site: SiteId(1) };
const WOKEN: Epoch = Epoch { n: 65_537, site: SiteId(2) };

/// A step of a record that began at [`START_MS`].
pub(super) fn step(record: u8, ms: u64, list: Vec<Event>) -> Events {
    let subject = Subject {
        key: CallKey([record; 16]),
        salt: 1,
        conversation: record.into(),
        tenant: "a.test".into(),
        is_drill: false,
        is_withheld: false,
    };
    Events { subject, site: SiteId(1), at_ms: START_MS + ms, age_ms: ms, earlier: 3, list }
}

/// The end of a trunk leg that was answered at once.
pub(super) fn end() -> Event {
    let trunk = "carrier".into();
    let bill = Bill { trunk, from: "+4930111".into(), to: "030 222".into(), ..Bill::default() };
    Event::Ended(Box::new(End {
        leg: 1,
        why: EndReason::Bye,
        reason: None,
        by: "caller".into(),
        times: Times { answered_ms: Some(0), ..Times::default() },
        bill: Some(bill.into()),
    }))
}

fn one_of_each_kind() -> Vec<Event> {
    let address: std::net::SocketAddr = "192.0.2.1:5060".parse().unwrap();
    let caller = Caller {
        leg: 0,
        from: MOBILE.into(),
        to: "11".into(),
        call_id: "First@phone".into(),
        user: Some("sip:ann@a.test".into()),
        peer: Some("pbx".into()),
        source: Some(address),
        is_emergency: false,
    };
    let callee = Callee {
        leg: 1,
        to: "bob".into(),
        call_id: "second".into(),
        trunk: Some("carrier".into()),
        hop: address.into(),
    };
    let mut waypoint = interface::Waypoint::new("queue", "sales");
    waypoint.outcome = Some("answered".into());
    let left = r#"{"mailbox":"bob","recording":"r","from":"ann","duration_ms":1}"#;
    vec![
        Event::Admitted(caller.into()),
        Event::Routed { number: 0, application: "queue".into(), waypoint: waypoint.into() },
        Event::Attempt(callee.into()),
        Event::Rang { leg: 1 },
        Event::Answered { leg: 1, codec: Some("PCMA".into()) },
        Event::Transferred { leg: 1, cseq: 2, to: "12".into(), replaces: None },
        end(),
        Event::Quality(Quality { trunk: "carrier".into(), ..Quality::default() }.into()),
        Event::MessageLeft(serde_json::from_str(left).unwrap()),
    ]
}

fn item(step: Events) -> Item {
    Item::of_step(step, EPOCH, &mut bytes::BytesMut::new())
}

impl Store {
    fn append_step(&mut self, step: &Events, epoch: Epoch) {
        self.writer.take(step.at_ms, Job::Own { events: step.clone(), epoch, may_wait: false });
        self.append(step.at_ms - START_MS, Vec::new());
    }

    fn legs_and_talk_ms(&self) -> [i64; 2] {
        let of = "trunk".into();
        let to_ms = START_MS + DAY_MS;
        let query = FiguresQuery { of, tenant: None, from_ms: START_MS, to_ms, step_ms: DAY_MS };
        let figures: Vec<Figures> = self.ask(&Question::Figures(query, 0));
        ["out_legs", "out_talk_ms"].map(|name| figures[0].sums[name])
    }
}

fn own_job(events: Events) -> Job {
    Job::Own { events, epoch: EPOCH, may_wait: false }
}

#[test]
fn a_step_has_the_terms_and_the_shares_of_its_events() {
    let filed = |items: &[Item]| {
        let mut all = Vec::new();
        terms::add(items, &mut all);
        let countable = items.iter().flat_map(|item| item.content.countable());
        let shares = countable.map(|(_, it)| it).filter(|it| feed::figures::of(it).is_some());
        (std::collections::BTreeSet::from_iter(all), Vec::from_iter(shares), chunk::count(items))
    };
    for event in one_of_each_kind() {
        let step = step(0xab, 9, vec![event]);
        let events = host::events::read(&step, EPOCH).into_iter().map(Item::of_event);
        assert_eq!(filed(&[item(step)]), filed(&Vec::from_iter(events)));
    }
}

#[test]
fn steps_are_read_and_found_at_another_store_even_if_a_page_ends_within_one() {
    let mut a = Store::new(1, "steps");
    let mut b = Store::new(2, "steps");
    let mut events = Vec::new();
    for record in 0..30 {
        let step = step(record, 9, one_of_each_kind());
        events.extend(host::events::read(&step, EPOCH));
        a.writer.take(START_MS, own_job(step));
    }
    a.append(9, Vec::new());
    b.fetch(&a);
    assert_eq!(b.all(), events);
    assert_eq!(b.search(&tenant("a.test", 0).viewer, "0171 2345678", 0..99).len(), 30);
    assert_eq!(b.search(&Viewer::Operator, &events[10].key, 0..99), ["0000000000000001"]);
    assert_eq!(b.legs_and_talk_ms(), [30, 270]);
    events.retain(|event| feed::type_of(event) == "trunk_leg");
    let legs = Filter { types: vec!["trunk_leg".into()], ..Filter::default() };
    assert_eq!(b.rest(&legs, None), events);
}

#[test]
fn late_steps_are_found_counted_once_and_erased_before_and_after_their_terms_join_the_index() {
    let mut store = Store::new(1, "index");
    for record in 1..=60 {
        store.writer.take(START_MS, own_job(step(record, 9, vec![end()])));
        store.append(HOUR_MS, Vec::new());
    }
    let early = Filter { to_ms: Some(START_MS + 10), ..Filter::default() };
    assert_eq!(store.rest(&early, None).len(), 120);
    for record in [1, 60] {
        store.append_step(&step(record, 10, vec![end()]), WOKEN);
    }
    assert_eq!(store.legs_and_talk_ms(), [60, 542]);
    assert_eq!(store.search(&Viewer::Operator, "+4930111", 0..99).len(), 60);
    let since_ms = START_MS + 100;
    let life = Life { number: 1, since_ms, erased: 1, erased_ms: since_ms };
    locked(&store.lives).insert("a.test".into(), life);
    store.append(HOUR_MS, Vec::new());
    assert!(store.search(&Viewer::Operator, "+4930111", 0..99).is_empty());
    assert_eq!(store.rest(&early, None).len(), 60);
}

#[test]
fn a_copy_joins_the_feed_only_if_its_origin_died_with_it() {
    let mut a = Store::new(1, "copies");
    let mut b = Store::new(2, "copies");
    let steps = [1, 2].map(|record| (step(record, 1, one_of_each_kind()), EPOCH));
    let [told, untold] = steps.each_ref().map(|(step, _)| host::events::read(step, EPOCH));
    b.writer.take(START_MS, Job::Copies { steps: steps.to_vec(), written: None });
    b.append(1, Vec::new());
    let mut b = Store::in_folder(2, b.stop());
    a.append_step(&steps[0].0, EPOCH);
    b.fetch(&a);
    b.append(1_000, Vec::new());
    assert_eq!(b.all(), told);
    b.append(6_000, Vec::new());
    assert_eq!(b.all(), [told, untold].concat());
}

#[test]
fn a_step_that_runs_again_is_stored_again_only_to_outrank_an_end_even_after_a_restart() {
    let mut store = Store::new(1, "again");
    for epoch in [EPOCH, EPOCH, WOKEN] {
        store.append_step(&step(1, 5, vec![Event::Rang { leg: 1 }]), epoch);
        store.append_step(&step(1, 9, vec![end()]), epoch);
    }
    assert_eq!(store.all().len(), 5);
    assert_eq!(store.legs_and_talk_ms(), [1, 9]);
    let mut store = Store::in_folder(1, store.stop());
    store.append_step(&step(1, 700_000, vec![end()]), Epoch { n: WOKEN.n + 1, ..WOKEN });
    assert_eq!(store.legs_and_talk_ms(), [1, 700_000]);
    let once = Filter { once: true, types: vec!["trunk_leg".into()], ..Filter::default() };
    assert_eq!(store.rest(&once, None).len(), 1);
}

#[test]
fn the_index_is_asked_for_an_id_unless_all_ids_since_its_record_began_are_remembered() {
    let mut counted = Counted::new(2);
    let mut asks = |id: &str, now_s: u64, at_s: u64, age_s: u64| {
        counted.set_time(START_MS + now_s * 1_000, Duration::from_secs(now_s));
        let step = Events { age_ms: age_s * 1_000, ..step(1, at_s * 1_000, Vec::new()) };
        counted.note(Term::id(id), &item(step).content)
    };
    assert!(asks("began before the process", 100, 100, 200));
    assert!(!asks("new", 200, 200, 100));
    assert!(asks("new", 300, 300, 0));
    assert!(asks("has waited", 400, 300, 0));
    assert!(!asks("makes it forget the first two", 500, 500, 400));
    assert!(asks("began before those", 600, 600, 500));
    assert!(!asks("began after them", 700, 700, 300));
}

#[test]
fn an_erased_step_leaves_its_trunk_leg_and_the_positions_of_its_neighbours() {
    let mut store = Store::new(1, "erased-step");
    let mut other = step(1, 9, one_of_each_kind());
    other.subject.tenant = "b.test".into();
    let kept = host::events::read(&other, EPOCH);
    store.writer.take(START_MS, own_job(other));
    store.append_step(&step(2, 9, one_of_each_kind()), EPOCH);
    let first = store.page(&Filter::default(), None).unwrap();
    let since_ms = START_MS + 100;
    let life = Life { number: 1, since_ms, erased: 1, erased_ms: since_ms };
    locked(&store.lives).insert("a.test".into(), life);
    store.append(100, Vec::new());
    let mut rest = store.rest(&Filter::default(), Some(first.cursor));
    let leg = serde_json::json!(rest.pop()).to_string();
    assert!(leg.contains("carrier") && !leg.contains("+49") && !leg.contains("a.test"), "{leg}");
    assert_eq!([first.events, rest].concat(), kept);
}

#[test]
fn a_step_that_is_cut_short_is_refused_and_no_wrong_byte_in_it_causes_a_panic() {
    let whole = item(step(1, 9, one_of_each_kind())).stored.bytes().to_vec();
    let inflate = |bytes: &[u8]| chunk::Chunk::inflate(9, &zstd::bulk::compress(bytes, 1).unwrap());
    for at in 0..whole.len() {
        assert!(inflate(&whole[..at]).is_err());
        for wrong in [0, 1, 0x7f, 0xff] {
            let mut bytes = whole.clone();
            bytes[at] = wrong;
            if let Ok(chunk) = inflate(&bytes) {
                assert!(chunk.events(|_| true).len() as u64 <= chunk::count(&chunk.decode()));
            }
        }
    }
}

#[test]
fn no_file_keeps_an_erased_step_whose_copy_waited_behind_another_one() {
    let mut home = Store::new(1, "erased-copy");
    let mut backup = Store::new(2, "erased-copy");
    let mut of_another = step(1, 0, vec![end()]);
    of_another.subject.tenant = "b.test".into();
    let of_erased = step(2, 0, vec![one_of_each_kind().remove(0)]);
    let share = |home: &mut Store, backup: &mut Store, ms: u64, events: &Events| {
        home.append_step(events, EPOCH);
        backup.fetch(home);
        backup.append(ms, Vec::new());
    };
    for events in [&of_another, &of_erased] {
        backup.writer.take(0, Job::Copies { steps: vec![(events.clone(), EPOCH)], written: None });
        backup.append(0, Vec::new());
    }
    let folder = backup.scratch.path().to_owned();
    let has_trace = || {
        let files = ["events.sqlite", "events.sqlite-wal"].map(|name| folder.join(name));
        let bytes = files.map(|file| std::fs::read(file).unwrap()).concat();
        bytes.windows(MOBILE.len()).any(|part| part == MOBILE.as_bytes())
    };
    assert!(has_trace(), "so short a text is not compressed");
    let since_ms = START_MS + 100;
    let life = Life { number: 1, since_ms, erased: 1, erased_ms: since_ms };
    locked(&backup.lives).insert("a.test".into(), life);
    share(&mut home, &mut backup, 200, &of_erased);
    share(&mut home, &mut backup, 300, &of_another);
    assert!(!has_trace());
}

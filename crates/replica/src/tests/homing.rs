//! A site that returns, calls that go home, pulls and refills.

use super::*;
use tier_protocol::{KeysetEntry, KeysetKind, PullAnswer, Return, Superseded};

/// A call of THERE's that was taken over here.
fn moved(bench: &mut Bench, number: u8, flags: PutFlags) -> Stamp {
    bench.store_dormant(from_there(number, 1));
    bench.take_over(key(number), flags)
}

fn hand_backs(said: &[Output]) -> Vec<(CallKey, LockToken, Option<Record>)> {
    let all = grants(said).into_iter();
    all.filter(|grant| grant.cause == Cause::HandBack { to: THERE })
        .map(|Grant { key, token, record, .. }| (key, token, record))
        .collect()
}

#[test]
fn the_keyset_pages_what_sleeps_and_what_moved_by_rising_key() {
    let mut bench = Bench::with(|config| config.limits.keyset_page_max = 2);
    moved(&mut bench, 4, BUSY);
    moved(&mut bench, 2, BUSY);
    bench.store_dormant(from_there(1, 1));
    bench.store_dormant(from_there(3, 1));
    bench.store_dormant(record(key(5), stamp(65_536, THIRD, 1), THIRD));
    bench.turn(key(6), BUSY, |_| {});
    let (mut cursor, mut all, mut pages) = (None, Vec::new(), 0);
    loop {
        let said = bench.site(SiteInput::KeysetAsk { site: THERE, cursor, ask: 5 });
        let [Output::Gate(GateBound::KeysetPage { site, ask, entries, next })] = said.as_slice()
        else {
            panic!("{said:?}");
        };
        assert_eq!((*site, *ask), (THERE, 5));
        pages += 1;
        all.extend(entries.iter().map(|entry| (entry.key.0[0], entry.kind)));
        cursor = *next;
        if cursor.is_none() {
            break;
        }
    }
    let (asleep, gone) = (KeysetKind::Dormant, KeysetKind::Moved);
    assert_eq!(all, [(1, asleep), (2, gone), (3, asleep), (4, gone)]);
    assert_eq!(pages, 2);
}

#[test]
fn a_pull_is_answered_by_where_the_call_is() {
    let mut bench = Bench::new();
    let ours = bench.turn(key(1), BUSY, |_| {});
    bench.store_dormant(from_there(2, 1));
    let third = record(key(3), stamp(65_536, THIRD, 1), THIRD);
    bench.store_dormant(third.clone());
    bench.now = bench.now + ms(40);
    let mut pull = |number: u8| {
        let said = bench.site(SiteInput::Pull { site: THERE, key: key(number), ask: 8 });
        let [Output::Gate(GateBound::PullAnswer { answer, ask: 8, .. })] = said.as_slice() else {
            panic!("{said:?}");
        };
        answer.clone()
    };
    assert_eq!(pull(1), PullAnswer::Lives(ours.epoch));
    let PullAnswer::Yours(yours) = pull(2) else { panic!("not given") };
    assert_eq!((yours.header.age, yours.local.len()), (ms(40), 0));
    assert_eq!(pull(3), PullAnswer::Lives(third.header.stamp.epoch));
    assert_eq!(pull(4), PullAnswer::NoSuch);
    bench.lock(A, key(2));
    let said = bench.site(SiteInput::Pull { site: THERE, key: key(2), ask: 8 });
    let answer = PullAnswer::AskLater;
    let told = GateBound::PullAnswer { site: THERE, ask: 8, key: key(2), answer };
    assert_eq!(said, [Output::Gate(told)], "somebody may be waking it");
}

#[test]
fn whoever_reads_a_call_gets_a_copy_wherever_it_lives() {
    let mut bench = Bench::new();
    let ours = bench.turn(key(1), BUSY, |_| {});
    bench.store_dormant(from_there(2, 1));
    let epoch = from_there(3, 1).header.stamp.epoch;
    let entries = vec![KeysetEntry { key: key(3), epoch, kind: KeysetKind::Moved }];
    bench.site(SiteInput::KeysetPage { entries });
    bench.lock(A, key(2));
    let mut read = |number: u8| {
        let said =
            bench.site(SiteInput::Read { site: THIRD, key: key(number), ask: 8, for_twin: false });
        let [Output::Gate(GateBound::PullAnswer { site: THIRD, answer, ask: 8, .. })] =
            said.as_slice()
        else {
            panic!("{said:?}");
        };
        answer.clone()
    };
    let PullAnswer::Copy(copy) = read(1) else { panic!("it lives here") };
    assert_eq!((copy.header.stamp, copy.local.len()), (ours, 0));
    let PullAnswer::Copy(copy) = read(2) else { panic!("it sleeps here, or wakes") };
    assert_eq!(copy.header.home(), THERE);
    assert_eq!(read(3), PullAnswer::NoSuch, "the site where it lives answers");
    assert_eq!(read(4), PullAnswer::NoSuch);
}

#[test]
fn a_returning_site_knows_where_its_calls_went_and_fetches_the_sleeping_ones() {
    let mut bench = Bench::linked();
    let gone = Epoch { n: 65_537, site: THERE };
    let asleep = Epoch { n: 65_536, site: HERE };
    let entries = vec![
        KeysetEntry { key: key(1), epoch: gone, kind: KeysetKind::Moved },
        KeysetEntry { key: key(2), epoch: asleep, kind: KeysetKind::Dormant },
    ];
    let said = bench.site(SiteInput::KeysetPage { entries: entries.clone() });
    assert_eq!(said, [Output::Gate(GateBound::Pull { key: key(2) })]);
    assert!(bench.site(SiteInput::KeysetPage { entries }).is_empty(), "once");
    let replies = bench.ask(A, key(1), false);
    let [Reply::Granted { record: Some(stub), dormant: true, token, .. }] = replies.as_slice()
    else {
        panic!("{replies:?}");
    };
    assert_eq!((stub.header.home(), stub.body_bytes(), stub.header.schema), (THERE, 0, 0));
    let token = *token;
    bench.unlock(A, key(1), token);
    let record = record(key(2), Stamp { epoch: asleep, ..stamp(0, HERE, 3) }, HERE);
    let answer = PullAnswer::Yours(record);
    let said = bench.site(SiteInput::Pulled { from: Some(THERE), key: key(2), answer });
    assert_eq!(grants(&said)[0].cause, Cause::Activate);
    let stats = bench.stats();
    assert_eq!((stats.stubs, stats.refills_left, stats.counts.refilled), (1, 0, 1));
}

#[test]
fn an_old_copy_from_the_queue_keeps_no_call_from_coming_home() {
    let mut bench = Bench::linked();
    let old = from_there(1, 1);
    let epoch = Epoch { n: old.header.stamp.epoch.n + 2, site: HERE };
    bench.store_dormant(old);
    let entries = vec![KeysetEntry { key: key(1), epoch, kind: KeysetKind::Dormant }];
    let said = bench.site(SiteInput::KeysetPage { entries });
    assert_eq!(said, [Output::Gate(GateBound::Pull { key: key(1) })]);
    let answer = PullAnswer::Yours(record(key(1), Stamp { epoch, ..stamp(0, HERE, 3) }, HERE));
    let said = bench.site(SiteInput::Pulled { from: Some(THERE), key: key(1), answer });
    assert_eq!(grants(&said)[0].cause, Cause::Activate);
}

#[test]
fn an_old_copy_that_names_this_site_gives_way_to_the_newest_one() {
    let mut bench = Bench::linked();
    // The call was given back, woke here and crossed again; the old batch is still on the queue.
    let given = Epoch { n: 65_536, site: THERE }.given_to(HERE);
    let epoch = given.woken_at(HERE);
    let [old, newest] = [given, epoch].map(|epoch| Stamp { epoch, ..stamp(0, HERE, 3) });
    let entries = vec![KeysetEntry { key: key(1), epoch, kind: KeysetKind::Dormant }];
    bench.store_dormant(record(key(1), old, HERE));
    let said = bench.site(SiteInput::KeysetPage { entries });
    assert!(said.contains(&Output::Gate(GateBound::Pull { key: key(1) })), "{said:?}");
    let answer = PullAnswer::Yours(record(key(1), newest, HERE));
    bench.site(SiteInput::Pulled { from: Some(THERE), key: key(1), answer });
    assert_eq!(bench.held(key(1)), Some(newest));
    assert_eq!(bench.stats().refills_left, 0);
}

#[test]
fn a_refill_whose_answer_is_lost_is_asked_for_again() {
    let mut bench = Bench::with(|config| config.limits.pulls_open_max = 1);
    let epoch = Epoch { n: 65_536, site: HERE };
    let entry = |number| KeysetEntry { key: key(number), epoch, kind: KeysetKind::Dormant };
    let asked = |number| [Output::Gate(GateBound::Pull { key: key(number) })];
    let entries = vec![entry(1), entry(2)];
    let said = bench.site(SiteInput::KeysetPage { entries });
    assert_eq!(said, asked(1));
    assert_eq!(bench.pass(ms(9_999)), []);
    assert_eq!(bench.pass(ms(1)), asked(2), "its place is free");
}

#[test]
fn a_refill_is_paced_bounded_and_tried_again() {
    let mut bench = Bench::with(|config| config.limits.pulls_open_max = 3);
    let epoch = Epoch { n: 65_536, site: HERE };
    let entries = (0..10).map(|number| {
        let key = key(number);
        KeysetEntry { key, epoch, kind: KeysetKind::Dormant }
    });
    let said = bench.site(SiteInput::KeysetPage { entries: entries.collect() });
    assert_eq!(said.len(), 3);
    let answer = PullAnswer::AskLater;
    let said = bench.site(SiteInput::Pulled { from: None, key: key(0), answer });
    assert_eq!(said, [Output::Gate(GateBound::Pull { key: key(3) })]);
    for number in 1..10 {
        let (from, answer) = (Some(THERE), PullAnswer::NoSuch);
        bench.site(SiteInput::Pulled { from, key: key(number), answer });
    }
    assert_eq!(bench.stats().refills_left, 1);
    let said = bench.pass(ms(1_000));
    assert_eq!(said, [Output::Gate(GateBound::Pull { key: key(0) })]);
    for _ in 0..100 {
        let answer = PullAnswer::NoSuch;
        bench.site(SiteInput::Pulled { from: None, key: key(0), answer });
        bench.pass(ms(2_000));
    }
    let stats = bench.stats();
    assert_eq!((stats.refills_left, stats.counts.refill_missed), (0, 10), "given up in the end");
}

#[test]
fn a_refill_that_was_given_up_behind_a_cut_is_asked_for_when_the_link_heals() {
    let mut bench = Bench::new();
    let newest = stamp(65_536, HERE, 3);
    let entry = KeysetEntry { key: key(1), epoch: newest.epoch, kind: KeysetKind::Dormant };
    let pull = Output::Gate(GateBound::Pull { key: key(1) });
    bench.site(SiteInput::KeysetPage { entries: vec![entry] });
    bench.pass(ms(400_000));
    let stats = bench.stats();
    assert_eq!((stats.refills_left, stats.counts.refill_missed), (0, 1));
    assert!(!bench.pass(ms(400_000)).contains(&pull), "nothing is asked behind the cut");

    assert!(bench.hear_of(vec![serving(THERE)]).contains(&pull));
    let answer = PullAnswer::Yours(record(key(1), newest, HERE));
    bench.site(SiteInput::Pulled { from: Some(THERE), key: key(1), answer });
    assert_eq!(bench.held(key(1)), Some(newest));

    bench.hear_of(Vec::new());
    assert!(!bench.hear_of(vec![serving(THERE)]).contains(&pull), "it is fetched only once");
}

#[test]
fn a_refill_is_tried_again_before_the_end_of_a_long_list_but_holds_up_no_other() {
    let mut bench = Bench::with(|config| config.pace.refill_per_s = 1);
    let epoch = Epoch { n: 65_536, site: HERE };
    let entry = |number| KeysetEntry { key: key(number), epoch, kind: KeysetKind::Dormant };
    let mut said = bench.site(SiteInput::KeysetPage { entries: (0..100).map(entry).collect() });
    let mut asked = Vec::new();
    for _ in 0..120 {
        for output in std::mem::take(&mut said) {
            let Output::Gate(GateBound::Pull { key }) = output else { continue };
            asked.push(key.0[0]);
            let answer = PullAnswer::AskLater;
            said.extend(bench.site(SiteInput::Pulled { from: Some(THERE), key, answer }));
        }
        said.extend(bench.pass(ms(250)));
    }
    assert_eq!(asked.iter().filter(|number| **number == 0).count(), 4, "{asked:?}");
    assert!(asked.contains(&5), "{asked:?}");
}

#[test]
fn a_stub_gives_way_to_the_removal_of_its_call() {
    let mut bench = Bench::new();
    let epoch = Epoch { n: 65_537, site: THERE };
    let entry = KeysetEntry { key: key(1), epoch, kind: KeysetKind::Moved };
    bench.site(SiteInput::KeysetPage { entries: vec![entry] });
    bench.store_tombstone(key(1), Stamp { epoch, ..stamp(0, THERE, 4) });
    assert_eq!(bench.held(key(1)), None);
    // The page that comes after the removal is not believed.
    bench.site(SiteInput::KeysetPage { entries: vec![entry] });
    assert_eq!(bench.held(key(1)), None);
}

#[test]
fn a_superseded_call_yields() {
    let mut bench = Bench::linked();
    let ours = bench.turn(key(1), UNRELEASED, |record| record.header.deadline = Some(ms(500)));
    let epoch = ours.epoch.given_to(THERE);
    bench.site(SiteInput::Superseded(vec![Superseded { key: key(1), epoch }]));
    assert!(bench.pass(ms(60_000)).is_empty(), "no timer, no resume, no crossing");
    assert_eq!(bench.held(key(1)).map(|stamp| stamp.epoch), Some(epoch));
    let lower = Superseded { key: key(1), epoch: ours.epoch };
    bench.site(SiteInput::Superseded(vec![lower]));
    assert_eq!(bench.held(key(1)).map(|stamp| stamp.epoch), Some(epoch));
}

/// The gate reports the state of this site.
fn own_status(bench: &mut Bench, here: SiteState) -> Vec<Output> {
    let (view, alive, waiting) = (ViewNumber::default(), Vec::new(), Vec::new());
    let steering = bench.replica.partition.steering().clone();
    bench.site(SiteInput::Status { view, here, alive, waiting, steering })
}

/// A call was given back, woke here and crossed again. The site died with the old batch still on
/// its queue, and now serves again. Returns the stamps of the old state and of the newest one.
fn return_with_old_batch(bench: &mut Bench, is_keyset_first: bool) -> [Stamp; 2] {
    let given = Epoch { n: 65_536, site: THERE }.given_to(HERE);
    let epoch = given.woken_at(HERE);
    let [old, newest] = [given, epoch].map(|epoch| Stamp { epoch, ..stamp(0, HERE, 3) });
    own_status(bench, SiteState::Returning);
    if !is_keyset_first {
        bench.store_dormant(record(key(1), old, HERE));
    }
    let entries = vec![KeysetEntry { key: key(1), epoch, kind: KeysetKind::Dormant }];
    let mut said = bench.site(SiteInput::KeysetPage { entries });
    assert!(said.contains(&Output::Gate(GateBound::Pull { key: key(1) })), "{said:?}");
    said.extend(own_status(bench, SiteState::Serving));
    if is_keyset_first {
        bench.store_dormant(record(key(1), old, HERE));
        said.append(&mut bench.said);
    }
    said.extend(bench.pass(ms(5_000)));
    assert!(grants(&said).is_empty(), "the old state woke: {said:?}");
    [old, newest]
}

#[test]
fn an_old_copy_that_names_this_site_waits_for_the_newest_one() {
    for is_keyset_first in [false, true] {
        let mut bench = Bench::new();
        let [_, newest] = return_with_old_batch(&mut bench, is_keyset_first);
        let answer = PullAnswer::Yours(record(key(1), newest, HERE));
        let mut said = bench.site(SiteInput::Pulled { from: Some(THERE), key: key(1), answer });
        // The call is looked at again once a second.
        said.extend(bench.pass(ms(1_000)));
        assert_eq!(grants(&said)[0].cause, Cause::Activate);
        assert_eq!((bench.held(key(1)), bench.stats().refills_left), (Some(newest), 0));
    }
}

#[test]
fn an_old_copy_wakes_when_the_newest_one_cannot_be_fetched() {
    let mut bench = Bench::new();
    let [old, _] = return_with_old_batch(&mut bench, false);
    let said = bench.pass(ms(400_000));
    assert_eq!(grants(&said)[0].cause, Cause::Activate);
    assert_eq!((bench.held(key(1)), bench.stats().counts.refill_missed), (Some(old), 1));
    bench.hear_of(vec![serving(THERE)]);
    assert_eq!(bench.stats().refills_left, 0, "the copy that woke has taken its place");
}

#[test]
fn a_given_call_wakes_when_its_returning_site_has_heard_where_it_lives() {
    let mut bench = Bench::new();
    own_status(&mut bench, SiteState::Returning);
    // Both were on the queue while the site was dead.
    for number in [1, 2] {
        bench.store_dormant(record(key(number), stamp(65_537, HERE, 1), HERE));
    }
    assert!(grants(&bench.pass(ms(5_000))).is_empty());
    // The site that gave them away has woken one of them.
    let epoch = stamp(65_540, THERE, 2).epoch;
    let entry = KeysetEntry { key: key(1), epoch, kind: KeysetKind::Moved };
    bench.site(SiteInput::KeysetPage { entries: vec![entry] });
    let mut said = own_status(&mut bench, SiteState::Serving);
    said.extend(bench.pass(ms(1_100)));
    let woken: Vec<_> = grants(&said).into_iter().map(|grant| (grant.key, grant.cause)).collect();
    assert_eq!(woken, [(key(2), Cause::Activate)]);
}

#[test]
fn calls_go_home_when_their_site_serves_and_they_are_steady() {
    let mut bench = Bench::new();
    let away = moved(&mut bench, 1, BOUNDARY);
    moved(&mut bench, 2, BUSY);
    assert!(hand_backs(&bench.pass(ms(10_000))).is_empty());
    bench.status(&[THERE], SiteState::Returning, 1);
    assert!(hand_backs(&bench.pass(ms(10_000))).is_empty(), "it does not serve yet");
    bench.status(&[THERE], SiteState::Serving, 1);
    let mut said = bench.said.clone();
    said.extend(bench.pass(ms(10)));
    let given = hand_backs(&said);
    let [(call, token, old)] = given.as_slice() else { panic!("{given:?}") };
    assert_eq!(*call, key(1));
    let home = bench.put_next(key(1), *token, old.clone(), BOUNDARY, |record| {
        record.header.stamp.epoch = away.epoch.given_to(THERE);
    });
    bench.unlock(A, key(1), *token);
    let out = batches(&bench.pass(ms(50)));
    let mine = |(site, _, entries): &(SiteId, u64, Vec<Entry>)| {
        *site == THERE && entries.iter().any(|entry| entry.stamp() == home)
    };
    let batch = out.iter().find(|batch| mine(batch)).expect("on its way home at once");
    let stats = bench.stats();
    assert_eq!((stats.counts.handed_back, stats.dormant[&THERE]), (1, 1));
    bench.link_down(THERE);
    bench.alive(&[THERE]);
    let again = batches(&bench.pass(ms(100)));
    let batch = again.iter().find(|batch| mine(batch)).unwrap_or(batch);
    bench.site(SiteInput::BatchStored { site: THERE, id: batch.1 });
    // The busy one goes when it comes to a boundary.
    bench.turn(key(2), BOUNDARY, |_| {});
    let said = bench.pass(ms(100));
    assert_eq!(hand_backs(&said)[0].0, key(2));
}

#[test]
fn a_call_that_the_engine_would_not_give_back_is_offered_again_later() {
    let mut bench = Bench::new();
    moved(&mut bench, 1, BOUNDARY);
    bench.alive(&[THERE]);
    let said = bench.pass(ms(100));
    bench.unlock(A, key(1), hand_backs(&said)[0].1);
    assert!(hand_backs(&bench.pass(ms(999))).is_empty());
    assert_eq!(hand_backs(&bench.pass(ms(101))).len(), 1);
}

#[test]
fn a_twin_that_has_ended_is_found_behind_the_copy_of_its_false_start() {
    let mut bench = Bench::new();
    let ended = stamp(65_536, THIRD, 9);
    bench.store_tombstone(key(1), ended);
    let read = |bench: &mut Bench, site, for_twin| {
        let said = bench.site(SiteInput::Read { site, key: key(1), ask: 8, for_twin });
        match said.as_slice() {
            [Output::Gate(GateBound::PullAnswer { answer: PullAnswer::Copy(it), .. })] => {
                Some(it.header.origin)
            }
            _ => None,
        }
    };
    assert_eq!(read(&mut bench, THERE, true), Some(THIRD));
    assert_eq!(read(&mut bench, THERE, false), None, "other readers would try to decode it");
    assert_eq!(read(&mut bench, THIRD, true), None, "a site's own call is no twin");
    bench.store_dormant(from_there(1, 1));
    assert_eq!(read(&mut bench, THERE, true), Some(THIRD));
    assert_eq!(read(&mut bench, THERE, false), Some(THERE));
}

#[test]
fn nothing_goes_home_while_that_is_paused() {
    let mut bench = Bench::new();
    let returning = |returning| Steering { returning, ..Default::default() };
    super::steering::steer(&mut bench, returning(Return::Paused));
    moved(&mut bench, 1, BOUNDARY);
    bench.alive(&[THERE]);
    assert!(hand_backs(&bench.pass(ms(60_000))).is_empty());
    super::steering::steer(&mut bench, returning(Return::Runs));
    let mut said = bench.said.clone();
    said.extend(bench.pass(ms(10)));
    assert_eq!(hand_backs(&said).len(), 1);
}

#[test]
fn a_call_of_ours_that_was_taken_back_from_a_dead_site_stays() {
    let mut bench = Bench::new();
    // It began here, lived there, and slept here when that site died.
    bench.store_dormant(record(key(1), stamp(65_537, THERE, 4), HERE));
    bench.take_over(key(1), BOUNDARY);
    bench.alive(&[THERE]);
    assert!(hand_backs(&bench.pass(ms(60_000))).is_empty(), "it is home");
    let said = bench.site(SiteInput::KeysetAsk { site: THERE, cursor: None, ask: 1 });
    let [Output::Gate(GateBound::KeysetPage { entries, .. })] = said.as_slice() else {
        panic!("{said:?}");
    };
    assert_eq!(entries.len(), 1, "but that site must know where it went");
}

#[test]
fn a_call_that_arrives_home_is_woken_and_a_fruitless_waking_tried_later() {
    let mut bench = Bench::new();
    let arriving = record(key(1), stamp(65_537, HERE, 7), HERE);
    assert_eq!(bench.store_dormant(arriving.clone()), DormantOutcome::Stored);
    let Grant { token, cause, record, .. } = grants(&bench.said)[0].clone();
    assert_eq!(cause, Cause::Activate);
    bench.unlock(A, key(1), token);
    assert!(bench.pass(ms(999)).is_empty());
    let said = bench.pass(ms(10));
    let token = grants(&said)[0].token;
    bench.activate(key(1), token, record.expect("arrived"), BOUNDARY);
    bench.unlock(A, key(1), token);
    assert_eq!(
        bench.store_dormant(arriving),
        DormantOutcome::Superseded { held: Epoch { n: 65_538, site: HERE } }
    );
    assert_eq!(bench.stats().active, 1);
}

#[test]
fn a_stub_goes_when_its_site_came_back_without_the_call() {
    let mut bench = Bench::new();
    let epoch = Epoch { n: 65_536, site: THERE };
    let entry = |number| KeysetEntry { key: key(number), epoch, kind: KeysetKind::Moved };
    bench.site(SiteInput::KeysetPage { entries: vec![entry(1), entry(2)] });
    bench.status(&[THERE], SiteState::Serving, 1);
    let asked = |said: &[Output]| {
        let pulls = said.iter().filter(|one| matches!(one, Output::Gate(GateBound::Pull { .. })));
        pulls.count()
    };
    assert_eq!(asked(&bench.pass(ms(5_000))), 0, "it has them");
    bench.alive(&[]);
    bench.status(&[THERE], SiteState::Returning, 2);
    assert_eq!(asked(&bench.pass(ms(5_000))), 0, "it does not know yet");
    bench.status(&[THERE], SiteState::Serving, 2);
    let mut said = bench.said.clone();
    said.extend(bench.pass(ms(100)));
    assert_eq!(asked(&said), 2);
    let from = Some(THERE);
    bench.site(SiteInput::Pulled { from, key: key(1), answer: PullAnswer::NoSuch });
    assert_eq!(bench.held(key(1)), None);
    let later = Epoch { n: 131_072, site: THERE };
    bench.site(SiteInput::Pulled { from, key: key(2), answer: PullAnswer::Lives(later) });
    assert_eq!(bench.held(key(2)).map(|stamp| stamp.epoch), Some(later));
}

#[test]
fn a_stub_gives_way_to_the_older_copy_with_which_its_site_came_back() {
    let mut bench = Bench::new();
    let lost = Epoch::of_start(THERE, 2);
    let present = Epoch::of_start(THERE, 3);
    let entry = |number, epoch| KeysetEntry { key: key(number), epoch, kind: KeysetKind::Moved };
    bench.site(SiteInput::KeysetPage { entries: vec![entry(1, lost), entry(2, present)] });
    bench.status(&[THERE], SiteState::Serving, 3);

    let older = stamp(Epoch::PER_START, HERE, 1);
    for number in [1, 2] {
        let answer = PullAnswer::Yours(record(key(number), older, HERE));
        bench.site(SiteInput::Pulled { from: Some(THERE), key: key(number), answer });
    }
    assert_eq!(bench.held(key(1)), Some(older));
    // The site may have woken this call since it gave that answer.
    assert_eq!(bench.held(key(2)).map(|stamp| stamp.epoch), Some(present));
}

#[test]
fn a_false_start_yields_to_its_answered_twin_of_a_lower_epoch() {
    let (held, first) = (Epoch::of_start(HERE, 2), Epoch::PER_START);
    for (flags, n, origin, yields) in [
        (BUSY, first, THERE, true),
        (ENDED, first, THERE, true),
        (BOUNDARY, first, THERE, false),
        (BUSY, first + 2, THERE, false),
        (BUSY, first, HERE, false),
    ] {
        let mut bench = Bench::new();
        bench.turn(key(1), flags, |record| record.header.stamp.epoch = held);
        let outcome = bench.store_dormant(record(key(1), stamp(n, THERE, 1), origin));
        let expected =
            if yields { DormantOutcome::Stored } else { DormantOutcome::Superseded { held } };
        assert_eq!(outcome, expected, "{flags:?} {n} {origin:?}");
        assert_eq!(bench.story(key(1)).summary.is_dormant, yields);
    }
}

#[test]
fn a_site_has_returned_when_none_of_its_calls_goes_on_here() {
    let returned = |bench: &mut Bench| match &bench.site(SiteInput::ProgressAsk)[..] {
        [Output::Gate(GateBound::Progress(progress))] => progress.returned.clone(),
        other => panic!("{other:?}"),
    };
    let mut bench = Bench::new();
    bench.alive(&[THERE, THIRD]);
    bench.alive(&[]);
    moved(&mut bench, 1, BOUNDARY);
    assert_eq!(returned(&mut bench), [THIRD]);
    bench.turn(key(1), ENDED, |_| {});
    assert_eq!(returned(&mut bench), [THERE, THIRD]);
}

#[test]
fn a_removal_by_the_restarted_home_ends_a_woken_call_unless_phones_have_spoken() {
    let restart = Epoch::of_start(THERE, 2);
    for (by, is_proven, ends) in [(THERE, false, true), (THERE, true, false), (THIRD, false, false)]
    {
        let mut bench = Bench::new();
        bench.store_dormant(from_there(1, 1));
        bench.turn(key(1), BOUNDARY, |record| {
            record.header.stamp.epoch = restart.woken_at(HERE);
            record.header.hints = vec![(OF_CALLS, Hint::Steady)];
        });
        if is_proven {
            let veto = Some(tier_protocol::Veto::Transaction);
            bench.turn(key(1), PutFlags { veto, ..BUSY }, |_| {});
            bench.turn(key(1), BOUNDARY, |_| {});
        }
        bench.store_tombstone(key(1), stamp(restart.n, by, 2));
        assert_eq!(bench.held(key(1)).is_none(), ends, "{by:?} {is_proven}");
    }
}

#[test]
fn a_call_that_is_handed_back_is_void_at_the_site_that_it_was_taken_from() {
    for taken_from in [THIRD, THERE] {
        let mut bench = Bench::new();
        let before = stamp(65_538, taken_from, 1);
        bench.store_dormant(record(key(1), before, THERE));
        bench.take_over(key(1), BOUNDARY);
        let said = [bench.alive(&[THERE]), bench.pass(ms(1_000))].concat();
        bench.acknowledge(&said);
        let (key, token, old) = hand_backs(&said).pop().expect("it goes to its origin");
        bench.give(key, token, old, THERE);
        let said = [bench.said.clone(), bench.pass(ms(1_000))].concat();
        bench.acknowledge(&said);
        let said = [bench.alive(&[THERE, THIRD]), bench.pass(ms(1_000))].concat();
        let is_voided = batches(&said).iter().any(|(site, _, entries)| {
            *site == THIRD && matches!(entries[..], [Entry::Tombstone(it)] if it.stamp > before)
        });
        assert_eq!(is_voided, taken_from == THIRD);
    }
}

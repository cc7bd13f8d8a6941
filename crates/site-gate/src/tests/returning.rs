//! A site that starts again, and a site that asks us for its calls.

use super::*;

fn entry(number: u8) -> KeysetEntry {
    let epoch = Epoch { n: 5, site: THERE };
    KeysetEntry { key: key(number), epoch, kind: KeysetKind::Moved }
}

fn page(numbers: &[u8], next: Option<u8>) -> SiteMessage {
    let entries = numbers.iter().map(|number| entry(*number)).collect();
    SiteMessage::KeysetPage { entries, next: next.map(key), ask_later: false }
}

fn is_serving(bench: &Bench) -> bool {
    bench.stats().is_serving
}

#[test]
fn the_first_start_serves_at_once() {
    assert!(is_serving(&Bench::new()));
    assert!(is_serving(&Bench::with(5, |config| config.peers.clear())));
    assert!(is_serving(&Bench::with(5, |config| config.with_keyset = false)));
    assert!(!is_serving(&Bench::with(2, |_| {})));
}

#[test]
fn a_returning_site_fetches_all_pages_before_it_serves() {
    let mut bench = Bench::with(2, |_| {});
    bench.input(up(A));
    let said = bench.up(THERE);
    assert_eq!(to_site(&said, THERE), [SiteMessage::KeysetAsk { cursor: None }]);
    assert_eq!(told(&said).map(|told| told.0), Some(SiteState::Returning));
    let said = bench.message(THERE, page(&[1, 2], Some(2)));
    assert_eq!(to_site(&said, THERE), [SiteMessage::KeysetAsk { cursor: Some(key(2)) }]);
    let dealt = SiteInput::KeysetPage { entries: vec![entry(1), entry(2)] };
    assert_eq!(to_replica(&said), [dealt]);
    assert!(!is_serving(&bench));
    let said = bench.message(THERE, page(&[3], None));
    assert!(is_serving(&bench));
    assert_eq!(told(&said).map(|told| told.0), Some(SiteState::Serving));
    let hello = hello_of(HERE, 2, SiteState::Serving, 1, USUAL);
    assert!(said.contains(&GateOutput::ToSite { site: THERE, message: hello }));
}

/// In a ring the one that keeps a site's copies and the one that it took calls over from differ.
#[test]
fn of_three_sites_both_others_are_asked_and_a_dead_one_is_waited_for() {
    let peers = |config: &mut GateConfig| config.peers = vec![THERE, THIRD];
    let ask = [SiteMessage::KeysetAsk { cursor: None }];
    let mut bench = Bench::with(2, peers);
    assert_eq!(to_site(&bench.up(THERE), THERE), ask);
    bench.message(THERE, page(&[1], None));
    assert!(!is_serving(&bench), "the third site may have its calls");
    assert_eq!(to_site(&bench.up(THIRD), THIRD), ask);
    let said = bench.message(THIRD, page(&[2], None));
    let dealt = SiteInput::KeysetPage { entries: vec![entry(2)] };
    assert!(to_replica(&said).contains(&dealt));
    assert!(is_serving(&bench));

    // One that stays silent keeps the site waiting for its time, and is asked when it comes.
    let mut bench = Bench::with(2, peers);
    let wait = bench.gate.config.return_wait;
    bench.up(THERE);
    bench.message(THERE, page(&[1], None));
    bench.pass_greeted(wait - ms(600), THERE, SiteState::Serving);
    assert!(!is_serving(&bench));
    bench.pass_greeted(ms(1_000), THERE, SiteState::Serving);
    assert!(is_serving(&bench));
    assert_eq!(to_site(&bench.up(THIRD), THIRD), ask);
}

#[test]
fn a_silent_third_site_is_waited_for_briefly_and_a_silent_backup_for_long() {
    for (backup, serves) in [(THERE, true), (THIRD, false)] {
        let mut bench = Bench::with(2, |config| {
            (config.peers, config.backup_to) = (vec![THERE, THIRD], Some(backup));
        });
        bench.up(THERE);
        bench.message(THERE, page(&[1], None));
        assert!(!is_serving(&bench));
        bench.pass_greeted(ms(2_500), THERE, SiteState::Serving);
        assert_eq!(is_serving(&bench), serves);
    }
}

#[test]
fn a_site_that_serves_checks_its_restored_records_without_a_silent_site() {
    for (backup, wait) in [(THERE, ms(2_500)), (THIRD, ms(31_000))] {
        let mut bench = Bench::with(2, |config| {
            (config.peers, config.backup_to) = (vec![THERE, THIRD], Some(backup));
        });
        bench.up(THERE);
        bench.message(THERE, page(&[1], None));
        bench.pass_greeted(wait, THERE, SiteState::Serving);
        let (key, answer) = (key(2), PullAnswer::NoSuch);
        let ask = asks(&bench.replica(GateBound::Pull { key }), THERE)[0];
        let said = bench.message(THERE, SiteMessage::Pulled { key, ask, answer: answer.clone() });
        assert_eq!(to_replica(&said), [SiteInput::Pulled { from: None, key, answer }]);
    }
}

#[test]
fn a_site_that_puts_us_off_is_asked_again() {
    let mut bench = Bench::with(2, |_| {});
    bench.up(THERE);
    let later = SiteMessage::KeysetPage { entries: Vec::new(), next: None, ask_later: true };
    assert!(to_site(&bench.message(THERE, later), THERE).is_empty());
    assert!(to_site(&bench.pass(ms(999)), THERE).is_empty());
    assert_eq!(to_site(&bench.pass(ms(1)), THERE), [SiteMessage::KeysetAsk { cursor: None }]);
}

#[test]
fn a_page_lost_with_its_link_is_asked_for_again_from_the_same_place() {
    let mut bench = Bench::with(2, |_| {});
    bench.up(THERE);
    bench.message(THERE, page(&[1], Some(1)));
    bench.input(GateInput::LinkDown { site: THERE });
    let said = bench.up(THERE);
    assert_eq!(to_site(&said, THERE)[0], SiteMessage::KeysetAsk { cursor: Some(key(1)) });
}

#[test]
fn a_page_that_does_not_advance_is_the_last() {
    let mut bench = Bench::with(2, |_| {});
    bench.up(THERE);
    bench.message(THERE, page(&[4], Some(4)));
    bench.message(THERE, page(&[4], Some(4)));
    assert!(is_serving(&bench));
}

#[test]
fn silent_sites_are_waited_for_but_not_for_ever() {
    let mut bench = Bench::with(2, |_| {});
    bench.pass(ms(29_999));
    assert!(!is_serving(&bench));
    bench.pass(ms(1));
    assert!(is_serving(&bench));
}

#[test]
fn a_queue_that_is_away_is_waited_for_but_not_for_ever() {
    let mut config = GateConfig::new(HERE, 2, vec![ONLY], vec![THERE]);
    config.keyset_page_max = 10;
    let mut bench = Bench { gate: Gate::new(Instant(1), config), now: Instant(1), ..Bench::new() };
    bench.input(GateInput::EngineUp { engine: A, dictionary: 0 });
    bench.up(THERE);
    bench.message(THERE, page(&[], None));
    assert!(!is_serving(&bench), "what is on the queue may be of use");
    bench.pass_greeted(ms(29_000), THERE, SiteState::Serving);
    assert!(!is_serving(&bench));
    bench.pass_greeted(ms(2_000), THERE, SiteState::Serving);
    assert!(is_serving(&bench));
    // What it does not have may be on the queue: it denies no call, and takes no batch.
    let said = bench.message(THERE, SiteMessage::KeysetAsk { cursor: None });
    let later = SiteMessage::KeysetPage { entries: Vec::new(), next: None, ask_later: true };
    assert_eq!(to_site(&said, THERE), [later]);
    let message = SiteMessage::Batch {
        id: 1,
        partition: ONLY,
        view: ViewNumber(1),
        bytes: Bytes::from_static(b"batch"),
        sent_us: 0,
        waited: Duration::ZERO,
    };
    let said = bench.message(THERE, message);
    assert_eq!(to_site(&said, THERE), [SiteMessage::BatchRefused { id: 1, partition: ONLY }]);
    bench.input(GateInput::QueueLoaded(Vec::new()));
    let said = bench.message(THERE, SiteMessage::KeysetAsk { cursor: None });
    assert!(to_site(&said, THERE).is_empty(), "the partition is asked: {said:?}");
}

#[test]
fn a_site_that_answers_is_waited_for_longer_than_a_silent_one() {
    let mut bench = Bench::with(2, |_| {});
    bench.up(THERE);
    bench.pass_greeted(ms(119_000), THERE, SiteState::Serving);
    assert!(!is_serving(&bench));
    bench.pass_greeted(ms(2_000), THERE, SiteState::Serving);
    assert!(is_serving(&bench));
}

#[test]
fn two_sites_that_return_together_find_that_neither_holds_anything() {
    let mut bench = Bench::with(2, |_| {});
    bench.input(GateInput::LinkUp { site: THERE });
    bench.hello(THERE, 2, SiteState::Returning);
    let said = bench.message(THERE, SiteMessage::KeysetAsk { cursor: None });
    let [SiteInput::KeysetAsk { ask, .. }] = to_replica(&said)[..] else { panic!("{said:?}") };
    let (entries, next) = (Vec::new(), None);
    let said = bench.replica(GateBound::KeysetPage { site: THERE, ask, entries, next });
    assert_eq!(to_site(&said, THERE), [page(&[], None)]);
    bench.message(THERE, page(&[], None));
    assert!(is_serving(&bench));
}

#[test]
fn while_returning_nothing_is_believed_to_be_nowhere() {
    let mut bench = Bench::with(2, |_| {});
    bench.input(up(A));
    let said = bench.engine(A, EngineMessage::Pull { key: key(1), turn: 1 });
    assert_eq!(pulled(&said), [(A, 1, PullAnswer::AskLater)]);
}

#[test]
fn the_pages_of_several_partitions_are_merged_by_key() {
    let partitions = vec![PartitionId(0), PartitionId(1)];
    let mut bench = Bench::with(1, |config| {
        config.partitions = partitions;
        config.keyset_page_max = 3;
    });
    bench.up(THERE);
    let said = bench.message(THERE, SiteMessage::KeysetAsk { cursor: None });
    let [SiteInput::KeysetAsk { ask, .. }, SiteInput::KeysetAsk { .. }] = to_replica(&said)[..]
    else {
        panic!("{said:?}");
    };
    let mut answer = |partition, numbers: &[u8], next: Option<u8>| {
        let entries = numbers.iter().map(|number| entry(*number)).collect();
        let output = GateBound::KeysetPage { site: THERE, ask, entries, next: next.map(key) };
        let partition = PartitionId(partition);
        to_site(&bench.input(GateInput::FromReplica { partition, output }), THERE)
    };
    assert!(answer(0, &[1, 4], Some(4)).is_empty());
    // The first partition reaches to 4: what comes after belongs to the next page.
    assert_eq!(answer(1, &[2, 5, 6], None), [page(&[1, 2, 4], Some(4))]);
}

#[test]
fn a_partition_that_stays_silent_puts_the_page_off() {
    let mut bench = Bench::new();
    bench.up(THERE);
    bench.message(THERE, SiteMessage::KeysetAsk { cursor: None });
    let later = SiteMessage::KeysetPage { entries: Vec::new(), next: None, ask_later: true };
    assert_eq!(to_site(&bench.pass(ms(1_000)), THERE), [later]);
}

#[test]
fn a_site_whose_last_batches_lie_on_the_queue_is_put_off() {
    let mut bench = Bench::new();
    bench.up(THERE);
    let bytes = Bytes::from_static(b"last words");
    let batch = SiteMessage::Batch {
        id: 1,
        partition: ONLY,
        view: ViewNumber(1),
        bytes,
        sent_us: 0,
        waited: Duration::ZERO,
    };
    bench.message(THERE, batch);
    let said = bench.message(THERE, SiteMessage::KeysetAsk { cursor: None });
    let later = SiteMessage::KeysetPage { entries: Vec::new(), next: None, ask_later: true };
    assert_eq!(to_site(&said, THERE), [later]);
}

#[test]
fn a_question_goes_to_the_partition_that_the_engines_would_ask() {
    let partitions: Vec<PartitionId> = (0..3).map(PartitionId).collect();
    let mut bench = Bench::with(1, |config| config.partitions = partitions);
    bench.up(THERE);
    for slot in 0..6_u8 {
        let mut key = CallKey([0; 16]);
        key.0[1] = slot;
        let message = SiteMessage::Pull { key, ask: 1 };
        let input = GateInput::FromSite { site: THERE, message };
        let asked = bench.input(input).into_iter().find_map(|said| match said {
            GateOutput::ToReplica { partition, input: SiteInput::Pull { .. } } => Some(partition),
            _ => None,
        });
        assert_eq!(asked, Some(PartitionId(u16::from(slot) % 3)));
    }
}

/// What an engine hears that is about to make a record.
fn read(bench: &mut Bench) -> PullAnswer {
    let said = bench.engine(A, EngineMessage::Read { key: key(1), turn: 1, for_twin: false });
    pulled(&said).pop().expect("no site is there to be asked").2
}

#[test]
fn a_restarted_survivor_lets_records_be_made_after_its_wait() {
    for with_keyset in [true, false] {
        let mut bench = Bench::with(2, |config| config.with_keyset = with_keyset);
        bench.input(up(A));
        bench.pass(ms(29_999));
        assert_eq!(read(&mut bench), PullAnswer::AskLater);
        bench.pass(ms(1));
        assert_eq!(read(&mut bench), PullAnswer::NoSuch);
        let said = bench.engine(A, EngineMessage::Pull { key: key(1), turn: 2 });
        assert_eq!(pulled(&said), [(A, 2, PullAnswer::AskLater)], "a dialog may live behind a cut");
        bench.gate.plant(Planted::SurvivorAwaitsKeyset);
        assert_eq!(read(&mut bench), PullAnswer::AskLater);
    }
}

#[test]
fn an_order_to_serve_without_the_keyset_lets_records_be_made_at_once() {
    let mut bench = Bench::with(2, |_| {});
    bench.input(up(A));
    bench.input(GateInput::Steer(Steer::ServeWithoutKeyset));
    assert_eq!(read(&mut bench), PullAnswer::NoSuch);
}

#[test]
fn a_survivor_asks_the_other_site_again_when_that_is_back() {
    let mut bench = Bench::with(2, |_| {});
    bench.input(up(A));
    bench.pass(ms(3_600_000));
    assert_eq!(to_site(&bench.up(THERE), THERE), [SiteMessage::KeysetAsk { cursor: None }]);
    let said = bench.engine(A, EngineMessage::Read { key: key(1), turn: 1, for_twin: false });
    assert!(pulled(&said).is_empty(), "a site that answers has its say");
    let said = bench.input(GateInput::LinkDown { site: THERE });
    assert_eq!(pulled(&said), [(A, 1, PullAnswer::AskLater)], "it may be back in a moment");
}

/// What engines last heard of the return, and what the other site last heard is left to fetch.
fn refill(said: &[GateOutput]) -> (Option<bool>, Option<u64>) {
    let mut last = (None, None);
    for output in said {
        match output {
            GateOutput::ToEngine { message: GateMessage::Sites { is_refilling, .. }, .. } => {
                last.0 = Some(*is_refilling);
            }
            GateOutput::ToSite { message: SiteMessage::Hello { refills, .. }, .. } => {
                last.1 = *refills;
            }
            _ => {}
        }
    }
    last
}

#[test]
fn a_site_says_that_it_is_refilling_until_its_last_call_is_fetched() {
    let report =
        |refills| GateBound::Progress(Box::new(Progress { refills, ..Progress::default() }));
    let greeted = |bench: &mut Bench| bench.pass_greeted(ms(500), THERE, SiteState::Serving);
    let mut bench = Bench::with(2, |_| {});
    assert_eq!(refill(&bench.input(up(A))).0, Some(true));
    bench.up(THERE);
    assert_eq!(refill(&greeted(&mut bench)).1, Some(REFILLS_UNKNOWN));
    let entries = [1, 2, 3].map(|it| KeysetEntry { kind: KeysetKind::Dormant, ..entry(it) }).into();
    let page = SiteMessage::KeysetPage { entries, next: None, ask_later: false };
    assert_eq!(refill(&bench.message(THERE, page)), (Some(true), Some(3)));
    assert!(is_serving(&bench));
    assert_eq!(refill(&bench.replica(report(0))).0, None, "it was made before the page came");
    assert!(to_replica(&greeted(&mut bench)).contains(&SiteInput::ProgressAsk));
    bench.replica(report(1));
    bench.input(GateInput::Steer(Steer::Return(tier_protocol::Return::Aborted)));
    bench.replica(report(0));
    assert_eq!(refill(&greeted(&mut bench)), (None, Some(1)), "forgotten is not fetched");
    bench.input(GateInput::Steer(Steer::Return(tier_protocol::Return::Runs)));
    bench.message(THERE, self::page(&[], None));
    assert_eq!(refill(&bench.replica(report(0))).0, Some(false));
    let said = greeted(&mut bench);
    assert_eq!((refill(&said).1, to_replica(&said)), (Some(0), Vec::new()));
}

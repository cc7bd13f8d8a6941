//! What is saved on a replica's disk, and when it is read back.

use std::collections::BTreeMap;

use tier_protocol::PullAnswer;
use tier_protocol::resource::{Role, Topic};

use super::spill_pair::Tier;
use super::*;
use crate::disk::Holder;
use crate::{DiskAsk, DiskMessage, Saved, Saves, Spill};

#[derive(Clone, Default)]
pub(super) struct File {
    rows: BTreeMap<CallKey, Saved>,
    holders: Vec<Holder>,
}

impl File {
    pub(super) fn answer(&mut self, request: DiskAsk) -> DiskMessage {
        match request {
            DiskAsk::Read { ask, after, rows_max } => {
                let rows = self.rows.values().filter(|row| Some(row.key()) > after);
                let rows = rows.take(rows_max).cloned().collect();
                DiskMessage::Page { ask, holders: self.holders.clone(), rows }
            }
            DiskAsk::Write { ask, begins_anew, holders, rows, .. } => {
                self.rows.retain(|_, row| !begins_anew || matches!(row, Saved::End(_)));
                self.rows.extend(rows.into_iter().map(|row| (row.key(), row)));
                self.rows.retain(|_, row| !matches!(row, Saved::Nothing(_)));
                self.holders = holders;
                DiskMessage::Written { ask }
            }
        }
    }

    /// Answers until the replica asks no more. Returns all else that it said.
    fn serve(&mut self, bench: &mut Bench) -> Vec<Output> {
        let mut said = Vec::new();
        while let Some(ask) = bench.disk_asks.pop_front() {
            said.extend_from_slice(bench.input(Input::Disk(self.answer(ask))));
        }
        said
    }

    fn records(&self) -> Vec<u8> {
        let records = self.rows.values().filter(|row| matches!(row, Saved::Record(_)));
        records.map(|row| row.key().0[0]).collect()
    }

    fn start(&mut self, alive: Vec<SiteStatus>) -> Bench {
        let mut bench = Bench::with(|config| config.saves = Saves::All);
        bench.hear_of(alive);
        self.serve(&mut bench);
        bench
    }
}

fn as_call(record: &mut Record) {
    record.header.hints = vec![(OF_CALLS, Hint::Steady)];
}

/// A replica beside a backup site, and its file, which has one registration.
fn saved() -> (Bench, File) {
    let mut file = File::default();
    let mut bench = file.start(vec![serving(THERE)]);
    bench.turn(key(1), BOUNDARY, |_| {});
    bench.crossed(ms(500));
    file.serve(&mut bench);
    (bench, file)
}

#[test]
fn a_busy_lamp_causes_a_write_and_calls_and_pings_none() {
    let (mut bench, _) = saved();
    bench.turn(key(1), UNCHANGED, |_| {});
    bench.turn(key(2), BOUNDARY, as_call);
    bench.delete(key(2));
    assert!(bench.disk_asks.is_empty());
    bench.turn(key(3), BOUNDARY, |record| {
        as_call(record);
        let (role, name) = (Role::Holds, "dialog:bob".into());
        record.header.set_topic(Some(Topic { role, resource: 3, version: 1, name }));
    });
    assert_eq!(bench.disk_asks.len(), 1);
}

#[test]
fn the_end_of_a_call_is_saved_if_a_silent_site_keeps_its_copy() {
    let (mut bench, mut file) = saved();
    (2..=4).for_each(|it| _ = bench.turn(key(it), BOUNDARY, as_call));
    bench.crossed(ms(500));
    bench.delete(key(2));
    bench.alive(&[]);
    bench.delete(key(3));
    bench.turn(key(4), ENDED, as_call);
    bench.turn(key(5), BOUNDARY, as_call);
    bench.delete(key(5));
    file.serve(&mut bench);
    let ends = file.rows.values().filter(|row| matches!(row, Saved::End(_)));
    assert_eq!(ends.map(|row| row.key().0[0]).collect::<Vec<_>>(), [2, 3, 4]);
}

#[test]
fn the_file_is_read_unless_the_backup_site_has_kept_all_in_memory() {
    let (mut bench, mut file) = saved();
    let same = serving(THERE);
    for (alive, is_read) in [
        (vec![same], false),
        (vec![SiteStatus { start: 2, ..same }], true),
        (vec![SiteStatus { boot: 9, ..same }], true),
        (Vec::new(), true),
    ] {
        let mut file = file.clone();
        assert_eq!(file.start(alive).held(key(1)).is_some(), is_read);
        assert_eq!(file.records() == [1], is_read);
    }

    let restarted = vec![SiteStatus { start: 2, ..same }];
    bench.hear_of(restarted.clone());
    let said = bench.pass(ms(1_000));
    file.serve(&mut bench);
    assert!(file.clone().start(restarted.clone()).held(key(1)).is_some(), "it is not refilled");
    bench.acknowledge(&said);
    bench.pass(ms(200));
    file.serve(&mut bench);
    assert!(file.clone().start(restarted.clone()).held(key(1)).is_none());

    bench.alive(&[]);
    bench.turn(key(2), BOUNDARY, |_| {});
    file.serve(&mut bench);
    assert!(file.start(restarted).held(key(2)).is_some(), "it was made behind a cut link");
}

#[test]
fn a_turn_gets_the_newer_copy_of_the_other_site_and_not_the_row() {
    let mut bench = saved().1.start(vec![SiteStatus { start: 2, ..serving(THERE) }]);
    assert_eq!(bench.ask(A, key(1), true), []);
    assert_eq!(grants(&bench.pass(ms(2_000))), []);
    let newer = record(key(1), stamp(65_536, HERE, 2), HERE);
    let answer = PullAnswer::Yours(newer.clone());
    let said = bench.site(SiteInput::Pulled { from: Some(THERE), key: key(1), answer });
    assert_eq!(grants(&said)[0].record, Some(newer));
}

#[test]
fn a_disk_that_hangs_or_fails_stops_no_turn_and_loses_no_change() {
    let (mut file, mut bench) = (saved().1, Bench::with(|config| config.saves = Saves::All));
    bench.alive(&[]);
    assert_eq!(bench.ask(A, key(9), true), []);
    assert_eq!(grants(&bench.pass(ms(5_100))).len(), 1);
    let stamp = bench.turn(key(1), BOUNDARY, |record| record.header.stamp.epoch.n -= 2);
    file.serve(&mut bench);
    assert_eq!(bench.held(key(1)), Some(stamp), "a late row replaces nothing that lives");

    bench.turn(key(2), BOUNDARY, |_| {});
    bench.turn(key(3), BOUNDARY, |_| {});
    for is_emptied in [false, true] {
        let Some(DiskAsk::Write { ask, .. }) = bench.disk_asks.pop_front() else { panic!() };
        assert_eq!(bench.stats().unsaved, 2);
        let failures = [DiskMessage::Failed { ask }, DiskMessage::Emptied { ask }];
        bench.input(Input::Disk(failures[usize::from(is_emptied)].clone()));
        bench.pass(ms(1_100));
    }
    let mut file = File::default();
    file.serve(&mut bench);
    assert_eq!((file.records(), bench.stats().unsaved), (vec![1, 2, 3], 0));
}

#[test]
fn a_call_in_the_database_is_on_the_disk_of_every_member_until_it_ends() {
    let mut tier = Tier::saving(Spill::default(), Saves::All);
    tier.run();
    tier.begin(key(1), as_call);
    let base = tier.begin(key(2), as_call);
    tier.pass(ms(61_000), true);
    tier.join(ReplicaId(77));
    assert_eq!(tier.spilled(ReplicaId(77)), 2);
    tier.lock(key(2));
    tier.run();
    let (token, _) = tier.granted(key(2)).expect("its row has come");
    tier.delete(key(2), token, base, |_| true);
    tier.unlock(key(2), token);
    tier.run();
    assert_eq!(tier.files.len(), 3);
    for file in tier.files.values_mut() {
        let bench = file.start(Vec::new());
        assert_eq!([1, 2].map(|it| bench.held(key(it)).is_some()), [true, false]);
    }
}

#[test]
fn a_file_that_memory_cannot_hold_is_read_as_room_is_made() {
    let rows = (0..30).map(|it| (key(it), Saved::Record(from_there(it, 1)))).collect();
    let mut file = File { rows, holders: Vec::new() };
    let mut bench = Bench::with(|config| {
        (config.saves, config.spill) = (Saves::All, Some(Spill::default()));
        config.limits.calls_max = 20;
    });
    file.serve(&mut bench);
    assert_eq!(bench.stats().counts.disk_restored, 18);
    bench.turn(key(99), BOUNDARY, as_call);
    (0..18).for_each(|it| bench.replica.partition.spill_now(key(it)));
    bench.pass(ms(100));
    file.serve(&mut bench);
    assert_eq!(bench.stats().counts.disk_restored, 30);
}

/// The file of a replica that has run a billed call for two minutes.
fn with_billed_call() -> File {
    let mut file = File::default();
    let mut bench = file.start(vec![serving(THERE)]);
    bench.turn(key(1), BOUNDARY, |record| {
        record.header.hints = vec![(OF_CALLS, Hint::Steady), (RecordHeader::BILLED, Hint::Steady)];
    });
    for _ in 0..120 {
        file.serve(&mut bench);
        bench.pass(ms(1_000));
    }
    assert_eq!(bench.stats().counts.disk_saved, 3);
    file.holders.clear();
    file
}

#[test]
fn an_answer_is_saved_at_once_and_later_changes_of_billed_calls_share_a_write() {
    let (mut bench, mut file) = saved();
    for call in 2..=4 {
        bench.turn(key(call), BOUNDARY, as_billed);
        file.serve(&mut bench);
        assert!(file.records().contains(&call));
    }
    bench.turn(key(2), BOUNDARY, as_billed);
    bench.turn(key(3), ENDED, as_billed);
    bench.delete(key(3));
    assert!(bench.disk_asks.is_empty());
    bench.pass(ms(400));
    file.serve(&mut bench);
    assert_eq!(file.records(), [1, 2, 4]);
    bench.delete(key(4));
    bench.delete(key(1));
    file.serve(&mut bench);
    assert_eq!(file.records(), [2, 4], "the end of a registration waits for nothing");
}

fn as_billed(record: &mut Record) {
    record.header.hints = vec![(OF_CALLS, Hint::Steady), (RecordHeader::BILLED, Hint::Steady)];
}

/// A replica at the level `acknowledged` whose backup site is up to date. It has just saved key 1.
fn protected() -> (Bench, File) {
    let mut file = File::default();
    let mut bench = Bench::with(|config| {
        config.saves = Saves::All;
        config.pace.awaits_backup = true;
    });
    bench.hear_of(vec![serving(THERE)]);
    for _ in 0..3 {
        pass(&mut bench, &mut file, 500);
    }
    bench.turn(key(1), BOUNDARY, |_| {});
    file.serve(&mut bench);
    assert_eq!(file.records(), [1]);
    (bench, file)
}

/// Lets milliseconds pass in which backup site and disk answer promptly.
fn pass(bench: &mut Bench, file: &mut File, time: u64) {
    for _ in 0..time / 10 {
        bench.crossed(ms(10));
        file.serve(bench);
    }
}

#[test]
fn changes_share_a_write_within_200_ms_while_the_backup_site_has_them() {
    let (mut bench, mut file) = protected();
    bench.turn(key(2), BOUNDARY, |_| {});
    pass(&mut bench, &mut file, 100);
    assert_eq!(file.records(), [1]);
    pass(&mut bench, &mut file, 90);
    assert_eq!(file.records(), [1, 2]);
    bench.turn(key(3), BOUNDARY, as_billed);
    file.serve(&mut bench);
    assert_eq!(file.records(), [1, 2, 3], "the first row of a billed call waits for nothing");
}

#[test]
fn nothing_waits_for_a_shared_write_from_the_moment_that_a_site_is_alone() {
    let (mut bench, mut file) = protected();
    bench.turn(key(2), BOUNDARY, |_| {});
    bench.alive(&[]);
    file.serve(&mut bench);
    assert_eq!(file.records(), [1, 2]);
    bench.turn(key(3), BOUNDARY, |_| {});
    file.serve(&mut bench);
    assert_eq!(file.records(), [1, 2, 3]);
}

#[test]
fn the_row_of_a_billed_call_outlasts_the_shared_sync_of_its_cdr() {
    let (mut bench, mut file) = protected();
    bench.turn(key(2), BOUNDARY, as_billed);
    pass(&mut bench, &mut file, 500);
    bench.turn(key(2), ENDED, as_billed);
    pass(&mut bench, &mut file, 390);
    assert_eq!(file.records(), [1, 2]);
    pass(&mut bench, &mut file, 200);
    assert!(matches!(file.rows[&key(2)], Saved::End(_)));
    bench.delete(key(2));
    pass(&mut bench, &mut file, 600);
    assert!(!file.rows.contains_key(&key(2)), "the backup site has long removed its own row");
}

#[test]
fn the_row_that_has_a_leg_outlasts_the_sync_of_its_bill_whatever_follows() {
    for is_alone in [false, true] {
        for ends in [false, true] {
            let (mut bench, mut file) = protected();
            bench.turn(key(2), BOUNDARY, as_billed);
            pass(&mut bench, &mut file, 500);
            if is_alone {
                bench.alive(&[]);
            }
            let with_leg = file.rows[&key(2)].clone();
            bench.turn(key(2), PutFlags { hands_out_bill: true, ..BOUNDARY }, as_billed);
            pass(&mut bench, &mut file, 20);
            bench.turn(key(2), if ends { ENDED } else { BOUNDARY }, as_billed);
            bench.turn(key(3), BOUNDARY, as_billed);
            pass(&mut bench, &mut file, 370);
            assert_eq!(file.rows[&key(2)], with_leg);
            assert_eq!(file.records(), [1, 2, 3]);
            pass(&mut bench, &mut file, 250);
            assert_ne!(file.rows[&key(2)], with_leg);
            assert_eq!(file.records().contains(&2), !ends);
        }
    }
}

#[test]
fn a_billed_call_that_a_lone_site_removes_at_once_keeps_its_row_and_then_leaves_an_end() {
    for has_last_put in [false, true] {
        let (mut bench, mut file) = protected();
        bench.turn(key(2), BOUNDARY, as_billed);
        pass(&mut bench, &mut file, 500);
        bench.alive(&[]);
        if has_last_put {
            bench.turn(key(2), PutFlags { hands_out_bill: true, ..ENDED }, as_billed);
        }
        bench.delete(key(2));
        pass(&mut bench, &mut file, 390);
        assert_eq!(file.records(), [1, 2]);
        pass(&mut bench, &mut file, 200);
        assert!(matches!(file.rows[&key(2)], Saved::End(_)), "the silent site may have its row");
    }
}

/// The old home may hear of the new epoch at any time, and then drops its own record. If this site
/// restarted with the old row, each site would take the other one for the home.
#[test]
fn a_copy_that_wakes_in_silence_is_saved_in_its_new_epoch() {
    let (mut bench, mut file) = saved();
    bench.store_dormant(from_there(2, 1));
    bench.alive(&[]);
    let woken = bench.take_over(key(2), PutFlags { wakes_unheard: true, ..BOUNDARY });
    file.serve(&mut bench);
    assert!(matches!(&file.rows[&key(2)], Saved::Record(row) if row.header.stamp == woken));
}

#[test]
fn an_end_waits_for_no_shared_write_but_a_copy_that_is_replaced_does() {
    let (mut bench, mut file) = protected();
    for version in 1..=2 {
        bench.store_dormant(from_there(2, version));
    }
    assert!(bench.disk_asks.is_empty());
    bench.delete(key(1));
    file.serve(&mut bench);
    assert_eq!(file.records(), [2]);
    bench.store_tombstone(key(2), stamp(65_536, THERE, 3));
    file.serve(&mut bench);
    assert!(file.records().is_empty());
}

#[test]
fn a_cdr_crosses_again_if_the_backup_site_fails_before_it_can_have_written_it() {
    for (lives_for, times) in [(100, 1), (600, 0)] {
        let (mut bench, mut file) = protected();
        let (token, _) = bench.lock(A, key(2));
        let record = record(key(2), next_stamp(None, token), HERE);
        let cdrs = Some("a bill".into());
        bench.command(A, Command::Put { view: VIEW, record, base: None, flags: ENDED, cdrs });
        bench.unlock(A, key(2), token);
        pass(&mut bench, &mut file, 100);
        assert_eq!(bench.stats().cdrs, 0);
        pass(&mut bench, &mut file, lives_for);
        bench.turn(key(3), BOUNDARY, |_| {});
        pass(&mut bench, &mut file, 200);
        bench.alive(&[]);
        assert_eq!(bench.stats().cdrs, times);
    }
}

/// Answers for some seconds that there is no such call. Returns the ages at which it was billed.
fn deny(bench: &mut Bench, from: Option<SiteId>) -> Vec<u64> {
    let mut ages_s = Vec::new();
    for _ in 0..4 {
        bench.site(SiteInput::Pulled { from, key: key(1), answer: PullAnswer::NoSuch });
        for output in bench.pass(ms(1_000)) {
            if let Output::Reply { reply: Reply::Lost { record, .. }, .. } = output {
                ages_s.push(record.header.age.as_secs());
            }
        }
    }
    ages_s
}

#[test]
fn a_lost_call_is_billed_at_once_and_hung_up_only_when_every_site_has_denied_it() {
    let mut file = with_billed_call();
    let mut bench = file.start(Vec::new());
    assert_eq!(deny(&mut bench, None), [100]);
    file.serve(&mut bench);
    assert!(bench.held(key(1)).is_none());
    assert_eq!(file.records(), [1]);
    bench.hear_of(vec![serving(THERE)]);
    assert_eq!(deny(&mut bench, Some(THERE)), [100]);
    file.serve(&mut bench);
    assert!(bench.held(key(1)).is_some());
    assert!(file.records().is_empty());
    assert_eq!(bench.stats().counts.disk_lost_calls, 1);
}

#[test]
fn the_first_message_of_a_lost_call_waits_for_the_verdict_but_not_for_a_silent_site() {
    for (from, has_record) in [(Some(THERE), true), (None, false)] {
        let mut bench = with_billed_call().start(Vec::new());
        if let Some(site) = from {
            bench.pass(ms(20_000));
            bench.hear_of(vec![serving(site)]);
        }
        assert_eq!(bench.ask(A, key(1), false), []);
        let mut said = Vec::new();
        for _ in 0..6 {
            bench.site(SiteInput::Pulled { from, key: key(1), answer: PullAnswer::NoSuch });
            said.extend(bench.pass(ms(1_000)));
        }
        let is_granted = said.iter().any(|output| {
            matches!(output, Output::Reply { reply: Reply::Granted { record: Some(_), .. }, .. })
        });
        let is_denied = said
            .iter()
            .any(|output| matches!(output, Output::Reply { reply: Reply::NotHere { .. }, .. }));
        assert_eq!((is_granted, is_denied), (has_record, !has_record), "{said:?}");
    }
}

#[test]
fn a_call_that_another_site_has_is_neither_billed_nor_hung_up() {
    let copy = PullAnswer::Yours(record(key(1), stamp(65_536, HERE, 1), HERE));
    for answer in [copy, PullAnswer::Lives(stamp(65_538, THERE, 2).epoch)] {
        let mut bench = with_billed_call().start(vec![serving(THERE)]);
        bench.site(SiteInput::Pulled { from: Some(THERE), key: key(1), answer });
        bench.pass(ms(1_000));
        assert!(deny(&mut bench, Some(THERE)).is_empty());
        assert_eq!(bench.stats().counts.disk_lost_calls, 0);
    }
}

//! Files that age, are damaged, cannot be opened, or were left alone by an older release.

mod faulty_disk;

use std::time::Duration;

use replica::Saved;
use test_support::scratch::Scratch;
use tier_protocol::{Hint, RecordHeader, Tombstone};
use vocab::{CallKey, SiteId, WallTime};

use super::*;
use crate::registration_file::tests::{registered, secret};
use crate::start_count;

const READ: DiskAsk = DiskAsk::Read { ask: 1, after: None, rows_max: 9 };
const HOLDER: (SiteId, u64, u64) = (SiteId(2), 3, u64::MAX);

fn write(begins_anew: bool, rows: Vec<Saved>) -> DiskAsk {
    let (holders, ends_for) = (vec![HOLDER], Duration::from_secs(60));
    DiskAsk::Write { ask: 2, begins_anew, holders, ends_for, rows }
}

fn page(rows: Vec<Saved>) -> DiskMessage {
    DiskMessage::Page { ask: 1, holders: vec![HOLDER], rows }
}

fn end(user: u8) -> Saved {
    Saved::End(Tombstone { key: CallKey([user; 16]), stamp: registered(user).header.stamp })
}

#[test]
fn records_age_by_the_wall_clock_and_ends_stay_for_their_time() {
    let folder = Scratch::in_memory("lasting-ages");
    let at = |seconds: u64, ask: &DiskAsk| {
        let mut file = File::open(&folder.path().join(NAME), secret()).unwrap();
        file.carry_out(ask, WallTime(seconds * 1_000)).unwrap()
    };
    let mut records = [1, 2, 3].map(registered);
    records[0].header.hints.push((RecordHeader::BILLED, Hint::Steady));
    at(100, &write(false, records.clone().map(Saved::Record).into()));
    at(100, &write(false, vec![end(2), Saved::Nothing(CallKey([3; 16]))]));
    for (seconds, age) in [(130, 30), (40, 0)] {
        records[0].header.age = Duration::from_secs(age);
        assert_eq!(at(seconds, &READ), page(vec![Saved::Record(records[0].clone()), end(2)]));
    }
    at(150, &write(true, Vec::new()));
    assert_eq!(at(150, &READ), page(vec![end(2)]));
    at(161, &write(false, Vec::new()));
    assert_eq!(at(161, &READ), page(Vec::new()));
}

#[test]
fn bad_rows_are_left_out_and_a_bad_file_is_replaced() {
    let folder = Scratch::in_memory("lasting-damage");
    let keeper = |secret| Keeper::new(folder.path(), secret);
    keeper(secret()).answer(&write(false, vec![end(1)]));
    let found = keeper(TokenSecret::new([8; 32])).answer(&READ);
    assert_eq!(found, page(vec![Saved::Nothing(CallKey([1; 16]))]));

    let (path, mut keeper) = (folder.write(NAME, [7; 8_192]), keeper(secret()));
    assert_eq!(keeper.answer(&READ), DiskMessage::Emptied { ask: 1 });
    assert!(path.with_added_extension("damaged").exists());
    fs::create_dir(&path).unwrap();
    assert_eq!(keeper.answer(&READ), DiskMessage::Failed { ask: 1 });
    fs::remove_dir(&path).unwrap();
    assert_eq!(keeper.answer(&write(false, vec![end(1)])), DiskMessage::Written { ask: 2 });
}

#[test]
fn a_file_that_an_older_release_left_alone_is_not_read() {
    let folder = Scratch::in_memory("lasting-rollback");
    let path = folder.write(NAME, "");
    for is_counted in [true, false, true, true] {
        note_start(folder.path()).unwrap();
        is_counted.then(|| start_count::count(folder.path()).unwrap());
        assert!(path.exists());
    }
    start_count::count(folder.path()).unwrap();
    note_start(folder.path()).unwrap();
    assert!(!path.exists());
}

#[test]
fn a_file_outlasts_a_leap_of_the_start_count_only_if_it_is_told_of_that() {
    let folder = Scratch::in_memory("lasting-leap");
    let path = folder.write(NAME, "");
    note_start(folder.path()).unwrap();
    start_count::count(folder.path()).unwrap();
    note_leap(folder.path(), 1_000).unwrap();
    start_count::raise(folder.path(), 1_000).unwrap();
    note_start(folder.path()).unwrap();
    assert!(path.exists());
    start_count::raise(folder.path(), 2_000).unwrap();
    note_start(folder.path()).unwrap();
    assert!(!path.exists());
}

#[test]
fn the_end_of_a_call_gives_the_room_of_its_record_back() {
    const CALLS: u8 = 250;
    const AT_ONCE: u8 = 10;
    let folder = Scratch::in_memory("lasting-room");
    let mut keeper = Keeper::new(folder.path(), secret());
    for call in 0..CALLS {
        let mut record = registered(call);
        record.crossing = vec![call; 1_800].into();
        let mut rows = vec![Saved::Record(record)];
        rows.extend(call.checked_sub(AT_ONCE).map(end));
        assert_eq!(keeper.answer(&write(false, rows)), DiskMessage::Written { ask: 2 });
    }
    keeper.close();
    let bytes = fs::metadata(folder.path().join(NAME)).unwrap().len();
    assert!(bytes < 500 * u64::from(CALLS), "{bytes}");
}

fn record(user: u8) -> Saved {
    Saved::Record(registered(user))
}

/// A file whose tables have the record 0, and whose log has an entry for each of these rows.
fn with_log(folder: &Scratch, rows: Vec<Saved>) -> File {
    let mut file = File::open(&folder.path().join(NAME), secret()).unwrap();
    for row in [record(0)].into_iter().chain(rows) {
        file.carry_out(&write(false, vec![row]), WallTime(0)).unwrap();
    }
    file
}

fn read_anew(folder: &Scratch) -> DiskMessage {
    let mut file = File::open(&folder.path().join(NAME), secret()).unwrap();
    file.carry_out(&READ, WallTime(0)).unwrap()
}

/// The rows that a release without the log would find.
fn rows_in_tables(folder: &Scratch) -> u32 {
    let tables = rusqlite::Connection::open(folder.path().join(NAME)).unwrap();
    tables.query_row("SELECT count(*) FROM saved", [], |row| row.get(0)).unwrap()
}

#[test]
fn a_write_takes_one_block_and_the_last_change_of_a_key_outlives_a_crash() {
    let folder = Scratch::in_memory("lasting-log");
    let removal = Saved::Nothing(CallKey([0; 16]));
    drop(with_log(&folder, vec![record(1), record(2), end(1), removal]));
    assert_eq!(fs::metadata(folder.path().join(LOG)).unwrap().len(), 4 * 4_096);
    assert_eq!(rows_in_tables(&folder), 1);
    assert_eq!(read_anew(&folder), page(vec![end(1), record(2)]));
}

#[test]
fn new_holders_outlive_a_crash_and_cause_no_fold() {
    let folder = Scratch::in_memory("lasting-holders");
    let mut file = with_log(&folder, vec![record(1)]);
    write_alone(&mut file, 2, 0);
    drop(file);
    assert_eq!(rows_in_tables(&folder), 1);
    let rows = vec![record(0), record(1), record(2)];
    assert_eq!(read_anew(&folder), DiskMessage::Page { ask: 1, holders: Vec::new(), rows });
}

#[test]
fn an_entry_of_an_earlier_round_is_not_folded_again() {
    let folder = Scratch::in_memory("lasting-rounds");
    let mut file = with_log(&folder, vec![record(1), record(2)]);
    file.fold().unwrap();
    file.carry_out(&write(false, vec![end(2)]), WallTime(0)).unwrap();
    file.fold().unwrap();
    drop(file);
    assert_eq!(read_anew(&folder), page(vec![record(0), record(1), end(2)]));
}

#[test]
fn a_damaged_or_torn_entry_costs_no_other_one() {
    let folder = Scratch::in_memory("lasting-torn");
    drop(with_log(&folder, (1..=4).map(record).collect()));
    let mut log = fs::read(folder.path().join(LOG)).unwrap();
    log[20] ^= 1;
    log[4_096 + 12] = 0xff;
    log.truncate(3 * 4_096 + 30);
    folder.write(LOG, log);
    assert_eq!(read_anew(&folder), page(vec![record(0), record(3)]));
}

#[test]
fn a_log_that_is_garbage_or_gone_is_noticed_and_one_of_earlier_rounds_is_not() {
    let folder = Scratch::in_memory("lasting-garbage");
    let path = folder.path().join(LOG);
    drop(with_log(&folder, vec![record(1), record(2)]));
    let is_damaged = |round| log::Log::open(&path, secret(), round).unwrap().was_damaged();
    assert!(!is_damaged(1) && !is_damaged(2));
    folder.write(LOG, [7; 8_192]);
    assert!(is_damaged(1));
    fs::remove_file(&path).unwrap();
    assert!(is_damaged(1));
}

#[test]
fn a_log_means_nothing_beside_new_tables() {
    let folder = Scratch::in_memory("lasting-new-tables");
    drop(with_log(&folder, vec![record(1)]));
    fs::remove_file(folder.path().join(NAME)).unwrap();
    drop(with_log(&folder, Vec::new()));
    assert_eq!(read_anew(&folder), page(vec![record(0)]));
}

#[test]
fn the_log_is_bounded() {
    let folder = Scratch::in_memory("lasting-bounded");
    drop(with_log(&folder, (0..5_000).map(|_| record(1)).collect()));
    assert_eq!(fs::metadata(folder.path().join(LOG)).unwrap().len(), 16 << 20);
}

/// A write of a site whose holder has died.
fn write_alone(file: &mut File, user: u8, at_ms: u64) {
    let ends_for = Duration::from_secs(60);
    let rows = vec![record(user)];
    let alone = DiskAsk::Write { ask: 2, begins_anew: false, holders: Vec::new(), ends_for, rows };
    file.carry_out(&alone, WallTime(at_ms)).unwrap();
}

#[test]
fn a_takeover_puts_the_fold_off_for_a_minute_or_until_the_log_is_four_times_as_long() {
    for (writes, last_at_ms, rows) in [(5_000, 59_999, 1), (5_000, 60_000, 3), (16_384, 0, 3)] {
        let folder = Scratch::in_memory("lasting-takeover");
        let mut file = with_log(&folder, Vec::new());
        for _ in 0..writes {
            write_alone(&mut file, 1, 0);
        }
        write_alone(&mut file, 2, last_at_ms);
        drop(file);
        assert_eq!(rows_in_tables(&folder), rows, "{writes} writes until {last_at_ms}");
        assert!(fs::metadata(folder.path().join(LOG)).unwrap().len() <= 64 << 20);
    }
}

#[test]
fn a_quiet_log_is_folded_after_ten_minutes() {
    let folder = Scratch::in_memory("lasting-old-log");
    let mut file = with_log(&folder, vec![record(1)]);
    file.carry_out(&write(false, vec![record(2)]), WallTime(600_000)).unwrap();
    drop(file);
    assert_eq!(rows_in_tables(&folder), 3);
}

#[test]
fn a_process_that_ends_leaves_all_rows_in_the_tables() {
    let folder = Scratch::in_memory("lasting-ends");
    let (answers, mut answered) = mpsc::channel::<DiskMessage>(4);
    let file = LastingFile::start(folder.path(), secret(), answers).unwrap();
    for user in 1..=3 {
        file.ask(write(false, vec![record(user)]));
        assert_eq!(answered.blocking_recv(), Some(DiskMessage::Written { ask: 2 }));
    }
    drop(file);
    assert_eq!(rows_in_tables(&folder), 3);
}

//! Files that age, are damaged, cannot be opened, or were left alone by an older release.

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
    // Closing copies the log into the file.
    drop(keeper);
    let bytes = fs::metadata(folder.path().join(NAME)).unwrap().len();
    assert!(bytes < 500 * u64::from(CALLS), "{bytes}");
}

//! A file whose disk loses its power, or fails a sync, between appends and folds.

use test_support::child::Child;
use test_support::disk::Disk;

use super::*;

/// The log is folded after so many writes.
const WRITES_OF_A_ROUND: u64 = 3;
/// Two rounds take fewer syncs than this, so each of their syncs is made to fail once.
const SYNCS_OF_TWO_ROUNDS: u64 = 12;

fn key_of(number: u64) -> CallKey {
    CallKey(u128::from(number).to_be_bytes())
}

/// Saves a record under this number, and folds the log if a round is over. A request that fails is
/// repeated, as the replica would.
fn save(keeper: &mut Keeper, number: u64) {
    let mut record = registered(0);
    record.header.key = key_of(number);
    let mut requests = vec![write(false, vec![Saved::Record(record)])];
    if number.is_multiple_of(WRITES_OF_A_ROUND) {
        requests.push(READ);
    }
    for request in &requests {
        let mut answer = keeper.answer(request);
        if matches!(answer, DiskMessage::Failed { .. }) {
            answer = keeper.answer(request);
        }
        assert!(matches!(answer, DiskMessage::Written { .. } | DiskMessage::Page { .. }));
    }
}

fn assert_has_records_up_to(disk: &Disk, last: u64) {
    let all = DiskAsk::Read { ask: 1, after: None, rows_max: usize::MAX >> 1 };
    let DiskMessage::Page { rows, .. } = Keeper::new(disk.folder(), secret()).answer(&all) else {
        panic!("the file cannot be read");
    };
    for number in 1..=last {
        let is_it = |row: &Saved| matches!(row, Saved::Record(_)) && row.key() == key_of(number);
        assert!(rows.iter().any(is_it), "record {number} of {last} is lost");
    }
}

fn disk_in(scratch: &Scratch) -> Disk {
    Disk::with_power(&scratch.path().join("data"), &scratch.path().join("beside"))
}

#[test]
fn what_was_answered_outlives_the_loss_of_power() {
    let child = Child::doing(child_saves_until_it_is_killed);
    for enough in 1..=3 * WRITES_OF_A_ROUND {
        let scratch = Scratch::new("lasting_power");
        let disk = disk_in(&scratch);
        let answered = child.killed_on(Some(&disk), disk.folder(), enough);
        let mut block = 0;
        disk.lose_power(|| {
            block += 1;
            (block + enough).is_multiple_of(3)
        });
        assert_has_records_up_to(&disk, answered);
    }
}

fn child_saves_until_it_is_killed(folder: PathBuf) {
    let mut keeper = Keeper::new(&folder, secret());
    for number in 1.. {
        save(&mut keeper, number);
        println!("on disk {number}");
    }
}

#[test]
fn what_was_answered_after_a_failed_sync_outlives_the_loss_of_power() {
    let child = Child::doing(child_meets_failing_syncs);
    let scratch = Scratch::new("lasting_failed_sync");
    let disk = disk_in(&scratch);
    child.runs_on(&disk);
    disk.lose_power(|| false);
    assert!(disk.counts().syncs_failed >= 2 * WRITES_OF_A_ROUND, "{:?}", disk.counts());
    assert_has_records_up_to(&disk, SYNCS_OF_TWO_ROUNDS * 2 * WRITES_OF_A_ROUND);
}

fn child_meets_failing_syncs(folder: PathBuf) {
    let disk = Disk::of_parent();
    let mut keeper = Keeper::new(&folder, secret());
    let mut number = 0;
    for failing in 1..=SYNCS_OF_TWO_ROUNDS {
        disk.fail_sync_in(failing);
        for _ in 0..2 * WRITES_OF_A_ROUND {
            number += 1;
            save(&mut keeper, number);
        }
    }
    // A file that is closed would be synced once more.
    std::mem::forget(keeper);
}

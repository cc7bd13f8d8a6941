//! The start count rises with each start, whatever happens to the disk, or else the start fails.

use std::path::PathBuf;

use test_support::child::Child;
use test_support::disk::Disk;
use test_support::scratch::Scratch;

use super::*;

#[test]
fn each_start_counts_one() {
    let scratch = Scratch::new("start_count");
    for start in 1..4 {
        assert_eq!(count(scratch.path()).unwrap(), start);
    }
}

#[test]
fn a_raised_count_never_falls_and_still_tells_the_number_of_starts() {
    let scratch = Scratch::new("start_count_raised");
    count(scratch.path()).unwrap();
    for (floor, next, starts) in [(1_000, 1_001, 2), (7, 1_002, 3), (5_000, 5_001, 4)] {
        raise(scratch.path(), floor).unwrap();
        assert_eq!(count(scratch.path()).unwrap(), next);
        assert_eq!(next - skipped(scratch.path()), starts);
    }
}

#[test]
fn one_process_at_a_time() {
    let scratch = Scratch::new("start_lock");
    let held = lock(scratch.path()).unwrap();
    assert!(lock(scratch.path()).is_err());
    drop(held);
    assert!(lock(scratch.path()).is_ok());
}

#[test]
fn a_spoilt_count_is_not_taken_for_a_first_start() {
    let scratch = Scratch::new("start_count_spoilt");
    scratch.write("start", "seven\n");
    let told = count(scratch.path()).unwrap_err().to_string();
    assert!(told.contains("write a number into") && told.contains("/start"), "{told}");
    // What the words say helps.
    scratch.write("start", "40\n");
    assert_eq!(count(scratch.path()).unwrap(), 41);
    assert_eq!(count(scratch.path()).unwrap(), 42);
}

#[test]
fn a_count_that_an_operator_wrote_is_taken_when_it_is_whole() {
    let scratch = Scratch::new("start_count_old");
    let file = scratch.write("start", "1");
    assert!(count(scratch.path()).is_err(), "it may have been 17");
    fs::write(&file, "17\n").unwrap();
    assert_eq!(count(scratch.path()).unwrap(), 18);
    // The operator changes one of the two files, and the higher count is used.
    fs::write(&file, "19\n").unwrap();
    assert_eq!(count(scratch.path()).unwrap(), 20);
}

#[test]
fn a_folder_that_has_seen_a_start_and_lost_its_count_is_none_to_begin_in() {
    let scratch = Scratch::new("start_count_gone");
    assert_eq!(count(scratch.path()).unwrap(), 1);
    scratch.write(SIGN_OF_A_START, "");
    FILES.iter().for_each(|name| fs::remove_file(scratch.path().join(name)).unwrap());
    let told = count(scratch.path()).unwrap_err().to_string();
    assert!(told.contains("is gone"), "{told}");
}

/// A count of 41, and what becomes of it when some files are changed.
fn after(change: impl Fn(&mut Vec<u8>), names: &[&str]) -> io::Result<u64> {
    let scratch = Scratch::in_memory("start_count_damaged");
    for name in FILES {
        let mut bytes = text_of(41).into_bytes();
        if names.contains(&name) {
            change(&mut bytes);
        }
        scratch.write(name, bytes);
    }
    count(scratch.path())
}

#[test]
fn d20_d22_a_flipped_bit_or_a_cut_never_counts_lower() {
    for name in FILES {
        for at in 0..text_of(41).len() {
            for bit in 0..8 {
                let flip = |bytes: &mut Vec<u8>| bytes[at] ^= 1 << bit;
                assert_eq!(after(flip, &[name]).unwrap(), 42, "{name}, byte {at}, bit {bit}");
                assert!(after(flip, &FILES).is_err(), "byte {at}, bit {bit}");
            }
            let cut = |bytes: &mut Vec<u8>| bytes.truncate(at);
            assert_eq!(after(cut, &[name]).unwrap(), 42, "{name} cut at {at}");
            assert!(after(cut, &FILES).is_err(), "cut at {at}");
        }
    }
}

#[test]
fn d16_d17_a_disk_that_fails_refuses_the_start_and_the_next_one_counts_higher() {
    let child = Child::doing(child_whose_disk_fails);
    let scratch = Scratch::new("start_disk");
    let disk = Disk::new(&scratch.path().join("data"), &scratch.path().join("beside"));
    child.runs_on(&disk);
}

fn child_whose_disk_fails(folder: PathBuf) {
    let disk = Disk::of_parent();
    let mut last = count(&folder).unwrap();
    let mut rises = |what: &str| {
        let next = count(&folder).unwrap();
        assert!(next > last, "{next} after {last}: {what}");
        last = next;
    };
    for sync in 1..=FILES.len() as u64 + 1 {
        disk.fail_sync_in(sync);
        let told = count(&folder).unwrap_err().to_string();
        assert!(told.contains("os error 5"), "{told}");
        rises("a sync failed");
    }
    disk.leave_room(Some(0));
    let told = count(&folder).unwrap_err().to_string();
    assert!(told.contains("No space left"), "{told}");
    disk.leave_room(None);
    rises("there was no room");
    disk.fail_reads(true);
    let told = count(&folder).unwrap_err().to_string();
    assert!(told.contains("cannot be read"), "{told}");
    disk.fail_reads(false);
    rises("it could not be read");
    let counts = disk.counts();
    assert!(counts.syncs_failed == 3 && counts.writes_refused == 1, "{counts:?}");
}

#[test]
fn d18_a_start_that_was_counted_outlives_a_power_failure() {
    let child = Child::doing(child_that_starts_again_and_again);
    for keeps in [false, true] {
        let scratch = Scratch::new("start_power");
        let disk = Disk::with_power(&scratch.path().join("data"), &scratch.path().join("beside"));
        for enough in [1, 30] {
            let counted = child.killed_on(Some(&disk), disk.folder(), enough);
            disk.lose_power(|| keeps);
            let next = count(disk.folder()).unwrap();
            assert!(next > counted, "{next} after {counted}");
        }
    }
}

fn child_that_starts_again_and_again(folder: PathBuf) {
    loop {
        println!("on disk {}", count(&folder).unwrap());
    }
}

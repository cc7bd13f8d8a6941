//! What is on the disk after rotation, a crash, and a disk that takes nothing for a while.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use call::Cdr;
use servlet::EndReason;
use test_support::child::Child;
use test_support::disk::Disk;
use test_support::scratch::Scratch;
use vocab::{CallKey, Epoch, Instant, SiteId};

use super::{CdrIndex, CdrWriter, line};

const NOW: Instant = Instant(1_000_000_000_000);
const EPOCH: Epoch = Epoch { n: 65_538, site: SiteId(2) };

fn account(leg: u16) -> Cdr {
    Cdr {
        tenant: String::new(),
        trunk: String::new(),
        transport: vocab::Transport::Udp,
        key: CallKey([0xab; 16]),
        salt: 0x00_12_34,
        leg,
        from: "\"A\" <sip:a@example.com>".into(),
        to: "<sip:b@example.com>".into(),
        call_id: "id\"1".into(),
        begun_at: Instant(NOW.0 - 5_000_000_000),
        answered_at: Some(Instant(NOW.0 - 3_000_000_000)),
        ended_at: Instant(NOW.0 - 1_000_000),
        ended_ms: 1_699_999_999_999,
        why: EndReason::Bye,
        call: "c".into(),
        payer: "acme".into(),
        dialled: "sip:b@example.com".into(),
        reached: "sip:desk@192.0.2.2;pn-prid=token".into(),
        ended_by: "callee".into(),
        referred_by: "".into(),
        identity: "".into(),
    }
}

#[test]
fn the_fields_of_a_line_are_in_the_order_in_which_earlier_releases_write_them() {
    let account = Cdr {
        tenant: "a.test".into(),
        trunk: "carrier".into(),
        transport: vocab::Transport::Tls,
        identity: "user=ann".into(),
        ..account(3)
    };
    let text = line(&account, EPOCH);
    let sorted: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    assert_eq!(text, format!("{sorted}\n"));
}

#[test]
fn a_line_says_who_when_and_why() {
    let text = line(&account(3), EPOCH);
    assert!(text.ends_with('\n'));
    let read: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    let expect = serde_json::json!({
        "id": format!("{}-001234-3", CallKey([0xab; 16])),
        "epoch": { "n": 65_538, "site": 2 },
        "from": "\"A\" <sip:a@example.com>",
        "to": "<sip:b@example.com>",
        "call_id": "id\"1",
        "begun_ms": 1_699_999_995_000_u64,
        "answered_ms": 1_699_999_997_000_u64,
        "ended_ms": 1_699_999_999_999_u64,
        "why": "bye",
        "status": null,
        "call": "c",
        "payer": "acme",
        "dialled": "sip:b@example.com",
        "reached": "sip:desk@192.0.2.2",
        "ended_by": "callee",
        "referred_by": null,
    });
    assert_eq!(read, expect);
    let status = sip_message::StatusCode::BUSY_HERE;
    let busy = Cdr { why: EndReason::Failed(status), answered_at: None, ..account(3) };
    let read: serde_json::Value = serde_json::from_str(&line(&busy, EPOCH)).expect("JSON");
    assert_eq!((&read["why"], &read["status"]), (&"failed".into(), &486.into()));
    assert!(read["answered_ms"].is_null());
}

#[test]
fn the_next_file_gets_the_mode_that_an_operator_gave_the_last_one() {
    use std::os::unix::fs::PermissionsExt as _;
    let scratch = Scratch::new("accounting_mode");
    let path = scratch.write("calls.jsonl", "{}\n");
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o640)).expect("it is ours");
    let cdrs = CdrWriter::open(&path, 1).expect("it opens");
    cdrs.write(&account(1), EPOCH, false);
    drop(cdrs);
    let files = std::fs::read_dir(scratch.path()).expect("a folder").flatten();
    let modes = files.map(|file| file.metadata().expect("a file").permissions().mode() & 0o777);
    assert_eq!(modes.collect::<Vec<_>>(), [0o640; 2]);
}

/// The leg numbers on the disk, over all files of the folder.
fn legs(folder: &Path) -> Vec<u64> {
    let mut legs = Vec::new();
    for file in std::fs::read_dir(folder).expect("a folder") {
        let path = file.expect("an entry").path();
        if path.is_file() {
            for line in std::fs::read_to_string(path).expect("text").lines() {
                let Ok(read) = serde_json::from_str::<serde_json::Value>(line) else { continue };
                let id = read["id"].as_str().expect("an id");
                legs.push(id.rsplit('-').next().expect("a leg").parse().expect("a number"));
            }
        }
    }
    legs.sort_unstable();
    legs
}

#[test]
fn records_that_the_backup_site_holds_share_a_sync_and_none_stays_behind() {
    let scratch = Scratch::new("accounting-shared");
    let cdrs = CdrWriter::open(&scratch.path().join("calls.jsonl"), 1 << 20).expect("it opens");
    let began = std::time::Instant::now();
    for leg in 0..200 {
        cdrs.write(&account(leg), EPOCH, true);
        while leg % 100 == 0 && cdrs.counts().written.load(Ordering::Relaxed) <= u64::from(leg) {
            std::thread::yield_now();
        }
    }
    assert!(began.elapsed() >= super::SHARED_FOR, "the second write has not waited");
    drop(cdrs);
    assert_eq!(legs(scratch.path()), (0..200).collect::<Vec<_>>());
}

#[test]
fn every_record_is_in_one_of_the_files() {
    let scratch = Scratch::new("accounting-rotated");
    let path = scratch.path().join("calls.jsonl");
    let cdrs = CdrWriter::open(&path, 2_000).expect("it can be written");
    for leg in 0..300 {
        cdrs.write(&account(leg), EPOCH, false);
        while leg % 50 == 49 && cdrs.counts().written.load(Ordering::Relaxed) <= u64::from(leg) {
            std::thread::yield_now();
        }
    }
    drop(cdrs);
    assert_eq!(legs(scratch.path()), (0..300).collect::<Vec<_>>());
    let files = std::fs::read_dir(scratch.path()).expect("a folder").count();
    assert!(files >= 3, "{files} files");
}

#[test]
fn a_line_that_a_crash_cut_off_spoils_no_other() {
    let scratch = Scratch::new("accounting-cut");
    let path = scratch.path().join("calls.jsonl");
    let whole = line(&account(1), EPOCH);
    std::fs::write(&path, format!("{whole}{}", &whole[..40])).expect("it can be written");
    let cdrs = CdrWriter::open(&path, 1 << 20).expect("it can be written");
    cdrs.write(&account(2), EPOCH, false);
    drop(cdrs);
    assert_eq!(legs(scratch.path()), [1, 2]);
}

#[test]
fn what_a_disk_refuses_is_written_when_it_takes_it() {
    let scratch = Scratch::new("accounting-away");
    let folder = scratch.path().join("mounted");
    std::fs::create_dir(&folder).expect("it can be made");
    let path = folder.join("calls.jsonl");
    let cdrs = CdrWriter::open(&path, 1).expect("it can be written");
    cdrs.write(&account(1), EPOCH, false);
    let written = |cdrs: &CdrWriter| cdrs.counts().written.load(Ordering::Relaxed);
    while written(&cdrs) < 1 {
        std::thread::yield_now();
    }
    // The next line wants a new file, and its folder is gone.
    let away = scratch.path().join("away");
    std::fs::rename(&folder, &away).expect("it can be renamed");
    cdrs.write(&account(2), EPOCH, false);
    while cdrs.counts().failures.load(Ordering::Relaxed) < 1 {
        std::thread::yield_now();
    }
    cdrs.write(&account(3), EPOCH, false);
    std::fs::rename(&away, &folder).expect("it can be renamed");
    while written(&cdrs) < 3 {
        std::thread::yield_now();
    }
    drop(cdrs);
    assert_eq!(legs(&folder), [1, 2, 3]);
}

#[test]
fn a_full_disk_gets_no_empty_file_for_each_try() {
    let child = Child::doing(child_with_a_full_disk);
    let scratch = Scratch::new("accounting-full");
    let disk = Disk::new(&scratch.path().join("data"), &scratch.path().join("beside"));
    child.runs_on(&disk);
    assert_eq!(std::fs::read_dir(disk.folder()).expect("a folder").count(), 1);
    assert_eq!(legs(disk.folder()), [1]);
}

fn child_with_a_full_disk(folder: PathBuf) {
    let disk = Disk::of_parent();
    let cdrs = CdrWriter::open(&folder.join("calls.jsonl"), 2_000).expect("it can be written");
    disk.leave_room(Some(0));
    cdrs.write(&account(1), EPOCH, false);
    while cdrs.counts().failures.load(Ordering::Relaxed) < 2 {
        std::thread::yield_now();
    }
    disk.leave_room(None);
    while cdrs.counts().written.load(Ordering::Relaxed) < 1 {
        std::thread::yield_now();
    }
}

#[test]
fn d18_what_was_counted_as_written_outlives_a_power_failure() {
    let child = Child::doing(child_that_loses_power);
    for enough in [1, 60] {
        let scratch = Scratch::new("accounting-power");
        let disk = Disk::with_power(&scratch.path().join("data"), &scratch.path().join("beside"));
        let written = child.killed_on(Some(&disk), disk.folder(), enough);
        // Of what was not synced nothing is left.
        disk.lose_power(|| false);
        let found = legs(disk.folder());
        assert!(found.len() as u64 >= written, "{written} written, {found:?} found");
    }
}

/// Writes into files of a few lines each, without end.
fn child_that_loses_power(folder: PathBuf) {
    let cdrs = CdrWriter::open(&folder.join("calls.jsonl"), 2_000).expect("it can be written");
    for leg in 0.. {
        cdrs.write(&account(leg), EPOCH, false);
        while cdrs.counts().written.load(Ordering::Relaxed) <= u64::from(leg) {
            std::thread::yield_now();
        }
        println!("on disk {}", leg + 1);
    }
}

#[test]
fn copies_are_confirmed_when_they_are_in_a_file_that_a_billing_program_may_read() {
    use std::os::unix::fs::PermissionsExt as _;
    let scratch = Scratch::new("accounting_copies");
    let [own, copies] = ["calls", "calls-copies"].map(|name| scratch.path().join(name));
    std::fs::write(&own, "").unwrap();
    std::fs::set_permissions(&own, std::fs::Permissions::from_mode(0o640)).unwrap();
    let writer = CdrWriter::of_copies(&own, 4_096).unwrap();
    assert!(!copies.exists(), "a lone node has no such file");
    writer.write_all(&[(account(1), EPOCH)]).blocking_recv().unwrap();
    assert_eq!(std::fs::read_to_string(&copies).unwrap(), line(&account(1), EPOCH));
    assert_eq!(copies.metadata().unwrap().permissions().mode() & 0o777, 0o640);
}

#[test]
fn the_index_follows_the_files_and_gives_each_call_once() {
    let scratch = Scratch::new("accounting_index");
    let path = |name: &str| scratch.path().join(name);
    let write = |name, text: String| std::fs::write(path(name), text).unwrap();
    let of = |leg, ended_ms, why| line(&Cdr { ended_ms, why, ..account(leg) }, EPOCH);
    let bye = |leg: u16| of(leg, leg.into(), EndReason::Bye);
    let ends = |from_ms, to_ms| {
        let mut query =
            admin_api::CdrQuery { from_ms, to_ms, limit: Some(2), ..Default::default() };
        let mut ends = Vec::new();
        loop {
            let page = CdrIndex::open(&path("calls")).unwrap().page(&query).unwrap();
            ends.extend(page.cdrs.iter().map(|cdr| cdr.ended_ms));
            query.cursor = page.next;
            if query.cursor.is_none() {
                return ends;
            }
        }
    };
    let (cut, lost) = (&bye(4)[..40], of(1, 900, EndReason::Lost));
    write("calls", bye(3) + &bye(1) + cut);
    write("calls-copies.17", format!("{cut}\n") + &bye(2) + &bye(3) + &bye(3) + &lost);
    write("calls2", bye(9));
    assert_eq!(ends(None, None), [1, 2, 3]);
    assert_eq!(ends(Some(2), Some(3)), [2]);
    assert!(ends(Some(800), None).is_empty(), "its real end is outside of the range");
    write("calls", bye(3) + &bye(1) + &bye(4));
    std::fs::rename(path("calls"), path("calls.18")).unwrap();
    write("calls", bye(5));
    assert_eq!(ends(None, None), [1, 2, 3, 4, 5]);
    std::fs::remove_file(path("calls-copies.17")).unwrap();
    write("calls", bye(6));
    assert_eq!(ends(None, None), [1, 3, 4, 6], "one file is removed, and one was truncated");
    write(".calls.index", "damaged".repeat(999));
    assert_eq!(ends(None, None), [1, 3, 4, 6]);
}

#[test]
fn a_file_that_is_removed_or_replaced_is_opened_again() {
    let scratch = Scratch::new("accounting_moved");
    let path = scratch.path().join("calls");
    let writer = CdrWriter::open(&path, 4_096).unwrap();
    for (leg, is_replaced) in [(1, false), (2, true)] {
        std::fs::remove_file(&path).unwrap();
        if is_replaced {
            std::fs::write(&path, "").unwrap();
        }
        writer.write_all(&[(account(leg), EPOCH)]).blocking_recv().unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), line(&account(leg), EPOCH));
    }
}

#[test]
fn an_erasure_takes_the_parties_out_of_one_customers_lines_and_moves_no_line() {
    let scratch = Scratch::new("accounting_erased");
    let of = |leg, tenant: &str, ended_ms, from: &'static str| {
        line(&Cdr { tenant: tenant.into(), ended_ms, from: from.into(), ..account(leg) }, EPOCH)
    };
    let spared = of(1, "b.test", 10_000, "neighbour") + &of(2, "a.test", 30_000, "successor");
    let text = of(3, "a.test", 10_000, "private") + &of(4, "a.test", 21_000, "private") + &spared;
    let files = ["calls", "calls.17", "calls-copies"].map(|name| scratch.write(name, &text));
    let index = || CdrIndex::open(&files[0]).unwrap();

    assert_eq!(index().erase("a.test", 20_000).unwrap(), 6);
    assert_eq!(index().erase("a.test", 20_000).unwrap(), 0);
    for file in &files {
        let left = std::fs::read_to_string(file).unwrap();
        assert!(left.len() == text.len() && left.ends_with(&spared), "{left}");
    }
    for file in scratch.path().read_dir().unwrap().map(|entry| entry.unwrap().path()) {
        let bytes = std::fs::read(&file).unwrap();
        assert!(!String::from_utf8_lossy(&bytes).contains("private"), "{file:?}");
    }
    let cdrs = index().page(&admin_api::CdrQuery::default()).unwrap().cdrs;
    let erased: Vec<_> = cdrs.iter().map(|cdr| cdr.rest.contains_key("erased")).collect();
    assert_eq!(erased, [false, true, true, false]);
}

#[test]
fn the_files_are_found_when_the_configured_path_has_a_dot() {
    let scratch = Scratch::new("cdr_dotted_path");
    let mut written = ["cdrs", "cdrs-copies", "cdrs.17"].map(|name| scratch.write(name, ""));
    scratch.write("other", "");
    let mut found = super::files_of(&scratch.path().join("./cdrs")).unwrap();
    found.sort();
    written.sort();
    assert_eq!(found, written);
}

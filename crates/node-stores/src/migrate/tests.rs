//! Folders of earlier and later releases, and migrations that stop halfway.

use std::collections::BTreeMap;
use std::time::SystemTime;

use test_support::scratch::Scratch;

use super::*;
use crate::lasting::{KEPT_AT, LOG};

/// A folder after seven starts. The last `starts_of_0_4` of them have passed the log over.
fn old_folder(name: &str, starts_of_0_4: u64) -> Scratch {
    let folder = Scratch::in_memory(name);
    folder.write(start_count::FILE, start_file::old_text_of(7));
    folder.write(KEPT_AT, "7\n");
    folder.write(lasting_log::LOG_KEPT_AT, format!("{}\n", 7 - starts_of_0_4));
    folder.write(LOG, "rows");
    folder
}

fn files_in(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut files = BTreeMap::new();
    for prefix in ["", "migrated/"] {
        for entry in fs::read_dir(folder.join(prefix)).unwrap().map(Result::unwrap) {
            if let Ok(content) = fs::read(entry.path()) {
                files.insert(format!("{prefix}{}", entry.file_name().display()), content);
            }
        }
    }
    files
}

#[test]
fn the_start_count_goes_on_and_only_an_outdated_log_is_emptied() {
    for (starts_of_0_4, log) in [(0, "rows"), (1, "")] {
        let folder = old_folder(&format!("migrate-{starts_of_0_4}"), starts_of_0_4);
        data_folder(folder.path()).unwrap();
        let files = files_in(folder.path());
        assert_eq!(files[LOG], log.as_bytes());
        assert_eq!(files["migrated/start"], start_file::old_text_of(7).as_bytes());
        assert!(!files.contains_key(lasting_log::LOG_KEPT_AT));
        assert_eq!(start_count::count(folder.path()).unwrap(), 8);
    }
}

#[test]
fn a_migration_that_stops_at_any_point_is_completed_by_the_next_start() {
    let whole = old_folder("migrate-whole", 1);
    data_folder(whole.path()).unwrap();
    for changes_left in 0.. {
        let stopped = old_folder(&format!("migrate-stopped-{changes_left}"), 1);
        if run(&mut Folder { path: stopped.path().into(), changes_left }).is_ok() {
            assert_eq!(changes_left, 7, "three files and their copies, and the number");
            break;
        }
        data_folder(stopped.path()).unwrap();
        assert_eq!(files_in(stopped.path()), files_in(whole.path()), "after {changes_left}");
    }
}

#[test]
fn only_a_folder_that_an_earlier_release_has_used_counts_as_one() {
    let old = old_folder("migrate-earlier", 0);
    assert!(is_pending(old.path()) && is_from_earlier_release(old.path()));
    data_folder(old.path()).unwrap();
    assert!(!is_pending(old.path()) && is_from_earlier_release(old.path()));

    let new = Scratch::in_memory("migrate-new");
    data_folder(new.path()).unwrap();
    start_count::count(new.path()).unwrap();
    assert!(!is_from_earlier_release(new.path()));
}

#[test]
fn a_folder_of_a_later_release_is_refused_and_left_alone() {
    let folder = old_folder("migrate-newer", 0);
    folder.write(FORMAT_FILE, "2\n");
    assert!(matches!(data_folder(folder.path()), Err(MigrateError::NewerFormat(2))));
    assert!(folder.path().join(lasting_log::LOG_KEPT_AT).exists());
}

#[test]
fn the_copies_are_removed_after_their_time() {
    let folder = old_folder("migrate-copies", 0);
    let copies = folder.path().join(COPIES);
    for (days, are_kept) in [(29, true), (31, false)] {
        data_folder(folder.path()).unwrap();
        let then = SystemTime::now() - Duration::from_hours(24 * days);
        fs::File::open(&copies).unwrap().set_modified(then).unwrap();
        data_folder(folder.path()).unwrap();
        assert_eq!(copies.exists(), are_kept);
    }
}

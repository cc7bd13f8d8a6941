//! A file is whole after a failed write. The tests of the start count cut the power.

use test_support::scratch::Scratch;

use super::*;

#[test]
fn a_failed_write_leaves_the_old_content_and_no_draft() {
    let scratch = Scratch::new("atomic_failed");
    let path = scratch.write("file", "old");
    let failed = Draft::beside(&path).stage(|file| {
        file.write_all(b"ha")?;
        Err(io::ErrorKind::StorageFull.into())
    });
    assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::StorageFull);
    assert_eq!(fs::read_to_string(&path).unwrap(), "old");
    assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 1);
}

#[test]
fn the_draft_of_a_killed_writer_lends_neither_content_nor_mode() {
    let scratch = Scratch::new("atomic_stale");
    let stale = scratch.write("file.rehome-new", "a longer content");
    fs::set_permissions(stale, Permissions::from_mode(0o644)).unwrap();
    let path = scratch.path().join("file");
    write(&path, "new").unwrap();
    assert_eq!(fs::read_to_string(&path).unwrap(), "new");
    assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600);
}

#[test]
fn the_folder_of_a_bare_name_is_the_working_directory() {
    sync_folder_of(Path::new("users.toml")).unwrap();
}

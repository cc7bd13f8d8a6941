//! Which readings of a source revoke a password, and which do not.

use super::*;
use crate::users::rows::Rows;

/// The configuration without users, and a table in which `ann` and `bob` have the password `1`.
fn directory() -> Directory {
    let sources = ["[[user]]", "table"].map(|name| Cache::new(name.into())).into();
    let mut directory = Directory { sources, ..Directory::default() };
    assert_eq!([read(&mut directory, 0, ""), read(&mut directory, 1, "ann:1 bob:1")], ["", ""]);
    directory
}

/// The users of whom the engine is told that a password is revoked.
pub(super) fn told(directory: &mut Directory) -> Vec<String> {
    let names = directory.revocations(vocab::Instant(0)).into_iter().map(|input| match input {
        engine::Input::Revoked(name, _) => name.name,
        engine::Input::Locked(name) => format!("{} is locked", name.name),
        engine::Input::Unlocked(name) => format!("{} is unlocked", name.name),
        other => panic!("{other:?}"),
    });
    names.collect()
}

/// A source gives these rows, each `name:password`. Returns whose passwords that revokes.
fn read(directory: &mut Directory, source: usize, text: &str) -> String {
    let mut rows = Rows::default();
    for (name, password) in text.split(' ').filter_map(|row| row.split_once(':')) {
        let row = [("name".into(), json!(name)), ("password".into(), json!(password))];
        rows.push(row.into_iter().collect(), &node_config::fixtures::domains("a.example"));
    }
    directory.sources[source].replace_by_rows(rows.accounts, rows.left_out, rows.unusable);
    told(directory).join(" ")
}

fn is_certain_of_ann(directory: &Directory) -> bool {
    directory.certain_hashes(&Name { name: "ann".into(), domain: "a.example".into() }).is_some()
}

#[test]
fn a_removal_and_a_new_or_missing_password_revoke_once() {
    for rows in ["bob:1", "ann:2 bob:1 new:1", "ann: bob:1"] {
        let mut directory = directory();
        assert_eq!([0, 1].map(|_| read(&mut directory, 1, rows)), ["ann", ""], "{rows}");
        assert!(is_certain_of_ann(&directory));
    }
}

/// The same directory, in a process that serves the domain of its users.
fn serving_directory() -> Directory {
    Directory { domains: node_config::fixtures::domains("a.example").into(), ..directory() }
}

#[test]
fn a_removed_user_is_ended_like_a_locked_one_until_the_name_has_a_user_again() {
    let mut directory = serving_directory();
    assert_eq!(read(&mut directory, 1, "bob:1"), "ann ann is locked");
    assert_eq!(read(&mut directory, 1, "ann:2 bob:1 new:1"), "ann is unlocked");
}

#[test]
fn a_new_password_and_a_move_to_another_source_end_no_calls() {
    let mut directory = serving_directory();
    assert_eq!(read(&mut directory, 1, "ann:1 bob:2"), "bob");
    assert_eq!(read(&mut directory, 0, "ann:1"), "");
    assert_eq!(read(&mut directory, 1, "bob:2"), "");
}

#[test]
fn the_removal_of_the_last_user_counts_at_once() {
    let mut directory = serving_directory();
    read(&mut directory, 1, "bob:1");
    assert_eq!(read(&mut directory, 1, ""), "bob bob is locked");
}

#[test]
fn an_empty_reading_and_an_unusable_row_leave_it_to_the_next_good_reading() {
    for accident in ["", "ann: bob:", "ann:1 ann:2 bob:1"] {
        for (next, revoked) in [("ann:1 bob:1", ""), ("bob:1", "ann"), ("ann:2 bob:1", "ann")] {
            let mut directory = directory();
            assert_eq!([0, 1].map(|_| read(&mut directory, 1, accident)), ["", ""], "{accident}");
            assert!(!is_certain_of_ann(&directory));
            assert_eq!(read(&mut directory, 1, next), revoked, "{accident}, then {next}");
        }
    }
}

#[test]
fn a_reading_counts_as_told_only_with_the_last_of_its_revocations() {
    let rows =
        |password: u8| Vec::from_iter((0..1_001).map(|nth| format!("u{nth}:{password}"))).join(" ");
    let mut directory = directory();
    read(&mut directory, 1, &rows(1));
    told(&mut directory);
    let first_reading = directory.sources[1].confirmed();
    read(&mut directory, 1, &rows(2));
    assert_eq!(directory.sources[1].in_force_as_of(), first_reading);
    let next_reading = directory.sources[1].changes().unwrap();
    assert_eq!(directory.sources[1].in_force_as_of(), first_reading);
    drop(next_reading);
    assert_eq!(told(&mut directory).len(), 1);
    assert_eq!(directory.sources[1].in_force_as_of(), directory.sources[1].confirmed());
}

#[test]
fn an_import_of_many_users_delays_no_revocation() {
    let imported = Vec::from_iter((0..2_000).map(|nth| format!("a{nth}:1"))).join(" ");
    let mut directory = directory();
    assert_eq!(read(&mut directory, 1, &format!("{imported} ann:1")), "bob");
    assert_eq!(directory.sources[1].in_force_as_of(), directory.sources[1].confirmed());
}

#[test]
fn a_source_that_fails_revokes_and_verifies_nothing() {
    let mut directory = directory();
    directory.sources[1].fail("it is away".into());
    assert!(told(&mut directory).is_empty() && !is_certain_of_ann(&directory));
}

#[test]
fn a_user_who_moves_to_another_source_loses_only_a_password_that_differs() {
    let mut directory = directory();
    assert_eq!(read(&mut directory, 0, "ann:1 bob:2"), "bob");
    assert_eq!(read(&mut directory, 1, "bob:1"), "");
}

#[test]
fn the_last_users_of_the_directory_leave_no_former_phones() {
    let sources = vec![Cache::deliberate("directory".into())];
    let mut directory = Directory { sources, ..Directory::default() };
    assert_eq!(read(&mut directory, 0, "ann:1 bob:1"), "");
    assert_eq!(read(&mut directory, 0, ""), "ann bob");
}

#[test]
fn a_user_who_takes_the_name_of_an_unusable_row_gets_no_former_phones() {
    for (password, revoked) in [("1", ""), ("2", "ann")] {
        let mut next = directory();
        read(&mut next, 1, &format!("ann:{password}"));
        let ann = next.sources[1].with(|all| all.get("ann@a.example").cloned()).unwrap();
        let mut directory = directory();
        assert_eq!(read(&mut directory, 1, "ann:1 ann:2 bob:1"), "");
        directory.sources[1].set("ann@a.example", None);
        assert!(told(&mut directory).is_empty());
        directory.sources[1].set("ann@a.example", ann);
        assert_eq!(told(&mut directory).join(" "), revoked);
    }
}

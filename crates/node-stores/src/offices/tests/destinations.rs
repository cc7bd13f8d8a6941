//! A destination keeps its meaning, and one that cannot work is refused, by each way of writing it.

use std::fs::File;

use node_base::files::lock::FileLock;
use office::undo::Point;
use office::{Object, history};

use super::users::{fields_at, wait};
use super::*;
use crate::users::{ImportOptions, Sheet};

impl Host {
    /// Stores an object as release 0.5 did, with its destinations as they are written.
    fn store_untyped(&mut self, path: &str, fields: &Value) {
        let object = Object::with(fields.as_object().unwrap().clone());
        let author = Author { by: "release 0.5".into(), at_ms: wall_time().0 };
        let address = Address::parse(path).unwrap();
        self.store().change(|log| history::write(log, &author, &address, Some(&object))).unwrap();
        self.offices.catch_up().unwrap();
        super::undo::next_ms();
    }

    /// Imports a sheet of users, and returns its mistakes and the count of unchanged users.
    fn import(&self, text: &str) -> (Vec<(u64, String)>, usize) {
        let sheet = Sheet::read(text.as_bytes()).unwrap();
        let plan = self.offices.catalog.file().plan;
        let imported = self.manager().import(&sheet, plan, ImportOptions::default()).unwrap();
        (imported.mistakes, imported.unchanged)
    }
}

#[test]
fn each_field_of_each_kind_stores_a_colleague_as_a_user() {
    for scope in [None, Some("a.test")] {
        let mut host = Host::with_customer("destinations-typed");
        host.make(json!({ "a.test/users/ann": { "numbers": ["12"], "login": "a1" } }));
        let written = json!({
            "a.test/users/112": {},
            "a.test/users/13": { "forward": ["112", "ann", "+49 171 9998888"] },
            "a.test/numbers/20": { "to": "112" },
            "a.test/menus/two": { "keys": { "1": "12", "2": "tel:11", "3": "700", "4": "500" } },
            "a.test/schedules/night": { "open": "a1", "closed": "11@a.test" },
            "a.test/groups/all": { "members": ["11", "12"], "otherwise": "20" },
            "a.test/queues/701": { "agents": ["ann"], "otherwise": "11" },
            "a.test/parkings/70": { "slots": ["71"], "otherwise": "11" },
            "a.test/switches/forward.11": { "on": true, "to": "12" },
        });
        host.ask(scope, &written).unwrap();
        let keys = json!({ "1": "user:12", "2": "user:11", "3": "queue:700", "4": "menu:main" });
        let forward = json!(["user:112", "user:ann", "+49 171 9998888"]);
        for (path, field, stored) in [
            ("users/13", "forward", forward),
            ("numbers/20", "to", json!("user:112")),
            ("menus/two", "keys", keys),
            ("schedules/night", "open", json!("user:a1")),
            ("schedules/night", "closed", json!("user:11")),
            ("groups/all", "members", json!(["user:11", "user:12"])),
            ("groups/all", "otherwise", json!("number:20")),
            ("queues/701", "agents", json!(["user:ann"])),
            ("queues/701", "otherwise", json!("user:11")),
            ("parkings/70", "otherwise", json!("user:11")),
            ("switches/forward.11", "to", json!("user:12")),
        ] {
            assert_eq!(fields_at(&host, &format!("a.test/{path}"))[field], stored, "{path}");
        }
    }
}

#[test]
fn a_program_that_writes_the_same_again_changes_nothing_even_after_the_user_has_left() {
    let mut host = Host::with_customer("destinations-again");
    let written = json!({
        "a.test": { "ring": { "last": "112" } },
        "a.test/numbers/20": { "to": "112" },
    });
    host.make(json!({ "a.test/users/112": {} }));
    host.make(written.clone());
    host.make(json!({ "a.test/users/112": null }));
    let end = host.store().end();
    host.make(written);
    assert_eq!(host.store().end(), end);
    assert_eq!(fields_at(&host, "a.test/numbers/20")["to"], "user:112");
    assert_eq!(fields_at(&host, "a.test")["ring"]["last"], "user:112");
}

#[test]
fn the_number_of_an_object_is_not_dialled_outside_when_that_object_changes() {
    let mut host = Host::with_customer("destinations-objects");
    host.make(json!({
        "a.test/groups/all": { "number": "600", "members": ["11"] },
        "a.test/numbers/20": { "to": "600" },
    }));
    host.make(json!({ "a.test/groups/all": { "number": "601" } }));
    assert_eq!(fields_at(&host, "a.test/numbers/20")["to"], "group:all");
    let (_, why) = host.refusal(None, &json!({ "a.test/groups/all": null }));
    assert!(why.contains("numbers/20"), "{why}");
}

#[test]
fn a_forward_that_cannot_work_is_refused_with_its_reason_by_each_way() {
    let mut host = Host::with_customer("destinations-refused");
    for (to, reason) in [
        ("0900 1234567", "this user may not dial it"),
        ("+44 7700 900123", "this user may not dial it"),
        ("01013 030123456", "may not dial it"),
        ("sip:desk@192.0.2.7", "this user may not dial it"),
        ("110", "it is an emergency number"),
        ("99", "no user has that number"),
        ("abc", "no user has that name"),
        ("+4930", "it has too few digits"),
        ("+49301234567890123", "it has too many digits"),
        ("11", "that is the user itself"),
    ] {
        let mut told = Vec::new();
        for scope in [None, Some("a.test")] {
            let switch = json!({ "a.test/switches/forward.11": { "on": true, "to": to } });
            told.push(host.refusal(scope, &switch).1);
        }
        told.push(host.refusal(None, &json!({ "a.test/users/11": { "forward": [to] } })).1);
        told.extend(host.put_user("11@a.test", true, json!({ "forward": [to] })).err());
        let (mistakes, _) = host.import(&format!("name,forward\n11@a.test,{to}\n"));
        told.extend(mistakes.into_iter().map(|(_, why)| why));
        assert_eq!(told.len(), 5, "{to}: {told:?}");
        assert!(told.iter().all(|why| why.contains(reason)), "{to}: {told:?}");
    }
    let without_its_0 = json!({ "a.test/switches/forward.11": { "on": true, "to": "1709998888" } });
    assert!(host.refusal(None, &without_its_0).1.contains("with its area code"));
}

#[test]
fn a_forward_is_judged_by_the_rights_of_its_user_and_a_dead_one_blocks_no_lock() {
    let mut host = Host::with_customer("destinations-rights");
    let abroad = json!({ "forward": ["+447700900123"] });
    let switch = |fields: Value| json!({ "a.test/switches/forward.11": fields });
    host.make(json!({
        "a.test/users/11": { "dial": ["+44"] },
        "a.test/switches/forward.11": { "on": false, "to": "+447700900123" },
    }));
    host.put_user("11@a.test", true, abroad.clone()).unwrap();
    assert!(host.put_user("12@a.test", false, abroad).is_err());

    host.make(json!({ "a.test": { "home_prefixes": ["+33"] }, "a.test/users/11": {"dial": null} }));
    assert!(host.refusal(None, &switch(json!({ "on": true }))).1.contains("may not dial"));
    host.put_user("11@a.test", true, json!({ "locked": true })).unwrap();
    host.make(json!({ "a.test/users/11": { "ring_s": 9 } }));
    // The public number of a colleague needs no permission.
    host.put_user("12@a.test", false, json!({ "forward": ["030 11111"] })).unwrap();
}

#[test]
fn the_operator_cannot_lead_a_number_to_what_the_office_bars() {
    let mut host = Host::with_customer("destinations-barred");
    let number = |to: &str| json!({ "a.test/numbers/20": { "to": to } });
    assert!(host.refusal(None, &number("09001234567")).1.contains("the office bars that number"));
    assert!(host.refusal(None, &number("+4930")).1.contains("too few digits"));
    host.make(number("+447700900123"));
    host.make(number("11833"));
}

#[test]
fn the_users_of_a_sheet_can_forward_to_each_other_and_a_second_import_changes_none() {
    let host = Host::with_customer("destinations-sheet");
    let sheet = "name,numbers,forward\nal@a.test,21,22\nbo@a.test,22,al\n";
    assert_eq!(host.import(sheet), (Vec::new(), 0));
    assert_eq!(fields_at(&host, "a.test/users/al")["forward"], json!(["user:22"]));
    assert_eq!(host.import(sheet), (Vec::new(), 2));
}

#[test]
fn a_removal_types_the_destinations_that_release_0_5_has_left_plain() {
    for is_by_order in [true, false] {
        let mut host = Host::with_customer("destinations-removed");
        host.make(json!({ "a.test/users/112": { "numbers": ["12", "+493011112"] } }));
        let members = json!({ "members": ["11", "12", "11833", "+493011112"] });
        host.store_untyped("a.test/groups/all", &members);
        host.store_untyped("a.test/numbers/20", &json!({ "to": "112" }));

        let references = host.manager().references("112@a.test").unwrap();
        let listed: Vec<_> = references.iter().map(|it| it.destination.as_str()).collect();
        assert_eq!(listed, ["112", "12", "+493011112"]);
        let told = if is_by_order {
            host.warned(&json!({ "a.test/users/112": null }))
        } else {
            host.manager().remove("112@a.test").unwrap().warning.unwrap()
        };
        assert!(told.contains("numbers/20, `to`: `user:112` leads to no user;"), "{told}");
        assert!(told.contains("`+493011112` leads to no user, so its calls go to"), "{told}");
        let members = json!(["user:11", "user:12", "11833", "+493011112"]);
        assert_eq!(fields_at(&host, "a.test/groups/all")["members"], members);
        assert_eq!(fields_at(&host, "a.test/numbers/20")["to"], "user:112");
    }
}

#[test]
fn a_destination_that_was_written_before_its_user_is_typed_when_that_user_is_renumbered() {
    for is_by_order in [true, false] {
        let mut host = Host::with_customer("destinations-renumbered");
        host.make(json!({ "a.test/numbers/20": { "to": "12" } }));
        host.make(json!({ "a.test/users/ann": { "numbers": ["12"] } }));
        let numbers = json!({ "numbers": ["13"] });
        let told = if is_by_order {
            host.warned(&json!({ "a.test/users/ann": numbers }))
        } else {
            host.put_user("ann@a.test", true, numbers).unwrap().warning.unwrap()
        };
        assert!(told.contains("`user:12` leads to no user;"), "{told}");
        assert_eq!(fields_at(&host, "a.test/numbers/20")["to"], "user:12");
    }
}

#[test]
fn a_group_is_safe_before_a_file_loses_its_member_and_an_undo_does_not_expose_it_unseen() {
    let mut host = Host::new("destinations-first");
    host.store_untyped("-/groups/all", &json!({ "members": ["boss", "11833"] }));
    let members = |host: &Host| fields_at(host, "-/groups/all")["members"].clone();
    assert!(host.manager().remove("11833").is_err());
    assert_eq!(members(&host), json!(["boss", "11833"]));

    // The removal stands still at the lock of the file, where a crash could end it.
    let lock = FileLock::wait_for(File::open(host.folder.path()).unwrap()).unwrap();
    let mut manager = host.manager();
    let removal = std::thread::spawn(move || manager.remove("boss").map(drop));
    wait(|| members(&host) == json!(["user:boss", "11833"]));
    super::undo::next_ms();
    drop(lock);
    removal.join().unwrap().unwrap();

    let plan = |path: &str| {
        let part = host.offices.part(path).unwrap();
        host.offices.plan_undo(part, &Point::Last, Default::default()).unwrap()
    };
    assert!(plan("-").edits.is_empty());
    let order = Order { edits: plan("-/groups/all").edits, is_dry_run: true, ..Order::default() };
    let told = host.offices.change(&order, false).unwrap().warnings;
    let told: String = told.iter().map(ToString::to_string).collect();
    assert!(told.contains("`boss` leads to no user, so its calls go to the routes"), "{told}");
    assert!(!told.contains("11833"), "{told}");
}

#[test]
fn members_who_are_removed_on_both_sides_of_a_cut_are_not_dialled_outside() {
    let mut here = Host::with_customer("destinations-cut-here");
    let mut there = Host::new("destinations-cut-there");
    here.make(json!({ "a.test/users/12": {}, "a.test/users/13": {} }));
    here.store_untyped("a.test/groups/all", &json!({ "members": ["12", "13", "11833"] }));
    here.meet(&mut there);

    here.make(json!({ "a.test/users/12": null }));
    super::undo::next_ms();
    there.make(json!({ "a.test/users/13": null }));
    here.meet(&mut there);
    for host in [&here, &there] {
        let members = json!(["user:12", "user:13", "11833"]);
        assert_eq!(fields_at(host, "a.test/groups/all")["members"], members);
    }
}

#[test]
fn an_edit_that_wins_against_a_removal_behind_a_cut_leaves_no_extension_plain() {
    let mut here = Host::with_customer("destinations-edited-here");
    let mut there = Host::new("destinations-edited-there");
    here.make(json!({
        "a.test/users/al": { "numbers": ["83"] }, "a.test/users/14": {}, "own.test/users/84": {},
    }));
    here.store_untyped("a.test/groups/all", &json!({ "members": ["14"] }));
    here.meet(&mut there);

    here.make(json!({ "a.test/users/al": { "numbers": ["85"] }, "a.test/users/14": null }));
    here.make(json!({ "own.test/users/84": null }));
    super::undo::next_ms();
    there.make(json!({
        "a.test/groups/all": { "ring_s": 9 },
        "a.test/queues/700": { "agents": ["83", "84"] },
        "-/groups/new": { "members": ["83", "84"] },
    }));
    here.meet(&mut there);

    for host in [&here, &there] {
        assert_eq!(fields_at(host, "a.test/groups/all")["members"], json!(["user:14"]));
        assert_eq!(fields_at(host, "a.test/queues/700")["agents"], json!(["user:83", "84"]));
        assert_eq!(fields_at(host, "-/groups/new")["members"], json!(["83", "user:84"]));
    }
}

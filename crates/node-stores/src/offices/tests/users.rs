//! What comes with the change of a user, by each way of making it.

use std::collections::BTreeSet;
use std::fs::File;
use std::time::{Duration, Instant};

use node_base::files::lock::FileLock;
use office::departure;
use office::undo::Point;

use super::*;
use crate::users::{Directory, Manager, Password, Written, mailbox_since_ms};

impl Host {
    fn manager(&self) -> Manager {
        Manager::of(self.offices.catalog.file()).unwrap()
    }

    fn put_user(&self, user: &str, exists: bool, fields: Value) -> Result<Written, String> {
        self.manager()
            .put(user, exists, serde_json::from_value(fields).unwrap(), || Ok(Password::Keep))
    }

    fn is_detached(&self, user: &str) -> bool {
        mailbox_since_ms(self.offices.catalog.file(), user).unwrap() > 0
    }

    fn warned(&mut self, edits: &Value) -> String {
        self.ask(None, edits).unwrap().warnings.iter().map(ToString::to_string).collect()
    }
}

#[track_caller]
fn wait(mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_secs(60), "waited in vain");
        std::thread::sleep(Duration::from_millis(20));
    }
}

#[test]
fn a_label_stays_out_of_the_row_and_goes_with_its_tenant() {
    let mut host = Host::with_customer("users-label");
    host.make(json!({ "a.test/users/11": { "display_name": "Annabel" } }));
    host.put_user("11@a.test", true, json!({ "ring_s": 9 })).unwrap();
    let listed = host.offices.list(&Address::new("a.test", Kind::User, ""), 1).unwrap();
    assert_eq!(listed.objects[0].fields["display_name"], "Annabel");
    assert!(!host.store().get("user/11@a.test").unwrap().unwrap().contains("Annabel"));
    host.refusal(None, &json!({ "a.test/users/11": { "display_name": 7 } }));
    host.make(json!({ "a.test": { "suspended": true } }));
    host.make(json!({ "a.test": null }));
    assert!(!host.disk().contains("Annabel"));
}

#[test]
fn a_host_that_was_away_and_a_backup_know_whose_mailbox_it_is() {
    let mut host = Host::with_customer("users-detached");
    let mut away = Host::new("users-detached-away");
    host.make(json!({ "a.test/users/12": {}, "a.test/users/13": {}, "a.test/users/14": {} }));
    host.make(json!({ "a.test/users/11": null }));
    host.manager().remove("12@a.test").unwrap();
    // This is how release 0.4 removes a user.
    host.store().write(vec![("user/13@a.test".into(), None)]).unwrap();
    host.make(json!({ "a.test/users/11": { "display_name": "Ann" }, "a.test/users/13": {} }));
    host.meet(&mut away);
    let mut restored = Host::new("users-detached-restored");
    let backup = host.offices.backup().unwrap();
    let rows = host.store().list(office::USER).unwrap();
    host.make(json!({ "a.test/users/14": null }));
    for Host { offices, .. } in [&mut restored, &mut host] {
        let restore = offices.plan_restore((&backup, &rows), None, Default::default()).unwrap();
        offices.restore(&restore, false).unwrap();
    }
    for host in [host, away, restored] {
        let detached = [11, 12, 13, 14].map(|name| host.is_detached(&format!("{name}@a.test")));
        assert_eq!(detached, [true, true, true, false]);
        assert_eq!(host.manager().label("11@a.test").unwrap().unwrap(), "Ann");
    }
}

#[test]
fn edits_of_the_file_count_also_while_no_engine_runs_and_a_slip_loses_nothing() {
    let mut host = Host::new("users-by-hand");
    host.make(json!({ "-/switches/forward.boss": { "on": true, "to": "0171999" } }));
    let edit = |users: &str| config(&host.folder, &FILE.replace("name = 'boss'", users));
    let first =
        edit("name = 'al', password = 'a' }, { name = 'bo', password = 'b' }, { name = 'boss'");
    let engine = Directory::open(&first).unwrap();
    wait(|| host.folder.path().join("users.roll").exists());
    drop(engine);

    let _engine = Directory::open(&edit("name = 'boss', locked = true")).unwrap();
    wait(|| host.manager().forward_of_all("boss@own.test").unwrap().is_none());
    assert!(host.is_detached("bo@own.test"));
    edit("name = 'al', password = 'next' }, { name = 'bo', password = 'b'");
    wait(|| !host.is_detached("bo@own.test"));
    assert!(host.is_detached("al@own.test"));
}

#[test]
fn a_lock_ends_the_forward_and_says_so() {
    let mut host = Host::with_customer("users-locked");
    let on = json!({ "on": true, "to": "0171999" });
    let lock = json!({ "locked": true });
    host.make(json!({ "a.test/users/12": {}, "a.test/switches/forward.12": on }));
    host.make(json!({ "a.test/switches/forward.11": on, "-/switches/forward.boss": on }));
    assert!(host.warned(&json!({ "a.test/users/11": lock })).contains("calls to 0171999"));
    for user in ["12@a.test", "boss@own.test"] {
        let written = host.put_user(user, true, lock.clone()).unwrap();
        assert!(written.warning.unwrap().contains("calls to 0171999"));
    }
    for user in ["11@a.test", "12@a.test", "boss@own.test"] {
        assert!(host.manager().forward_of_all(user).unwrap().is_none());
    }
}

#[test]
fn a_destination_without_its_user_gets_a_warning() {
    let mut host = Host::with_customer("users-missing");
    let lacks = "a.test/numbers/20, `to`: `user:99` leads to no user";
    assert!(host.warned(&json!({ "a.test/numbers/20": { "to": "user:99" } })).contains(lacks));
    let sound = json!({
        "a.test/users/99": { "forward": ["user:03011111"] },
        "a.test/numbers/21": { "to": "user:99" },
        "-/numbers/21": { "to": "user:boss" },
    });
    assert!(!host.warned(&sound).contains("no user"));
    let told = host.warned(&json!({ "a.test/users/11": null }));
    assert!(told.contains("queues/700, `agents`") && told.contains("users/99"), "{told}");
    assert!(host.manager().remove("99@a.test").unwrap().warning.unwrap().contains(lacks));
}

#[test]
fn no_group_or_queue_dials_a_removed_user_outside() {
    for is_by_order in [true, false] {
        let mut host = Host::with_customer("users-members");
        host.make(json!({
            "a.test/users/ann": { "numbers": ["12"] },
            "a.test/groups/all": { "members": ["11", "12", "11833", "+491701234567"] },
            "a.test/queues/701": { "agents": ["ann", "11"] },
            "a.test/numbers/20": { "to": "12" },
        }));
        let outside = "`12` leads to no user, so its calls go to the routes";
        let foreseen = host.manager().warning_of_removal("ann@a.test").unwrap().unwrap();
        assert!(foreseen.contains(outside), "{foreseen}");
        let told = if is_by_order {
            host.warned(&json!({ "a.test/users/ann": null }))
        } else {
            host.manager().remove("ann@a.test").unwrap().warning.unwrap()
        };
        assert!(told.contains(outside) && told.contains("groups/all"), "{told}");
        let stored = |path: &str, field: &str| {
            let address = Address::parse(path).unwrap();
            let object = host.store().read(|log| office::Object::read(log, &address)).unwrap();
            object.unwrap().fields[field].clone()
        };
        let members = json!(["11", "user:12", "11833", "+491701234567"]);
        assert_eq!(stored("a.test/groups/all", "members"), members);
        assert_eq!(stored("a.test/queues/701", "agents"), json!(["user:ann", "11"]));
    }
}

#[test]
fn a_renumbered_member_is_not_dialled_outside_and_a_public_number_is_told_as_outside() {
    for is_by_order in [true, false] {
        let mut host = Host::with_customer("users-renumbered");
        host.make(json!({
            "a.test/users/ann": { "numbers": ["12", "13", "+493011112"] },
            "a.test/groups/all": { "members": ["12", "13", "+493011112"] },
        }));
        let numbers = json!({ "numbers": ["13", "14"] });
        let told = if is_by_order {
            host.warned(&json!({ "a.test/users/ann": numbers }))
        } else {
            host.put_user("ann@a.test", true, numbers).unwrap().warning.unwrap()
        };
        assert!(told.contains("12` leads to no user;") && !told.contains("`13`"), "{told}");
        assert!(told.contains("`+493011112` leads to no user, so its calls go to"), "{told}");
        let address = Address::parse("a.test/groups/all").unwrap();
        let group = host.store().read(|log| office::Object::read(log, &address)).unwrap().unwrap();
        assert_eq!(group.fields["members"], json!(["user:12", "13", "+493011112"]));
    }
}

#[test]
fn a_group_is_safe_before_a_file_loses_its_member_and_an_undo_does_not_expose_it_unseen() {
    let mut host = Host::new("users-members-first");
    host.make(json!({ "-/groups/all": { "members": ["boss", "11833"] } }));
    let group = Address::parse("-/groups/all").unwrap();
    let members = |host: &Host| {
        let object = host.store().read(|log| office::Object::read(log, &group)).unwrap();
        object.unwrap().fields["members"].clone()
    };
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
    let mut here = Host::with_customer("users-members-here");
    let mut there = Host::new("users-members-there");
    here.make(json!({
        "a.test/users/12": {}, "a.test/users/13": {},
        "a.test/groups/all": { "members": ["11", "12", "13", "11833"] },
    }));
    here.meet(&mut there);
    let members = |host: &Host| fields_at(host, "a.test/groups/all")["members"].clone();

    here.make(json!({ "a.test/users/12": null }));
    super::undo::next_ms();
    there.make(json!({ "a.test/users/13": null }));
    here.meet(&mut there);
    for host in [&here, &there] {
        assert_eq!(members(host), json!(["11", "user:12", "user:13", "11833"]));
    }

    // The operator may still mean the number of a carrier.
    super::undo::next_ms();
    there.make(json!({ "a.test/groups/all": { "members": ["11", "12"] } }));
    here.meet(&mut there);
    for host in [&here, &there] {
        assert_eq!(members(host), json!(["11", "12"]));
    }
}

fn fields_at(host: &Host, path: &str) -> Fields {
    let address = Address::parse(path).unwrap();
    host.store().read(|log| office::Object::read(log, &address)).unwrap().unwrap().fields
}

#[test]
fn a_member_who_is_added_while_its_user_leaves_behind_a_cut_is_not_dialled_outside() {
    let mut here = Host::with_customer("users-added-here");
    let mut there = Host::new("users-added-there");
    here.make(json!({
        "a.test/users/al": { "numbers": ["83"] }, "a.test/users/14": {}, "own.test/users/84": {},
        "a.test/groups/all": { "members": ["11", "14"] },
    }));
    here.meet(&mut there);

    here.make(json!({ "a.test/groups/all": { "members": ["11"] } }));
    here.make(json!({ "a.test/users/al": { "numbers": ["85"] }, "a.test/users/14": null }));
    here.make(json!({ "own.test/users/84": null }));
    super::undo::next_ms();
    there.make(json!({
        "a.test/groups/all": { "members": ["11", "14", "83", "84"] },
        "a.test/queues/700": { "agents": ["11", "83"] },
        "-/groups/new": { "members": ["83", "84"] },
    }));
    here.meet(&mut there);

    for host in [&here, &there] {
        let members = json!(["11", "user:14", "user:83", "84"]);
        assert_eq!(fields_at(host, "a.test/groups/all")["members"], members);
        assert_eq!(fields_at(host, "a.test/queues/700")["agents"], json!(["11", "user:83"]));
        assert_eq!(fields_at(host, "-/groups/new")["members"], json!(["83", "user:84"]));
    }
}

#[test]
fn only_the_newest_lost_extensions_keep_a_note_at_each_host() {
    let mut here = Host::new("users-notes-here");
    let mut there = Host::new("users-notes-there");
    let leave = |host: &Host, at_ms: u64, extensions: std::ops::Range<u32>| {
        let author = Author { by: "a test".into(), at_ms };
        let extensions = extensions.map(|number| number.to_string()).collect();
        let spared = BTreeSet::new();
        let leaving =
            host.store().change(|log| departure::leave(log, &author, "-", &extensions, &spared));
        leaving.unwrap();
    };
    leave(&here, 1, 1000..4000);
    leave(&there, 2, 5000..8000);
    here.meet(&mut there);

    let notes = here.store().list("note/-/0/member/").unwrap();
    assert_eq!(notes, there.store().list("note/-/0/member/").unwrap());
    assert_eq!(notes.len(), 4096);
    assert!(notes.iter().all(|(extension, _)| extension.as_str() >= "2904"));
    assert!(Backup::default().with_notes(here.store()).unwrap().is_empty());
}

#[test]
fn a_new_secret_and_a_lock_or_a_suspension_both_outlive_a_cut_in_either_order() {
    let cases = [
        ("a.test/users/11", json!({ "password": "open barley" }), "md5", "locked"),
        ("a.test", json!({ "token_sha256": "ab".repeat(32) }), "token_sha256", "suspended"),
    ];
    for (path, new_secret, secret, bar) in cases {
        for is_bar_first in [false, true] {
            let mut here = Host::with_customer("users-safeguards-here");
            let mut there = Host::new("users-safeguards-there");
            let mut late = Host::new("users-safeguards-late");
            here.meet(&mut there);
            if is_bar_first {
                there.make(json!({ path: { bar: true } }));
                super::undo::next_ms();
            }
            here.make(json!({ path: new_secret }));
            if !is_bar_first {
                super::undo::next_ms();
                there.make(json!({ path: { bar: true } }));
            }
            let stored_secret = fields_at(&here, path)[secret].clone();
            there.meet(&mut late);

            here.meet(&mut there);
            for host in [&here, &there] {
                assert_eq!(fields_at(host, path)[secret], stored_secret, "{path}");
                assert_eq!(fields_at(host, path)[bar], true, "{path}");
            }

            // A host that still has the overruled change does not bring the lock back.
            here.make(json!({ path: { bar: false } }));
            here.meet(&mut late);
            for host in [&here, &late] {
                assert_eq!(fields_at(host, path)[secret], stored_secret, "{path}");
                assert_ne!(fields_at(host, path).get(bar), Some(&json!(true)), "{path}");
            }
        }
    }
}

#[test]
fn a_removal_names_the_entries_of_the_file_that_would_dial_the_user_outside() {
    let file = FILE.replace("name = 'boss'", "name = 'al', numbers = ['38'] }, { name = 'boss'")
        + "ring_group = [{ name = 'all', number = '600', members = ['boss', '38'] }]\n"
        + "call_queue = [{ number = '700', agents = ['user:al'] }]\n";
    for has_directory in [true, false] {
        let folder = Scratch::new("users-members-of-file");
        let config = config(&folder, &file);
        let _offices = has_directory.then(|| Offices::open_to_serve(&config).unwrap());
        let told = Manager::of(&config).unwrap().remove("al").unwrap().warning.unwrap();
        let outside = "`ring_group.0.members`: `38` leads to no user, so its calls go to the";
        assert!(told.contains(outside) && !told.contains("boss"), "{told}");
        assert!(told.contains("`call_queue.0.agents`: `user:al` leads to no user;"), "{told}");
    }
}

#[test]
fn only_a_new_user_cannot_be_called_by_dots() {
    let mut host = Host::with_customer("users-dots");
    assert!(host.refusal(None, &json!({ "a.test/users/..": {} })).1.contains("no URL"));
    assert!(host.put_user(".", false, json!({})).is_err_and(|why| why.contains("no URL")));
    let row = json!({ "name": "..", "domain": "a.test" }).to_string();
    host.store().write(vec![("user/..@a.test".into(), Some(row))]).unwrap();
    host.put_user("..@a.test", true, json!({ "locked": true })).unwrap();
}

//! What comes with the change of a user, by each way of making it.

use std::time::{Duration, Instant};

use super::*;
use crate::users::{Directory, Manager, Password, Written, mailbox_since_ms};

impl Host {
    pub(super) fn manager(&self) -> Manager {
        let file = self.offices.catalog.file();
        let mut manager = Manager::of(file).unwrap();
        manager.offices = Some(self.offices.catalog.with_file(file).into());
        manager
    }

    pub(super) fn put_user(
        &self,
        user: &str,
        exists: bool,
        fields: Value,
    ) -> Result<Written, String> {
        self.manager()
            .put(user, exists, serde_json::from_value(fields).unwrap(), || Ok(Password::Keep))
    }

    fn is_detached(&self, user: &str) -> bool {
        mailbox_since_ms(self.offices.catalog.file(), user).unwrap() > 0
    }

    pub(super) fn warned(&mut self, edits: &Value) -> String {
        self.ask(None, edits).unwrap().warnings.iter().map(ToString::to_string).collect()
    }
}

pub(super) fn fields_at(host: &Host, path: &str) -> Fields {
    let address = Address::parse(path).unwrap();
    host.store().read(|log| office::Object::read(log, &address)).unwrap().unwrap().fields
}

#[track_caller]
pub(super) fn wait(mut holds: impl FnMut() -> bool) {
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

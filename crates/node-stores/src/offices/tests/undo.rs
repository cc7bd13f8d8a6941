//! Undoing from the history and restoring from a backup, with the real checks.

mod generated;

use std::collections::BTreeMap;

use admin_api::UndoReply;
use office::undo::{Permits, Point};
use office::{Object, history};

use super::*;
use crate::users::mailbox_since_ms;

const LOCKS: Permits = Permits { locks: true, tokens: false, erased: false };
const ALL: Permits = Permits { locks: true, tokens: true, erased: true };

/// A time after that of all changes so far. A batch is known by its author and its time.
pub(super) fn next_ms() -> u64 {
    let now_ms = wall_time().0;
    while wall_time().0 == now_ms {
        std::thread::yield_now();
    }
    wall_time().0
}

/// An export as it is read from its file.
struct Export {
    objects: Backup,
    users: Vec<(String, String)>,
}

impl Host {
    /// Makes a batch of its own, and returns the version of its first object.
    #[track_caller]
    fn step(&mut self, edits: Value) -> String {
        next_ms();
        let first = self.ask(None, &edits).unwrap().steps.remove(0).address;
        let changes = self.store().read(|log| history::of_tenant(log, &first.tenant)).unwrap();
        changes.into_iter().rfind(|change| change.object == first).unwrap().version
    }

    /// Returns what the undo has left alone.
    pub(super) fn try_undo(
        &mut self,
        path: &str,
        point: &Point,
        also: Permits,
    ) -> Result<String, String> {
        let part = self.offices.part(path).unwrap();
        let plan = self.offices.plan_undo(part, point, also).map_err(|it| it.to_string())?;
        let author = Author { by: "an undo".into(), at_ms: next_ms() };
        let order = Order { edits: plan.edits, author, ..Order::default() };
        self.offices.change(&order, false).map_err(|it| it.to_string())?;
        Ok(plan.left.iter().map(|it| format!("{it}\n")).collect())
    }

    #[track_caller]
    pub(super) fn undo(&mut self, path: &str, point: &Point) -> String {
        self.try_undo(path, point, Permits::default()).unwrap()
    }

    fn export(&self) -> Export {
        let objects = serde_json::from_value(json!(self.offices.backup().unwrap())).unwrap();
        Export { objects, users: self.store().list(office::USER).unwrap() }
    }

    fn restore(&mut self, export: &Export, path: &str, also: Permits) -> Result<UndoReply, String> {
        next_ms();
        let part = (!path.is_empty()).then(|| self.offices.part(path).unwrap());
        let restore = self.offices.plan_restore((&export.objects, &export.users), part, also)?;
        let end = self.store().end();
        let trial = self.offices.restore(&restore, true).map_err(|it| it.to_string())?;
        assert_eq!(self.store().end(), end, "a dry run stores nothing");
        let done = self.offices.restore(&restore, false).unwrap();
        assert_eq!(done.changes.len(), trial.changes.len());
        Ok(done)
    }

    /// The fields of an object with its secrets, or null.
    pub(super) fn fields(&self, path: &str) -> Value {
        let address = Address::parse(path).unwrap();
        let object = self.store().read(|log| Object::read(log, &address)).unwrap();
        json!(object.map(|object| object.fields))
    }

    /// All objects and users of a domain by their paths.
    fn objects(&self, domain: &str) -> BTreeMap<String, Object> {
        let mut all = BTreeMap::new();
        for ((kind, name), object) in &self.offices.catalog.office(domain).objects {
            all.insert(Address::new(domain, *kind, name).to_string(), Object::clone(object));
        }
        for (name, user) in self.store().read(|log| Object::users(log, domain)).unwrap() {
            all.insert(format!("{domain}/users/{name}"), user);
        }
        all
    }

    fn all_fields(&self, domain: &str) -> Value {
        self.objects(domain).into_iter().map(|(path, it)| (path, json!(it.fields))).collect()
    }

    fn mailbox_since(&self, user: &str) -> u64 {
        mailbox_since_ms(self.offices.catalog.file(), user).unwrap()
    }
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in: {text}");
}

fn hash(digit: char) -> String {
    digit.to_string().repeat(64)
}

#[test]
fn a_removed_batch_comes_back_with_its_secrets_and_its_mailbox() {
    let mut host = Host::with_customer("undo-removed");
    host.step(json!({
        "a.test/trunks/own": { "domain": "own.example", "user": "a", "password": "of-the-trunk" },
        "a.test/users/11": { "display_name": "Ann" },
    }));
    let before = host.all_fields("a.test");
    host.step(
        json!({ "a.test/users/11": null, "a.test/queues/700": null, "a.test/trunks/own": null }),
    );
    assert!(host.mailbox_since("11@a.test") > 0);
    let history = json!(host.offices.changes("a.test", |_| true, None, 100).unwrap()).to_string();
    assert!(!history.contains("of-the-trunk"), "{history}");

    assert_eq!(host.undo("a.test", &Point::Last), "");
    assert_eq!(host.all_fields("a.test"), before);
    assert_eq!(host.mailbox_since("11@a.test"), 0);
    host.undo("a.test", &Point::Last);
    assert_eq!(host.fields("a.test/users/11"), Value::Null, "an undo can be undone");
}

#[test]
fn one_change_is_taken_out_and_later_ones_stay() {
    let mut host = Host::with_customer("undo-one");
    host.step(json!({ "a.test/menus/main": { "keys": { "1": "11" }, "tries": 1 } }));
    let mistake = json!({ "keys": { "1": "queue:700" }, "tries": 2, "number": "501" });
    let mistake = host.step(json!({ "a.test/menus/main": mistake }));
    host.step(json!({ "a.test/menus/main": { "keys": { "2": "11" }, "tries": 3 } }));
    let left = host.undo("a.test", &Point::Change(mistake));
    assert_eq!(
        left,
        "a.test/menus/main, `tries`: it has been changed again since; undo that first\n"
    );
    let keys = json!({ "1": "user:11", "2": "user:11" });
    let expected = json!({ "number": "500", "otherwise": "user:11", "keys": keys, "tries": 3 });
    assert_eq!(host.fields("a.test/menus/main"), expected);
    let unknown = host.try_undo("a.test", &Point::Change("0".into()), ALL).unwrap_err();
    assert_has(&unknown, "the history has no such change");
}

#[test]
fn an_undo_that_would_break_an_object_is_refused() {
    let mut host = Host::with_customer("undo-refused");
    let made = host.step(json!({ "a.test/queues/701": { "agents": ["11"] } }));
    host.step(json!({ "a.test/menus/main": { "keys": { "1": "queue:701" } } }));
    let refusal = host.try_undo("a.test", &Point::Change(made), ALL).unwrap_err();
    assert_has(&refusal, "a.test/menus/main");
    assert_ne!(host.fields("a.test/queues/701"), Value::Null);
}

/// A customer with tokens and a switch, whose user is then robbed, and who then fails to pay.
fn robbed_debtor(name: &'static str) -> (Host, Export, u64) {
    let mut host = Host::with_customer(name);
    host.step(json!({
        "a.test": { "token_sha256": hash('1') },
        "a.test/tokens/portal": { "sha256": hash('2') },
        "a.test/tokens/login": { "sha256": hash('3') },
        "a.test/switches/night": { "number": "*28", "on": true },
        "a.test/switches/forward.11": { "on": true, "to": "+491719990000" },
    }));
    let export = host.export();
    let since_ms = next_ms();
    host.step(json!({
        "a.test": { "token_sha256": hash('4'), "suspended": true, "keep_days": 1 },
        "a.test/tokens/portal": null,
        "a.test/tokens/login": { "sha256": hash('5') },
        "a.test/switches/night": { "on": false },
        "a.test/users/11": { "locked": true, "password": "not the stolen one" },
    }));
    (host, export, since_ms)
}

#[test]
fn tokens_that_a_restore_has_revoked_come_back_only_when_asked_for() {
    let mut host = Host::with_customer("undo-revoked");
    host.step(json!({
        "-/tokens/grafana": { "sha256": hash('1') },
        "a.test/tokens/login": { "sha256": hash('2') },
    }));
    let export = host.export();
    let tokens = |host: &Host| Backup::of(host.store().offices().unwrap()).named_tokens();
    let revoked = host.store().revoke_named_tokens().unwrap();
    let paths: Vec<_> = revoked.iter().map(ToString::to_string).collect();
    assert_eq!(paths, ["-/tokens/grafana", "a.test/tokens/login"]);
    assert_eq!(tokens(&host), []);

    host.restore(&export, "", Permits::default()).unwrap();
    assert_eq!(tokens(&host), []);
    host.restore(&export, "", ALL).unwrap();
    assert_eq!(tokens(&host), revoked);
}

#[test]
fn neither_way_back_lifts_a_lock_revives_a_token_or_turns_a_switch() {
    for is_from_backup in [false, true] {
        let (mut host, export, since_ms) = robbed_debtor("undo-guards");
        let mut expected = host.all_fields("a.test");
        expected["a.test"]["keep_days"] = json!(7);
        let left = match is_from_backup {
            true => host.restore(&export, "", Permits::default()).unwrap().left.concat(),
            false => host.undo("a.test", &Point::Since(since_ms)),
        };
        assert_eq!(host.all_fields("a.test"), expected);
        for told in ["stays locked", "stays suspended", "stays revoked", "stays as it is turned"] {
            assert_has(&left, told);
        }
    }
}

#[test]
fn each_guard_gives_way_when_it_is_told_to() {
    let (mut host, export, since_ms) = robbed_debtor("undo-permits");
    host.try_undo("a.test", &Point::Since(since_ms), LOCKS).unwrap();
    assert_eq!(host.fields("a.test")["suspended"], Value::Null);
    assert_eq!(host.fields("a.test/users/11")["locked"], Value::Null);
    assert_eq!(host.fields("a.test")["token_sha256"], hash('4'));
    host.restore(&export, "", ALL).unwrap();
    assert_eq!(host.fields("a.test")["token_sha256"], hash('1'));
    assert_eq!(host.fields("a.test/tokens/portal")["sha256"], hash('2'));
    assert_eq!(host.fields("a.test/switches/night")["on"], false);
    host.restore(&export, "a.test/switches/night", Permits::default()).unwrap();
    assert_eq!(host.fields("a.test/switches/night")["on"], true);
    assert_eq!(host.fields("a.test/switches/forward.11"), Value::Null);
}

#[test]
fn a_user_who_was_locked_and_then_removed_comes_back_locked() {
    let (mut host, export, _) = robbed_debtor("undo-locked-removed");
    let locked = host.fields("a.test/users/11");
    host.step(json!({ "a.test/users/11": null }));
    host.restore(&export, "a.test/users", Permits::default()).unwrap();
    assert_eq!(host.fields("a.test/users/11"), locked);
    assert_eq!(host.mailbox_since("11@a.test"), 0);
}

#[test]
fn nobody_gets_the_mailbox_of_a_successor() {
    for is_from_backup in [false, true] {
        let mut host = Host::with_customer("undo-successor");
        let first = host.fields("a.test/users/11");
        let export = host.export();
        let removal = host.step(json!({ "a.test/users/11": null }));
        let go_back = |host: &mut Host| match is_from_backup {
            true => host.restore(&export, "", ALL).unwrap().left.concat(),
            false => host.undo("a.test/users/11", &Point::Change(removal.clone())),
        };
        host.step(json!({ "a.test/users/11": { "password": "of the successor" } }));
        assert_has(&go_back(&mut host), "it has been made anew since");
        let last_message_ms = wall_time().0;
        host.step(json!({ "a.test/users/11": null }));
        assert_has(&go_back(&mut host), "its mailbox stays detached");
        assert_eq!(host.fields("a.test/users/11"), first);
        assert!(host.mailbox_since("11@a.test") > last_message_ms);
    }
}

#[test]
fn a_change_of_a_former_user_is_not_taken_out_of_the_successor() {
    let mut host = Host::with_customer("undo-former");
    let made = host.step(json!({ "a.test/users/12": { "forward": ["user:11"] } }));
    let edited = host.step(json!({ "a.test/users/12": { "forward": null } }));
    host.step(json!({ "a.test/users/12": null }));
    host.step(json!({ "a.test/users/12": {} }));
    for change in [made, edited] {
        assert_has(&host.undo("a.test", &Point::Change(change)), "removed since");
        assert_eq!(host.fields("a.test/users/12"), json!({}));
    }
}

#[test]
fn a_user_who_has_come_back_is_no_successor() {
    let mut host = Host::with_customer("undo-came-back");
    let first = host.fields("a.test/users/11");
    let since_ms = next_ms();
    let mistake = host.step(json!({ "a.test/users/11": { "ring_s": 5 } }));
    for point in [Point::Change(mistake), Point::Since(since_ms)] {
        host.step(json!({ "a.test/users/11": null }));
        host.undo("a.test", &Point::Last);
        assert_eq!(host.undo("a.test", &point), "");
        assert_eq!(host.fields("a.test/users/11"), first);
        host.step(json!({ "a.test/users/11": { "ring_s": 6 } }));
    }
    host.step(json!({ "a.test/users/11": null }));
    assert_eq!(host.undo("a.test", &Point::Since(since_ms)), "");
    assert_eq!(host.fields("a.test/users/11"), first);
    assert_eq!(host.mailbox_since("11@a.test"), 0);
}

#[test]
fn the_routes_of_a_tenant_include_its_table_and_none_of_its_other_settings() {
    let mut host = Host::with_customer("undo-routes");
    host.step(json!({ "a.test": { "b2bua": { "next_hop": "carrier" } } }));
    host.step(json!({ "a.test/routes/uk": { "user_prefix": "+44", "next_hop": "second" } }));
    host.step(json!({ "a.test": { "b2bua": { "next_hop": "second" }, "keep_days": 8 } }));
    host.step(json!({ "a.test": { "calls_max": 3 } }));
    let mut expected = host.all_fields("a.test");
    expected["a.test"]["b2bua"]["next_hop"] = json!("carrier");
    assert_eq!(host.undo("a.test/routes", &Point::Last), "");
    assert_eq!(host.all_fields("a.test"), expected);
}

#[test]
fn a_forward_that_has_gone_with_its_user_is_named() {
    let mut host = Host::with_customer("undo-forward");
    let switch = "a.test/switches/forward.11";
    host.step(json!({ switch: { "on": true, "to": "+491719990000" } }));
    host.step(json!({ "a.test/users/11": null, switch: null }));
    assert_has(&host.undo("a.test", &Point::Last), switch);
    host.undo(switch, &Point::Last);
    assert_eq!(host.fields(switch)["on"], true);
}

#[test]
fn a_destination_that_comes_back_stays_the_choice_of_the_tenant() {
    let mut host = Host::with_customer("undo-chosen");
    let chosen = |host: &Host| host.objects("a.test")["a.test/menus/main"].chosen_by_tenant.len();
    host.ask(Some("a.test"), &json!({ "a.test/menus/main": { "closed": "+49405551234" } }))
        .unwrap();
    let export = host.export();
    for _ in 0..2 {
        host.step(json!({ "a.test/menus/main": { "closed": null } }));
        assert_eq!(chosen(&host), 0);
        host.undo("a.test", &Point::Last);
        assert_eq!(chosen(&host), 1);
    }
    host.step(json!({ "a.test/menus/main": { "closed": null } }));
    host.restore(&export, "", ALL).unwrap();
    assert_eq!(chosen(&host), 1);
}

#[test]
fn an_undo_erases_no_tenant_and_a_restore_revives_one_only_if_told() {
    let since_ms = next_ms();
    let mut host = Host::with_customer("undo-erased");
    host.step(json!({ "a.test": { "token_sha256": hash('1') } }));
    let export = host.export();
    let before = host.all_fields("a.test");
    assert_has(&host.undo("a.test", &Point::Since(since_ms)), "an undo erases no tenant");
    assert_eq!(host.objects("a.test").len(), 1);
    host.step(json!({ "a.test": { "suspended": true } }));
    host.make(json!({ "a.test": null }));
    assert_has(&host.restore(&export, "", LOCKS).unwrap().left.concat(), "erased since");
    assert!(host.objects("a.test").is_empty());
    host.restore(&export, "a.test", Permits { erased: true, ..Permits::default() }).unwrap();
    assert_eq!(host.fields("a.test")["suspended"], true);
    assert_eq!(host.fields("a.test")["token_sha256"], Value::Null);
    assert_has(&host.restore(&export, "", LOCKS).unwrap().left.concat(), "`--also erased`");
    host.restore(&export, "a.test", ALL).unwrap();
    assert_eq!(host.all_fields("a.test"), before);
}

#[test]
fn a_restore_takes_no_number_from_a_newer_user_or_tenant() {
    let mut host = Host::with_customer("undo-newer");
    host.step(json!({ "b.test": { "numbers": ["+4930222", "+4930444"] } }));
    let export = host.export();
    host.step(json!({
        "b.test": { "numbers": ["+4930222", "+4930333"] },
        "b.test/users/12": { "numbers": ["+493033312"] },
        "a.test/schedules/day": null,
    }));
    assert_has(&host.restore(&export, "", ALL).unwrap_err(), "12@b.test could no longer log in");
    host.step(json!({ "b.test/users/12": null, "c.test": { "numbers": ["+4930444"] } }));
    assert_has(&host.restore(&export, "", ALL).unwrap_err(), "c.test");
    let done = host.restore(&export, "a.test", ALL).unwrap();
    assert_eq!(done.changes.len(), 1);
    assert_has(&host.restore(&export, "a.test/menus/other", ALL).unwrap_err(), "no object");
}

#[test]
fn a_new_deployment_takes_a_later_life_with_its_tokens_and_its_recordings() {
    let mut old = Host::with_customer("undo-life-old");
    old.step(json!({ "a.test": { "suspended": true } }));
    old.make(json!({ "a.test": null }));
    old.step(json!({
        "a.test": { "token_sha256": hash('1') },
        "a.test/tokens/t": { "sha256": hash('2') },
    }));
    let mut new = Host::new("undo-life-new");
    new.restore(&old.export(), "", Permits::default()).unwrap();
    assert_eq!(new.all_fields("a.test"), old.all_fields("a.test"));
    assert_eq!(
        new.offices.catalog.office("a.test").life,
        old.offices.catalog.office("a.test").life
    );
}

#[test]
fn an_entry_that_has_left_the_file_is_not_removed_as_an_object_too() {
    let mut host = Host::new("undo-adopted");
    let since_ms = next_ms();
    let edits = host.offices.catalog.adoption().objects;
    let order = Order {
        edits,
        author: Author { by: "a test".into(), at_ms: since_ms },
        ..Order::default()
    };
    let kept = FILE.lines().filter(|it| !it.starts_with("trunk") && !it.starts_with("tenant"));
    let next = config(&host.folder, &kept.collect::<Vec<_>>().join("\n"));
    host.offices.adopt(&order, &next).unwrap();
    host.offices.set_file(&next).unwrap();
    assert_has(
        &host.undo("-", &Point::Since(since_ms)),
        "-/trunks/carrier: it was changed in a file",
    );
    assert_ne!(host.fields("-/trunks/carrier"), Value::Null);
}

#[test]
fn a_history_that_is_too_short_says_so() {
    let mut host = Host::with_customer("undo-trimmed");
    let since_ms = next_ms();
    for count in 1..=202 {
        host.make(json!({ "a.test": { "calls_max": count } }));
    }
    assert_has(&host.undo("a.test", &Point::Since(since_ms)), "does not reach back so far");
}

#[test]
fn the_last_sounds_of_an_office_wait_a_month_for_an_undo() {
    let mut host = Host::with_customer("undo-sounds");
    let key = |number: u64| format!("tenants/a.test/prompts/{number:064}");
    let mut exports = Vec::new();
    for number in 0..23_u64 {
        let bytes = if number == 20 { 40 << 20 } else { 1_000 };
        let prompt = json!({ "sha256": format!("{number:064}"), "bytes": bytes });
        host.step(json!({ "a.test/prompts/hello": prompt }));
        exports.push(host.export());
    }
    let needless = |days: u64| {
        let now_ms = wall_time().0 + days * DAY_MS;
        host.offices.needless_sounds("a.test", (0..23).map(key).collect(), now_ms).unwrap()
    };
    assert_eq!(needless(29), [key(0), key(20)], "one is too old, and one too large");
    assert_eq!(needless(31), (0..22).map(key).collect::<Vec<_>>());

    let lost = host.restore(&exports[0], "", ALL).unwrap();
    assert_eq!(lost.changes, []);
    assert_has(&lost.left.concat(), &key(0));
    assert_eq!(host.restore(&exports[5], "", ALL).unwrap().changes.len(), 1);
}

//! Changes of objects against real directories and the real checks.

mod destinations;
mod emergency;
mod excerpts;
mod following;
mod rights;
mod safeguards;
mod sources;
mod undo;
mod users;

use node_base::clock::wall_time;
use node_config::fixtures::node_text;
use node_config::sections::users::domains::Domains;
use office::history::Author;
use office::{Address, Base, Cause, Edit, Fields, Kind, Order, Verb};
use serde_json::{Value, json};
use test_support::scratch::Scratch;

use super::retention::{DAY_MS, Retention, Verdict};
use super::*;

const FILE: &str = "country = 'DE'
admin = { listen = '127.0.0.1:8080', token = 'operator' }
registrar.domains = ['own.test']
users.home_prefixes = ['+49', '!0900']
user = [{ name = 'boss', numbers = ['+4989100'] }]
storage.folder = '/var/empty/sounds'
media.relays = [{ name = 'one', control = '127.0.0.1:2223', http = '127.0.0.1:2225' }]
trunk = [{ name = 'carrier', domain = 'carrier.test', shared = true }]
tenant = [{ domain = 'filed.test', numbers = ['+4940'], menu = [{ name = 'main', tries = 2 }] }]
";

struct Host {
    offices: Offices,
    folder: Scratch,
}

fn config(folder: &Scratch, text: &str) -> Config {
    let text = node_text(text).replace("'data'", &format!("{:?}", folder.path()));
    node_config::load(&folder.write("office.toml", text), None, &Default::default()).unwrap().0
}

impl Host {
    fn new(name: &'static str) -> Self {
        let folder = Scratch::new(name);
        Self { offices: Offices::open_to_serve(&config(&folder, FILE)).unwrap(), folder }
    }

    fn with_customer(name: &'static str) -> Self {
        let mut host = Self::new(name);
        host.make(json!({
            "a.test": { "numbers": ["030 111"], "time_zone": "Europe/Berlin", "keep_days": 7 },
            "a.test/users/11": {
                "password": "open sesame", "numbers": ["+493011111"], "forward": ["queue:700"],
            },
            "a.test/queues/700": { "agents": ["11"] },
            "a.test/menus/main": { "number": "500", "otherwise": "11" },
            "a.test/schedules/day": { "open": "menu:main", "hours": "mon 09:00-17:00" },
            "a.test/routes/all": { "user_prefix": "+", "next_hop": "second" },
            "a.test/routes/munich": { "user_prefix": "089", "next_hop": "carrier" },
            "-/trunks/second": { "domain": "second.test", "shared": true },
        }));
        host
    }

    /// Each path is patched if it exists, and else put. A null deletes it.
    fn ask(&mut self, scope: Option<&str>, edits: &Value) -> Result<Changed, ChangeError> {
        let edit = |(path, fields): (&String, &Value)| {
            let address = Address::parse(path).unwrap();
            let verb = match fields.as_object().cloned() {
                None => Verb::Delete,
                Some(fields) if self.offices.get(&address).unwrap().is_some() => {
                    Verb::Patch(fields)
                }
                Some(fields) => Verb::Put(fields),
            };
            Edit { address, verb, base: Base::Any }
        };
        let order = Order {
            edits: edits.as_object().unwrap().iter().map(edit).collect(),
            author: Author { by: "a test".into(), at_ms: wall_time().0 },
            scope: scope.map(Into::into),
            is_dry_run: false,
        };
        self.offices.change(&order, false)
    }

    #[track_caller]
    fn make(&mut self, edits: Value) {
        self.ask(None, &edits).unwrap();
    }

    /// The first mistake of a change, which must leave the directory as it was.
    #[track_caller]
    fn refusal(&mut self, scope: Option<&str>, edits: &Value) -> (Cause, String) {
        let end = self.store().end();
        let Err(ChangeError::Refused(refusal)) = self.ask(scope, edits) else {
            panic!("{edits} passes")
        };
        assert_eq!(self.store().end(), end);
        (refusal.cause, refusal.mistakes[0].to_string())
    }

    fn store(&self) -> &Store {
        self.offices.store.as_ref().unwrap()
    }

    /// All bytes of the directory's files.
    fn disk(&self) -> String {
        let files = self.folder.path().join(LONE).read_dir().unwrap();
        let bytes: Vec<u8> =
            files.flat_map(|it| std::fs::read(it.unwrap().path()).unwrap()).collect();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn meet(&mut self, other: &mut Self) {
        self.store().meet(other.store());
        self.offices.catch_up().and(other.offices.catch_up()).unwrap();
    }
}

#[test]
fn a_refusal_names_the_object_and_its_field_and_stores_nothing() {
    let mut host = Host::with_customer("objects-refused");
    for (path, fields, told) in [
        ("b.test", json!({ "numbers": ["+49301"] }), "overlaps with numbers of a.test"),
        ("b.test", json!({ "numbers": ["+49401"] }), "overlaps with numbers of filed.test"),
        ("b.test", json!({ "numbers": ["+4989"] }), "boss@own.test could no longer log in"),
        ("b.test", json!({ "country": "AT" }), "`country`: your `home_prefixes`"),
        ("b.test", json!({ "suspendd": true }), "did you mean `suspended`?"),
        ("b.test/menus/main", json!({}), "there is no tenant b.test"),
        ("a.test", json!({ "numbers": [] }), "11@a.test could no longer log in"),
        ("a.test", Value::Null, "only a suspended tenant"),
        ("a.test/menus/main", json!({ "keys": { "1": "queue:701" } }), "`keys.1`"),
        ("a.test/menus/main", json!({ "prompt": "prompt:none" }), "`prompt`: the prompt `none`"),
        ("a.test/menus/main", json!({ "number": "110" }), "of the emergency service"),
        ("a.test/menus/main", json!({ "number": "03011111" }), "belongs to 11@a.test"),
        ("a.test/menus/main", Value::Null, "a.test/schedules/day, `open`"),
        ("a.test/numbers/700", json!({ "to": "11" }), "700 is the number of"),
        ("a.test/numbers/+494012", json!({ "to": "11" }), "no number of this tenant"),
        ("a.test/numbers/12", json!({ "to": "trunk:none" }), "`to`: no caller can be sent"),
        ("a.test/numbers/12", json!({ "to": "application:bot" }), "add [application.bot]"),
        ("a.test/groups/all", json!({ "members": ["11", "700"] }), "`700` is nobody who could"),
        ("a.test/groups/all", json!({ "members": [] }), "`members`: the group has 0"),
        (
            "a.test/groups/all",
            json!({ "members": ["11", "12"], "strategy": "in_order", "ring_s": 90 }),
            "`ring_s`: the members would ring for 180 s",
        ),
        ("a.test/groups/all", json!({ "members": ["11"], "number": "03011111" }), "to 11@"),
        ("-/trunks/second", json!({ "shared": false }), "a.test/routes/all, `next_hop`"),
        ("a.test/queues/700", Value::Null, "a.test/users/11, `forward`"),
        ("a.test/queues/701", json!({}), "`agents`: it is missing"),
        ("a.test/users/12", json!({ "numbers": ["+493011111"] }), "belongs to 11@a.test"),
        ("a.test/users/500", json!({}), "the number of the menu `main`"),
        ("a.test/users/11", json!({ "login": "x" }), "needs the password again"),
        ("a.test/users/11", json!({ "password_file": "secret" }), "give `password`"),
        ("own.test/users/boss", json!({}), "kept in a file"),
        ("a.test/trunks/carrier", json!({ "domain": "x.test" }), "the file has the name"),
        ("a.test/trunks/own", json!({ "domain": "x.test", "password": "p" }), "`password`"),
        ("-/trunks/second", Value::Null, "a.test/routes/all, `next_hop`"),
        ("filed.test/menus/main", json!({ "tries": 3 }), "it is an entry of the file"),
    ] {
        let (_, text) = host.refusal(None, &json!({ path: fields, "c.test": {} }));
        assert!(text.contains(told), "{path}: {text}");
    }
    host.make(json!({ "a.test/queues/700": null, "a.test/users/11": { "forward": null } }));
    let without_carrier = config(&host.folder, &FILE.replace("'carrier'", "'other'"));
    assert_eq!(
        host.offices.catalog.harm_of(&host.offices.catalog.with_file(&without_carrier))[0]
            .object
            .name,
        "munich"
    );
}

#[test]
fn a_tenants_token_gains_no_right_by_an_object() {
    let mut host = Host::with_customer("objects-rights");
    for edits in [
        json!({ "a.test": { "keep_days": 9 } }),
        json!({ "filed.test/menus/new": {} }),
        json!({ "a.test/routes/all": null }),
        json!({ "a.test/users/11": { "dial": ["*"] } }),
        json!({ "a.test/numbers/12": { "to": "0900 123456" } }),
        json!({ "a.test/numbers/12": { "to": "11880" } }),
        json!({ "a.test/numbers/12": { "to": "trunk:carrier" } }),
        json!({ "a.test/users/11": { "forward": ["trunk:carrier/+4930123456"] } }),
        json!({ "a.test/groups/all": { "members": ["user:11", "0900123456"] } }),
        json!({ "a.test/menus/main": { "keys": { "1": "sip:x@carrier.test" } } }),
        json!({ "a.test/menus/main": { "prompt": "stored:voicemail/1@filed.test/1.wav" } }),
        json!({ "a.test/queues/700": { "agents": ["11", "+88212345678"] } }),
    ] {
        assert_eq!(host.refusal(Some("a.test"), &edits).0, Cause::Forbidden, "{edits}");
    }
    host.make(json!({ "a.test": { "home_prefixes": ["*", "!0900"] } }));
    let barred = json!({ "a.test/numbers/12": { "to": "tel:0900123456" } });
    assert_eq!(host.refusal(Some("a.test"), &barred).0, Cause::Forbidden);
    let own = json!({
        "a.test/schedules/day": { "hours": "tue 08:00-12:00", "closed": "0170 1234567" },
        "a.test/queues/700": { "agents": ["11", "user:12"] },
        "a.test/users/12": { "password": "yet another" },
    });
    host.ask(Some("a.test"), &own).unwrap();
    let history = json!(host.offices.changes("a.test", |_| true, None, 100).unwrap()).to_string();
    assert!(history.contains("mon 09:00") && history.contains("\"md5\""), "{history}");
    assert!(!history.contains("sesame") && !history.contains("\"md5\":"), "{history}");
}

/// What an engine is told now: the trunks that are set, the tenants, and the trunks that are gone.
fn updates(host: &mut Host) -> Vec<String> {
    let mut told = Vec::new();
    while let Some(update) = host.offices.catalog.next_update(&Default::default()) {
        told.extend(update.trunks.iter().map(|entry| format!("+{}", entry.section.name)));
        told.extend(update.tenants.into_iter().map(|tenant| tenant.domain));
        told.extend(update.gone_trunks.iter().map(|name| format!("-{name}")));
    }
    told
}

#[test]
fn an_engine_is_told_only_of_what_a_change_concerns() {
    let mut host = Host::with_customer("objects-updates");
    let customers = |trunk: &str| -> Value {
        let routed = |id| (format!("c{id}.test"), json!({ "b2bua": { "next_hop": trunk } }));
        (0..100).map(routed).collect()
    };
    host.make(json!({ "-/trunks/old": { "domain": "old.test", "shared": true } }));
    host.make(customers("old"));
    updates(&mut host);
    for (edits, told) in [
        (json!({ "-/trunks/old": { "domain": "moved.test", "calls_max": 9 } }), &["+old"][..]),
        (json!({ "-/trunks/second": { "format": "+e164" } }), &["+second", "a.test"]),
        (json!({ "c7.test/trunks/pbx": { "domain": "pbx.test" } }), &["+pbx", "c7.test"]),
        (json!({ "c7.test/numbers/12": { "to": "trunk:pbx" } }), &["c7.test"]),
    ] {
        host.make(edits);
        assert_eq!(updates(&mut host), told);
    }
    host.offices.set_file(&config(&host.folder, &FILE.replace("carrier.test", "c.test"))).unwrap();
    assert_eq!(updates(&mut host), ["+carrier", "+old", "+second", "filed.test"]);
    host.offices.set_file(&config(&host.folder, &FILE.replace("!0900", "!0137"))).unwrap();
    assert!(updates(&mut host).contains(&"c99.test".into()), "all tenants have these bars");

    let mut moved = customers("new");
    moved["-/trunks/new"] = json!({ "domain": "new.test", "shared": true });
    moved["-/trunks/old"] = Value::Null;
    host.make(moved);
    let told = updates(&mut host);
    assert_eq!(told[0], "+new");
    // The tenant of the file has no route, so its emergency calls depend on the shared trunks.
    assert_eq!(told[101..], ["filed.test", "-old"]);
}

#[test]
fn a_merge_breaks_only_the_object_that_has_lost_something() {
    let mut a = Host::with_customer("objects-merge-a");
    let mut b = Host::new("objects-merge-b");
    a.make(json!({ "a.test/trunks/own": { "domain": "x.test" } }));
    a.meet(&mut b);
    a.make(json!({ "b.test": { "numbers": ["+4969"] }, "a.test/trunks/own": null }));
    b.make(json!({ "c.test": { "numbers": ["+49691", "+4971"] } }));
    b.make(json!({ "a.test/routes/all": { "next_hop": "own" } }));
    a.meet(&mut b);
    for host in [&mut a, &mut b] {
        let catalog = &host.offices.catalog;
        let owners = ["+496911", "+49711"].map(|it| Domains::of(catalog.file()).owner(it).unwrap());
        assert_eq!(owners, ["b.test", "c.test"]);
        assert_eq!(catalog.built("c.test").mistakes[0].field, "numbers");
        let built = catalog.built("a.test");
        assert_eq!(built.mistakes[0].object.name, "all");
        let routes = built.office.unwrap().b2bua.unwrap().routes;
        let hops: Vec<_> = routes.iter().map(|it| it.next_hop.texts().concat()).collect();
        assert_eq!(hops, ["carrier", "trunk-is-gone.invalid:5060"]);
        host.make(json!({ "a.test": { "suspended": true }, "b.test": { "numbers": [] } }));
        assert_eq!(Domains::of(host.offices.catalog.file()).owner("+496911").unwrap(), "c.test");
    }
}

#[test]
fn the_next_customer_with_a_domain_gets_nothing_of_the_last() {
    let mut a = Host::with_customer("objects-erased-a");
    let mut away = Host::new("objects-erased-b");
    a.meet(&mut away);
    let backup = Backup::of(a.store().offices().unwrap());
    a.make(json!({ "a.test": { "suspended": true } }));
    a.make(json!({ "a.test": null }));
    a.make(json!({ "a.test": { "keep_days": 7 } }));
    away.make(
        json!({ "a.test/users/12": {}, "a.test/menus/late": {}, "a.test": { "calls_max": 1 } }),
    );
    a.meet(&mut away);
    let permits = office::undo::Permits { erased: true, ..Default::default() };
    let restore = a.offices.plan_restore((&backup, &[]), None, permits).unwrap();
    let left = a.offices.restore(&restore, false).unwrap().left;
    assert_eq!(left, ["a.test: another customer has this domain, and is left alone"]);
    for host in [&a, &away] {
        for name in ["11@a.test", "12@a.test", "menu/late", "queue/700", "+493011111"] {
            assert!(!host.disk().contains(name), "{name}");
        }
        assert_eq!(host.offices.catalog.office("a.test").objects.len(), 1);
    }

    let file = config(&away.folder, &FILE.replace("filed.test", "new.test"));
    away.offices = Offices::open_to_serve(&file).unwrap();
    let retention = Retention::of(&away.offices.catalog).unwrap();
    let now_ms = wall_time().0;
    for (key, goes_after_days) in [
        (format!("voicemail/11@a.test/{now_ms}-1-x.wav"), Some(0)),
        (format!("voicemail/11@a.test~1/{now_ms}-1-x.wav.heard"), Some(8)),
        (format!("voicemail/11@a.test~1/greeting-{now_ms}.wav"), None),
        (format!("voicemail/11@filed.test/{now_ms}-1-x.wav"), None),
        (format!("voicemail/boss@own.test/{now_ms}-1-x.wav"), None),
        (format!("tenants/a.test~1/prompts/{:064}", 0), Some(2)),
        ("recordings/a.test/call.wav".into(), Some(8)),
        ("notes/a.test/call.txt".into(), None),
    ] {
        let object =
            crate::objects::Object { key, bytes: 1, at_risk: false, stored_ms: Some(now_ms) };
        let goes = |days: &u64| {
            let verdict = retention.judge(&object, now_ms + days * DAY_MS);
            matches!(verdict, Verdict::Goes | Verdict::Unused(_))
        };
        assert_eq!((0..40_u64).find(goes), goes_after_days, "{}", object.key);
    }
}

#[test]
fn a_tenant_that_leaves_the_file_loses_nothing_until_it_is_purged() {
    let mut host = Host::new("objects-left");
    let without = FILE.replace("filed.test", "slip.test");
    let restart = |host: &mut Host, text: &str| {
        host.offices = Offices::open_to_serve(&config(&host.folder, text)).unwrap();
        host.offices.catalog.office("filed.test").life.number
    };
    let is_deleted = |host: &Host, id: &str| {
        let key = format!("voicemail/11@{id}/1-1-x.wav");
        let message = crate::objects::Object { key, bytes: 1, at_risk: false, stored_ms: None };
        Retention::of(&host.offices.catalog).unwrap().judge(&message, u64::MAX) == Verdict::Goes
    };
    let author = Author { by: "a test".into(), at_ms: wall_time().0 };
    restart(&mut host, &format!("{without}storage.keep_days = 1\n"));
    assert!(!is_deleted(&host, "filed.test"));
    assert_eq!(restart(&mut host, &FILE.replace("+4940", "040")), 0);
    let history = host.offices.changes("filed.test", |_| true, None, 9).unwrap().changes;
    assert_eq!(history.len(), 4, "the tenant and its menu have left and come back");
    for domain in ["filed.test", "own.test", "misspelt.test"] {
        assert!(host.offices.erase_former(domain, &author).is_err(), "{domain}");
    }

    restart(&mut host, &without);
    assert_eq!(restart(&mut host, &FILE.replace("+4940", "+4941")), 1);
    host.make(json!({ "filed.test/users/11": {} }));
    assert!(!is_deleted(&host, "filed.test"));
    for domain in ["filed.test", "slip.test"] {
        host.offices.erase_former(domain, &author).unwrap();
        assert!(is_deleted(&host, domain));
    }
    assert!(!is_deleted(&host, "filed.test~1"));
    assert_eq!(host.store().list(office::USER).unwrap().len(), 1);
}

#[test]
fn a_history_is_bounded_at_each_host_and_an_unnoted_change_overrules_nothing() {
    let mut a = Host::new("objects-history-a");
    let mut b = Host::new("objects-history-b");
    let user = Address::new("own.test", Kind::User, "11");
    for _ in 0..2 {
        let written = a.store().change(|log| {
            for _ in 0..150 {
                office::history::write(log, &Author::default(), &user, Some(&Default::default()))?;
            }
            Ok(())
        });
        written.unwrap();
        a.meet(&mut b);
    }
    // Release 0.3 writes a user in this way.
    a.store().write(vec![("user/11@own.test".into(), Some("{}".into()))]).unwrap();
    for host in [a, b] {
        let changes = host.offices.changes("own.test", |_| true, None, 999).unwrap().changes;
        assert_eq!(changes.len(), 200);
        assert!(changes.iter().all(|change| !change.overruled));
    }
}

#[test]
fn behind_a_cut_a_later_edit_of_the_operator_lifts_no_suspension() {
    let mut a = Host::with_customer("objects-suspension-a");
    let mut b = Host::new("objects-suspension-b");
    a.meet(&mut b);
    a.make(json!({ "a.test": { "suspended": true } }));
    for calls_max in 1..4 {
        b.make(json!({ "a.test": { "calls_max": calls_max } }));
    }
    a.meet(&mut b);
    for host in [a, b] {
        assert!(host.offices.catalog.file().roster.tenant("a.test").unwrap().suspended);
    }
}

#[test]
fn behind_a_cut_a_tenant_cannot_undo_its_suspension() {
    let mut a = Host::with_customer("objects-suspended-a");
    let mut b = Host::new("objects-suspended-b");
    a.meet(&mut b);
    a.make(json!({ "a.test": { "calls_max": 9 } }));
    a.make(json!({ "a.test": { "suspended": true } }));
    b.ask(Some("a.test"), &json!({ "a.test": { "time_zone": "Europe/Vienna" } })).unwrap();
    a.meet(&mut b);
    assert!(b.offices.catalog.file().roster.tenant("a.test").unwrap().suspended);
    assert_eq!(
        b.offices.changes("a.test", |it| it.is_overruled, None, 9).unwrap().changes.len(),
        1
    );
}

#[test]
fn a_null_takes_a_password_away_and_an_entry_behind_an_object_is_warned_of() {
    let mut host = Host::with_customer("objects-surprises");
    let changed = host.ask(None, &json!({ "a.test/users/11": { "password": null } })).unwrap();
    let step = &changed.steps[0];
    assert!(shown(&step.address, step.after.as_ref().unwrap().entry()).secrets.is_empty());

    let text = "tenant = [{ domain = 'a.test' }, { domain = 'b.test' }]".into();
    let next = crate::directory::Settings { text, ..Default::default() };
    let warnings = host.store().surprises(&Default::default(), &next).unwrap();
    assert!(warnings.len() == 1 && warnings[0].starts_with("a.test is an object"), "{warnings:?}");
}

#[test]
fn one_new_hash_ends_the_old_password() {
    let mut host = Host::with_customer("objects-hashes");
    let mut secrets_after = |fields: Value| {
        let changed = host.ask(None, &json!({ "a.test/users/11": fields })).unwrap();
        let step = &changed.steps[0];
        shown(&step.address, step.after.as_ref().unwrap().entry()).secrets
    };
    let md5 = "1".repeat(32);
    let sha256 = "2".repeat(64);
    assert_eq!(secrets_after(json!({ "md5": md5 })), ["md5"]);
    assert_eq!(secrets_after(json!({ "sha256": sha256 })), ["sha256"]);
    assert_eq!(secrets_after(json!({ "md5": md5, "sha256": sha256 })), ["md5", "sha256"]);
    assert_eq!(secrets_after(json!({ "md5": md5, "ring_s": 9 })), ["md5", "sha256"]);
    assert_eq!(secrets_after(json!({ "md5": null })), ["sha256"]);
}

#[test]
fn no_new_tenant_gets_the_users_of_one_that_has_left_the_file() {
    let mut host = Host::new("objects-left-users");
    host.make(json!({ "filed.test/users/11": { "password": "of the last customer" } }));
    let without = config(&host.folder, &FILE.replace("filed.test", "other.test"));
    host.offices = Offices::open_to_serve(&without).unwrap();
    let newcomer = json!({ "filed.test": { "numbers": ["+4941"] } });
    assert!(host.refusal(None, &newcomer).1.contains("purge filed.test"));
    let text = "tenant = [{ domain = 'filed.test', numbers = ['+4941'] }]".into();
    let next = crate::directory::Settings { text, ..Default::default() };
    assert!(host.store().objection(&Default::default(), &next).unwrap().is_some());
    let with_newcomer = config(&host.folder, &FILE.replace("+4940", "+4941"));
    assert!(
        host.offices.judge_file(&with_newcomer).unwrap_err().remedy.contains("purge filed.test")
    );
    host.offices.judge_file(&config(&host.folder, FILE)).unwrap();

    host.make(json!({ "filed.test/users/11": null }));
    host.make(newcomer);
    assert_eq!(host.offices.catalog.office("filed.test").life.number, 1, "its mailboxes are new");
}

#[test]
fn removed_objects_do_not_let_the_history_of_an_office_grow_without_end() {
    let host = Host::with_customer("objects-history-bytes");
    let fields = Fields::from_iter([("prompt".into(), "x".repeat(60_000).into())]);
    let large = office::Object { fields, ..Default::default() };
    let written = host.store().change(|log| {
        for at_ms in 1..=200 {
            let author = Author { by: "a test".into(), at_ms };
            let menu = Address::new("filed.test", Kind::Menu, &format!("m{at_ms}"));
            office::history::write(log, &author, &menu, Some(&large))?;
            office::history::write(log, &author, &menu, None)?;
        }
        Ok(())
    });
    written.unwrap();
    let kept = host.store().list("history/filed.test/0/menu/").unwrap();
    let bytes: usize = kept.iter().map(|(_, change)| change.len()).sum();
    assert!((15 << 20..19 << 20).contains(&bytes), "{bytes}");
    let is_kept = |name| kept.iter().any(|(key, _)| key.starts_with(name));
    assert!(is_kept("m200/") && !is_kept("m1/"));
    assert!(!host.store().list("history/a.test/").unwrap().is_empty());
}

#[test]
fn a_customer_who_comes_at_a_start_gets_no_user_of_the_last_one_from_any_host() {
    let mut a = Host::new("objects-successor-a");
    let mut away = Host::new("objects-successor-b");
    a.make(json!({ "filed.test/users/11": {}, "filed.test/menus/old": {} }));
    a.meet(&mut away);
    for text in [FILE.replace("filed.test", "other.test"), FILE.replace("+4940", "+4941")] {
        a.offices = Offices::open_to_serve(&config(&a.folder, &text)).unwrap();
    }
    assert!(a.store().list(office::USER).unwrap().is_empty());

    a.make(json!({ "filed.test/users/13": {} }));
    away.make(json!({ "filed.test/users/12": {}, "filed.test/users/13": { "ring_s": 9 } }));
    // Release 0.3 writes a user of the new customer in this way.
    away.store().write(vec![("user/14@filed.test".into(), Some("{}".into()))]).unwrap();
    a.meet(&mut away);
    for host in [a, away] {
        let users = host.store().read(|log| office::Object::users(log, "filed.test")).unwrap();
        assert_eq!(Vec::from_iter(users.keys()), ["13", "14"]);
        assert!(users["13"].fields.is_empty());
        assert!(host.offices.catalog.office("filed.test").objects.is_empty());
    }
}

#[test]
fn a_forward_that_a_merge_leaves_dangling_is_told_until_it_is_mended() {
    let told = |offices: &mut Offices| {
        while offices.catalog.next_update(&Default::default()).is_some() {}
        offices.catalog.file().roster.mistakes(10).concat()
    };
    let mut a = Host::with_customer("objects-dangling-a");
    let mut b = Host::new("objects-dangling-b");
    a.meet(&mut b);
    a.make(json!({ "a.test/schedules/day": null }));
    b.make(json!({ "a.test/users/12": { "forward": ["schedule:day"] } }));
    assert_eq!(told(&mut a.offices) + &told(&mut b.offices), "");

    a.meet(&mut b);
    let mut restarted = Offices::open(&config(&a.folder, FILE)).unwrap();
    restarted.catalog.engine(vocab::EngineId(0), 0, &Default::default());
    for offices in [&mut a.offices, &mut b.offices, &mut restarted] {
        assert!(told(offices).starts_with("a.test/users/12, `forward`"));
    }

    a.make(json!({ "a.test/users/12": null }));
    b.make(json!({ "a.test/schedules/day": { "open": "11" } }));
    assert_eq!(told(&mut a.offices) + &told(&mut b.offices), "");
}

#[test]
fn an_object_has_to_fit_the_file_that_is_stored_and_not_in_force_yet() {
    use node_config::sections::member::DERIVED_BEGINS;

    use crate::directory::{Contents, Settings};

    let mut host = Host::new("objects-coming");
    let file = config(&host.folder, &format!("{FILE}{DERIVED_BEGINS}"));
    host.offices = Offices::open(&file).unwrap();
    let (text, _) = file.source.whole().rsplit_once(DERIVED_BEGINS).unwrap();
    let coming = Settings { text: text.replace("'carrier'", "'other'"), ..Settings::default() };
    host.store().publish(&Settings::default(), &coming, &Contents::new()).unwrap();

    let (_, told) =
        host.refusal(None, &json!({ "b.test": { "b2bua": { "next_hop": "carrier" } } }));
    assert!(told.contains("needs the trunk `carrier`"), "{told}");
    host.make(json!({ "b.test": {} }));
}

#[test]
fn a_tenants_token_leaves_a_bounded_number_of_tombstones() {
    let mut host = Host::with_customer("objects-tombstones");
    let removed = (1..office::tombstones::MAX).map(|id| (format!("user/u{id}@a.test"), None));
    host.store().write(removed.collect()).unwrap();
    for edits in [
        json!({ "a.test/menus/last": {} }),
        json!({ "a.test/menus/last": null }),
        json!({ "a.test/users/u1": {}, "a.test/schedules/day": null }),
    ] {
        host.ask(Some("a.test"), &edits).unwrap();
    }
    for path in ["a.test/menus/new", "a.test/users/new"] {
        let (cause, text) =
            host.refusal(Some("a.test"), &json!({ "a.test/menus/last": {}, path: {} }));
        assert_eq!(cause, Cause::NamesUsedUp);
        assert!(text.starts_with(path) && text.contains("gets no new name"), "{text}");
    }
    let users = crate::users::Manager::of(host.offices.catalog.file()).unwrap();
    assert!(users.objection_to_name("new@a.test").unwrap().is_some());
    host.ask(Some("filed.test"), &json!({ "filed.test/menus/new": {} })).unwrap();
    host.make(json!({ "a.test/menus/new": {} }));
}

#[test]
fn only_the_queues_within_a_circle_lead_back_to_themselves() {
    let mut host = Host::with_customer("objects-circle");
    let mut edits = json!({});
    for (number, next) in [(701, "703"), (702, "queue:703"), (703, "702"), (704, "701")] {
        edits[format!("a.test/queues/{number}")] = json!({ "agents": ["11"], "otherwise": next });
    }
    let Err(ChangeError::Refused(refusal)) = host.ask(None, &edits) else { panic!("it passes") };
    let names: Vec<_> = refusal.mistakes.iter().map(|it| it.object.name.as_str()).collect();
    assert_eq!(names, ["702", "703"]);
}

#[test]
fn a_forward_of_all_calls_is_found_by_its_user_while_it_is_on() {
    let mut host = Host::with_customer("objects-forward-of-all");
    let users = crate::users::Manager::of(host.offices.catalog.file()).unwrap();
    for (user, switch) in
        [("11@a.test", "a.test/switches/forward.11"), ("boss@own.test", "-/switches/forward.boss")]
    {
        assert!(users.forward_of_all(user).unwrap().is_none());
        host.make(json!({ switch: { "on": true, "to": "0171999" } }));
        assert_eq!(users.forward_of_all(user).unwrap().unwrap().to, "0171999");
        assert!(users.forward_of_all("11@filed.test").unwrap().is_none());
        host.make(json!({ switch: { "on": false } }));
        assert!(users.forward_of_all(user).unwrap().is_none());
    }
}

#[test]
fn short_shares_of_the_storage_are_named_with_the_fullest_first() {
    let mut host = Host::new("objects-short-shares");
    let mut used = std::collections::BTreeMap::from([("filed.test".to_owned(), 5_000)]);
    for (domain, bytes_max) in
        [("a.test", 1_001), ("b.test", 1_000), ("c.test", 400), ("d.test", 0)]
    {
        host.make(json!({ domain: { "storage_bytes_max": bytes_max } }));
        used.insert(domain.into(), 800);
    }
    let retention = Retention::of(&host.offices.catalog).unwrap();
    assert_eq!(retention.short_shares(&used), ["c.test has used 200 %", "b.test has used 80 %"]);
}

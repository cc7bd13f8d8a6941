//! Locks, limits, secrets and removals that meet a concurrent change of another host.

use office::undo::{Permits, Point};

use super::undo::next_ms;
use super::*;

const USER: &str = "a.test/users/12";

/// Two hosts that have the user, and are now cut apart.
struct Apart {
    here: Host,
    there: Host,
}

impl Apart {
    fn new(here: &'static str, there: &'static str) -> Self {
        let mut here = Host::with_customer(here);
        let mut there = Host::new(there);
        here.make(json!({ USER: { "password": "the old one" } }));
        here.meet(&mut there);
        Self { here, there }
    }

    /// Lets each host act, in the given order.
    fn act(&mut self, is_here_first: bool, here: impl Fn(&mut Host), there: impl Fn(&mut Host)) {
        if is_here_first {
            here(&mut self.here);
        }
        there(&mut self.there);
        if !is_here_first {
            here(&mut self.here);
        }
    }

    /// Lets the hosts meet, and returns the user on which they agree.
    #[track_caller]
    fn heal(&mut self) -> Value {
        self.here.meet(&mut self.there);
        let user = self.here.fields(USER);
        assert_eq!(self.there.fields(USER), user);
        user
    }
}

impl Host {
    #[track_caller]
    fn edit(&mut self, scope: Option<&str>, path: &str, fields: &Value) {
        next_ms();
        self.ask(scope, &json!({ path: fields })).unwrap();
    }

    #[track_caller]
    fn edit_user(&mut self, scope: Option<&str>, fields: &Value) {
        self.edit(scope, USER, fields);
    }

    fn lock_user_by_a_clock_that_is_ahead(&mut self) {
        let verb = Verb::Patch(Fields::from_iter([("locked".into(), true.into())]));
        let edits = vec![Edit { address: Address::parse(USER).unwrap(), verb, base: Base::Any }];
        let author = Author { by: "a test".into(), at_ms: next_ms() + 3_600_000 };
        self.offices.change(&Order { edits, author, ..Order::default() }, false).unwrap();
    }

    #[track_caller]
    fn remove_user_and_undo(&mut self) {
        self.edit_user(None, &Value::Null);
        self.undo(USER, &Point::Last);
    }
}

#[test]
fn no_edit_of_a_tenant_lifts_a_limit_or_a_lock() {
    let bounds = json!({ "dial": ["!+49170"], "calls_max": 1, "outside_minutes_per_day": 5 });
    let edits = [
        vec![json!({ "display_name": "Ann" })],
        vec![json!({ "password": "the tenant's" })],
        vec![Value::Null, json!({ "password": "the tenant's" })],
    ];
    for set in [bounds, json!({ "locked": true })] {
        for edit in &edits {
            for is_operator_first in [false, true] {
                let mut hosts = Apart::new("limits-here", "limits-there");
                let as_tenant = |host: &mut Host| {
                    for fields in edit {
                        host.edit_user(Some("a.test"), fields);
                    }
                };
                hosts.act(is_operator_first, |host| host.edit_user(None, &set), as_tenant);
                let password = hosts.there.fields(USER)["md5"].clone();

                let user = hosts.heal();
                assert_eq!(user["md5"], password);
                for (field, value) in set.as_object().unwrap() {
                    assert_eq!(user[field], *value, "{edit:?}");
                }
            }
        }
    }
}

#[test]
fn each_limit_and_the_lock_stay_as_they_were_set_last() {
    let mut hosts = Apart::new("last-here", "last-there");
    hosts.here.edit_user(None, &json!({ "locked": true, "calls_per_minute": 9 }));
    hosts.heal();

    hosts.there.edit_user(None, &json!({ "calls_max": 1 }));
    hosts.here.edit_user(None, &json!({ "calls_max": 2, "calls_per_minute": null }));
    hosts.here.edit_user(None, &json!({ "locked": null, "outside_minutes_per_day": 3 }));
    hosts.there.edit_user(None, &json!({ "outside_minutes_per_day": 4, "ring_s": 9 }));

    let user = hosts.heal();
    let fields = ["ring_s", "calls_max", "calls_per_minute", "outside_minutes_per_day", "locked"];
    assert_eq!(json!(fields.map(|field| &user[field])), json!([9, 2, null, 4, null]));
}

#[test]
fn no_edit_of_another_field_lifts_the_limit_of_a_tenant() {
    let limits = [
        "calls_max",
        "calls_per_minute",
        "outside_minutes_per_day",
        "storage_bytes_max",
        "users_max",
    ];
    for field in limits {
        for edit in [json!({ "display_name": "Acme" }), json!({ "suspended": true })] {
            for is_limit_first in [false, true] {
                let mut hosts = Apart::new("capped-here", "capped-there");
                let limit = |host: &mut Host| host.edit(None, "a.test", &json!({ field: 7 }));
                hosts.act(is_limit_first, limit, |host| host.edit(None, "a.test", &edit));

                hosts.heal();
                let tenant = hosts.here.fields("a.test");
                assert_eq!(hosts.there.fields("a.test"), tenant);
                assert_eq!(tenant[field], 7, "{field}, {edit}, {is_limit_first}");
            }
        }
    }
}

#[test]
fn a_lock_limit_or_suspension_that_is_set_again_counts_as_set_then() {
    let cases = [
        (USER, "locked", json!(true), json!({ "locked": null })),
        (USER, "locked", json!(true), json!({ "locked": null, "password": "a new one" })),
        (USER, "calls_max", json!(0), json!({ "calls_max": 4 })),
        ("a.test", "suspended", json!(true), json!({ "suspended": null })),
        ("a.test", "calls_max", json!(1), json!({ "calls_max": 4 })),
    ];
    for (path, field, bound, lifting) in cases {
        for is_lifted_first in [false, true] {
            let mut hosts = Apart::new("again-here", "again-there");
            let set = |host: &mut Host| host.edit(None, path, &json!({ field: bound }));
            set(&mut hosts.here);
            hosts.heal();
            hosts.act(is_lifted_first, |host| host.edit(None, path, &lifting), set);
            let password = hosts.here.fields(USER)["md5"].clone();

            assert_eq!(hosts.heal()["md5"], password);
            let wanted = if is_lifted_first { &bound } else { &lifting[field] };
            for host in [&hosts.here, &hosts.there] {
                assert_eq!(host.fields(path)[field], *wanted, "{lifting}, {is_lifted_first}");
            }
        }
    }
}

#[test]
fn a_limit_that_a_form_or_a_tenant_sends_back_is_not_set_again() {
    let cases = [
        (None, json!({ "calls_max": 4, "ring_s": 9 })),
        (Some("a.test"), json!({ "calls_max": 4 })),
    ];
    for (scope, sent) in cases {
        let mut hosts = Apart::new("echo-here", "echo-there");
        hosts.here.edit_user(None, &json!({ "calls_max": 4 }));
        hosts.heal();
        hosts.here.edit_user(None, &json!({ "calls_max": 0 }));
        hosts.there.edit_user(scope, &sent);
        assert_eq!(hosts.heal()["calls_max"], 0, "{sent}");
    }
}

#[test]
fn the_last_change_is_neither_that_of_a_merge_nor_one_that_restates() {
    let mut hosts = Apart::new("meant-here", "meant-there");
    hosts.here.edit_user(None, &json!({ "calls_max": 0 }));
    hosts.there.edit_user(None, &json!({ "ring_s": 9 }));
    hosts.heal();
    hosts.here.edit_user(None, &json!({ "calls_max": 0 }));

    hosts.here.undo(USER, &Point::Last);
    let user = hosts.heal();
    assert_eq!(user["calls_max"], 0);
    assert_eq!(user["ring_s"], Value::Null);
}

#[test]
fn a_user_whose_removal_has_beaten_a_limit_comes_back_with_it() {
    let mut hosts = Apart::new("bounded-here", "bounded-there");
    hosts.here.edit_user(None, &json!({ "calls_max": 0, "dial": ["!+49170"] }));
    let limited = hosts.here.fields(USER);
    hosts.there.edit_user(None, &Value::Null);
    assert_eq!(hosts.heal(), Value::Null);

    hosts.there.undo(USER, &Point::Last);
    assert_eq!(hosts.heal(), limited);
}

#[test]
fn a_lock_from_a_host_whose_clock_is_ahead_can_be_lifted() {
    let mut hosts = Apart::new("ahead-here", "ahead-there");
    hosts.here.lock_user_by_a_clock_that_is_ahead();
    hosts.there.remove_user_and_undo();
    assert_eq!(hosts.heal()["locked"], true);

    hosts.there.edit_user(None, &json!({ "locked": null }));
    assert_eq!(hosts.heal()["locked"], Value::Null);
}

#[test]
fn removals_at_two_hosts_whose_clocks_are_behind_get_two_versions() {
    let mut hosts = Apart::new("behind-here", "behind-there");
    hosts.here.lock_user_by_a_clock_that_is_ahead();
    hosts.heal();
    hosts.here.edit_user(None, &Value::Null);
    hosts.there.edit_user(None, &Value::Null);
    hosts.heal();

    let removals = hosts.here.offices.changes("a.test", |it| it.after.is_none(), None, 9).unwrap();
    assert_eq!(removals.changes.len(), 2);
}

#[test]
fn a_removal_with_its_undo_cancels_no_lock_password_or_removal() {
    let new_password = json!({ "password": "a new one" });
    let cases = [
        vec![json!({ "locked": true })],
        vec![new_password.clone()],
        vec![Value::Null],
        vec![Value::Null, new_password],
    ];
    for edits in cases {
        for is_undo_last in [false, true] {
            let mut hosts = Apart::new("undone-here", "undone-there");
            let protect = |host: &mut Host| {
                for fields in &edits {
                    host.edit_user(None, fields);
                }
            };
            hosts.act(is_undo_last, protect, Host::remove_user_and_undo);
            let wanted = hosts.here.fields(USER);
            assert_eq!(hosts.heal(), wanted, "{edits:?}");
        }
    }
}

#[test]
fn an_undo_that_knows_both_removals_holds_against_a_late_host() {
    let mut hosts = Apart::new("twice-here", "twice-there");
    let mut late = Host::new("twice-late");
    let user = hosts.heal();
    hosts.here.edit_user(None, &Value::Null);
    hosts.here.meet(&mut late);
    hosts.there.edit_user(None, &Value::Null);
    assert_eq!(hosts.heal(), Value::Null);

    hosts.there.undo(USER, &Point::Last);
    hosts.there.meet(&mut late);
    assert_eq!(hosts.heal(), user);
}

#[test]
fn a_user_whose_removal_has_beaten_a_lock_or_a_password_comes_back_locked() {
    let cases = [
        (json!({ "locked": true }), true),
        (json!({ "password": "a new one" }), true),
        (json!({ "ring_s": 9 }), false),
    ];
    for (edit, is_locked) in cases {
        for locks in [false, true] {
            let mut hosts = Apart::new("beaten-here", "beaten-there");
            hosts.here.edit_user(None, &edit);
            hosts.there.edit_user(None, &Value::Null);
            assert_eq!(hosts.heal(), Value::Null);

            let also = Permits { locks, ..Permits::default() };
            let left = hosts.there.try_undo(USER, &Point::Last, also).unwrap();
            assert_eq!(left.contains("stays locked"), is_locked && !locks, "{edit}");
            assert_eq!(hosts.heal()["locked"] == true, is_locked && !locks, "{edit}");
        }
    }
}

#[test]
fn a_password_that_a_merge_has_kept_comes_back_without_a_lock() {
    let mut hosts = Apart::new("kept-here", "kept-there");
    hosts.here.edit_user(None, &json!({ "password": "a new one" }));
    hosts.there.remove_user_and_undo();
    let user = hosts.heal();

    hosts.here.remove_user_and_undo();
    assert_eq!(hosts.heal(), user);
}

#[test]
fn a_later_user_of_the_name_inherits_nothing_that_has_lost() {
    let mut hosts = Apart::new("heir-here", "heir-there");
    hosts.here.edit_user(None, &json!({ "locked": true, "calls_max": 1 }));
    hosts.there.edit_user(None, &Value::Null);
    hosts.heal();

    hosts.there.edit_user(None, &json!({ "password": "of the next one" }));
    let newcomer = hosts.there.fields(USER);
    assert_eq!(hosts.heal(), newcomer);
}

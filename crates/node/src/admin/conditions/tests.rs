//! Which status raises which condition, and that rules and manual know the same ones.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::trends::Trends;
use super::*;

fn status(fields: Value) -> StatusReply {
    serde_json::from_value(fields).unwrap()
}

/// The conditions that `look` finds, each with a `!` if it is an alarm.
fn raised(look: impl FnOnce(&mut Found)) -> String {
    let mut found = Found::of_site(1);
    look(&mut found);
    let mark =
        |it: &Finding| it.condition.clone() + if it.level == Level::Alarm { "!" } else { "" };
    found.all.iter().map(mark).collect::<Vec<_>>().join(" ")
}

#[test]
fn the_alert_rules_and_the_manual_have_the_conditions_of_the_list() {
    let text = |path: &str| {
        std::fs::read_to_string(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
    };
    let (rules, manual) = (text("deploy/monitoring/alerts.yml"), text("docs/operating/metrics.md"));
    let rules = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: Rehome"));
    let listed = Condition::WITH_OWN_RULE.iter().copied().chain(["Condition"]);
    assert_eq!(rules.collect::<BTreeSet<_>>(), listed.collect());
    for name in Condition::NAMES {
        assert!(manual.contains(&format!("| `{name}` |")), "metrics.md lacks {name}");
    }
}

#[test]
fn guessers_and_many_barred_calls_are_warnings() {
    for (counters, expected) in [
        (json!({ "guesser_waits": 0, "admission_barred": 20 }), ""),
        (json!({ "guesser_waits": 1, "admission_barred": 21 }), "PasswordsGuessed CallsBarred"),
    ] {
        let status = status(json!({ "counters": counters }));
        assert_eq!(raised(|found| Trends::default().look(found, &status)), expected);
    }
}

#[test]
fn a_payer_at_its_bound_is_an_alarm_and_a_full_trunk_a_warning() {
    for (who, expected) in [("user ann@a.test", "BoundReached!"), ("trunk acme", "TrunkFull")] {
        let status = status(json!({ "spending": { "reached_lately": { who: ["a_key"] } } }));
        assert_eq!(raised(|found| process::look(found, &status)), expected);
    }
}

#[test]
fn storage_that_runs_short_is_a_warning_and_then_an_alarm() {
    for (bytes, objects, expected) in [
        (799, 79, ""),
        (800, 0, "StorageShort"),
        (900, 0, "StorageShort!"),
        (800, 90, "StorageShort!"),
    ] {
        let storage =
            json!({ "bytes": bytes, "bytes_max": 1_000, "objects": objects, "objects_max": 100 });
        let status = status(json!({ "storage": storage }));
        assert_eq!(raised(|found| process::look(found, &status)), expected);
    }
    let with_short_share = status(json!({ "short_shares": ["a.test has used 80 %"] }));
    assert_eq!(raised(|found| process::look(found, &with_short_share)), "ShareShort");
}

#[test]
fn events_warn_if_their_store_fills_before_they_expire() {
    for (bytes, held_days, expected) in [
        (79, 10, ""),
        (85, 90, ""),
        (80, 10, "EventsShort"),
        (100, 60, "EventsShort"),
        (90, 10, "EventsShort!"),
    ] {
        let held_ms: u64 = held_days * 86_400_000;
        let events =
            json!({ "bytes": bytes, "bytes_max": 100, "held_ms": held_ms, "keep_days": 90 });
        let status = status(json!({ "events": events }));
        assert_eq!(raised(|found| process::look(found, &status)), expected, "{bytes} {held_days}");
    }
}

#[test]
fn calls_that_stay_silent_are_an_alarm() {
    for (calls, expected) in [(0, ""), (1, "SilentCalls!")] {
        let status = status(json!({ "relays": [{ "state": "alive", "silent_calls": calls }] }));
        assert_eq!(raised(|found| process::look(found, &status)), expected);
    }
}

#[test]
fn a_part_that_is_down_is_a_warning_and_the_last_of_its_kind_an_alarm() {
    use admin_api::HopState::{Alive, NotFound, Silent, Unknown};
    for (states, expected) in [
        ([Alive, Unknown], ""),
        ([Silent, Alive], "NextHopDown RelayDown"),
        ([Silent, Unknown], "NextHopDown RelayDown"),
        ([Silent, NotFound], "NoNextHop! NoRelay!"),
    ] {
        let status = StatusReply {
            next_hops: states
                .map(|state| admin_api::NextHop { state, ..Default::default() })
                .into(),
            relays: states
                .map(|state| admin_api::RelayStatus { state, ..Default::default() })
                .into(),
            ..Default::default()
        };
        assert_eq!(raised(|found| process::look(found, &status)), expected, "{states:?}");
    }
}

#[test]
fn a_customer_without_an_emergency_route_is_an_alarm_and_an_intercom_is_none() {
    for (lost, expected) in [(1, "NoEmergencyRoute!"), (0, "")] {
        let status = status(json!({ "emergency_routes": { "missing": ["none"], "lost": lost } }));
        assert_eq!(raised(|found| process::look(found, &status)), expected);
    }
}

#[test]
fn a_locked_user_who_is_called_back_is_an_alarm() {
    let status = status(json!({ "locked_users_called_back": ["al@a.test"] }));
    assert_eq!(raised(|found| process::look(found, &status)), "LockedUserRings!");
}

#[test]
fn an_extension_with_an_emergency_number_is_an_alarm() {
    let status = status(json!({ "emergency_numbers_taken": ["110 reaches a user"] }));
    assert_eq!(raised(|found| process::look(found, &status)), "EmergencyNumberTaken!");
}

#[test]
fn a_listeners_certificate_and_a_disk_warn_before_they_are_an_alarm() {
    for (days, free_mib, expected) in [
        (14, 2_048, ""),
        (13, 2_047, "CertificateEnds DiskShort"),
        (1, 63, "CertificateEnds! DiskShort!"),
    ] {
        let certificate_ends_in_s = Some(days * 86_400);
        let listener = admin_api::ListenerStatus { certificate_ends_in_s, ..Default::default() };
        let status = status(json!({ "connections": { "listeners": [listener] } }));
        let disk =
            probes::Disk { folder: "data".into(), free_bytes: free_mib << 20, bytes: 1 << 40 };
        let look = |found: &mut Found| {
            process::look(found, &status);
            probes::look(found, &[disk], &[], "");
        };
        assert_eq!(raised(look), expected);
    }
    let measured = probes::measure(vec![".".into(), "src".into(), "absent".into()]);
    assert!(matches!(&measured[..], [one] if one.free_bytes < one.bytes));
}

#[test]
fn a_trend_ends_five_minutes_after_its_cause() {
    let mut trends = Trends::default();
    for (at_s, dropped, busy, failed, expected) in [
        (5, 0, 9, 9, ""),
        (10, 0, 200, 9, ""),
        (15, 1, 200, 11, "AccountingFails! CallsFail!"),
        (310, 1, 200, 11, "AccountingFails!"),
        (315, 1, 200, 11, ""),
    ] {
        let status = status(json!({
            "uptime_ms": at_s * 1_000,
            "counters": { "accounting_dropped": dropped },
            "answers": { "by_status": { "486": busy, "503": failed } },
        }));
        trends.note(&status);
        assert_eq!(raised(|found| trends.look(found, &status)), expected, "at {at_s} s");
    }
}

#[test]
fn lapses_of_the_protection_are_told_with_their_last_cause() {
    let link = json!({ "lapses": 4, "last_lapse": "site 2 does not answer" });
    let mut found = Found::of_site(1);
    Trends::default().look(&mut found, &status(json!({ "protection": { "link": link } })));
    let [finding] = &found.all[..] else { panic!("{:?}", found.all) };
    assert!(finding.detail.contains("The last time: site 2 does not answer."), "{finding:?}");
}

#[test]
fn an_edge_that_could_not_act_on_a_death_is_not_well() {
    let mut route = admin_api::RouteReply::default();
    let witness =
        admin_api::Observation { kind: "witness".into(), silent: true, ..Default::default() };
    for site in [1, 2] {
        route.health.entry(site).or_default().observers.push(witness.clone());
    }
    let down = json!({ "site": 2, "health": "down" });
    let overview = json!({
        "sites": [{ "site": 1 }, { "site": 2 }],
        "route": route,
        "balancers": [
            { "address": "a", "status": { "balancer": { "auto_failover": true } } },
            { "address": "b", "status": { "balancer": { "engines": [down] } } },
            { "address": "c", "error": "connection refused" },
        ],
    });
    let found = edge::look(&serde_json::from_value(overview).unwrap());
    assert_eq!(raised(|it| it.all = found), "EngineDown! FailoverOff BalancerAway! WitnessAway");
}

#[test]
fn a_site_that_would_not_listen_to_its_balancer_or_hides_an_engine_is_not_well() {
    for (second, role, engines, expected) in [
        ("old", "operate", 1, ""),
        ("other", "operate", 1, "SecretDiffers!"),
        ("old", "look", 1, "FailoverOff"),
        ("old", "operate", 2, "NotSeenInFull"),
    ] {
        let secret = |current: &str, second: Option<&str>| admin_api::SecretStatus {
            current: current.into(),
            second: second.map(Into::into),
            ..Default::default()
        };
        let status = json!({
            "engine": { "tier_up": true }, "token_role": role, "secret": secret("new", Some(second))
        });
        let all = json!({
            "auto_failover": true,
            "balancers": [{ "status": { "secret": secret("old", None) } }],
            "sites": [{
                "engines": vec![json!({ "health": "up" }); engines],
                "processes": [{ "status": status }],
                "sites": admin_api::SitesReply::default(),
            }],
        });
        let all: Overview = serde_json::from_value(all).unwrap();
        let found = site::look(&all, &all.sites[0], &[], &Last::new());
        assert_eq!(raised(|it| it.all = found), expected);
    }
}

#[test]
fn a_trunk_that_is_not_registered_has_a_reason_before_its_first_failure() {
    for (problem, reason) in
        [(None, "the carrier has not answered a REGISTER yet"), (Some("403 No"), "403 No")]
    {
        let trunk = json!({ "state": "unregistered", "problem": problem });
        let mut found = Found::of_site(1);
        process::look(&mut found, &status(json!({ "trunks": [trunk] })));
        assert_eq!(found.all[0].detail, reason);
    }
}

#[test]
fn a_line_in_doubt_is_told_once_that_outlasts_a_probation() {
    let mut trends = Trends::default();
    for (at_s, line, expected) in [
        (100, "suspect", ""),
        (135, "suspect", ""),
        (145, "suspect", "LineInDoubt"),
        (150, "fit", ""),
        (155, "suspect", ""),
    ] {
        let fitness = json!([{ "name": "a", "site": 1, "line": line }]);
        let now = status(json!({ "uptime_ms": at_s * 1_000, "balancer": { "fitness": fitness } }));
        trends.note(&now);
        assert_eq!(raised(|found| trends.look_at_lines(found, &now)), expected, "{at_s}");
    }
}

#[test]
fn a_closed_sip_port_is_told_at_once() {
    let fitness = json!([{ "name": "a", "site": 1, "line": "suspect", "misses_sip": true }]);
    let now = status(json!({ "balancer": { "fitness": fitness } }));
    assert_eq!(raised(|found| Trends::default().look_at_lines(found, &now)), "LineInDoubt");
}

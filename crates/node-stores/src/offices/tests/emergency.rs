//! Emergency numbers and call-backs among the objects of two hosts.

use interface::call_back::EmergencyCall;
use node_config::sections::emergency::routes::Routes;

use super::*;

impl Host {
    fn dial(&mut self, id: &str, user: &str) -> EmergencyCall {
        let call = EmergencyCall {
            id: id.into(),
            tenant: Some("a.test".into()),
            at_ms: wall_time().0,
            shown: vec!["+49301110".into()],
            user: Some(format!("sip:{user}@a.test")),
            ..EmergencyCall::default()
        };
        self.offices.await_call_back(&call, call.at_ms).unwrap();
        call
    }

    /// The ids of the calls that await their call-back.
    fn awaited(&self) -> Vec<String> {
        let office = self.offices.catalog.office("a.test");
        let mut ids: Vec<_> = office.emergency_calls.iter().map(|call| call.id.clone()).collect();
        ids.sort();
        ids
    }

    fn emergency_trunks(&self, domain: &str) -> Vec<String> {
        let Routes(all) = Routes::of(&self.offices.catalog);
        all.into_iter().find(|route| route.domain == domain).unwrap().via
    }
}

#[test]
fn both_hosts_await_the_calls_that_each_took_behind_a_cut() {
    let mut a = Host::with_customer("call-back-a");
    let mut b = Host::new("call-back-b");
    a.meet(&mut b);
    let first = a.dial("first", "11");
    let second = b.dial("second", "12");
    a.meet(&mut b);
    assert_eq!([a.awaited(), b.awaited()], [["first", "second"]; 2]);
    let export = json!(Backup::of(a.store().offices().unwrap())).to_string();
    assert!(!export.contains("sip:11@"), "{export}");

    b.offices.end_call_back(&first, wall_time().0).unwrap();
    a.meet(&mut b);
    assert_eq!(a.awaited(), ["second"]);
    a.offices.expire_switches("a.test", second.until_ms()).unwrap();
    a.meet(&mut b);
    assert!(b.awaited().is_empty());
}

#[test]
fn nothing_brings_back_an_hour_that_the_operator_has_ended() {
    let mut host = Host::with_customer("call-back-ended");
    host.dial("thief", "11");
    host.make(json!({ "a.test/switches/emergency": { "on": false } }));
    // The same call is reported again when it tries another trunk.
    host.dial("thief", "11");
    host.ask(Some("a.test"), &json!({ "a.test/switches/emergency": { "on": true } })).unwrap();
    host.dial("later", "12");
    assert_eq!(host.awaited(), ["later"]);
}

#[test]
fn a_tenant_without_a_route_takes_the_shared_trunks_of_its_country() {
    let mut host = Host::new("emergency-fallback");
    host.make(json!({
        "-/trunks/second": { "domain": "second.test", "shared": true },
        "-/trunks/own": { "domain": "own.carrier.test" },
        "-/trunks/abroad": { "domain": "far.test", "shared": true, "number": "+441632960000" },
        "new.test": { "numbers": ["+4930222"], "number": "+49302220" },
        "french.test": { "numbers": ["+331999"] },
        "bare.test": {},
    }));
    assert_eq!(host.emergency_trunks("new.test"), ["carrier", "second"]);
    assert!(host.emergency_trunks("french.test").is_empty());
    updates(&mut host);
    assert_eq!(host.offices.catalog.file().roster.emergency_routes(10).lost, 2);

    host.make(json!({ "-/trunks/second": { "emergency": false } }));
    assert!(updates(&mut host).contains(&"new.test".into()));
    assert_eq!(host.emergency_trunks("new.test"), ["carrier"]);
}

#[test]
fn a_tenant_abroad_needs_a_trunk_of_its_country_and_tries_it_first() {
    let mut host = Host::new("emergency-abroad");
    let lost = |host: &mut Host| {
        updates(host);
        host.offices.catalog.file().roster.emergency_routes(10).lost
    };
    let others = lost(&mut host);
    host.make(json!({
        "-/trunks/german": { "domain": "german.test", "shared": true, "format": "+e164" },
        "-/trunks/french": {
            "domain": "french.test", "shared": true, "format": "+e164", "number": "+33199000000",
        },
        "fr.test": { "country": "FR", "home_prefixes": ["+33"], "numbers": ["+331999"] },
        "fr.test/routes/all": { "user_prefix": "", "next_hop": "german" },
    }));
    assert_eq!(host.emergency_trunks("fr.test"), ["german"], "it is still tried");
    assert_eq!(lost(&mut host), others + 1);

    host.make(json!({ "-/trunks/german": { "emergency": true } }));
    assert_eq!(lost(&mut host), others);

    host.make(json!({
        "-/trunks/german": { "emergency": null },
        "fr.test/routes/home": { "user_prefix": "+33", "next_hop": "french" },
    }));
    assert_eq!(host.emergency_trunks("fr.test"), ["french", "german"]);
    assert_eq!(lost(&mut host), others);
}

#[test]
fn a_shared_trunk_is_no_emergency_route_for_a_tenant_without_a_number() {
    let mut host = Host::new("emergency-no-number");
    let failure = |host: &Host| {
        let Routes(all) = Routes::of(&host.offices.catalog);
        all.iter().find(|route| route.domain == "new.test" && route.fails).map(|it| it.sentence())
    };
    host.make(json!({
        "new.test": {},
        "new.test/routes/all": { "user_prefix": "", "next_hop": "carrier" },
    }));
    assert!(failure(&host).is_some_and(|it| it.contains("give the tenant `numbers`")));
    host.make(json!({ "new.test": { "numbers": ["+4930222"] } }));
    assert_eq!(failure(&host), None);
}

#[test]
fn a_name_that_is_an_emergency_number_is_told_and_stays_valid() {
    let mut host = Host::with_customer("emergency-names");
    host.make(json!({ "ch.test": { "country": "CH", "home_prefixes": ["+41"] } }));
    for (edits, told) in [
        (json!({ "a.test/users/112": {} }), "whoever dials 112 makes an emergency call"),
        (json!({ "a.test/users/11": { "dial": ["110"], "forward": ["110"] } }), "\"user:110\""),
        (json!({ "own.test/users/al": { "numbers": ["911"] } }), "whoever dials 911"),
        (json!({ "a.test/groups/all": { "members": ["11", "110"] } }), "only a user 110 rings"),
        (json!({ "a.test/numbers/60": { "to": "110" } }), "sent to the emergency service"),
        (json!({ "ch.test/users/145": {} }), "145 reaches this extension"),
        (json!({ "ch.test/numbers/143": { "to": "user:145" } }), "143 reaches this extension"),
    ] {
        let warnings = host.ask(None, &edits).unwrap().warnings;
        assert!(warnings.iter().any(|it| it.what.contains(told)), "{edits}: {warnings:?}");
    }
}

//! Tenants that follow the operator's routes.

use super::*;

impl Host {
    /// Puts a tenant as the API does with `propose`, and returns its fields and the warnings.
    fn put_tenant(&mut self, domain: &str, fields: Value) -> (Fields, Vec<String>) {
        let mut fields = serde_json::from_value(fields).unwrap();
        let warnings = self.offices.propose_tenant(domain, &mut fields);
        let address = Address::new(domain, Kind::Tenant, "");
        let edits = vec![Edit { address, verb: Verb::Put(fields), base: Base::Any }];
        let changed = self.offices.change(&Order { edits, ..Order::default() }, false).unwrap();
        (changed.steps[0].after.clone().unwrap().fields, warnings)
    }

    /// The routes that calls of a tenant take, which must be those that are listed.
    fn routes_of(&self, domain: &str) -> Vec<String> {
        let built = self.offices.catalog.built(domain);
        assert_eq!(built.mistakes, []);
        let table = built.office.unwrap().b2bua.unwrap_or_default();
        let mut routes = Vec::new();
        for route in &table.routes {
            let prefix = route.user_prefix.as_ref().unwrap();
            routes.push(format!("{prefix} {}", route.next_hop.texts().join(",")));
        }
        routes.extend(table.next_hop.map(|hop| format!("default {}", hop.texts().join(","))));
        assert_eq!(self.offices.routes(domain).len(), routes.len());
        routes
    }
}

#[test]
fn a_change_of_the_operators_routes_reaches_each_following_tenant_at_each_host() {
    let mut host = Host::with_customer("following");
    let mut other = Host::new("following-other");
    host.put_tenant("new.test", json!({}));
    assert_eq!(host.routes_of("new.test"), ["default carrier,second"]);
    host.meet(&mut other);
    updates(&mut host);
    updates(&mut other);

    host.make(json!({
        "-/trunks/own": { "domain": "private.test" },
        "-/routes/default": { "next_hop": ["own", "second"] },
        "-/routes/abroad": { "user_prefix": "+1", "next_hop": "own" },
        "-/routes/mobile": { "user_prefix": "017", "next_hop": "carrier" },
    }));
    host.meet(&mut other);
    for host in [&mut host, &mut other] {
        assert!(updates(host).contains(&"new.test".into()));
        assert_eq!(host.routes_of("new.test"), ["017 carrier", "default second"]);
    }
    let (_, warnings) = host.put_tenant("next.test", json!({}));
    assert_eq!(warnings, ["the tenant does not get the trunk own, which is not shared"]);

    updates(&mut host);
    host.make(json!({ "-/switches/night": { "on": true } }));
    assert!(!updates(&mut host).contains(&"new.test".into()), "only routes concern it");
}

#[test]
fn a_carrier_is_replaced_by_one_change() {
    let mut host = Host::new("following-carrier");
    host.make(json!({
        "-/trunks/old": { "domain": "old.test", "shared": true },
        "-/routes/default": { "next_hop": "old" },
    }));
    host.put_tenant("new.test", json!({}));
    host.make(json!({
        "-/trunks/old": null,
        "-/trunks/fresh": { "domain": "fresh.test", "shared": true },
        "-/routes/default": { "next_hop": "fresh" },
        "new.test": { "calls_max": 9 },
    }));
    assert_eq!(host.routes_of("new.test"), ["default fresh"]);
}

#[test]
fn own_routes_come_first_and_an_own_table_or_default_route_ends_the_following() {
    let mut host = Host::with_customer("following-own");
    host.make(json!({ "-/routes/mobile": { "user_prefix": "017", "next_hop": "second" } }));
    host.put_tenant("new.test", json!({}));
    host.make(json!({ "new.test/routes/munich": { "user_prefix": "089", "next_hop": "carrier" } }));
    assert_eq!(host.routes_of("new.test"), ["089 carrier", "017 second"]);
    host.make(json!({ "new.test/routes/rest": { "next_hop": "carrier" } }));
    assert_eq!(host.routes_of("new.test"), ["089 carrier", "default carrier"]);
    host.make(json!({ "new.test/routes/rest": null, "new.test": { "b2bua": {} } }));
    assert_eq!(host.routes_of("new.test"), ["089 carrier"]);
}

#[test]
fn only_a_new_tenant_gets_the_routes_and_it_gets_a_cap_with_them() {
    let mut host = Host::new("following-stored");
    host.make(json!({ "stored.test": {} }));
    host.put_tenant("stored.test", json!({ "calls_max": 9 }));
    host.put_tenant("declined.test", json!({ "b2bua": null }));
    host.put_tenant("inside.test", json!({ "follows_routes": false }));
    for domain in ["stored.test", "filed.test", "declined.test", "inside.test"] {
        assert!(host.routes_of(domain).is_empty(), "{domain}");
    }
    let (fields, _) = host.put_tenant("new.test", json!({}));
    assert_eq!(host.routes_of("new.test"), ["default carrier"]);
    assert_eq!(fields["outside_minutes_per_day"], 1_000);
    let own_choice = json!({ "inside.test": { "follows_routes": true } });
    assert_eq!(host.refusal(Some("inside.test"), &own_choice).0, Cause::Forbidden);
}

#[test]
fn a_tenant_abroad_follows_only_over_trunks_that_read_its_numbers() {
    let mut host = Host::new("following-abroad");
    host.make(json!({
        "-/trunks/world": { "domain": "world.test", "shared": true, "format": "+e164" },
        "-/routes/default": { "next_hop": ["carrier", "world"] },
    }));
    host.put_tenant("fr.test", json!({ "country": "FR", "home_prefixes": ["+33"] }));
    assert_eq!(host.routes_of("fr.test"), ["default world"]);
}

#[test]
fn a_new_tenant_gets_a_copy_while_a_host_runs_release_0_5() {
    let mut host = Host::new("following-gate");
    let report = |host: &Host, state: &str| {
        let entries = [("member/b", "{}"), ("state/b", state)];
        host.store().write(entries.map(|(key, it)| (key.into(), Some(it.into()))).into()).unwrap();
    };
    report(&host, "{}");
    let (fields, _) = host.put_tenant("new.test", json!({}));
    assert_eq!(fields["b2bua"], json!({ "next_hop": ["carrier"] }));
    assert!(!fields.contains_key("follows_routes"));
    let follow = json!({ "new.test": { "b2bua": null, "follows_routes": true } });
    assert!(host.refusal(None, &follow).1.contains("these hosts run release 0.5"));
    report(&host, r#"{"release": 6}"#);
    host.make(follow);
}

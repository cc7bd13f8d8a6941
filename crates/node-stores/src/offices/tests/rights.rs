//! What a tenant's token may choose, and what becomes of that when the tenant's rights change.

use node_config::sections::admission;

use super::*;

const TENANT: Option<&str> = Some("a.test");

/// Whether a call that a menu, group, queue or number of the tenant sends there may leave.
fn leaves_for(host: &Host, number: &str) -> bool {
    let office = host.offices.catalog.built("a.test").office.unwrap();
    let setting = node_config::cores::setting_of(&office, &Default::default());
    let Some(dial) = setting.dial_of_applications.get(interface::identity::OFFICE) else {
        return true;
    };
    let uri = format!("sip:{number}@a.test").parse().unwrap();
    admission::resolved(&office).unwrap().lets_application_dial(dial, &uri)
}

#[test]
fn a_withdrawn_country_stops_what_the_tenant_has_chosen_and_not_what_the_operator_has() {
    let mut host = Host::with_customer("withdrawn");
    let allowed = json!({ "a.test": { "home_prefixes": ["+49", "+53"] } });
    host.make(allowed.clone());
    host.make(json!({ "a.test/menus/main": { "closed": "+5371110000" } }));
    let chosen = json!({
        "a.test/menus/main": { "otherwise": "+53 7 222 0001" },
        "a.test/numbers/+493011120": { "to": "005372220002" },
        "a.test/groups/desk": { "members": ["+5372220003"] },
        "a.test/queues/700": { "otherwise": "tel:+5372220004" },
    });
    host.ask(TENANT, &chosen).unwrap();
    host.make(json!({ "a.test/menus/main": { "tries": 2 } }));
    let changed = host.ask(None, &json!({ "a.test": { "home_prefixes": ["+49"] } })).unwrap();
    let told = |words| changed.warnings.iter().filter(|it| it.what.contains(words)).count();
    assert_eq!([told("no call reaches"), told("only a bar")], [4, 1]);
    for last in 1..=4 {
        assert!(!leaves_for(&host, &format!("+537222000{last}")), "{last}");
    }
    assert!(leaves_for(&host, "+5371110000") && leaves_for(&host, "+49405551234"));
    host.make(allowed);
    assert!(leaves_for(&host, "+5372220001"));
}

#[test]
fn a_tenant_names_a_colleague_plainly_but_no_short_code() {
    let mut host = Host::with_customer("colleague");
    let group = |member: &str| json!({ "a.test/groups/desk": { "members": [member] } });
    let step = host.ask(TENANT, &group("11")).unwrap().steps.remove(0);
    assert_eq!(step.after.unwrap().fields["members"], json!(["user:11"]));
    assert_eq!(host.refusal(TENANT, &group("11833")).0, Cause::Forbidden);
}

#[test]
fn a_tenant_cannot_grow_an_office_that_is_too_large_but_can_shrink_it() {
    let mut host = Host::with_customer("office-bytes");
    let large = |count| json!({ "users": ["x".repeat(count)] });
    host.make((0..70).map(|it| (format!("a.test/switches/s{it}"), large(60_000))).collect());
    let (_, why) = host.refusal(TENANT, &json!({ "a.test/switches/s1": large(61_000) }));
    assert!(why.contains("at most 4 MiB"), "{why}");
    host.ask(TENANT, &json!({ "a.test/switches/s1": large(59_000) })).unwrap();
}

#[test]
fn a_named_token_counts_until_it_or_its_tenant_is_removed() {
    let mut host = Host::with_customer("named-tokens");
    let holder = |host: &Host, digit: &str| {
        let holder = host.offices.catalog.file().holder_of_token(&digit.repeat(64))?;
        Some(json!([holder.tenant.map(|it| it.domain.clone()), holder.name, holder.role.as_str()]))
    };
    host.make(json!({
        "-/tokens/ann": { "sha256": "1".repeat(64), "role": "look" },
        "a.test/tokens/portal": { "sha256": "2".repeat(64) },
    }));
    assert_eq!(holder(&host, "1"), Some(json!([null, "ann", "look"])));
    assert_eq!(holder(&host, "2"), Some(json!(["a.test", "portal", "administer"])));
    assert_eq!(host.refusal(TENANT, &json!({ "a.test/tokens/mine": {} })).0, Cause::Forbidden);
    let taken = json!({ "-/tokens/bob": { "sha256": "2".repeat(64) } });
    assert_eq!(host.refusal(None, &taken).0, Cause::Conflict);
    host.make(json!({ "-/tokens/ann": null, "a.test": { "suspended": true } }));
    host.make(json!({ "a.test": null }));
    host.make(json!({ "a.test": {} }));
    assert_eq!([holder(&host, "1"), holder(&host, "2")], [None, None]);
}

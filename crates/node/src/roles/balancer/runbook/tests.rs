//! Steps name their addresses, and the order to wake is recommended for as long as it is due.

use super::*;

const ONE: SiteId = SiteId(1);
const TWO: SiteId = SiteId(2);

fn at(address: &str) -> SocketAddr {
    address.parse().unwrap()
}

fn runbook() -> Runbook {
    Runbook {
        own: Some(reachable(at("[::]:8080"), at("[2001:db8::9]:6060"))),
        ca_file: None,
        sites: [(TWO, at("192.0.2.2:8080"))].into(),
        backups: [(ONE, TWO)].into(),
        copies: BTreeMap::new(),
    }
}

#[test]
fn a_step_says_the_same_to_people_programs_and_shells() {
    let weights = [(ONE, 0), (TWO, 2), (SiteId(3), 1)].into();
    let step = runbook().route(ONE, &[(ONE, TWO)].into(), &weights);
    assert_eq!(step.title, "Send the calls of site 1 to site 2");
    assert!(step.effect.ends_with("calls to site 2 (share 2) and site 3 (share 1)."), "{step:?}");
    assert_eq!(step.body, r#"{"version":null,"serves":{"1":2},"weights":{"1":0,"2":2,"3":1}}"#);
    assert_eq!(
        step.command,
        "rehome route set 1=2 --weights 1=0,2=2,3=1 --admin 'http://[2001:db8::9]:8080'"
    );
    let unknown = runbook().activate(TWO, ONE, false).unwrap();
    assert_eq!(unknown.command, "rehome backup activate --site 2 --admin ADMIN_ADDRESS_OF_SITE_1");
}

#[test]
fn the_order_to_wake_goes_to_the_gatekeeper_until_it_is_carried_out() {
    let mut runbook = runbook();
    let first = runbook.activate(ONE, TWO, false).unwrap();
    assert!(first.command.ends_with("--admin http://192.0.2.2:8080"), "{first:?}");
    // Calls, `activating`, `activated`, and whether the order is due then.
    for (calls, activating, activated, is_due) in [
        (9, false, true, true),
        (5, true, false, false),
        (5, false, false, true),
        (1, false, true, false),
        (0, false, false, false),
    ] {
        let kept = DormantOfSite { calls, activating, activated, ..DormantOfSite::default() };
        runbook.copies.entry(ONE).or_default().note(at("192.0.2.3:8080"), &kept);
        let due = "rehome backup activate --site 1 --admin http://192.0.2.3:8080";
        let command = runbook.activate(ONE, TWO, false).map(|step| step.command);
        assert_eq!(command.as_deref(), is_due.then_some(due), "{kept:?}");
    }
}

#[test]
fn with_tls_a_command_names_https_and_the_ca() {
    let runbook = Runbook { ca_file: Some("/etc/our ca.pem".into()), ..runbook() };
    assert_eq!(
        runbook.activate(ONE, TWO, false).unwrap().command,
        "rehome backup activate --site 1 --admin https://192.0.2.2:8080 --ca '/etc/our ca.pem'"
    );
}

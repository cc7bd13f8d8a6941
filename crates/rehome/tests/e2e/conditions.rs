//! What only running processes show of the conditions: that probes and comparisons reach a
//! balancer's overview and metrics, and end with their cause.

use std::time::Duration;

use admin_api::Overview;

use crate::harness::judged::{DEAD_AFTER, HEALTHY_AFTER};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::two_sites::Addresses;
use crate::harness::{config, wait_for, wait_until};

const PATIENCE: Duration = Duration::from_secs(40);

#[test]
fn a_useless_backup_is_named_until_it_is_mended() {
    let stage = Stage::new("conditions");
    let at = Addresses::new(&stage, stage.address());
    let users = |id: u16, password: &str| {
        let text = format!("user = [{{ name = 'ann', password = '{password}' }}]");
        stage.write(&format!("users{id}.toml"), &text)
    };
    let site = |id: u16, password: &str, more: &str| {
        let text = config::head("all", id, Some(&stage.path(&format!("data{id}"))), at.admin(id))
            + &at.sip(id)
            + &config::patient_with_peers(&at.sites(id, "on_message"))
            + "[registrar]\ndomains = ['office.example']\n"
            + &format!("[users]\nfile = {:?}\n{more}", users(id, password));
        Node::start(&stage, &format!("site{id}"), &text, at.admin(id))
    };
    let [relay, tap, mixer] = stage.addresses();
    let dead_media = format!(
        "[[media.relays]]\nname = 'r'\ncontrol = '{relay}'\ntap = '{tap}'\n\
         [[media.mixers]]\nname = 'm'\nurl = 'ws://{mixer}'\n"
    );
    let text = at.judging(&at.balancer(0), true, [2 * DEAD_AFTER, HEALTHY_AFTER]);
    let balancer = Node::start(&stage, "balancer", &text, at.balancer_admin);
    let (_one, two) = (site(1, "new", ""), site(2, "old", &dead_media));
    let holding = |conditions: &[&str]| {
        wait_for(&format!("only {conditions:?}"), PATIENCE, || {
            let seen: Overview = balancer.admin().get("/v1/overview").ok()?;
            seen.findings.iter().map(|it| &it.condition).eq(conditions).then_some(seen)
        })
    };

    let seen = holding(&["NoRelay", "MixerDown", "SettingsDiffer"]);
    assert!(seen.findings[2].detail.contains("lacks `media.relays.r`"), "{:?}", seen.findings);
    let sample = r#"rehome_condition{condition="NoRelay",level="alarm",own_rule="false",site="2""#;
    wait_until("the metric", PATIENCE, || {
        balancer.admin().metrics().is_ok_and(|it| it.contains(sample))
    });

    drop(two);
    let _two = site(2, "old", "");
    let detail = &holding(&["SettingsDiffer"]).findings[0].detail;
    assert!(detail.starts_with("`user.ann@office.example` differs"), "{detail}");
    users(2, "new");
    assert_eq!(holding(&[]).headline, "All is well");
}

//! `sites.protection = "acknowledged"` with real processes: the death of a site loses no call, and
//! operators see when that does not hold.

use std::collections::BTreeMap;
use std::time::Duration;

use admin_api::{Level, Overview, StatusReply};

use crate::harness::deployment::Deployment;
use crate::harness::figures::most;
use crate::harness::many_sites::Layout;
use crate::harness::program::{assert_has, rehome_at};
use crate::harness::sipp::{Load, Sipp, Steps, clock, pass_until};
use crate::harness::stage::Stage;
use crate::harness::two_sites::Addresses;
use crate::harness::{sized, try_wait_for, wait_for, wait_until};
use crate::resources::{STATE, http};

const SOON: Duration = Duration::from_secs(30);

#[test]
fn no_call_is_lost_with_a_site_of_one_process() {
    killed_under_load("acknowledged_one", true);
}

#[test]
fn no_call_is_lost_with_a_site_of_many() {
    killed_under_load("acknowledged_many", false);
}

fn count(steps: &BTreeMap<u32, Steps>, is_so: impl Fn(&Steps) -> bool) -> usize {
    steps.values().filter(|step| is_so(step)).count()
}

/// Site 1 loses its power while calls begin, ring, are answered, talk and end. No order is given.
fn killed_under_load(name: &'static str, is_one_process: bool) {
    let mut both = Deployment::start(Stage::new(name), is_one_process, |_, _| Layout {
        is_acknowledged: true,
        auto_failover: true,
        judged_after: Some([Duration::from_millis(1_500); 2]),
        ..Layout::default()
    });
    let [rings, hold, dies_after] =
        sized([1_000, 1_000, 2_500], [5_000, 88_000, 95_000]).map(Duration::from_millis);
    let load = Load { calls: sized(75, 10_000), per_second: sized(25, 100), hold };
    let calls = load.calls as usize;
    let callee = Sipp::callee_after(&both.stage, "uas_ringing", both.callee, 2 * load.calls, rings);
    // The balancer may have given up a site that took long to start.
    wait_until("the route to site 1", SOON, || both.is_routed_home(1) == Some(true));
    both.sites[0].wait_protected();
    let mut caller = both.caller("uac_hold_logged", &load);
    let began = wait_for("the first call", SOON, || caller.steps().get(&1)?.invited);
    pass_until(began + dies_after.as_secs_f64());
    let lapses: u64 = both.sites[0].wait_protected().iter().map(|link| link.lapses).sum();
    both.wan.say("isolate one");
    let died = clock();
    both.sites[0].kill();

    let heard = caller.finish(load.placing() + rings + hold + SOON - dies_after);
    let hung_up = || count(&callee.steps(), |step| step.ended.is_some());
    let _all = try_wait_for(SOON, || (hung_up() as u64 >= heard.successful).then_some(()));
    let (steps, rung) = (caller.steps(), callee.steps().len());
    let before = |at: Option<f64>| at.is_some_and(|at| at < died);
    let ringing = count(&steps, |step| before(step.invited) && !before(step.answered));
    let talking = count(&steps, |step| before(step.answered) && !before(step.ended));
    let lost: Vec<_> = steps.iter().filter(|(_, step)| step.ended.is_none()).collect();
    let set_ups = steps.values().filter_map(|step| Some(step.answered? - step.invited?));
    both.stage.say(&format!(
        "{calls} calls at {}/s that ring for {rings:?}, 40 ms each way between the sites; site 1 \
         killed with {ringing} ringing and {talking} talking, after {lapses} lapses; no operator: \
         {} lost; {rung} rang and {} were hung up at the callee; no answer was over {:.0} ms late",
        load.per_second,
        lost.len(),
        hung_up(),
        most(set_ups.map(|took| took - rings.as_secs_f64())),
    ));
    assert!(ringing > 0 && talking > 0, "the site died too early or too late");
    assert!(lost.is_empty(), "the site died at {died}: {:?}", &lost[..lost.len().min(5)]);
    assert_eq!([heard.successful as usize, rung, hung_up()], [calls; 3]);
}

fn is_protected(status: &StatusReply) -> bool {
    let link = status.protection.as_ref().and_then(|it| it.link.as_ref());
    link.is_some_and(|link| link.unprotected.is_none())
}

#[test]
fn a_backup_that_stands_still_is_told_everywhere() {
    let stage = Stage::new("acknowledged_told");
    let at = Addresses::new(&stage, stage.address());
    let [mut one, two] = [1, 2].map(|id| {
        let sites = at.sites(id, "on_message");
        at.start_site(&stage, id, &(sites + "[notifier]\nopen = ['update']\n"))
    });
    let (admin, mut states) = (one.admin(), 1..);
    let mut put_until = |is_unprotected: bool| {
        wait_until("a PUT that says so", SOON, || {
            let answer = http(&admin, "PUT", STATE, &states.next().unwrap_or(0).to_string());
            answer.starts_with("HTTP/1.1 200")
                && answer.contains(r#""unprotected":true"#) == is_unprotected
        });
    };
    let alarm = || {
        let mut findings = admin.get::<Overview>("/v1/overview").ok()?.findings.into_iter();
        findings.find(|it| it.title == "Site 1 is unprotected").map(|it| it.level)
    };
    one.wait_until("is protected", SOON, is_protected);
    put_until(false);

    two.signal("-STOP");
    put_until(true);
    stage.wait_logged("site1.log", "calls go on unprotected: site 2 does not answer", SOON);
    for command in ["status", "sites"] {
        let table = rehome_at(&admin, &[command]).succeeded();
        assert_has(&table, &["acknowledged; UNPROTECTED for ", "site 2 does not answer"]);
    }
    assert_has(&admin.metrics().expect("it answers"), &[r#"rehome_unprotected{reason="away"} 1"#]);
    assert_eq!(alarm(), Some(Level::Alarm));

    two.signal("-CONT");
    stage.wait_logged("site1.log", "calls are protected again", SOON);
    put_until(false);
    wait_until("the end of the alarm", SOON, || alarm().is_none());
}

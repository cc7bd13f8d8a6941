//! When a site is judged dead, failover is recommended by default, and automatic where the operator
//! allows that. A cut link between two living sites never causes a failover.

use std::time::{Duration, Instant};

use admin_api::{HealthState, RouteReply, SiteHealth, SitesReply};

use crate::harness::admin::Admin;
use crate::harness::held::HeldCalls;
use crate::harness::judged::{DEAD_AFTER, Judged, PATIENT_JUDGE, is_healthy_to_all};
use crate::harness::many_sites::{Layout, ManySites};
use crate::harness::pair::{End, Pair, T1};
use crate::harness::program::{assert_has, rehome_at};
use crate::harness::sipp::Load;
use crate::harness::stage::Stage;
use crate::harness::{sized, wait_for, wait_until};

fn is_missed_by_all(health: &SiteHealth) -> bool {
    let speak = health.observers.iter().filter(|one| !one.silent);
    health.state == HealthState::Dead
        && speak.clone().count() == 3
        && !speak.clone().any(|one| one.answers)
}

#[test]
fn a_dead_site_is_given_up_by_itself_where_that_is_allowed() {
    let stage = Stage::new("site_health_auto");
    let calls = 100_u32;
    let callee_at = stage.address();
    let mut judged = Judged::start(&stage, callee_at, true);
    let load = Load { calls, per_second: 100, hold: Duration::from_secs(12) };
    let mut sipp = HeldCalls::place(&stage, callee_at, judged.sites.edge, &load);
    judged.sites.wait_crossed(u64::from(calls));

    judged.sites.one.kill();
    let killed_at = Instant::now();
    let dead = judged.wait_health("site 1 is dead to all", |health| is_missed_by_all(&health[0]));
    let dead_after = killed_at.elapsed();
    assert!(dead_after >= DEAD_AFTER, "{dead_after:?}");
    assert_eq!(dead.balancer.expect("it is one").policy_version, 2);
    let two = judged.sites.two.wait_until("woke all", Duration::from_secs(10), |status| {
        status.activated >= u64::from(calls) && status.calls_dormant.get(&1).is_none_or(|n| *n == 0)
    });
    let awake_after = killed_at.elapsed();
    sipp.assert_none_has_ended("they woke by a message, not by the order");

    let [heard, reached] = sipp.finish(Duration::from_secs(60));
    sipp.assert_none_was_lost([heard, reached]);

    // It comes back: it merges, and gets its route and its share again without an order.
    judged.sites.one.start_again();
    judged.wait_health("site 1 is healthy again", |health| is_healthy_to_all(&health[0]));
    let back = wait_for("the route home", Duration::from_secs(20), || {
        let route = judged.sites.balancer.admin().get::<RouteReply>("/v1/route").ok();
        route.filter(|route| route.version == 3)
    });
    assert_eq!((back.serves[&1], back.weights[&1], back.weights[&2]), (1, 1, 0));
    assert!(!back.health[&1].fenced);
    stage.say(&format!(
        "{calls} calls held; site 1 killed, dead to all three observers after {dead_after:.1?}, {} \
         calls awake after {awake_after:.1?}, {} BYEs answered; back, and routed home",
        two.activated, heard.successful,
    ));
}

/// The same of sites of many processes, where the first gatekeeper is gone: who keeps the gate by
/// then is found and ordered.
#[test]
fn a_dead_site_of_many_processes_is_given_up_by_itself() {
    let stage = Stage::new("site_health_many");
    let calls = sized(100_u32, 1_000);
    let all = u64::from(calls);
    let callee_at = stage.address();
    let layout = Layout { auto_failover: true, balancer: PATIENT_JUDGE, ..Layout::default() };
    let mut sites = ManySites::start_on(&stage, callee_at, &layout);
    let load = Load { calls, per_second: 100, hold: Duration::ZERO };
    let load = Load { hold: load.placing() + Duration::from_secs(14), ..load };
    let mut sipp = HeldCalls::place(&stage, callee_at, sites.edge, &load);
    let gatekeeper = sites.two.primary(0);
    sites.two.kill_state(gatekeeper);
    sites.two.primary(0);
    sites.wait_crossed(all);
    sites.balancer.wait_until("finds both healthy", Duration::from_secs(20), |status| {
        let health = status.balancer.as_ref().map(|balancer| &balancer.health);
        health.is_some_and(|all| all.values().all(|one| one.state == HealthState::Healthy))
    });

    sites.one.kill();
    let killed_at = Instant::now();
    wait_until("all calls awake", Duration::from_secs(20), || sites.two.active() == all);
    let awake_after = killed_at.elapsed();
    assert!(awake_after >= DEAD_AFTER, "{awake_after:?}");
    sipp.assert_none_has_ended("they woke by a message, not by the order");
    let [heard, reached] = sipp.finish(load.hold + Duration::from_secs(45));
    stage.say(&format!(
        "{calls} calls held; the gatekeeper of site 2 killed, then every process of site 1: \
         nobody ordered anything, all awake after {awake_after:.1?}, {} BYEs answered, {} reached \
         the callee",
        heard.successful, reached.successful
    ));
    sipp.assert_none_was_lost([heard, reached]);
}

/// Runs a command as it was recommended, at `admin`.
fn run(command: &str, admin: std::net::SocketAddr) -> String {
    let mut arguments: Vec<&str> = command.split(' ').collect();
    assert_eq!(arguments.remove(0), "rehome", "{command}");
    rehome_at(&Admin { address: admin, host: None }, &arguments).succeeded()
}

#[test]
fn by_default_what_should_be_done_is_told_and_works() {
    let stage = Stage::new("site_health_told");
    let callee_at = stage.address();
    let mut judged = Judged::start(&stage, callee_at, false);
    let mut pair = Pair::new(&stage, callee_at, judged.sites.edge, T1);
    let mut talk = pair.call().expect("it is answered");
    judged.sites.wait_crossed(1);

    judged.sites.one.kill();
    judged.wait_health("site 1 is dead to all", |health| is_missed_by_all(&health[0]));
    pair.let_work(2 * DEAD_AFTER);
    let (health, version) = judged.look();
    assert_eq!(version, 1, "nothing is changed that was not ordered");
    assert_eq!(health[1].state, HealthState::Healthy);
    let two = judged.sites.two.try_status().expect("it lives");
    assert_eq!((two.activated, two.calls_dormant.get(&1)), (0, Some(&1)));

    let balancer = judged.sites.balancer.admin().address;
    let told = run("rehome sites", balancer);
    assert_has(&told, &["DEAD for ", "missed by site 2 (", "witness w1 (", "site 1 is dead\n"]);
    let told = run("rehome route show", balancer);
    let route = format!("rehome route set 1=2 --weights 1=0,2=1 --admin http://{balancer}");
    assert!(told.contains(&format!("recommended        {route}\n")), "{told}");
    let told: SitesReply =
        serde_json::from_str(&run("rehome sites --json", balancer)).expect("JSON");
    assert_eq!(told.health[&1].commands.len(), 2);
    let seen = run("rehome status", judged.witness.admin().address);
    assert!(seen.contains("MISSED for ") && seen.contains("answers in "), "{seen}");

    // What is recommended is what helps.
    let [route, activate] = &health[0].steps[..] else { panic!("{:?}", health[0]) };
    assert_eq!((route.site, activate.site), (None, Some(2)));
    run(&route.command, balancer);
    assert_eq!(judged.look().0[0].steps, std::slice::from_ref(activate), "it is still due");
    let taken = judged.sites.two.admin().exchange("POST", &activate.path, &activate.body);
    assert!(taken.expect("it lives").starts_with(b"HTTP/1.1 200"));
    judged.wait_health("nothing is left to do", |health| health[0].steps.is_empty());
    judged
        .sites
        .two
        .wait_until("woke the call", Duration::from_secs(10), |status| status.activated == 1);
    pair.hang_up(&mut talk, End::Caller).expect("the call lives at site 2");
    stage
        .say("one call held; site 1 killed: told, nothing changed until the two commands were run");
}

#[test]
fn a_cut_link_between_two_sites_is_no_death() {
    let stage = Stage::new("site_health_cut");
    let callee_at = stage.address();
    let mut judged = Judged::start(&stage, callee_at, true);
    let mut pair = Pair::new(&stage, callee_at, judged.sites.edge, T1);
    let mut talk = pair.call().expect("it is answered");
    judged.sites.wait_crossed(1);

    let mut looks = 0;
    for round in 0..3 {
        judged.cut();
        judged.wait_health("each is missed by the other", |health| {
            health
                .iter()
                .all(|one| one.observers.iter().any(|one| one.kind == "peer" && !one.answers))
        });
        let until = Instant::now() + 2 * DEAD_AFTER;
        while Instant::now() < until {
            pair.let_work(Duration::from_millis(100));
            let (health, version) = judged.look();
            let is_alive = |one: &SiteHealth| {
                matches!(one.state, HealthState::Suspected | HealthState::Healthy)
                    && one.advice.is_none()
            };
            assert!(health.iter().all(is_alive), "round {round}: {health:?}");
            assert_eq!(version, 1, "round {round}: the route was changed");
            looks += 1;
        }
        judged.mend();
        if round == 1 {
            // The witness falls silent as well: the balancer hears both.
            judged.witness.kill();
        }
    }
    pair.re_invite(&mut talk, End::Callee).expect("the call lives where it lived");
    pair.hang_up(&mut talk, End::Caller).expect("it ends there");
    judged.wait_health("both are healthy again", |health| {
        health.iter().all(|one| one.state == HealthState::Healthy)
    });
    assert_eq!(judged.sites.two.try_status().expect("it lives").activated, 0);
    stage.say(&format!("link cut three times for {:?}: {looks} looks, no death", 2 * DEAD_AFTER));
}

//! Two sites of many processes: partitions of several replicas, etcd and NATS, all real.

use std::time::Duration;

use admin_api::{EvacuateOrder, OrderReply};

use crate::harness::certificates::Authority;
use crate::harness::held::HeldCalls;
use crate::harness::many_sites::{Layout, ManySite, ManySites};
use crate::harness::sipp::Load;
use crate::harness::stage::Stage;
use crate::harness::{config, let_pass, sized, wait_for, wait_until};

struct Held {
    sites: ManySites,
    sipp: HeldCalls,
    calls: u32,
    hold: Duration,
}

/// Two sites, and callers that hang up after `hold`.
fn held(stage: &Stage, calls: u32, hold: Duration) -> Held {
    held_by(stage, &Layout::default(), calls, hold)
}

fn held_by(stage: &Stage, layout: &Layout, calls: u32, hold: Duration) -> Held {
    let callee_at = stage.address();
    let layout = Layout { balancer: config::PATIENT, ..layout.clone() };
    let sites = ManySites::start_on(stage, callee_at, &layout);
    let load = Load { calls, per_second: 100, hold };
    let sipp = HeldCalls::place(stage, callee_at, sites.edge, &load);
    Held { sites, sipp, calls, hold }
}

impl Held {
    /// All hang up, and all are heard.
    fn finish(self, stage: &Stage, what: &str) {
        let Self { mut sites, mut sipp, calls, hold } = self;
        let [heard, reached] = sipp.finish(hold + Duration::from_secs(45));
        let activated = sites.two.activated();
        stage.say(&format!(
            "{calls} calls at 100/s; {what}; {} BYEs answered, {} reached the callee, {activated} \
             calls activated at site 2, {} messages repeated by SIPp",
            heard.successful,
            reached.successful,
            heard.repeated + reached.repeated,
        ));
        sipp.assert_none_was_lost([heard, reached]);
    }
}

#[test]
fn many_site_killed() {
    let stage = Stage::new("many_site_killed");
    let calls = sized(400, 1_000);
    let mut held = held(&stage, calls, Duration::from_secs(u64::from(calls / 100) + 12));
    held.sites.wait_crossed(u64::from(calls));
    held.sites.lose_site_1();
    held.finish(&stage, "every process of site 1 killed, its etcd and NATS too");
}

/// The youngest replica of each partition builds the batches; in the middle of it one dies.
#[test]
fn many_site_killed_whose_youngest_replicas_send() {
    let stage = Stage::new("youngest_send");
    let calls = sized(300, 1_000);
    let hold = Duration::from_secs(u64::from(calls / 100) + 16);
    let states = "[crossing]\nsender = \"youngest\"\n\n";
    let layout = Layout { states, ..Layout::default() };
    let mut held = held_by(&stage, &layout, calls, hold);
    let_pass(Duration::from_secs(2));
    let shipped = held.sites.one.counter("replica_shipped");
    assert!(shipped > 0, "no batch was built by a youngest replica");
    let primary = held.sites.one.primary(1);
    let youngest = ManySite::replicas(1).find(|index| *index != primary).expect("two replicas");
    held.sites.one.kill_state(youngest);
    held.sites.wait_crossed(u64::from(calls));
    held.sites.lose_site_1();
    let what = format!("{shipped} batches built by the youngest replicas, one of which died; ");
    held.finish(&stage, &(what + "then site 1 killed"));
}

#[test]
fn gatekeepers_killed() {
    let stage = Stage::new("gatekeepers_killed");
    let calls = sized(600, 2_000);
    let mut held = held(&stage, calls, Duration::from_secs(u64::from(calls / 100) + 20));
    // The first primary of a site keeps its gate.
    let_pass(Duration::from_secs(2));
    let receiver = held.sites.two.primary(0);
    held.sites.two.kill_state(receiver);
    let_pass(Duration::from_secs(2));
    let sender = held.sites.one.primary(0);
    held.sites.one.kill_state(sender);
    held.sites.wait_crossed(u64::from(calls));
    held.sites.lose_site_1();
    held.finish(&stage, "each gatekeeper killed while they crossed, then site 1");
}

/// Inside TLS: all that crosses, and all that a returning site asks for.
#[test]
fn many_site_returns() {
    let stage = Stage::new("many_site_returns");
    let calls = sized(300, 1_000);
    let hold = Duration::from_secs(u64::from(calls / 100) + 45);
    let authority = Authority::new("sites");
    let certificates =
        [1, 2].map(|id| authority.issue(stage.folder(), &format!("site{id}.rehome")));
    let layout = Layout { certificates: Some(certificates), ..Layout::default() };
    let mut held = held_by(&stage, &layout, calls, hold);
    let all = u64::from(calls);
    held.sites.wait_crossed(all);
    let is_encrypted = held.sites.one.link_is_encrypted(2) && held.sites.two.link_is_encrypted(1);
    assert!(is_encrypted, "something crossed in the clear");
    held.sites.lose_site_1();
    held.sites.one.start_again();
    held.sites.wait_engines_of(&[1]);
    wait_until("all calls at home", Duration::from_secs(40), || held.sites.one.active() == all);
    assert!(held.sites.one.link_is_encrypted(2), "it came home in the clear");
    held.sites.balancer.admin().route(1, 1, &[(1, 1), (2, 0)]);
    held.finish(&stage, "inside TLS; every process of site 1 killed, and back with all calls");
}

/// The calls of a living site go to the other one while more are placed; then the site may die.
#[test]
fn many_site_evacuated() {
    let stage = Stage::new("many_site_evacuated");
    let calls = sized(400, 2_000);
    let mut held = held(&stage, calls, Duration::from_secs(u64::from(calls / 100) + 14));
    let all = u64::from(calls);
    let_pass(Duration::from_secs(1));
    let admin = held.sites.one.gatekeeper();
    let order = EvacuateOrder { from: 1, to: Some(2) };
    admin.post::<OrderReply>("/v1/evacuate", &order).expect("site 2 takes calls");
    wait_until("all calls at site 2", Duration::from_secs(30), || {
        held.sites.two.active() == all && held.sites.one.active() == 0
    });
    // On a busy machine, the first calls may have ended by now.
    let answered = |census: &admin_api::Census| census.talking + census.lingering;
    // Only with the load of every engine and every primary can a takeover be judged.
    wait_for("the numbers of both sites", Duration::from_secs(10), || {
        let sites: admin_api::SitesReply = admin.get("/v1/sites").ok()?;
        let calls: Vec<u64> = sites.census.values().map(answered).collect();
        (calls == [0, all] && sites.takeovers.len() == 2).then_some(())
    });
    wait_until("each call to count once, on all members together", Duration::from_secs(10), || {
        let statuses = held.sites.two.statuses();
        let censuses = statuses.iter().filter_map(|status| status.census.as_ref());
        censuses.map(answered).sum::<u64>() == all
    });
    assert!(held.sites.one.counter("replica_evacuated") >= all, "they went by order");
    held.sites.lose_site_1();
    held.finish(&stage, "site 1 evacuated as they were placed, and killed after that");
}

/// D09, where the calls have crossed: they are taken from the other site. The second partition that
/// is lost is the one whose primary keeps the gate.
#[test]
fn d09_calls_of_a_lost_partition_come_from_the_other_site() {
    let stage = Stage::new("d09_from_the_other_site");
    let calls = sized(200, 1_000);
    let mut held = held(&stage, calls, Duration::from_secs(u64::from(calls / 100) + 40));
    let all = u64::from(calls);
    held.sites.wait_crossed(all);
    for partition in [1, 0] {
        let replicas = ManySite::replicas(partition);
        replicas.clone().for_each(|index| held.sites.one.kill_state(index));
        replicas.for_each(|index| held.sites.one.start_state(index));
        wait_until("all calls of the partition", Duration::from_secs(20), || {
            held.sites.one.active() == all
        });
    }
    held.finish(&stage, "both replicas of one partition killed, and then those of the other");
}

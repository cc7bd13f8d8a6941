//! The backup site is killed again and again while calls cross to it. Every batch that it has
//! acknowledged must survive in its queue.

use std::net::SocketAddr;
use std::time::Duration;

use crate::harness::config;
use crate::harness::direct_site::wait_linked;
use crate::harness::disk::Disk;
use crate::harness::held::HeldCalls;
use crate::harness::process::{Node, has_nothing_at_risk};
use crate::harness::servers::nats::Nats;
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::two_sites::{Addresses, TwoSites};
use crate::harness::{let_pass, sized};

const SOON: Duration = Duration::from_secs(20);

#[test]
fn queue_survives_kill9() {
    let stage = Stage::new("queue_survives_kill9");
    let (calls, kills) = sized((400_u32, 5_u32), (1_000, 20));
    let callee_at = stage.address();
    let mut sites = TwoSites::start(&stage, callee_at);
    let placing = Duration::from_secs(u64::from(calls / 50));
    let hold = placing + Duration::from_secs(15);
    let load = Load { calls, per_second: 50, hold };
    let mut sipp = HeldCalls::place(&stage, callee_at, sites.edge, &load);

    let mut batches = 0;
    for _ in 0..kills {
        let_pass(placing / (kills + 1) / 2);
        batches += sites.two.try_status().map_or(0, |status| status.crossing.batches_in);
        sites.two.kill();
        let_pass(placing / (kills + 1) / 2);
        sites.two.start_again();
        sites.two.wait_serving();
    }
    sites.wait_crossed(u64::from(calls));
    let last = sites.two.try_status().expect("it lives");
    let sent = sites.one.try_status().expect("it lives").crossing;

    // Site 1 says that nothing is at risk, so its death must lose no call.
    sites.lose_site_1();
    let [heard, reached] = sipp.finish(hold + Duration::from_secs(45));
    stage.say(&format!(
        "site 2 killed {kills} times while {calls} calls crossed ({} batches sent, {} \
         acknowledged, {batches} received in lives that ended); {} calls dormant at start {}; then \
         site 1 killed: {} BYEs answered, {} reached the callee",
        sent.batches_out,
        sent.batches_acknowledged,
        last.calls_dormant.get(&1).unwrap_or(&0),
        last.start,
        heard.successful,
        reached.successful,
    ));
    assert_eq!(last.start, u64::from(kills) + 1, "site 2 counts its starts on disk");
    assert_eq!(heard.successful, u64::from(calls), "a call that had crossed was lost");
    assert_eq!(reached.successful, u64::from(calls), "a call that had crossed was lost");
}

/// The sites lose their power: of what their disks were told, only what was synced is there.
#[test]
fn d19_queue_on_disk_outlives_both_sites() {
    outlives_both_sites(&Stage::new("queue_on_disk"), None);
}

/// The server dies with the sites. Site 2 is back before it, and serves without it.
#[test]
fn queue_on_a_server_outlives_both_sites() {
    let stage = Stage::new("queue_on_a_server");
    let nats = Nats::start(&stage.path(""));
    outlives_both_sites(&stage, Some(nats));
}

/// D28: the server of its queue is away when site 2 starts. It serves, and calls too; those of site
/// 1 are unprotected meanwhile, which site 1 says; they cross when the server is there.
#[test]
fn d28_a_queue_server_that_is_away_at_the_start_costs_no_call() {
    let stage = Stage::new("d28_no_server");
    let calls = sized(60_u32, 500);
    let at = Addresses::new(&stage, stage.address());
    let mut nats = Nats::start(&stage.path(""));
    nats.kill();
    let queue = format!("[queue]\nurl = \"nats://{}\"\n", nats.address());
    let two = || at.start_site(&stage, 2, &(at.sites(2, "on_message") + &queue));
    let mut sites = TwoSites::start_with(&stage, &at, two);
    sites.wait_ready();
    let mut callee = Sipp::callee(&stage, "uas_patient", at.callee, 2 * calls);
    let hold = Duration::from_secs(u64::from(calls / 50) + 20);
    let load = Load { calls, per_second: 100, hold };
    let place = |name| {
        let way = [stage.address(), sites.edge];
        Sipp::caller_named(&stage, name, "uac_hold_logged", way, &load)
    };
    let mut at_one = place("at_one");
    sites.one.wait_until("says that all its calls are at risk", hold, |status| {
        let at_risk = status.at_risk.get(&2).map(|risk| (risk.calls, risk.oldest_ms > 1_000));
        status.calls_active == u64::from(calls) && at_risk == Some((u64::from(calls), true))
    });
    sites.balancer.admin().route(1, 1, &[(1, 0), (2, 1)]);
    let mut at_two = place("at_two");
    let unprotected = sites.two.wait_until("has calls of its own", hold, |status| {
        status.calls_active == u64::from(calls) && status.at_risk.values().all(|r| r.calls == 0)
    });
    let why = unprotected.queue.filter(|queue| queue.away).and_then(|queue| queue.why);
    let why = why.expect("site 2 says that its queue is away");
    assert_eq!(unprotected.calls_dormant.get(&1).unwrap_or(&0), &0, "a call crossed to no disk");

    nats.start_again();
    sites.two.wait_until("has its queue", SOON, |status| {
        status.queue.as_ref().is_some_and(|queue| !queue.away)
    });
    sites.wait_crossed(u64::from(calls));
    sites.lose_site_1();
    let heard = [&mut at_one, &mut at_two].map(|one| one.finish(hold + Duration::from_secs(45)));
    let reached = callee.finish(Duration::from_secs(10));
    stage.say(&format!(
        "site 2 started without its queue ({why}): {calls} calls at site 1, all said to be at \
         risk, and {calls} at site 2; the server came, all crossed, site 1 was killed; {} and {} \
         BYEs answered, {} reached the callee",
        heard[0].successful, heard[1].successful, reached.successful,
    ));
    let ended = heard.map(|one| (one.successful, one.failed));
    assert_eq!(ended, [(u64::from(calls), 0); 2], "a call was harmed");
    assert_eq!(reached.successful, u64::from(2 * calls), "a BYE did not reach the callee");
}

/// Starts the engine that site 2 has lacked so far, and waits until that has its link.
fn start_late_engine(stage: &Stage, at: &Addresses, tier: SocketAddr) -> Node {
    let admin = stage.address();
    let text =
        config::head("engine", 2, None, admin) + &at.sip(2) + &config::tier_connect(tier, "late");
    let mut engine = Node::start(stage, "engine2", &text, admin);
    wait_linked(&mut engine);
    engine
}

/// Site 2 has no engine yet: what crosses to it is on its queue and nowhere else. Both sites die.
fn outlives_both_sites(stage: &Stage, mut nats: Option<Nats>) {
    let calls = sized(200_u32, 1_000);
    let [callee_at, tier] = stage.addresses();
    let at = Addresses::new(stage, callee_at);
    let queue = nats.as_ref().map(|nats| format!("[queue]\nurl = \"nats://{}\"\n", nats.address()));
    let queue = queue.unwrap_or_default();
    let mut sites = TwoSites::start_with(stage, &at, || {
        let data = stage.subfolder("data2");
        let text = config::head("state", 2, Some(&data), at.admin(2))
            + &config::tier_listen(tier)
            + &at.sites(2, "on_message")
            + &queue;
        let disk = Disk::with_power(&data, &stage.path("disk2"));
        Node::start_with(disk, stage, "site2", &text, at.admin(2))
    });
    sites.wait_sites();
    sites.wait_engines_of(&[1]);
    let hold = Duration::from_secs(u64::from(calls / 100) + 24);
    let load = Load { calls, per_second: 100, hold };
    let mut sipp = HeldCalls::place(stage, callee_at, sites.edge, &load);
    sites.one.wait_until("has nothing at risk", Duration::from_secs(30), |status| {
        status.calls_active == u64::from(calls) && has_nothing_at_risk(status)
    });
    let before = sites.two.try_status().expect("it lives");
    assert_eq!(before.calls_held, 0, "a call was stored without an engine");

    sites.one.kill();
    sites.two.kill();
    if let Some(nats) = &mut nats {
        nats.kill();
    }
    assert!(sites.two.disk().counts().syncs > 0, "the shim is not there");
    sites.two.disk().lose_power(|| false);
    sites.two.start_again();
    let mut read = sites.two.wait_serving();
    if let Some(nats) = &mut nats {
        let why = read.queue.filter(|queue| queue.away).and_then(|queue| queue.why);
        stage.say(&format!("site 2 serves without its queue: {}", why.expect("it is away")));
        nats.start_again();
        let all = before.inbox_batches;
        read = sites.two.wait_until("has its queue, and read it", SOON, |status| {
            let is_there = status.queue.as_ref().is_some_and(|queue| !queue.away);
            is_there && status.inbox_batches >= all
        });
    }
    let _engine = start_late_engine(stage, &at, tier);
    sites.two.wait_until("has read its queue", Duration::from_secs(10), |status| {
        status.inbox_batches == 0 && status.calls_dormant.get(&1) == Some(&u64::from(calls))
    });
    sites.balancer.admin().route(1, 2, &[(1, 0), (2, 1)]);
    let [heard, reached] = sipp.finish(hold + Duration::from_secs(45));
    stage.say(&format!(
        "{calls} calls in {} acknowledged batches; both sites killed; site 2 found {} batches on \
         its queue; {} BYEs answered, {} reached the callee",
        before.inbox_batches, read.inbox_batches, heard.successful, reached.successful,
    ));
    assert_eq!(read.start, 2, "the start was counted on a disk that lost its power");
    assert_eq!(read.queue.map(|queue| queue.damaged), Some(0), "nothing was lost, nothing is told");
    assert_eq!(read.inbox_batches, before.inbox_batches, "an acknowledged batch was lost");
    assert_eq!(heard.successful, u64::from(calls), "a call that had crossed was lost");
    assert_eq!(reached.successful, u64::from(calls), "a call that had crossed was lost");
}

#[test]
fn d29_a_full_queue_on_disk_costs_no_call() {
    full_without_a_consumer(&Stage::new("queue_full_disk"), None);
}

#[test]
fn d29_a_full_queue_on_a_server_costs_no_call() {
    let stage = Stage::new("queue_full_server");
    let nats = Nats::start(&stage.path(""));
    full_without_a_consumer(&stage, Some(nats));
}

/// Site 2 has room for three batches, and no engine that takes them off. Calls at site 1 go on;
/// those that do not fit stay at risk, as one mark each; all cross when the engine comes.
fn full_without_a_consumer(stage: &Stage, nats: Option<Nats>) {
    const ROOM: u64 = 3;
    let calls = sized(80_u32, 1_000);
    let [callee_at, tier] = stage.addresses();
    let at = Addresses::new(stage, callee_at);
    let queue = nats.as_ref().map(|nats| format!("[queue]\nurl = \"nats://{}\"\n", nats.address()));
    let mut sites = TwoSites::start_with(stage, &at, || {
        let data = stage.subfolder("data2");
        let text = config::head("state", 2, Some(&data), at.admin(2))
            + &config::tier_listen(tier)
            + &at.sites(2, "on_message")
            + &format!("[crossing]\nqueue_batches_max = {ROOM}\n\n")
            + &queue.unwrap_or_default();
        Node::start(stage, "site2", &text, at.admin(2))
    });
    sites.wait_sites();
    sites.wait_engines_of(&[1]);
    let hold = Duration::from_secs(u64::from(calls / 40) + 12);
    let load = Load { calls, per_second: 40, hold };
    let mut sipp = HeldCalls::place(stage, callee_at, sites.edge, &load);
    let full = sites.one.wait_until("has all calls, and most at risk", hold, |status| {
        let at_risk: u64 = status.at_risk.values().map(|risk| risk.calls).sum();
        status.calls_active == u64::from(calls) && at_risk > u64::from(calls) / 4
    });
    let at_risk: u64 = full.at_risk.values().map(|risk| risk.calls).sum();
    let held = sites.two.wait_until("has refused", Duration::from_secs(10), |status| {
        status.inbox_batches == ROOM && status.counters["gate_batches_refused"] > 0
    });

    let _engine = start_late_engine(stage, &at, tier);
    sites.wait_crossed(u64::from(calls));
    let [heard, reached] = sipp.finish(hold + Duration::from_secs(30));
    let sent = sites.one.try_status().expect("it lives").crossing;
    stage.say(&format!(
        "{calls} calls while the other site had room for {ROOM} batches and nobody took them: \
         {at_risk} at risk, {} batches refused; then all crossed, {} batches in all; {} calls \
         ended well",
        held.counters["gate_batches_refused"], sent.batches_out, heard.successful,
    ));
    assert_eq!(heard.successful, u64::from(calls), "a call was harmed by a full queue");
    assert_eq!(reached.successful, u64::from(calls), "a call was harmed by a full queue");
}

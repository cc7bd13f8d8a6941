//! The disk of a site that keeps others' calls is slow, and then full, while both sites take calls
//! (D15, D16). No call notices.

use std::time::Duration;

use admin_api::StatusReply;

use crate::harness::config;
use crate::harness::disk::Disk;
use crate::harness::held::HeldCalls;
use crate::harness::process::Node;
use crate::harness::sipp::Load;
use crate::harness::sized;
use crate::harness::stage::Stage;
use crate::harness::two_sites::{Addresses, TwoSites};

const SOON: Duration = Duration::from_secs(30);
/// A call that has ended is not at risk any more: this is longer than any is to be.
const HOLD: Duration = Duration::from_secs(10);

/// For how long the oldest call of site 1 has lacked its copy.
fn oldest_risk_ms(status: &StatusReply) -> u64 {
    status.at_risk.get(&2).map_or(0, |risk| risk.oldest_ms)
}

/// Waits until so many batches have passed the disk that a call which waited for it would be old.
fn wait_crossing_from_memory(sites: &mut TwoSites) {
    let passed = |status: &StatusReply| status.counters["gate_batches_from_memory"];
    let before = passed(&sites.two.wait_serving());
    sites.two.wait_until("applies batches from memory", SOON, |it| passed(it) > before + 20);
    sites.one.wait_until("has no old call at risk", SOON, |status| oldest_risk_ms(status) < 500);
}

#[test]
fn d15_d16_a_slow_disk_and_a_full_one_at_the_queue_harm_no_call() {
    let mut stage = Stage::new("disk_faults");
    // At the default level, batches are applied before they could wait for the disk.
    stage.is_steady = true;
    let seconds = sized(18_u32, 120);
    let callee_at = stage.address();
    let at = Addresses::new(&stage, callee_at);
    let mut sites = TwoSites::start_with(&stage, &at, || {
        let data = stage.path("data2");
        let disk = Disk::new(&data, &stage.path("disk2"));
        let text = config::head("all", 2, Some(&data), at.admin(2))
            + &at.sip(2)
            + &at.sites(2, "on_message");
        Node::start_with(disk, &stage, "site2", &text, at.admin(2))
    });
    sites.wait_ready();
    // Both sites take new calls: the slow disk is also that of a site that serves.
    sites.balancer.admin().route(1, 1, &[(1, 1), (2, 1)]);
    let calls = 30 * seconds;
    let load = Load { calls, per_second: 30, hold: HOLD };
    let mut sipp = HeldCalls::place(&stage, callee_at, sites.edge, &load);

    sites.two.disk().slow_down(Duration::from_secs(5));
    wait_crossing_from_memory(&mut sites);
    assert!(sites.two.try_status().is_some_and(|two| two.queue.is_some_and(|queue| !queue.away)));
    sites.two.disk().slow_down(Duration::ZERO);

    sites.two.disk().leave_room(Some(0));
    sites.two.wait_until("says that its disk is full", SOON, |status| {
        let why = status.queue.as_ref().and_then(|queue| queue.why.as_deref());
        why.is_some_and(|why| why.contains("full"))
    });
    wait_crossing_from_memory(&mut sites);
    sites.two.disk().leave_room(None);
    sites.two.wait_until("has its queue again", SOON, |status| {
        status.queue.as_ref().is_some_and(|queue| !queue.away)
    });
    sites.one.wait_until("has caught up again", SOON, |status| oldest_risk_ms(status) < 1_500);
    let [heard, reached] = sipp.finish(HOLD + Duration::from_secs(u64::from(seconds) + 30));
    let counts = sites.two.disk().counts();
    stage.say(&format!(
        "{calls} calls at two sites, 30 a second. Syncs took 5 s at site 2, and then its disk was \
         full. {} calls ended well, {} messages repeated. {counts:?}",
        heard.successful, heard.repeated,
    ));
    assert!(counts.writes_refused > 0 && counts.syncs > 10, "the shim is not there: {counts:?}");
    assert_eq!(heard.successful, u64::from(calls), "a call was harmed by a disk");
    assert_eq!(reached.successful, u64::from(calls), "a call was harmed by a disk");
}

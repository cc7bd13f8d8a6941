//! A sweep restores copies that the backup site lost without telling; then their home site dies.

use std::time::Duration;

use admin_api::{BackupReply, OrderReply, SitesReply};

use crate::harness::held::HeldCalls;
use crate::harness::process::has_nothing_at_risk;
use crate::harness::program::ask;
use crate::harness::sipp::Load;
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{let_pass, sized, wait_until};

const SOON: Duration = Duration::from_secs(30);

/// Site 2 deletes all that it keeps and tells nobody: nothing but a sweep can find that.
#[test]
fn a_sweep_restores_the_copies_that_a_site_lost_silently() {
    let stage = Stage::new("sweep");
    let (calls, per_second) = sized((100_u32, 25), (2_000, 100));
    let all = u64::from(calls);
    let callee_at = stage.address();
    let mut sites = TwoSites::start(&stage, callee_at);
    // A call is compared that has not been put for 10 s.
    let hold = Duration::from_secs(u64::from(calls / per_second) + 45);
    let load = Load { calls, per_second, hold };
    let mut sipp = HeldCalls::place(&stage, callee_at, sites.edge, &load);
    sites.wait_crossed(all);
    let (one, two) = (sites.one.admin(), sites.two.admin());
    let order: OrderReply = ask(&two, &["backup", "delete", "--site", "1", "--force"]);
    assert_eq!(order.calls, all, "{order:?}");
    let kept = || {
        let reply: BackupReply = ask(&two, &["backup", "stats"]);
        reply.kept.get(&1).map_or(0, |kept| kept.calls)
    };
    wait_until("the loss of every copy", SOON, || kept() == 0);
    // The home does not know, and nothing makes it send them again.
    let_pass(Duration::from_secs(2));
    let status = sites.one.try_status().expect("it lives");
    assert!(status.at_risk.values().all(|risk| risk.calls == 0), "site 1 knows of the loss");
    assert_eq!(kept(), 0, "something else than a sweep restores copies");
    let mut sweeps = 0;
    wait_until("copies of all calls", SOON, || {
        sweeps += 1;
        let _reply: SitesReply = ask(&one, &["replication", "sweep", "--site", "2", "--wait"]);
        // The next sweep would find a copy missing again that still waits on the queue.
        sites.one.wait_until("has sent what was found", SOON, has_nothing_at_risk);
        sites.two.wait_until("has applied it", SOON, |status| status.inbox_batches == 0);
        kept() == all
    });
    let reply: SitesReply = ask(&one, &["replication", "sweep", "--wait"]);
    let swept = reply.sweeps[&2];
    sites.wait_crossed(all);
    sites.lose_site_1();
    sipp.assert_none_has_ended("a call ended before the site was killed");
    let [heard, reached] = sipp.finish(hold + Duration::from_secs(45));
    stage.say(&format!(
        "{calls} calls; all copies at site 2 deleted; {sweeps} sweeps until it had them again, {} \
         found, {} repaired; site 1 killed: {} BYEs answered, {} reached the callee",
        swept.found, swept.repaired, heard.successful, reached.successful,
    ));
    assert_eq!([swept.found, swept.repaired], [all; 2], "each call crosses once");
    sipp.assert_none_was_lost([heard, reached]);
}

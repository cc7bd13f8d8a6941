//! The main promise with user agents that are not ours: a site dies while calls are held, and every
//! one of them is hung up through the other site.

use std::time::Duration;

use crate::harness::held::HeldCalls;
use crate::harness::sipp::Load;
use crate::harness::sized;
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;

#[test]
fn site_killed_while_held() {
    let stage = Stage::new("site_killed_while_held");
    let calls = sized(500, 1_000);
    let callee_at = stage.address();
    let mut sites = TwoSites::start(&stage, callee_at);
    // Long enough that the first call still stands when the last one has crossed.
    let hold = Duration::from_secs(u64::from(calls / 100) + 12);
    let load = Load { calls, per_second: 100, hold };
    let mut sipp = HeldCalls::place(&stage, callee_at, sites.edge, &load);

    sites.wait_crossed(u64::from(calls));
    let crossing = sites.one.try_status().expect("it lives").crossing;
    sites.lose_site_1();
    sipp.assert_none_has_ended("a call ended before the site was killed");

    let [heard, reached] = sipp.finish(hold + Duration::from_secs(45));
    let status = sites.two.try_status().expect("it lives");
    stage.say(&format!(
        "{calls} calls at 100/s crossed in {} bytes each; site 1 killed; {} BYEs answered, {} \
         reached the callee, {} lost, {} calls activated, {} messages repeated by SIPp",
        crossing.bytes_out / u64::from(calls),
        heard.successful,
        reached.successful,
        u64::from(calls) - heard.successful.min(reached.successful),
        status.activated,
        heard.repeated + reached.repeated,
    ));
    sipp.assert_none_was_lost([heard, reached]);
}

//! The two sites of a soak. Both take new calls, and the balancer fails over and back by itself.

use super::office;
use super::plan::Plan;
use crate::harness::config;
use crate::harness::deployment::Deployment;
use crate::harness::many_sites::Layout;
use crate::harness::stage::Stage;

pub(super) fn start(plan: &Plan) -> Deployment {
    let mut stage = Stage::new("soak");
    // One byte keeps a whole huge page of 2 MiB resident. That doubles the memory of these
    // small processes, and moves it by more than a leak would.
    stage.environment.push(("MIMALLOC_ALLOW_THP", "0"));
    Deployment::start(stage, plan.is_one_process, |stage, callee| {
        for engines in ["site1-e", "site2-e", "site1-all", "site2-all"] {
            let more = config::session_timer(plan.session_s()) + &office::configuration(callee);
            stage.configure(engines, more);
        }
        Layout {
            t1_ms: Some(plan.t1_ms()),
            is_shared: true,
            is_acknowledged: true,
            auto_failover: true,
            judged_after: Some([plan.dead_after(); 2]),
            // Otherwise it gives up engines that only wait for a processor.
            balancer: if plan.is_beside_others { "down_after_ms = 4000\n" } else { "" },
            ..Layout::default()
        }
    })
}

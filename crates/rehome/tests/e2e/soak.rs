//! D55, the soak: two sites of many processes under SIPp and baresip, with one fault after another
//! in an order that a seed decides. It fails on a lost call that `docs/promises.md` does not allow,
//! on a record without its call or a call without its record, and on memory or files that grow.
//!
//! `cargo xtask soak` runs this test with a plan of its own, in `REHOME_SOAK_*`. Deliberately
//! absent: two faults at a time, applications, and any transport but UDP.

mod callee;
mod callers;
mod faults;
mod plan;
mod records;
mod report;
mod verdict;
mod watch;

use std::time::Duration;

use crate::harness::ground::Ground;
use crate::harness::many_sites::{Layout, ManySites};
use crate::harness::sipp::clock;
use crate::harness::stage::Stage;
use crate::harness::{config, let_pass};
use callee::Callee;
use callers::Callers;
use plan::Plan;
use records::Records;
use report::Report;
use watch::Watch;

/// Time between two looks at the memory of the processes.
const LOOK_EVERY_S: f64 = 5.0;

#[test]
fn d55_faults_in_a_seeded_order_lose_no_protected_call_and_leave_nothing_behind() {
    let plan = Plan::from_environment();
    println!("{plan}");
    let mut ground = start(&plan);
    let callee = Callee::start(&ground);
    let mut watch = Watch::begin(&ground.sites);
    let callers = Callers::start(&ground, &plan);
    let began = clock();
    let (mut struck, mut records) = (Vec::new(), Records::default());
    for (due, fault) in plan.faults() {
        pass_until(began + due.as_secs_f64(), &mut watch, &ground.sites);
        println!("{:>6.0} s  {fault}", clock() - began);
        let one = faults::strike(&mut ground, fault, plan.outage());
        let whole_after = one.over - one.began;
        struck.push(one);
        let (talking, held) = records.compare(&mut ground.sites, &callee, &struck);
        let (done, failed) = callers.progress();
        println!(
            "{:>6.0} s    whole again after {whole_after:.1} s; {talking} calls talk, {held} have \
             their record; SIPp has ended {done} calls well and {failed} not; {} MiB in all",
            clock() - began,
            watch.look(&ground.sites) / 1024,
        );
    }
    pass_until(began + plan.length.as_secs_f64(), &mut watch, &ground.sites);
    println!("{:>6.0} s  no more calls are placed; waiting for the last record", clock() - began);
    let calls = callers.finish(&ground.stage);
    let mut problems = records.wait_for_none(&mut ground.sites, &plan);
    let files = watch.files(&ground.sites, &mut problems);
    let memory = watch.memory(plan.plateau(), &mut problems);
    let verdict = verdict::judge(&calls, &callee.legs(), &struck, plan.is_beside_others);
    problems.extend(verdict.problems());
    let report = Report { plan: &plan, began, struck, verdict, files, memory, problems };
    report.tell(&ground.stage);
    assert!(report.problems.is_empty(), "{}", report.problems.join("\n"));
}

/// As [`Ground::start`], with the plan's timers.
fn start(plan: &Plan) -> Ground {
    let mut stage = Stage::new("soak");
    // One byte keeps a whole huge page of 2 MiB resident. That doubles the memory of these small
    // processes, and moves it by more than a leak would.
    stage.environment.push(("MIMALLOC_ALLOW_THP", "0"));
    for engines in ["site1-e", "site2-e"] {
        stage.configure(engines, config::session_timer(plan.session_s()));
    }
    Ground::start_with(stage, |_| Layout {
        t1_ms: Some(plan.t1_ms()),
        is_shared: true,
        // Otherwise it gives up engines that only wait for a processor.
        balancer: if plan.is_beside_others { "down_after_ms = 4000\n" } else { "" },
        ..Layout::default()
    })
}

fn pass_until(time: f64, watch: &mut Watch, sites: &ManySites) {
    while clock() < time {
        let_pass(Duration::from_secs_f64((time - clock()).clamp(0.0, LOOK_EVERY_S)));
        watch.look(sites);
    }
}

//! D55, the soak: two active sites under SIPp, baresip and an office, with one fault after another
//! in an order that a seed decides, and no operator. It fails on a lost call that
//! `docs/promises.md` does not allow, on a user or trunk that is not registered, on a record
//! without its call or a call without its record, and on memory or files that grow.
//!
//! `cargo xtask soak` runs this test with a plan of its own, in `REHOME_SOAK_*`. Deliberately
//! absent: two faults at a time, applications, and any transport but UDP.

mod callee;
mod callers;
mod faults;
mod office;
mod plan;
mod records;
mod report;
mod sites;
mod verdict;
mod watch;

use std::time::Duration;

use crate::harness::deployment::Deployment;
use crate::harness::let_pass;
use crate::harness::sipp::clock;
use callee::Callee;
use callers::Callers;
use office::Office;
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
    let mut ground = sites::start(&plan);
    let callee = Callee::start(&ground);
    let mut watch = Watch::begin(&ground);
    let office = Office::start(&ground, &plan);
    let callers = Callers::start(&ground, &plan);
    let began = clock();
    let (mut struck, mut records) = (Vec::new(), Records::default());
    for (due, fault) in plan.faults() {
        pass_until(began + due.as_secs_f64(), &mut watch, &ground);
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
            watch.look(&ground) / 1024,
        );
    }
    pass_until(began + plan.length.as_secs_f64(), &mut watch, &ground);
    println!("{:>6.0} s  no more calls are placed; waiting for the last record", clock() - began);
    let mut calls = callers.finish(&ground.stage);
    let mut seen = office.finish();
    calls.append(&mut seen.long_calls);
    let mut problems = records.wait_for_none(&ground, &plan);
    let (registered_at, over) = (callee.take_registrations(), struck.last().map(|it| it.over));
    problems.extend(seen.problems(&registered_at, over.unwrap_or(began), clock()));
    let files = watch.files(&ground, &mut problems);
    let memory = watch.memory(plan.plateau(), &mut problems);
    let verdict = verdict::judge(&calls, &callee.legs(), &struck, plan.is_beside_others);
    problems.extend(verdict.problems());
    let (plan, rings_and_registrations) = (&plan, (seen.rings, registered_at.len()));
    let report =
        Report { plan, began, struck, verdict, rings_and_registrations, files, memory, problems };
    report.tell(&ground.stage);
    assert!(report.problems.is_empty(), "{}", report.problems.join("\n"));
}

fn pass_until(time: f64, watch: &mut Watch, ground: &Deployment) {
    while clock() < time {
        let_pass(Duration::from_secs_f64((time - clock()).clamp(0.0, LOOK_EVERY_S)));
        watch.look(ground);
    }
}

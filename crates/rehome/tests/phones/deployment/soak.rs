//! The soak on hosts of `rehome init`, with the moving address: hosts die or half die, one fault
//! after another, under calls with sound and without an operator. It fails if a call of a UDP phone
//! is lost, or is silent for more than 3 s, or if the feed and the carrier's books differ.
//!
//! `cargo xtask soak --hosts` runs this test with a plan of its own, in `REHOME_SOAK_*`.
//! Deliberately absent: sites of several hosts, the death of both sites, CDRs, and memory.

mod books;
mod call;
mod faults;
mod ground;
mod leg;
mod plan;
mod reader;
mod sound;
mod srtp;
mod station;
mod traffic;
mod verdict;
mod wire;

use std::time::{Duration, Instant};

use super::world::{Recipe, World};
use crate::harness::let_pass;
use crate::harness::stage::Stage;
use crate::office;
use books::Audit;
use ground::Ground;
use plan::Plan;
use reader::Reader;
use traffic::Traffic;
use verdict::{Struck, Verdict};

/// The time without a fault before each one, in which calls begin at the hosts that are back.
const CALM: Duration = Duration::from_secs(6);

#[test]
fn no_udp_call_is_lost_or_silent_while_hosts_half_die() {
    office::test("soak_of_hosts", run);
}

fn run(stage: &Stage) {
    let plan = Plan::from_environment();
    let world = World::new(stage, Recipe::MovingAddress);
    let clock = Instant::now();
    // The carrier comes first, so that the trunk's first REGISTER is answered.
    let traffic = Traffic::start(stage, &world.ca, clock);
    let mut ground = Ground::found(world);
    ground.wait_until_whole().expect("a new deployment gets well");
    let reader = Reader::start(&ground.world);
    traffic.begin_calls();
    let_pass(CALM);

    let began = clock.elapsed();
    let mut struck = Vec::new();
    for fault in plan.faults() {
        let at = clock.elapsed();
        if plan.length.is_some_and(|length| at >= began + length) {
            break;
        }
        println!("{:>7.1} s  {}", at.as_secs_f32(), fault.name);
        ground.play(fault.steps);
        let mended_at = clock.elapsed();
        let lasting = ground.wait_until_whole().err();
        let stays_broken = lasting.is_some();
        struck.push(Struck {
            name: fault.name,
            loses_sip: fault.loses_sip(),
            at,
            mended_at,
            whole_at: clock.elapsed(),
            lasting,
        });
        if stays_broken {
            break;
        }
        let_pass(CALM);
    }

    let seen = traffic.finish();
    let verdict = Verdict { struck, audit: Audit::of(&seen, reader), seen };
    println!("{verdict}");
    stage.say(&verdict.summary());
    if let Some(file) = &plan.json {
        std::fs::write(file, format!("{:#}\n", verdict.json(plan.seed))).expect("it is writable");
    }
    let problems = verdict.problems();
    assert!(problems.is_empty(), "{} problems:\n{}", problems.len(), problems.join("\n"));
}

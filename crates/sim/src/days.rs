//! The scenario `office-day` on the command line.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use sim::mixed::office_day::Chain;

use crate::sweep::run_all;

pub(crate) const OFFICE_DAY: &str = "office-day";
/// The search ends after so many failures, because each is shrunk by dozens of runs.
const VIOLATIONS_MAX: u64 = 20;

/// Plays one chain, and prints all that happens.
pub(crate) fn replay(chain: &Chain) -> bool {
    let outcome = chain.run(true);
    for line in outcome.trace.lines() {
        println!("{line}");
    }
    println!("{chain}: {} violations", outcome.complaints.len());
    outcome.complaints.is_empty()
}

/// Plays the chains of these seeds, and prints the simplest form of each that fails.
pub(crate) fn search(seeds: Range<u64>) -> bool {
    let runs = AtomicU64::new(0);
    let violations = AtomicU64::new(0);
    run_all(seeds.clone(), |seed| {
        let chain = Chain::of_seed(seed);
        if let Some(complaint) = chain.run(false).complaints.pop() {
            violations.fetch_add(1, Ordering::Relaxed);
            let (chain, complaint) = chain.shrink(complaint);
            println!(
                "seed {seed}: VIOLATION {complaint}\n  replay: cargo xtask sim --chain '{chain}'"
            );
        }
        let done = runs.fetch_add(1, Ordering::Relaxed) + 1;
        if done.is_multiple_of(500) {
            println!("sim {OFFICE_DAY}: {done} of {} chains", seeds.end - seeds.start);
        }
        violations.load(Ordering::Relaxed) < VIOLATIONS_MAX
    });
    let violations = violations.into_inner();
    let runs = runs.into_inner();
    println!("sim {OFFICE_DAY}: {runs} chains from seed {}, {violations} violations", seeds.start);
    violations == 0
}

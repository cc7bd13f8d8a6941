//! The scenario `every-message` on the command line.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use sim::mixed::Bug;
use sim::mixed::every_message::{Blow, Flow, Trial, difference};

use crate::sweep::{EVERY_MESSAGE, run_all};

/// Runs the trials whose names have `only` in them. With `shown`, it prints their traces. With
/// `one_blow`, the kinds of blows take turns from message to message.
pub(crate) fn search(
    seeds: Range<u64>,
    bug: Option<Bug>,
    only: &str,
    one_blow: bool,
    shown: Option<&Range<Duration>>,
) -> bool {
    let (mut runs, violations) = (0, AtomicU64::new(0));
    for (seed, flow) in seeds.flat_map(|seed| Flow::ALL.iter().map(move |flow| (seed, *flow))) {
        // A name that begins with its flow spares the calm runs of all others.
        let is_named = |flow: &Flow| only.starts_with(&format!("{flow:?}/"));
        if Flow::ALL.iter().any(is_named) && !is_named(&flow) {
            continue;
        }
        // The calm runs of the other flows would take longer than a few trials of the named one.
        let is_named = |it: &Flow| only.starts_with(&format!("{it:?}/"));
        if !is_named(&flow) && Flow::ALL.iter().any(is_named) {
            continue;
        }
        let calm = Trial { seed, flow, blow: None }.run(bug, None);
        let blows = (1..=calm.messages).flat_map(|after| {
            let in_turn = Blow::ALL[after as usize % Blow::ALL.len()];
            let kinds = Blow::ALL.into_iter().filter(move |it| !one_blow || *it == in_turn);
            kinds.map(move |it| Some((it, after)))
        });
        let trials = [None].into_iter().chain(blows).map(|blow| Trial { seed, flow, blow });
        let trials: Vec<_> = trials.filter(|it| it.to_string().contains(only)).collect();
        runs += trials.len();
        run_all(0..trials.len() as u64, |at| {
            let trial = trials[at as usize];
            let outcome = trial.run(bug, shown.cloned());
            let _in_one_piece = std::io::stdout().lock();
            for line in outcome.trace.lines() {
                println!("{line}");
            }
            if let Some(wrong) = difference(&calm, &outcome) {
                violations.fetch_add(1, Ordering::Relaxed);
                println!(
                    "seed {seed} ({}), {trial}: VIOLATION {wrong}\n  replay: cargo xtask sim \
                     --scenario {EVERY_MESSAGE} --replay {seed} --only {trial}",
                    trial.about()
                );
            }
            calm.complaints.is_empty()
        });
    }
    let violations = violations.into_inner();
    println!("sim {EVERY_MESSAGE}: {runs} runs, {violations} violations");
    if runs == 0 {
        eprintln!("error: nothing was run; `--only` takes a part of a name like Plain/Killed/3/");
    }
    violations == 0 && runs > 0
}

//! The step `sim`.

use super::{Run, programs};
use crate::run;

/// The short form has the same seeds each time, so that a change is judged by itself.
const SHORT: &[&str] = &[
    "--seeds 300 --from 10000",
    "--world wide --seeds 100 --from 10000",
    "--scenario every-message --seeds 1 --one-blow",
];
const FULL: &[&str] = &[
    "--seeds 5000",
    "--scenario every-message --seeds 11 --from 0",
    "--world wide --seeds 1000 --from 10000",
    // Duplicated, reordered and stale deliveries, a million of each seed.
    "--scenario deliveries --seeds 1 --from 0",
];
const BOTH: &[&str] = &[
    "--world mixed --seeds 60 --from 0",
    "--scenario steady --seeds 40 --from 60",
    "--scenario flapping --seeds 2 --from 0",
    "--scenario blackout --seeds 20 --from 0",
    "--prove-the-tester",
];

pub(super) fn step(run: &Run) -> Result<(), String> {
    if run.is_full() { FULL } else { SHORT }.iter().chain(BOTH).try_for_each(|line| {
        let mut command = programs::program(run.root, run.is_full(), "sim");
        command.args(line.split(' '));
        run::finish(command)
    })
}

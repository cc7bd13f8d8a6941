//! The step `sim`.

use super::{Run, programs};
use crate::run;

/// The short form has the same seeds each time, so that a change is judged by itself.
const SHORT: &[&str] = &[
    "--seeds 300 --from 10000",
    "--world wide --seeds 100 --from 10000",
    "--scenario every-message --seeds 1 --one-blow",
];
/// A line without `--from` draws seeds that no run has had.
const FULL: &[&str] = &[
    "--seeds 5000",
    "--scenario every-message --seeds 11 --from 0",
    "--world wide --seeds 1000",
    // Duplicated, reordered and stale deliveries, a million of each seed.
    "--scenario deliveries --seeds 1 --from 0",
    "--world mixed --seeds 2000",
    "--world hosts --scenario singles",
    "--world hosts --scenario flaps",
    "--world hosts --scenario twins",
    "--world hosts --scenario pairs",
    "--world hosts --scenario reboots",
    "--world hosts --scenario stops",
    "--world hosts --scenario rented-singles --from 0 --excused-max 18",
    "--world hosts --scenario grown-singles --from 0",
    "--world hosts --seeds 10000",
];
/// Each `--excused-max` may only fall.
const BOTH: &[&str] = &[
    "--world mixed --seeds 60 --from 0 --excused-max 73",
    "--world hosts --scenario singles --every 9 --from 0 --excused-max 0",
    "--world hosts --scenario rented-singles --every 11 --from 0 --excused-max 0",
    "--world hosts --seeds 20 --from 0 --excused-max 4",
    "--scenario steady --seeds 40 --from 60",
    "--scenario flapping --seeds 2 --from 0",
    "--scenario blackout --seeds 20 --from 0",
    "--prove-the-tester",
];

/// Runs every line, so that one violation hides no other.
pub(super) fn step(run: &Run) -> Result<(), String> {
    let own = if run.is_full() { FULL } else { SHORT };
    let mut outcome = Ok(());
    for line in own.iter().chain(BOTH) {
        let mut command = programs::program(run.root, run.is_full(), "sim");
        command.args(line.split(' ')).args(["--known", "crates/sim/known-faults.txt"]);
        outcome = outcome.and(run::finish(command));
    }
    outcome
}

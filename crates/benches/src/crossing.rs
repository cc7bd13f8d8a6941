//! Runs `crates/rehome/benches/crossing`, which measures how calls cross between two sites and how
//! the backup site takes over. That bench uses the harness of the end-to-end tests.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use xtask::process::tie;
use xtask::{install, run};

use super::register;

/// How much of it.
#[derive(Args)]
pub(crate) struct Options {
    /// Small sizes, in two or three minutes; figures are shown and not judged.
    #[arg(long)]
    short: bool,
    /// The part `levels` has sites of one process; such a run is not stored.
    #[arg(long)]
    one_process: bool,
    /// One part alone.
    #[arg(long)]
    part: Option<Part>,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it under bench/results/ if the run was whole.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Lag and bytes of calls that are held, and the first answer when their site has died.
    Held,
    /// Lag and bytes of calls that cross while they ring.
    Early,
    /// Set-up time, CPU, bytes and highest rate of both levels, at round trips of 0, 40 and 200 ms.
    Levels,
    /// CPU of a call at `steady` with three delays, in long rounds. It runs only when it is named.
    Rate,
    /// 100,000 calls of a dead site are woken by an order while new ones are placed.
    Bulk,
}

/// Runs the bench; it prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    install::ensure(install::TEST)?;
    install::ensure_nats(root)?;
    // The network between the sites is a process of `xtask`, which must keep up with the load.
    run::cargo(root, &["build", "--release", "--quiet", "-p", "xtask"], &[])?;
    let program = options.program.clone().map_or_else(|| register::build(root), Ok)?;
    let program =
        program.canonicalize().map_err(|error| format!("{}: {error}", program.display()))?;
    let mut command = run::cargo_command();
    // The bench only starts processes and asks them, so it shares the build of the tests.
    tie(&mut command)
        .current_dir(root)
        .args(["bench", "--quiet", "--profile", "quick", "--workspace", "--bench", "crossing"])
        .arg("--")
        .env("REHOME_PROGRAM", program)
        .env("REHOME_XTASK", root.join("target/release/xtask"))
        .args(options.short.then_some("--short"))
        .args(options.one_process.then_some("--one-process"))
        .args(options.json.then_some("--json"));
    if let Some(part) = options.part.and_then(|part| part.to_possible_value()) {
        command.arg("--part").arg(part.get_name());
    }
    command.arg("--store").arg(root.join("bench/results/crossing.json"));
    let status = command.status().map_err(|error| format!("cargo did not start: {error}"))?;
    if status.success() { Ok(()) } else { Err("a figure is out of bounds, or missing".to_owned()) }
}

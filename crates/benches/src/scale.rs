//! `cargo xtask bench scale`: what becomes of costs when a site grows.
//!
//! A turn should cost the same with few calls and with many, and in one partition or in several.
//! Beside that are the memory of a held call, and the highest rate by the number of engines. Goals
//! are shown as met or not, and fail nothing: they depend on the caches and cores of the machine.

mod engines;
mod held;
mod rig;
mod turns;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use serde_json::{Map, Value, json};
use xtask::folder::Folder;

use rig::Rig;

const RESULT: &str = "bench/results/scale.json";

/// What is measured, and at which sizes.
#[derive(Args)]
pub(crate) struct Options {
    /// One part alone.
    #[arg(long)]
    part: Option<Part>,
    /// Held calls of the sites whose turns are compared; a million take 1.5 GB.
    #[arg(long, value_delimiter = ',', default_value = "1000,10000,100000,1000000")]
    #[arg(value_parser = value_parser!(u64).range(1_000..))]
    calls: Vec<u64>,
    /// Partitions of the sites whose turns are compared.
    #[arg(long, value_delimiter = ',', default_value = "1,2,4,8")]
    #[arg(value_parser = value_parser!(u16).range(1..=32))]
    partitions: Vec<u16>,
    /// Held calls of each of those sites.
    #[arg(long, default_value_t = 100_000, value_parser = value_parser!(u64).range(10_000..))]
    partitioned_calls: u64,
    /// Rounds of half a second for each figure of a turn.
    #[arg(long, default_value_t = 7, value_parser = value_parser!(u32).range(1..))]
    rounds: u32,
    /// Calls in each of the six batches whose memory is measured.
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(u32).range(100..))]
    held: u32,
    /// Engines of the sites whose highest rate is searched.
    #[arg(long, value_delimiter = ',', default_value = "1,2")]
    #[arg(value_parser = value_parser!(u16).range(1..=32))]
    engines: Vec<u16>,
    /// The search tries no more calls a second than these.
    #[arg(long, default_value_t = 32_000, value_parser = value_parser!(u32).range(10..=1_000_000))]
    rate_max: u32,
    /// The program to measure, in place of a release build.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Prints JSON beside the tables, and stores each part under bench/results/ when it ends.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// CPU time of a turn by the number of held calls.
    Calls,
    /// CPU time of a turn by the number of partitions.
    Partitions,
    /// Memory of a held call, beside Kamailio's.
    Memory,
    /// The highest rate of calls by the number of engines.
    Engines,
}

/// Runs the bench and prints its tables.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().unwrap_or_else(|| root.join("target/dist/rehome"));
    let program =
        program.canonicalize().map_err(|error| format!("{}: {error}", program.display()))?;
    let rig = Rig::new(root, program, Folder::new("bench-scale")?);
    let is_wanted = |part| options.part.is_none_or(|only| only == part);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut result = json!({ "bench": "scale", "cores": cores });
    let mut keep = |name: &str, figures: Value| {
        result[name] = figures;
        if options.json { store(&root.join(RESULT), &result) } else { Ok(()) }
    };
    if is_wanted(Part::Calls) || is_wanted(Part::Partitions) {
        let turns = turns::Turns::new(&rig, options.rounds)?;
        if is_wanted(Part::Calls) {
            keep("calls", turns.by_calls(&options.calls)?)?;
        }
        if is_wanted(Part::Partitions) {
            let figures = turns.by_partitions(&options.partitions, options.partitioned_calls)?;
            keep("partitions", figures)?;
        }
    }
    if is_wanted(Part::Memory) {
        keep("memory", held::measure(&rig, options.held)?)?;
    }
    if is_wanted(Part::Engines) {
        keep("engines", engines::search(&rig, &options.engines, options.rate_max, cores)?)?;
    }
    if options.json {
        println!("{result}");
    }
    Ok(())
}

/// Puts the parts that were measured in the place of those in the file, and leaves the others. So a
/// part that fails costs no earlier one, and can be repeated alone.
pub(super) fn store(file: &Path, measured: &Value) -> Result<(), String> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let mut all: Map<String, Value> = serde_json::from_str(&text).unwrap_or_default();
    all.extend(measured.as_object().cloned().unwrap_or_default());
    std::fs::write(file, format!("{}\n", Value::Object(all)))
        .map_err(|error| format!("{}: {error}", file.display()))
}

/// Asks until the answer is yes; `false` when `patience` is over first.
fn until(
    patience: Duration,
    mut is_so: impl FnMut() -> Result<bool, String>,
) -> Result<bool, String> {
    let began = std::time::Instant::now();
    while !is_so()? {
        if began.elapsed() > patience {
            return Ok(false);
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(true)
}

/// With two decimals, for JSON.
fn short(number: f64) -> f64 {
    (number * 100.0).round() / 100.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_that_is_stored_again_leaves_the_others() {
        let folder = Folder::new("scale-store").unwrap();
        let file = folder.below("results").unwrap().join("scale.json");
        store(&file, &json!({ "calls": 1, "memory": 2 })).unwrap();
        store(&file, &json!({ "memory": 3 })).unwrap();
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "{\"calls\":1,\"memory\":3}\n");
    }
}

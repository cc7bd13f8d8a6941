//! What a change of an object, a call and a start cost with many tenants, beside ten tenants.
//!
//! Both servers run all the time and take turns, and the median of the rounds' ratios counts. A
//! cost is the CPU time of the whole process, with the upkeep of its trunks meanwhile.

pub(super) mod carrier;
pub(super) mod provider;

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};
use serde_json::{Value, json};
use xtask::folder::Folder;

use provider::{Provider, Work};

const FEW_TENANTS: u32 = 10;
const RATIO_MAX: f64 = 1.2;
const SIP_THREAD_MS_MAX: f64 = 10.0;
const START_S_MAX: f64 = 10.0;

#[derive(Args)]
pub(crate) struct Options {
    /// Tenants of the larger server. Each has ten users, and every second one has a trunk.
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(u32).range(10..=30_000))]
    tenants: u32,
    /// Calls a second, for four seconds in each round.
    #[arg(long, default_value_t = 500, value_parser = value_parser!(u32).range(1..=10_000))]
    rate: u32,
    /// How often each server is measured.
    #[arg(long, default_value_t = 7, value_parser = value_parser!(u8).range(1..))]
    rounds: u8,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Prints JSON beside the table.
    #[arg(long)]
    json: bool,
}

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().map_or_else(|| super::register::build(root), Ok)?;
    let kept = Folder::new("bench-offices")?;
    let carrier = carrier::start()?;
    let mut few = Provider::start(&program, kept.below("few")?, FEW_TENANTS, &carrier, "")?;
    let mut many = Provider::start(&program, kept.below("many")?, options.tenants, &carrier, "")?;
    let calls = Work::Calls { root, rate: options.rate };
    let mut missed = Vec::new();
    let mut rows = Vec::new();
    println!("{:<16}{FEW_TENANTS:>12}{:>12}  (at most {RATIO_MAX})", "tenants", options.tenants);
    for (name, work) in [
        ("a call", calls),
        ("a user", Work::User),
        ("a group", Work::Group),
        ("an own trunk", Work::OwnTrunk),
        ("the shared trunk", Work::SharedTrunk),
        ("a tenant", Work::Tenant),
    ] {
        let row = compare(name, [&mut few, &mut many], work, options.rounds)?;
        if row["ratio"].as_f64() > Some(RATIO_MAX) {
            missed.push(name);
        }
        rows.push(row);
    }
    let Provider { sip_thread_ms, start_s, start_cpu_s, .. } = many;
    let mib = many.rss_bytes()? >> 20;
    println!("SIP thread in one change: {sip_thread_ms:.1} ms (at most {SIP_THREAD_MS_MAX})");
    println!("start: {start_s:.1} s (at most {START_S_MAX}), {start_cpu_s:.1} s of CPU; {mib} MiB");
    missed.extend((sip_thread_ms > SIP_THREAD_MS_MAX).then_some("the SIP thread"));
    missed.extend((start_s > START_S_MAX).then_some("the start"));
    if options.json {
        let figures = json!({
            "tenants": options.tenants, "costs": rows, "sip_thread_ms": sip_thread_ms,
            "start_s": start_s, "start_cpu_s": start_cpu_s, "mib": mib,
        });
        println!("{figures}");
    }
    if missed.is_empty() { Ok(()) } else { Err(format!("above its bound: {}", missed.join(", "))) }
}

fn compare(
    name: &str,
    [few, many]: [&mut Provider; 2],
    work: Work<'_>,
    rounds: u8,
) -> Result<Value, String> {
    let mut costs = Vec::new();
    for _ in 0..rounds {
        costs.push([few.cost_us(work)?, many.cost_us(work)?]);
    }
    costs.sort_by(|one, other| (one[1] / one[0]).total_cmp(&(other[1] / other[0])));
    let [few_us, many_us] = costs[costs.len() / 2];
    let ratio = many_us / few_us;
    println!("{name:<16}{few_us:>9.0} us{many_us:>9.0} us  {ratio:.2}");
    Ok(json!({ "of": name, "us": [few_us, many_us], "ratio": ratio }))
}

//! How long one tenant waits while another uses every stated limit, and what a large office costs.
//!
//! Quiet and loud rounds take turns at one server. The waits are those of a client, and the loud
//! tenant's clients run on the same machine.

mod loud;
mod phone;
mod tenant;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use serde_json::{Value, json};
use xtask::folder::Folder;

use crate::offices::carrier;
use crate::offices::provider::{Provider, exchange};
use phone::Phone;
use tenant::Tenant;

const WAIT_RATIO_MAX: f64 = 2.0;
const SIZE_RATIO_MAX: f64 = 12.0;
const QUIET_FOR: Duration = Duration::from_secs(10);
const LOUD_FOR: Duration = Duration::from_secs(20);
const TRIES_IN_ROUND: u32 = 50;
const CHANGES_FOR_COST: usize = 5;
const SETTINGS: &str = "feature_codes = {}\naccounting.file = 'cdrs.jsonl'\n\
    storage.folder = 'storage'\nadmission.algorithms = ['MD5']\n";
const ACTS: [&str; 3] = ["a change", "a feature code", "a lock"];

#[derive(Args)]
pub(crate) struct Options {
    /// How often a quiet round of 10 s is followed by a loud one of 20 s.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u8).range(1..))]
    rounds: u8,
    /// The numbers of each group of the largest office. The default comes just below its 4 MiB.
    #[arg(long, default_value_t = 190, value_parser = value_parser!(u32).range(1..=190))]
    numbers: u32,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Prints JSON beside the table.
    #[arg(long)]
    json: bool,
}

/// The milliseconds that each try of each of [`ACTS`] has taken.
type Waits = [Vec<f64>; 3];

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().map_or_else(|| super::register::build(root), Ok)?;
    let kept = Folder::new("bench-neighbours")?;
    let carrier = carrier::start()?;
    let provider = Provider::start(&program, kept.below("server")?, 10, &carrier, SETTINGS)?;
    let modest = Tenant::with_token(provider.admin, "t00001.test")?;
    let tenth = Tenant::with_token(provider.admin, "t00003.test")?;
    let largest = Tenant::with_token(provider.admin, "t00005.test")?;
    tenth.fill(1, options.numbers)?;
    largest.fill(10, options.numbers)?;
    let costs_ms = [cost_ms(&provider, &tenth)?, cost_ms(&provider, &largest)?];
    loud::make_history(&largest, provider.sip)?;

    let mut phone = Phone::new(provider.sip, modest.domain)?;
    let mut usual = Waits::default();
    let mut beside = Waits::default();
    for _ in 0..options.rounds {
        measure(&modest, &mut phone, QUIET_FOR, &mut usual)?;
        loud::during(&largest, || measure(&modest, &mut phone, LOUD_FOR, &mut beside))?;
    }

    let mut rows = Vec::new();
    for (index, act) in ACTS.into_iter().enumerate() {
        for (name, percent) in [("median", 50), ("90th percentile", 90), ("worst", 100)] {
            let ms = [&usual, &beside].map(|waits| percentile(&waits[index], percent));
            rows.push(row(&format!("{act}, {name}"), ms, WAIT_RATIO_MAX));
        }
    }
    rows.push(row("CPU at ten times the size", costs_ms, SIZE_RATIO_MAX));
    if options.json {
        println!("{}", json!(rows));
    }
    match rows.iter().filter(|row| row["is_met"] == false).count() {
        0 => Ok(()),
        missed => Err(format!("{missed} ratios are above their bounds")),
    }
}

/// Spreads the tries over a round. Both kinds of round have as many, so their worst ones compare.
fn measure(
    tenant: &Tenant,
    phone: &mut Phone,
    round: Duration,
    [changes, codes, locks]: &mut Waits,
) -> Result<(), String> {
    let group = format!("PATCH /v1/tenants/{}/groups/all", tenant.domain);
    let user = format!("PATCH /v1/tenants/{}/users/29", tenant.domain);
    let pause = round / (3 * TRIES_IN_ROUND);
    for turn in 0..TRIES_IN_ROUND {
        let ring = json!({ "ring_s": 21 + turn }).to_string();
        let lock = json!({ "locked": turn % 2 == 0 }).to_string();
        changes.push(time_ms(pause, || tenant.ask(&group, ring.as_bytes()))?);
        codes.push(time_ms(pause, || phone.call("*76"))?);
        locks.push(time_ms(pause, || exchange(tenant.admin, &user, lock.as_bytes()))?);
    }
    Ok(())
}

/// Times an act, and then waits for the rest of the pause between two acts.
fn time_ms<T>(pause: Duration, act: impl FnOnce() -> Result<T, String>) -> Result<f64, String> {
    let began = Instant::now();
    act()?;
    let took = began.elapsed();
    std::thread::sleep(pause.saturating_sub(took));
    Ok(took.as_secs_f64() * 1e3)
}

/// The median CPU time of a change. The operator makes it, since a tenant's token may have to wait.
fn cost_ms(provider: &Provider, tenant: &Tenant) -> Result<f64, String> {
    let line = format!("PATCH /v1/tenants/{}/groups/all", tenant.domain);
    let mut costs = Vec::new();
    for turn in 0..CHANGES_FOR_COST {
        let before = provider.server.threads()?;
        exchange(tenant.admin, &line, json!({ "ring_s": 21 + turn }).to_string().as_bytes())?;
        costs.push(provider.server.threads()?.ns_since(&before) as f64 / 1e6);
    }
    Ok(percentile(&costs, 50))
}

fn percentile(values: &[f64], percent: usize) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted[(sorted.len() - 1) * percent / 100]
}

fn row(name: &str, ms: [f64; 2], ratio_max: f64) -> Value {
    let ratio = ms[1] / ms[0];
    println!("{name:<32}{:>9.1} ms{:>9.1} ms{ratio:>8.2} (at most {ratio_max})", ms[0], ms[1]);
    json!({ "of": name, "ms": ms, "ratio": ratio, "is_met": ratio <= ratio_max })
}

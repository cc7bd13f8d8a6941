//! The simulator's command line: fresh seeds, one seed again, and proof that it finds bugs.

use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::{Parser, ValueEnum};
use sim::mixed::office_day::Chain;
use sim::mixed::{Bug, Weather};
use sim::{Planted, Size, run};

mod days;
mod deployments;
mod known;
mod scenes;
mod sweep;
mod tally;
mod trials;

use tally::Tally;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// So many seeds are run unless the command line says otherwise.
const SEEDS: u64 = 300;
/// Seeds in which a planted bug must show.
const PROOF_SEEDS: u64 = 10_000;
/// Seeds that found a planted bug for which the search takes long: they are tried first. One that
/// does not find it any more costs that search, which names another.
const FOUND_BY: &[(Planted, Size, u64)] = &[
    (Planted::NotHereBelieved, Size::Tier, 25),
    (Planted::OldViewAccepted, Size::Tier, 99),
    (Planted::DueForgotten, Size::Tier, 39),
    (Planted::DueForgotten, Size::Sites, 51),
    (Planted::SweepSkipsAbsent, Size::Sites, 21),
    (Planted::AcknowledgedBeforeStored, Size::Wide, 44),
    (Planted::KeysetOfOnePartition, Size::Wide, 26),
];
/// Seeds are run side by side.
const WORKERS: usize = 2;

#[derive(Parser)]
#[command(
    about = "Simulates whole sites in virtual time, from seeds",
    after_help = "Examples:\n  cargo xtask sim --seeds 1000\n  \
                  cargo xtask sim --seeds 50 --from 7 --world tier\n  \
                  cargo xtask sim --replay 42 --world mixed\n  \
                  cargo xtask sim --prove-the-tester\n  \
                  cargo xtask sim --scenario d27_sites_cut_apart_for_an_hour --seeds 5\n  \
                  cargo xtask sim --seeds 100 --mutation old-token-accepted"
)]
struct Cli {
    /// How many seeds to run. Default: 300, or 1 for a scenario of the world `hosts`.
    #[arg(long)]
    seeds: Option<u64>,
    /// The first seed; without it, one that the clock gives, or 0 for hosts with `--known`.
    #[arg(long)]
    from: Option<u64>,
    /// Runs one seed and prints what happened.
    #[arg(long, value_name = "SEED")]
    replay: Option<u64>,
    /// Two sites with one replica each, one site with several, two with several each, the
    /// product as it ships, with mixed features, or the hosts that `rehome init` makes; the first
    /// two when absent.
    #[arg(long, value_enum)]
    world: Option<World>,
    /// Plays a named scene with each seed; an unknown name lists them. `deliveries` is a million
    /// deliveries of batches, and `all` is all of them but those of the mixed world: `flapping`,
    /// `steady`, `blackout`, `every-message` and `office-day`. The world `hosts` has the lists
    /// `singles`, `flaps`, `twins`, `reboots`, `stops`, `pairs`, `rented-singles`, `rented-pairs`,
    /// `grown-singles`, `paths`, `no-witness`, `going-back` and `known`, and names such as
    /// `plain/a.line.cut@0+40`.
    #[arg(long, value_name = "NAME")]
    scenario: Option<String>,
    /// Plays one chain of `office-day`, such as `in:user attended:queue bye:guest`.
    #[arg(long, value_name = "WORDS")]
    chain: Option<Chain>,
    /// In the mixed world: runs only the seeds whose deployment or story has these words. In
    /// `every-message` and `hosts`: only the runs with this in their name, such as `Fork/Killed`.
    #[arg(long, value_name = "WORDS")]
    only: Option<String>,
    /// In the world `hosts`: runs only every Nth scenario.
    #[arg(long, value_name = "N", default_value = "1")]
    every: NonZeroUsize,
    /// In the world `hosts`: each run that this file lists must have exactly its listed complaints.
    #[arg(long, value_name = "FILE", required_if_eq("scenario", "known"))]
    known: Option<PathBuf>,
    /// Rewrites the file of `--known` to agree with the runs. New entries get this cause.
    #[arg(long, value_name = "CAUSE", requires = "known")]
    #[arg(conflicts_with_all = ["mutation", "replay"])]
    #[arg(value_parser = known::read_cause)]
    accept: Option<String>,
    /// Fails if more than N complaints of the mixed world, or calls of `hosts`, were excused.
    #[arg(long, value_name = "N")]
    excused_max: Option<u64>,
    /// In `every-message`: a kill, a freeze and a restart take turns, which is a third of the runs.
    #[arg(long, requires = "scenario")]
    one_blow: bool,
    /// In a replay of the mixed world: shows each input of the sites' cores between these seconds.
    #[arg(long, value_name = "FROM-TO", requires = "replay", value_parser = seconds)]
    inputs: Option<Range<Duration>>,
    /// Puts a bug back; an unknown name lists them.
    #[arg(long)]
    mutation: Option<String>,
    /// Puts each bug back in turn and fails unless each is found.
    #[arg(long)]
    prove_the_tester: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum World {
    Sites,
    Tier,
    Wide,
    Mixed,
    Hosts,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    if cli.world == Some(World::Hosts) {
        return if deployments::play(&cli) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if cli.chain.is_some() || cli.scenario.as_deref() == Some(days::OFFICE_DAY) {
        return if office_day(&cli) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    let weather = cli.scenario.as_deref().and_then(sweep::weather);
    if weather.is_some() || cli.world == Some(World::Mixed) {
        let weather = weather.unwrap_or(Weather::Stories);
        return if mixed(&cli, weather) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    let planted = match cli.mutation.as_deref().map(|name| (name, Planted::by_name(name))) {
        None => None,
        Some((_, Some(planted))) => Some(planted),
        Some((name, None)) => {
            let names: Vec<&str> = Planted::ALL.iter().map(|planted| planted.name()).collect();
            eprintln!("error: no mutation `{name}`; there are {}", names.join(", "));
            return ExitCode::FAILURE;
        }
    };
    let sizes: &[Size] = match cli.world {
        // The wide world takes longest: it is asked for by name.
        None if cli.prove_the_tester => &[Size::Sites, Size::Tier, Size::Wide],
        None => &[Size::Sites, Size::Tier],
        Some(World::Sites) => &[Size::Sites],
        Some(World::Tier) => &[Size::Tier],
        Some(World::Wide) => &[Size::Wide],
        Some(World::Mixed | World::Hosts) => &[],
    };
    let is_fine = if let Some(name) = &cli.scenario {
        let from = cli.replay.or(cli.from).unwrap_or(0);
        let seeds = if cli.replay.is_some() { 1 } else { cli.seeds.unwrap_or(SEEDS) };
        scenes::play(name, from..from + seeds, cli.replay.is_some())
    } else if cli.prove_the_tester {
        prove(sizes) & (cli.world.is_some() || sweep::prove() & deployments::prove())
    } else if let Some(seed) = cli.replay {
        sizes.iter().filter(|size| !replay(**size, seed, planted)).count() == 0
    } else {
        let from = cli.from.unwrap_or_else(fresh);
        let seeds = from..from + cli.seeds.unwrap_or(SEEDS);
        sizes.iter().filter(|size| !search(**size, seeds.clone(), planted)).count() == 0
    };
    if is_fine { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn office_day(cli: &Cli) -> bool {
    if let Some(chain) = cli.chain.clone().or(cli.replay.map(Chain::of_seed)) {
        return days::replay(&chain);
    }
    let from = cli.from.unwrap_or_else(fresh);
    days::search(from..from + cli.seeds.unwrap_or(SEEDS))
}

fn mixed(cli: &Cli, weather: Weather) -> bool {
    let bug = cli.mutation.as_deref().and_then(sweep::bug);
    if let Some(name) = cli.mutation.as_ref().filter(|_| bug.is_none()) {
        let names: Vec<&str> = Bug::ALL.iter().map(|(_, name, _)| *name).collect();
        eprintln!("error: no mutation `{name}` in this world; there are {}", names.join(", "));
        false
    } else if cli.scenario.as_deref() == Some(sweep::EVERY_MESSAGE) {
        let from = cli.replay.or(cli.from).unwrap_or(0);
        let seeds = from..from + if cli.replay.is_some() { 1 } else { cli.seeds.unwrap_or(SEEDS) };
        let shown = cli.replay.map(|_| cli.inputs.clone().unwrap_or_default());
        let only = cli.only.as_deref().unwrap_or_default();
        trials::search(seeds, bug, only, cli.one_blow, shown.as_ref())
    } else if cli.scenario.is_some() && weather == Weather::Stories {
        let names = sweep::SCENARIOS.map(|(name, _)| name);
        eprintln!("error: the scenes of this world are {}", names.join(", "));
        false
    } else if cli.prove_the_tester {
        sweep::prove()
    } else if let Some(seed) = cli.replay {
        sweep::replay(seed, weather, bug, cli.inputs.clone().unwrap_or_default())
    } else {
        let from = cli.from.unwrap_or_else(fresh);
        sweep::search(
            from..from + cli.seeds.unwrap_or(SEEDS),
            weather,
            bug,
            cli.only.as_deref().unwrap_or_default(),
            cli.excused_max,
        )
    }
}

fn seconds(text: &str) -> Result<Range<Duration>, &'static str> {
    let one = |text: &str| Duration::try_from_secs_f64(text.parse().ok()?).ok();
    let both = text.split_once('-').and_then(|(from, to)| Some(one(from)?..one(to)?));
    both.ok_or("write two times in seconds, such as 41.5-42")
}

/// A first seed that no run before had: milliseconds of the wall clock.
fn fresh() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
    u64::try_from(since.as_millis()).unwrap_or(0) * 1_000
}

fn replay(size: Size, seed: u64, planted: Option<Planted>) -> bool {
    let outcome = run(size, seed, true, planted);
    for line in outcome.trace.lines() {
        println!("{line}");
    }
    println!("seed {seed} of {}: trace {:016x}", size.name(), outcome.trace.hash());
    if let Some(violation) = &outcome.violation {
        println!("VIOLATION {violation}");
    }
    outcome.violation.is_none()
}

/// Runs seeds side by side; `each` hears of every one and may end it all with `false`.
fn run_all(
    size: Size,
    seeds: Range<u64>,
    planted: Option<Planted>,
    each: impl Fn(u64, Option<String>) -> bool + Sync,
) -> Tally {
    let next = AtomicU64::new(seeds.start);
    let sum = Mutex::new(Tally::default());
    std::thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| {
                let mut tally = Tally::default();
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= seeds.end {
                        break;
                    }
                    let outcome = run(size, seed, false, planted);
                    tally += Tally::from(&outcome);
                    if !each(seed, outcome.violation.map(|seen| seen.to_string())) {
                        next.store(seeds.end, Ordering::Relaxed);
                    }
                }
                *sum.lock().expect("no worker panics while it holds this") += tally;
            });
        }
    });
    sum.into_inner().expect("every worker is done")
}

fn search(size: Size, seeds: Range<u64>, planted: Option<Planted>) -> bool {
    let started = Instant::now();
    let (name, count) = (size.name(), seeds.end - seeds.start);
    let (done, violations) = (AtomicU64::new(0), AtomicU64::new(0));
    let said = Mutex::new(started);
    let tally = run_all(size, seeds.clone(), planted, |seed, violation| {
        let done = done.fetch_add(1, Ordering::Relaxed) + 1;
        if let Some(violation) = violation {
            violations.fetch_add(1, Ordering::Relaxed);
            println!(
                "seed {seed}: VIOLATION {violation}\n  replay: cargo xtask sim --world {name} \
                 --replay {seed}"
            );
        }
        let mut said = said.lock().expect("nothing panics while this is held");
        if said.elapsed() > Duration::from_secs(10) {
            *said = Instant::now();
            let violations = violations.load(Ordering::Relaxed);
            println!("sim {name}: {done} of {count} seeds, {violations} violations");
        }
        true
    });
    let violations = violations.into_inner();
    println!(
        "sim {name}: {count} seeds from {}, {violations} violations; {}; {:.1} h of virtual time \
         in {:.1} s",
        seeds.start,
        tally.told(size),
        tally.lasted.as_secs_f64() / 3_600.0,
        started.elapsed().as_secs_f64()
    );
    violations == 0
}

fn prove(sizes: &[Size]) -> bool {
    let mut is_fine = true;
    for planted in Planted::ALL {
        let name = planted.name();
        for size in sizes.iter().filter(|size| planted.sizes().contains(size)) {
            let known = FOUND_BY.iter().find(|(bug, at, _)| (bug, at) == (&planted, size));
            let found = known
                .and_then(|(.., seed)| find(*size, *seed..seed + 1, planted))
                .or_else(|| find(*size, 0..PROOF_SEEDS, planted));
            let world = size.name();
            match found {
                Some((seed, violation)) => println!(
                    "{name}: found by seed {seed} of {world}: {violation}\n  replay: cargo xtask \
                     sim --world {world} --replay {seed} --mutation {name}"
                ),
                None => {
                    is_fine = false;
                    println!("{name}: NOT FOUND in {PROOF_SEEDS} seeds of {world}");
                }
            }
        }
    }
    is_fine
}

/// The first of these seeds that finds a planted bug, and what it broke.
fn find(size: Size, seeds: Range<u64>, planted: Planted) -> Option<(u64, String)> {
    let found: Mutex<Option<(u64, String)>> = Mutex::new(None);
    run_all(size, seeds, Some(planted), |seed, violation| {
        let Some(violation) = violation else { return true };
        // A seed that breaks something without the bug, too, has not found it.
        if run(size, seed, false, None).violation.is_some() {
            return true;
        }
        let mut found = found.lock().expect("nothing panics while this is held");
        if found.as_ref().is_none_or(|(before, _)| seed < *before) {
            *found = Some((seed, violation));
        }
        false
    });
    found.into_inner().expect("every worker is done")
}

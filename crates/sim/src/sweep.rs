//! The mixed world on the command line: many seeds, one seed again, and the planted bugs.

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use sim::mixed::{Bug, FALSE_ALARMS, Outcome, Report, Weather, about, run};

use crate::WORKERS;

/// The scenarios of the mixed world. That of `trials` makes its own faults.
pub(crate) const SCENARIOS: [(&str, Weather); 4] = [
    ("flapping", Weather::Flapping),
    ("steady", Weather::SteadyStories),
    ("blackout", Weather::Blackout),
    (EVERY_MESSAGE, Weather::Stories),
];
pub(crate) const EVERY_MESSAGE: &str = "every-message";
/// Seeds in which a planted bug must show.
const PROOF_SEEDS: u64 = 2_000;
/// A long search says how far it is after so many seeds.
const PROGRESS_EVERY: u64 = 250;

/// The scenario of this name.
pub(crate) fn weather(name: &str) -> Option<Weather> {
    SCENARIOS.into_iter().find(|(its, _)| *its == name).map(|(_, weather)| weather)
}

fn flags(weather: Weather) -> &'static str {
    match weather {
        Weather::Stories => "--world mixed",
        Weather::Flapping => "--scenario flapping",
        Weather::Blackout => "--scenario blackout",
        Weather::SteadyStories => "--scenario steady",
    }
}

/// The planted bug of this name.
pub(crate) fn bug(name: &str) -> Option<Bug> {
    Bug::ALL.iter().find(|(_, its, _)| *its == name).map(|(bug, ..)| *bug)
}

pub(crate) fn replay(
    seed: u64,
    weather: Weather,
    bug: Option<Bug>,
    inputs: Range<Duration>,
) -> bool {
    let outcome = run(seed, weather, bug, Some(inputs));
    for line in outcome.trace.lines() {
        println!("{line}");
    }
    println!(
        "seed {seed} of mixed ({}): trace {:016x}",
        about(seed, weather),
        outcome.trace.hash()
    );
    for complaint in &outcome.complaints {
        println!("VIOLATION {complaint}");
    }
    outcome.complaints.is_empty()
}

/// Runs seeds side by side, until `each` says `false`.
pub(crate) fn run_all(seeds: Range<u64>, each: impl Fn(u64) -> bool + Sync) {
    let next = AtomicU64::new(seeds.start);
    let take = || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|seed| *seed < seeds.end);
    std::thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| {
                while let Some(seed) = take() {
                    if !each(seed) {
                        next.store(seeds.end, Ordering::Relaxed);
                    }
                }
            });
        }
    });
}

pub(crate) fn search(
    seeds: Range<u64>,
    weather: Weather,
    bug: Option<Bug>,
    only: &str,
    excused_max: Option<u64>,
) -> bool {
    let started = Instant::now();
    let which = flags(weather);
    let sums = Mutex::new((Report::default(), 0, 0, 0_u64));
    run_all(seeds.clone(), |seed| {
        let about = about(seed, weather);
        if !about.contains(only) {
            return true;
        }
        let Outcome { complaints, report, .. } = run(seed, weather, bug, None);
        if let Some(first) = complaints.first() {
            println!(
                "seed {seed} ({about}): VIOLATION {first}\n  replay: cargo xtask sim {which} \
                 --replay {seed}"
            );
        }
        let mut sums = sums.lock().expect("nothing panics while this is held");
        sums.0 += report;
        sums.1 += u64::from(!complaints.is_empty());
        sums.2 += complaints.len();
        sums.3 += 1;
        let done = sums.3;
        if done.is_multiple_of(PROGRESS_EVERY) {
            println!("sim mixed: {done} seeds, {} violations", sums.1);
        }
        true
    });
    let (report, violations, complaints, done) = sums.into_inner().expect("every worker is done");
    let hours = report.lasted.as_secs_f64() / 3_600.0;
    println!(
        "{report}sim mixed: {done} seeds from {}, {violations} violations; {hours:.1} h of virtual \
         time in {:.1} s",
        seeds.start,
        started.elapsed().as_secs_f64()
    );
    if weather == Weather::Flapping {
        let alarms = report.counted(FALSE_ALARMS);
        println!(
            "flapping: {hours:.1} h, {alarms} false alarms, {complaints} protected calls lost"
        );
    }
    if done == 0 {
        eprintln!("error: no seed was run; `--only` takes words of a report's lines `runs:`");
    }
    bounds_excuses(report.excused.values().sum(), excused_max) && violations == 0 && done > 0
}

/// Prints how much was excused, and says whether that is within its bound.
pub(crate) fn bounds_excuses(excused: u64, max: Option<u64>) -> bool {
    match max {
        Some(max) if excused > max => {
            eprintln!("error: {excused} excused, but these seeds needed only {max} before");
            return false;
        }
        Some(max) if excused < max => println!("{excused} excused: lower `--excused-max {max}`"),
        _ => println!("{excused} excused"),
    }
    true
}

/// Puts each bug back in turn, and says whether each was found.
pub(crate) fn prove() -> bool {
    let mut is_fine = true;
    for &(bug, name, known) in Bug::ALL {
        match find(known..known + 1, bug).or_else(|| find(0..PROOF_SEEDS, bug)) {
            Some((seed, complaint)) => println!(
                "{name}: found by seed {seed} of mixed: {complaint}\n  replay: cargo xtask sim \
                 {} --replay {seed} --mutation {name}",
                flags(bug.weather())
            ),
            None => {
                is_fine = false;
                println!("{name}: NOT FOUND in {PROOF_SEEDS} seeds of mixed");
            }
        }
    }
    is_fine
}

/// The first of these seeds that has a complaint with the bug, and none without it.
fn find(seeds: Range<u64>, bug: Bug) -> Option<(u64, String)> {
    let found = Mutex::new(Vec::new());
    run_all(seeds, |seed| {
        let complaints = |planted| run(seed, bug.weather(), planted, None).complaints;
        let first = complaints(Some(bug)).first().map(ToString::to_string);
        let Some(first) = first.filter(|_| complaints(None).is_empty()) else { return true };
        found.lock().expect("nothing panics while this is held").push((seed, first));
        false
    });
    found.into_inner().expect("every worker is done").into_iter().min()
}

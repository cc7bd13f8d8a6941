//! The world `hosts` on the command line: lists of scenarios, drawn ones, and one again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use sim::mixed::hosts::{BadName, Bug, Excuse, List, Scenario, run};
use sim::mixed::{Complaint, Report};

use crate::known::{KnownFaults, has_all};
use crate::sweep::{bounds_excuses, run_all};
use crate::{Cli, SEEDS, fresh};

/// A long search says how far it is after so many runs.
const PROGRESS_EVERY: u64 = 1_000;

/// A scenario with the seed of its calls.
type Trial = (Scenario, u64);

#[derive(Default)]
struct Sums {
    report: Report,
    runs: u64,
    violations: u64,
    /// How many runs have shown each known fault.
    known: BTreeMap<String, u64>,
}

impl Sums {
    /// Counts the known faults among the complaints of a run, and describes the first other one.
    fn sift(
        &mut self,
        (scenario, seed): &Trial,
        complaints: &[Complaint],
        known: Option<&KnownFaults>,
    ) -> Option<String> {
        let name = scenario.to_string();
        let mut causes = BTreeSet::new();
        let mut others = Vec::new();
        for complaint in complaints {
            if let Some(cause) = known.and_then(|known| known.cause(&name, &complaint.to_string()))
            {
                causes.insert(cause);
            } else {
                others.push(complaint);
            }
        }
        for cause in causes {
            println!("{name}, seed {seed}: KNOWN FAULT: {cause}");
            *self.known.entry(cause.to_owned()).or_default() += 1;
        }
        others.first().map(|first| format!("(1 of {}) {first}", others.len()))
    }
}

/// Does what the command line says, and tells whether all was well.
pub(crate) fn play(cli: &Cli) -> bool {
    if cli.prove_the_tester {
        return prove();
    }
    let bug = Bug::ALL.iter().copied().find(|bug| Some(bug.name) == cli.mutation.as_deref());
    if let (Some(name), None) = (&cli.mutation, bug) {
        let names: Vec<&str> = Bug::ALL.iter().map(|bug| bug.name).collect();
        eprintln!("error: no mutation `{name}` in this world; there are {}", names.join(", "));
        return false;
    }
    let from = cli.replay.or(cli.from).unwrap_or_else(fresh);
    let count = cli.seeds.unwrap_or(if cli.scenario.is_some() { 1 } else { SEEDS });
    let count = if cli.replay.is_some() { 1 } else { count };
    let all = match trials(cli.scenario.as_deref(), from..from.saturating_add(count)) {
        Ok(all) => all,
        Err(why) => {
            eprintln!(
                "error: {why}\n  the lists are {}",
                List::ALL.map(|(_, name)| name).join(", ")
            );
            return false;
        }
    };
    let only = cli.only.as_deref().unwrap_or_default();
    let is_meant = |(scenario, _): &Trial| has_all(&scenario.to_string(), only);
    let chosen: Vec<Trial> = all.into_iter().filter(is_meant).step_by(cli.every.get()).collect();
    match &chosen[..] {
        [] => {
            eprintln!(
                "error: nothing was run; `--only` takes parts of a name like plain/a.line.cut"
            );
            false
        }
        [trial] if cli.replay.is_some() => {
            replay(trial, bug, cli.inputs.clone().unwrap_or_default())
        }
        _ => search(&chosen, from, bug, cli),
    }
}

fn trials(name: Option<&str>, seeds: Range<u64>) -> Result<Vec<Trial>, BadName> {
    let list = List::ALL.into_iter().find(|(_, its)| Some(*its) == name);
    let mut all = Vec::new();
    for seed in seeds {
        let scenarios = match (list, name) {
            (Some((list, _)), _) => list.scenarios(seed),
            (None, Some(name)) => vec![name.parse()?],
            (None, None) => vec![Scenario::draw(seed)],
        };
        all.extend(scenarios.into_iter().map(|scenario| (scenario, seed)));
    }
    Ok(all)
}

fn command(scenario: &Scenario, seed: u64, bug: Option<Bug>) -> String {
    let mutation = bug.map(|bug| format!(" --mutation {}", bug.name)).unwrap_or_default();
    format!("cargo xtask sim --world hosts --scenario {scenario} --replay {seed}{mutation}")
}

fn replay((scenario, seed): &Trial, bug: Option<Bug>, inputs: Range<Duration>) -> bool {
    let outcome = run(scenario, *seed, bug, Some(inputs));
    for line in outcome.trace.lines() {
        println!("{line}");
    }
    println!("{}seed {seed} of {scenario}: trace {:016x}", outcome.report, outcome.trace.hash());
    for complaint in &outcome.complaints {
        println!("VIOLATION {complaint}");
    }
    outcome.complaints.is_empty()
}

fn search(trials: &[Trial], from: u64, bug: Option<Bug>, cli: &Cli) -> bool {
    let started = Instant::now();
    let sums = Mutex::new(Sums::default());
    run_all(0..trials.len() as u64, |index| {
        let trial = &trials[index as usize];
        let (scenario, seed) = trial;
        let outcome = std::panic::catch_unwind(|| run(scenario, *seed, bug, None));
        let mut sums = sums.lock().expect("nothing panics while this is held");
        let violation = match outcome {
            Ok(outcome) => {
                sums.report += outcome.report;
                sums.sift(trial, &outcome.complaints, cli.known.as_ref())
            }
            Err(_) => Some("a panic".into()),
        };
        if let Some(violation) = violation {
            sums.violations += 1;
            println!(
                "{scenario}: VIOLATION {violation}\n  replay: {}",
                command(scenario, *seed, bug)
            );
        }
        sums.runs += 1;
        if sums.runs.is_multiple_of(PROGRESS_EVERY) {
            println!(
                "sim hosts: {} of {} runs, {} violations",
                sums.runs,
                trials.len(),
                sums.violations
            );
        }
        true
    });
    let Sums { report, runs, violations, known } = sums.into_inner().expect("every worker is done");
    for (cause, count) in known {
        println!("{count:>9}  runs with a known fault: {cause}");
    }
    println!(
        "{report}sim hosts: {runs} runs from seed {from}, {violations} violations; {:.1} h of \
         virtual time in {:.1} s",
        report.lasted.as_secs_f64() / 3_600.0,
        started.elapsed().as_secs_f64()
    );
    let excused = Excuse::ALL.iter().map(|excuse| report.counted(excuse.counter())).sum();
    bounds_excuses(excused, cli.excused_max) && violations == 0
}

/// Takes each mend out in turn, and says whether each was missed.
pub(crate) fn prove() -> bool {
    let mut is_fine = true;
    for &bug in Bug::ALL {
        let scenario = bug.found_by.parse().expect("each bug names a scenario");
        let passes_when_mended = run(&scenario, 0, None, None).complaints.is_empty();
        match run(&scenario, 0, Some(bug), None).complaints.first() {
            Some(first) if passes_when_mended => {
                println!(
                    "{}: found: {first}\n  replay: {}",
                    bug.name,
                    command(&scenario, 0, Some(bug))
                );
            }
            _ => {
                is_fine = false;
                println!("{}: NOT FOUND by {scenario}", bug.name);
            }
        }
    }
    is_fine
}

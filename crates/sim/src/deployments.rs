//! The world `hosts` on the command line: lists of scenarios, drawn ones, and one again.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{fs, io};

use sim::mixed::hosts::{BadName, Bug, Excuse, List, Scenario, run};
use sim::mixed::{Outcome, Report};

use crate::known::{KnownFaults, Run, Symptoms, Verdict};
use crate::sweep::{bounds_excuses, run_all};
use crate::{Cli, SEEDS, fresh};

/// A long search says how far it is after so many runs.
const PROGRESS_EVERY: u64 = 1_000;

/// The name of the list that has the runs of the known faults.
const KNOWN: &str = "known";

/// A scenario with the seed of its calls.
type Trial = (Scenario, u64);

#[derive(Default)]
struct Sums {
    report: Report,
    runs: u64,
    panics: usize,
    /// The runs that differ from the list of known faults.
    surprises: Vec<(Run, Symptoms)>,
    /// How many runs have shown each known fault.
    known: BTreeMap<String, u64>,
}

impl Sums {
    fn violations(&self) -> usize {
        self.panics + self.surprises.len()
    }

    /// Counts a run, and says how it differs from the list of known faults.
    fn add(&mut self, run: Run, outcome: Outcome, known: &KnownFaults) -> Option<String> {
        self.report += outcome.report;
        let symptoms = Symptoms::of(&outcome.complaints);
        let violation = match known.judge(&run, &symptoms) {
            Verdict::Clean => return None,
            Verdict::Known(cause) => {
                *self.known.entry(cause.to_owned()).or_default() += 1;
                return None;
            }
            Verdict::Differs { new, gone } => {
                let new = new.iter().map(|complaint| format!("\n  {complaint}"));
                let gone =
                    gone.iter().map(|complaint| format!("\n  no longer happens: {complaint}"));
                new.chain(gone).collect()
            }
        };
        self.surprises.push((run, symptoms));
        Some(violation)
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
    let known = match cli.known.as_deref().map(read_known).transpose() {
        Ok(known) => known.unwrap_or_default(),
        Err(why) => {
            eprintln!("error: the file of `--known`: {why}");
            return false;
        }
    };
    let usual_seed = if cli.known.is_some() { 0 } else { fresh() };
    let from = cli.replay.or(cli.from).unwrap_or(usual_seed);
    let count = cli.seeds.unwrap_or(if cli.scenario.is_some() { 1 } else { SEEDS });
    let count = if cli.replay.is_some() { 1 } else { count };
    let all = match trials(cli.scenario.as_deref(), from..from.saturating_add(count), &known) {
        Ok(all) => all,
        Err(why) => {
            eprintln!(
                "error: {why}\n  the lists are {}, and {KNOWN}",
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
        _ => search(&chosen, bug, known, cli),
    }
}

fn read_known(file: &Path) -> io::Result<KnownFaults> {
    KnownFaults::parse(&fs::read_to_string(file)?)
}

/// Whether a name has each of these parts, which are separated by spaces.
fn has_all(name: &str, parts: &str) -> bool {
    parts.split(' ').all(|part| name.contains(part))
}

fn trials(
    name: Option<&str>,
    seeds: Range<u64>,
    known: &KnownFaults,
) -> Result<Vec<Trial>, BadName> {
    if name == Some(KNOWN) {
        return known.runs().map(|(name, seed)| Ok((name.parse()?, *seed))).collect();
    }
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

fn search(trials: &[Trial], bug: Option<Bug>, known: KnownFaults, cli: &Cli) -> bool {
    let started = Instant::now();
    let sums = Mutex::new(Sums::default());
    run_all(0..trials.len() as u64, |index| {
        let (scenario, seed) = &trials[index as usize];
        let outcome = std::panic::catch_unwind(|| run(scenario, *seed, bug, None));
        let mut sums = sums.lock().expect("nothing panics while this is held");
        let violation = match outcome {
            Ok(outcome) => sums.add((scenario.to_string(), *seed), outcome, &known),
            Err(_) => {
                sums.panics += 1;
                Some("\n  a panic".into())
            }
        };
        if let Some(violation) = violation {
            println!(
                "{scenario}: VIOLATION{violation}\n  replay: {}",
                command(scenario, *seed, bug)
            );
        }
        sums.runs += 1;
        if sums.runs.is_multiple_of(PROGRESS_EVERY) {
            println!(
                "sim hosts: {} of {} runs, {} violations",
                sums.runs,
                trials.len(),
                sums.violations()
            );
        }
        true
    });
    let sums = sums.into_inner().expect("every worker is done");
    let violations = sums.violations();
    let Sums { report, runs, panics, surprises, known: causes } = sums;
    let (_, from) = trials[0];
    for (cause, count) in causes {
        println!("{count:>9}  runs with a known fault: {cause}");
    }
    println!(
        "{report}sim hosts: {runs} runs from seed {from}, {violations} violations; {:.1} h of \
         virtual time in {:.1} s",
        report.lasted.as_secs_f64() / 3_600.0,
        started.elapsed().as_secs_f64()
    );
    let excused = Excuse::ALL.iter().map(|excuse| report.counted(excuse.counter())).sum();
    let agrees = surprises.is_empty() || accept(surprises, known, cli);
    bounds_excuses(excused, cli.excused_max) && agrees && panics == 0
}

/// Writes runs into the list of known faults if the command line asks for that, and says whether it
/// has done so.
fn accept(surprises: Vec<(Run, Symptoms)>, mut known: KnownFaults, cli: &Cli) -> bool {
    let Some(file) = &cli.known else { return false };
    let Some(cause) = &cli.accept else {
        println!("`--accept CAUSE` would make {} agree with these runs", file.display());
        return false;
    };
    for (run, symptoms) in surprises {
        known.accept(run, symptoms, cause);
    }
    if let Err(why) = fs::write(file, known.to_string()) {
        eprintln!("error: {}: {why}", file.display());
        return false;
    }
    println!("{} now agrees with these runs: review the change", file.display());
    true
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

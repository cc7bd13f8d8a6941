//! Named scenes on the command line: each is played with every seed.

use std::ops::Range;
use std::time::Instant;

use sim::{SCENES, deliveries};

/// Deliveries of one storm.
const DELIVERIES: u64 = 1_000_000;
/// The storm's name.
const STORM: &str = "deliveries";

/// Plays the directories with plain entries, and then with the objects of offices.
fn play_directories(seeds: Range<u64>) -> bool {
    let play =
        |seed| sim::directories::run(seed, None).and(sim::directories::offices::run(seed, None));
    let all: Vec<_> = seeds.clone().filter_map(|seed| Some((seed, play(seed).err()?))).collect();
    all.iter().for_each(|(seed, why)| println!("directory, seed {seed}: VIOLATION {why}"));
    println!("directory, seeds {seeds:?}: {} violations", all.len());
    all.is_empty()
}

/// Plays a scene, or all; whether each went as it must.
pub(crate) fn play(name: &str, seeds: Range<u64>, keep: bool) -> bool {
    if name == "directory" {
        return play_directories(seeds);
    }
    let scenes = SCENES.iter().filter(|(one, _)| name == "all" || *one == name);
    let scenes: Vec<_> = scenes.collect();
    let has_storm = name == "all" || name == STORM;
    if scenes.is_empty() && !has_storm {
        let names: Vec<&str> = SCENES.iter().map(|(name, _)| *name).collect();
        eprintln!(
            "error: no scene `{name}`; there are {}, {STORM}, directory, flapping, bills, all",
            names.join(", ")
        );
        return false;
    }
    let mut is_fine = true;
    for (name, scene) in scenes {
        for seed in seeds.clone() {
            let began = Instant::now();
            let outcome = scene(seed, keep);
            for line in outcome.trace.lines() {
                println!("{line}");
            }
            let drained =
                outcome.drained.map(|(marks, took)| format!(", {marks} marks in {took:?}"));
            println!(
                "{name}, seed {seed}: {} calls, {} answered, {} crossed and lost their site, {} at \
                 both sites, {} woken{}; {:?} in {:.1} s",
                outcome.calls,
                outcome.answered,
                outcome.survivors,
                outcome.split,
                outcome.grants[3],
                drained.unwrap_or_default(),
                outcome.lasted,
                began.elapsed().as_secs_f64()
            );
            if let Some(violation) = outcome.violation {
                is_fine = false;
                println!(
                    "VIOLATION {violation}\n  replay: cargo xtask sim --scenario {name} \
                     --replay {seed}"
                );
            }
        }
    }
    for seed in seeds.filter(|_| has_storm) {
        let began = Instant::now();
        match deliveries::run(seed, DELIVERIES) {
            Ok(storm) => {
                println!(
                    "{STORM}, seed {seed}: {storm:?} in {:.1} s",
                    began.elapsed().as_secs_f64()
                );
            }
            Err(why) => {
                is_fine = false;
                println!("{STORM}, seed {seed}: VIOLATION {why}");
            }
        }
    }
    is_fine
}

//! `cargo xtask bench busy-hour`: the hosts of `rehome init` with their defaults, beside two nodes
//! of Kamailio with the same duties.
//!
//! `docs/measured.md` has the method. A goal that is missed fails nothing, but a duty that a server
//! has not done does, because its figures would then look too good.

mod device;
mod duties;
mod figures;
mod kamailio;
mod load;
mod network;
mod options;
pub(super) mod provider;
mod rehome;
mod rig;
mod steady;
mod takeover;
mod usage;

use std::path::Path;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use serde_json::json;
use xtask::install::{self, Program};

use super::{scale, site};
use figures::Comparison;
pub(crate) use options::Options;
use options::Part;
use steady::Work;

/// The file under `bench/results/`.
pub(super) const RESULT: &str = "busy-hour.json";
/// The rate of the calls in the table of all benches. Two cores carry it with the relays.
pub(super) const HEADLINE_RATE: u32 = 100;
/// A call may take this many times the CPU time of Kamailio's.
pub(super) const CALL_GOAL: f64 = 1.3;

const NEEDED: &[Program] = &[install::PEER, install::RELAY, install::IP, install::CURL];
/// The limit of the unit `rehome-host`. A relay has four sockets for each call.
const OPEN_FILES: u64 = 65_536;

/// Runs the parts that are asked for, and prints a table for each.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    install::ensure(NEEDED)?;
    if options.has_keys() {
        install::ensure(&[install::PEER_PRESENCE])?;
    }
    raise_open_files().map_err(|error| format!("the limit of open files: {error}"))?;
    let program = site::program(root, options.program.clone());
    let mut failed = Vec::new();
    // A part that fails does not keep the later ones from running.
    let mut report = |name: String, measured: Result<Comparison, String>| {
        if let Err(problem) = measured.and_then(|it| publish(root, options, &name, &it)) {
            eprintln!("{name}: {problem}");
            failed.push(name);
        }
    };
    let steady = |work| steady::measure(root, &program, options, work);
    for part in &options.part {
        match part {
            Part::Rest => {
                for &phones in &options.phones {
                    report(format!("rest_{phones}"), steady(Work::Rest { phones }));
                }
            }
            Part::Calls => {
                for &rate in &options.rate {
                    report(format!("calls_{rate}"), steady(Work::Calls { rate }));
                }
            }
            Part::Sound => {
                let calls = options.sound_calls;
                report(format!("sound_{calls}"), steady(Work::Sound { calls }));
            }
            Part::Mix => {
                for &mix in &options.mix {
                    report(mix.name(), steady(Work::Mix(mix)));
                }
            }
            Part::Takeover => {
                let size = format!("{}_{}", options.takeover_phones, options.takeover_calls);
                for &victim in &options.kill {
                    let name = format!("takeover_{}_{size}", victim.name());
                    report(name, takeover::measure(&program, options, victim));
                }
            }
        }
    }
    if failed.is_empty() {
        return Ok(());
    }
    Err(format!("{} failed; `--keep FOLDER` keeps the servers' logs", failed.join(", ")))
}

fn raise_open_files() -> nix::Result<()> {
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, hard.min(OPEN_FILES), hard)
}

fn publish(root: &Path, options: &Options, name: &str, part: &Comparison) -> Result<(), String> {
    println!("\n{}", part.table(name));
    if options.json {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let result = json!({ "bench": "busy-hour", "cores": cores, name: part.json() });
        println!("{result}");
        scale::store(&root.join("bench/results").join(RESULT), &result)?;
    }
    if part.missed_duties.is_empty() {
        return Ok(());
    }
    let missed = part.missed_duties.join("\n  ");
    Err(format!("duties were missed; is the machine too busy for this size?\n  {missed}"))
}

//! The peak of one process by `limits.threads`. Each thread gets the same small share of a core, so
//! that a machine of two cores stands for a larger one.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use serde_json::json;
use xtask::folder::{Folder, write};
use xtask::ports;
use xtask::process::Server;

use super::callee::Callee;
use super::callers::{self, Pace};
use super::dialling::Dialling;
use super::{Rig, Share};
use crate::register::build;
use crate::spread::Spread;

const START_WITHIN: Duration = Duration::from_secs(30);

#[derive(Args)]
pub(crate) struct Options {
    /// The values of `limits.threads`; the others are compared with the first.
    #[arg(long, value_delimiter = ',', default_value = "1,2,4",
        value_parser = value_parser!(u8).range(1..=64))]
    threads: Vec<u8>,
    /// How often each is measured.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// Seconds that count in each round.
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u32).range(1..=120))]
    seconds: u32,
    /// Percent of one core that each thread gets.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u32).range(10..=100))]
    percent: u32,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it under bench/results/.
    #[arg(long)]
    json: bool,
}

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().map_or_else(|| build(root), Ok)?;
    let mut peaks = vec![Vec::new(); options.threads.len()];
    for _ in 0..options.rounds {
        for (threads, peaks) in options.threads.iter().zip(&mut peaks) {
            peaks.push(peak(root, &program, usize::from(*threads), options)?);
        }
    }
    let peaks: Vec<Spread> = peaks.into_iter().filter_map(Spread::of).collect();
    println!("\nthreads  calls/s (least to most)  against the first");
    let mut rows = Vec::new();
    for (threads, peak) in options.threads.iter().zip(&peaks) {
        println!("{threads:>7}  {:<23}  {:.2}", peak.text(0), peak.median / peaks[0].median);
        rows.push(json!({ "threads": threads, "calls_per_s": peak.json() }));
    }
    println!("Each thread had {} % of a core. The goal is 3 with 4 threads.", options.percent);
    if options.json {
        let all = json!({ "bench": "threads", "percent_of_core": options.percent, "rows": rows });
        println!("{all}");
        write(&root.join("bench/results"), "threads.json", &format!("{all}\n"))?;
    }
    Ok(())
}

fn peak(root: &Path, program: &Path, threads: usize, options: &Options) -> Result<f64, String> {
    let shares = (0..threads).map(|nth| Share::for_thread(options.percent, nth));
    let shares: Vec<Share> = shares.collect::<Result<_, _>>()?;
    let folder = Folder::new("bench-threads")?;
    let rig = Rig { root, folder: &folder.below("files")?, program, share: &shares[0] };
    let (callee, listen) = (Callee::new()?, ports::address()?);
    let command =
        rig.rehome(listen, callee.at, false, &format!("[limits]\nthreads = {threads}\n"))?;
    let server = Server::start_logged("rehome", command, &rig.folder.join("server.log"))?;
    let deadline = Instant::now() + START_WITHIN;
    while workers(&server).len() + 1 < threads {
        if Instant::now() > deadline {
            return Err(format!("Rehome has not started {threads} threads"));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    for (worker, share) in workers(&server).iter().zip(&shares[1..]) {
        share.take(worker)?;
    }
    let peak = callers::place(callee, listen, Dialling::Stranger, Pace::Waits, options.seconds)?
        .good_per_s;
    println!("{threads:>2} threads: {peak:.0} calls/s");
    Ok(peak)
}

/// The ids of the threads that work beside the main one. All others share the main one's time.
fn workers(server: &Server) -> Vec<String> {
    let tasks = std::fs::read_dir(format!("/proc/{}/task", server.id())).into_iter().flatten();
    let works = |task: &std::fs::DirEntry| {
        let name = std::fs::read_to_string(task.path().join("comm")).unwrap_or_default();
        matches!(name.trim(), "engine" | "sender")
    };
    tasks.flatten().filter(works).map(|task| task.file_name().to_string_lossy().into()).collect()
}

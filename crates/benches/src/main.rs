//! `cargo xtask bench`: figures as ratios against a peer in the same run, or against a bound; times
//! are never absolute promises.

mod application;
mod busy_hour;
mod call;
mod connections;
mod crossing;
mod dictionary;
mod feed;
mod load;
mod memory;
mod neighbours;
mod offices;
mod overload;
mod profile;
mod register;
mod scale;
mod site;
mod spread;
mod streams;
mod subscriptions;
mod table;
mod tenants;
mod tier;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, Subcommand, value_parser};
use xtask::{install, instructions, run};

#[derive(Parser)]
#[command(
    bin_name = "cargo xtask bench",
    about = "Without a command: Rehome beside Kamailio and Redis in one table, with the goals. It \
             takes about 15 minutes, and exits with 0 whether or not they are met.",
    args_conflicts_with_subcommands = true,
    after_help = "Examples:\n  cargo xtask bench --json\n  cargo xtask bench --stored --json\n  \
                  cargo xtask bench application\n  cargo xtask bench call\n  \
                  cargo xtask bench call --seconds 20 --json\n  \
                  cargo xtask bench crossing --short\n  \
                  sudo -E cargo xtask bench crossing --json\n  \
                  cargo xtask bench memory\n  cargo xtask bench memory --calls 1000000 --json\n  \
                  cargo xtask bench tier\n  cargo xtask bench tier --seconds 10 --json"
)]
struct Cli {
    #[command(subcommand)]
    what: Option<What>,
    #[command(flatten)]
    table: table::Options,
}

#[derive(Subcommand)]
enum What {
    /// CPU time per call with no application, one in Rust and one in Python; fails above the bound.
    #[command(after_help = "Examples:\n  cargo xtask bench application\n  \
                  cargo xtask bench application --rate 100 --seconds 10 --json")]
    Application(application::Options),
    /// The hosts of `rehome init` beside two Kamailio nodes with the same duties; root.
    ///
    /// It measures resting phones, calls, relayed sound and the death of a host, in network
    /// namespaces of its own. The hosts' files are in TMPDIR, which must be on a disk. A whole run
    /// takes about a quarter of an hour. The exit status is 1 if a server has missed a duty, and
    /// else 0, whether or not the goals are met.
    ///
    /// The part `mix` sizes hosts, also for desk phones with BLF keys. Its figures `whole_device_*`
    /// count the disk operations of all three hosts, and of whatever else writes to that disk.
    #[command(after_help = "Examples:\n  sudo -E cargo xtask bench busy-hour --json\n  \
                  sudo -E cargo xtask bench busy-hour --part mix --mix 5000:250:5:10\n  \
                  sudo -E cargo xtask bench busy-hour --part rest --phones 0,5000\n  \
                  sudo -E cargo xtask bench busy-hour --part calls --profile target/busy.perf\n  \
                  sudo -E cargo xtask bench busy-hour --part takeover --before /usr/bin/rehome")]
    BusyHour(busy_hour::Options),
    /// CPU and set-up time of a call beside Kamailio: in one process, at two sites, and deployed.
    ///
    /// Each round starts a fresh server, loads it with SIPp until its plateau, and counts the
    /// seconds after that. A whole run takes ten minutes and more. It ends with the ratios of each
    /// form of Rehome, and says whether they meet its goals. The exit status is 0 either way, and 1
    /// if a server could not be measured or sustained no round.
    #[command(after_help = "Examples:\n  cargo xtask bench call --json\n  \
                  cargo xtask bench call --rate 1600 --protected-rate 800 --rounds 5\n  \
                  cargo xtask bench call --only rehome --rate 1600 --profile target/call.perf")]
    Call(call::Options),
    /// Memory of an idle TLS connection beside Kamailio; CPU time per call over TCP, TLS and UDP.
    #[command(after_help = "Examples:\n  cargo xtask bench connections --json\n  \
                  cargo xtask bench connections --idle 1000 --rate 100 --rounds 1")]
    Connections(connections::Options),
    /// Lag, bytes, levels of protection, take-over and bulk activation between two sites; root.
    ///
    /// Two sites of 2 engines and 2 x 2 replicas in network namespaces, each with its etcd and
    /// NATS, SIPp on both ends, 40 ms between the sites. Whole, it takes about 6 minutes and
    /// fails above a bound.
    #[command(after_help = "Examples:\n  cargo xtask bench crossing --short\n  \
                  cargo xtask bench crossing --part levels --one-process\n  \
                  sudo -E cargo xtask bench crossing --json")]
    Crossing(crossing::Options),
    /// Trains the dictionary of batches from calls that SIPp sets up, under the next number.
    #[command(hide = true, override_usage = "cargo xtask dictionary [OPTIONS]")]
    Dictionary(dictionary::Options),
    /// A search and a page of the feed with a million stored calls and with a tenth of them.
    #[command(after_help = "Examples:\n  cargo xtask bench feed --json\n  \
                  cargo xtask bench feed --calls 200000")]
    Feed(feed::Options),
    /// Instructions of parse, step, put and print in a call, beside those of an earlier commit.
    ///
    /// A part that costs 5 % more is told, with the functions that grew most. The exit status is 0
    /// all the same.
    #[command(after_help = "Examples:\n  cargo xtask bench instructions\n  \
                  cargo xtask bench instructions --against main")]
    Instructions(instructions::Options),
    /// Memory of a steady call in a state process, alone and one of three; fails above the bound.
    #[command(after_help = "Examples:\n  cargo xtask bench memory\n  \
                  cargo xtask bench memory --calls 1000000 --json")]
    Memory {
        /// Steady calls, clones of real ones; with fewer, what the allocator holds ahead shows.
        #[arg(long, default_value_t = 200_000, value_parser = value_parser!(u64).range(10_000..))]
        calls: u64,
        /// An existing build of `rehome`, which is measured instead of a new one.
        #[arg(long, value_name = "FILE")]
        program: Option<PathBuf>,
        /// Prints JSON beside the table, and stores it under bench/results/.
        #[arg(long)]
        json: bool,
    },
    /// Goodput at 1, 2, 5 and 10 times the peak, beside Kamailio with `pipelimit`; root.
    ///
    /// Each server gets a fifth of a core, by a control group that is removed afterwards. It takes
    /// three to four minutes, and says which goals were missed.
    #[command(after_help = "Examples:\n  sudo -E cargo xtask bench overload --json\n  \
                  sudo -E cargo xtask bench overload --only rehome --seconds 40")]
    Overload(overload::Options),
    /// The highest rate of one process with 1, 2 and 4 threads of a fifth of a core each; root.
    #[command(after_help = "Examples:\n  sudo -E cargo xtask bench threads --json")]
    Threads(overload::threads::Options),
    /// CPU time per registration with a password, beside Kamailio; fails above the bound.
    #[command(after_help = "Examples:\n  cargo xtask bench register --json\n  \
                  cargo xtask bench register --rates 5000 --profile target/register.perf")]
    Register(register::Options),
    /// Delay, CPU and memory of calls to an echo bot, beside relayed calls; fails above the bound.
    #[command(after_help = "Examples:\n  cargo xtask bench streams --json")]
    Streams(streams::Options),
    /// CPU time per call with 1,000 tenants and with one; fails above the bound.
    #[command(after_help = "Examples:\n  cargo xtask bench tenants --json")]
    Tenants(tenants::Options),
    /// Changes, calls and the start with 10,000 tenants by API and with ten; fails above a bound.
    #[command(after_help = "Examples:\n  cargo xtask bench offices --json")]
    Offices(offices::Options),
    /// A tenant's waits while another uses every limit, and a large office; fails above a bound.
    #[command(after_help = "Examples:\n  cargo xtask bench neighbours --json")]
    Neighbours(neighbours::Options),
    /// CPU of a turn by held calls and partitions; memory beside Kamailio; rate by engines.
    #[command(after_help = "Examples:\n  cargo xtask bench scale --json\n  \
                  cargo xtask bench scale --part calls --calls 1000,100000\n  \
                  cargo xtask bench scale --part engines --engines 1,2,4,8")]
    Scale(scale::Options),
    /// Memory and database bytes per set-top box, and the time and CPU of telling all of them.
    #[command(after_help = "Examples:\n  cargo xtask bench subscriptions --json\n  \
                  cargo xtask bench subscriptions --boxes 100000 --per-s 4000")]
    Subscriptions(subscriptions::Options),
    /// CPU and time of a turn at the state tier with 1, 2 and 3 replicas, beside Redis.
    #[command(after_help = "Examples:\n  cargo xtask bench tier\n  \
                  cargo xtask bench tier --seconds 10 --json")]
    Tier {
        /// Seconds for each figure, dealt to three rounds.
        #[arg(long, default_value_t = 3.0)]
        seconds: f64,
        /// An existing build of `rehome`, which is measured instead of a new one.
        #[arg(long, value_name = "FILE")]
        program: Option<PathBuf>,
        /// Prints JSON beside the table, and stores it under bench/results/.
        #[arg(long)]
        json: bool,
    },
}

fn main() -> ExitCode {
    let root = xtask::root();
    let cli = Cli::parse();
    xtask::exit_code(prepare(&root, cli.what.as_ref()).and_then(|()| measure(&root, cli)))
}

/// Installs and builds what a bench needs.
fn prepare(root: &Path, what: Option<&What>) -> Result<(), String> {
    let has_flag = |flag: &str| std::env::args().any(|word| word.starts_with(flag));
    let build = || run::cargo(root, &["build", "--profile=dist", "--quiet", "-p", "rehome"], &[]);
    match what {
        _ if has_flag("--stored") => Ok(()),
        Some(What::Instructions(_) | What::Feed(_) | What::Neighbours(_)) => Ok(()),
        // The benches down to `overload` build their own program, unless they are given one.
        Some(What::Call(_)) => install::ensure(install::BENCH),
        Some(What::Application(_) | What::Offices(_)) => install::ensure(&[install::LOAD]),
        Some(What::Connections(_)) => install::ensure(install::CONNECTIONS),
        Some(What::Register(_)) => install::ensure(&[install::LOAD, install::PEER]),
        Some(What::Overload(_)) => {
            become_optimised(root)?;
            install::ensure(&[install::PEER])
        }
        Some(What::Dictionary(options)) if options.needs_servers() => {
            install::ensure(install::TEST)?;
            build()
        }
        Some(What::Dictionary(options)) if options.measure => become_optimised(root),
        Some(What::Dictionary(_)) => Ok(()),
        _ => {
            become_optimised(root)?;
            install::ensure(install::BENCH)?;
            if has_flag("--program") { Ok(()) } else { build() }
        }
    }
}

/// Replaces this process by an optimised build, because the clients of a bench count as well.
fn become_optimised(root: &Path) -> Result<(), String> {
    if !cfg!(debug_assertions) {
        return Ok(());
    }
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    Err(run::become_cargo(
        root,
        &["run", "--release", "--quiet", "-p", "benches", "--"],
        &arguments,
    ))
}

fn measure(root: &Path, Cli { what, table }: Cli) -> Result<(), String> {
    match what {
        None => table::run(root, &table),
        Some(What::Application(options)) => application::run(root, &options),
        Some(What::BusyHour(options)) => busy_hour::run(root, &options),
        Some(What::Call(options)) => call::run(root, &options),
        Some(What::Connections(options)) => connections::run(root, &options),
        Some(What::Crossing(options)) => crossing::run(root, &options),
        Some(What::Dictionary(options)) => dictionary::run(root, &options),
        Some(What::Feed(options)) => feed::run(root, &options),
        Some(What::Instructions(options)) => instructions::run(root, &options),
        Some(What::Memory { calls, program, json }) => {
            memory::run(root, &site::program(root, program), calls, json)
        }
        Some(What::Overload(options)) => overload::run(root, &options),
        Some(What::Threads(options)) => overload::threads::run(root, &options),
        Some(What::Streams(options)) => streams::run(root, &options),
        Some(What::Offices(options)) => offices::run(root, &options),
        Some(What::Neighbours(options)) => neighbours::run(root, &options),
        Some(What::Tenants(options)) => tenants::run(root, &options),
        Some(What::Register(options)) => register::run(root, &options),
        Some(What::Scale(options)) => scale::run(root, &options),
        Some(What::Subscriptions(options)) => subscriptions::run(root, &options),
        Some(What::Tier { seconds, program, json }) => {
            tier::run(root, &site::program(root, program), seconds, json)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Only a release runs the training, which is too late to learn of a renamed option.
    #[test]
    fn the_benches_know_each_load_of_the_training() {
        for load in xtask::TRAINING {
            let line = format!("bench {load} --rounds 1 --program rehome");
            assert!(Cli::try_parse_from(line.split(' ')).is_ok(), "{line}");
        }
    }
}

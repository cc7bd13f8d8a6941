//! Every chore of the project is `cargo xtask ...`: test, tidy, sim, bench, load, dictionary, wan,
//! try, soak, manual, package, install.
//!
//! `bench` and `dictionary` run in the crate `benches`, which uses the public modules.

pub mod folder;
pub mod install;
pub mod instructions;
pub mod load;
mod manual;
mod package;
pub mod ports;
pub mod process;
pub mod run;
mod sdk;
mod short_loop;
mod test;
mod tidy;
pub mod tier;
pub mod wan;

pub use package::pgo::TRAINING;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(
    about = "Chores of the Rehome project",
    after_help = "Examples:\n  cargo xtask test\n  cargo xtask test --full\n  \
                  cargo xtask test --quick\n  cargo xtask try balancer fitness::\n  \
                  cargo xtask test --only tidy\n  cargo xtask sim --seeds 1000\n  \
                  cargo xtask sim --replay 42\n  cargo xtask bench call\n  \
                  cargo xtask bench crossing --short\n  \
                  cargo xtask bench memory\n  cargo xtask bench tier\n  \
                  cargo xtask soak --minutes 30\n  \
                  cargo xtask load --help\n  \
                  cargo xtask wan --hosts a,b --delay-ms 40"
)]
struct Cli {
    #[command(subcommand)]
    chore: Chore,
}

#[derive(Subcommand)]
enum Chore {
    /// Runs all tests at a small size, installing what is missing; the one command that passes all
    /// tests.
    Test {
        /// The sizes that promises are measured at; writes a report under bench/results/.
        #[arg(long)]
        full: bool,
        /// Only the unit tests that need no root and no server; installs nothing, and names what
        /// it has left out.
        #[arg(long, conflicts_with_all = ["full", "only"])]
        quick: bool,
        /// Runs one step only; an unknown name lists the steps.
        #[arg(long)]
        only: Option<String>,
    },
    /// Builds only the named tests or program, incrementally, and runs that.
    Try(short_loop::Options),
    /// Checks dependency edges, purity of the cores, sizes and words.
    Tidy,
    /// Simulates two sites in virtual time.
    Sim {
        /// Arguments for the simulator; `cargo xtask sim --help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Measures; every figure is a ratio against a peer in the same run, or has a bound.
    #[command(disable_help_flag = true)]
    Bench {
        /// Arguments for the bench; `cargo xtask bench --help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Fills a site's state tier with clones of real calls, more than SIPp can hold.
    Load(load::Options),
    /// Trains the dictionary of batches from calls that SIPp sets up, under the next number.
    #[command(disable_help_flag = true)]
    Dictionary {
        /// Arguments for the training; `cargo xtask dictionary --help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Joins network namespaces by a network with delay, loss and cuts, for end-to-end tests; root.
    Wan(wan::Options),
    /// Kills, pauses and cuts parts of two sites under calls, and looks for losses and leaks; root.
    Soak(test::soak::Options),
    /// Builds the manual as a site with search, in target/manual/site.
    Manual,
    /// Makes a Debian package and its checksum.
    Package(package::Options),
    /// Installs the programs that the tests need.
    Install,
}

/// Does the chore that the command line names.
pub fn main() -> ExitCode {
    let root = root();
    let outcome = match Cli::parse().chore {
        Chore::Test { full, quick, only } => {
            let form = match (full, quick) {
                (true, _) => test::Form::Full,
                (_, true) => test::Form::Quick,
                _ => test::Form::Short,
            };
            return test::run(&root, form, only.as_deref());
        }
        Chore::Try(options) => short_loop::run(&root, &options),
        Chore::Tidy => tidy::run(&root),
        Chore::Sim { arguments } => run::cargo(
            &root,
            &["run", "--release", "--quiet", "-p", "rehome-sim", "--"],
            &arguments,
        ),
        Chore::Bench { arguments } => become_benches(&root, &[], &arguments),
        Chore::Load(options) => load::run(&options),
        Chore::Dictionary { arguments } => become_benches(&root, &["dictionary"], &arguments),
        Chore::Wan(options) => wan::run(&options),
        Chore::Soak(options) => test::soak::run(&root, &options),
        Chore::Manual => manual::build(&root),
        Chore::Package(options) => package::run(&root, &options),
        Chore::Install => {
            install::ensure(install::TEST).and_then(|()| install::ensure(install::BENCH))
        }
    };
    exit_code(outcome)
}

/// Prints the error of a chore, if it has one.
pub fn exit_code(outcome: Result<(), String>) -> ExitCode {
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::FAILURE
        }
    }
}

fn become_benches(root: &Path, first: &[&str], arguments: &[String]) -> Result<(), String> {
    let cargo = [&["run", "--quiet", "--package", "benches", "--"], first].concat();
    Err(run::become_cargo(root, &cargo, arguments))
}

/// The workspace root, two folders above this crate.
pub fn root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).map_or_else(|| PathBuf::from("."), Path::to_path_buf)
}

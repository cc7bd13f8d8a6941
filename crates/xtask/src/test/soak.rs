//! `cargo xtask soak`: the end-to-end test `soak::d55_*`, with sizes and a seed of one's own. With
//! `--hosts` it is the test `deployment::soak::*`.
//!
//! It runs what `cargo xtask test` has built, so that nothing is compiled a second time.

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use clap::{Args, value_parser};
use nix::unistd::Uid;

use super::programs;
use crate::install;

/// The callee remembers some kilobytes of each call until the end of the run.
const CALLS_MAX: u64 = 1_000_000;
/// The phones of `--hosts` remember each message, and write it to a file.
const MINUTES_ON_HOSTS_MAX: u64 = 480;

/// How long, and how hard.
#[derive(Args)]
#[command(after_help = "It exits with 1 when a call is lost against docs/promises.md, when \
                  records differ from calls, or when memory or open files grow. Memory is judged \
                  in runs of 6 minutes and more. With --hosts it exits with 1 when a UDP call is \
                  lost, or silent for more than 3 s.\n\nExamples:\n  \
                  sudo -E cargo xtask soak --minutes 30\n  \
                  sudo -E cargo xtask soak --minutes 5 --every 10 --seed 42\n  \
                  sudo -E cargo xtask soak --minutes 60 --program target/dist/rehome\n  \
                  sudo -E cargo xtask soak --hosts --minutes 15\n  \
                  sudo -E cargo xtask soak --hosts --faults a-loses-uplink,link-hiccup")]
pub(crate) struct Options {
    /// For how long calls are placed. Without it, --hosts plays each fault once.
    #[arg(long, value_parser = value_parser!(u64).range(1..=10_080))]
    #[arg(required_unless_present = "hosts")]
    minutes: Option<u64>,
    /// Runs the hosts of `rehome init`, with BGP, relays, and phones that judge their sound.
    #[arg(long, conflicts_with_all = ["rate", "every", "one_process"])]
    hosts: bool,
    /// Plays only these faults of --hosts, in this order; an unknown name lists them.
    #[arg(long, value_name = "NAME,...", requires = "hosts")]
    faults: Option<String>,
    /// Decides the faults and their order; a new one if there is none.
    #[arg(long)]
    seed: Option<u64>,
    /// New calls a second.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..=2_000))]
    rate: u64,
    /// Seconds from one fault to the next.
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    #[arg(value_parser = value_parser!(u64).range(1..))]
    every: u64,
    /// Each site is one process of role `all`, in place of many with etcd and NATS.
    #[arg(long)]
    one_process: bool,
    /// The program to run, in place of the one that is built for the tests.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Prints JSON after the report, and stores it under bench/results/.
    #[arg(long)]
    json: bool,
}

/// The test that is a soak.
struct Test {
    program: &'static str,
    name: &'static str,
    /// Where `--json` stores its report.
    result: &'static str,
}

const OF_SITES: Test =
    Test { program: "rehome-e2e", name: "soak::d55", result: "bench/results/soak.json" };
const OF_HOSTS: Test = Test {
    program: "rehome-phones",
    name: "deployment::soak::",
    result: "bench/results/soak-hosts.json",
};

impl Options {
    fn check_size(&self) -> Result<(), String> {
        let minutes = self.minutes.unwrap_or_default();
        if self.hosts && minutes > MINUTES_ON_HOSTS_MAX {
            return Err(format!("a soak of --hosts lasts at most {MINUTES_ON_HOSTS_MAX} minutes"));
        }
        if minutes * 60 * self.rate > CALLS_MAX {
            return Err(format!(
                "a soak places at most {CALLS_MAX} calls: lower --rate or --minutes"
            ));
        }
        Ok(())
    }

    /// The options that play the same faults again.
    fn repeated_with(&self, seed: u64) -> String {
        let mut words = vec![format!("--seed {seed}")];
        words.extend(self.minutes.map(|minutes| format!("--minutes {minutes}")));
        if self.hosts {
            words.push("--hosts".into());
            words.extend(self.faults.as_ref().map(|names| format!("--faults {names}")));
        } else {
            words.push(format!("--rate {} --every {}", self.rate, self.every));
            words.extend(self.one_process.then(|| "--one-process".into()));
        }
        words.join(" ")
    }
}

/// Runs the soak, which prints its progress and its report.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let Options { minutes, hosts, faults, seed, rate, every, one_process, program, json } = options;
    options.check_size()?;
    let soak = if *hosts { OF_HOSTS } else { OF_SITES };
    if !Uid::effective().is_root() {
        return Err("the networks of the sites take root: sudo -E cargo xtask soak".to_owned());
    }
    let whole = |file: &PathBuf| {
        file.canonicalize().map_err(|error| format!("--program {}: {error}", file.display()))
    };
    let program = program.as_ref().map(whole).transpose()?;
    install::ensure(install::TEST)?;
    install::ensure_nats(root)?;
    let tests = programs::build(root)?;
    let test = tests.iter().find(|test| test.name() == soak.program);
    let mut command = test.ok_or("cargo has built no end-to-end tests")?.command();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let seed = seed.unwrap_or(now.as_secs());
    let sizes = [("SEED", seed), ("RATE", *rate), ("EVERY", *every)];
    let report = root.join(format!("target/soak-{}.json", std::process::id()));
    command
        .args([soak.name, "--nocapture", "--quiet"])
        .env("REHOME_XTASK", root.join("target/quick/xtask"))
        .env("REHOME_SOAK_JSON", &report)
        .env("REHOME_SOAK_ONE_PROCESS", one_process.to_string())
        .envs(minutes.map(|minutes| ("REHOME_SOAK_SECONDS", (minutes * 60).to_string())))
        .envs(faults.as_ref().map(|names| ("REHOME_SOAK_FAULTS", names)))
        .envs(sizes.map(|(name, value)| (format!("REHOME_SOAK_{name}"), value.to_string())))
        .envs(program.map(|program| ("REHOME_PROGRAM", program)));
    let status = command.status().map_err(|error| format!("the soak did not start: {error}"))?;
    let again = options.repeated_with(seed);
    let text = std::fs::read_to_string(&report)
        .map_err(|_| format!("the soak broke off before its report; its faults are `{again}`"))?;
    let _gone = std::fs::remove_file(&report);
    if *json {
        print!("{text}");
        std::fs::write(root.join(soak.result), text)
            .map_err(|error| format!("{}: {error}", soak.result))?;
    }
    if status.success() {
        Ok(())
    } else {
        Err(format!("the soak failed; its faults are `{again}`"))
    }
}

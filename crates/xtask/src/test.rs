//! `cargo xtask test`: every kind of test, in order of cost, one line a step and a table at the
//! end.

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use nix::unistd::Uid;

use crate::{bench, install, run, sdk, tidy};

mod author;
mod programs;
pub(crate) mod soak;
mod times;
mod turns;

use turns::Turns;

/// What clippy, rustdoc and the tests are built with: of one profile, build scripts, C libraries
/// and macros are compiled once for all of them.
const PROFILE: &str = "quick";
/// Seeds of the simulator in the short form: the same ones, so that a change is judged by itself.
const SEEDS: &[&str] = &["--seeds", "1000", "--from", "10000"];
/// Fresh ones in the full form.
const SEEDS_FULL: &str = "5000";
/// Of two sites of many replicas: the same ones in both forms.
const WIDE_FROM: &str = "10000";
const WIDE_SEEDS: &str = "100";
const WIDE_SEEDS_FULL: &str = "1000";
/// Of the mixed world, and of its hour of flapping links: the same ones in both forms.
const MIXED_SEEDS: &[&str] = &["--world", "mixed", "--seeds", "100", "--from", "0"];
const FLAPPING_SEEDS: &[&str] = &["--scenario", "flapping", "--seeds", "2", "--from", "0"];
/// Property tests, too, draw the same cases in each short run, and fresh ones in the full form.
const PROPERTY_SEED: &str = "10000";
/// Storms of deliveries in the full form.
const STORMS_FULL: &str = "1";
/// Places of the machine for the end-to-end tests of the short form, by processor: most of them
/// wait most of the time. The full form measures, one test at a time.
const PLACES_BY_CPU: usize = 3;
/// End-to-end tests that begin before the others, as they take longest or load the machine most, by
/// the beginning of their names, and the places that each takes.
const FIRST: &[(&str, usize)] = &[
    // Two dozen phones.
    ("real_phones", 3),
    // It judges gaps in the sound, and a phone that waits for a processor makes one of its own.
    ("relayed::", 8),
    // A browser and ten phones make sound in real time.
    ("connected::", 8),
    // All its boxes must subscribe at site 1. On a busy machine, some end up at site 2.
    ("boxes::", 8),
    ("wan_returns::", 2),
    // It judges how fast calls are set up while very many others wake.
    ("bulk_wake::d32", 5),
    // It judges what engines do within some milliseconds.
    ("order::requests", 8),
    ("wall_clocks::", 2),
    ("state_tier::two_partitions", 2),
    ("disaster::", 1),
    ("sweep::", 1),
    // A dozen processes each. An engine that waits for a processor loses calls to the other site.
    ("many_sites::", 3),
    ("soak::d55", 3),
    ("upgrade::", 2),
    ("state_tier::", 2),
    ("tier_network::", 2),
    ("wan_sites::d30", 3),
    ("wan_sites::", 2),
    ("night::the_shipped", 1),
    // A browser.
    ("console::", 2),
    // It strips and packs the program.
    ("package::the_", 2),
];
/// Tests that need a program which only the full form builds or installs, by the beginning of their
/// names, and the variable that may name such a program for the short form.
const FULL_ONLY: &[(&str, &str)] = &[
    ("storage::tests::a_bucket_conforms", "REHOME_RCLONE"),
    ("package::installed::", "REHOME_DEBIAN"),
    ("sctp::in_a_guest", "REHOME_KERNEL"),
    ("bounds::older_replicas", "REHOME_OLDER"),
    ("upgrade::d44_sites_of_two_versions", "REHOME_OLDER"),
];
/// Where the full form leaves its figures.
const REPORT: &str = "bench/results/test-full.txt";

struct Step {
    name: &'static str,
    what: &'static str,
    /// Only with `--full`.
    full_only: bool,
    run: fn(&Path, bool) -> Result<(), String>,
}

const STEPS: &[Step] = &[
    Step {
        name: "install",
        what: "programs that tests drive",
        full_only: false,
        run: install_step,
    },
    Step { name: "fmt", what: "formatting", full_only: false, run: fmt },
    Step { name: "tidy", what: "edges, purity, sizes, words", full_only: false, run: tidy_step },
    Step {
        name: "sdk",
        what: "the packages for Python and TypeScript",
        full_only: false,
        run: sdk_step,
    },
    Step { name: "clippy", what: "lints as errors", full_only: false, run: clippy },
    Step { name: "deny", what: "bans, licences, sources", full_only: true, run: deny },
    Step { name: "doc", what: "documentation without warnings", full_only: false, run: doc },
    Step {
        name: "author",
        what: "a git dependency and the packed crates, outside the checkout",
        full_only: false,
        run: author::step,
    },
    Step {
        name: "build",
        what: "everything that the next steps run, once",
        full_only: false,
        run: build,
    },
    Step { name: "unit", what: "unit, flow, corpus and model tests", full_only: false, run: unit },
    Step {
        name: "relays",
        what: "media and taps with newer rtpengines",
        full_only: true,
        run: relays,
    },
    Step {
        name: "count",
        what: "instructions of a call, beside the commit before",
        full_only: false,
        run: bench::instructions::step,
    },
    Step {
        name: "sim",
        what: "two sites from fresh seeds, faults, planted bugs",
        full_only: false,
        run: sim,
    },
    Step { name: "e2e", what: "real processes, SIPp on both ends", full_only: false, run: e2e },
    Step {
        name: "demo",
        what: "`rehome demo`, and one broken promise",
        full_only: false,
        run: demo,
    },
];

/// Runs the steps, all of them even after a failure, and prints the table.
pub(crate) fn run(root: &Path, full: bool, only: Option<&str>) -> ExitCode {
    if let Some(name) = only
        && !STEPS.iter().any(|step| step.name == name)
    {
        let names: Vec<&str> = STEPS.iter().map(|step| step.name).collect();
        eprintln!("error: no step `{name}`; the steps are {}", names.join(", "));
        return ExitCode::FAILURE;
    }
    let is_report = full && only.is_none();
    if is_report && let Err(error) = std::fs::write(root.join(REPORT), "") {
        eprintln!("error: {REPORT}: {error}");
        return ExitCode::FAILURE;
    }
    let chosen =
        STEPS.iter().filter(|step| only.map_or(full || !step.full_only, |name| name == step.name));
    let mut outcomes = Vec::new();
    for step in chosen {
        println!("\n==> {}: {}", step.name, step.what);
        let started = Instant::now();
        let outcome = (step.run)(root, full);
        if let Err(problem) = &outcome {
            println!("error: {problem}");
        }
        outcomes.push((step.name, outcome.is_ok(), started.elapsed()));
    }
    if !left_out(full).is_empty() {
        println!("\nnot run without --full: {}", left_out(full).join(", "));
    }
    report(root, is_report, &outcomes)
}

/// Adds to the report, to which the end-to-end tests have written their figures.
fn append(file: &Path, text: &str) -> std::io::Result<()> {
    std::fs::OpenOptions::new().append(true).open(file)?.write_all(text.as_bytes())
}

fn report(root: &Path, is_report: bool, outcomes: &[(&str, bool, Duration)]) -> ExitCode {
    let mut table = String::from("\nstep      outcome  seconds\n");
    for (name, passed, took) in outcomes {
        let word = if *passed { "passed" } else { "FAILED" };
        table.push_str(&format!("{name:<9} {word:<8} {:>7.1}\n", took.as_secs_f64()));
    }
    let failed = outcomes.iter().filter(|(_, passed, _)| !passed).count();
    print!("{table}");
    println!("{} passed, {failed} failed", outcomes.len() - failed);
    if is_report && let Err(error) = append(&root.join(REPORT), &table) {
        eprintln!("error: {REPORT}: {error}");
        return ExitCode::FAILURE;
    }
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn install_step(root: &Path, full: bool) -> Result<(), String> {
    install::ensure(install::TEST)?;
    install::ensure(install::PACKAGE)?;
    install::ensure_nats(root)?;
    if full {
        install::ensure_rclone(root)?;
        install::ensure_debian(root)?;
        install::ensure_kernel(root)?;
    }
    install::ensure_phones(root)?;
    sdk::ensure_tools(root)
}

fn sdk_step(root: &Path, _: bool) -> Result<(), String> {
    sdk::check(root)
}

fn fmt(root: &Path, _: bool) -> Result<(), String> {
    run::cargo(root, &["fmt", "--all", "--check"], &[])
}

fn tidy_step(root: &Path, _: bool) -> Result<(), String> {
    tidy::run(root)
}

fn clippy(root: &Path, _: bool) -> Result<(), String> {
    let all = ["clippy", "--profile", PROFILE, "--quiet", "--workspace", "--all-targets"];
    run::cargo(root, &all, &["--locked", "--", "-D", "warnings"].map(str::to_owned))
}

fn deny(root: &Path, _: bool) -> Result<(), String> {
    if run::cargo(root, &["deny", "--version"], &[]).is_err() {
        println!("installing: cargo install --locked cargo-deny");
        run::cargo(root, &["install", "--quiet", "--locked", "cargo-deny"], &[])?;
    }
    run::cargo(root, &["deny", "check", "bans", "licenses", "sources"], &[])
}

fn doc(root: &Path, _: bool) -> Result<(), String> {
    let mut command = run::cargo_command();
    command
        .args([
            "doc",
            "--profile",
            PROFILE,
            "--quiet",
            "--workspace",
            "--no-deps",
            "--document-private-items",
            "--locked",
        ])
        .env("RUSTDOCFLAGS", "-D warnings")
        .current_dir(root);
    run::finish(command)
}

/// Builds everything that the next steps run: one build of one set of packages, so that nothing
/// is built twice. The full form measures, and wants what is released beside it.
fn build(root: &Path, full: bool) -> Result<(), String> {
    programs::build(root)?;
    if !full {
        return Ok(());
    }
    let programs = ["build", "--release", "--quiet", "--workspace", "--bins", "--locked"];
    run::cargo(root, &programs, &["--examples".to_owned()])
}

/// Everything but the end-to-end tests, which want the machine for themselves.
fn unit(root: &Path, full: bool) -> Result<(), String> {
    let began = Instant::now();
    let (mut all, mut failed) = (Vec::new(), Vec::new());
    for test in programs::build(root)?.iter().filter(|test| !test.is_end_to_end()) {
        let mut command = test.command();
        command.env("REHOME_TEST_SIZE", size(full));
        if !full {
            command.env("PROPTEST_RNG_SEED", PROPERTY_SEED);
            command.args(left_out(full).into_iter().flat_map(|name| ["--skip", name]));
        }
        let (took, status) = times::run(&test.name(), command, limit(full))?;
        if !status.success() {
            failed.push(format!("{} failed: {status}", took.name));
        }
        all.push(took);
    }
    print!("{}", times::table(all, began.elapsed()));
    if !failed.is_empty() {
        return Err(failed.join("\nerror: "));
    }
    let documented = ["test", "--profile", PROFILE, "--quiet", "--workspace", "--doc", "--locked"];
    run::cargo(root, &documented, &[])
}

/// How long a test program may run before it counts as hung, and is killed.
fn limit(full: bool) -> Duration {
    Duration::from_mins(if full { 240 } else { 12 })
}

/// Runs the tests that drive a relay again, with the rtpengine of Debian 13 and of Debian unstable.
fn relays(root: &Path, _: bool) -> Result<(), String> {
    let tests = programs::build(root)?;
    let test = tests.iter().find(|test| test.name() == "node-node");
    for suite in ["trixie", "sid"] {
        let mut path = install::ensure_rtpengine(root, suite)?.into_os_string();
        path.push(":");
        path.push(std::env::var_os("PATH").unwrap_or_default());
        let mut command = test.ok_or("cargo has built no tests of `node`")?.command();
        command.env("PATH", path).args(["media::tests::", "tap::tests::"]);
        run::finish(command).map_err(|error| format!("with the rtpengine of {suite}: {error}"))?;
    }
    Ok(())
}

/// The size that tests run at, as `REHOME_TEST_SIZE` names it.
fn size(full: bool) -> &'static str {
    if full { "full" } else { "short" }
}

/// The tests that would have nothing to run against.
fn left_out(full: bool) -> Vec<&'static str> {
    let lacking = FULL_ONLY.iter().filter(|(_, named)| !full && std::env::var_os(named).is_none());
    lacking.map(|(name, _)| *name).collect()
}

fn sim(root: &Path, full: bool) -> Result<(), String> {
    let mut fresh = programs::program(root, full, "sim");
    if full {
        fresh.args(["--seeds", SEEDS_FULL]);
    } else {
        fresh.args(SEEDS);
    }
    run::finish(fresh)?;
    let mut wide = programs::program(root, full, "sim");
    wide.args(["--world", "wide", "--from", WIDE_FROM]);
    wide.args(["--seeds", if full { WIDE_SEEDS_FULL } else { WIDE_SEEDS }]);
    run::finish(wide)?;
    for seeds in [MIXED_SEEDS, FLAPPING_SEEDS] {
        let mut mixed = programs::program(root, full, "sim");
        mixed.args(seeds);
        run::finish(mixed)?;
    }
    if full {
        // Duplicated, reordered and stale deliveries, a million of each seed.
        let mut storm = programs::program(root, full, "sim");
        storm.args(["--scenario", "deliveries", "--seeds", STORMS_FULL, "--from", "0"]);
        run::finish(storm)?;
    }
    let mut planted = programs::program(root, full, "sim");
    planted.arg("--prove-the-tester");
    run::finish(planted)
}

fn e2e(root: &Path, full: bool) -> Result<(), String> {
    let mut tests = if full { programs::build_released(root)? } else { programs::build(root)? };
    tests.retain(programs::Test::is_end_to_end);
    let mut environment = vec![("REHOME_TEST_SIZE", size(full).into())];
    if full {
        environment.push(("REHOME_TEST_REPORT", root.join(REPORT).into()));
    } else {
        environment.push(("REHOME_XTASK", root.join("target/quick/xtask").into()));
    }
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    // A network of its own takes root.
    let is_one_by_one = full || !Uid::effective().is_root();
    let places = if is_one_by_one { 1 } else { PLACES_BY_CPU * cpus };
    let logs = root.join("target/e2e");
    let (left_out, limit) = (left_out(full), limit(full));
    Turns { places, first: FIRST, left_out, environment, logs, limit }.run(&tests)
}

fn demo(root: &Path, full: bool) -> Result<(), String> {
    let calls = if full { "200" } else { "60" };
    let demo = || {
        let mut command = programs::program(root, full, "rehome");
        command.args(["demo", "--json", "--calls", calls]);
        command
    };
    let broken = || demo().arg("--break-promise").output();
    let broken = std::thread::scope(|scope| {
        // The full form measures, and nothing runs beside it.
        let beside = (!full).then(|| scope.spawn(broken));
        run::finish(demo())?;
        let output = match beside {
            Some(beside) => beside.join().expect("it waits for a process and does nothing else"),
            None => broken(),
        };
        output.map_err(|error| format!("`rehome demo` did not start: {error}"))
    })?;
    println!("and with a promise broken on purpose, which must be noticed:");
    print!("{}", String::from_utf8_lossy(&broken.stdout));
    print!("{}", String::from_utf8_lossy(&broken.stderr));
    if broken.status.success() {
        return Err("`rehome demo --break-promise` exited 0".to_owned());
    }
    Ok(())
}

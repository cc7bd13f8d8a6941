//! `cargo xtask test`: every kind of test, one line a step and a table at the end.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use nix::unistd::Uid;

use crate::{install, instructions, manual, run, sdk, tidy};

mod author;
mod background;
mod choice;
mod idle;
mod lists;
mod panics;
mod programs;
mod sim;
pub(crate) mod soak;
mod times;
mod turns;
mod unit;

use choice::Case;
use turns::Turns;

/// What clippy, rustdoc and the tests are built with: of one profile, build scripts, C libraries
/// and macros are compiled once for all of them.
const PROFILE: &str = "quick";
/// Where the full form leaves its figures.
const REPORT: &str = "bench/results/test-full.txt";

/// How much is tested. Each form has all that the one before it has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Form {
    /// Needs no root and installs nothing.
    Quick,
    Short,
    /// The sizes at which the promises are measured.
    Full,
}

/// What the steps of one run share.
struct Run<'a> {
    root: &'a Path,
    form: Form,
    /// All steps of the form run, not only one.
    is_whole: bool,
    background: background::Background,
    tests: OnceCell<Result<Vec<programs::Test>, String>>,
    /// Steps and tests that did not run, by the reason.
    left_out: RefCell<BTreeMap<String, BTreeSet<&'static str>>>,
}

impl Run<'_> {
    fn is_full(&self) -> bool {
        self.form == Form::Full
    }

    /// The test programs. Cargo is asked once, because steps in the background hold its lock later.
    fn tests(&self) -> Result<Vec<programs::Test>, String> {
        self.tests.get_or_init(|| programs::build(self.root)).clone()
    }

    /// The size that tests run at, as `REHOME_TEST_SIZE` names it.
    fn size(&self) -> &'static str {
        if self.is_full() { "full" } else { "short" }
    }

    /// How long a test program may run before it counts as hung, and is killed.
    fn limit(&self) -> Duration {
        Duration::from_mins(if self.is_full() { 240 } else { 12 })
    }

    /// Whether the test runs. If it does not, the end of the run says so.
    fn takes(&self, case: &Case) -> bool {
        // Without the variable, tests look for the corpora beside the checkout.
        let has_corpora = || self.root.with_file_name("shared").join("corpora").is_dir();
        let is_set = |name: &str| {
            std::env::var_os(name).is_some() || name == choice::CORPORA && has_corpora()
        };
        let Some((why, entry)) = case.left_out(self.form, is_set) else { return true };
        self.leave_out(&why, entry.trim_end_matches('$'));
        false
    }

    fn leave_out(&self, why: &str, what: &'static str) {
        self.left_out.borrow_mut().entry(why.into()).or_default().insert(what);
    }
}

struct Step {
    name: &'static str,
    what: &'static str,
    /// The smallest form that has it.
    from: Form,
    run: fn(&Run) -> Result<(), String>,
}

const STEPS: &[Step] = &[
    Step {
        name: "install",
        what: "programs that tests drive",
        from: Form::Short,
        run: |run| install_step(run.root, run.is_full()),
    },
    Step { name: "fmt", what: "formatting", from: Form::Quick, run: |run| fmt(run.root) },
    Step {
        name: "tidy",
        what: "edges, purity, sizes, words",
        from: Form::Quick,
        run: |run| tidy::run(run.root),
    },
    Step {
        name: "sdk",
        what: "the packages for Python and TypeScript",
        from: Form::Short,
        run: |run| sdk::check(run.root),
    },
    Step {
        name: "manual",
        what: "the manual as a site",
        from: Form::Short,
        run: |run| manual::build(run.root),
    },
    Step {
        name: "deny",
        what: "bans, licences, sources",
        from: Form::Full,
        run: |run| deny(run.root),
    },
    Step {
        name: "build",
        what: "everything that the next steps run, once",
        from: Form::Quick,
        run: build,
    },
    Step {
        name: "pages",
        what: "links, and the commands and files of the guide",
        from: Form::Short,
        run: |run| {
            run.tests()?;
            manual::check(run.root, programs::program(run.root, false, "rehome").get_program())
        },
    },
    Step {
        name: "count",
        what: "instructions of a call, beside the committed figure",
        from: Form::Short,
        run: count,
    },
    Step {
        name: "unit",
        what: "unit, flow, corpus and model tests",
        from: Form::Quick,
        run: unit::step,
    },
    Step {
        name: "benches",
        what: "unit tests of the benches",
        from: Form::Full,
        run: |run| run::cargo(run.root, &["test", "--locked", "-p=benches", "--bin=benches"], &[]),
    },
    Step {
        name: "relays",
        what: "media and taps with newer rtpengines",
        from: Form::Full,
        run: |run| relays(run.root),
    },
    Step { name: "e2e", what: "real processes, SIPp on both ends", from: Form::Short, run: e2e },
    Step {
        name: "clippy",
        what: "lints as errors",
        from: Form::Short,
        run: |run| clippy(run.root),
    },
    Step {
        name: "doc",
        what: "documentation without warnings",
        from: Form::Full,
        run: |run| doc(run.root),
    },
    Step {
        name: "author",
        what: "a git dependency and the packed crates, outside the checkout",
        from: Form::Short,
        run: |run| author::step(run.root, run.is_full()),
    },
    Step {
        name: "sim",
        what: "whole sites in virtual time, with faults and planted bugs",
        from: Form::Short,
        run: sim::step,
    },
    Step {
        name: "demo",
        what: "`rehome demo`, and one broken promise",
        from: Form::Short,
        run: |run| demo(run.root, run.is_full()),
    },
];

/// Runs the steps, all of them even after a failure, and prints the table.
pub(crate) fn run(root: &Path, form: Form, only: Option<&str>) -> ExitCode {
    if let Some(name) = only
        && !STEPS.iter().any(|step| step.name == name)
    {
        let names: Vec<&str> = STEPS.iter().map(|step| step.name).collect();
        eprintln!("error: no step `{name}`; the steps are {}", names.join(", "));
        return ExitCode::FAILURE;
    }
    let is_report = form == Form::Full && only.is_none();
    if is_report && let Err(error) = std::fs::write(root.join(REPORT), "") {
        eprintln!("error: {REPORT}: {error}");
        return ExitCode::FAILURE;
    }
    let (background, tests, left_out) = Default::default();
    let run = Run { root, form, is_whole: only.is_none(), background, tests, left_out };
    if run.is_whole && form == Form::Short {
        // The build begins beside the first steps, which mostly wait for downloads. Its outcome is
        // dropped, because the step `build` waits for cargo's lock and then builds what is left.
        let root = root.to_owned();
        std::thread::spawn(move || programs::build(&root));
    }
    let mut outcomes = Vec::new();
    let mut problems = Vec::new();
    for step in STEPS.iter().filter(|step| only.is_none_or(|name| name == step.name)) {
        if run.is_whole && form < step.from {
            let why = if step.from == Form::Full { "with --full" } else { "without --quick" };
            run.leave_out(&format!("steps that run {why}"), step.name);
            continue;
        }
        println!("\n==> {}: {}", step.name, step.what);
        let started = Instant::now();
        let outcome = run.background.report(root, step.name).unwrap_or_else(|| (step.run)(&run));
        if let Err(problem) = &outcome {
            println!("error: {problem}");
            problems.push(format!("error in {}: {problem}", step.name));
        }
        outcomes.push((step.name, outcome.is_ok(), started.elapsed()));
    }
    for (why, names) in run.left_out.take() {
        println!("\nleft out ({why}):\n  {}", Vec::from_iter(names).join("\n  "));
    }
    // The end of a long log is what people read, and often all that CI keeps.
    for problem in problems {
        println!("\n{problem}");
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
        install::ensure_pipecat(root)?;
        install::ensure_debian(root)?;
        install::ensure_kernel(root)?;
    }
    install::ensure_phones(root)?;
    sdk::ensure_tools(root)
}

fn fmt(root: &Path) -> Result<(), String> {
    run::cargo(root, &["fmt", "--all", "--check"], &[])
}

fn clippy(root: &Path) -> Result<(), String> {
    let all = ["clippy", "--profile", PROFILE, "--quiet", "--workspace", "--all-targets"];
    run::cargo(root, &all, &["--locked", "--", "-D", "warnings"].map(str::to_owned))
}

fn deny(root: &Path) -> Result<(), String> {
    if run::cargo(root, &["deny", "--version"], &[]).is_err() {
        println!("installing: cargo install --locked cargo-deny");
        run::cargo(root, &["install", "--quiet", "--locked", "cargo-deny"], &[])?;
    }
    run::cargo(root, &["deny", "check", "bans", "licenses", "sources"], &[])
}

fn doc(root: &Path) -> Result<(), String> {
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
fn build(run: &Run) -> Result<(), String> {
    run.tests()?;
    if !run.is_full() {
        return Ok(());
    }
    let programs = ["build", "--profile=dist", "--quiet", "--workspace", "--bins", "--locked"];
    run::cargo(run.root, &programs, &["--examples".to_owned()])
}

fn count(run: &Run) -> Result<(), String> {
    if !instructions::step(run.root)? {
        run.leave_out("no figure for this compiler, and no commit to compare with", "count");
    }
    Ok(())
}

/// Runs the tests that drive a relay again, with the rtpengine of Debian 13 and of Debian unstable.
fn relays(root: &Path) -> Result<(), String> {
    const OF_RELAYS: [&str; 3] = ["relays::tests::", "tap::tests::", "voice::hearing::"];
    let mut tests = programs::build(root)?;
    let drives = |case: &Case| OF_RELAYS.iter().any(|entry| case.is(entry));
    tests.retain(|test| test.package().starts_with("node") || test.package() == "rehome");
    tests.retain(|test| test.cases().is_ok_and(|cases| cases.iter().any(drives)));
    if tests.is_empty() {
        return Err(format!("no test begins with one of {OF_RELAYS:?}"));
    }
    for suite in ["trixie", "sid"] {
        let mut path = install::ensure_rtpengine(root, suite)?.into_os_string();
        path.push(":");
        path.push(std::env::var_os("PATH").unwrap_or_default());
        for test in &tests {
            let mut command = test.command();
            command.env("PATH", &path).args(OF_RELAYS);
            run::finish(command).map_err(|why| format!("with the rtpengine of {suite}: {why}"))?;
        }
    }
    Ok(())
}

fn e2e(run: &Run) -> Result<(), String> {
    let (root, full) = (run.root, run.is_full());
    let mut tests = if full { programs::build_released(root)? } else { run.tests()? };
    tests.retain(programs::Test::is_end_to_end);
    let mut environment = vec![("REHOME_TEST_SIZE", run.size().into())];
    if full {
        environment.push(("REHOME_TEST_REPORT", root.join(REPORT).into()));
    } else {
        environment.push(("REHOME_XTASK", root.join("target/quick/xtask").into()));
    }
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    // A network of its own takes root.
    let is_one_by_one = full || !Uid::effective().is_root();
    let places = if is_one_by_one { 1 } else { lists::PLACES_BY_CPU * cpus };
    let logs = root.join("target/e2e");
    Turns { places, environment, logs, limit: run.limit() }.run(run, &tests)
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
    let said = String::from_utf8_lossy(&broken.stderr);
    print!("{said}");
    // A demo that cannot even start fails too, and has noticed nothing.
    if broken.status.success() || !said.contains("promise broken:") {
        return Err("`rehome demo --break-promise` has not failed over a broken promise".to_owned());
    }
    Ok(())
}

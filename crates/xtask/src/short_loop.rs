//! `cargo xtask try`: builds one test program or one program incrementally, and runs it.
//!
//! Deliberately absent: optimisation, so a test that judges real time can fail here.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use clap::Args;

use crate::run;

/// The arguments that make cargo build each library with the features of the whole workspace, so
/// that selecting another package rebuilds no library.
const SAME_FEATURES: [&str; 4] = ["--package", "features", "--features", "features/all"];

#[derive(Args)]
#[command(after_help = "Examples:\n  cargo xtask try balancer fitness::\n  \
                        REHOME_FLOW=cancel cargo xtask try call/flows\n  \
                        cargo xtask try rehome/e2e tenants::switches\n  \
                        cargo xtask try --run sim --world hosts --seeds 1\n  \
                        cargo xtask try --run rehome check --config office.toml")]
pub(crate) struct Options {
    /// Runs the program of the crate, `rehome` or `sim`, and not its tests.
    #[arg(long)]
    run: bool,
    /// First builds the examples of `rehome`, which some end-to-end tests start.
    #[arg(long)]
    examples: bool,
    /// A folder of crates/ for its unit tests, or CRATE/NAME for a program of its tests/.
    target: String,
    /// Parts of the names of tests, or else the arguments of the program.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let (folder, test) = match options.target.split_once('/') {
        Some((folder, test)) => (folder, Some(test)),
        None => (options.target.as_str(), None),
    };
    let package = package_in(root, folder)?;
    if options.examples {
        run::finish(cargo(root, "build", "rehome", &["--examples"]))?;
    }
    if options.run {
        run::finish(cargo(root, "build", &package, &["--bin", folder]))?;
        let mut program = Command::new(root.join("target/debug").join(folder));
        program.args(&options.arguments);
        return run::finish(program);
    }
    let selection = match test {
        Some(test) => vec!["--test", test, "--"],
        None if folder == "benches" => vec!["--bin", folder, "--"],
        None => vec!["--lib", "--"],
    };
    let mut command = cargo(root, "test", &package, &selection);
    if folder == "rehome" && test.is_some() {
        // End-to-end tests share the machine's ports here.
        command.env("RUST_TEST_THREADS", "1");
    }
    command.args(&options.arguments);
    run::finish(command)
}

fn package_in(root: &Path, folder: &str) -> Result<String, String> {
    if !root.join("crates").join(folder).join("Cargo.toml").is_file() {
        return Err(format!("there is no crate `{folder}`: name a folder of crates/, like `call`"));
    }
    Ok(match folder {
        "rehome" | "xtask" | "benches" => folder.into(),
        _ => format!("rehome-{folder}"),
    })
}

fn cargo(root: &Path, verb: &str, package: &str, selection: &[&str]) -> Command {
    let mut command = run::cargo_command();
    command.args([verb, "--package", package]).args(SAME_FEATURES).args(selection);
    command.current_dir(root);
    command
}

/// Finds the libraries that the short loop would build with other features than the workspace does.
pub(crate) fn check_features(root: &Path) -> Result<Vec<String>, String> {
    let libraries = |selection: &[&str]| -> Result<BTreeSet<String>, String> {
        let mut command = run::cargo_command();
        command.args(["tree", "--locked", "--prefix", "none", "--format", "{p} [{f}]"]);
        command.args(selection).current_dir(root);
        let tree = run::capture(command)?;
        // Our own crates have their folder behind their version, and no features.
        let lines = tree.lines().filter(|line| !line.is_empty() && !line.contains(" (/"));
        Ok(lines.map(|line| line.trim_end_matches(" (*)").into()).collect())
    };
    let wanted = libraries(&["--workspace"])?;
    let given = libraries(&SAME_FEATURES)?;
    let lacking = wanted.difference(&given);
    Ok(lacking.map(|it| format!("crates/features/Cargo.toml: it has to lead to {it}")).collect())
}

//! Builds the program as it is packaged and measured: optimised with a profile of the simulator's
//! traffic (`docs/decisions/0038-the-release-is-built-from-a-profile.md`).
//!
//! The simulator is built with counters and run, and the program is then built with what it has
//! counted. Both builds stay in the target folder beside those of plain cargo, so nothing is done
//! again until a source changes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{install, run};

/// Builds the program, and says where it is.
pub(crate) fn build(root: &Path) -> Result<PathBuf, String> {
    let version = rustc(root, &["--version", "--verbose"])?;
    let host = field(&version, "host")?;
    let folder = run::target(root).join(host).join("release");
    let profile = folder.join("training.profdata");
    let merger = merger(root, &version)?;
    // Counters are found by the names of functions, which hash the features of all dependencies. So
    // both builds select the same packages, and differ only in the program that they ask for.
    let cargo = |program: &str, flag: String| {
        let own = std::env::var("RUSTFLAGS").unwrap_or_default();
        let flags: Vec<&str> = own.split_whitespace().chain([flag.as_str()]).collect();
        let mut command = run::cargo_command();
        command
            .args(["build", "--release", "--quiet", "--locked", "--target", host])
            .args(["--package", "rehome", "--package", "sim", "--bin", program])
            .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"))
            .current_dir(root);
        run::finish(command)
    };
    eprintln!("release: building the simulator with counters");
    cargo("sim", "-Cprofile-generate".into())?;
    let simulator = folder.join("sim");
    // Counts differ a little from run to run, and a new profile has everything built again.
    if is_older(&profile, &simulator) {
        eprintln!("release: counting");
        train(&simulator, &merger, &profile)?;
    }
    eprintln!("release: building the program; the first time takes 20 minutes on 2 cores");
    cargo("rehome", format!("-Cprofile-use={}", profile.display()))?;
    Ok(folder.join("rehome"))
}

/// The program that was named, or else the release.
pub(crate) fn unless_given(root: &Path, given: Option<&Path>) -> Result<PathBuf, String> {
    given.map_or_else(|| build(root), |given| Ok(given.to_owned()))
}

fn train(simulator: &Path, merger: &Path, profile: &Path) -> Result<(), String> {
    let [counts, fresh] = ["profraw", "new"].map(|ending| profile.with_extension(ending));
    let mut command = Command::new(simulator);
    command.arg("--train").env("LLVM_PROFILE_FILE", &counts);
    run::capture(command)?;
    let mut command = Command::new(merger);
    // Without `--sparse`, code that the training never ran would be optimised for size.
    command.args(["merge", "--sparse", "--output"]).arg(&fresh).arg(&counts);
    run::finish(command)?;
    // Last, so that what is at its place is whole.
    fs::rename(&fresh, profile).map_err(|error| format!("{}: {error}", fresh.display()))
}

/// Finds `llvm-profdata` of the compiler's own LLVM, as no other one is sure to read its counts.
fn merger(root: &Path, version: &str) -> Result<PathBuf, String> {
    let libraries = rustc(root, &["--print", "target-libdir"])?;
    let of_rustup = Path::new(libraries.trim()).with_file_name("bin").join("llvm-profdata");
    if of_rustup.is_file() {
        return Ok(of_rustup);
    }
    let major = field(version, "LLVM version")?.split('.').next().unwrap_or_default();
    install::ensure_profdata(major).map(PathBuf::from).map_err(|error| {
        format!(
            "{error}\nA release needs llvm-profdata of LLVM {major}; `rustup component add \
             llvm-tools` brings it, too.\nOr do without a profile: `cargo build --release -p \
             rehome`, and name that program with --program."
        )
    })
}

/// Whether the first file is missing, or was written before the second.
fn is_older(file: &Path, than: &Path) -> bool {
    let written = |file| fs::metadata(file).and_then(|told| told.modified()).ok();
    written(file) < written(than)
}

fn rustc(root: &Path, arguments: &[&str]) -> Result<String, String> {
    let mut command = Command::new(std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    command.args(arguments).current_dir(root);
    run::capture(command)
}

/// The value in a line of `rustc --version --verbose`.
fn field<'a>(version: &'a str, name: &str) -> Result<&'a str, String> {
    let value = version.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    value.ok_or_else(|| format!("`rustc --version --verbose` does not tell its {name}"))
}

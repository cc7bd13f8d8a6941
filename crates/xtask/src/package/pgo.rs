//! Profile-guided optimisation: an instrumented program runs the benches' loads, and the compiler
//! then optimises for the paths that they took.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{at, write};
use crate::run;

/// Both builds need the same wrapper, because cargo derives the names of symbols from its path.
const WRAPPER: &str = "crates/xtask/src/package/rustc.sh";
/// The loads are small, because the instrumented program is slow. Code that none of them runs is
/// optimised for size.
pub const TRAINING: &[&str] = &[
    "call --only rehome --rate 100 --plateau 32 --seconds 4",
    "busy-hour --only rehome --part rest --phones 1000 --plateau 3 --seconds 23",
    "busy-hour --only rehome --part calls --rate 20 --plateau 32 --seconds 4",
    "busy-hour --only rehome --part takeover --takeover-phones 500 --takeover-calls 100",
];
/// A bench fails when the machine is busy for a moment, which must not cost the whole build.
const TRIES: u32 = 3;

/// Builds the program twice, with the training between, and returns the second one.
pub(super) fn build(root: &Path, target: &Path) -> Result<PathBuf, String> {
    let merger = find_merger()?;
    let folder = target.join("pgo");
    eprintln!("1 of 3: building the instrumented program");
    let instrumented = build_with(root, &folder, None)?;

    eprintln!("2 of 3: training");
    let counts = folder.join("counts");
    if counts.exists() {
        fs::remove_dir_all(&counts).map_err(at(&counts))?;
    }
    for load in TRAINING {
        train(&instrumented, load, &counts)?;
    }
    let profile = folder.join("rehome.profdata");
    let mut merge = Command::new(merger);
    merge.arg("merge").arg(&counts).arg("--output").arg(&profile);
    run::finish(merge)?;

    eprintln!("3 of 3: building the optimised program");
    build_with(root, &folder, Some(&profile))
}

/// Without a profile, the program is instrumented.
fn build_with(root: &Path, folder: &Path, profile: Option<&Path>) -> Result<PathBuf, String> {
    // Cargo does not see what the wrapper adds, and would take the other build's crates as fresh.
    let last_build = folder.join("last-build");
    let this_build = if profile.is_some() { "optimised" } else { "instrumented" };
    if fs::read_to_string(&last_build).unwrap_or_default() != this_build {
        run::cargo(root, &["clean", "--profile=dist", "--workspace"], &[])?;
        write(&last_build, this_build.as_bytes())?;
    }
    let mut cargo = run::cargo_command();
    cargo.env("RUSTC_WORKSPACE_WRAPPER", root.join(WRAPPER));
    cargo.env("REHOME_PGO_PROFILE", profile.unwrap_or(Path::new("")));
    // Build scripts are instrumented too, and would leave their counts among the sources.
    cargo.env("LLVM_PROFILE_FILE", folder.join("build-scripts/%m.profraw"));
    super::build(cargo, root)
}

fn train(program: &Path, load: &str, counts: &Path) -> Result<(), String> {
    let xtask = std::env::current_exe().map_err(|error| format!("the path of xtask: {error}"))?;
    for _ in 0..TRIES {
        let mut bench = Command::new(&xtask);
        bench.arg("bench").args(load.split(' ')).args(["--rounds", "1", "--program"]).arg(program);
        bench.env("LLVM_PROFILE_FILE", counts.join("%c%m.profraw"));
        // The standard output of a package's build is the name of its file alone.
        bench.stdout(std::io::stderr());
        match run::finish(bench) {
            Ok(()) => return Ok(()),
            Err(problem) => eprintln!("{problem}"),
        }
    }
    Err(format!("`bench {load}` failed {TRIES} times; the training needs root and a free core"))
}

/// Finds an `llvm-profdata` of the compiler's own LLVM, because no other reads its counts.
fn find_merger() -> Result<PathBuf, String> {
    let ask = |program: &Path, question: &str| {
        let mut command = Command::new(program);
        command.args(question.split(' '));
        run::capture(command)
    };
    let compiler = ask(Path::new("rustc"), "--version --verbose")?;
    let wanted = llvm_major(&compiler).ok_or("rustc does not name its version of LLVM")?;
    let libraries = ask(Path::new("rustc"), "--print target-libdir")?;
    let of_rustup = Path::new(libraries.trim()).join("../bin/llvm-profdata");
    for merger in [of_rustup, format!("llvm-profdata-{wanted}").into(), "llvm-profdata".into()] {
        if ask(&merger, "--version").is_ok_and(|said| llvm_major(&said) == Some(wanted)) {
            return Ok(merger);
        }
    }
    Err(format!("--pgo needs llvm-profdata {wanted}; run `rustup component add llvm-tools`"))
}

fn llvm_major(said: &str) -> Option<u32> {
    let (_, version) = said.split_once("LLVM version")?;
    version.trim_start_matches([':', ' ']).split('.').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_of_llvm_is_read_from_compiler_and_tool() {
        assert_eq!(llvm_major("release: 1.95.0\nLLVM version: 22.1.2\n"), Some(22));
        assert_eq!(llvm_major("Debian LLVM version 14.0.6\n"), Some(14));
        assert_eq!(llvm_major("Unknown command!"), None);
    }
}

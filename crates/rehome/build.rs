//! Finds the commit that the program is built from, for `rehome --version`. It is in this crate,
//! on which no other one depends, so that a new commit builds nothing else again.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// Digits of a commit that are shown.
const DIGITS: usize = 12;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=REHOME_COMMIT");
    let told = env::var("REHOME_COMMIT").ok().filter(|told| !told.is_empty());
    let commit = told.or_else(of_packed_crate).or_else(of_checkout);
    let commit = commit.filter(|commit| commit.bytes().all(|digit| digit.is_ascii_hexdigit()));
    let commit = commit.map_or("unknown".into(), |commit| format!("{commit:.DIGITS$}"));
    println!("cargo::rustc-env=REHOME_BUILT_FROM={commit}");
}

/// `cargo package` writes `{"git": {"sha1": "..."}, ...}` into each crate.
fn of_packed_crate() -> Option<String> {
    let text = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    text.split('"').skip_while(|part| *part != "sha1").nth(2).map(str::to_owned)
}

/// A clone, or the checkout that cargo makes of a git dependency.
fn of_checkout() -> Option<String> {
    // Sources that were copied into another repository must not name a commit of that one.
    if git(&["rev-parse", "--show-prefix"])? != "crates/rehome/" {
        return None;
    }
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    for name in ["HEAD", "reftable"].into_iter().chain(branch.as_deref()) {
        let file = git(&["rev-parse", "--git-path", name])?;
        // A packed branch has no file until its next commit, which then changes its folder.
        let levels = if name.starts_with("refs/") { name.split('/').count() } else { 1 };
        if let Some(path) = Path::new(&file).ancestors().take(levels).find(|path| path.exists()) {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

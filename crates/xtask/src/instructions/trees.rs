//! The present tree and that of an earlier commit: whether they differ, and the bench of each.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::run;

/// Files of a crate that are no part of the bench.
const NOT_BUILT: [&str; 4] = ["*/tests/*", "*/tests.rs", "*.flow", "*.md"];

fn git(root: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new("git");
    command.current_dir(root).args(arguments);
    command
}

fn cargo(tree: &Path, arguments: &[&str]) -> Command {
    let mut command = run::cargo_command();
    command.current_dir(tree).args(arguments);
    command
}

/// The short id of a commit, if this clone has it.
pub(super) fn commit(root: &Path, name: &str) -> Option<String> {
    let name = format!("{name}^{{commit}}");
    let id = run::capture(git(root, &["rev-parse", "--verify", "--short", &name]));
    Some(id.ok()?.trim().to_owned())
}

/// HEAD if files are changed, else its parent; `None` in a shallow clone, and without git.
pub(super) fn commit_before(root: &Path) -> Option<String> {
    // The full form writes its report while it runs.
    let changed = git(root, &["diff", "--name-only", "HEAD", "--", ":!bench/results"]);
    commit(root, if run::capture(changed).ok()?.is_empty() { "HEAD^" } else { "HEAD" })
}

/// Whether anything that the bench is built from is different in `commit`.
pub(super) fn differs(root: &Path, commit: &str) -> Result<bool, String> {
    let said = run::capture(cargo(root, &["metadata", "--no-deps", "--format-version", "1"]))?;
    let all = serde_json::from_str(&said).map_err(|error| format!("cargo metadata: {error}"))?;
    let mut command = git(root, &["diff", "--name-only", commit, "--", "Cargo.toml", "Cargo.lock"]);
    command.args(crates_of_the_bench(&all).iter().map(|name| format!("crates/{name}")));
    command.args(NOT_BUILT.map(|pattern| format!(":!{pattern}")));
    Ok(!run::capture(command)?.is_empty())
}

/// Whether this file is different in `commit`.
pub(super) fn file_differs(root: &Path, commit: &str, file: &str) -> Result<bool, String> {
    Ok(!run::capture(git(root, &["diff", "--name-only", commit, "--", file]))?.is_empty())
}

/// The folders of `engine`, and of the crates of the workspace that it needs, also for its tests.
fn crates_of_the_bench(metadata: &Value) -> BTreeSet<&str> {
    let packages = || metadata["packages"].as_array().into_iter().flatten();
    let (mut found, mut waiting) = (BTreeSet::from(["engine"]), vec!["engine"]);
    while let Some(name) = waiting.pop() {
        let package = packages().find(|package| package["name"] == format!("rehome-{name}"));
        let needs = package.and_then(|it| it["dependencies"].as_array()).into_iter().flatten();
        let needs = needs.filter(|it| it["path"].is_string());
        let needs = needs.filter(|it| name == "engine" || it["kind"] != "dev");
        let needs = needs.filter_map(|it| it["name"].as_str()?.strip_prefix("rehome-"));
        waiting.extend(needs.filter(|name| found.insert(*name)));
    }
    found
}

/// Leaves the files of `commit` in `target/before`.
///
/// The folder has an index of its own, so git writes only the files that differ from the last time,
/// and cargo builds only those again. An archive would give files the time of their commit, and
/// cargo would take an older file for an unchanged one.
pub(super) fn export(root: &Path, commit: &str) -> Result<PathBuf, String> {
    let tree = root.join("target/before");
    std::fs::create_dir_all(&tree).map_err(|error| format!("{}: {error}", tree.display()))?;
    let mut command = git(root, &["read-tree", "--reset", "-u", commit]);
    command.env("GIT_WORK_TREE", &tree).env("GIT_INDEX_FILE", tree.join(".index"));
    run::capture(command).map(|_| tree)
}

/// Builds the bench of a tree in the target folder of `root`; returns the program.
pub(super) fn build(root: &Path, tree: &Path) -> Result<PathBuf, String> {
    // With the whole workspace, dependencies have the features that the tests built them with.
    let mut command =
        cargo(tree, &["build", "--profile", "quick", "--workspace", "--bench", "turn"]);
    command.args(["--quiet", "--locked", "--message-format", "json-render-diagnostics"]);
    command.arg("--target-dir").arg(root.join("target")).stderr(Stdio::inherit());
    if tree != root {
        // Both trees' crates would have the same file names, and overwrite each other. Cargo gives
        // other names to what is built through a wrapper, and shares all other dependencies.
        command.env("RUSTC_WORKSPACE_WRAPPER", "env");
    }
    let program = |line: &str| {
        let told: Value = serde_json::from_str(line).ok()?;
        told["executable"].as_str().filter(|_| told["target"]["name"] == "turn").map(PathBuf::from)
    };
    let said = run::capture(command)?;
    said.lines().find_map(program).ok_or_else(|| "cargo built no bench `turn`".to_owned())
}

#[cfg(test)]
mod tests;

//! The program as an earlier commit of this repository builds it, for versions side by side.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::process::PROGRAM;

/// The commits that users may run, the oldest first.
const RELEASED: [&str; 4] = ["29182a7", "93111ba", RELEASE_0_3, RELEASE_0_4];
pub(crate) const RELEASE_0_3: &str = "90254af";
pub(crate) const RELEASE_0_4: &str = "7f95643";
/// The variable that names the program of the first release.
const OLDEST: &str = "REHOME_OLDEST";
/// The variable that names the program of any release.
const OLDER: &str = "REHOME_OLDER";

/// The released programs and what to call them: those that the variables name, or else all, which
/// are built here. That takes minutes.
pub(crate) fn released() -> Vec<(PathBuf, String)> {
    let named = [OLDEST, OLDER].into_iter().filter_map(named);
    let named: Vec<_> = named.map(|it| (it.clone(), it.display().to_string())).collect();
    if named.is_empty() {
        return RELEASED.map(|commit| (build(commit), format!("commit {commit}"))).into();
    }
    named
}

/// The program of the first release.
pub(crate) fn oldest() -> PathBuf {
    named(OLDEST).unwrap_or_else(|| build(RELEASED[0]))
}

/// The program of this release, unless `REHOME_OLDER` names another one.
pub(crate) fn program(commit: &str) -> PathBuf {
    named(OLDER).unwrap_or_else(|| build(commit))
}

fn named(variable: &str) -> Option<PathBuf> {
    let program = Path::new(&std::env::var_os(variable)?).canonicalize();
    let program = program.unwrap_or_else(|error| panic!("{variable} names no program: {error}"));
    assert_ne!(Path::new(PROGRAM).canonicalize().ok().as_ref(), Some(&program), "{variable}");
    Some(program)
}

/// Beside the program under test, with the same profile and a target directory of its own: what
/// cargo puts in ours would take the place of the program under test.
fn build(commit: &str) -> PathBuf {
    let ours = Path::new(PROGRAM).parent().expect("cargo puts programs into folders");
    let profile = ours.file_name().and_then(|name| name.to_str()).expect("cargo's own name");
    // The first releases have no profile `dist`, and all have `release`.
    let profile = if profile == "dist" { "release" } else { profile };
    let target = ours.parent().expect("the target directory").join("older").join(&commit[..7]);
    let source = target.join("source");
    std::fs::create_dir_all(&source).expect("the target directory is writable");
    let mut archive = Command::new("git")
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .args(["-C", "../..", "archive", "--format=tar", commit])
        .stdout(Stdio::piped())
        .spawn()
        .expect("git is there");
    let files = archive.stdout.take().expect("it is piped");
    let unpacked = Command::new("tar").args(["-x", "-C"]).arg(&source).stdin(files).status();
    let has_history = archive.wait().is_ok_and(|status| status.success());
    assert!(
        has_history && unpacked.is_ok_and(|status| status.success()),
        "commit {commit} is not in this clone: `git fetch --unshallow`, or name a program in \
         REHOME_OLDER"
    );
    let built = Command::new(env!("CARGO"))
        .current_dir(&source)
        .args(["build", "--locked", "--bin", "rehome", "--profile"])
        .arg(if profile == "debug" { "dev" } else { profile })
        .arg("--target-dir")
        .arg(&target)
        .status();
    assert!(built.is_ok_and(|status| status.success()), "commit {commit} does not build");
    target.join(profile).join("rehome")
}

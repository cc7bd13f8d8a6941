//! The program of the previous release, for versions side by side.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::process::PROGRAM;

/// The commit of release 0.5, which is the only one that can run beside this version.
pub(crate) const RELEASE_0_5: &str = "ca90645a";
/// The variable that names a program of that release.
const OLDER: &str = "REHOME_OLDER";

/// The program that `REHOME_OLDER` names. Otherwise the release is built here, which takes minutes.
pub(crate) fn program() -> PathBuf {
    named(OLDER).unwrap_or_else(|| build(RELEASE_0_5))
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

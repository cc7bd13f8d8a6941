//! The manual: its pages agree with the program, and build into a site. The work is in `manual/`.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use crate::{install, run};

const TOOLS: &str = "target/tools/manual";

/// Checks all links, and the guide's commands and files against `program`.
pub(crate) fn check(root: &Path, program: &OsStr) -> Result<(), String> {
    let mut python = Command::new("python3");
    python.arg("manual/check.py").arg(program).current_dir(root);
    run::finish(python)
}

/// Builds the site, with the pinned MkDocs.
pub(crate) fn build(root: &Path) -> Result<(), String> {
    install::ensure_python(root, "manual/requirements.txt", TOOLS)?;
    let mut python = Command::new("python3");
    python.arg("manual/build.py").env("PYTHONPATH", root.join(TOOLS)).current_dir(root);
    run::finish(python)?;
    println!("to read it: python3 -m http.server --bind 127.0.0.1 --directory target/manual/site");
    Ok(())
}

//! The example `chain`: a whole server with applications in Rust.
//!
//! After `stage.run_as("", &example::program())` all processes of a test are started from it.

use std::path::{Path, PathBuf};

use super::process::PROGRAM;

/// The program.
pub(crate) fn program() -> PathBuf {
    named("chain")
}

/// Any example. `cargo xtask test` builds it beside the program under test.
pub(crate) fn named(name: &str) -> PathBuf {
    let program = Path::new(PROGRAM).with_file_name("examples").join(name);
    assert!(
        program.is_file(),
        "{} is not built: run `cargo build --examples` with the profile of the tests",
        program.display()
    );
    program
}

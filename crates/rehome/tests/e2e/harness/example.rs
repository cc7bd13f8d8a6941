//! The example `chain`: a whole server with applications in Rust.
//!
//! After `stage.run_as("", &example::program())` all processes of a test are started from it.

use std::path::{Path, PathBuf};

use super::process::PROGRAM;

/// The program. `cargo xtask test` builds it beside the program under test.
pub(crate) fn program() -> PathBuf {
    let program = Path::new(PROGRAM).with_file_name("examples").join("chain");
    assert!(
        program.is_file(),
        "{} is not built: run `cargo build --example chain` with the profile of the tests",
        program.display()
    );
    program
}

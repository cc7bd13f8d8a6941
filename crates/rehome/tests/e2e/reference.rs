//! The pages on commands and on the admin API say what the program and its OpenAPI document say.

use std::process::Command;

#[test]
fn the_pages_on_commands_and_the_admin_api_are_current() {
    let generator = concat!(env!("CARGO_MANIFEST_DIR"), "/../../sdk/reference.py");
    let ran = Command::new("python3")
        .args([generator, "--check", env!("CARGO_BIN_EXE_rehome")])
        .output()
        .expect("python3 is installed");
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
}

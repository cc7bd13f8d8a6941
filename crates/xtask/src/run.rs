//! Child processes of the chores: run in the workspace root, output passed through.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// What `cargo run` tells this program of its package. The build script of `ring` watches these, so
/// a cargo that inherited them would build `ring`, and all that needs it, a second time.
const OF_PACKAGE: [&str; 6] = [
    "CARGO_MANIFEST_DIR",
    "CARGO_PKG_NAME",
    "CARGO_PKG_VERSION_MAJOR",
    "CARGO_PKG_VERSION_MINOR",
    "CARGO_PKG_VERSION_PATCH",
    "CARGO_PKG_VERSION_PRE",
];

/// `cargo` as a shell would start it, so that both share what they have built.
pub fn cargo_command() -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    for name in OF_PACKAGE {
        command.env_remove(name);
    }
    command
}

/// Runs `cargo` with `arguments` and then `more`.
pub fn cargo(root: &Path, arguments: &[&str], more: &[String]) -> Result<(), String> {
    let mut command = cargo_command();
    command.args(arguments).args(more).current_dir(root);
    finish(command)
}

/// The same in place of this process, so that a signal to this process reaches what cargo runs.
/// Returns only the reason why cargo did not start.
pub fn become_cargo(root: &Path, arguments: &[&str], more: &[String]) -> String {
    let error = cargo_command().args(arguments).args(more).current_dir(root).exec();
    format!("cargo did not start: {error}")
}

/// Runs a command to its end; a status other than 0 is an error that names the command.
pub fn finish(mut command: Command) -> Result<(), String> {
    let shown = show(&command);
    let status = command.status().map_err(|error| format!("`{shown}` did not start: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("`{shown}` failed: {status}")) }
}

/// Runs a command to its end and returns what it printed.
pub fn capture(mut command: Command) -> Result<String, String> {
    let shown = show(&command);
    let output = command.output().map_err(|error| format!("`{shown}` did not start: {error}"))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(format!("`{shown}` failed: {}\n{stderr}", output.status));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn show(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let mut shown = program.file_name().unwrap_or_default().to_string_lossy().into_owned();
    for argument in command.get_args() {
        shown.push(' ');
        shown.push_str(&argument.to_string_lossy());
    }
    shown
}

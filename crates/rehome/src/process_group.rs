//! A shell command that ends with this program, however that ends, and with all its workers.

use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

const WATCHED: &str = r#"exec 3<&0 </dev/null; (read -r _ <&3; kill -KILL 0) & eval "$1""#;

/// Its process group is killed when its standard input is closed.
pub(crate) fn command(line: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", WATCHED, "sh", line]).process_group(0).stdin(Stdio::piped());
    command
}

/// A word that the shell leaves as it is.
pub(crate) fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

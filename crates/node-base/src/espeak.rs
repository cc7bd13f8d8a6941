//! Speaks a text by the program espeak-ng, where no speech server is configured.

use std::io::{self, Write as _};
use std::process::{Command, Stdio};

/// A WAV file. The text must fit the buffer of a pipe. It is no argument, so it is no option.
pub fn speak(text: &str, language: &str) -> io::Result<Vec<u8>> {
    let mut command = Command::new("espeak-ng");
    // espeak-ng knows few regions, as in `fr_CA`.
    command.args(["--stdout", "-v", language.split(['_', '-']).next().unwrap_or(language)]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn()?;
    if let Some(mut input) = child.stdin.take() {
        // A program that has ended early says so by its status.
        drop(writeln!(input, "{text}"));
    }
    let output = child.wait_with_output()?;
    if !output.status.success() {
        return Err(io::Error::other(format!("it does not speak `{language}`")));
    }
    Ok(output.stdout)
}

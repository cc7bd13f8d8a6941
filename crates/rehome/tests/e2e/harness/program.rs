//! Commands that run to their end, such as `rehome status`, and what they print.

use std::process::{Command, ExitStatus};

use serde::de::DeserializeOwned;

use super::admin::Admin;
use super::netns;
use super::process::PROGRAM;

/// How a command ended, and what it printed.
pub(crate) struct Ran {
    command: String,
    pub(crate) status: ExitStatus,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl Ran {
    /// The standard output of a command that must have succeeded.
    #[track_caller]
    pub(crate) fn succeeded(self) -> String {
        assert!(self.status.success(), "{}: {}\n{}", self.command, self.status, self.printed());
        self.out
    }

    /// The standard output, followed by the standard error.
    pub(crate) fn printed(&self) -> String {
        self.out.clone() + &self.err
    }
}

/// Runs any command. The command may fail, but it must start.
pub(crate) fn run(command: &mut Command) -> Ran {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let [out, err] = [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into());
    Ran { command: format!("{command:?}"), status: output.status, out, err }
}

/// Runs the program under test.
pub(crate) fn rehome(arguments: &[&str]) -> Ran {
    run(Command::new(PROGRAM).args(arguments))
}

/// Runs the program with `--admin`, on the host from which that node is reached.
pub(crate) fn rehome_at(admin: &Admin, arguments: &[&str]) -> Ran {
    let url = format!("http://{}", admin.address);
    netns::on(admin.host.as_ref(), || rehome(&[arguments, &["--admin", &url]].concat()))
}

/// Runs a command at a node with `--json`, and reads its answer. The command must succeed.
#[track_caller]
pub(crate) fn ask<T: DeserializeOwned>(admin: &Admin, arguments: &[&str]) -> T {
    let out = rehome_at(admin, &[arguments, &["--json"]].concat()).succeeded();
    serde_json::from_str(&out).unwrap_or_else(|error| panic!("{arguments:?}: {error}: {out}"))
}

/// Fails unless the text contains each of the parts.
#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
}

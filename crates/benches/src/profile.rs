//! Where a server spends its time, as `perf` sees it.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use xtask::process::{Server, tie};
use xtask::run;

/// Functions that are printed.
const LINES: usize = 40;

/// A recording, which goes on until its top is asked for.
pub(super) struct Profile<'a> {
    perf: Child,
    file: &'a Path,
}

impl<'a> Profile<'a> {
    pub(super) fn start(servers: &[&Server], file: &'a Path) -> Result<Self, String> {
        let ids = servers.iter().map(|it| it.members()).collect::<Result<Vec<_>, _>>()?.concat();
        let mut perf = Command::new("perf");
        perf.args(["record", "--quiet", "--no-buildid-cache", "--pid", &ids.join(",")]);
        let perf = tie(&mut perf).stdin(Stdio::null()).arg("--output").arg(file).spawn();
        let perf =
            perf.map_err(|error| format!("perf did not start: {error}; install linux-perf"))?;
        Ok(Self { perf, file })
    }

    /// The shares of the threads and of the kernel, and the functions that took longest.
    pub(super) fn top(mut self) -> Result<String, String> {
        // It has ended by itself if its servers have.
        let _ = kill(Pid::from_raw(self.perf.id().cast_signed()), Signal::SIGINT);
        self.perf.wait().map_err(|error| format!("perf: {error}"))?;
        let mut top = String::new();
        for by in ["comm,dso", "symbol"] {
            let mut perf = Command::new("perf");
            perf.args(["report", "--stdio", "--quiet", "--sort", by, "--input"]).arg(self.file);
            let report = run::capture(perf)?;
            top.extend(
                report
                    .lines()
                    .take(LINES)
                    .map(|line| format!("{line:.140}").trim_end().to_owned() + "\n"),
            );
        }
        Ok(top)
    }
}

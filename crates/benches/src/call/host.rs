//! The commands of an operator at one host of a deployment.
//!
//! Its admin API takes TLS and a token, so the program itself asks it.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;
use xtask::process::tie;

pub(crate) struct Host {
    pub(crate) program: PathBuf,
    pub(crate) home: PathBuf,
    pub(crate) ip: Ipv4Addr,
}

impl Host {
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        // These would be meant for another server.
        command.env_remove("REHOME_ADMIN").env_remove("REHOME_TOKEN").env_remove("REHOME_CA");
        command.env("REHOME_HOME", &self.home);
        command
    }

    /// Runs a command to its end, and reads its JSON.
    pub(crate) fn answer(mut command: Command) -> Result<Value, String> {
        let output = tie(&mut command).arg("--json").output();
        let output = output.map_err(|error| format!("rehome did not start: {error}"))?;
        let answer = serde_json::from_slice(&output.stdout).ok();
        answer.filter(|_| output.status.success()).ok_or_else(|| {
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
        })
    }

    /// The status of its edge.
    pub(crate) fn edge(&self) -> Result<Value, String> {
        self.status(8080)
    }

    /// The status of its site.
    pub(crate) fn site(&self) -> Result<Value, String> {
        self.status(8081)
    }

    fn status(&self, port: u16) -> Result<Value, String> {
        let mut command = self.command();
        command.args(["status", "--admin", &format!("https://{}:{port}", self.ip)]);
        Self::answer(command)
    }
}

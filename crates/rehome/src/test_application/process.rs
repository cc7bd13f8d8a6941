//! The author's server as a child process, which is killed and started again.

use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

const START: Duration = Duration::from_secs(60);
const END: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(10);

pub(super) struct Process {
    command: Command,
    addresses: Vec<SocketAddr>,
    child: Option<Child>,
}

impl Process {
    /// Starts the server, and waits until it listens at one of the addresses.
    pub(super) fn start(
        line: &str,
        addresses: Vec<SocketAddr>,
        is_loud: bool,
    ) -> Result<Self, String> {
        if listens(&addresses) {
            return Err("another server listens at the URL: end it, or leave out --run".into());
        }
        let output = || if is_loud { std::io::stderr().into() } else { Stdio::null() };
        let mut command = crate::process_group::command(line);
        command.envs(addresses.first().map(|address| ("PORT", address.port().to_string())));
        command.stdout(output()).stderr(output());
        let mut process = Self { command, addresses, child: None };
        process.restart()?;
        Ok(process)
    }

    pub(super) fn restart(&mut self) -> Result<(), String> {
        if !self.kill() {
            return Err("the server still listens after its command was killed: let --run start \
                        it in the foreground, and not in a container"
                .into());
        }
        let child =
            self.command.spawn().map_err(|error| format!("`sh` does not start: {error}"))?;
        let (child, mut ended) = (self.child.insert(child), None);
        let is_decided = wait(START, || {
            ended = child.try_wait().ok().flatten();
            ended.is_some() || listens(&self.addresses)
        });
        let why = match ended {
            Some(status) => format!("ended before it listened ({status})"),
            None if is_decided => return Ok(()),
            None => format!("does not listen at the URL after {} s", START.as_secs()),
        };
        Err(format!("the command of --run {why}; --verbose shows what it prints"))
    }

    /// Says whether the port is free afterwards.
    fn kill(&mut self) -> bool {
        let Some(mut child) = self.child.take() else { return true };
        drop(child.stdin.take());
        wait(END, || !matches!(child.try_wait(), Ok(None)) && !listens(&self.addresses))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

pub(super) fn listens(addresses: &[SocketAddr]) -> bool {
    addresses.iter().any(|address| TcpStream::connect_timeout(address, END).is_ok())
}

fn wait(patience: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let until = Instant::now() + patience;
    while !holds() {
        if Instant::now() > until {
            return false;
        }
        std::thread::sleep(LOOK_EVERY);
    }
    true
}

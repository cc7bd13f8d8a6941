//! The processes of one server under load, and the check that its calls are copied to the backup
//! site, or to Kamailio's second node.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value;
use xtask::load::ask;
use xtask::process::Server;
use xtask::run;

use super::host::Host;

/// Patience with what takes a few seconds at most.
const SOON: Duration = Duration::from_secs(60);

/// The UDP ports of a round.
#[derive(Clone, Copy)]
pub(super) struct Ports {
    pub(super) server: u16,
    pub(super) callee: u16,
}

/// A server that is ready for calls.
#[derive(Default)]
pub(super) struct Rig {
    /// All that is counted, in the order in which it is ended.
    pub(super) parts: Vec<Server>,
    pub(super) backup: Option<Backup>,
    /// The site whose puts wait for the backup.
    pub(super) waiting: Option<Admin>,
    /// Where callers log in, in place of calling the server's port of the round.
    pub(super) edge: Option<SocketAddr>,
}

/// How a site is asked for its status.
pub(super) enum Admin {
    Plain(SocketAddr),
    Host(Host),
}

impl Admin {
    pub(super) fn status(&self) -> Result<Value, String> {
        match self {
            Self::Plain(admin) => ask(*admin, "/v1/status"),
            Self::Host(host) => host.site(),
        }
    }
}

/// Where the copies of calls are asked for.
pub(super) enum Backup {
    /// The control socket of Kamailio's second node.
    Node(PathBuf),
    /// The admin addresses of the replicas of Rehome's second site.
    Site(Vec<Admin>),
}

/// What the second place says of itself.
#[derive(Clone, Copy)]
pub(super) struct Copies {
    /// Calls that it holds now. Of a site, those of the replica that has fewest.
    pub(super) held: u64,
    /// States and ends of calls that it has stored since its start; Kamailio does not count them.
    pub(super) stored: Option<u64>,
}

impl Backup {
    pub(super) fn copies(&self) -> Result<Copies, String> {
        match self {
            Self::Node(control) => {
                let text = kamcmd(control, "dlg.stats_active")?;
                let held = text.lines().find_map(|line| line.trim().strip_prefix("ongoing: "));
                let held = held.and_then(|number| number.parse().ok());
                let held = held.ok_or_else(|| format!("Kamailio counts no dialogs: {text}"))?;
                Ok(Copies { held, stored: None })
            }
            Self::Site(admins) => {
                let (mut held, mut stored) = (u64::MAX, 0);
                for admin in admins {
                    let status = admin.status()?;
                    held = held.min(status["calls_dormant"]["1"].as_u64().unwrap_or(0));
                    stored = stored.max(status["crossing"]["calls_in"].as_u64().unwrap_or(0));
                }
                Ok(Copies { held, stored: Some(stored) })
            }
        }
    }
}

/// Asks a Kamailio at its control socket.
pub(crate) fn kamcmd(control: &std::path::Path, question: &str) -> Result<String, String> {
    let mut command = Command::new("kamcmd");
    command.arg("-s").arg(format!("unix:{}", control.display())).args(question.split(' '));
    run::capture(command)
}

/// Waits until `is_so`, or until one of the processes has ended.
pub(crate) fn wait_until(
    parts: &mut [Server],
    what: &str,
    is_so: impl Fn() -> bool,
) -> Result<(), String> {
    let deadline = Instant::now() + SOON;
    while !is_so() {
        all_alive(parts)?;
        if Instant::now() >= deadline {
            return Err(format!("waited {SOON:?} in vain until {what}"));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

pub(super) fn all_alive(parts: &mut [Server]) -> Result<(), String> {
    let ended = parts.iter_mut().find_map(|part| (!part.is_alive()).then_some(part.name));
    ended.map_or(Ok(()), |name| Err(format!("{name} has ended")))
}

/// A UDP port shows in `/proc/net/udp` once it is bound.
pub(super) fn is_bound(port: u16) -> bool {
    let table = std::fs::read_to_string("/proc/net/udp").unwrap_or_default();
    let wanted = format!(":{port:04X}");
    table.lines().filter_map(|line| line.split_whitespace().nth(1)).any(|it| it.ends_with(&wanted))
}

/// Whether a process of Rehome says that it serves.
pub(super) fn serves(admin: SocketAddr) -> bool {
    ask(admin, "/v1/status").is_ok_and(|status| status["state"] == "serving")
}

//! The transient unit of systemd in which one release runs, and its journal. All of it needs root.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use node_config::source::applied::digest;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use supervision::hosted::Release;

use super::launcher::{CODE, MOUNT};
use super::{WAY_IN, cause, printable};
use crate::{About as _, Outcome};

/// Has a folder for each unit. Only root may enter it, and a unit sees only its own folder.
pub(super) const FOLDERS: &str = "/var/lib/rehome-hosting";
pub(crate) const LOG_LINES_MAX: usize = 2_000;
const LINE_CHARACTERS_MAX: usize = 1_000;

const PROPERTIES: &[&str] = &[
    // The service ends first, so that it takes no shutdown for a failure of the release.
    "PartOf=rehome-host.service",
    "Before=rehome-host.service",
    "Restart=always",
    "RestartSec=2",
    "StartLimitIntervalSec=0",
    "TimeoutStopSec=3",
    // Calls and their sound come before any application.
    "Nice=5",
    "CPUWeight=20",
    "OOMScoreAdjust=500",
    "MemorySwapMax=0",
    "TasksMax=512",
    // This also makes all file systems read-only, and forbids new privileges.
    "DynamicUser=yes",
    "CapabilityBoundingSet=",
    "InaccessiblePaths=-/etc/rehome -/var/lib/rehome -/run/rehome-host -/run/rehome-hosting",
    "ProtectHome=yes",
    "ProtectProc=invisible",
    // Temporary files are in memory, so that no application can fill the disk.
    "InaccessiblePaths=/tmp /var/tmp",
    "TemporaryFileSystem=/run/rehome-tmp:size=64M,mode=1777",
    "Environment=TMPDIR=/run/rehome-tmp HOME=/run/rehome-tmp PYTHONUNBUFFERED=1",
    "PrivateDevices=yes",
    "ProtectControlGroups=yes",
    "ProtectKernelLogs=yes",
    "ProtectKernelModules=yes",
    "ProtectKernelTunables=yes",
    "RestrictNamespaces=yes",
    "RestrictRealtime=yes",
    "LockPersonality=yes",
    "SystemCallArchitectures=native",
    "RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK",
    // Relays and mixers take orders on loopback, and clouds give credentials on the link.
    "IPAddressDeny=localhost",
    "IPAddressDeny=link-local",
    "IPAddressDeny=multicast",
    // This is the name server of systemd-resolved.
    "IPAddressAllow=127.0.0.53",
];

/// Whether a text can be part of the names of a unit and of a folder.
pub(crate) fn is_name(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    (1..=64).contains(&text.len()) && text.bytes().all(is_plain)
}

/// `APPLICATION@RELEASE`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Unit(String);

impl TryFrom<String> for Unit {
    type Error = String;

    fn try_from(text: String) -> Outcome<Self> {
        match text.split_once('@') {
            Some((name, release)) if is_name(name) && is_name(release) => Ok(Self(text)),
            _ => Err(format!("{text:?} names no release")),
        }
    }
}

/// How a unit does that exists.
#[derive(Serialize, Deserialize)]
pub(super) struct Life {
    /// How often its process has ended.
    pub(super) ends: u32,
    /// The cause of the last end, if the asker does not know of that end.
    pub(super) cause: Option<String>,
}

/// A line of an application, or of systemd about it.
#[derive(Serialize, Deserialize)]
pub(crate) struct LogLine {
    pub(crate) time_us: i64,
    pub(crate) version: u32,
    pub(crate) text: String,
    is_of_systemd: bool,
}

fn output(command: &mut Command) -> Outcome<String> {
    let name = command.get_program().display().to_string();
    let ran = command.output().about(&name)?;
    if !ran.status.success() {
        return Err(format!("{name}: {}", String::from_utf8_lossy(&ran.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&ran.stdout).into_owned())
}

pub(crate) fn systemctl(words: &[&str]) -> Outcome<String> {
    output(Command::new("systemctl").args(words))
}

impl Unit {
    pub(super) fn of(application: &str, release: Release) -> Self {
        Self(format!("{application}@{release}"))
    }

    /// The units that have a folder.
    pub(crate) fn all() -> Vec<Self> {
        let folders = Path::new(FOLDERS).read_dir().into_iter().flatten().flatten();
        folders.filter_map(|it| it.file_name().into_string().ok()?.try_into().ok()).collect()
    }

    pub(super) fn folder(&self) -> PathBuf {
        Path::new(FOLDERS).join(&self.0)
    }

    fn name(&self) -> String {
        format!("rehome-app-{}.service", self.0)
    }

    /// `program` is this program, and `hosts` are the addresses of the deployment's hosts.
    pub(super) fn start(&self, program: &Path, memory_mib: u32, hosts: &[IpAddr]) -> Outcome {
        let folder = self.folder().display().to_string();
        let own = [
            format!("Description=Rehome: the application {}", self.0),
            format!("User=rehome-app-{:.12}", digest(&self.0)),
            format!("SyslogIdentifier={}", self.0),
            format!("MemoryMax={memory_mib}M"),
            format!("BindReadOnlyPaths={folder}:{MOUNT}"),
            format!("WorkingDirectory={MOUNT}/{CODE}"),
            format!("EnvironmentFile=-{folder}/{CODE}/.env"),
            format!("IPAddressAllow={}", WAY_IN.ip()),
            denial(hosts),
        ];
        let mut command = Command::new("systemd-run");
        command.args(["--quiet", "--collect", "--slice=system", "--unit", &self.name()]);
        for property in PROPERTIES.iter().copied().chain(own.iter().map(String::as_str)) {
            command.args(["--property", property]);
        }
        output(command.arg(program).args(["hosting", "launch"])).map(drop)
    }

    /// Keeps a running unit from hosts that were added since its start.
    pub(super) fn deny(&self, hosts: &[IpAddr]) -> Outcome {
        systemctl(&["set-property", "--runtime", &self.name(), &denial(hosts)]).map(drop)
    }

    /// Ends the unit if it runs, and removes its folder.
    pub(crate) fn remove(&self) -> Outcome {
        if self.life(u32::MAX)?.is_some() {
            systemctl(&["stop", &self.name()])?;
        }
        if self.folder().exists() {
            std::fs::remove_dir_all(self.folder()).about(self.folder().display())?;
        }
        Ok(())
    }

    /// `None` if systemd does not keep it running.
    pub(super) fn life(&self, known_ends: u32) -> Outcome<Option<Life>> {
        let shown = systemctl(&["show", "--property=SubState,Result,NRestarts", &self.name()])?;
        let value = |key: &str| shown.lines().find_map(|it| it.strip_prefix(key)).unwrap_or("");
        let state = value("SubState=");
        if ["dead", "failed"].contains(&state) {
            return Ok(None);
        }
        let restarts: u32 = value("NRestarts=").parse().unwrap_or(0);
        let ends = restarts + u32::from(state == "auto-restart");
        let cause = (ends > known_ends).then(|| cause::of(value("Result="), &self.last_words()));
        Ok(Some(Life { ends, cause }))
    }

    fn last_words(&self) -> Vec<String> {
        // Without this, the last lines may still be on their way into the journal.
        drop(output(Command::new("journalctl").arg("--sync")));
        let lines = journal(&self.name(), 40).unwrap_or_default().into_iter();
        lines.filter(|line| !line.is_of_systemd).map(|line| line.text).collect()
    }
}

/// The list is never empty, because systemd takes an empty one for the end of all denials.
fn denial(hosts: &[IpAddr]) -> String {
    let hosts: Vec<_> = hosts.iter().map(IpAddr::to_string).collect();
    format!("IPAddressDeny=127.0.0.0/8 {}", hosts.join(" "))
}

/// The last lines of all releases of an application at this host.
pub(super) fn log(application: &str, lines: usize) -> Outcome<Vec<LogLine>> {
    if !is_name(application) {
        return Err(format!("{application:?} names no application"));
    }
    match journal(&format!("rehome-app-{application}@*"), lines.min(LOG_LINES_MAX)) {
        // journalctl fails if a pattern matches no unit.
        Err(why) if why.contains("filter for units") => Ok(Vec::new()),
        result => result,
    }
}

fn journal(units: &str, lines: usize) -> Outcome<Vec<LogLine>> {
    let mut command = Command::new("journalctl");
    command.args(["--output=json", "--all", "--output-fields=MESSAGE,UNIT,_SYSTEMD_UNIT"]);
    let printed = output(command.args(["--unit", units, "--lines", &lines.to_string()]))?;
    Ok(printed.lines().filter_map(|line| log_line(&line.parse().ok()?)).collect())
}

fn log_line(entry: &Value) -> Option<LogLine> {
    let unit = entry["UNIT"].as_str().or(entry["_SYSTEMD_UNIT"].as_str())?;
    // The journal gives a message as its bytes if it has colours, or is no UTF-8.
    let text = match &entry["MESSAGE"] {
        Value::String(text) => text.clone(),
        bytes => String::from_utf8_lossy(&Vec::<u8>::deserialize(bytes).ok()?).into_owned(),
    };
    Some(LogLine {
        time_us: entry["__REALTIME_TIMESTAMP"].as_str()?.parse().ok()?,
        version: unit.split_once('@')?.1.split_once('-')?.0.parse().ok()?,
        text: printable(&text, LINE_CHARACTERS_MAX),
        is_of_systemd: entry["UNIT"].is_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_request_can_name_another_unit_or_folder() {
        let read = |text: &str| serde_json::from_value::<Unit>(text.into());
        assert_eq!(read("a-b@1-2f").unwrap().name(), "rehome-app-a-b@1-2f.service");
        for wrong in ["a", "../a@1", "a@1/..", "a@*", "@", "a@1 b"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}

//! The first program in an application's unit: checks its confinement, and becomes the application.
//!
//! systemd goes on in silence where the kernel or a container denies it a filter or a bound.

use std::collections::BTreeMap;
use std::io;
use std::net::UdpSocket;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use nix::sys::resource::{Resource, setrlimit};
use node_config::sections::applications::hosted::CONTROL_IP;
use serde::{Deserialize, Serialize};

use crate::{About as _, Outcome};

/// Where a unit sees the folder of its release, which has [`LAUNCH`] and [`CODE`].
pub(super) const MOUNT: &str = "/run/rehome-app";
pub(super) const LAUNCH: &str = "launch.json";
pub(super) const CODE: &str = "code";
/// What the log has before a reason of the launcher.
pub(super) const REFUSAL: &str = "not started: ";
/// The whole stack of each thread counts against a limit of data.
const STACK_BYTES: u64 = 2 << 20;

#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Launch {
    pub(super) command: Vec<String>,
    pub(super) environment: BTreeMap<String, String>,
    pub(super) port: u16,
    pub(super) memory_mib: u32,
}

impl Launch {
    pub(super) fn read(folder: &Path) -> Outcome<Self> {
        serde_json::from_slice(&std::fs::read(folder.join(LAUNCH)).about(LAUNCH)?).about(LAUNCH)
    }
}

/// Returns only with the reason why the application does not run.
pub(crate) fn run() -> String {
    let Err(why) = become_application();
    format!("{REFUSAL}{why}")
}

fn become_application() -> Outcome<std::convert::Infallible> {
    let Launch { command, environment, port, memory_mib } = Launch::read(Path::new(MOUNT))?;
    if !is_fenced() {
        return Err("systemd cannot keep it from the control ports here, because IPAddressDeny= \
                    has no effect; a container must allow BPF"
            .into());
    }
    if !has_memory_controller() {
        let bytes = u64::from(memory_mib) << 20;
        setrlimit(Resource::RLIMIT_DATA, bytes, bytes).about("its memory cannot be bounded")?;
        setrlimit(Resource::RLIMIT_STACK, STACK_BYTES, STACK_BYTES).about("its stack")?;
        eprintln!("note: MemoryMax= has no effect here, so each process gets {memory_mib} MiB");
    }
    let (program, words) = command.split_first().ok_or("it has no command")?;
    let error =
        Command::new(program).args(words).envs(environment).env("PORT", port.to_string()).exec();
    if error.kind() != io::ErrorKind::NotFound {
        return Err(format!("`{program}`: {error}"));
    }
    Err(format!("`{}` is not installed", missing_for(program)))
}

/// The datagram goes to a socket of this process, at the address that the relay has too.
fn is_fenced() -> bool {
    let sent = UdpSocket::bind((CONTROL_IP, 0)).and_then(|own| own.send_to(&[], own.local_addr()?));
    sent.is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

fn has_memory_controller() -> bool {
    let groups = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    groups.lines().any(|line| match line.strip_prefix("0::") {
        Some(group) => Path::new(&format!("/sys/fs/cgroup{group}/memory.max")).exists(),
        None => line.contains(":memory:") && line.contains("rehome-app-"),
    })
}

/// The system also says "not found" of a script whose interpreter is missing.
fn missing_for(program: &str) -> String {
    let script = std::fs::read_to_string(program).unwrap_or_default();
    let interpreter = script.strip_prefix("#!").and_then(|rest| rest.split('\n').next());
    interpreter.unwrap_or(program).escape_debug().to_string()
}

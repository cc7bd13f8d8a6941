//! The processes of `bench scale`: any program, in sites of any number of partitions.

use std::cell::Cell;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use xtask::folder::Folder;
use xtask::load::ask;
use xtask::ports;
use xtask::process::Server;

use super::until;
use crate::load::{self, Callee};
use crate::site::{self, Etcd, SECRET};

/// Patience with what takes a few seconds at most.
pub(super) const SOON: Duration = Duration::from_secs(60);
/// A call that is held so long outlasts the bench.
pub(super) const FOR_GOOD: Duration = Duration::from_secs(3_600);
/// No bound on calls or bytes is to be met here.
const LIMITS: &str = "[limits]\ncalls_max = 100000000\nrecord_bytes_max = 100000000000\n";

pub(super) struct Rig {
    pub(super) root: PathBuf,
    program: PathBuf,
    pub(super) folder: Folder,
    started: Cell<u32>,
}

/// A process of Rehome that serves.
pub(super) struct Process {
    pub(super) server: Server,
    pub(super) admin: SocketAddr,
}

impl Rig {
    pub(super) fn new(root: &Path, program: PathBuf, folder: Folder) -> Self {
        Self { root: root.to_owned(), program, folder, started: Cell::new(0) }
    }

    /// A folder that no process has used.
    pub(super) fn fresh(&self) -> Result<PathBuf, String> {
        self.started.set(self.started.get() + 1);
        self.folder.below(&self.started.get().to_string())
    }

    /// Starts a process with these sections beside `[site]` and `[admin]`.
    pub(super) fn start(&self, role: &'static str, sections: &str) -> Result<Process, String> {
        let (folder, admin) = (self.fresh()?, ports::address()?);
        let own = match role {
            "balancer" => String::new(),
            "engine" => "id = 1\n".to_owned(),
            _ => format!("id = 1\ndata_dir = {:?}\n{LIMITS}", folder.join("data")),
        };
        let text = format!(
            "role = \"{role}\"\n[site]\nsecret = \"{SECRET}\"\n{own}\
             [admin]\nlisten = \"{admin}\"\n{sections}"
        );
        let mut command = Command::new(&self.program);
        // This role holds the calls whose memory is measured. One refusal would end that part, and
        // the tables of the overload control would count as memory of calls.
        if role == "all" {
            command.env("REHOME_OVERLOAD", "off");
        }
        command.args(["serve", "--config"]).arg(xtask::folder::write(
            &folder,
            "rehome.toml",
            &text,
        )?);
        let log = folder.join("rehome.log");
        let mut server = Server::start_logged(role, command, &log)?;
        site::wait_until_taken(&mut server, admin).map_err(|problem| {
            format!("{problem}:\n{}", std::fs::read_to_string(&log).unwrap_or_default())
        })?;
        Ok(Process { server, admin })
    }

    /// A state process for each partition, and where each takes engines. Without etcd there is
    /// one partition.
    pub(super) fn states(
        &self,
        partitions: u16,
        etcd: Option<&Etcd>,
    ) -> Result<(Vec<Process>, Vec<SocketAddr>), String> {
        let (mut states, mut tiers) = (Vec::new(), Vec::new());
        let prefix = self.started.get();
        for partition in 0..partitions {
            let tier = ports::address()?;
            let shared = etcd.map(|etcd| {
                format!(
                    "name = \"s{partition}\"\npartition = {partition}\npartitions = {partitions}\n\
                     replicas = 1\n[coordination]\nendpoints = [\"{}\"]\nprefix = \"/{prefix}\"\n",
                    etcd.endpoint
                )
            });
            let sections = format!("[tier]\nlisten = \"{tier}\"\n{}", shared.unwrap_or_default());
            states.push(self.start("state", &sections)?);
            tiers.push(tier);
        }
        Ok((states, tiers))
    }

    /// SIPp that answers every call, and its port.
    pub(super) fn callee(&self) -> Result<(Callee, u16), String> {
        let port = ports::port()?;
        Ok((Callee::start(&self.root, &self.fresh()?, port, "uas_patient.xml")?, port))
    }

    /// SIPp that places `calls` calls at `server`, and holds each for `hold`.
    pub(super) fn caller(
        &self,
        server: u16,
        (calls, rate): (u32, u32),
        hold: Duration,
    ) -> Result<Caller, String> {
        let folder = self.fresh()?;
        let mut command = load::sipp(&folder);
        command
            .arg(format!("127.0.0.1:{server}"))
            .arg("-sf")
            .arg(self.root.join("interop/sipp/uac_hold.xml"))
            .args(["-i", "127.0.0.1", "-p", &ports::port()?.to_string()])
            .args(["-r", &rate.to_string(), "-m", &calls.to_string()])
            .args(["-l", &(calls + 1).to_string(), "-d", &hold.as_millis().to_string()])
            .args(["-buff_size", "4194304", "-trace_stat", "-fd", "1", "-stf", "caller.csv"])
            .arg("-trace_counts");
        Ok(Caller { server: Server::start("sipp", command)?, folder })
    }
}

impl Process {
    /// Waits until it takes calls.
    pub(super) fn wait_serving(&self) -> Result<(), String> {
        let serves = || Ok(ask(self.admin, "/v1/status")?["state"] == "serving");
        if until(SOON, serves)? {
            return Ok(());
        }
        Err(format!("the process of role {} does not serve", self.server.name))
    }
}

/// `[timers]` and `[b2bua]` of an engine. What lingers of a set-up is gone after 64 T1.
pub(super) fn calling(callee: u16, t1_ms: u64) -> String {
    format!(
        "[timers]\nt1_ms = {t1_ms}\nt2_ms = {}\nt4_ms = {}\n\
         [admission]\npeers_only = false\n\
         [b2bua]\nnext_hop = \"127.0.0.1:{callee}\"\n",
        t1_ms * 8,
        t1_ms * 10
    )
}

/// `[sip]` of a process that takes SIP itself.
pub(super) fn listening(port: u16) -> String {
    format!("[sip]\nlisten = \"127.0.0.1:{port}\"\nadvertise = \"127.0.0.1:{port}\"\n")
}

/// SIPp as a caller, ended with this value.
pub(super) struct Caller {
    pub(super) server: Server,
    folder: PathBuf,
}

impl Caller {
    /// Its statistics, which it writes once a second and at its end.
    pub(super) fn outcome(&self) -> Result<load::Outcome, String> {
        load::read(&self.folder.join("caller.csv"))
    }

    /// Waits until it has acknowledged `calls` answers, and none of these calls has failed.
    pub(super) fn wait_held(&self, calls: u32, patience: Duration) -> Result<(), String> {
        let file = self.folder.join(format!("uac_hold_{}_counts.csv", self.server.id()));
        let held = || acknowledged(&std::fs::read_to_string(&file).unwrap_or_default());
        until(patience, || Ok(held() >= Some(calls)))?;
        let (held, failed) = (held().unwrap_or(0), self.outcome()?.failed);
        if held >= calls && failed == 0 {
            return Ok(());
        }
        Err(format!("SIPp has set up {held} of {calls} calls, and {failed} have failed"))
    }
}

/// ACKs that were sent, out of SIPp's counts of messages.
fn acknowledged(counts: &str) -> Option<u32> {
    let mut lines = counts.lines();
    let column = lines.next()?.split(';').position(|name| name.ends_with("_ACK_Sent"))?;
    lines.next_back()?.split(';').nth(column)?.parse().ok()
}

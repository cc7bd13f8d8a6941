//! The four example files in a folder of their own, and a shell in that folder.
//!
//! They keep their addresses, which no other test uses.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use admin_api::{HealthState, RouteReply, StatusReply};

use crate::harness::admin::Admin;
use crate::harness::child::Owned;
use crate::harness::config::SECRET;
use crate::harness::process::PROGRAM;
use crate::harness::stage::{Stage, tail};
use crate::harness::{program, wait_for};

/// `balancer.listen`.
pub(super) const EDGE: SocketAddr =
    SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::new(127, 0, 9, 1), 5060));
/// The files in the order of their start, each with the third number of its addresses.
const FILES: [(&str, u8); 4] = [("site1", 1), ("site2", 2), ("balancer", 9), ("witness", 5)];
/// Longer than the 30 s after which a site that was dead is healthy.
const PATIENCE: Duration = Duration::from_secs(60);

pub(super) struct Shipped<'a> {
    stage: &'a Stage,
    running: BTreeMap<String, Owned>,
    /// The `export` lines so far.
    exports: String,
}

impl<'a> Shipped<'a> {
    pub(super) fn start_all(stage: &'a Stage) -> Self {
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/operating/examples");
        stage.write("secret.hex", SECRET);
        let mut sites = Self { stage, running: BTreeMap::new(), exports: String::new() };
        for (name, _) in FILES {
            let file = format!("{name}.toml");
            fs::copy(examples.join(&file), stage.path(&file)).expect("the example is shipped");
            sites.start(name);
            sites.wait(name, "answers", |_| true);
        }
        sites
    }

    /// Starts a process, after killing the one that runs under this name.
    pub(super) fn start(&mut self, name: &str) {
        self.run(&format!("rehome serve --config {name}.toml &"));
    }

    /// Gives one line to a shell; what it prints. A server is left running.
    pub(super) fn run(&mut self, line: &str) -> String {
        if line.starts_with("export ") {
            self.exports += &format!("{line}\n");
        } else if let Some(server) = line.strip_suffix(" &") {
            let file = server.rsplit(' ').next().expect("it has a word");
            let name = file.trim_end_matches(".toml");
            drop(self.running.remove(name));
            let log = self.stage.path(&format!("{name}.log"));
            let log = File::options().create(true).append(true).open(log).expect("it is writable");
            let child = self.shell(&format!("exec {server}")).stderr(log).spawn();
            self.running.insert(name.into(), Owned(child.expect("a system has sh")));
        } else {
            let output = program::run(&mut self.shell(line));
            let printed = output.printed();
            assert!(output.status.success(), "`{line}` failed: {printed}");
            println!("$ {line}\n{printed}");
            return printed;
        }
        String::new()
    }

    fn shell(&self, line: &str) -> Command {
        let folder = Path::new(PROGRAM).parent().expect("a program is in a folder");
        let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap_or_default());
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(self.exports.clone() + line).current_dir(self.stage.folder());
        shell.env("PATH", path).env("NO_COLOR", "1").env_remove("REHOME_ADMIN");
        shell.stdin(Stdio::null());
        shell
    }

    pub(super) fn signal(&self, name: &str, signal: &str) {
        self.running[name].signal(signal);
    }

    pub(super) fn log(&self, name: &str) -> String {
        tail(&self.stage.path(&format!("{name}.log")), usize::MAX)
    }

    pub(super) fn wait(&self, name: &str, what: &str, wanted: impl Fn(&StatusReply) -> bool) {
        wait_for(&format!("{name}: {what}"), PATIENCE, || {
            admin(name).status().ok().filter(&wanted)
        });
    }

    pub(super) fn route(&self) -> Option<RouteReply> {
        admin("balancer").get("/v1/route").ok()
    }

    /// Waits until site 1 has this state, the witness has reported on it, and site 2 is healthy.
    pub(super) fn wait_judged(&self, state: HealthState) -> RouteReply {
        wait_for(&format!("site 1 to be {state:?}"), PATIENCE, || {
            self.route().filter(|route| {
                let (one, two) = (&route.health[&1], &route.health[&2]);
                let has_witness = one.observers.iter().any(|one| one.kind == "witness");
                one.state == state && has_witness && two.state == HealthState::Healthy
            })
        })
    }

    /// Waits until so many calls live at site 1, and site 2 has the newest state of each.
    pub(super) fn wait_protected(&self, calls: usize) {
        let all = calls as u64;
        self.wait("site2", "has the copies", |status| status.calls_dormant.get(&1) == Some(&all));
        self.wait("site1", "has nothing at risk", |status| {
            status.at_risk.values().all(|risk| risk.calls + risk.to_refill == 0)
        });
        self.wait_judged(HealthState::Healthy);
    }
}

fn admin(name: &str) -> Admin {
    let (_, number) = FILES.into_iter().find(|(file, _)| *file == name).expect("one of the four");
    Admin { address: SocketAddr::from(([127, 0, number, 1], 8080)), host: None }
}

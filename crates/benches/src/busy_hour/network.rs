//! A network namespace for each host, and one for the phones and the carrier.
//!
//! Hosts a and b have a cable of their own, whose counters give the bytes of the link. Nothing
//! leads out of these namespaces. They have no names, so they end with their last process.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::process::Command;

use nix::sched::{CloneFlags, setns, unshare};
use xtask::{run, wan};

use super::provider::{CARRIER, HOSTS, PHONES};

const ROUTER: &str = "203.0.113.254";

pub(super) struct Namespace(File);

impl Namespace {
    fn new() -> Result<Self, String> {
        let namespace = on_a_thread(|| {
            unshare(CloneFlags::CLONE_NEWNET)
                .map_err(|error| format!("a network namespace, which takes root: {error}"))?;
            let file = File::open("/proc/thread-self/ns/net");
            file.map(Self).map_err(|error| format!("the new network namespace: {error}"))
        })?;
        namespace.ip("link set dev lo up")?;
        Ok(namespace)
    }

    /// The sockets and processes that `work` makes belong to this namespace.
    pub(super) fn inside<T: Send>(
        &self,
        work: impl FnOnce() -> Result<T, String> + Send,
    ) -> Result<T, String> {
        on_a_thread(|| {
            setns(&self.0, CloneFlags::CLONE_NEWNET)
                .map_err(|error| format!("entering a network namespace: {error}"))?;
            work()
        })
    }

    fn ip(&self, words: &str) -> Result<(), String> {
        let mut command = Command::new(wan::find_ip().ok_or("no program `ip`")?);
        command.args(words.split(' '));
        self.inside(|| run::finish(command))
    }

    /// Lays a cable, whose device has the same name at both ends.
    fn connect(&self, other: &Self, device: &str) -> Result<(), String> {
        let there = format!("/proc/{}/fd/{}", std::process::id(), other.0.as_raw_fd());
        self.ip(&format!("link add name {device} type veth peer name {device} netns {there}"))?;
        self.ip(&format!("link set dev {device} up"))?;
        other.ip(&format!("link set dev {device} up"))
    }
}

fn on_a_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let outcome = std::thread::scope(|scope| scope.spawn(work).join());
    outcome.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

pub(super) struct Network {
    pub(super) outside: Namespace,
    pub(super) hosts: [Namespace; 3],
}

impl Network {
    pub(super) fn new() -> Result<Self, String> {
        let outside = Namespace::new()?;
        outside.inside(|| {
            std::fs::write("/proc/sys/net/ipv4/ip_forward", "1")
                .map_err(|error| format!("forwarding between the hosts: {error}"))
        })?;
        outside.ip(&format!("route add local {PHONES}/15 dev lo"))?;
        outside.ip(&format!("route add local {CARRIER} dev lo"))?;
        let hosts = [Namespace::new()?, Namespace::new()?, Namespace::new()?];
        for (index, (host, ip)) in hosts.iter().zip(HOSTS).enumerate() {
            let line = format!("line{index}");
            outside.connect(host, &line)?;
            outside.ip(&format!("address add {ROUTER} peer {ip} dev {line}"))?;
            host.ip(&format!("address add {ip} peer {ROUTER} dev {line}"))?;
            host.ip(&format!("route add default via {ROUTER}"))?;
        }
        hosts[0].connect(&hosts[1], "between")?;
        hosts[0].ip(&format!("route add {} dev between", HOSTS[1]))?;
        hosts[1].ip(&format!("route add {} dev between", HOSTS[0]))?;
        Ok(Self { outside, hosts })
    }

    /// The bytes of all frames between hosts a and b, in both directions.
    pub(super) fn link_bytes(&self) -> Result<u64, String> {
        let devices = self.hosts[0].inside(|| {
            std::fs::read_to_string("/proc/thread-self/net/dev")
                .map_err(|error| format!("the counters of the link: {error}"))
        })?;
        let line = devices.lines().find_map(|line| line.trim().strip_prefix("between:"));
        let counters = line.ok_or("the link has no counters")?.split_whitespace();
        // Each direction has eight counters, which begin with its bytes.
        Ok(counters.step_by(8).filter_map(|bytes| bytes.parse::<u64>().ok()).sum())
    }
}

//! The three hosts of the manual's page, each with a disk, a clock and two paths that can fail.

use std::ffi::OsStr;
use std::fs;
use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use super::faults::{Damage, Path, Step, W};
use super::station::{CARRIER, Kind};
use crate::deployment::SOON;
use crate::deployment::machine::{Fault, Machine};
use crate::deployment::world::World;
use crate::harness::disk::Disk;
use crate::harness::wall_clock::WallClock;
use crate::harness::{let_pass, netns, program, try_wait_for, wait_until};
use crate::network::{self, feed};
use crate::office::password;

/// `RestartSec` of the unit `rehome-host`.
const RESTART_AFTER: Duration = Duration::from_secs(3);
/// While one of these conditions stands, the next fault would be a second one, or would miss
/// the site that it is meant for.
const NOT_WHOLE: [&str; 13] = [
    "BalancerAway",
    "EngineDown",
    "HostAway",
    "HostFails",
    "NoRelay",
    "NotServing",
    "PeerAway",
    "ProcessDown",
    "RelayDown",
    "TrafficElsewhere",
    "TrunkNotRegistered",
    "Unprotected",
    "WitnessAway",
];

pub(super) struct Ground<'a> {
    pub(super) world: World<'a>,
    hardware: Vec<Hardware>,
    changes: u32,
}

struct Hardware {
    disk: Disk,
    clock: WallClock,
    is_off: bool,
}

impl Hardware {
    fn of(machine: &mut Machine) -> Self {
        let disk = Disk::new(&machine.home, &machine.home.with_extension("disk"));
        let clock = WallClock::new(&machine.home.with_extension("clock"));
        let mut with_disk = Command::new("rehome");
        disk.give(&mut with_disk);
        let mut with_clock = Command::new("rehome");
        clock.give(&mut with_clock);
        // Both name a library in `LD_PRELOAD`, which takes a list.
        for (name, value) in with_disk.get_envs().chain(with_clock.get_envs()) {
            let value = value.unwrap_or_default();
            let entry = machine.environment.entry(name.into());
            entry.and_modify(|list| list.extend([OsStr::new(":"), value])).or_insert(value.into());
        }
        Self { disk, clock, is_off: false }
    }
}

impl<'a> Ground<'a> {
    /// Runs the commands of the page on its file, with the soak's users and carrier.
    pub(super) fn found(mut world: World<'a>) -> Self {
        let users = Kind::PHONES.map(|kind| {
            format!(
                "{{ name = {:?}, password = {:?}, numbers = [{:?}], calls_max = 100, \
                 calls_per_minute = 100 }}, ",
                kind.user(),
                password(kind.user()),
                kind.number()
            )
        });
        let text = world
            .stage
            .read("office.toml")
            .replace("user = [", &format!("user = [{}", users.concat()))
            .replace(&network::CARRIER.to_string(), &CARRIER.to_string());
        world.stage.write("office.toml", &text);
        let hardware = world.hosts.iter_mut().map(Hardware::of).collect();
        world.run_commands();
        Self { world, hardware, changes: 0 }
    }

    /// Takes the steps of a fault, and then mends what they have left broken.
    pub(super) fn play(&mut self, steps: &[Step]) {
        steps.iter().for_each(|step| self.take(*step));
        steps.iter().rev().for_each(|step| self.mend(*step));
    }

    fn take(&mut self, step: Step) {
        let hosts = &mut self.world.hosts;
        match step {
            Step::Wait(seconds) => let_pass(Duration::from_secs(seconds)),
            Step::Settle => self.wait_until_whole().expect("the deployment gets well"),
            Step::PowerOff(host) => {
                hosts[host].suffer(Fault::Killed);
                self.hardware[host].is_off = true;
            }
            Step::PowerOn(host) => self.power_on(host),
            Step::FreezeHost(host) => hosts[host].suffer(Fault::Frozen),
            Step::Kill(host, name) => signal(&hosts[host].child(name).expect(name), "-KILL"),
            Step::Freeze(host, name) => signal(&hosts[host].child(name).expect(name), "-STOP"),
            Step::TakeDescriptors(host, name) => {
                limit_descriptors(&hosts[host].child(name).expect(name), 3);
            }
            Step::KillService(host) => restart_service(&mut hosts[host], "-KILL", RESTART_AFTER),
            Step::RestartService(host) => {
                restart_service(&mut hosts[host], "-TERM", Duration::ZERO)
            }
            Step::Break(host, path, damage) => self.filter(host, &rules(path, damage)),
            Step::FillDisk(host) => self.hardware[host].disk.leave_room(Some(0)),
            Step::HangDisk(host) => self.hardware[host].disk.hang(),
            Step::ShiftClock(host) => self.hardware[host].clock.set(3_600.0),
            Step::Apply(host) => self.apply(host),
        }
    }

    fn mend(&mut self, step: Step) {
        let hosts = &mut self.world.hosts;
        match step {
            Step::PowerOff(host) => self.power_on(host),
            Step::FreezeHost(host) | Step::Freeze(host, _) => hosts[host].recover(Fault::Frozen),
            Step::TakeDescriptors(host, name) => {
                // The service may be replacing the process just now.
                if let Some(pid) = hosts[host].child(name) {
                    limit_descriptors(&pid, 4_096);
                }
            }
            Step::Break(host, ..) => self.filter(host, ""),
            Step::FillDisk(host) => self.hardware[host].disk.leave_room(None),
            Step::HangDisk(host) => self.hardware[host].disk.slow_down(Duration::ZERO),
            Step::Wait(_)
            | Step::Settle
            | Step::PowerOn(_)
            | Step::Kill(..)
            | Step::KillService(_)
            | Step::RestartService(_)
            | Step::ShiftClock(_)
            | Step::Apply(_) => {}
        }
    }

    fn power_on(&mut self, host: usize) {
        let hardware = &mut self.hardware[host];
        if hardware.is_off {
            hardware.is_off = false;
            hardware.clock.set(0.0);
            self.world.hosts[host].recover(Fault::Killed);
        }
    }

    /// Filters what arrives at both ends of a host's line, so that no sender is told of a loss.
    fn filter(&self, host: usize, rules: &str) {
        let line = format!("line{}", host + 1);
        let text = format!(
            "table ip {line}\ndelete table ip {line}\ntable ip {line} {{\nchain arriving {{\n\
             type filter hook prerouting priority -500;\niifname != {line} accept\n\
             {rules}\n}}\n}}\n"
        );
        for end in [None, Some(&self.world.hosts[host].host)] {
            netns::on(end, || feed(Command::new("nft").args(["-f", "-"]), &text));
        }
    }

    fn apply(&mut self, host: usize) {
        const KEY: &str = "limits.history_mib";
        self.changes += 1;
        let machine = &self.world.hosts[host];
        let file = machine.home.join("deployment.toml");
        let text = fs::read_to_string(&file).expect("each host has the file");
        let others: Vec<_> = text.lines().filter(|line| !line.starts_with(KEY)).collect();
        // The first line stays in its place, because it may name the base of the working copy.
        let changed = format!(
            "{}\n{KEY} = {}\n{}\n",
            others[0],
            8 + self.changes % 2,
            others[1..].join("\n")
        );
        fs::write(&file, changed).expect("the test's folder is writable");
        let applied = machine.rehome(&format!("apply {} --wait-s 1", file.display()));
        program::assert_has(&applied.printed(), &["restarts one host after", "The file is"]);
    }

    /// Fails with what the console still says if the hosts do not recover by themselves.
    pub(super) fn wait_until_whole(&self) -> Result<(), String> {
        let mut lacks = Vec::new();
        let whole = try_wait_for(2 * SOON, || {
            let_pass(Duration::from_secs(2));
            lacks = lacks_of(&self.world.json(W, "watch --once"));
            lacks.is_empty().then_some(())
        });
        whole.ok_or_else(|| lacks.join("; "))
    }
}

fn lacks_of(overview: &Value) -> Vec<String> {
    let list = |key: &str| overview[key].as_array().into_iter().flatten();
    let mut lacks: Vec<_> = list("findings")
        .filter(|finding| NOT_WHOLE.iter().any(|name| finding["condition"] == *name))
        .map(|finding| format!("{}: {}", finding["title"], finding["detail"]))
        .collect();
    if list("sites").filter(|site| site["state"] == "healthy").count() < 2 {
        lacks.push("a site is not healthy".into());
    }
    lacks
}

fn rules(path: Path, damage: Damage) -> String {
    let other_path = match path {
        Path::Uplink => "ip saddr 10.0.0.0/8 ip daddr 10.0.0.0/8 accept",
        Path::Link => "ip saddr != 10.0.0.0/8 accept\nip daddr != 10.0.0.0/8 accept",
    };
    let loss = match damage {
        Damage::Cut => "drop",
        Damage::CutBehindRouter => {
            "tcp sport 179 accept\ntcp dport 179 accept\nudp dport 3784 accept\ndrop"
        }
        Damage::Lossy => "numgen random mod 5 0 drop",
        Damage::DropsLargePackets => "meta length > 1400 drop",
    };
    format!("{other_path}\n{loss}")
}

fn signal(pid: &str, name: &str) {
    program::run(Command::new("kill").args([name, pid])).succeeded();
}

fn limit_descriptors(pid: &str, count: u32) {
    let soft_limit = format!("--nofile={count}:");
    program::run(Command::new("prlimit").args(["--pid", pid, &soft_limit])).succeeded();
}

fn restart_service(machine: &mut Machine, by_signal: &str, pause: Duration) {
    let pid = fs::read_to_string(machine.home.join("service.pid")).expect("the service runs");
    signal(pid.trim(), by_signal);
    // A process that has ended has no program, even while nobody has reaped it.
    let has_ended = || fs::read_link(format!("/proc/{}/exe", pid.trim())).is_err();
    wait_until("the end of the service", SOON, has_ended);
    let_pass(pause);
    machine.recover(Fault::Killed);
}

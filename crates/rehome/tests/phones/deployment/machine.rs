//! A host of a deployment: a network namespace 10 ms from the router, so 40 ms there and back from
//! any other host.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use tun_rs::{DeviceBuilder, SyncDevice};

use crate::harness::child::Owned;
use crate::harness::netns::{self, Host};
use crate::harness::program::{self, Ran};
use crate::harness::stage::Stage;
use crate::harness::system::System;
use crate::harness::{let_pass, wait_until};
use crate::network::{feed, ip, new_namespace};

const DELAY: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// As by a loss of power: no connection is closed.
    Killed,
    Frozen,
    CutOff,
}

pub(super) struct Machine {
    pub(super) name: &'static str,
    pub(super) home: PathBuf,
    pub(super) host: Host,
    /// Further variables for its commands and its service.
    pub(super) environment: BTreeMap<OsString, OsString>,
    folder: PathBuf,
    /// What its commands run, and its service from the next start on.
    pub(super) program: PathBuf,
    is_cut: Arc<AtomicBool>,
    /// The service, where the test has started it and not `init` or `join`.
    service: Option<Owned>,
    /// The Debian whose installed program takes the commands, if one was booted.
    pub(super) system: Option<System>,
    /// The disk of that Debian, while it is dead.
    disk: Option<PathBuf>,
    _netns: File,
}

fn carry(from: Arc<SyncDevice>, to: Arc<SyncDevice>, is_cut: Arc<AtomicBool>) {
    let (sender, under_way) = mpsc::channel();
    thread::spawn(move || {
        let mut area = vec![0; 65_536];
        while let Ok(length) = from.recv(&mut area) {
            if !is_cut.load(Ordering::Relaxed) {
                drop(sender.send((Instant::now(), area[..length].to_vec())));
            }
        }
    });
    thread::spawn(move || {
        for (sent_at, packet) in under_way {
            let_pass(DELAY.saturating_sub(sent_at.elapsed()));
            drop(to.send(&packet));
        }
    });
}

impl Machine {
    /// It has the addresses `10.NUMBER.0.1` and `PUBLIC.1`, and its router has `PUBLIC.254`.
    pub(super) fn connect(stage: &Stage, name: &'static str, number: u8, public: &str) -> Self {
        let netns = thread::spawn(new_namespace).join().expect("the tests run as root");
        let path = format!("/proc/{}/fd/{}", std::process::id(), netns.as_raw_fd());
        let (host, line) = (Host::new(path, [10, number, 0, 1].into()), format!("line{number}"));
        let open = || Arc::new(DeviceBuilder::new().name(&line).build_sync().expect("a tun"));
        let (outer, inner, private) = (open(), netns::on(Some(&host), open), host.ip);
        ip(&format!("addr add {public}.254/24 dev {line}\nroute add {private} dev {line}\n"));
        netns::on(Some(&host), || {
            ip(&format!(
                "link set lo up\naddr add {public}.1/24 dev {line}\naddr add {private} dev lo\n\
                 route add default dev {line}\nroute add 10.0.0.0/8 dev {line} src {private}\n"
            ));
        });
        let is_cut = Arc::<AtomicBool>::default();
        carry(outer.clone(), inner.clone(), is_cut.clone());
        carry(inner, outer, is_cut.clone());
        let (home, folder, program) =
            (stage.path(name), stage.folder().into(), stage.program(name));
        let environment = BTreeMap::new();
        Self {
            name,
            home,
            host,
            environment,
            folder,
            program,
            is_cut,
            service: None,
            system: None,
            disk: None,
            _netns: netns,
        }
    }

    /// Takes the public address off a connected host, and has the router translate it as a cloud's
    /// gateway does. Phones then no longer reach the private one.
    pub(super) fn hide_behind_nat(&self, number: u8, public: &str) {
        let private = self.host.ip;
        let inside = format!(
            "addr add {private} dev line{number}\naddr del {public}.1/24 dev line{number}\n"
        );
        netns::on(Some(&self.host), || ip(&inside));
        let inward = format!("ip daddr {public}.1 ip daddr set {private}");
        let rules = format!(
            "table ip cloud{number} {{\n\
             chain source {{\ntype filter hook prerouting priority -320\n\
             iifname \"v*\" ip daddr {private} drop\n\
             ip saddr {private} ip daddr != 10.0.0.0/8 ip saddr set {public}.1\n}}\n\
             chain passing {{\ntype filter hook prerouting priority -310\n{inward}\n}}\n\
             chain own {{\ntype route hook output priority -310\n{inward}\n}}\n}}\n"
        );
        feed(Command::new("nft").args(["-f", "-"]), &rules);
    }

    pub(super) fn add_address(&self, address: &str) {
        netns::on(Some(&self.host), || ip(&format!("addr add {address} dev lo\n")));
    }

    /// How many TCP connections over IPv4 are established at a port of this host.
    pub(super) fn connections_at(&self, port: u16) -> usize {
        let read = || std::fs::read_to_string("/proc/thread-self/net/tcp").expect("it is mounted");
        let table = netns::on(Some(&self.host), read);
        let port = format!(":{port:04X}");
        let rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        rows.filter(|row| row[1].ends_with(&port) && row[3] == "01").count()
    }

    /// Gives a connected host the address `2001:db8:NUMBER::1`.
    pub(super) fn add_ipv6(&self, number: u8) {
        let own = format!("2001:db8:{number}::1/128 dev line{number}");
        ip(&format!("route add {own}\n"));
        netns::on(Some(&self.host), || {
            ip(&format!("addr add {own} nodad\nroute add 2001:db8::/32 dev line{number}\n"));
        });
    }

    /// One with the address `127.0.NUMBER.1` in the network of this thread.
    pub(super) fn on_loopback(stage: &Stage, name: &'static str, number: u8) -> Self {
        let _netns = File::open("/proc/thread-self/ns/net").expect("a thread has a namespace");
        let host = Host::new("/proc/thread-self/ns/net".into(), [127, 0, number, 1].into());
        let (home, folder, program) =
            (stage.path(name), stage.folder().into(), stage.program(name));
        stage.write("resolv.conf", "");
        Self {
            name,
            home,
            host,
            environment: BTreeMap::new(),
            folder,
            program,
            is_cut: Arc::default(),
            service: None,
            system: None,
            disk: None,
            _netns,
        }
    }

    /// Boots a Debian with systemd on this host, and installs a package of the test's folder.
    pub(super) fn boot(&mut self, stage: &Stage, package: &str) -> &System {
        let system = self.boot_clean(stage);
        system.install(package);
        system
    }

    /// Boots a Debian that has no Rehome yet.
    pub(super) fn boot_clean(&mut self, stage: &Stage) -> &System {
        let system = netns::on(Some(&self.host), || System::boot(stage, self.name));
        system.run("cp resolv.conf /etc");
        self.system.insert(system)
    }

    /// Runs any program in the network of this host.
    pub(super) fn run(&self, command: &mut Command) -> Ran {
        netns::on(Some(&self.host), || program::run(command.current_dir(&self.folder)))
    }

    fn command(&self, line: &str) -> Command {
        if let Some(system) = &self.system {
            return system.command(&format!("rehome {line}")).expect("the system runs");
        }
        let mount = r#"mount --bind resolv.conf /etc/resolv.conf && exec "$0" "$@""#;
        let mut command = Command::new("unshare");
        command
            .args(["--mount", "sh", "-c", mount])
            .arg(&self.program)
            .args(line.split_whitespace());
        command.env("REHOME_HOME", &self.home).envs(&self.environment).current_dir(&self.folder);
        command
    }

    pub(super) fn rehome(&self, line: &str) -> Ran {
        self.run(&mut self.command(line))
    }

    /// Runs a command as a page prints it, and returns all its output. A host without a booted
    /// Debian has no shell of its own, so it takes only `sudo rehome`.
    pub(super) fn enter(&self, command: &str) -> String {
        if let Some(system) = &self.system {
            return system.run(command);
        }
        let line = command.strip_prefix("sudo rehome ").expect("the command is one of Rehome");
        let ran = self.rehome(&line.replace('\'', ""));
        let printed = ran.printed();
        ran.succeeded();
        printed
    }

    /// Drops what these matches of nftables say, on its way in and out; nothing else.
    pub(super) fn block(&self, matches: &[&str]) {
        let rules: String = matches.iter().map(|it| format!("{it} drop\n")).collect();
        let chain =
            |hook| format!("chain c{hook} {{\ntype filter hook {hook} priority 0;\n{rules}}}\n");
        let text =
            format!("flush ruleset\ntable ip wall {{\n{}{}}}\n", chain("input"), chain("output"));
        netns::on(Some(&self.host), || feed(Command::new("nft").args(["-f", "-"]), &text));
    }

    /// The id of the service's child that has this word in its command line.
    pub(super) fn child(&self, word: &str) -> Option<String> {
        let service = fs::read_to_string(self.home.join("service.pid")).expect("the service runs");
        fs::read_dir("/proc").expect("it is mounted").flatten().find_map(|process| {
            let status = fs::read_to_string(process.path().join("status")).ok()?;
            let words = fs::read_to_string(process.path().join("cmdline")).ok()?;
            let is_child = status.contains(&format!("PPid:\t{service}"));
            let is_meant = is_child && words.split('\0').any(|it| it == word);
            is_meant.then(|| process.file_name().to_string_lossy().into_owned())
        })
    }

    /// Signals the service and all that it runs.
    fn signal(&self, signal: &str) {
        if let Ok(pid) = fs::read_to_string(self.home.join("service.pid")) {
            program::run(Command::new("kill").args([signal, "--", &format!("-{}", pid.trim())]));
        }
    }

    fn kill(&mut self) {
        self.signal("-KILL");
        self.service = None;
        drop(fs::remove_file(self.home.join("service.pid")));
    }

    pub(super) fn suffer(&mut self, fault: Fault) {
        self.is_cut.store(fault != Fault::Frozen, Ordering::Relaxed);
        match fault {
            Fault::Killed if self.system.is_some() => {
                self.disk = self.system.take().map(System::kill)
            }
            Fault::Killed => self.kill(),
            Fault::Frozen => self.signal("-STOP"),
            Fault::CutOff => {}
        }
    }

    /// Stops the service as systemd does.
    pub(super) fn stop(&mut self) {
        let pid = fs::read_to_string(self.home.join("service.pid")).expect("the service runs");
        program::run(Command::new("kill").args(["-TERM", pid.trim()])).succeeded();
        let has_ended = || fs::read_link(format!("/proc/{}/exe", pid.trim())).is_err();
        wait_until("the end of the service", 2 * super::SOON, has_ended);
        self.kill();
    }

    pub(super) fn restart(&mut self) {
        self.stop();
        self.recover(Fault::Killed);
    }

    /// Mends its network, and starts nothing.
    pub(super) fn reconnect(&self) {
        self.is_cut.store(false, Ordering::Relaxed);
    }

    pub(super) fn recover(&mut self, fault: Fault) {
        self.is_cut.store(false, Ordering::Relaxed);
        self.signal("-CONT");
        if let Some(disk) = self.disk.take() {
            self.system = Some(netns::on(Some(&self.host), || System::start(disk, self.name)));
        } else if fault == Fault::Killed {
            let log = File::options().append(true).open(self.home.join("service.log"));
            let mut serve = self.command("serve");
            serve.process_group(0).stderr(log.expect("it has run before"));
            self.service =
                Some(Owned(netns::on(Some(&self.host), || serve.spawn()).expect("it starts")));
        }
    }

    /// Kills it, and gives it an empty disk. Returns the old one.
    pub(super) fn wipe(&mut self) -> PathBuf {
        self.kill();
        let bind = || std::net::TcpListener::bind((self.host.ip, 7400)).is_ok();
        wait_until("its end", super::SOON, || netns::on(Some(&self.host), bind));
        let old = self.home.with_extension("old");
        fs::rename(&self.home, &old).expect("the test's folder is writable");
        old
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.kill();
    }
}

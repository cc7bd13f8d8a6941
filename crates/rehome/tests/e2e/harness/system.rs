//! A copy of a clean Debian system, booted with its own systemd in the network of the test.
//!
//! The full form makes that system with `debootstrap`, and `REHOME_DEBIAN` names another one. Its
//! commands run in the test's folder, which it has as `/srv`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::packages::{output, repository};
use crate::harness::stage::Stage;
use crate::harness::{try_wait_for, wait_for};

const PATIENCE: Duration = Duration::from_secs(60);

pub(crate) struct System {
    pub(crate) root: PathBuf,
    nspawn: Child,
    /// The control groups that were made for it.
    groups: Vec<PathBuf>,
}

impl System {
    pub(crate) fn boot(stage: &Stage, name: &str) -> Self {
        let installed = repository().join("target/tools/debian-host");
        let clean = std::env::var_os("REHOME_DEBIAN").map_or(installed, PathBuf::from);
        assert!(clean.is_dir(), "no {clean:?}: run `cargo xtask test --full --only install`");
        let root = stage.path(&format!("debian-{name}"));
        output(Command::new("cp").arg("--archive").arg(clean.join(".")).arg(&root));
        Self::start(root, name)
    }

    /// Ends all its processes at once, as a loss of power does. Returns its disk.
    #[allow(dead_code, reason = "only the tests in `phones` kill a system")]
    pub(crate) fn kill(mut self) -> PathBuf {
        let first = self.first_process().expect("the system runs");
        output(Command::new("kill").args(["-KILL", &first]));
        self.nspawn.wait().expect("it is our child");
        self.root.clone()
    }

    /// Boots from a disk.
    pub(crate) fn start(root: PathBuf, name: &str) -> Self {
        let groups = make_groups(name);
        let log = fs::File::create(root.with_extension("log")).expect("the folder is ours");
        let nspawn = Command::new("sh")
            .arg("-ec")
            .arg(
                "for group; do echo $$ > $group/cgroup.procs; done; exec systemd-nspawn --quiet \
                 --boot --register=no --keep-unit --link-journal=no --console=pipe \
                 --system-call-filter=bpf \
                 --resolv-conf=off --capability=CAP_NET_ADMIN --bind \"${0%/*}:/srv\" -D \"$0\"",
            )
            .arg(&root)
            .args(&groups)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("a system has a shell");
        let system = Self { root, nspawn, groups };
        wait_for("the system to boot", PATIENCE, || {
            let state = system.command("systemctl is-system-running")?.output().ok()?.stdout;
            matches!(&state[..], b"running\n" | b"degraded\n").then_some(())
        });
        system
    }

    /// `None` until the first process of the system is its systemd, and so has left our root.
    fn first_process(&self) -> Option<String> {
        let id = self.nspawn.id();
        let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).ok()?;
        let is_systemd = |child: &&str| {
            fs::read_to_string(format!("/proc/{child}/comm")).is_ok_and(|name| name == "systemd\n")
        };
        children.split_whitespace().find(is_systemd).map(str::to_owned)
    }

    /// `None` until the system has its systemd.
    pub(crate) fn command(&self, line: &str) -> Option<Command> {
        let first = self.first_process()?;
        let mut command = Command::new("nsenter");
        command.args(["--target", &first, "--all", "--root", "--wd", "/bin/bash", "-ec"]);
        command.arg(format!("cd /srv; {line}"));
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").stdin(Stdio::null());
        Some(command)
    }

    /// Installs a package of the test's folder, and keeps a configuration that was edited.
    pub(crate) fn install(&self, file: &str) -> String {
        let options = "--yes --no-install-recommends -o Dpkg::Options::=--force-confold";
        self.run(&format!("apt-get install {options} ./{file}"))
    }

    /// Runs a line of shell there as root, and returns what it prints. It must succeed.
    pub(crate) fn run(&self, line: &str) -> String {
        output(&mut self.command(&format!("exec 2>&1; {line}")).expect("the system runs"))
    }
}

/// Groups of its own, in each hierarchy that systemd keeps its units in.
fn make_groups(name: &str) -> Vec<PathBuf> {
    let tops = ["", "unified", "systemd"].map(|name| Path::new("/sys/fs/cgroup").join(name));
    let tops = tops.into_iter().filter(|top| top.join("cgroup.procs").exists());
    let groups: Vec<_> =
        tops.map(|top| top.join(format!("rehome-test-{name}-{}", std::process::id()))).collect();
    groups.iter().for_each(|group| fs::create_dir(group).expect("the test runs as root"));
    groups
}

impl Drop for System {
    fn drop(&mut self) {
        if std::thread::panicking()
            && let Some(mut journal) = self.command("journalctl --no-pager -n 60 -u 'rehome*'")
        {
            drop(journal.status());
        }
        // The first SIGTERM asks for a shutdown, and the second one does not ask.
        for _ in 0..2 {
            if matches!(self.nspawn.try_wait(), Ok(None)) {
                drop(Command::new("kill").arg(self.nspawn.id().to_string()).status());
                try_wait_for(PATIENCE, || self.nspawn.try_wait().ok().flatten());
            }
        }
        for group in &self.groups {
            drop(
                Command::new("find").arg(group).args(["-depth", "-type", "d", "-delete"]).status(),
            );
        }
    }
}

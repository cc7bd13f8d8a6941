//! Kamailio as a child process, with a configuration that the test writes.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::stage::{Stage, tail};

/// Kamailio in the foreground. It is asked to end when this is dropped.
pub(crate) struct Kamailio {
    child: Child,
    pub(crate) log: PathBuf,
}

impl Kamailio {
    /// Writes `config` to `NAME.cfg`, and starts Kamailio with `NAME.log` as its log.
    pub(crate) fn start(stage: &Stage, name: &str, config: &str, more: &[&str]) -> Self {
        let log = stage.path(&format!("{name}.log"));
        let file = File::create(&log).expect("the test's folder is writable");
        let mut command = Command::new("kamailio");
        command.arg("-f").arg(stage.write(&format!("{name}.cfg"), config));
        command.args(["-DD", "-E", "-Y"]).arg(stage.folder()).args(more);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file);
        Self { child: command.spawn().expect("`xtask test` installs it"), log }
    }
}

impl Drop for Kamailio {
    /// SIGTERM, so that the first process ends its own children.
    fn drop(&mut self) {
        let _asked = Command::new("kill").arg(self.child.id().to_string()).status();
        let _ended = self.child.wait();
    }
}

/// The rest of each line that Kamailio's script has logged with this label.
pub(crate) fn logged(log: &Path, label: &str) -> Vec<String> {
    let (log, label) = (tail(log, usize::MAX), format!("<script>: {label}: "));
    log.lines().filter_map(|line| Some(line.split_once(&label)?.1.to_owned())).collect()
}
